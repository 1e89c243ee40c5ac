"""The pages of `docs/runbooks`, followed to the letter on three real nodes.

Each test causes the page's incident, follows the page, and then checks through the API, not through
the page's own checks, that the reader has what they came for.
"""

import os
import pathlib
import re
import shlex
import shutil
import signal
import socket
import ssl
import subprocess
import tempfile

import harness
import over_tls
from cluster import Cluster
from deployed import DEPLOY, replaced
from harness import Case, Client, clean_env, wait_for
from webhook_receiver import Receiver

RUNBOOKS = harness.ROOT / "docs/runbooks"
BLOCK = re.compile(r"^```(\w*)\n(.*?)^```$", re.MULTILINE | re.DOTALL)


def pages():
    return sorted(path for path in RUNBOOKS.glob("*.md") if path.stem != "README")


def blocks(text, kind):
    return [block[2] for block in BLOCK.finditer(text) if block[1] == kind]


class Runbooks(Case):
    def test_every_alert_names_a_page_that_exists(self):
        named = re.findall(r"runbook: (\S+)", (DEPLOY / "prometheus/alerts.yml").read_text())
        self.assertGreater(len(named), 20)
        for path in named:
            self.assertTrue((harness.ROOT / path).exists(), path)

    def test_every_page_is_listed_and_every_link_leads_somewhere(self):
        index = (RUNBOOKS / "README.md").read_text()
        for page in pages():
            self.assertIn(f"({page.name})", index)
        for page in RUNBOOKS.glob("*.md"):
            for link in re.findall(r"\]\(([^)#]+)\)", page.read_text()):
                self.assertTrue((RUNBOOKS / link).exists(), f"{page.name}: {link}")

    def test_what_is_not_run_says_why(self):
        """A block is run, or is `text` with a sentence just before or behind it."""
        for page in pages():
            text = page.read_text()
            for block in BLOCK.finditer(text):
                # What is HCL is given to the nodes where the page is followed.
                self.assertIn(block[1], ("sh", "text", "hcl"), f"{page.name}: {block[2]}")
                if block[1] == "text":
                    around = text[: block.start()].rstrip().rsplit("\n\n", 1)[1]
                    around += text[block.end() :].lstrip().split("\n\n", 1)[0]
                    self.assertRegex(around, r"\btest\b", f"{page.name}: no reason near\n{block[2]}")

    def test_every_page_has_a_test_of_its_outcome(self):
        for page in pages():
            prefix = f"test_{page.stem.replace('-', '_')}_"
            self.assertTrue(any(name.startswith(prefix) for name in dir(Followed)), page.name)

    def test_what_is_not_run_creates_no_file_that_others_can_read(self):
        for page in pages():
            for line in "".join(blocks(page.read_text(), "text")).splitlines():
                if re.search(r" > |tar --create", line):
                    self.assertIn("umask 077", line, page.name)


