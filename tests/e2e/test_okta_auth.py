"""The `okta` auth method against a stand-in for Okta: beside Vault, with clients, and under failures."""

import concurrent.futures
import contextlib
import pathlib

import hvac

import harness
import requests_of_okta_auth
from cloud import CloudCase
from manual import run_example
from okta_stand_in import TOTP, Factor, Okta, error
from opentofu import OpenTofu
from oracles import Vault
from provider_logins import TERRAFORM, ProviderCase

PASSWORD = "correct horse"


class BesideVault(CloudCase):
    def test_requests_get_the_answers_of_vault(self):
        okta = Okta()
        self.internet.serve("acme.okta.com", okta)
        pair = self.start_dev(), self.start_vault()
        user = okta.add("waiting@example.com", factors=[Factor("push")], answer=None, number=42)
        body = {"password": PASSWORD, "nonce": requests_of_okta_auth.NONCE}
        with concurrent.futures.ThreadPoolExecutor() as pool:
            try:
                for server in pair:
                    self.expect(server.write("sys/auth/okta", {"type": "okta"}), 204)
                    self.expect(server.write("auth/okta/config", {"org_name": "acme"}), 204)
                    pool.submit(server.write, "auth/okta/login/waiting", body, token="")
                self.compare("okta_auth", requests_of_okta_auth.requests(okta), pair)
            finally:
                user.answer = "REJECTED"


