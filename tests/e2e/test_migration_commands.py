"""`operator migrate plan` and `convert`: the report, losses, unseal keys and the output file."""

import base64
import gzip
import json
import os
import pathlib
import pty
import signal
import subprocess
import tempfile
import termios
import uuid

import harness
import migration
from cluster import Cluster
from harness import Client, wait_for
from migration import Api

CANARY = "canary-0f3c9a1e"
LOSSES = [
    "auth/leaving/",
    "core/unheard-of/",
    "guarded/config#metadata_cas_required",
    "own-seal/",
    "plugin/",
    "sys/mounts/trimmed/tune#trim_request_trailing_slashes",
]


class Commands(migration.Migrated):
    """The source is an OpenBao, whose mounts are records that `sys/raw` can write one by one."""

    product = "openbao"

    @classmethod
    def fill_secrets(cls):
        cls.old.mount("secret", "kv")
        cls.old.write(f"secret/{CANARY}", value=CANARY)
        cls.old.write("sys/rotate")
        cls.old.write("secret/second", value=CANARY)
        cls.old.write("sys/namespaces/locked")
        cls.unlock_key = cls.old.write("sys/namespaces/api-lock/lock/locked")["unlock_key"]

    @classmethod
    def fill_bookkeeping(cls):
        """A server writes these only after it has run for a while, or in some setups. None of them is a loss."""
        for path in (
            "pki-certificate-counts/2027/01",
            "core/poison-pill-dr",
            "core/primary-addrs/a",
            "core/namespace/forwarded-root-key/a",
            "core/seal-initialization-flag",
            "core/status/self-init",
        ):
            cls.old.write(f"sys/raw/{path}", value="{}")

    @classmethod
    def fill_losses(cls):
        cls.drops += LOSSES
        cls.old.write("sys/namespaces/own-seal", seal='seal "shamir" {\n shares = 1\n threshold = 1\n}')
        cls.old.write("sys/raw/core/unheard-of/one", value="{}")
        cls.old.write("sys/raw/core/unheard-of/two", value="{}")
        cls.old.write(f"sys/raw/logical/{cls.raw_mount('mounts', 'plugin/', 'acme')}/record", value="{}")
        cls.raw_mount("auth", "leaving/", "userpass", tainted=True)
        cls.raw_mount("mounts", "trimmed/", "kv", config={"trim_request_trailing_slashes": True})
        cls.raw_mount("mounts", "named/", "plugin", config={"plugin_name": "vault-plugin-secrets-kv"})
        cls.old.mount("guarded", "kv-v2")
        wait_for("the mount to be ready", lambda: cls.source.read("guarded/config").status == 200)
        cls.old.write("guarded/config", metadata_cas_required=True)

    @classmethod
    def fill_interrupted_upgrade(cls):
        cls.old.mount("upgrading", "kv-v2")
        wait_for("the mount to be ready", lambda: cls.source.read("upgrading/config").status == 200)
        cls.old.write("upgrading/data/done", data={"state": "upgraded"})
        directory = f"sys/raw/logical/{cls.old.read('sys/mounts/upgrading')['uuid']}/"
        (versioned,) = cls.old.list(directory)
        cls.old.write(f"{directory}{versioned}upgrading", value="\n\0")
        for name in ("done", "0/waiting", "waiting"):
            cls.old.write(directory + name, value='{"state": "old"}')

    @classmethod
    def raw_mount(cls, table, path, kind, **more):
        """Stores a mount that the running source does not load, and returns its UUID."""
        entry = {"path": path, "type": kind, "uuid": str(uuid.uuid4()), "accessor": f"raw_{path[:-1]}"} | more
        cls.old.write(f"sys/raw/core/{table}/{entry['uuid']}", value=json.dumps(entry))
        return entry["uuid"]

    def setUp(self):
        super().setUp()
        self.directory = pathlib.Path(tempfile.mkdtemp(dir=self.folder))
        self.out = self.directory / "out.snap"

    def migrate(self, command, *flags, keys=None):
        source = [f"-snapshot={self.snapshot}", f"-unseal-keys-file={keys or self.source.keys_file}"]
        return migration.migrate(self.source, command, *source, *flags, TMPDIR=str(self.directory))

    def assert_refused(self, ran, text):
        self.assertEqual(ran.status, 1, ran)
        self.assertIn(text, ran.err)
        self.assertEqual(list(self.directory.iterdir()), [])

    def test_plan_counts_what_moves_and_names_each_loss(self):
        report = self.migrate("plan", "-format=json", "-drop=guarded").json()
        self.assertEqual(report["mounts"]["secret/"], {"type": "kv", "counts": {"secrets": 2}})
        self.assertEqual(report["namespaces"], ["locked/"])
        self.assertIn("replaces the external plugin", report["notes"]["named/"][0])
        losses = {loss["name"]: loss for loss in report["losses"]}
        self.assertEqual(list(losses), LOSSES)
        self.assertEqual(losses["core/unheard-of/"]["count"], 2)
        self.assertIn('"acme"', losses["plugin/"]["reason"])
        self.assertEqual([name for name in losses if losses[name]["dropped"]], [LOSSES[2]])
        table = self.migrate("plan")
        self.assertEqual(table.status, 0, table)
        self.assertRegex(table.out, r"secret/ +kv +secrets: 2")
        self.assertIn(f"-drop=core/unheard-of/ -drop='{LOSSES[2]}'", table.out)
        self.assertEqual(list(self.directory.iterdir()), [])

    def test_convert_refuses_an_unnamed_loss_and_a_name_that_is_no_loss(self):
        drops = [f"-drop={name}" for name in LOSSES]
        self.assert_refused(self.migrate("convert", f"-out={self.out}", *drops[1:]), f"\n    {drops[0]}\n")
        self.assert_refused(self.migrate("convert", f"-out={self.out}", *drops, "-drop=plug"), "matches -drop=plug")

    def test_the_rest_moves_around_the_losses(self):
        self.assertIn("snapshot restore -force", self.conversion.out)
        self.assertLessEqual({"guarded/", "named/", "trimmed/"}, self.new.read("sys/mounts").keys())
        self.assertNotIn("plugin/", self.new.read("sys/mounts"))
        self.assertNotIn("leaving/", self.new.read("sys/auth"))
        self.assertEqual(self.new.list("sys/namespaces"), ["locked/"])

    def test_a_namespace_stays_locked_under_its_old_key(self):
        self.assertEqual(self.target.read("locked/sys/mounts").status, 503)
        self.new.write("sys/namespaces/api-lock/unlock/locked", unlock_key=self.unlock_key)
        self.assertIn("sys/", Api(self.target, "locked").read("sys/mounts"))

    def test_an_interrupted_upgrade_of_kv_is_finished(self):
        for name, state in {"done": "upgraded", "0/waiting": "old", "waiting": "old"}.items():
            secret = self.new.read(f"upgrading/data/{name}")
            self.assertEqual((secret["data"], secret["metadata"]["version"]), ({"state": state}, 1))

    def test_the_output_is_private_and_has_new_keys_and_no_plaintext(self):
        self.assertEqual(self.converted.stat().st_mode & 0o777, 0o600)
        self.assertNotIn(CANARY.encode(), gzip.decompress(self.converted.read_bytes()))
        self.assertEqual(self.new.read(f"secret/{CANARY}"), {"value": CANARY})
        self.assertEqual([api.read("sys/key-status")["term"] for api in (self.old, self.new)], [2, 1])
        status = Client(harness.STRONGROOM, self.target, self.folder).ok("status")
        self.assertRegex(status.out + status.err, "(?i)paused")

    def test_a_cluster_that_is_in_use_takes_the_snapshot_and_pauses(self):
        cluster = Cluster(self.directory, 1, "wan")
        self.addCleanup(cluster.stop)
        (node,) = cluster.start().nodes
        client = Client(harness.STRONGROOM, node, self.folder)
        self.assertNotEqual(client.run("operator", "raft", "snapshot", "restore", str(self.converted)).status, 0)
        client.ok("operator", "raft", "snapshot", "restore", "-force", str(self.converted))
        wait_for("the node to seal itself", node.is_sealed)
        cluster.set_keys(self.source.shares, self.source.token)
        wait_for("the node to be active", node.unseal().is_active)
        self.assertEqual(Api(node).read("secret/second"), {"value": CANARY})
        status = client.ok("status")
        self.assertRegex(status.out + status.err, "(?i)paused")

    def test_an_existing_file_is_never_replaced(self):
        self.out.write_text("precious")
        self.assertIn("already exists", self.migrate("convert", f"-out={self.out}").err)
        self.assertEqual(self.out.read_text(), "precious")

    def test_unseal_keys_are_read_as_people_save_them(self):
        first, second, third = self.source.shares
        keys = self.source.folder / "other-keys"
        for saved in [
            f"\r\n{base64.b64decode(first).hex()} \r\n\r\n{third}".encode("utf-16"),
            f"\ufeffUnseal Key 1: {first}\nUnseal Key 2: {second}\n\nInitial Root Token: s.x\n".encode(),
            json.dumps({"unseal_keys_b64": self.source.shares, "root_token": "s.x"}).encode(),
        ]:
            keys.write_bytes(saved)
            ran = self.migrate("plan", keys=keys)
            self.assertEqual(ran.status, 0, ran)
        wrong = base64.b64encode(b"\xff" * 32 + base64.b64decode(second)[32:]).decode()
        for lines, text in [([first, first], "needs 2"), ([first, second[:-4]], "line 2"), ([first, wrong], "wrong")]:
            keys.write_text("\n".join(lines))
            ran = self.migrate("convert", f"-out={self.out}", keys=keys)
            self.assert_refused(ran, text)
            self.assertNotIn(first, ran.err)

    def start_on_terminal(self, *arguments):
        """Returns the process, its terminal, and a function that reads the screen until it shows a text."""
        terminal, attached = pty.openpty()
        self.addCleanup(os.close, terminal)
        # Tests that run as a background job inherit an ignored SIGINT.
        command = ["env", "--default-signal=INT", harness.STRONGROOM, "operator", "migrate", *arguments]
        command.append(f"-snapshot={self.snapshot}")
        streams = dict.fromkeys(("stdin", "stdout", "stderr"), attached)
        process = self.enterContext(subprocess.Popen(command, env=harness.clean_env(self.folder), **streams))
        self.addCleanup(process.kill)
        os.close(attached)
        screen = bytearray()

        def read_until(text):
            while text.encode() not in screen:
                screen.extend(os.read(terminal, 4096))
            return screen.decode()

        return process, terminal, read_until

    def test_a_terminal_is_asked_for_the_keys_and_shown_progress(self):
        process, terminal, read_until = self.start_on_terminal("plan")
        for number, share in enumerate(self.source.shares[:2], 1):
            read_until(f"Unseal Key {number} of 2")
            wait_for("the echo to be off", lambda: not termios.tcgetattr(terminal)[3] & termios.ECHO)
            os.write(terminal, f"{share}\n".encode())
        screen = read_until("give `convert` these flags")
        self.assertRegex(screen, r"Converting: \[=* *\] +\d+ %")
        self.assertNotIn(self.source.shares[0], screen)
        self.assertEqual(process.wait(), 0)

    def test_an_interrupted_conversion_leaves_nothing_behind(self):
        process, _, read_until = self.start_on_terminal("convert", f"-out={self.out}")
        read_until("Unseal Key 1")
        self.assertEqual(len(list(self.directory.iterdir())), 1)
        process.send_signal(signal.SIGINT)
        wait_for("the temporary directory to be removed", lambda: not any(self.directory.iterdir()))

    def test_vaults_own_storage_migration_is_explained(self):
        self.assert_refused(migration.migrate(self.source, "-config=migrate.hcl"), "operator migrate plan -config")
