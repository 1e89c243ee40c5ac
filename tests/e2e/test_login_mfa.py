"""Login MFA with TOTP: beside Vault, with clients, and through a failover."""

import concurrent.futures
import json
import os
import pathlib
import secrets
import termios

import hvac

import harness
import requests_of_login_mfa
from cloud import CloudCase
from manual import run_example
from opentofu import OpenTofu
from oracles import Vault
from requests_of_login_mfa import ENFORCEMENT, METHOD, PASSWORD, SETTINGS
from test_shells import Terminal
from test_totp import oathtool


class User:
    """A user on a userpass mount of their own, which needs a TOTP code."""

    def __init__(self, server: harness.Server, has_secret: bool = True, **settings: object) -> None:
        self.server, self.mount = server, f"m{secrets.token_hex(4)}"
        self.path = f"auth/{self.mount}/login/bob"
        server.write(f"sys/auth/{self.mount}", {"type": "userpass"})
        server.write(f"auth/{self.mount}/users/bob", PASSWORD)
        self.entity = server.write(self.path, PASSWORD).json()["auth"]["entity_id"]
        # With this period, no code expires and no failure is forgotten during a test.
        settings = {"issuer": "Example", "period": "24h", "method_name": self.mount} | settings
        self.method = server.write(f"{METHOD}/totp", settings).data()["method_id"]
        accessor = server.read(f"sys/auth/{self.mount}").data()["accessor"]
        server.write(f"{ENFORCEMENT}/{self.mount}", {"mfa_method_ids": self.method, "auth_method_accessors": accessor})
        if has_secret:
            secret = {"method_id": self.method, "entity_id": self.entity}
            url = server.write(f"{METHOD}/totp/admin-generate", secret).data()["url"]
            self.code, self.next_code = oathtool(url, "--window=1")
        self.arguments = ["-method=userpass", f"-path={self.mount}", "username=bob", "password=pw"]

    def begin(self, node: harness.Server) -> str:
        return node.write(self.path, PASSWORD, token="").json()["auth"]["mfa_requirement"]["mfa_request_id"]

    def validate(self, node: harness.Server, request_id: str, code: str) -> harness.Answer:
        body = {"mfa_request_id": request_id, "mfa_payload": {self.method: [code]}}
        return node.write("sys/mfa/validate", body, token="")

    def one_step(self, node: harness.Server, code: str) -> harness.Answer:
        return node.write(self.path, PASSWORD, token="", headers={"X-Vault-MFA": f"{self.method}:{code}"})


class BesideVault(CloudCase):
    def test_requests_get_the_answers_of_vault(self):
        self.compare("login_mfa", requests_of_login_mfa.requests(), (self.start_dev(), self.start_vault()))


