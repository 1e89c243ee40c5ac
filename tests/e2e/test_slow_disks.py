"""Disks that need longer for a flush than the shortest election timeout, as throttled volumes do."""

import pathlib
import subprocess
import tempfile

from cluster import Cluster
from harness import Case, needs, wait_for


class SlowDisks(Case):
    def test_nodes_with_slow_disks_replace_a_leader_that_was_killed(self):
        folder = pathlib.Path(tempfile.mkdtemp(dir=self.folder))
        source = pathlib.Path(__file__).with_name("slow_disk.c")
        subprocess.run([needs("cc"), "-shared", "-fPIC", source, "-o", folder / "slow.so"], check=True, timeout=120)
        cluster = Cluster(folder)
        cluster.env = {"LD_PRELOAD": f"{folder}/slow.so", "SLOW_DISK": f"{folder}/slow"}
        self.addCleanup(cluster.stop)
        active = cluster.start().active()
        self.expect(active.write("cubbyhole/before", {"a": "b"}), 204)
        (folder / "slow").touch()
        active.process.kill()
        survivor = cluster.running()[0]
        wait_for("a write", lambda: survivor.write("cubbyhole/after", {"a": "b"}).status == 204)
        (folder / "slow").unlink()
        wait_for("what was written before", lambda: survivor.read("cubbyhole/before").status == 200)