class Reader:
    """An operator with one shell, who follows a page from top to bottom and may pause."""

    def __init__(self, case, page, **variables):
        self.case = case
        self.page = page
        self.left = (RUNBOOKS / f"{page}.md").read_text()
        self.folder = pathlib.Path(tempfile.mkdtemp(dir=case.folder))
        # The shell's variables between two runs, and the files that others could read.
        self.aside = pathlib.Path(tempfile.mkdtemp(dir=case.folder))
        (self.aside / "variables").touch()
        os.symlink(harness.STRONGROOM, self.aside / "strongroom")
        cluster = case.cluster
        self.env = clean_env(
            self.aside,
            VAULT_ADDR=cluster.nodes[0].address,
            VAULT_TOKEN=cluster.root_token,
            # What passes while a node catches up is tried again, as a person would.
            VAULT_MAX_RETRIES="5",
            SHARE1=cluster.shares[0],
            SHARE2=cluster.shares[1],
            **{f"NODE{number}": node.address for number, node in enumerate(cluster.nodes, 1)},
        )
        self.env |= variables | {"PATH": f"{self.aside}:{self.env['PATH']}"}

    def until(self, words):
        """Runs the blocks up to these words of the page, and returns what they printed."""
        at = self.left.index(words)
        text, self.left = self.left[:at], self.left[at:]
        return self.run("".join(blocks(text, "sh")))

    def finish(self):
        printed = self.run("".join(blocks(self.left, "sh")))
        self.case.assertEqual(list(self.folder.iterdir()), [], f"{self.page} leaves files")
        return printed

    def variable(self, name):
        return self.run(f'printf %s "${name}"')

    def run(self, commands):
        variables, readable = self.aside / "variables", self.aside / "readable"
        # With the usual umask, and before each command, so that a file is seen before it is removed.
        watch = f"find . -type f -perm /044 ! -name metrics >> {readable}"
        script = f"umask 022; set -a; . {variables}; trap {shlex.quote(watch)} DEBUG\n"
        script += f"{commands}\nexport -p > {variables}"
        try:
            done = subprocess.run(
                ["bash", "-euo", "pipefail", "-c", script],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                text=True,
                env=self.env,
                cwd=self.folder,
                timeout=harness.COMMAND_SECONDS_MAX,
            )
        except subprocess.TimeoutExpired as error:
            nodes = self.case.cluster.nodes
            logs = "\n".join(f"== {node.name}\n{node.process.output()[-3000:]}" for node in nodes)
            raise AssertionError(f"{error.stdout}\n{logs}") from None
        self.case.assertEqual(done.returncode, 0, f"{self.page}:\n{commands}\n{done.stdout}")
        self.case.assertEqual(readable.read_text(), "", f"{self.page} writes files that others can read")
        return done.stdout


