"""Our agent's auto-auth, sinks and process, against our server and against Vault."""

import base64
import json
import os
import pathlib
import secrets
import signal
import socket
import tempfile
import time

import jwt
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, x25519
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

import auto_auth
import harness
from auto_auth import Agent
from cloud import CloudCase
from harness import wait_for
from manual import run_example
from oracles import Vault
from over_tls import Authority, listener
from stand_ins import kubernetes


def decrypt(private, text, aad=b"", derive=False):
    envelope = {name: base64.b64decode(value) for name, value in json.loads(text).items()}
    theirs = envelope["curve25519_public_key"]
    key = private.exchange(x25519.X25519PublicKey.from_public_bytes(theirs))
    if derive:
        salt, info = sorted([theirs, private.public_key().public_bytes_raw()])
        key = HKDF(hashes.SHA256(), 32, salt, info).derive(key)
    return AESGCM(key).decrypt(envelope["nonce"], envelope["encrypted_payload"], aad).decode()


class AgentCase(CloudCase):
    def setUp(self):
        self.home = pathlib.Path(tempfile.mkdtemp(dir=self.folder))

    def start(self, method, *flags, **more):
        agent = Agent(self.home, self.server.address, method, *flags, **more)
        self.addCleanup(agent.kill)
        return agent

    def write(self, path, headers=None, **body):
        answer = self.server.write(path, body, headers=headers)
        self.assertIn(answer.status, (200, 204), answer)
        return answer

    def look_up(self, token):
        return self.server.write("auth/token/lookup", {"token": token})

    def approle(self, headers=None, **role):
        """Returns a method whose files are ready."""
        mount = f"auth/approle-{secrets.token_hex(4)}"
        self.write(f"sys/{mount}", headers, type="approle")
        self.write(f"{mount}/role/app", headers, role_id="app", **role)
        (self.home / "role-id").write_bytes(b"\xef\xbb\xbfapp\r\n")
        (self.home / "secret-id").write_text(self.write(f"{mount}/role/app/secret-id", headers).data()["secret_id"])
        files = {"role_id_file_path": "role-id", "secret_id_file_path": "secret-id"}
        return {"type": "approle", "mount_path": mount, "min_backoff": "100ms", "max_backoff": "1s", "config": files}


