"""Standbys that answer reads answer nothing from the past, whatever becomes of the nodes."""

import http.client
import signal
import tempfile
import threading
import time

from cluster import Cluster
from harness import Case, wait_for

SECONDS = 15


class Seen:
    """What clients have seen of one secret: each write is a version, so that all are in order."""

    def __init__(self):
        self.lock = threading.Lock()
        self.writes = []
        self.reads = []

    def note(self, into, begun, version, by):
        with self.lock:
            into.append((begun, time.monotonic(), version, by))

    def stale(self):
        """Reads that do not fit any order of single moments."""
        found = []
        # What was known to be there at a time: a write or a read that had ended has shown it.
        ended = sorted((end, version) for _, end, version, _ in self.writes + self.reads)
        newest, known = 0, []
        for end, version in ended:
            newest = max(newest, version)
            known.append((end, newest))
        position, so_far = 0, 0
        for read in sorted(self.reads):
            begun, _, version, _ = read
            while position < len(known) and known[position][0] < begun:
                so_far = known[position][1]
                position += 1
            if version < so_far:
                found.append((read, f"version {so_far} was known before it began"))
        begun_at = {version: begun for begun, _, version, _ in self.writes}
        for read in self.reads:
            if begun_at.get(read[2], read[1]) > read[1]:
                found.append((read, "it ended before this version was written"))
        return found


class StandbyReads(Case):
    def test_the_check_finds_what_is_stale(self):
        seen = Seen()
        seen.writes = [(0, 1, 1, "a"), (2, 3, 2, "a")]
        seen.reads = [(2.5, 2.8, 1, "b"), (2.5, 2.9, 2, "b"), (3.1, 3.2, 2, "b")]
        self.assertEqual(seen.stale(), [])
        for stale in ((3.1, 3.2, 1, "b"), (2.95, 3.2, 1, "b"), (1.1, 1.9, 2, "b")):
            seen.reads = [(2.5, 2.9, 2, "b"), stale]
            self.assertEqual([read for read, _ in seen.stale()], [stale])

    def test_no_read_is_older_than_what_was_known(self):
        """While nodes are paused, wake and are killed, the leader among them."""
        cluster = Cluster(
            tempfile.mkdtemp(dir=self.folder), more_configuration="disable_standby_reads = false\n"
        )
        self.addCleanup(cluster.stop)
        cluster.start()
        self.expect(cluster.active().write("sys/mounts/kv", {"type": "kv", "options": {"version": "2"}}), 204)
        seen, over = Seen(), threading.Event()
        answered_here = dict.fromkeys((node.name for node in cluster.nodes), 0)

        def write(node):
            while not over.is_set():
                begun = time.monotonic()
                answer = self.ask(node, "POST", {"data": {"by": node.name}})
                if answer and answer.status == 200:
                    seen.note(seen.writes, begun, answer.data()["version"], node.name)

        def read(node):
            while not over.is_set():
                begun = time.monotonic()
                # Told to forward nothing: whoever answers has read it itself.
                answer = self.ask(node, "GET", headers={"X-Vault-No-Request-Forwarding": "1"})
                if answer and answer.status == 200:
                    answered_here[node.name] += 1
                    seen.note(seen.reads, begun, answer.data()["metadata"]["version"], node.name)

        tasks = [threading.Thread(target=act, args=(node,)) for node in cluster.nodes for act in (write, read, read)]
        for task in tasks:
            task.start()
        try:
            self.disturb(cluster)
        finally:
            over.set()
            for task in tasks:
                task.join()
        stale = seen.stale()
        self.assertEqual(stale[:5], [], f"{len(stale)} of {len(seen.reads)} reads")
        # Else nothing was shown; how many there are is the machine's affair.
        self.assertGreater(len(seen.writes), 0)
        self.assertGreater(min(answered_here.values()), 0, answered_here)

    def test_a_standby_encrypts_itself_and_tells_the_device_of_its_configuration(self):
        declared = 'audit "file" "log" {\n  options { file_path = "audit.log" }\n}\n'
        cluster = Cluster(
            tempfile.mkdtemp(dir=self.folder), more_configuration=f"disable_standby_reads = false\n{declared}"
        )
        self.addCleanup(cluster.stop)
        cluster.start()
        active, standby = cluster.active(), cluster.standbys()[0]
        self.expect(active.write("sys/mounts/t", {"type": "transit"}), 204)
        self.expect(active.write("t/keys/k", {}), 200)
        here = {"X-Vault-No-Request-Forwarding": "1"}

        def encrypt():
            answer = standby.send("POST", "t/encrypt/k", {"plaintext": "YQ=="}, headers=here)
            return answer.json() if answer.status == 200 else None

        answer = wait_for("the standby to answer itself", encrypt)
        self.assertEqual(active.write("t/decrypt/k", answer["data"]).data()["plaintext"], "YQ==")
        told = [(node.folder / "audit.log").read_text().count(answer["request_id"]) for node in (standby, active)]
        self.assertEqual(told, [2, 0])

    def test_a_standby_computes_what_is_large_unless_it_is_told_not_to_or_declares_a_device(self):
        declared = 'audit "file" "log" {\n  options { file_path = "audit.log" }\n}\n'
        large, here = {"plaintext": "A" * 4096}, {"X-Vault-No-Request-Forwarding": "1"}
        for more, status in (("", 200), ("disable_standby_reads = true\n", 307), (declared, 307)):
            with self.subTest(more):
                cluster = Cluster(tempfile.mkdtemp(dir=self.folder), count=2, more_configuration=more)
                self.addCleanup(cluster.stop)
                cluster.start()
                active, standby = cluster.active(), cluster.standbys()[0]
                self.expect(active.write("sys/mounts/t", {"type": "transit"}), 204)
                # Each needs the standby, which so learns that the mount is there.
                for path in ("t/keys/k", "t/keys/k/rotate", "t/keys/k/rotate"):
                    self.expect(active.write(path, {}), 200)
                wait_for(f"{status}", lambda: standby.send("POST", "t/encrypt/k", large, headers=here).status == status)
                self.expect(standby.send("GET", "t/keys/k", headers=here), 307)

    def ask(self, node, method, body=None, headers=None):
        """`None` where the node is down."""
        try:
            return node.send(method, "kv/data/x", body, headers=headers)
        except (OSError, http.client.HTTPException):
            time.sleep(0.05)
            return None

    def disturb(self, cluster):
        end = time.monotonic() + SECONDS
        while time.monotonic() < end:
            for node in (cluster.standbys()[0], cluster.active()):
                # Long enough for another to be elected.
                node.process.signal(signal.SIGSTOP)
                time.sleep(1.2)
                node.process.signal(signal.SIGCONT)
                time.sleep(0.5)
            killed = cluster.active()
            killed.process.kill()
            cluster.active()
            killed.start().unseal().ready()
