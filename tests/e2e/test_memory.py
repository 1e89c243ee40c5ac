"""What writes and reads have taken of a node's memory goes back to the system."""

import itertools
import pathlib
import re
import tempfile

from cluster import Cluster
from harness import Case, wait_for

SECRETS = 600


def megabytes(node):
    status = pathlib.Path(f"/proc/{node.process.popen.pid}/status").read_text()
    return int(re.search(r"RssAnon:\s*(\d+) kB", status)[1]) / 1000


class Memory(Case):
    def test_a_node_lets_go_of_secrets_that_are_read_no_more(self):
        cluster = Cluster(tempfile.mkdtemp(dir=self.folder), count=1)
        self.addCleanup(cluster.stop)
        cluster.start()
        node = cluster.active()
        self.expect(node.write("sys/mounts/kv", {"type": "kv", "options": {"version": "2"}}), 204)
        little = megabytes(node) + 16
        # As much as a secret may have: those of all take some 30 MB.
        metadata = {"custom_metadata": {f"{key:0128}": "v" * 512 for key in range(64)}}
        for number in range(SECRETS):
            self.expect(node.write(f"kv/metadata/{number}", metadata), 204)
        wait_for("the memory of writes to go back", lambda: megabytes(node) < little, seconds=90)
        before = megabytes(node)
        # Back and forth, so that the newest are asked for again soon, however slow the machine is.
        numbers = itertools.cycle([*range(SECRETS), *reversed(range(SECRETS))])

        def has_grown():
            nonlocal before
            # The last of the writes' memory may go only now.
            before = min(before, megabytes(node))
            for number in itertools.islice(numbers, 20):
                self.expect(node.read(f"kv/data/{number}"), 404)
            return megabytes(node) > before + 15

        wait_for("reads to take memory", has_grown, seconds=120)
        wait_for("the memory of reads to go back", lambda: megabytes(node) < before + 8, seconds=90)
