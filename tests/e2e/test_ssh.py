"""The `ssh` secrets engine and the `ssh` command: beside Vault, with OpenSSH, with clients, and under failures."""

import concurrent.futures
import json
import pathlib
import secrets
import shutil
import sys
import time

import hvac

import harness
import requests_of_ssh
from cloud import CloudCase
from manual import run_example
from openssh import USER, Sshd, certificate, keygen, new_key
from opentofu import OpenTofu
from oracles import Vault

USERS = {"key_type": "ca", "allow_user_certificates": True, "allowed_users": "*"}
HOSTS = {"key_type": "ca", "allow_host_certificates": True, "allowed_domains": "*"}
OTP = {"key_type": "otp", "default_user": "web", "cidr_list": "127.0.0.0/8", "port": 2200}

# Stands in for `ssh` and a host that asks for a password. `sshd` would need the machine's PAM configuration for that.
PASSWORD_HOST = """
import getpass, json, os, sys, urllib.request
body = json.dumps({"otp": getpass.getpass("password: ")}).encode()
answer = json.load(urllib.request.urlopen(os.environ["VERIFY"], body))
print(json.dumps({"arguments": sys.argv[1:], "user": answer["data"]["username"]}))
"""

# Stands in for `ssh`, and reports the files of the options `-i` and `UserKnownHostsFile`.
FILE_LISTER = """
import glob, json, os, sys
folder = os.path.dirname(next(word for word in sys.argv if word.endswith("cert.pub")))
modes = {os.path.basename(path): os.stat(path).st_mode & 0o777 for path in glob.glob(folder + "/*")}
print(json.dumps({"folder": os.stat(folder).st_mode & 0o777} | modes))
"""


class BesideVault(CloudCase):
    def test_requests_get_the_answers_of_vault(self):
        self.compare("ssh", requests_of_ssh.requests(), (self.start_dev(), self.start_vault()))