class Journeys:
    def test_a_token_is_renewed_to_its_maximum_and_replaced_when_it_ends_or_is_revoked(self):
        agent = self.start(self.approle(token_ttl="4s", token_max_ttl="7s"))
        first = agent.read()
        self.assertFalse((self.home / "secret-id").exists())
        self.assertEqual((self.home / "token").stat().st_mode & 0o777, 0o640)
        agent.wait_for_output("renewed the token")
        second = agent.read(other_than=first)
        self.server.write("auth/token/revoke", {"token": second})
        agent.read(other_than=second)
        self.assertEqual(agent.stop(), 0)
        self.assertNotIn(first, agent.output())

    def test_sinks_wrap_and_encrypt_after_a_login_with_a_wrapped_secret_id(self):
        method = self.approle()
        path = f"{method['mount_path']}/role/app/secret-id"
        method["config"]["secret_id_response_wrapping_path"] = path
        wrap = {"X-Vault-Wrap-TTL": "5m"}
        forged = self.write("sys/wrapping/wrap", wrap, secret_id=(self.home / "secret-id").read_text())
        (self.home / "secret-id").write_text(forged.json()["wrap_info"]["token"])
        exchange = {"dh_type": "curve25519", "dh_path": "public.json"}
        sinks = [
            {"config": {"path": "token", "mode": 0o604, "owner": os.getuid(), "group": os.getgid()}},
            exchange | {"aad": "label", "config": {"path": "encrypted"}},
            exchange | {"derive_key": True, "aad_env_var": "LABEL", "wrap_ttl": "5m", "config": {"path": "both"}},
        ]
        agent = self.start(method, "-exit-after-auth", sinks=sinks, env={"LABEL": "other"})
        agent.wait_for_output("may have been tampered with")
        (self.home / "secret-id").write_text(self.write(path, wrap).json()["wrap_info"]["token"])
        token = agent.read()
        self.assertEqual((self.home / "token").stat().st_mode & 0o777, 0o604)
        agent.wait_for_output("the public key in public.json")
        private = x25519.X25519PrivateKey.generate()
        public = base64.b64encode(private.public_key().public_bytes_raw()).decode()
        (self.home / "public.json").write_text(json.dumps({"curve25519_public_key": public}))
        self.assertEqual(agent.exit_code(), 0)
        self.assertEqual(decrypt(private, agent.read("encrypted"), b"label"), token)
        wrapper = json.loads(decrypt(private, agent.read("both"), b"other", derive=True))
        self.assertEqual(self.write("sys/wrapping/unwrap", token=wrapper["token"]).data(), {"token": token})

    def test_a_wrapped_login_reaches_the_sink_unopened(self):
        agent = self.start(self.approle() | {"wrap_ttl": 300}, top={"exit_after_auth": True})
        self.assertEqual(agent.exit_code(), 0)
        wrapper = json.loads(agent.read())
        auth = self.write("sys/wrapping/unwrap", token=wrapper["token"]).json()["auth"]
        self.assertEqual((wrapper["ttl"], wrapper["wrapped_accessor"]), (300, auth["accessor"]))

    def test_a_new_jwt_causes_a_new_login(self):
        key = ec.generate_private_key(ec.SECP256R1())
        public = key.public_key().public_bytes(
            serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo
        )
        self.write("sys/auth/jwt", type="jwt")
        self.write("auth/jwt/config", jwt_validation_pubkeys=[public.decode()])
        self.write("auth/jwt/role/app", role_type="jwt", user_claim="sub", bound_audiences="us")
        method = {"type": "jwt", "min_backoff": "100ms", "config": {"path": "jwt", "role": "app"}}
        agent = self.start(method, auto_auth={"enable_reauth_on_new_credentials": True})
        token = ""
        for user in "ann", "bob":
            claims = {"sub": user, "aud": "us", "iat": int(time.time()), "exp": int(time.time()) + 3600}
            (self.home / "next").write_text(jwt.encode(claims, key, algorithm="ES256") + "\n")
            (self.home / "next").rename(self.home / "jwt")
            token = agent.read(other_than=token)
            self.assertEqual(self.look_up(token).data()["display_name"], f"jwt-{user}")
            self.assertFalse((self.home / "jwt").exists())

    def test_a_refused_template_causes_a_login_only_if_the_token_is_invalid(self):
        policy = 'path "secret/data/guarded" { capabilities = ["read"] }'
        self.write("secret/data/guarded", data={"word": "first"})
        contents = '{{ with secret "secret/data/guarded" }}{{ .Data.data.word }}{{ end }}'
        top = {"template": {"contents": contents, "destination": "word"}, "disable_keep_alives": "templating"}
        top["template_config"] = {"static_secret_render_interval": "1s"}
        agent = self.start(self.approle(token_policies="guarded"), top=top)
        token = agent.read()
        agent.wait_for_output("permission denied")
        self.write("sys/policies/acl/guarded", policy=policy)
        self.assertEqual((agent.read("word"), agent.read()), ("first", token))
        self.write("auth/token/revoke", token=token)
        self.write("secret/data/guarded", data={"word": "second"})
        self.assertEqual(agent.read("word", other_than="first"), "second")
        agent.read(other_than=token)

    def test_generated_configuration_starts_a_program_with_the_secrets(self):
        self.write("secret/data/generated/db", data={"user": "ann", "pass-word": 'a "b"'})
        self.write("secret/data/generated/deep/api", data={"key": "k"})
        client = harness.Client(harness.STRONGROOM, self.server, self.folder)
        (client.home / ".vault-token").write_text(self.server.token)
        client.ok("agent", "generate-config", "-type=env-template", "-path=secret/generated/*")
        variables = client.ok("agent", "-config=agent.hcl").out.splitlines()
        self.assertLessEqual({"DB_USER=ann", 'DB_PASS_WORD=a "b"', "API_KEY=k"}, set(variables))
        missing = client.run("agent", "generate-config", "-type=env-template", "-path=secret/data/none")
        self.assertEqual((missing.status, missing.err), (2, "No value found at secret/data/none\n"))


