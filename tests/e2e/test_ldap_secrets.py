"""The `ldap` secrets engine against OpenLDAP and Samba: beside Vault, with clients, and under failures."""

import concurrent.futures
import contextlib
import http.client
import itertools
import json
import pathlib

import hvac

import comparison
import harness
import requests_of_ldap_secrets
from cloud import CloudCase
from directories import Samba, Slapd
from harness import wait_for
from ldap_relay import ADDED, DELETED, MODIFIED, Relay
from manual import run_example
from opentofu import OpenTofu
from oracles import Vault
from requests_of_ldap_secrets import CREATION, DELETION, LDIF, USER

NUMBERS = itertools.count()
PAGE = "secrets/ldap.md"

# The directory refuses a password that is short, or that the account has had before.
PASSWORD_RULES = f"""\
moduleload ppolicy
overlay ppolicy
ppolicy_default "cn=rules,{Slapd.suffix}"
"""
RULES = f"""\
dn: cn=rules,{Slapd.suffix}
objectClass: device
objectClass: pwdPolicy
pwdAttribute: userPassword
pwdInHistory: 5
pwdCheckQuality: 2
pwdMinLength: 12
"""


def ok(answer):
    assert answer.status in (200, 204), answer
    return answer.json() if answer.body else None


def start_slapd(case):
    slapd = Slapd(case.folder, access=PASSWORD_RULES)
    case.addClassCleanup(slapd.stop)
    slapd.apply(RULES)
    return slapd


def membership(group, operation):
    return f"dn: {group}\nchangetype: modify\n{operation}: member\nmember: {USER}\n"


class Mount:
    """A mount with a bind account of its own, which reaches the directory through a relay."""

    def __init__(self, case, server, slapd, **settings):
        self.server, self.slapd, self.path = server, slapd, f"ldap{next(NUMBERS)}"
        self.relay = Relay(slapd.port)
        case.addCleanup(self.relay.stop)
        self.binddn = slapd.add_service(self.path, "first")
        ok(server.write(f"sys/mounts/{self.path}", {"type": "ldap"}))
        account = {"url": self.relay.url, "binddn": self.binddn, "bindpass": "first", "userdn": Slapd.people}
        ok(self.write("config", **account | settings))

    def write(self, path, token=None, **fields):
        return self.server.write(f"{self.path}/{path}", fields, token=token)

    def read(self, path, token=None):
        return self.server.read(f"{self.path}/{path}", token=token)

    def account(self, name, **more):
        """Adds an account with the password `old`, and returns its name."""
        self.slapd.add_user(f"{self.path}-{name}", "old", **more)
        return f"{self.path}-{name}"

    def static_role(self, name, **fields):
        account = self.account(name)
        ok(self.write(f"static-role/{name}", **{"username": account, "rotation_period": "1h"} | fields))
        return account

    def library(self, *names, **fields):
        accounts = [self.account(name) for name in names]
        ok(self.write("library/s", service_account_names=accounts, **fields))
        return accounts

    def works(self, account, password):
        return bool(password) and self.slapd.can_bind(f"uid={account},{Slapd.people}", password)

    def serves(self, role):
        """Returns the role's credentials if the directory accepts them."""
        answer = self.read(f"static-cred/{role}")
        data = answer.data() if answer.status == 200 else None
        return data if data and self.works(data["username"], data["password"]) else None

    def lends(self):
        """Checks an account out if one is available, and returns the response."""
        answer = self.write("library/s/check-out")
        if answer.status != 200:
            return None
        assert self.works(answer.data()["service_account_name"], answer.data()["password"])
        return answer.json()

    def dynamic_role(self, **fields):
        """Writes the role `r`, whose users have names that begin with the mount's path."""
        ok(self.write("role/r", **LDIF | {"username_template": self.path + "_{{random 8}}"} | fields))

    def users(self):
        return self.slapd.search(f"(cn={self.path}_*)")

    def revoke(self, response):
        return self.server.write("sys/leases/revoke", {"lease_id": response["lease_id"], "sync": True})


class BesideVault(CloudCase):
    def test_requests_get_the_answers_of_vault(self):
        pair = self.start_dev(), self.start_vault()
        for server in pair:
            slapd = start_slapd(self)
            slapd.add_service("vault", "first")
            for name in requests_of_ldap_secrets.ACCOUNTS:
                slapd.add_user(name, "old")
            comparison.KEPT[server.address] = {"DIRECTORY_URL": slapd.url}
        self.compare("ldap_secrets", requests_of_ldap_secrets.requests(), pair)