class SshCase(CloudCase):
    """Gives each test a mount with the roles `users`, `hosts` and `otp`, and a key pair in `~/.ssh`."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.server = cls.start_dev()
        cls.sshd = Sshd(cls.folder)
        cls.addClassCleanup(cls.sshd.stop)

    def setUp(self):
        self.mount = f"ssh-{secrets.token_hex(4)}"
        self.expect(self.server.write(f"sys/mounts/{self.mount}", {"type": "ssh"}), 204)
        for name, role in {"users": USERS, "hosts": HOSTS, "otp": OTP}.items():
            self.write(f"roles/{name}", **role)
        self.trust(key_type="ed25519")
        self.sshd.host_certificate.unlink(missing_ok=True)
        self.client = harness.Client(harness.STRONGROOM, self.server, self.folder)
        self.home = self.client.home
        (self.home / ".ssh").mkdir()
        self.key = self.home / ".ssh/id_ed25519"
        self.public_key = new_key(self.key)
        (self.home / "known_hosts").write_text(f"[127.0.0.1]:{self.sshd.port} {self.sshd.host_key}")

    def write(self, path, **body):
        answer = self.server.write(f"{self.mount}/{path}", body)
        self.assertIn(answer.status, (200, 204), answer)
        return answer.data() if answer.body else None

    def trust(self, **settings):
        """Replaces the CA, and makes `sshd` trust it."""
        self.expect(self.server.delete(f"{self.mount}/config/ca"), 204)
        self.write("config/ca", **settings)
        self.ca = self.server.read(f"{self.mount}/public_key", token="").body.decode()
        self.sshd.trusted.write_text(self.ca)

    def sign(self, role="users", **body):
        return self.write(f"sign/{role}", **{"public_key": self.public_key, "valid_principals": USER} | body)[
            "signed_key"
        ]

    def sign_host(self, name):
        signed = self.sign("hosts", public_key=self.sshd.host_key, cert_type="host", valid_principals=name)
        self.sshd.host_certificate.write_text(signed)

    def assert_inside(self, done, output="inside\n"):
        self.assertEqual((done.returncode, done.stdout), (0, output), done.stderr + self.sshd.process.output()[-2000:])

    def assert_refused(self, signed, reason):
        before = self.sshd.process.output().count(reason)
        done = self.sshd.log_in(self.key, signed)
        self.assertEqual((done.returncode, done.stdout), (255, ""))
        harness.wait_for(reason, lambda: self.sshd.process.output().count(reason) > before)


class WithOpenSsh(SshCase):
    def test_sshd_accepts_certificates_of_every_kind_of_imported_ca(self):
        kinds = [("ed25519", "256", "RFC4716"), ("ecdsa", "521", "RFC4716"), ("ecdsa", "256", "PEM")]
        kinds += [("ecdsa", "384", "PKCS8"), ("rsa", "2048", "PEM"), ("rsa", "2100", "RFC4716")]
        for kind, bits, form in kinds:
            with self.subTest(f"{kind} {bits} {form}"):
                file = self.home / f"{kind}{bits}"
                public = new_key(file, "-t", kind, "-b", bits, *(["-m", form] if form != "RFC4716" else []))
                saved = ["\ufeff" + text.replace("\n", "\r\n") + "\r\n" for text in (file.read_text(), public)]
                self.trust(private_key=saved[0], public_key=saved[1])
                self.assert_inside(self.sshd.log_in(self.key, self.sign()))
        self.write("roles/users", **USERS, algorithm_signer="rsa-sha2-512")
        self.assert_inside(self.sshd.log_in(self.key, self.sign()))

    def test_a_key_with_a_passphrase_is_refused(self):
        self.expect(self.server.delete(f"{self.mount}/config/ca"), 204)
        for form in ([], ["-m", "PEM"], ["-m", "PKCS8"]):
            file = self.home / secrets.token_hex(4)
            new_key(file, "-t", "ecdsa", "-N", "a passphrase", "-a", "1", *form)
            answer = self.expect(self.server.write(f"{self.mount}/config/ca", {"private_key": file.read_text()}), 400)
            self.assertIn("passphrase", answer.errors()[0])

    def test_sshd_accepts_issued_keys(self):
        for kind, bits in [("rsa", 2048), ("ec", 0), ("ed25519", 0)]:
            issued = self.write("issue/users", key_type=kind, key_bits=bits, valid_principals=USER)
            with self.subTest(kind), harness.secrets_in(self.home / "issued", issued["private_key"]) as key:
                self.assert_inside(self.sshd.log_in(key, issued["signed_key"]))

    def test_sshd_refuses_an_expired_certificate_and_a_wrong_principal(self):
        brief = self.sign(ttl=1)
        self.assert_refused(self.sign(valid_principals="somebody-else"), "name is not a listed principal")
        self.assert_refused(self.sign("hosts", cert_type="host"), "Connection closed by authenticating user")
        harness.wait_for("the certificate to expire", lambda: time.time() > certificate(brief).valid_before + 1)
        self.assert_refused(brief, "Certificate invalid: expired")

    def test_sshd_obeys_critical_options(self):
        forced = self.sign(critical_options={"force-command": "echo forced"})
        self.assert_inside(self.sshd.log_in(self.key, forced), "forced\n")
        self.assert_refused(self.sign(critical_options={"source-address": "192.0.2.0/24"}), "not from a permitted")

    def test_ssh_trusts_a_host_certificate_only_for_its_names(self):
        known_hosts = f"@cert-authority * {self.ca}"
        self.sign_host("127.0.0.1")
        self.assert_inside(self.sshd.log_in(self.key, self.sign(), known_hosts))
        self.sign_host("other.example.com")
        self.assertIn("not a listed principal", self.sshd.log_in(self.key, self.sign(), known_hosts).stderr)

    def test_the_example_of_the_manual_logs_in(self):
        self.addCleanup(self.server.delete, "sys/mounts/ssh")
        options = " ".join([*self.sshd.options(), f"-oUserKnownHostsFile={self.home}/known_hosts"])
        replace = {"/etc/ssh/trusted-user-ca.pub": str(self.sshd.trusted), "deploy": USER}
        replace |= {"web.example.com": f"127.0.0.1 {options}", "~/.ssh": f"{self.home}/.ssh"}
        run_example(self.server, "secrets/ssh.md", "Set-up", self.home)
        output = run_example(self.server, "secrets/ssh.md", "User certificates", self.home, replace=replace)
        self.assertEqual(output.splitlines()[-2:], [USER, USER])
        replace = {"/etc/ssh/ssh_host_ed25519_key": str(self.sshd.folder / "host"), "~/.ssh": f"{self.home}/.ssh"}
        run_example(self.server, "secrets/ssh.md", "Host certificates", self.home, replace=replace)
        self.assertEqual(certificate(self.sshd.host_certificate.read_text()).valid_principals, [b"web.example.com"])
        self.assertIn("@cert-authority *.example.com ssh-ed25519 ", (self.home / ".ssh/known_hosts").read_text())
        self.assertRegex(
            run_example(self.server, "secrets/ssh.md", "One-time passwords", self.home), r"username +deploy"
        )

    def test_names_that_people_choose_add_no_principals(self):
        self.expect(self.server.write(f"sys/auth/{self.mount}", {"type": "approle"}), 204)
        policy = f'path "{self.mount}/sign/own" {{ capabilities = ["update"] }}'
        self.expect(self.server.write(f"sys/policy/{self.mount}", {"policy": policy}), 204)
        role = f"auth/{self.mount}/role/r"
        self.server.write(role, {"token_policies": self.mount})
        accessor = self.server.read(f"sys/auth/{self.mount}").data()["accessor"]
        name = f"{{{{identity.entity.aliases.{accessor}.metadata.login}}}}"
        templates = {"allowed_users_template": True, "default_user_template": True}
        self.write("roles/own", **USERS | templates | {"allowed_users": name, "default_user": name})
        login = {"role_id": self.server.read(f"{role}/role-id").data()["role_id"]}
        for value in ("al", "al,root", "*", "root ", "{{identity.entity.name}}"):
            created = self.server.write(f"{role}/secret-id", {"metadata": json.dumps({"login": value})})
            answer = self.server.write(f"auth/{self.mount}/login", login | {"secret_id": created.data()["secret_id"]})
            token = answer.json()["auth"]["client_token"]
            for principals in ("", "root"):
                body = {"public_key": self.public_key, "valid_principals": principals}
                answer = self.server.write(f"{self.mount}/sign/own", body, token=token)
                self.assertEqual(answer.status, 200 if (value, principals) == ("al", "") else 400, (value, answer))

    def test_of_many_attempts_with_one_password_one_succeeds(self):
        body = {"otp": self.write("creds/otp", ip="127.0.0.1")["key"]}
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            answers = pool.map(lambda _: self.server.write(f"{self.mount}/verify", body, token=""), range(8))
        self.assertEqual(sorted(answer.status for answer in answers), [200] + [400] * 7)

    def test_hvac_configures_and_uses_the_engine(self):
        client, at = hvac.Client(self.server.address, self.server.token), {"mount_point": self.mount}
        engine = client.secrets.ssh
        engine.delete_ca_information(**at)
        new_key(self.home / "ca")
        pair = (self.home / "ca").read_text(), (self.home / "ca.pub").read_text()
        engine.submit_ca_information(*pair, **at)
        self.sshd.trusted.write_text(engine.read_public_key(**at)["data"]["public_key"])
        engine.create_role("ca", key_type="ca", allow_user_certificates=True, allowed_users=USER, ttl="1h", **at)
        signed = engine.sign_ssh_key("ca", self.public_key, valid_principals=USER, **at)["data"]["signed_key"]
        self.assert_inside(self.sshd.log_in(self.key, signed))
        self.assertEqual(certificate(signed).valid_before - certificate(signed).valid_after, 3630)
        engine.create_role("any", key_type="otp", default_user="web", **at)
        engine.configure_zeroaddress_roles("any", **at)
        self.assertEqual(engine.list_roles_by_ip("192.0.2.1", **at)["data"]["roles"], ["any"])
        password = engine.generate_ssh_credentials("any", ip="192.0.2.1", **at)["data"]["key"]
        self.assertEqual(engine.verify_ssh_otp(password, **at)["data"]["username"], "web")
        engine.delete_role("any", **at)
        self.assertEqual(engine.list_roles(**at)["data"]["keys"], ["ca", "hosts", "otp", "users"])

    def test_terraform_configures_the_engine(self):
        backend = {"backend": "${vault_mount.ssh.path}"}
        lengths = [{"type": "rsa", "lengths": [3072, 4096]}, {"type": "ed25519", "lengths": [0]}]
        users = USERS | {"ttl": "${var.ttl}", "default_extensions": {"permit-pty": ""}, "not_before_duration": "60"}
        roles = {"users": users | {"allowed_user_key_config": lengths}, "plain": HOSTS}
        roles["otp"] = {"key_type": "otp", "default_user": "web", "cidr_list": "10.0.0.0/8"}
        resources = {
            "vault_mount": {"ssh": {"path": "terraform", "type": "ssh"}},
            "vault_ssh_secret_backend_ca": {"ca": backend | {"generate_signing_key": True, "key_type": "ed25519"}},
            "vault_ssh_secret_backend_role": {name: backend | role | {"name": name} for name, role in roles.items()},
        }
        source = {
            "terraform": {"required_providers": {"vault": {"source": "registry.terraform.io/hashicorp/vault"}}},
            "variable": {"ttl": {}},
            "resource": resources,
            "output": {"ca": {"value": "${vault_ssh_secret_backend_ca.ca.public_key}"}},
        }
        tofu = OpenTofu(self.server, self.folder, source)
        tofu.apply(ttl="3600")
        tofu.apply(ttl="600")
        self.sshd.trusted.write_text(tofu.output("ca"))
        self.mount = "terraform"
        signed = self.sign()
        self.assert_inside(self.sshd.log_in(self.key, signed))
        self.assertEqual(certificate(signed).valid_before - certificate(signed).valid_after, 660)
        tofu.destroy()
        self.expect(self.server.read("terraform/public_key"), 404)


class Command(SshCase):
    def clients(self):
        """Returns our command line and Vault's, with the same home."""
        theirs = harness.Client(Vault().program(), self.server, self.folder)
        theirs.home = self.home
        return self.client, theirs

    def ssh(self, *flags, command="echo inside", client=None, **more):
        flags = f"-mount-point={self.mount}", f"-user-known-hosts-file={self.home}/known_hosts", *flags
        return (client or self.client).run("ssh", *flags, f"{USER}@127.0.0.1", *self.sshd.options(), command, **more)

    def program(self, source):
        """Returns a folder whose only program is an `ssh` with this Python source."""
        folder = pathlib.Path(self.fresh())
        (folder / "ssh").write_text(f"#!{sys.executable}\n{source}")
        (folder / "ssh").chmod(0o755)
        return folder

    def test_a_certificate_logs_in_and_the_exit_status_is_passed_on(self):
        self.write("roles/users", **USERS, allowed_extensions="*")
        keys = "-public-key-path=~/.ssh/id_ed25519.pub", "-private-key-path=~/.ssh/id_ed25519"
        for client in self.clients():
            ran = self.ssh("-mode=ca", "-role", "users", *keys, command="cat; exit 7", stdin="typed", client=client)
            self.assertEqual((ran.status, ran.out), (7, "typed"), ran)
            flags = "-mode=CA", "-role=users", "-no-exec", "-field=signed_key", "-valid-principals=a,b"
            signed = certificate(self.ssh(*flags, *keys, client=client).out)
            self.assertEqual((signed.valid_principals, len(signed.extensions)), ([b"a", b"b"], 5))

    def test_the_mode_the_key_and_the_extensions_have_defaults(self):
        ran = self.ssh("-role=users")
        self.assertEqual((ran.status, ran.out), (0, "inside\n"), ran)

    def test_the_users_own_host_key_checking_is_not_overridden(self):
        options = self.ssh("-mode=ca", "-role=users", "-ssh-executable=echo").out
        self.assertIn("cert.pub", options)
        self.assertNotIn("StrictHostKeyChecking", options)

    def test_host_keys_are_verified_with_a_ca(self):
        flags = "-mode=ca", "-role=users", "-strict-host-key-checking=no"
        env = {"VAULT_SSH_HOST_KEY_MOUNT_POINT": self.mount, "TMPDIR": f"{self.home}/a b"}
        pathlib.Path(env["TMPDIR"]).mkdir()
        self.assertIn("Host key verification failed", self.ssh(*flags, **env).err)
        self.sign_host("127.0.0.1")
        self.assertEqual(self.ssh(*flags, **env).out, "inside\n")
        self.assertEqual(self.ssh(*flags, "-host-key-hostnames=*.example.com", **env).status, 255)

    def test_temporary_files_are_private_and_removed(self):
        temporary = pathlib.Path(self.fresh())
        flags = "-mode=ca", "-role=users", f"-host-key-mount-point={self.mount}"
        ran = self.ssh(*flags, f"-ssh-executable={self.program(FILE_LISTER)}/ssh", TMPDIR=str(temporary))
        self.assertEqual(ran.json(), {"folder": 0o700, "cert.pub": 0o600, "known_hosts": 0o600})
        self.assertEqual(self.ssh(*flags, "-ssh-executable=/nowhere", TMPDIR=str(temporary)).status, 2)
        killer = self.program("import os; os.kill(os.getppid(), 9)")
        self.assertEqual(self.ssh(*flags, f"-ssh-executable={killer}/ssh", TMPDIR=str(temporary)).status, -9)
        harness.wait_for("the files to be removed", lambda: not list(temporary.iterdir()))

    def test_sshpass_types_the_password_of_the_only_role(self):
        harness.needs("sshpass")
        env = {"VERIFY": f"{self.server.address}/v1/{self.mount}/verify"}
        flags = "ssh", f"-mount-point={self.mount}", f"-ssh-executable={self.program(PASSWORD_HOST)}/ssh"
        for client in self.clients():
            seen = json.loads(client.ok(*flags, "web@127.0.0.1", "ls", "-l", **env).out.splitlines()[-1])
            self.assertEqual((seen["user"], seen["arguments"][-3:]), ("web", ["web@127.0.0.1", "ls", "-l"]))
            self.assertIn("-p 2200", " ".join(seen["arguments"]))
        seen = self.client.ok(*flags, "--", "-p", "22", "-l", "web", "127.0.0.1", **env).json()
        self.assertNotIn("2200", seen["arguments"])

    def test_without_sshpass_the_password_is_printed_and_then_revoked(self):
        folder = self.program("raise SystemExit(255)")
        for name in ("sh", "cat", "rm"):
            (folder / name).symlink_to(shutil.which(name))
        flags = f"-mount-point={self.mount}", "-mode=otp", "-role=otp"
        ran = self.client.run("ssh", *flags, "web@127.0.0.1", PATH=str(folder))
        self.assertEqual((ran.status, ran.out[:24]), (255, "OTP for the session is: "), ran)
        self.expect(self.server.write(f"{self.mount}/verify", {"otp": ran.out.split()[-1]}), 400)
        password = self.client.ok("ssh", *flags, "-no-exec", "-field=key", "web@127.0.0.1").out
        self.expect(self.server.write(f"{self.mount}/verify", {"otp": password}), 200)

    def test_mistakes_are_reported_before_anything_runs(self):
        self.write("roles/second", **OTP)
        for arguments, status, words in [
            (["web@127.0.0.1"], 1, "several roles are for 127.0.0.1: otp, second"),
            (["web@192.0.2.1"], 1, "no role"),
            (["-mode=dynamic", "web@127.0.0.1"], 1, "Unknown SSH mode"),
            (["-role=otp", "root@127.0.0.1"], 2, "Username has to be"),
            (["-role=users", "web@-oProxyCommand=false"], 1, "invalid host name"),
            (["-role=users", f"-public-key-path={self.key}", "127.0.0.1"], 1, "is a private key"),
            (["-role=users", "-wrap-ttl=1m", "127.0.0.1"], 1, "only with -no-exec"),
        ]:
            ran = self.client.run("ssh", f"-mount-point={self.mount}", "-ssh-executable=/nowhere", *arguments)
            self.assertEqual((ran.status, words in ran.err), (status, True), ran)


