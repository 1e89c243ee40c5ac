"""`benches/pauses`: what it takes for a pause of the whole machine, and for a quota's rhythm."""

import runpy
import types

import harness
from harness import Case

pauses = types.SimpleNamespace(**runpy.run_path(str(harness.ROOT / "benches/pauses")))


class Pauses(Case):
    def test_a_pause_is_where_all_processors_stand_still_for_long_enough(self):
        one = [(1.0, 1.5), (2.0, 2.5), (3.0, 3.5)]
        other = [(1.25, 1.75), (2.4995, 2.75), (4.0, 4.5)]
        self.assertEqual(pauses.shared(one, other), [(1.25, 1.5)])

    def test_pauses_are_in_step_where_they_end_whole_periods_apart(self):
        ends = [0.05, 0.099, 0.2, 0.501, 0.73]
        self.assertEqual(
            pauses.described([(end - 0.01, end) for end in ends]),
            "5 pauses in 10 s, with a median of 10.0 ms; 3 end within the same 3 ms of each 100",
        )
        self.assertEqual(pauses.described([]), "no pause in 10 s")