class Followed(Case):
    """One cluster for all pages, put in order before each."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.cluster = Cluster(tempfile.mkdtemp(dir=cls.folder))
        cls.addClassCleanup(cls.cluster.stop)
        cls.cluster.start()
        cls.first = cls.cluster.nodes[0]
        assert cls.first.write("sys/mounts/kept", {"type": "kv"}).status == 204
        assert cls.first.write("kept/secret", {"value": "kept"}).status == 204

    def setUp(self):
        self.prepare([])

    def prepare(self, sealed, configuration=None):
        """All ready but for these, by their numbers, which have just been started.

        With `configuration` every node has that to read when it is started next.
        """
        nodes = self.cluster.nodes
        for node in nodes:
            if not node.process.is_running():
                node.start()
        for node in nodes:
            if node.is_sealed():
                node.unseal()
        for node in nodes:
            node.ready()
        for number in sealed:
            node = nodes[number - 1]
            node.process.signal(signal.SIGTERM)
            node.process.popen.wait(harness.STOP_SECONDS_MAX)
            node.process.kill()
        if configuration is not None:
            self.configure(configuration)
        for number in sealed:
            nodes[number - 1].start()
        if len(sealed) == 1:
            self.cluster.active()

    def configure(self, more):
        self.cluster.more_configuration = more
        for node in self.cluster.nodes:
            node.write_configuration([peer for peer in self.cluster.nodes if peer is not node])

    def restart(self, number):
        node = self.cluster.nodes[number - 1]
        node.stop()
        return node.start()

    def assert_serving(self):
        """Every node is an unsealed voter, has the data from before, and accepts a write."""
        for node in self.cluster.nodes:
            self.assertFalse(node.is_sealed(), node.name)
            self.assertEqual(self.expect(node.ready().read("kept/secret"), 200).data(), {"value": "kept"})
            self.expect(node.write("kept/probe", {"by": node.name}), 204)
        self.assertEqual(self.cluster.voters(), {node.name for node in self.cluster.nodes})

    def token(self, parent=None, **body):
        return self.expect(self.first.write("auth/token/create", body, token=parent), 200).json()["auth"]

    def is_valid(self, token):
        answer = self.first.read("auth/token/lookup-self", token=token)
        self.assertIn(answer.status, (200, 403), answer)
        return answer.status == 200

    def test_audit_blocked_finds_the_fault_and_ends_with_requests_served_and_recorded(self):
        with socket.create_server(("127.0.0.1", harness.free_port())) as collector:
            address = collector.getsockname()
            options = {"address": f"127.0.0.1:{address[1]}"}
            self.expect(self.first.write("sys/audit/tcp", {"type": "socket", "options": options}), 204)
        wait_for("requests to be refused", lambda: self.first.read("kept/secret").status == 500)
        reader = Reader(self, "audit-blocked", VAULT_ADDR=self.cluster.active().address)
        try:
            self.expect(self.first.write("sys/step-down", {}), 500)
            self.assertIn("requests are refused", reader.until("## Repair the device"))
        finally:
            collector = socket.create_server(address)
            self.addCleanup(collector.close)
            self.addCleanup(self.first.delete, "sys/audit/tcp")
        self.assertRegex(reader.finish(), r"vault_audit_log_request_failure\S* [1-9]")
        collector.settimeout(harness.COMMAND_SECONDS_MAX)
        connection, _ = collector.accept()
        self.addCleanup(connection.close)
        connection.settimeout(harness.COMMAND_SECONDS_MAX)
        self.assertTrue(any(b"auth/token/lookup-self" in line for line in connection.makefile("rb")))
        self.assert_serving()

    def test_certificate_expired_ends_with_the_new_certificate_served(self):
        node, ca = self.first, over_tls.Authority(self.folder, "listener")
        address, node.more_configuration = over_tls.listener(ca)
        self.addCleanup(self.configure, "")
        self.addCleanup(setattr, node, "more_configuration", "")
        self.configure("")
        self.restart(1).unseal().ready()
        port = int(address.rsplit(":", 1)[1])
        reader = Reader(self, "certificate-expired")
        certificate, key = ca.issue("renewed", "subjectAltName=IP:127.0.0.1")
        shutil.copy(certificate, reader.folder / "server.crt.new")
        shutil.copy(key, reader.folder / "server.key.new")
        for file in reader.folder.iterdir():
            file.chmod(0o600)
        [commands] = blocks(reader.left, "text")
        reader.run(
            replaced(
                commands,
                (r"chown \S+ server.key.new && chmod 640", "chmod 600"),
                ("/etc/strongroom/tls/server.key", f"{ca.folder}/server-{port}.key"),
                ("/etc/strongroom/tls/server.crt", f"{ca.folder}/server-{port}.pem"),
                ("systemctl reload strongroom", f"kill -HUP {node.process.popen.pid}"),
                (r"strongroom-1\.example\.com:8200", f"127.0.0.1:{port}"),
            )
        )
        renewed = certificate.read_text()
        wait_for("the new certificate", lambda: ssl.get_server_certificate(("127.0.0.1", port)) == renewed)
        self.assertRegex(reader.finish(), r"vault_listener_cert_not_after_seconds\S* \d{10}")

    def test_clock_skew_measures_each_node_and_moves_leadership(self):
        before = self.cluster.active()
        skews = dict(re.findall(r"(?m)^(http\S+): (-?\d+) s$", Reader(self, "clock-skew").finish()))
        self.assertEqual(set(skews), {node.address for node in self.cluster.nodes})
        self.assertLess(max(abs(int(skew)) for skew in skews.values()), 30)
        self.assertIsNot(self.cluster.active(), before)

    def test_disk_full_trims_the_readers_mount_and_moves_leadership(self):
        self.expect(self.first.write("sys/mounts/big", {"type": "kv", "options": {"version": "2"}}), 204)
        for name in ("used", "unused"):
            self.expect(self.first.write(f"big/data/{name}", {"data": {"a": 1}}), 200)
        before = self.cluster.active()
        Reader(self, "disk-full", KV_MOUNT="big", UNUSED_SECRET="unused").finish()
        self.assertEqual(self.first.read("big/config").data()["max_versions"], 5)
        self.assertEqual(self.first.read("big/metadata?list=true").data()["keys"], ["used"])
        self.assertIsNot(self.cluster.active(), before)

    def test_leaked_root_token_revokes_that_token_and_no_unrelated_one(self):
        for is_in_use in (True, False):
            leaked = self.token(policies=["root"], no_parent=True)["client_token"]
            child = self.token(leaked, policies=["default"])["client_token"]
            planted = self.token(leaked, policies=["root"], no_parent=True)
            own = leaked if is_in_use else self.cluster.root_token
            reader = Reader(self, "leaked-root-token", LEAKED_TOKEN=leaked, VAULT_TOKEN=own)
            printed = reader.until("## Finish")
            self.assertEqual([self.is_valid(token) for token in (leaked, child)], [False, False])
            self.assertIn(f"root token: {planted['accessor']}", printed)
            replacement = reader.variable("VAULT_TOKEN")
            self.assertTrue(self.is_valid(replacement))
            self.assertNotIn(replacement, printed)
            reader.finish()
            self.assertFalse(self.is_valid(replacement))
            self.assertTrue(self.is_valid(self.cluster.root_token))

    def test_leaked_root_token_fails_its_check_while_the_token_works(self):
        reader = Reader(self, "leaked-root-token", LEAKED_TOKEN=self.cluster.root_token)
        reader.left = reader.left[reader.left.index("## Verify") :]
        with self.assertRaises(AssertionError):
            reader.until("## Find")

    def test_lease_storm_revokes_the_storms_tokens_and_throttles_its_logins(self):
        self.expect(self.first.write("sys/auth/apps", {"type": "approle"}), 204)
        role = {"bind_secret_id": False, "token_bound_cidrs": "127.0.0.1/32"}
        self.expect(self.first.write("auth/apps/role/job", role), 204)
        login = self.first.read("auth/apps/role/job/role-id").data()

        def log_in():
            return self.first.write("auth/apps/login", login, token="")

        storm = [self.expect(log_in(), 200).json()["auth"]["client_token"] for _ in range(5)]
        other = self.token(policies=["default"])["client_token"]
        Reader(self, "lease-storm", AUTH_MOUNT="apps").finish()
        self.assertFalse(any(self.is_valid(token) for token in storm))
        self.assertTrue(self.is_valid(other))
        self.assertEqual(self.expect(log_in(), 200).json()["auth"]["lease_duration"], 600)
        wait_for("logins to be throttled", lambda: log_in().status == 429)

    def test_lost_all_nodes_ends_with_all_serving_their_data(self):
        self.prepare([1, 2, 3])
        Reader(self, "lost-all-nodes").finish()
        self.assert_serving()

    def test_damaged_data_names_the_file_keeps_it_and_ends_with_the_node_replaced(self):
        node = self.cluster.nodes[2]
        node.stop()
        self.cluster.active()
        data, config = node.folder / "data", node.folder / "node.hcl"
        [file] = data.glob("state/lmdb-*/data.mdb")
        os.truncate(file, 8192)
        damaged = file.read_bytes()
        arguments = [harness.STRONGROOM, "server", f"-config={config}"]
        refused = harness.Process(arguments, node.folder, "refused", clean_env(node.folder))
        self.addCleanup(refused.kill)
        refused.wait_for_output("docs/runbooks/damaged-data.md")
        self.assertEqual(refused.popen.wait(harness.STOP_SECONDS_MAX), 1)
        reader = Reader(self, "damaged-data", CONFIG=str(config), DATA=str(data), DAMAGED_NODE_ID="n3")
        self.assertIn(f"`{file}` is damaged", reader.until("## The other nodes have a quorum"))
        reader.until("Start the server")
        self.assertEqual(self.cluster.voters(), {"n1", "n2"})
        node.start()
        wait_for("the new node to ask for shares", lambda: node.seal_status()["initialized"])
        reader.until("## Verify")
        wait_for("the new node to vote", lambda: "n3" in self.cluster.voters())
        reader.finish()
        self.assert_serving()
        [kept] = node.folder.glob("data.damaged-*")
        self.assertEqual((kept / file.relative_to(data)).read_bytes(), damaged)

    def test_lost_log_ends_with_the_node_caught_up(self):
        node = self.cluster.nodes[2]
        node.stop()
        shutil.rmtree(node.folder / "data/log")
        node.start().process.wait_for_output("docs/runbooks/lost-log.md")
        node.process.wait_for_output("this node has caught up")
        node.unseal()
        Reader(self, "lost-log").finish()
        self.assert_serving()

    def test_copied_data_directory_ends_with_each_node_on_its_own_directory(self):
        original, node = self.cluster.nodes[1:]
        for one in (original, node):
            one.stop()
        data = node.folder / "data"
        own = data.rename(node.folder / "own")
        shutil.copytree(original.folder / "data", data)
        original.start().unseal().ready()
        arguments = [harness.STRONGROOM, "server", f"-config={node.folder}/node.hcl"]
        refused = harness.Process(arguments, node.folder, "copy", clean_env(node.folder))
        self.addCleanup(refused.kill)
        refused.wait_for_output("docs/runbooks/copied-data-directory.md")
        self.assertEqual(refused.popen.wait(harness.STOP_SECONDS_MAX), 1)
        reader = Reader(self, "copied-data-directory")
        reader.until("## Fix")
        shutil.rmtree(data)
        own.rename(data)
        node.start().unseal()
        reader.finish()
        self.assert_serving()

    def test_lost_one_node_unseals_it_or_replaces_it(self):
        self.prepare([3])
        reader, node = Reader(self, "lost-one-node", LOST_NODE_ID="n3"), self.cluster.nodes[2]
        reader.until("## Replace a node that is gone")
        self.assert_serving()
        node.process.kill()
        self.cluster.active()
        reader.until("## Verify")
        self.assertEqual(self.cluster.voters(), {"n1", "n2"})
        shutil.rmtree(node.folder / "data")
        node.write_configuration([])
        self.addCleanup(self.configure, "")
        client = Client(harness.STRONGROOM, node.start(), self.folder, token="")
        client.ok("operator", "raft", "join", f"-token=@{reader.folder}/join-token")
        node.unseal().ready()
        wait_for("the new node to vote", lambda: "n3" in self.cluster.voters())
        reader.finish()
        self.assert_serving()

    def test_lost_shares_ends_with_new_shares_that_unseal_and_old_ones_that_do_not(self):
        old, reader = self.cluster.shares, Reader(self, "lost-shares")
        new = re.findall(r"(?m)^Key \d: (\S+)$", reader.until("Hand out the new shares"))
        self.assertEqual(len(new), 3)
        reader.env |= {"NEW_SHARE1": new[0], "NEW_SHARE2": new[1]}
        reader.finish()
        self.cluster.set_keys(new, self.cluster.root_token)
        node = self.cluster.active()
        self.expect(node.write("sys/seal", {}), 204)
        for share in old[:2]:
            node.write("sys/unseal", {"key": share})
        self.assertTrue(node.is_sealed())
        node.write("sys/unseal", {"reset": True})
        node.unseal(new[1:])
        self.assert_serving()

    def test_lost_two_nodes_ends_with_a_quorum_that_accepts_writes(self):
        self.prepare([2, 3])
        Reader(self, "lost-two-nodes").finish()
        self.assertEqual([node.is_sealed() for node in self.cluster.nodes], [False, False, True])
        self.expect(self.first.write("kept/probe", {"by": "two"}), 204)
        self.assertEqual(self.first.read("kept/secret").data(), {"value": "kept"})

    def test_no_token_yields_a_root_token_and_requires_tokens_again(self):
        standby = self.cluster.standbys()[0]
        reader = Reader(self, "no-token", VAULT_ADDR=standby.address, VAULT_TOKEN="")

        def status():
            return standby.read("sys/generate-root/attempt", token="").status

        def reload(configuration, expected):
            self.configure(configuration)
            for node in self.cluster.nodes:
                node.process.signal(signal.SIGHUP)
            wait_for("the reload", lambda: status() == expected)

        self.assertEqual(status(), 403)
        self.addCleanup(reload, "", 403)
        reload(*blocks(reader.left, "hcl"), 200)
        printed = reader.until("## Require a token again")
        token = reader.variable("VAULT_TOKEN")
        self.assertNotIn(token, printed)
        self.assertEqual(standby.read("auth/token/lookup-self", token=token).data()["policies"], ["root"])
        reload("", 403)
        reader.finish()
        self.assertFalse(self.is_valid(token))

    def test_external_effects_paused_resumes_a_restored_copy(self):
        file = f"{tempfile.mkdtemp(dir=self.folder)}/backup.snap"
        Client(harness.STRONGROOM, self.first, self.folder).ok("operator", "raft", "snapshot", "save", file)
        copy = Cluster(tempfile.mkdtemp(dir=self.folder), 1)
        self.addCleanup(copy.stop)
        copy.set_keys(self.cluster.shares, self.cluster.root_token)
        node = copy.nodes[0].start()
        Client(harness.STRONGROOM, node, self.folder).ok("operator", "raft", "snapshot", "restore", "-force", file)
        node.unseal().ready()
        Reader(self, "external-effects-paused", VAULT_ADDR=node.address).finish()
        self.assertNotIn("external_effects_paused", node.seal_status())

    def test_webhook_failing_ends_with_the_events_delivered(self):
        receiver, hook = Receiver(self, 503), "sys/webhooks/endpoints/deploys"
        self.expect(self.first.write("sys/webhooks/config", {"allowed_hosts": [receiver.url]}), 204)
        self.expect(self.first.write(hook, {"url": receiver.url, "event_types": ["webhook/test"]}), 200)
        self.addCleanup(self.first.delete, hook)
        self.expect(self.first.write(f"{hook}/test"), 200)
        wait_for("a failure", lambda: self.first.read(f"{hook}/status").data()["last_error"])
        reader = Reader(self, "webhook-failing", WEBHOOK="deploys")
        self.assertIn("status 503", reader.until("## Retry"))
        receiver.status = 200
        reader.finish()
        wait_for("both events", lambda: len(receiver.events()) >= 2)

    def test_restore_drill_brings_back_the_state_of_the_snapshot(self):
        reader = Reader(self, "restore-drill")
        reader.until("## Restore in place")
        self.expect(self.first.write("kept/secret", {"value": "changed"}), 204)
        self.expect(self.first.write("kept/newer", {"value": "new"}), 204)
        reader.finish()
        self.expect(self.first.read("kept/newer"), 404)
        self.assert_serving()

    def test_rolling_upgrade_brings_the_restarted_node_back_and_moves_leadership(self):
        self.prepare([3])
        reader = Reader(self, "rolling-upgrade")
        reader.until("## Upgrade the active node")
        self.assert_serving()
        before = self.cluster.active()
        reader.finish()
        self.assertIsNot(self.cluster.active(), before)
        self.assert_serving()

    def test_seal_migration_goes_to_auto_unseal_and_back(self):
        key = pathlib.Path(self.folder) / "seal-1.key"
        key.write_text("5a" * 32)
        reader = Reader(self, "seal-migration")
        there, back = (text.replace("/etc/strongroom/seal-1.key", str(key)) for text in blocks(reader.left, "hcl"))
        self.addCleanup(self.configure, "")
        reader.until("## From Shamir")
        for configuration, end, kind in ((there, "## From auto-unseal", "static"), (back, "## Verify", "shamir")):
            self.prepare([2, 3], configuration)
            reader.until(end)
            if kind == "static":
                # Nobody gives it a share.
                self.restart(1).ready()
            for node in self.cluster.nodes:
                self.assertEqual(node.seal_status()["type"], kind, node.name)
        self.configure("")
        for number in (2, 3, 1):
            self.restart(number).unseal().ready()
        reader.finish()
        self.assert_serving()

    def test_snapshot_stale_keeps_a_manual_snapshot_and_repairs_the_schedule(self):
        manual, kept = (pathlib.Path(tempfile.mkdtemp(dir=self.folder)) for _ in range(2))
        auto = "sys/storage/raft/snapshot-auto"
        schedule = {"interval": "24h", "storage_type": "local", "path_prefix": str(kept), "local_max_space": 1}
        self.expect(self.first.write(f"{auto}/config/daily", schedule), 204)
        self.addCleanup(self.first.delete, f"{auto}/config/daily")
        wait_for("the schedule to fail", lambda: self.first.read(f"{auto}/status/daily").data()["last_snapshot_error"])
        printed = Reader(self, "snapshot-stale", SCHEDULE="daily", BACKUP_DIR=str(manual)).finish()
        self.assertIn("bytes of snapshots", printed)
        self.assertEqual(self.first.read(f"{auto}/status/daily").data()["consecutive_errors"], 0)
        client = Client(harness.STRONGROOM, self.first, self.folder)
        for folder in (manual, kept):
            [snapshot] = folder.glob("*.snap")
            client.ok("operator", "raft", "snapshot", "verify", str(snapshot))


__all__ = ["Followed", "Runbooks"]
