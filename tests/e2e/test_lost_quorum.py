"""The active node loses its quorum, with a write under way or none."""

import collections
import signal
import tempfile

from cluster import Cluster
from harness import Case, wait_for


class LostQuorum(Case):
    def start(self, count):
        self.cluster = Cluster(tempfile.mkdtemp(dir=self.folder), count)
        self.addCleanup(self.cluster.stop)
        self.cluster.start()
        self.expect(self.cluster.active().write("sys/mounts/kv", {"type": "kv"}), 204)
        return self.cluster.active(), self.cluster.standbys()

    def write_without(self, majority, asked):
        """Of which the majority never hears."""
        for node in majority:
            node.process.signal(signal.SIGSTOP)
        answer = self.expect(asked.write("kv/password", {"is": "old"}), 503)
        with self.subTest("its client does not wait for the listener's deadline"):
            # The latter where this machine was so slow that the write came too late for the log.
            self.assertRegex(answer.json()["errors"][0], "^(leadership changed|no active node)")
        for node in majority:
            node.process.kill()

    def assert_that_a_later_write_stands(self, majority, minority):
        for node in minority:
            node.process.signal(signal.SIGSTOP)
        for node in majority:
            node.start()
        for node in majority:
            node.unseal()
        wait_for("a later write", lambda: majority[0].write("kv/password", {"is": "new"}).status == 204)
        for node in minority:
            node.process.signal(signal.SIGCONT)
        for node in minority:
            wait_for("the first write to end", lambda node=node: has_no_write(node))
        self.assertEqual(self.expect(majority[0].read("kv/password"), 200).data(), {"is": "new"})

    def test_its_client_is_let_go_and_it_does_not_come_back_over_a_later_write(self):
        active, standbys = self.start(3)
        self.write_without(standbys, asked=active)
        self.assert_that_a_later_write_stands(standbys, [active])

    def test_so_it_is_where_the_active_node_still_hears_one_standby_of_four(self):
        active, [standby, *majority] = self.start(5)
        self.write_without(majority, asked=active)
        self.assert_that_a_later_write_stands(majority, [active, standby])

    def test_a_standby_that_is_cut_off_with_the_active_node_tells_proxies_to_stay_away(self):
        active, [standby, *majority] = self.start(5)
        for node in majority:
            node.process.signal(signal.SIGSTOP)
        wait_for("the active node to say so", lambda: active.health() == 474)
        # Not only in the moments between two signs of its leader.
        last = collections.deque(maxlen=150)

        def says_so_throughout():
            last.append(standby.health())
            return last.count(474) == last.maxlen

        wait_for("the standby to say so", says_so_throughout)
        for node in majority:
            node.process.signal(signal.SIGCONT)
        standby.ready()


def has_no_write(node):
    answer = node.read("sys/in-flight-req")
    return answer.status == 200 and "kv/password" not in str(answer.json())