class Clients(CloudCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.server = cls.start_dev()

    def terminal(self, program, *arguments):
        home = self.fresh()
        env = harness.clean_env(home, VAULT_ADDR=self.server.address, TERM="dumb")
        terminal = Terminal([os.path.abspath(program), *arguments], env, home)
        self.addCleanup(terminal.close)
        return terminal

    def type_hidden(self, terminal, prompt, text):
        terminal.shows(prompt)
        # A client discards what was typed before it has turned the echo off.
        harness.wait_for("the echo to end", lambda: not termios.tcgetattr(terminal.end)[3] & termios.ECHO)
        terminal.types(f"{text}\n")

    def test_the_example_of_the_manual(self):
        server = self.start_dev()
        self.assertRegex(run_example(server, "auth/login-mfa.md", "Example", self.fresh()), r"\ntoken +hvs\.")

    def test_hvac_configures_it_and_logs_in_with_both_flows(self):
        user = User(self.server, has_secret=False)
        admin = hvac.Client(self.server.address, self.server.token)
        secret = {"method_id": user.method, "entity_id": user.entity}
        url = admin.write_data(f"{METHOD}/totp/admin-generate", data=secret)["data"]["url"]
        first, second = oathtool(url, "--window=1")

        client = hvac.Client(self.server.address, token="")
        pending = client.auth.userpass.login("bob", "pw", mount_point=user.mount)["auth"]["mfa_requirement"]
        self.assertFalse(client.is_authenticated())
        body = {"mfa_request_id": pending["mfa_request_id"], "mfa_payload": {user.method: [first]}}
        client.login("/v1/sys/mfa/validate", json=body)
        self.assertEqual(client.lookup_token()["data"]["path"], user.path)

        header = {"X-Vault-MFA": f"{user.mount}:{second}"}
        client.login(f"/v1/{user.path}", json=PASSWORD, headers=header)
        with self.assertRaises(hvac.exceptions.Forbidden):
            client.login(f"/v1/{user.path}", json=PASSWORD, headers=header)

    def test_both_command_lines_prompt_for_the_code(self):
        for program, prompt in (harness.STRONGROOM, "Passcode for totp method"), (Vault().program(), "Enter the pass"):
            with self.subTest(program):
                user = User(self.server)
                for command, code in (
                    (["login", *user.arguments], user.code),
                    (["write", user.path, "password=pw"], user.next_code),
                ):
                    terminal = self.terminal(program, *command)
                    self.type_hidden(terminal, prompt, code)
                    terminal.shows(r"token +hvs\.")

    def test_both_command_lines_work_without_prompts(self):
        for program in harness.STRONGROOM, Vault().program():
            with self.subTest(program):
                user, client = User(self.server), harness.Client(program, self.server, self.folder, token="")
                pending = client.json("login", "-non-interactive", *user.arguments)["auth"]["mfa_requirement"]
                self.assertFalse((client.home / ".vault-token").exists())
                body = {"mfa_request_id": pending["mfa_request_id"], "mfa_payload": {user.method: [user.code]}}
                validated = client.json("write", "sys/mfa/validate", "-", stdin=json.dumps(body))
                self.assertEqual(validated["auth"]["entity_id"], user.entity)
                self.assertEqual(client.run("login", f"-mfa={user.mount}:{user.code}", *user.arguments).status, 2)
                client.ok("login", f"-mfa={user.mount}:{user.next_code}", *user.arguments)
                self.assertEqual(client.json("token", "lookup")["data"]["entity_id"], user.entity)

    def test_our_command_line_lets_a_user_choose_a_method_and_enroll(self):
        user = User(self.server, has_secret=False, enable_self_enrollment=True)
        duo = self.server.write(f"{METHOD}/duo", SETTINGS["duo"]).data()["method_id"]
        self.expect(self.server.write(f"{ENFORCEMENT}/{user.mount}", {"mfa_method_ids": [duo, user.method]}), 204)
        unattended = harness.Client(harness.STRONGROOM, self.server, self.folder).run("login", *user.arguments)
        self.assertEqual(unattended.status, 2, unattended)

        terminal = self.terminal(harness.STRONGROOM, "login", "-wrap-ttl=1m", *user.arguments)
        terminal.shows(r"1\. duo method[\s\S]*2\. totp method[\s\S]*Number: ")
        terminal.types("2\n")
        first, second = oathtool(terminal.shows(r"(otpauth://\S+)\s")[1], "--window=1")
        self.type_hidden(terminal, "Passcode", "12345")
        self.type_hidden(terminal, r"failed to validate[\s\S]*Passcode", f"{first[:3]} {first[3:]}")
        terminal.shows("Success! You are now authenticated")
        self.expect(user.one_step(self.server, second), 200)

    def test_the_audit_log_has_no_code_secret_or_request_id(self):
        log = pathlib.Path(self.fresh(), "audit.log")
        self.expect(self.server.write("sys/audit/file", {"type": "file", "options": {"file_path": str(log)}}), 204)
        self.addCleanup(self.server.delete, "sys/audit/file")
        self.expect(self.server.write("sys/config/auditing/request-headers/X-Vault-MFA", {"hmac": False}), 204)
        user = User(self.server, digits=8)
        request_id = user.begin(self.server)
        self.expect(user.validate(self.server, request_id, user.code), 200)
        self.expect(user.one_step(self.server, user.next_code), 200)
        text = log.read_text()
        self.assertIn('"x-vault-mfa":["hmac-sha256:', text)
        for secret in f'{user.code}"', f'{user.next_code}"', request_id, "otpauth":
            self.assertNotIn(secret, text)

    def test_terraform_configures_methods_and_an_enforcement(self):
        user = User(self.server)
        self.server.delete(f"{ENFORCEMENT}/{user.mount}")
        resources = {f"vault_identity_mfa_{kind}": {"it": dict(settings)} for kind, settings in SETTINGS.items()}
        resources["vault_identity_mfa_totp"]["it"] |= {"max_validation_attempts": "${var.attempts}", "period": 86400}
        resources["vault_identity_mfa_duo"]["it"] |= {"username_format": "{{identity.entity.name}}"}
        # Without this, the provider takes the default that a read shows, as in Vault, for a change.
        resources["vault_identity_mfa_okta"]["it"]["base_url"] = "okta.com"
        methods = [f"${{vault_identity_mfa_{kind}.it.method_id}}" for kind in SETTINGS]
        enforcement = {"name": "terraform", "mfa_method_ids": methods, "identity_entity_ids": [user.entity]}
        resources["vault_identity_mfa_login_enforcement"] = {"it": enforcement}
        source = {"variable": {"attempts": {}}, "resource": resources, "output": {"totp": {"value": methods[0]}}}
        source["terraform"] = {"required_providers": {"vault": {"source": "registry.terraform.io/hashicorp/vault"}}}
        tofu = OpenTofu(self.server, self.folder, source, attempts=3)
        tofu.apply()
        tofu.apply(attempts=4)

        user.method = tofu.output("totp")
        self.assertEqual(self.server.read(f"{METHOD}/{user.method}").data()["max_validation_attempts"], 4)
        secret = {"method_id": user.method, "entity_id": user.entity}
        url = self.server.write(f"{METHOD}/totp/admin-generate", secret).data()["url"]
        self.expect(user.validate(self.server, user.begin(self.server), oathtool(url)[0]), 200)
        tofu.destroy()
        self.assertTrue(self.server.write(user.path, PASSWORD).json()["auth"]["client_token"])


class InCluster(CloudCase):
    def test_codes_attempts_and_pending_logins_survive_a_killed_leader(self):
        cluster = self.cluster().start()
        active, standby = cluster.active(), cluster.standbys()[0]
        user, guessed = User(active), User(active, max_validation_attempts=2)
        self.expect(guessed.one_step(standby, guessed.code), 200)
        for _ in range(2):
            self.expect(guessed.one_step(standby, guessed.code), 403)

        logins = [(node, user.begin(node)) for node in cluster.nodes]
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            answers = list(pool.map(lambda login: user.validate(*login, user.code), logins))
        self.assertEqual(sorted(answer.status for answer in answers), [200, 403, 403])
        pending = user.begin(standby)

        active.process.kill()
        active = cluster.active()
        self.assertIn("failed to validate TOTP passcode", user.validate(active, pending, user.code).errors()[0])
        self.assertEqual(user.validate(active, pending, user.next_code).json()["auth"]["entity_id"], user.entity)
        refused = guessed.validate(active, guessed.begin(active), guessed.next_code)
        self.assertIn("maximum TOTP validation attempts", refused.errors()[0])