class OktaAuth(ProviderCase):
    """In each test, `ann` is in the group `Engineering` of `acme`, which the mount is configured for."""

    kind = "okta"

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.server = cls.start_dev()

    def setUp(self):
        super().setUp()
        self.okta = Okta()
        self.internet.serve("*.okta.com", self.okta)
        self.ann = self.okta.add("ann@example.com", groups=["Engineering"])
        self.write("config", org_name="acme", api_token=self.okta.api_token)
        self.write("groups/engineering", policies="dev")
        self.internet.requests.clear()

    def attempt(self, name="ann", **body):
        return self.server.write(f"auth/{self.mount}/login/{name}", {"password": PASSWORD} | body, token="")

    def log_in(self, name="ann", **body):
        return self.expect(self.attempt(name, **body), 200).json()["auth"]

    def number(self, nonce, server=None):
        answer = (server or self.server).read(f"auth/{self.mount}/verify/{nonce}", token="")
        return answer.data()["correct_answer"] if answer.status == 200 else None

    @contextlib.contextmanager
    def waiting_login(self, nonce):
        """Starts a login with a number challenge, which Ann approves when the block ends."""
        self.ann.factors, self.ann.answer, self.ann.number = [Factor("push")], None, 42
        with concurrent.futures.ThreadPoolExecutor() as pool:
            login = pool.submit(self.log_in, nonce=nonce)
            try:
                self.assertEqual(harness.wait_for("the number", lambda: self.number(nonce)), 42)
                yield
            finally:
                self.ann.answer = "SUCCESS"
            login.result()

    def test_every_spelling_of_a_name_is_one_entity(self):
        """As in CVE-2025-6013 for LDAP, another alias would escape what is bound to the entity."""
        self.write("users/Ann@Example.com", policies="own")
        logins = [self.log_in(name) for name in ("ann@example.com", "ANN@example.COM", "ann", "Ann")]
        self.assertEqual(len({auth["entity_id"] for auth in logins}), 1)
        self.assertEqual([auth["policies"] for auth in logins], [["default", "dev", "own"]] * 4)
        self.expect(self.server.write(f"identity/entity/id/{logins[0]['entity_id']}", {"disabled": True}), 204)
        self.expect(self.attempt("aNN"), 403)

    def test_a_short_name_in_users_belongs_to_the_user_that_okta_gives_it_to(self):
        self.write("users/ann", policies="own")
        self.assertIn("own", self.log_in("Ann")["policies"])
        self.okta.add("ann@contractor.example")
        self.assertNotIn("own", self.log_in("ann@contractor.example")["policies"])

    def test_what_one_organization_verified_counts_in_no_other(self):
        auth = self.log_in()
        other = Okta()
        other.add("ann@example.com", groups=["Engineering"])
        self.internet.serve("other.okta.com", other)
        self.write("config", org_name="other", api_token=other.api_token)
        self.refused(self.renew(auth), "organization has changed")
        self.assertEqual([one.target for one in self.internet.requests if one.host == "other.okta.com"], [])

    def test_a_number_belongs_to_its_mount_and_ends_with_its_login(self):
        self.expect(self.server.write(f"sys/auth/{self.mount}-other", {"type": "okta"}), 204)
        with self.waiting_login("n0nce"):
            self.expect(self.server.read(f"auth/{self.mount}-other/verify/n0nce", token=""), 404)
            self.assertIsNone(self.number("N0NCE"))
            # Nothing else waits for the push, and a new configuration does not repeat it.
            self.write("config", token_ttl=60)
            self.okta.add("bob@example.com")
            self.log_in("bob")
        self.assertEqual((self.number("n0nce"), self.ann.pushes), (None, 1))

    def test_the_api_token_goes_to_no_other_host(self):
        path, token = f"auth/{self.mount}/config", self.token_without_sudo()
        for field, value in {"org_name": "other", "base_url": "okta.com.example", "production": False}.items():
            self.refused(self.server.write(path, {field: value}, token=token), "send `api_token` again", 403)
        self.expect(self.server.write(path, {"base_url": "okta.com", "token_ttl": 60}, token=token), 204)
        self.ann.groups *= 201
        self.okta.link_origin = "https://other.okta.com"
        self.refused(self.attempt(), "another origin")
        self.assertEqual({request.host for request in self.internet.requests}, {"acme.okta.com"})
        self.expect(self.server.write(path, {"org_name": "other", "api_token": "new"}, token=token), 204)

    def test_a_renewal_follows_groups_the_password_and_the_account(self):
        self.ann.groups += ["Web", ".."]
        self.external_group("web", "from-group")
        auth = self.log_in()
        self.assertIn("from-group", auth["policies"])
        self.ann.groups, self.ann.factors = ["Engineering"], [Factor("push")]
        self.assertEqual((self.renew(auth).json()["auth"]["policies"], self.ann.pushes), (["default", "dev"], 1))
        self.ann.factors, self.ann.groups = [], []
        self.refused(self.renew(auth), "policies have changed")
        self.ann.id = "00uSuccessor"
        self.refused(self.renew(auth), "another Okta user")
        self.ann.password = "changed"
        self.refused(self.renew(auth), "okta authentication failed")

    def test_a_refusal_of_ours_sends_no_password(self):
        self.refused(self.attempt(password=""), "missing password")
        self.refused(self.attempt(nonce="n" * 257), "nonce")
        self.write("config", token_bound_cidrs="192.0.2.0/24")
        self.expect(self.attempt(), 403)
        self.assertEqual(self.internet.requests, [])

    def test_a_failure_of_okta_repeats_neither_a_password_nor_a_push(self):
        self.ann.factors = [Factor("push")]
        for ending, count in (("/authn", 1), ("/verify", 1), ("/groups", 2)):

            def failing(request, ending=ending):
                response = self.okta(request)
                return error(500, "E0000009", "Internal Server Error") if request.path.endswith(ending) else response

            self.internet.serve("*.okta.com", failing)
            self.internet.requests.clear()
            self.refused(self.attempt(), "E0000009")
            self.assertEqual(sum(one.path.endswith(ending) for one in self.internet.requests), count, ending)

    def test_a_secret_is_in_no_response_or_log(self):
        log = pathlib.Path(self.fresh(), "audit.log")
        self.expect(self.server.write("sys/audit/file", {"type": "file", "options": {"file_path": str(log)}}), 204)
        self.addCleanup(self.server.delete, "sys/audit/file")
        self.write("config", token=self.okta.api_token)
        auth = self.log_in()
        answers = [self.renew(auth), self.server.read("auth/token/lookup-self", token=auth["client_token"])]
        answers += [self.server.read(f"auth/{self.mount}/config"), self.attempt("nobody")]
        for secret in (PASSWORD, self.okta.api_token):
            self.assertNotIn(secret, f"{auth}{answers}{log.read_text()}{self.server.process.output()}")

    def test_a_cluster_shows_the_number_on_every_node_and_survives_a_killed_leader(self):
        cluster = self.cluster(more_configuration="disable_standby_reads = false\n").start()
        leader, self.server = cluster.active(), cluster.standbys()[0]
        self.expect(self.server.write(f"sys/auth/{self.mount}", {"type": "okta"}), 204)
        self.write("config", org_name="acme")
        earlier = self.log_in()
        with self.waiting_login("n0nce"):
            self.assertEqual([self.number("n0nce", node) for node in cluster.nodes], [42] * 3)
            self.ann.number = 43
            leader.process.kill()
            harness.wait_for("the next leader's push", lambda: self.number("n0nce") == 43 and self.ann.pushes == 2)
        self.expect(self.renew(earlier), 200)

    def test_hvac_configures_the_method_and_logs_in(self):
        okta, at = hvac.Client(self.server.address, self.server.token).auth.okta, {"mount_point": self.mount}
        okta.configure("acme", self.okta.api_token, "okta.com", ttl="10m", **at)
        okta.register_group("local", ["a"], **at)
        okta.register_user("ann", ["local"], ["b"], **at)
        self.assertEqual(okta.read_config(**at)["data"]["org_name"], "acme")
        self.assertEqual(okta.read_user("ann", **at)["data"], {"groups": ["local"], "policies": ["b"]})
        auth = okta.login("ann", PASSWORD, use_token=False, **at)["auth"]
        self.assertEqual((auth["policies"], auth["lease_duration"]), (["a", "b", "default", "dev"], 600))
        okta.delete_group("local", **at)
        self.assertEqual(okta.list_groups(**at)["data"]["keys"], ["engineering"])

    def test_both_command_lines_pass_a_code_and_show_the_number(self):
        login = ("login", "-method=okta", f"-path={self.mount}", "username=ann", f"password={PASSWORD}")
        self.ann.factors = [Factor(TOTP, "GOOGLE", "012345"), Factor(TOTP, "OKTA", "999999"), Factor("push")]
        self.ann.number = 42
        for program in (harness.STRONGROOM, Vault().program()):
            client = harness.Client(program, self.server, self.folder)
            client.ok("write", f"auth/{self.mount}/users/ann", "policies=own")
            printed = client.json(*login, "totp=012345", "provider=GOOGLE")
            self.assertEqual(printed["auth"]["policies"], ["default", "dev", "own"], program)
            self.ann.answer = None
            env = harness.clean_env(client.home, VAULT_ADDR=self.server.address)
            process = harness.Process([program, *login], client.home, "login", env)
            self.addCleanup(process.kill)
            process.wait_for_output('In Okta Verify, tap the number "42"')
            self.ann.answer = "SUCCESS"
            process.wait_for_output("Success!")

    def test_our_command_line_prompts_for_the_password(self):
        output, prompts = self.log_in_at_a_terminal(PASSWORD, "username=ann")
        self.assertIn("Success!", output)
        self.assertIn("Password (will be hidden)", prompts)
        self.assertIn("totp=CODE", harness.run_strongroom("auth", "help", "okta").stdout)

    def test_terraform_configures_the_method(self):
        path = {"path": "${vault_okta_auth_backend.it.path}"}
        mount = {"path": "from-terraform", "organization": "acme", "token": self.okta.api_token}
        resources = {
            "vault_okta_auth_backend": {"it": mount | {"token_ttl": "${var.ttl}"}},
            "vault_okta_auth_backend_group": {"it": path | {"group_name": "EU/Ops", "policies": ["a"]}},
            "vault_okta_auth_backend_user": {"it": path | {"username": "Ann", "groups": ["EU/Ops"], "policies": ["b"]}},
        }
        tofu = OpenTofu(self.server, self.folder, TERRAFORM | {"variable": {"ttl": {}}, "resource": resources})
        self.mount = "from-terraform"
        for ttl in (600, 900):
            tofu.apply(ttl=ttl)
            auth = self.log_in()
            self.assertEqual((auth["policies"], auth["lease_duration"]), (["a", "b", "default"], ttl))
        tofu.destroy()
        self.assertNotIn("from-terraform/", self.server.read("sys/auth").data())

    def test_the_example_of_the_manual_runs(self):
        folder = self.fresh()
        pathlib.Path(folder, "okta-api-token").write_text(f"{self.okta.api_token}\r\n")
        pathlib.Path(folder, "password").write_text(PASSWORD)
        self.ann.factors = [Factor("push"), Factor(TOTP, "GOOGLE", "123456")]
        run_example(self.server, "auth/okta.md", "Set-up", folder)
        output = run_example(self.server, "auth/okta.md", "Example", folder)
        self.assertIn('["default" "dev" "ops" "pager"]', output)
        self.assertEqual(self.ann.pushes, 1)
