"""`benches/hot`: a pattern that misses its function in the next build fails nothing else, and costs speed."""

import fnmatch
import pathlib
import runpy
import subprocess
import types

import harness
from harness import Case

hot = types.SimpleNamespace(**runpy.run_path(str(harness.ROOT / "benches/hot")))

SOURCE = """
pub struct Key;
pub fn read<A, B>() {}
pub fn read_more() { read::<Key, Key>() }
"""


class Hot(Case):
    def symbols(self, *flags):
        file = pathlib.Path(self.folder) / "object"
        rustc = ["rustc", "--crate-name=strongroom", "--crate-type=lib", "--emit=obj", "-o", file, *flags, "-"]
        subprocess.run(rustc, input=SOURCE, text=True, check=True)
        return hot.output("nm", "--just-symbols", "--defined-only", file)

    def test_a_pattern_finds_its_function_in_another_build_and_no_other(self):
        for mangling in ([], ["-Csymbol-mangling-version=v0"]):
            first, second = (self.symbols(f"-Cmetadata={build}", *mangling) for build in "ab")
            self.assertEqual(len({*first, *second}), 4)
            found = [fnmatch.filter(second, hot.pattern(f"{symbol}.llvm.123")) for symbol in first]
            self.assertEqual(found, [[symbol] for symbol in second])

    def test_what_runs_most_for_its_size_comes_first(self):
        tiers = hot.tiers({"large": 60, "small": 40}, {"large": 6000, "small": 10})
        self.assertEqual((tiers[0], tiers[-1]), (["small"], ["large"]))
