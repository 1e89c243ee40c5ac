"""What draws on a terminal, in one."""

import tempfile

from cluster import Cluster
from harness import Case, clean_env, needs_feature, run_strongroom


class Top(Case):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        needs_feature("tui")
        cls.cluster = Cluster(tempfile.mkdtemp(dir=cls.folder))
        cls.addClassCleanup(cls.cluster.stop)
        cls.cluster.start()

    def test_top_needs_a_terminal(self):
        env = clean_env(self.folder, VAULT_ADDR=self.cluster.active().address)
        ran = run_strongroom("operator", "top", env=env)
        self.assertEqual(ran.returncode, 1)
        self.assertIn("needs a terminal", ran.stderr)


__all__ = ["Top"]
