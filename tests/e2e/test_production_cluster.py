"""Follows the production guide on three real nodes, and then runs the other operations pages on that cluster.

Each host is a directory with its own `etc` and `var`, and has free loopback ports in place of a name. There is no
systemd and no user `strongroom`, so the test starts the unit's command itself and keeps its own user.
"""

import os
import pathlib
import re
import shlex
import shutil
import socket
import ssl
import types

import harness
import manual
from deployed import DEPLOY, replaced
from harness import Case, free_port, wait_for
from over_tls import ServerOverTls, openssl

GUIDE = "operations/production-cluster.md"
PASSWORD = "a long password"
OWN_GROUP = {"-g strongroom": f"-g {os.getgid()}"}
RECORDS = r"(?m)^Records +[1-9]"
AUDIT_LOGS = "/var/log/strongroom/"


class Shell:
    """An operator's shell, which keeps its variables from one example to the next."""

    def __init__(self, folder):
        self.folder = pathlib.Path(folder)
        self.folder.mkdir()
        (self.folder / ".variables").touch()
        self.profile = self.folder / ".profile"
        self.profile.write_text(
            "unset VAULT_ADDR VAULT_TOKEN; set -a; . ~/.variables\n"
            "trap 'export -p | grep -v \" PATH=\" > ~/.variables' EXIT"
        )

    def follow(self, page, heading, replace=None, stdin="", **variables):
        nowhere = types.SimpleNamespace(address="", token="")
        env = {"BASH_ENV": str(self.profile)} | variables
        return manual.run_example(nowhere, page, heading, self.folder, replace=replace, env=env, stdin=stdin)


class Host(Shell):
    def __init__(self, folder, number):
        self.name = f"strongroom-{number}"
        super().__init__(pathlib.Path(folder) / self.name)
        for directory in ("etc/strongroom/tls", "var/lib/strongroom", "var/log/strongroom"):
            (self.folder / directory).mkdir(parents=True, mode=0o700)
        self.port, self.cluster_port = free_port(), free_port()
        self.address = f"https://127.0.0.1:{self.port}"
        self.etc = {"/etc/strongroom": f"{self.folder}/etc/strongroom"}

    def configure(self, hosts):
        [text] = re.findall(r"(?ms)^```hcl\n(.*?)^```$", (harness.ROOT / "docs" / GUIDE).read_text())
        text = replaced(
            text,
            (r"strongroom-1(?=.* # this node)", self.name),
            (rf"{self.name}\.example\.com:8201|0\.0\.0\.0:8201", f"127.0.0.1:{self.cluster_port}"),
            (r"0\.0\.0\.0:8200", f"127.0.0.1:{self.port}"),
            *((rf"{host.name}\.example\.com:8200", f"127.0.0.1:{host.port}") for host in hosts),
            # Relative to the host's directory, so that every node declares the same audit device.
            (r'"/(etc|var)/', r'"\1/'),
        )
        (self.folder / "etc/strongroom/strongroom.hcl").write_text(text)

    def start(self, ca):
        unit = (DEPLOY / "systemd/strongroom.service").read_text()
        _, *arguments = shlex.split(re.search(r"(?m)^ExecStart=(.*)$", unit)[1].replace("=/etc/", "=etc/"))
        self.process = harness.Process(
            [harness.STRONGROOM, *arguments], self.folder, "server", harness.clean_env(self.folder)
        )
        self.api = ServerOverTls(self.address, ca)

    def status(self):
        assert self.process.is_running(), self.process.output()
        try:
            return self.api.read("sys/seal-status").json()
        except OSError:
            return {}

    def certificate(self, ca, name):
        """Returns the listener's certificate, after verifying it for `name`."""
        context = ssl.create_default_context(cafile=ca.certificate)
        with (
            socket.create_connection(("127.0.0.1", self.port)) as plain,
            context.wrap_socket(plain, server_hostname=name) as connection,
        ):
            return ssl.DER_cert_to_PEM_cert(connection.getpeercert(binary_form=True))