class Failover(CloudCase):
    def test_a_killed_leader_keeps_the_ca_and_a_password_works_once(self):
        cluster = self.cluster().start()
        leader = cluster.active()
        self.expect(leader.write("sys/mounts/ssh", {"type": "ssh"}), 204)
        ca = leader.write("ssh/config/ca", {"key_type": "ed25519"}).data()["public_key"]
        for name, role in {"users": USERS, "otp": OTP}.items():
            self.expect(leader.write(f"ssh/roles/{name}", role), 204)
        used, unused = ({"otp": leader.write("ssh/creds/otp", {"ip": "127.0.0.1"}).data()["key"]} for _ in range(2))
        self.expect(cluster.standbys()[0].write("ssh/verify", used, token=""), 200)
        leader.process.kill()
        standby = cluster.standbys()[0]
        statuses = [standby.write("ssh/verify", body, token="").status for body in (used, unused, unused)]
        self.assertEqual(statuses, [400, 200, 400])
        issued = standby.write("ssh/issue/users", {"key_type": "ed25519", "valid_principals": "web"}).data()
        fingerprint = keygen("-l", "-f", "-", stdin=ca).split()[1]
        self.assertIn(f"Signing CA: ED25519 {fingerprint}", keygen("-L", "-f", "-", stdin=issued["signed_key"]))
