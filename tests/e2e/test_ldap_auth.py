"""The `ldap` auth method against slapd and Samba: beside Vault, with clients, and under failures."""

import concurrent.futures
import json
import pathlib
import secrets
import urllib.parse

import hvac

import auto_auth
import comparison
import harness
import requests_of_ldap_auth
from cloud import CloudCase
from directories import Relay, Samba, Slapd, issue_certificates, record
from manual import run_example
from opentofu import OpenTofu
from oracles import Vault

PASSWORD = "Secret-word-1"


class BesideVault(CloudCase):
    def test_requests_get_the_answers_of_vault(self):
        slapd = Slapd(self.folder)
        self.addCleanup(slapd.stop)
        pair = self.start_dev(), self.start_vault()
        for name, server in zip(("ours", "theirs"), pair, strict=True):
            comparison.KEPT[server.address] = {"OWN_ACCOUNT": slapd.add_service(name, "service")}
        self.compare("ldap_auth", requests_of_ldap_auth.requests(slapd), pair)


class LdapCase(CloudCase):
    """Gives each test a mount of its own, which maps the group `dev` to the policy `of-dev`."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.server = cls.start_dev()

    def mount(self, **config):
        self.path = f"ldap-{secrets.token_hex(4)}"
        self.expect(self.server.write(f"sys/auth/{self.path}", {"type": "ldap"}), 204)
        self.accessor = self.server.read("sys/auth").data()[f"{self.path}/"]["accessor"]
        self.configure(**config)
        self.write("groups/dev", policies="of-dev")

    def write(self, path, **body):
        self.expect(self.server.write(f"auth/{self.path}/{path}", body), 204)

    def configure(self, **config):
        self.write("config", **config)

    def attempt(self, name="alice", password=PASSWORD):
        path = f"auth/{self.path}/login/{urllib.parse.quote(name)}"
        return self.server.write(path, {"password": password}, token="")

    def login(self, name="alice", password=PASSWORD):
        answer = self.attempt(name, password)
        self.expect(answer, 200)
        return answer.json()["auth"]

    def refused(self, name="alice", password=PASSWORD):
        answer = self.attempt(name, password)
        self.assertEqual((answer.status, answer.json().get("errors")), (400, ["invalid credentials"]), name)

    def broken(self, reason):
        answer = self.attempt()
        self.expect(answer, 500)
        self.assertIn(reason, answer.errors()[0])

    def renew(self, auth):
        return self.server.write("auth/token/renew-self", {}, token=auth["client_token"])

    def rotate(self):
        return self.server.write(f"auth/{self.path}/config/rotate-root", {})


class SlapdCase(LdapCase):
    """Gives each test a directory of its own, in which `alice` is a member of `Dev`."""

    def start(self, settings="", access="", **config):
        self.slapd = slapd = Slapd(self.folder, settings, access)
        self.addCleanup(slapd.stop)
        self.alice = slapd.add_user("alice", PASSWORD, mail="alice@example.com")
        self.dev = slapd.add_group("Dev", self.alice)
        self.account = {"binddn": slapd.add_service("service", "bind-password"), "bindpass": "bind-password"}
        self.direct = {"url": slapd.url, "userdn": slapd.people, "userattr": "uid", "groupdn": slapd.groups}
        self.mount(**self.direct | self.account | config)

    def modes(self):
        """Mounts the method anew in each bind mode."""
        for mode in ({}, {"discoverdn": True}, self.account):
            self.mount(**self.direct | mode)
            yield mode

    def replace(self, dn, attribute, value):
        self.slapd.apply(f"dn: {dn}\nchangetype: modify\nreplace: {attribute}\n{attribute}: {value}\n")


class Agents(SlapdCase):
    def test_our_agent_logs_in_with_a_password_file(self):
        self.start()
        file = pathlib.Path(self.fresh()) / "password"
        file.write_text(PASSWORD + "\n")
        found = auto_auth.log_in(self.server, "ldap", self.path, {"username": "alice", "password_file_path": file})
        self.assertIn("of-dev", found["policies"])
        self.assertFalse(file.exists())


class Names(SlapdCase):
    # CVE-2025-6013.
    def test_variants_of_a_name_are_one_entity_with_the_same_groups(self):
        self.start()
        self.slapd.add_user("Jo Ann", PASSWORD)
        posix = [("objectClass", "posixGroup"), ("gidNumber", "1"), ("memberUid", "Jo Ann")]
        self.slapd.apply(record(f"cn=posix,{self.slapd.groups}", *posix))
        for _ in self.modes():
            self.write("groups/posix", policies="of-posix")
            for as_alias, is_sensitive in [(True, False), (True, True), (False, False)]:
                self.configure(username_as_alias=as_alias, case_sensitive_names=is_sensitive)
                entities = set()
                for name in ("Jo Ann", "jo ann", " JO ANN ", "jo   ann"):
                    auth = self.login(name)
                    entities.add(auth["entity_id"])
                    self.assertEqual(auth["policies"], ["default", "of-posix"], name)
                self.assertEqual(len(entities), 1)

    def test_other_variants_that_the_directory_accepts_are_refused(self):
        self.start()
        wide = "\N{FULLWIDTH LATIN SMALL LETTER A}lice"
        self.assertTrue(self.slapd.can_bind(f"uid={wide},{self.slapd.people}", PASSWORD))
        self.slapd.add_user("Zoë", PASSWORD)
        for _ in self.modes():
            self.refused(wide)
            self.login("zoë")

    # CVE-2025-6004.
    def test_variants_of_a_name_share_one_lockout(self):
        self.start()
        for _ in self.modes():
            for name in ("alice", "ALICE", " alice", "Alice ", "aLice"):
                self.refused(name, "wrong")
            for name in ("alice", "alicE", "  alice"):
                self.expect(self.attempt(name), 403)
            self.expect(self.server.write(f"sys/locked-users/{self.accessor}/unlock/alice"), 204)
            self.login()

    # CVE-2020-35177.
    def test_an_unknown_user_is_refused_and_locked_out_like_a_known_one(self):
        self.start()
        for _ in range(5):
            self.refused("nobody")
        self.expect(self.attempt("nobody"), 403)

    # CVE-2025-13357.
    def test_an_empty_password_never_logs_in(self):
        self.start("allow bind_anon_dn")
        self.assertTrue(self.slapd.can_bind(self.alice, ""))
        for _ in self.modes():
            answer = self.server.write(f"auth/{self.path}/config", {"deny_null_bind": False})
            self.assertIn("no effect", answer.json()["warnings"][0])
            self.expect(self.attempt(password=""), 400)

    def test_a_name_stays_text_in_filters_and_dns(self):
        self.start()
        odd = '#a*(b)\\, c+d="e"/f'
        self.slapd.add_user(odd, PASSWORD)
        self.slapd.apply(record(f"ou=inner,{self.slapd.people}", ("objectClass", "organizationalUnit")))
        self.slapd.add_user("deep", PASSWORD, f"ou=inner,{self.slapd.people}")
        for _ in self.modes():
            self.assertEqual(self.login(odd)["policies"], ["default"])
            for name in ("al*", "alice)(uid=*", "\\61lice", "deep,ou=inner", "a" * 5000):
                self.refused(name)

    def test_userfilter_restricts_in_every_mode(self):
        self.start()
        self.slapd.add_user("bob", PASSWORD)
        for _ in self.modes():
            self.configure(userfilter="(&(uid={{.Username}})(memberOf=" + self.dev + "))\r\n")
            self.login()
            self.refused("bob")

    def test_a_second_login_name_gives_the_same_entity_and_an_ambiguous_one_is_refused(self):
        self.start(userfilter="(|(uid={{.Username}})(mail={{.Username}}))")
        self.assertEqual(self.login("Alice@Example.com")["entity_id"], self.login()["entity_id"])
        self.slapd.add_user("other", PASSWORD, mail="alice@example.com")
        self.refused("alice@example.com")


class Groups(SlapdCase):
    def test_groups_beyond_the_size_limit_need_paging(self):
        self.start("sizelimit size.soft=5 size.hard=5 size.prtotal=unlimited")
        for number in range(12):
            self.slapd.add_group(f"g{number}", self.alice)
            self.write(f"groups/g{number}", policies=f"p{number}")
        self.broken("Size Limit Exceeded")
        self.configure(max_page_size=5)
        self.assertEqual(len(self.login()["policies"]), 14)

    def test_groups_are_searched_with_the_configured_identity(self):
        self.start(access='access to dn.subtree="ou=groups,dc=example,dc=com" by anonymous read by * none')
        for _ in self.modes():
            self.assertEqual(self.login()["policies"], ["default"])
            self.configure(anonymous_group_search=True)
            self.assertEqual(self.login()["policies"], ["default", "of-dev"])

    def test_renewal_refreshes_external_groups_and_checks_the_account(self):
        self.start()
        auth = self.login()
        group = self.server.write("identity/group", {"type": "external", "policies": ["of-ops"]}).data()["id"]
        alias = {"name": "Ops", "mount_accessor": self.accessor, "canonical_id": group}
        self.expect(self.server.write("identity/group-alias", alias), 200)
        ops = self.slapd.add_group("Ops", self.alice)
        self.assertEqual(self.renew(auth).json()["auth"]["identity_policies"], ["of-ops"])
        self.replace(ops, "member", self.slapd.admin)
        self.assertEqual(self.renew(auth).json()["auth"]["policies"], ["default", "of-dev"])
        self.replace(self.dev, "member", self.slapd.admin)
        self.assertEqual(self.renew(auth).errors(), ["policies have changed, not renewing"])
        self.replace(self.alice, "userPassword", "another")
        self.assertEqual(self.renew(auth).errors(), ["invalid credentials"])

    def test_group_aliases_ignore_case(self):
        self.start()
        self.write("users/alice", groups="Admins")
        for name in ("Admins", "dev"):
            group = self.server.write("identity/group", {"type": "external", "policies": [name]}).data()["id"]
            alias = {"name": name, "mount_accessor": self.accessor, "canonical_id": group}
            self.expect(self.server.write("identity/group-alias", alias), 200)
        self.assertEqual(self.login().get("identity_policies"), ["admins", "dev"])

    def test_a_renewal_sends_the_password_to_no_new_server(self):
        self.start()
        auth = self.login()
        # This server would refuse the bind.
        other = Slapd(self.folder)
        self.addCleanup(other.stop)
        self.configure(url=f"{other.url},{self.slapd.url}")
        self.expect(self.renew(auth), 200)
        self.configure(url=other.url)
        self.assertIn("log in again", self.renew(auth).errors()[0])


class Connections(SlapdCase):
    def test_tls_verifies_the_server(self):
        self.start("security tls=1")
        self.broken("Confidentiality Required")
        for url in (self.slapd.url, self.slapd.tls_url):
            for certificate in ("", issue_certificates()[0]):
                self.configure(url=url, starttls=True, certificate=certificate, insecure_tls=False)
                self.broken("TLS handshake failed")
            self.configure(insecure_tls=True)
            self.login()
            saved = "\N{BYTE ORDER MARK}" + self.slapd.ca.replace("\n", " \r\n") + "\r\n"
            for version in ("tls12", "tls13"):
                self.configure(insecure_tls=False, certificate=saved, tls_min_version=version, tls_max_version=version)
                self.login()

    def test_a_client_certificate_is_presented(self):
        self.start("TLSVerifyClient demand")
        self.configure(url=self.slapd.tls_url, certificate=self.slapd.ca)
        self.broken("failed to connect")
        self.configure(client_tls_cert=self.slapd.certificate, client_tls_key=self.slapd.key)
        self.login()
        self.assertNotIn(b"PRIVATE", self.server.read(f"auth/{self.path}/config").body)

    def test_an_outage_or_a_wrong_bindpass_is_not_a_failed_login(self):
        self.start(bindpass="wrong")
        for _ in range(6):
            self.broken("the mount's own bind")
        self.configure(**self.account)
        self.login()
        for _ in self.modes():
            self.slapd.stop()
            for _ in range(6):
                self.broken("failed to connect")
            self.slapd.start()
            self.login()

    def test_a_server_that_hangs_is_passed_over_and_slows_only_its_mount(self):
        self.start()
        stuck = Slapd(self.folder)
        self.addCleanup(stuck.stop)
        with concurrent.futures.ThreadPoolExecutor(20) as pool, stuck.hanging():
            self.mount(**self.direct | {"url": stuck.url})
            path = f"auth/{self.path}/login/user"
            waiting = [pool.submit(self.server.write, f"{path}{n}", {"password": "p"}, token="") for n in range(20)]
            self.mount(**self.direct | {"url": f"{stuck.url},{self.slapd.url}", "connection_timeout": 1})
            self.login()
            self.configure(url=stuck.url, request_timeout=1)
            self.broken("timed out")
            self.assertFalse(any(one.done() for one in waiting))
        self.assertEqual({one.result().status for one in waiting}, {400})


class Rotation(SlapdCase):
    def bindpass(self):
        return self.slapd.search("(uid=service)", "userPassword")[self.account["binddn"]]["userPassword"][0]

    def relay(self):
        relay = Relay(self.slapd.port)
        self.addCleanup(relay.stop)
        return relay

    def test_a_rotation_follows_the_policy_and_logins_continue(self):
        self.start(password_policy="digits")
        policy = 'length = 30\nrule "charset" { charset = "0123456789" }'
        self.expect(self.rotate(), 500)
        self.expect(self.server.write("sys/policies/password/digits", {"policy": policy}), 204)
        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            logins = [pool.submit(self.login) for _ in range(20)]
            for _ in range(3):
                before = self.bindpass()
                self.expect(self.rotate(), 204)
                self.assertNotEqual(self.bindpass(), before)
            for one in logins:
                one.result()
        self.assertRegex(self.bindpass(), r"^\d{30}$")
        self.login()

    def test_a_refused_rotation_changes_nothing(self):
        self.start(access="access to attrs=userPassword by * auth")
        self.assertIn("Insufficient Access Rights", self.rotate().errors()[0])
        self.assertEqual(self.bindpass(), "bind-password")
        self.login()

    def test_a_change_that_arrives_after_its_timeout_is_not_lost(self):
        self.start()
        relay = self.relay()
        self.configure(rotation_url=relay.url, request_timeout=2)
        relay.hold_modification()
        self.expect(self.rotate(), 500)
        self.configure(request_timeout=90)
        harness.wait_for("the reconciliation", lambda: relay.closed >= 1)
        relay.release()
        harness.wait_for("the late change", lambda: self.bindpass() != "bind-password")
        self.login()
        self.configure(rotation_url="ldap://127.0.0.1:1")
        for _ in range(4):
            self.expect(self.rotate(), 500)
        self.login()
        self.configure(rotation_url="")
        self.expect(self.rotate(), 204)
        self.login()

    def test_a_killed_leader_loses_no_password(self):
        cluster = self.cluster().start()
        self.server = cluster.active()
        self.start()
        relay = self.relay()
        self.configure(rotation_url=relay.url)
        relay.hold_modification()
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            pool.submit(self.rotate)
            relay.wait_until_held()
            self.server.process.kill()
        relay.release()
        harness.wait_for("the change", lambda: self.bindpass() != "bind-password")
        self.server = cluster.active()
        self.login()
        for _ in range(2):
            before = self.bindpass()
            self.expect(self.rotate(), 204)
            self.login()
        self.assertNotEqual(self.bindpass(), before)

    def test_the_password_is_rotated_on_schedule(self):
        self.start(rotation_period=10)
        for _ in range(2):
            before = self.bindpass()
            harness.wait_for("a rotation", lambda before=before: self.bindpass() != before, every=0.5)
            self.login()


class Clients(SlapdCase):
    def setUp(self):
        self.start()

    def test_hvac(self):
        client, mount = hvac.Client(self.server.address, self.server.token), {"mount_point": "hvac"}
        client.sys.enable_auth_method("ldap", path="hvac")
        ldap = client.auth.ldap
        ldap.configure(**self.direct, **self.account, **mount)
        self.assertEqual(ldap.read_configuration(**mount)["data"]["userattr"], "uid")
        ldap.create_or_update_group("ops", ["of-ops"], **mount)
        ldap.create_or_update_user("alice", ["own"], ["ops"], **mount)
        self.assertEqual(ldap.list_groups(**mount)["data"]["keys"], ["ops"])
        self.assertEqual(ldap.read_user("alice", **mount)["data"], {"groups": "ops", "policies": ["own"]})
        self.assertEqual(ldap.login("alice", PASSWORD, **mount)["auth"]["policies"], ["default", "of-ops", "own"])
        self.assertTrue(client.auth.token.renew_self()["auth"]["renewable"])

    def test_both_command_lines_log_in(self):
        for program in (harness.STRONGROOM, Vault().program()):
            client = harness.Client(program, self.server, self.folder)
            client.ok("write", f"auth/{self.path}/users/alice", "policies=own")
            command = ["login", "-method=ldap", f"-path={self.path}", "username=alice"]
            auth = client.json(*command, f"password={PASSWORD}")["auth"]
            self.assertEqual(auth["policies"], ["default", "of-dev", "own"])
            self.assertIn("invalid credentials", client.run(*command, "password=wrong").err)
            client.ok(*command, VAULT_LDAP_PASSWORD=PASSWORD)
            self.assertIn("Active Directory", client.ok("auth", "help", "ldap").out)

    def test_the_example_of_the_manual(self):
        folder = pathlib.Path(self.fresh())
        (folder / "ca.pem").write_text(self.slapd.ca)
        (folder / "bindpass.txt").write_text("bind-password")
        replace = {
            "ldaps://ldap1.example.com": "ldaps://127.0.0.1:1",
            "ldaps://ldap2.example.com": self.slapd.tls_url,
            "uid=strongroom": "uid=service",
        }
        run_example(self.server, "auth/ldap.md", "Set-up", folder, replace=replace)
        run_example(self.server, "auth/ldap.md", "Example", folder, env={"VAULT_LDAP_PASSWORD": PASSWORD})
        self.assertFalse(self.slapd.can_bind(*self.account.values()))

    def test_no_password_reaches_the_audit_log_or_a_token_lookup(self):
        log = pathlib.Path(self.fresh()) / "audit.log"
        self.expect(self.server.write("sys/audit/file", {"type": "file", "options": {"file_path": str(log)}}), 204)
        self.configure(**self.account)
        auth = self.login()
        self.expect(self.renew(auth), 200)
        lookup = self.server.read("auth/token/lookup-self", token=auth["client_token"])
        seen = log.read_text() + json.dumps([auth, lookup.json()]) + self.server.process.output()
        self.assertIn("login/alice", seen)
        for password in (PASSWORD, "bind-password"):
            self.assertNotIn(password, seen)

    def test_terraform(self):
        directory = self.direct | self.account | {"ca": self.slapd.ca}
        tofu = OpenTofu(self.server, self.folder, "ldap_auth.tf", directory=directory)
        self.path = "company"
        for ttl in (600, 900):
            tofu.apply(ttl=ttl)
            auth = self.login()
            self.assertEqual((auth["policies"], auth["lease_duration"]), (["default", "of-dev", "own"], ttl))
        tofu.destroy()
        self.assertNotIn("company/", self.server.read("sys/auth").data())


class ActiveDirectory(LdapCase):
    """`alice` is a member of `Team`, which is a member of `Dev`. The principal name of `bob` is `robert`."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.samba = samba = Samba(cls.folder)
        cls.addClassCleanup(samba.stop)
        alice = samba.add_user("alice", PASSWORD, cn="Smith, Alice (Dev)")
        samba.add_group("Dev", samba.add_group("Team", alice))
        samba.add_user("bob", PASSWORD, userPrincipalName="robert@example.com")
        cls.account = {"binddn": samba.add_user("reader", PASSWORD), "bindpass": PASSWORD}
        cls.base = {"url": samba.url, "starttls": True, "certificate": samba.ca, "userattr": "sAMAccountName"}
        cls.base |= {"userdn": samba.suffix, "groupdn": samba.suffix}

    def test_nested_groups_in_each_mode(self):
        upn = {"upndomain": "example.com"}
        chain = {"groupfilter": "(&(objectClass=group)(member:1.2.840.113556.1.4.1941:={{.UserDN}}))"}
        for mode in (self.account, upn, self.account | upn):
            self.mount(**self.base | mode)
            self.assertEqual(self.login()["policies"], ["default"])
            self.refused(password="wrong")
            self.configure(**chain, max_page_size=1)
            self.assertEqual(self.login("ALICE")["policies"], ["default", "of-dev"])
            self.configure(use_token_groups=True, groupdn="")
            self.write("groups/domain%20users", policies="primary")
            self.write("groups/users", policies="builtin")
            self.assertEqual(self.login()["policies"], ["builtin", "default", "of-dev", "primary"])

    def test_an_account_name_logs_in_only_if_enabled(self):
        for mode in ({}, self.account):
            self.mount(**self.base | mode, upndomain="example.com")
            entity = self.login("robert")["entity_id"]
            self.refused("bob")
            self.configure(enable_samaccountname_login=True)
            self.assertEqual(self.login("bob")["entity_id"], entity)

    def test_a_principal_name_does_not_pass_as_the_account_name_of_another(self):
        self.samba.apply(record(f"OU=Staff,{self.samba.suffix}", ("objectClass", "organizationalUnit")))
        victim = self.samba.add_user("boss", "Another-word-1", userPrincipalName="chief@example.com")
        self.samba.add_user("guest1", PASSWORD, userPrincipalName="boss@example.org")
        move = f"newrdn: CN=boss\ndeleteoldrdn: 1\nnewsuperior: OU=Staff,{self.samba.suffix}\n"
        self.samba.apply(f"dn: {victim}\nchangetype: modrdn\n{move}")
        self.assertTrue(self.samba.can_bind("boss@example.org", PASSWORD))
        staff = {"userdn": f"OU=Staff,{self.samba.suffix}"}
        self.mount(**self.base | staff, upndomain="example.org", enable_samaccountname_login=True)
        self.refused("boss")

    def test_a_disabled_account_cannot_renew(self):
        dn = self.samba.add_user("leaver", PASSWORD)
        self.mount(**self.base | self.account)
        auth = self.login("leaver")
        self.expect(self.renew(auth), 200)
        self.samba.apply(f"dn: {dn}\nchangetype: modify\nreplace: userAccountControl\nuserAccountControl: 514\n")
        self.expect(self.renew(auth), 400)

    def test_an_ordinary_account_rotates_its_password_under_each_kind_of_name(self):
        self.samba.apply(f"dn: {self.samba.suffix}\nchangetype: modify\nreplace: minPwdAge\nminPwdAge: 0\n")
        for number, form in enumerate(["CN={},CN=Users,DC=example,DC=com", "{}@example.com", "EXAMPLE\\{}"]):
            dn = self.samba.add_user(f"rotated{number}", PASSWORD)
            self.mount(**self.base, binddn=form.format(f"rotated{number}"), bindpass=PASSWORD, schema="ad")
            for _ in range(2):
                self.expect(self.rotate(), 204)
                self.login()
            self.assertFalse(self.samba.can_bind(dn, PASSWORD))