class ProductionCluster(Case):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.operator = Shell(f"{cls.folder}/workstation")
        cls.hosts = [Host(cls.folder, number) for number in (1, 2, 3)]
        cls.backups = {"/var/backups/strongroom": f"{cls.folder}/backups"}
        cls.operator.follow(GUIDE, "1. Create the TLS certificates")
        cls.ca = types.SimpleNamespace(certificate=cls.operator.folder / "ca.crt")
        for host in cls.hosts:
            cls.install(host)
        cls.initialize()
        follow = cls.operator.follow
        follow(GUIDE, "8. Create an administrator", stdin=f"{cls.root_token}\n{PASSWORD}\n")
        follow(GUIDE, "9. Schedule snapshots", cls.backups)
        follow(GUIDE, "10. Revoke the root token", {"username=alice": "username=alice password=-"}, PASSWORD)
        cls.admin = ServerOverTls(cls.hosts[0].address, cls.ca)
        cls.admin.token = (cls.operator.folder / ".vault-token").read_text().strip()
        assert cls.admin.write("sys/mounts/secret", {"type": "kv-v2"}).status == 204

    @classmethod
    def install(cls, host):
        for name in ("ca.crt", f"{host.name}.crt", f"{host.name}.key"):
            shutil.copy(cls.operator.folder / name, host.folder)
        replace = {
            "node=strongroom-1": f"node={host.name}",
            "-o strongroom": f"-o {os.getuid()}",
            "/etc/systemd": "etc/systemd",
        }
        host.follow(GUIDE, "2. Prepare each host", replace | OWN_GROUP | host.etc | cls.backups)
        host.configure(cls.hosts)
        host.follow(GUIDE, "4. Start each node", host.etc | {"systemctl": ": systemctl"})
        host.start(cls.ca)
        cls.addClassCleanup(lambda: host.process.kill())
        wait_for(f"{host.name} to answer", host.status)

    @classmethod
    def initialize(cls):
        addresses = {f"https://{host.name}.example.com:8200": host.address for host in cls.hosts}
        printed = cls.operator.follow(GUIDE, "5. Initialize the first node", addresses)
        cls.keys = re.findall(r"(?m)^Unseal Key \d: (\S+)$", printed)
        cls.root_token = re.search(r"Initial Root Token: (\S+)", printed)[1]
        # Without a terminal there is no prompt, and `-` reads the key.
        for key in cls.keys[:3]:
            cls.operator.follow(GUIDE, "6. Unseal the first node", {"unseal\n": "unseal -\n"}, key)
        wait_for("the others to find the first node", lambda: all(host.status()["initialized"] for host in cls.hosts))
        for key in cls.keys[2:]:
            cls.operator.follow(GUIDE, "7. Unseal the other nodes", {'"$NODE3"': '"$NODE3" -'}, key)
        wait_for("all nodes to be unsealed", lambda: not any(host.status()["sealed"] for host in cls.hosts))

    def setUp(self):
        def is_tolerant():
            answer = self.admin.read("sys/storage/raft/autopilot/state")
            return answer.status == 200 and answer.data()["failure_tolerance"] == 1

        wait_for("a failure tolerance of 1", is_tolerant)

    def logs_on_failure(self):
        return [(host.name, host.process.output()[-3000:]) for host in self.hosts]

    def follow(self, page, heading, *more, **variables):
        return self.operator.follow(page, heading, *more, **variables)

    def active(self):
        return wait_for("an active node", lambda: [h for h in self.hosts if h.api.read("sys/health").status == 200])[0]

    def put(self, password):
        self.expect(self.admin.write("secret/data/billing/db", {"data": {"password": password}}), 200)

    def password(self, name="db"):
        return self.expect(self.admin.read(f"secret/data/billing/{name}"), 200).data()["data"]["password"]

    def saved_snapshot(self, schedule):
        path = f"sys/storage/raft/snapshot-auto/status/{schedule}"
        url = wait_for("a snapshot", lambda: self.admin.read(path).data()["last_snapshot_url"])
        done = harness.run_strongroom("operator", "raft", "snapshot", "verify", url.removeprefix("file://"))
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def test_the_guide_ends_with_tls_audit_an_administrator_snapshots_and_no_root_token(self):
        printed = self.operator.follow(GUIDE, "11. Check the cluster")
        self.assertRegex(printed, r"Failure Tolerance: +1")
        self.assertEqual(len(self.keys), 5)
        for host in self.hosts:
            for name in (f"{host.name}.example.com", "strongroom.example.com"):
                host.certificate(self.ca, name)
            self.expect(host.api.read("auth/token/lookup-self", token=self.root_token), 403)
            own = self.expect(host.api.read("auth/token/lookup-self", token=self.admin.token), 200).data()
            self.assertEqual(own["policies"], ["admin", "default"])
        self.assertRegex(self.saved_snapshot("hourly"), RECORDS)
        self.assertGreaterEqual(self.admin.delete("sys/audit/file").status, 400)
        records = "".join(log.read_text() for h in self.hosts for log in h.folder.glob("var/log/strongroom/audit*"))
        self.assertIn("sys/policies/acl/admin", records)
        self.assertNotIn(PASSWORD, records)

    def test_the_backup_pages_recover_and_restore_a_secret(self):
        self.put("saved")
        self.assertRegex(self.follow("operations/backup.md", "Saving a snapshot"), RECORDS)
        streamed = self.follow("operations/backup.md", "Streaming a snapshot", {"ssh backup-host": "sh -c"})
        self.assertRegex(streamed, RECORDS)
        self.put("changed")
        self.follow("operations/backup.md", "Recovering single secrets")
        self.assertEqual([self.password(), self.password("old-db")], ["saved", "saved"])
        self.put("changed")
        self.follow("operations/backup.md", "Restoring a snapshot")
        self.assertEqual(self.password(), "saved")
        self.follow("operations/automatic-snapshots.md", "Snapshots in a directory", self.backups)
        self.assertRegex(self.saved_snapshot("daily"), RECORDS)

    def test_the_compliance_page_produces_its_evidence(self):
        self.put("evidence")
        self.password()
        self.admin.write("auth/userpass/login/mallory", {"password": "wrong"}, token="")
        logs = {AUDIT_LOGS: f"{self.active().folder}{AUDIT_LOGS}"}
        self.expect(
            self.admin.write("sys/policies/acl/reviewed", {"policy": 'path "a" { capabilities = ["read"] }'}), 204
        )
        self.expect(self.admin.delete("auth/userpass/users/leaver"), 204)
        for heading, replace, evidence in (
            ("Who has access", None, ["alice", "admin", r"\tuserpass-alice\tadmin,default"]),
            ("Who accessed a secret", logs, [r" read +secret/data/billing/db +userpass-alice.* admin"]),
            ("Identities and sessions", None, ["userpass/", r"token_max_ttl +8h"]),
            ("Logins and changes", logs, ["login/mallory", "acl/reviewed", "users/leaver", "secret/data/billing/db"]),
            ("Integrity of the audit log", logs, ['"healthy"', "The log is intact"]),
            ("Encryption", None, [r"Threshold +3", "Key Term", "max_operations", '"tls_disable": false']),
            ("Backups and recovery tests", None, [r"retain +48", r"saved and verified \d+ records"]),
        ):
            printed = self.follow("operations/compliance.md", heading, replace)
            for pattern in evidence:
                self.assertRegex(printed, pattern, heading)
        self.assertIn("alice", (self.operator.folder / "writers.json").read_text())
        self.assertIn("secret/data/billing/db", (self.operator.folder / "reads.html").read_text())

    def test_the_pages_that_check_a_cluster_show_every_node(self):
        for page, heading in (
            ("operations/membership.md", "Listing the nodes"),
            ("operations/monitoring.md", "The status of every node"),
            ("operations/upgrades.md", "Before you upgrade"),
            ("operations/upgrades.md", "Checking the result"),
        ):
            printed = self.follow(page, heading)
            for host in self.hosts:
                self.assertIn(host.address, printed, heading)
        self.assertIn("saved and verified", self.follow("operations/failover.md", "Testing failover"))
        host = self.hosts[0]
        # The machine decides whether there are warnings, for which the exit code is 2.
        replace = {
            "runuser -u strongroom -- ": "",
            "diagnose -config=/etc/strongroom": "diagnose -config=/etc/strongroom || test $? = 2",
        }
        self.assertIn("audit", host.follow("operations/service.md", "Checking a node", replace | host.etc).lower())

    def test_the_tls_page_rotates_a_certificate_without_a_restart(self):
        host, name = self.hosts[1], "strongroom-2.example.com"
        request = ["-x509", "-newkey", "ed25519", "-nodes", "-subj", f"/CN={name}"]
        names = ["-addext", f"subjectAltName=DNS:{name},DNS:strongroom.example.com,IP:127.0.0.1"]
        issuer = ["-CA", self.ca.certificate, "-CAkey", self.operator.folder / "ca.key"]
        files = ["-keyout", host.folder / "server.key.new", "-out", host.folder / "server.crt.new"]
        openssl("req", *request, *names, "-addext", "basicConstraints=CA:FALSE", *issuer, *files)
        renewed = (host.folder / "server.crt.new").read_text()
        host.follow("operations/tls.md", "Rotating a listener certificate", OWN_GROUP | host.etc)
        wait_for("the new certificate", lambda: host.certificate(self.ca, name) == renewed, every=0.5)
        self.assertFalse(host.status()["sealed"])

    def test_the_membership_page_replaces_a_node(self):
        host = self.hosts[2]
        host.process.stop()
        host.process.kill()
        self.follow("operations/membership.md", "Removing a node")
        self.assertNotIn(host.name, self.admin.read("sys/storage/raft/configuration").body.decode())
        shutil.rmtree(host.folder / "var/lib/strongroom")
        configuration = host.folder / "etc/strongroom/strongroom.hcl"
        configuration.write_text(replaced(configuration.read_text(), (r"retry_join \{[^}]*\}", "")))
        host.start(self.ca)
        wait_for("the new node to answer", host.status)
        self.follow("operations/membership.md", "Joining with a token", NEW_NODE=host.address)
        self.assertIn(host.name, self.admin.read("sys/storage/raft/configuration").body.decode())
        self.assertTrue(host.status()["sealed"])
        for key in self.keys[:3]:
            wait_for("the key to be accepted", lambda key=key: host.api.write("sys/unseal", {"key": key}).status == 200)
        wait_for("the new node to serve", lambda: host.api.read("sys/health?standbyok=true").status == 200)
