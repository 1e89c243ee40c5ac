"""What a node still has in its memory once it is sealed."""

import concurrent.futures
import gzip
import json
import tempfile
import threading

from cluster import Cluster
from harness import Case, wait_for
from memory import Memory

PATH, VALUE = "canary-of-a-path", "canary-of-a-value"
# As on a large machine, where most of them sleep most of the time.
WORKERS = 16


class SealedMemory(Case):
    def test_nothing_readable_is_left_by_threads_that_sleep(self):
        cluster = self.cluster(count=1)
        node = cluster.active()
        self.assert_sealing_wipes(node, self.use(node))

    def test_nothing_readable_is_left_while_the_others_write_much(self):
        cluster = self.cluster(count=3)
        node, other = cluster.active(), cluster.standbys()[0]
        secrets, stop = self.use(node), threading.Event()

        def write():
            while not stop.is_set():
                self.expect(other.write("kv/large", {"k": "x" * 400_000}), 204)

        with concurrent.futures.ThreadPoolExecutor() as pool:
            writers = [pool.submit(write) for _ in range(2)]
            try:
                self.assert_sealing_wipes(node, secrets)
            finally:
                stop.set()
            for writer in writers:
                writer.result()

    def test_nothing_readable_is_left_by_connections_that_clients_keep(self):
        node = self.cluster(count=1).active()
        secrets = self.use(node)
        self.keep_open(node, "PUT", f"kv/{PATH}", json.dumps({"k": VALUE})).read()
        self.assert_sealing_wipes(node, secrets)

    def test_a_standby_keeps_no_listing_that_it_has_passed_on(self):
        cluster = self.cluster(count=3)
        active, standby = cluster.active(), cluster.standbys()[0]
        for number in range(40):
            self.expect(active.write(f"kv/long/{PATH}-{number:0250}", {"k": "v"}), 204)
        for _ in range(8):
            self.expect(standby.list("kv/long"), 200)
        self.assert_sealing_wipes(standby, {PATH.encode()})

    def test_no_key_is_left_by_a_snapshot_that_is_taken_slowly(self):
        node = self.cluster(count=1).active()
        keys = Memory(node.process).locked_keys()
        # More than sockets and queues hold.
        for number in range(40):
            self.expect(node.write(f"kv/{PATH}/{number}", {"k": "x" * 500_000}), 204)
        download = self.keep_open(node, "GET", "sys/storage/raft/snapshot")
        self.assert_sealing_wipes(node, keys | {PATH.encode()})
        # Else the keys went only because the node gave up on this client.
        self.assertIn(b"SHA256SUMS.sealed", gzip.decompress(download.read()))

    def keep_open(self, node, method, path, body=None):
        connection = node.connection()
        self.addCleanup(connection.close)
        connection.request(method, f"/v1/{path}", body, {"X-Vault-Token": node.token})
        response = connection.getresponse()
        self.assertIn(response.status, (200, 204))
        return response

    def cluster(self, count):
        folder = tempfile.mkdtemp(dir=self.folder)
        cluster = Cluster(folder, count, "wan", "unsafe_allow_api_audit_creation = true\n")
        cluster.env = {"TOKIO_WORKER_THREADS": str(WORKERS)}
        self.addCleanup(cluster.stop)
        active = cluster.start().active()
        self.expect(active.write("sys/audit/file", {"type": "file", "options": {"file_path": f"{folder}/audit.log"}}), 204)
        self.expect(active.write("sys/mounts/kv", {"type": "kv"}), 204)
        return cluster

    def use(self, node):
        """Tells the secrets that the node has seen by then."""

        def write_and_read(number):
            self.expect(node.write(f"kv/{PATH}/{number}", {"k": VALUE}), 204)
            self.expect(node.read(f"kv/{PATH}/{number}"), 200)

        token = self.expect(node.write("auth/token/create", {}), 200).json()["auth"]["client_token"]
        self.expect(node.read("auth/token/lookup-self", token=token), 200)
        with concurrent.futures.ThreadPoolExecutor(2 * WORKERS) as pool:
            list(pool.map(write_and_read, range(20 * WORKERS)))
        shares, keys = node.cluster.shares, Memory(node.process).locked_keys()
        self.assertGreaterEqual(len(keys), 5, "the root key, a term's, and those of names, entries and nodes")
        keys.add(bytes.fromhex(self.expect(node.read("sys/audit-chain/file"), 200).data()["key"]))
        # A register that is put aside holds half of one.
        halves = {key[at : at + 16] for key in [*keys, *map(bytes.fromhex, shares)] for at in (0, 16)}
        return halves | {text.encode() for text in [PATH, VALUE, token, node.token, *shares]}

    def assert_sealing_wipes(self, node, secrets):
        memory = Memory(node.process)
        # Else an empty search would pass: while it is open, it knows the paths.
        self.assertIn(PATH.encode(), memory.find(secrets))
        self.expect(node.write("sys/seal"), 204)
        try:
            wait_for("its memory to be wiped", lambda: not memory.find(secrets))
        except AssertionError as error:
            raise AssertionError(f"{error}: {memory.find(secrets)}") from None
        self.assertTrue(node.seal_status()["sealed"], "a process that has ended has no memory either")