class OpenLdap(CloudCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.server, cls.slapd = cls.start_dev(), start_slapd(cls)

    def setUp(self):
        self.mount = Mount(self, self.server, self.slapd)

    def refused(self, answer, status, text):
        self.assertIn(text, self.expect(answer, status).errors()[0])

    def test_the_examples_of_the_manual_work(self):
        folder = pathlib.Path(self.fresh())
        (folder / "ca.pem").write_text(self.slapd.ca)
        binddn = self.slapd.add_service("strongroom", "initial-password")
        billing, *_ = (self.slapd.add_user(name, "old") for name in ("billing", "support1", "support2"))
        run_example(self.server, PAGE, "Set-up", folder, replace={"ldaps://ldap.example.com": self.slapd.tls_url})
        self.assertFalse(self.slapd.can_bind(binddn, "initial-password"))
        self.assertTrue(self.slapd.can_bind(billing, shown(self.server, "Static roles", folder)["password"]))
        user = shown(self.server, "Dynamic roles", folder)
        self.assertTrue(self.mount.works(user["username"], user["password"]))
        loan = shown(self.server, "Service account check-out (library sets)", folder)
        self.assertEqual(loan["check_ins"], "[support1]")
        self.assertFalse(self.mount.works("support1", loan["password"]))

    def test_hvac_and_the_vault_command_use_the_engine(self):
        ldap, at = hvac.Client(self.server.address, self.server.token).secrets.ldap, {"mount_point": self.mount.path}
        ldap.configure(self.mount.binddn, "first", self.slapd.url, userattr="uid", starttls=False, **at)
        self.assertEqual(ldap.read_config(**at)["data"]["userattr"], "uid")
        ldap.rotate_root(**at)
        account = self.mount.account("app")
        ldap.create_or_update_static_role("app", account, rotation_period="1h", **at)
        first = ldap.generate_static_credentials("app", **at)["data"]["password"]
        ldap.rotate_static_credentials("app", **at)
        self.assertEqual(self.mount.serves("app")["last_password"], first)
        self.assertEqual(ldap.list_static_roles(**at)["data"]["keys"], ["app"])
        ldap.delete_static_role("app", **at)

        vault, path = harness.Client(Vault().program(), self.server, self.folder), self.mount.path
        vault.ok("write", f"{path}/library/s", f"service_account_names={account}")
        loan = vault.json("write", "-f", f"{path}/library/s/check-out")
        self.assertTrue(self.mount.works(account, loan["data"]["password"]))
        vault.ok("lease", "revoke", "-sync", loan["lease_id"])
        self.assertFalse(self.mount.works(account, loan["data"]["password"]))

    def test_terraform_configures_and_uses_the_engine(self):
        app, lent = self.mount.account("app"), self.mount.account("lent")
        at = {"mount": "${vault_ldap_secret_backend.it.path}"}
        backend = {"path": "managed", "binddn": self.mount.binddn, "bindpass": "first", "url": self.slapd.tls_url}
        backend |= {"certificate": self.slapd.ca, "userdn": Slapd.people, "request_timeout": "${var.seconds}"}
        static = {"role_name": "app", "username": app, "rotation_period": "${var.seconds}"}
        dynamic = LDIF | {"role_name": "tofu", "default_ttl": "${var.seconds}"}
        library = {"name": "s", "service_account_names": [lent], "ttl": "${var.seconds}", "max_ttl": 7200}
        resources = {
            "vault_ldap_secret_backend": {"it": backend | {"rotation_period": 86400}},
            "vault_ldap_secret_backend_static_role": {"it": at | static},
            "vault_ldap_secret_backend_dynamic_role": {"it": at | dynamic},
            "vault_ldap_secret_backend_library_set": {"it": at | library},
        }
        source = {"variable": {"seconds": {}}, "resource": resources, "data": {}, "output": {}}
        source["terraform"] = {"required_providers": {"vault": {"source": "registry.terraform.io/hashicorp/vault"}}}
        for kind in ("static", "dynamic"):
            role = f"${{vault_ldap_secret_backend_{kind}_role.it.role_name}}"
            source["data"][f"vault_ldap_{kind}_credentials"] = {"it": at | {"role_name": role}}
        value = "${data.vault_ldap_static_credentials.it.password}"
        source["output"]["password"] = {"value": value, "sensitive": True}
        tofu = OpenTofu(self.server, self.folder, source)
        for seconds in (600, 900):
            tofu.apply(seconds=seconds)
            self.assertEqual(self.server.read("managed/library/s").data()["ttl"], seconds)
        self.assertTrue(self.mount.works(app, tofu.output("password")))
        self.assertTrue(self.slapd.search("(cn=v_*_tofu_*)"))
        tofu.destroy()
        self.assertEqual(self.slapd.search("(cn=v_*_tofu_*)"), {})

    def test_a_static_role_rotates_on_its_timer(self):
        account = self.mount.static_role("app", rotation_period=5, skip_import_rotation=True)
        wait_for("the first rotation", lambda: self.mount.serves("app"), every=0.2)
        self.assertFalse(self.mount.works(account, "old"))
        ok(self.server.delete(f"sys/mounts/{self.mount.path}"))

    def test_in_the_background_rotations_repeat_and_outlast_a_refusal(self):
        ok(self.mount.write("config", rotation_period=10))
        self.mount.static_role("timed", rotation_period=5)
        self.mount.static_role("app")
        first = self.mount.serves("app")["password"]
        ok(self.mount.write("config", length=8))
        self.refused(self.mount.write("rotate-role/app"), 500, "Constraint Violation")
        self.assertEqual(self.mount.serves("app")["password"], first)
        ok(self.mount.write("config", length=20))
        wait_for("another password", lambda: (self.mount.serves("app") or {}).get("last_password") == first, every=0.5)
        wait_for("the root rotation", lambda: not self.slapd.can_bind(self.mount.binddn, "first"), every=0.5)
        last = wait_for("a password", lambda: self.mount.serves("timed"))["password"]
        wait_for("the next", lambda: (self.mount.serves("timed") or {}).get("password", last) != last, every=0.5)
        ok(self.server.delete(f"sys/mounts/{self.mount.path}"))

    def test_a_lost_response_loses_no_password_despite_the_history(self):
        mount = self.mount
        mount.static_role("app")
        first = mount.serves("app")["password"]
        mount.relay.lose(MODIFIED, hang_up=True)
        self.refused(mount.write("rotate-role/app"), 500, "retries will continue")
        self.assertEqual(wait_for("the rotation", lambda: mount.serves("app"), every=0.1)["last_password"], first)
        mount.relay.lose(MODIFIED, hang_up=True)
        self.expect(mount.write("static-role/new", username=mount.account("new"), rotation_period=100), 500)
        wait_for("the role", lambda: mount.serves("new"), every=0.1)

    def test_a_refused_import_changes_nothing_and_can_be_repeated(self):
        mount = self.mount
        account = mount.account("a")
        self.refused(mount.write("library/s", service_account_names=[account, "nobody"]), 500, "nobody")
        self.refused(mount.write("library/s", service_account_names=[account[:-1] + "*"]), 500, "received 0")
        ok(mount.write("config", length=8))
        self.refused(mount.write("library/s", service_account_names=[account]), 500, "Constraint Violation")
        self.expect(mount.read("library/s"), 404)
        self.assertTrue(mount.works(account, "old"))
        ok(mount.write("config", length=0))
        ok(mount.write("library/s", service_account_names=[account]))
        self.assertTrue(mount.lends())

    def test_an_account_has_one_owner_under_any_name(self):
        mount = self.mount
        account = mount.account("a", mail="a@example.com")
        ok(mount.write("library/s", service_account_names=[account]))
        ok(mount.write("config", userattr="mail"))
        for fields, text in [
            ({"username": account.upper()}, "already managed"),
            ({"username": "a@example.com"}, "already managed"),
            ({"username": "other", "dn": f"UID={account}, {Slapd.people}"}, "already managed"),
            ({"username": "other", "dn": mount.binddn}, "use rotate-root"),
        ]:
            self.refused(mount.write("static-role/r", rotation_period=100, **fields), 400, text)
        self.assertTrue(mount.lends())

    def test_no_account_is_lent_twice(self):
        accounts = self.mount.library("a", "b", "c")
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            loans = [loan for loan in pool.map(lambda _: self.mount.lends(), range(8)) if loan]
        self.assertEqual(sorted(loan["data"]["service_account_name"] for loan in loans), accounts)

    def test_a_loan_ends_with_its_own_lease_and_a_new_password(self):
        mount = self.mount
        (account,) = mount.library("a")
        first = mount.lends()
        ok(mount.write("library/s/check-in"))
        second = mount.lends()
        self.refused(self.server.write("sys/leases/renew", {"lease_id": first["lease_id"]}), 400, "already checked in")
        ok(mount.revoke(first))
        self.assertTrue(mount.works(account, second["data"]["password"]))
        self.assertIsNone(mount.lends())
        mount.relay.lose(MODIFIED, hang_up=True)
        mount.revoke(second)
        ok(mount.revoke(second))
        third = ok(mount.write("library/s/check-out", ttl=1))
        fourth = wait_for("the expiry", mount.lends, every=0.1)
        ok(self.server.delete(f"sys/mounts/{mount.path}"))
        for loan in (first, second, third, fourth):
            self.assertFalse(mount.works(account, loan["data"]["password"]))

    def test_in_the_background_a_loan_ends_although_its_revocation_was_refused(self):
        mount = self.mount
        (account,) = mount.library("a")
        ok(mount.write("config", length=8))
        loan = mount.lends()
        ok(mount.revoke(loan))
        self.assertIsNone(mount.lends())
        ok(mount.write("config", length=0))
        wait_for("the account to return", mount.lends, every=0.5)
        self.assertFalse(mount.works(account, loan["data"]["password"]))

    def test_only_the_borrower_checks_in_and_policies_hold_in_any_case(self):
        mount = self.mount
        (account,) = mount.library("a")
        mount.static_role("secret")
        ok(mount.write("library/lax", service_account_names=mount.account("b"), disable_check_in_enforcement=True))
        rules = {"library/*": ["update"], "library/manage/*": ["deny"], "static-cred/*": ["read"]}
        rules["static-cred/secret"] = ["deny"]
        policy = {"path": {f"{mount.path}/{path}": {"capabilities": granted} for path, granted in rules.items()}}
        ok(self.server.write(f"sys/policies/acl/{mount.path}", {"policy": json.dumps(policy)}))
        ok(self.server.write(f"sys/auth/{mount.path}", {"type": "userpass"}))
        for name in ("ann", "bob"):
            ok(self.server.write(f"auth/{mount.path}/users/{name}", {"password": "p", "policies": mount.path}))
        logins = (self.server.write(f"auth/{mount.path}/login/{n}", {"password": "p"}) for n in ("ann", "ann", "bob"))
        ann, ann_again, bob = (ok(login)["auth"]["client_token"] for login in logins)
        ok(mount.write("library/s/check-out", ann))
        status = mount.read("library/s/status")
        self.assertTrue(status.data()[account]["borrower_entity_id"])
        self.assertNotIn(ann.encode(), status.body)
        named = {"service_account_names": account.upper()}
        self.refused(mount.write("library/s/check-in", bob, **named), 400, "wasn't checked out by the caller")
        self.refused(mount.write("library/lax/check-in", bob, **named), 400, "is not in this set")
        for path in ("manage/s", "MANAGE/s"):
            self.expect(mount.write(f"library/{path}/check-in", bob, **named), 403)
        self.expect(mount.read("static-cred/SECRET", bob), 403)
        self.refused(mount.write("library/s/CHECK-OUT", service_account_names="x"), 400, "name must not")
        self.assertEqual(ok(mount.write("library/s/check-in", ann_again))["data"], {"check_ins": [account]})

    def test_a_display_name_stays_text(self):
        mount, name = self.mount, 'x,ou=services+uid=a\\ "#\nmail: x@example.com\n\ndn: cn=y'
        group = self.slapd.add_group(mount.path, mount.binddn)
        mount.dynamic_role(
            creation_ldif=f"{CREATION}\n{membership(group, 'add')}".replace("\n", "\r\n"),
            deletion_ldif=f"{membership(group, 'delete')}\n{DELETION}",
            username_template=f"{mount.path}_{{{{{json.dumps(name)}}}}}",
        )
        user = ok(mount.read("creds/r"))
        ((dn, entry),) = mount.users().items()
        self.assertEqual(entry["cn"], [f"{mount.path}_{name}"])
        self.assertNotIn("mail", entry)
        self.assertTrue(self.slapd.can_bind(user["data"]["distinguished_names"][0], user["data"]["password"]))
        self.assertEqual(self.slapd.search("(cn=*)", base=group)[group]["member"], [mount.binddn, dn])
        mount.relay.lose(DELETED, hang_up=True)
        mount.revoke(user)
        ok(mount.revoke(user))
        self.assertEqual(mount.users(), {})
        self.assertEqual(self.slapd.search("(cn=*)", base=group)[group]["member"], [mount.binddn])

    def test_a_failed_creation_is_undone_and_spares_what_existed(self):
        mount = self.mount
        bystander = self.slapd.add_group(mount.path, mount.binddn)
        failing = f"{CREATION}\n{membership('cn=missing,' + Slapd.groups, 'add')}"
        for rollback in ("", f"dn: {bystander}\nchangetype: delete\n\n{DELETION}"):
            mount.dynamic_role(creation_ldif=failing, rollback_ldif=rollback)
            self.refused(mount.read("creds/r"), 500, "No Such Object")
            wait_for("the rollback", lambda: not mount.users(), every=0.1)
        self.assertIn(bystander, self.slapd.search("(cn=*)"))
        mount.dynamic_role()
        mount.relay.lose(ADDED, hang_up=True)
        self.expect(mount.read("creds/r"), 500)
        wait_for("the rollback", lambda: not mount.users(), every=0.1)

    def test_a_fixed_name_belongs_to_one_lease_at_a_time(self):
        mount = self.mount
        mount.dynamic_role(username_template=f"{mount.path}_fixed")
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            (first,) = (one.json() for one in pool.map(mount.read, ["creds/r"] * 4) if one.status == 200)
        (dn,) = first["data"]["distinguished_names"]
        self.refused(mount.read("creds/r"), 500, "already exists")
        self.assertTrue(self.slapd.can_bind(dn, first["data"]["password"]))
        self.slapd.apply(f"dn: {dn}\nchangetype: delete\n")
        second = ok(mount.read("creds/r"))
        ok(mount.revoke(first))
        self.assertTrue(self.slapd.can_bind(dn, second["data"]["password"]))
        ok(mount.revoke(second))
        self.assertEqual(mount.users(), {})

    def test_a_lease_is_not_revoked_at_another_directory(self):
        mount, other = self.mount, start_slapd(self)
        other.add_service(mount.path, "first")
        mount.dynamic_role()
        user = ok(mount.read("creds/r"))
        ok(mount.write("config", url=other.url))
        self.assertIn(mount.relay.url, mount.revoke(user).errors()[0])
        ok(mount.write("config", url=f"{other.url},{mount.relay.url}"))
        ok(mount.revoke(user))
        self.assertEqual(mount.users(), {})

    def test_a_directory_that_hangs_slows_only_its_own_mount(self):
        slow = Mount(self, self.server, start_slapd(self))
        slow.static_role("app")
        (account,) = slow.library("a")
        slow.lends()
        self.mount.static_role("app")
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            slow.relay.lose(MODIFIED, hang_up=False)
            ok(slow.write("config", request_timeout=3))
            waiting = pool.submit(slow.write, "library/s/check-in")
            self.assertTrue(slow.relay.caught.wait(harness.START_SECONDS_MAX))
            with slow.slapd.hanging():
                ok(self.mount.write("rotate-role/app"))
                ok(slow.read("static-cred/app"))
                self.refused(waiting.result(), 500, "timed out")
                self.assertFalse(slow.read("library/s/status").data()[account]["available"])
        wait_for("the account to return", slow.lends, every=0.1)


class ActiveDirectory(CloudCase):
    def test_active_directory_takes_every_kind_of_credential(self):
        server, samba = self.start_dev(), Samba(self.folder)
        self.addCleanup(samba.stop)
        admin, app, lent = (samba.add_user(name, "First-password-1") for name in ("engine", "app", "lent"))
        samba.apply(f"dn: CN=Domain Admins,{samba.people}\nchangetype: modify\nadd: member\nmember: {admin}\n")
        group = samba.add_group("Deployers")
        rules = "".join(f'rule "charset" {{ charset = "{one}" min-chars = 2 }}\n' for one in ("abc", "XYZ", r"\"\\é"))
        ok(server.write("sys/policies/password/odd", {"policy": f"length = 24\n{rules}"}))
        ok(server.write("sys/mounts/ldap", {"type": "ldap"}))
        settings = {"url": samba.tls_url, "certificate": samba.ca, "schema": "ad", "userdn": samba.people}
        account = {"binddn": "engine", "upndomain": samba.domain, "bindpass": "First-password-1"}
        ok(server.write("ldap/config", settings | account | {"password_policy": "odd"}))
        ok(server.write("ldap/rotate-root"))
        self.assertFalse(samba.can_bind(admin, "First-password-1"))

        self.expect(server.write("ldap/library/own", {"service_account_names": "engine@example.com"}), 400)
        ok(server.write("ldap/static-role/app", {"username": "app@example.com", "rotation_period": "1h"}))
        ok(server.write("ldap/rotate-role/app"))
        self.assertTrue(samba.can_bind(app, server.read("ldap/static-cred/app").data()["password"]))
        ok(server.write("ldap/library/s", {"service_account_names": "lent@example.com"}))
        password = server.write("ldap/library/s/check-out").data()["password"]
        self.assertTrue(samba.can_bind(lent, password))
        ok(server.write("ldap/library/s/check-in"))
        self.assertFalse(samba.can_bind(lent, password))

        user = shown(server, "Active Directory", self.fresh())
        self.assertTrue(samba.can_bind(f"{user['username']}@example.com", user["password"]))
        self.assertTrue(samba.search(f"(&(cn={user['username']})(memberOf={group}))"))
        # This lease's deletion also removes a membership, which is gone by then.
        dn = f"CN={{{{.Username}}}},{samba.people}"
        leaving = f"dn: {group}\nchangetype: modify\ndelete: member\nmember: {dn}\n\n"
        ok(
            server.write(
                "ldap/role/deploy", {"deletion_ldif": f"{leaving * 2}dn: {dn}\nchangetype: delete\n\n{leaving}"}
            )
        )
        ok(server.read("ldap/creds/deploy"))
        ok(server.delete("sys/mounts/ldap"))
        self.assertEqual(samba.search("(cn=v_deploy_*)"), {})


class Failover(CloudCase):
    def test_a_killed_leader_loses_no_password_and_leaves_no_user(self):
        """An abandoned intent waits for a minute, so all cases share one failover."""
        cluster, slapd = self.cluster(profile="wan").start(), start_slapd(self)
        leader = cluster.active()
        mounts = rotated, created, dynamic, returned, stocked, root, lent = [
            Mount(self, leader, slapd) for _ in range(7)
        ]
        rotated.static_role("app")
        bystander = slapd.add_group("bystander", dynamic.binddn)
        dynamic.dynamic_role(rollback_ldif=f"dn: {bystander}\nchangetype: delete\n")
        (account,) = returned.library("a")
        loan = returned.lends()
        lent.library("a")
        kept = lent.lends()
        stock = [stocked.account("a"), stocked.account("b")]
        new_role = {"username": created.account("app"), "rotation_period": "1h"}
        cases = [
            (rotated, MODIFIED, "PUT", "rotate-role/app", {}),
            (created, MODIFIED, "PUT", "static-role/app", new_role),
            (dynamic, ADDED, "GET", "creds/r", None),
            (returned, MODIFIED, "PUT", "library/s/check-in", {}),
            (stocked, MODIFIED, "PUT", "library/s", {"service_account_names": stock}),
            (root, MODIFIED, "PUT", "rotate-root", {}),
        ]
        with concurrent.futures.ThreadPoolExecutor(len(cases)) as pool:
            for mount, response, method, path, body in cases:
                mount.relay.lose(response, hang_up=False)
                pool.submit(send_unanswered, leader, method, f"{mount.path}/{path}", body)
            for mount, *case in cases:
                self.assertTrue(mount.relay.caught.wait(harness.START_SECONDS_MAX), case)
            leader.process.kill()
        for mount in mounts:
            mount.server = cluster.active()

        self.assertEqual(len(dynamic.users()), 1)
        self.assertIsNone(lent.lends())
        rival = created.write("static-role/app", username=created.account("rival"), rotation_period="1h")
        self.assertIn(rival.status, (400, 503), rival)
        root.static_role("app")
        self.assertFalse(slapd.can_bind(root.binddn, "first"))
        for mount in (rotated, created):
            wait_for("the static role's password", lambda mount=mount: mount.serves("app"), every=1)
        wait_for("the rollback", lambda: not dynamic.users(), every=1)
        self.assertIn(bystander, slapd.search("(cn=*)"))
        for mount in (returned, stocked, stocked):
            wait_for("an account", mount.lends, every=1)
        self.assertFalse(returned.works(account, loan["data"]["password"]))
        ok(lent.revoke(kept))
        self.assertNotEqual(lent.lends()["data"]["password"], kept["data"]["password"])


def send_unanswered(server, method, path, body):
    with contextlib.suppress(OSError, http.client.HTTPException):
        server.send(method, path, body)


def shown(server, heading, folder):
    """Runs an example of the manual, and returns the rows of the tables that it prints."""
    rows = (line.split(maxsplit=1) for line in run_example(server, PAGE, heading, folder).splitlines())
    return dict(row for row in rows if len(row) == 2)