class Ours(Journeys, AgentCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.server = cls.start_dev()

    def test_the_example_of_the_manual_runs(self):
        self.assertEqual(
            run_example(self.server, "applications/agent.md", "Example", self.home).splitlines()[-1], "example"
        )

    def test_the_process_tells_systemd_reloads_and_cleans_up(self):
        manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.addCleanup(manager.close)
        manager.bind(str(self.home / "notify"))
        manager.settimeout(harness.START_SECONDS_MAX)
        self.write("sys/namespaces/team")
        method = self.approle({"X-Vault-Namespace": "team"}) | {"namespace": "team"}
        top = {"pid_file": "pid", "log_format": "json", "disable_idle_connections": "auto-auth"}
        top["vault"] = {"address": "http://127.0.0.1:0"}
        env = {"NOTIFY_SOCKET": str(self.home / "notify"), "VAULT_ADDR": self.server.address}
        agent = self.start(method, top=top, env=env)
        self.assertEqual(manager.recv(4096), b"READY=1")
        self.assertEqual(int((self.home / "pid").read_text()), agent.popen.pid)
        self.expect(self.server.read("team/auth/token/lookup-self", token=agent.read()), 200)
        config = self.home / "agent.json"
        config.write_text(json.dumps(json.loads(config.read_text()) | {"log_level": "debug"}))
        agent.signal(signal.SIGHUP)
        agent.wait_for_output('"set the log level","level":"debug"')
        self.assertEqual(agent.stop(), 0)
        told = [manager.recv(4096).split(b"\n")[0] for _ in range(3)]
        self.assertEqual(told, [b"RELOADING=1", b"READY=1", b"STOPPING=1"])
        self.assertFalse((self.home / "pid").exists())

    def test_failures_at_start_name_their_cause(self):
        method = self.approle()
        absent = {"type": "token_file", "exit_on_err": True, "config": {"token_file_path": "absent"}}
        for used, more, expected in [
            (method, {"sinks": [{"config": {"path": "no/token"}}]}, "cannot write the sink no/token"),
            (method, {"top": {"storage": {}}}, "agent.json:1: the block `storage` is not supported"),
            ({"type": "kerberos"}, {}, 'method "kerberos" is not supported'),
            (absent, {}, "`exit_on_err` is set: cannot read absent"),
        ]:
            with self.subTest(expected):
                agent = self.start(used, **more)
                self.assertEqual(agent.exit_code(), 1)
                self.assertIn(expected, agent.output())
        self.assertTrue((self.home / "secret-id").exists())

    def test_an_outage_keeps_the_token(self):
        agent = self.start(self.approle(token_period="30s"), env={"VAULT_CLIENT_TIMEOUT": "1s"})
        token = agent.read()
        self.server.process.signal(signal.SIGSTOP)
        try:
            agent.wait_for_output("cannot renew the token; keeping it")
        finally:
            self.server.process.signal(signal.SIGCONT)
        agent.wait_for_output("renewed the token")
        self.assertEqual(agent.read(), token)


class AtVault(Journeys, AgentCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.server = cls.start_vault()

    def test_vaults_agent_writes_the_same_envelope(self):
        private = x25519.X25519PrivateKey.generate()
        public = base64.b64encode(private.public_key().public_bytes_raw()).decode()
        (self.home / "public.json").write_text(json.dumps({"curve25519_public_key": public}))
        (self.home / "given").write_text(self.server.token)
        sink = {"dh_type": "curve25519", "dh_path": "public.json", "derive_key": True, "config": {"path": "token"}}
        method = {"type": "token_file", "config": {"token_file_path": "given"}}
        ours = self.start(method, "-exit-after-auth", sinks=[sink])
        first = ours.read()
        arguments = [Vault().program(), "agent", "-config=agent.json", "-exit-after-auth"]
        self.addCleanup(harness.Process(arguments, self.home, "vault", harness.clean_env(self.home)).kill)
        second = wait_for("Vault's envelope", lambda: (text := (self.home / "token").read_text()) != first and text)
        self.assertEqual([decrypt(private, text, derive=True) for text in (first, second)], [self.server.token] * 2)


class OverTls(AgentCase):
    def test_certificates_are_reloaded_and_service_accounts_log_in(self):
        self.authority = authority = Authority(self.folder, "ca")
        address, block = listener(authority)
        (self.home / "server.hcl").write_text(block)
        self.server, trusted = self.start_dev(f"-config={self.home}/server.hcl"), authority.certificate.read_text()
        self.write("sys/auth/cert", type="cert")
        self.write("auth/cert/certs/app", certificate=trusted, token_ttl="4s")
        certificate, key = authority.issue("first", file="app")
        config = {"client_cert": certificate, "client_key": key, "reload": True, "reload_period": "100ms"}
        vault = {"address": address, "ca_cert": authority.certificate}
        reauth = {"enable_reauth_on_new_credentials": True}
        agent = self.start({"type": "cert", "config": config}, top={"vault": vault}, auto_auth=reauth)
        first = agent.read()
        agent.wait_for_output("renewed the token")
        authority.issue("second", file="app")
        self.assertEqual(self.look_up(agent.read(other_than=first)).data()["meta"]["common_name"], "second")

        self.write("sys/auth/kubernetes", type="kubernetes")
        self.write("auth/kubernetes/config", kubernetes_host=kubernetes(self)[0], kubernetes_ca_cert=trusted)
        self.write("auth/kubernetes/role/app", bound_service_account_names="app", bound_service_account_namespaces="*")
        account = {"namespace": "default", "serviceaccount": {"name": "app", "uid": "u1"}}
        claims = {"exp": int(time.time()) + 3600, "iat": int(time.time()), "kubernetes.io": account}
        (self.home / "jwt").write_text(jwt.encode(claims, ec.generate_private_key(ec.SECP256R1()), algorithm="ES256"))
        found = auto_auth.log_in(
            self.server, "kubernetes", "kubernetes", {"role": "app", "token_path": self.home / "jwt"}
        )
        self.assertEqual(found["meta"]["service_account_name"], "app")
