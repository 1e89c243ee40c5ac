"""`tests/run` itself: which program it tests, and that what fails in the background fails the run."""

import os
import subprocess

import harness
from harness import Case, clean_env

RUN = harness.ROOT / "tests/run"
DEFAULT_FEATURES = "awskms,otel,pkcs11,s3,tui"

# Stages that pass at once, and nothing to install.
BRIEF = """
for step in install_programs install_nextest install_servers install_clients install_node_clients build build_vaultrs; do
    eval "$step() { :; }"
done
for step in ruff_run web_run manual_run fuzz_run rust_tests costs_run one_more_run chaos_run e2e_tests; do
    eval "$step() { passed=\\$((passed + 1)); }"
done
"""

# Instead of running them, tells what chaos and the end-to-end tests are given.
TELLS = """
venv=
target_folder() { echo /built; }
stage() {
    [[ $2 == tests/watch ]] || { "${@:2}"; return; }
    echo "$1 of $STRONGROOM_BIN with ${STRONGROOM_FEATURES-all}."
    echo "$1 runs ${*:4}."
    echo "e2e: 1 passed, 0 failed"
}
"""


class Stages(Case):
    def outcome(self, functions, *arguments, brief=BRIEF, **env):
        """The status and the output, with these functions instead of the script's own."""
        definitions, call, _ = RUN.read_text().rpartition('\nmain "$@"')
        done = subprocess.run(
            ["bash", "-c", definitions + brief + functions + call, RUN, *arguments],
            env=clean_env(self.folder, **env), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            cwd=self.folder, timeout=harness.COMMAND_SECONDS_MAX,
        )
        return done.returncode, done.stdout

    def test_each_test_counts_once(self):
        for arguments, count in (((), 6), (("--and", "true"), 7), (("--full",), 10), (("--e2e",), 1)):
            status, output = self.outcome("", *arguments)
            self.assertEqual((status, output.splitlines()[-1]), (0, f"{count} passed, 0 failed"), output)

    def test_tests_that_fail_in_the_background_are_counted_and_told_at_the_end(self):
        costs = "costs_run() { program costs 60 expr 0; }; one_more=(sh -c 'echo $((6 * 7)); false')"
        status, output = self.outcome(costs, "--full", brief=BRIEF.replace(" one_more_run", ""))
        self.assertEqual(status, 1, output)
        self.assertRegex(output, r"(?s)what failed\ncosts.*\n42\n.*\n8 passed, 2 failed\n$")

    def test_the_program_that_is_given_is_tested_and_else_the_one_that_is_built(self):
        given = os.path.realpath(f"{self.folder}/given")
        os.close(os.open(given, os.O_CREAT, 0o755))
        brief = BRIEF.replace(" chaos_run e2e_tests;", ";")
        for arguments, tested in (
            ((), "/built/debug/strongroom with all"),
            (("--program", "given"), f"{given} with {DEFAULT_FEATURES}"),
            (("--program", given, "sled"), f"{given} with {DEFAULT_FEATURES},sled"),
        ):
            status, output = self.outcome(TELLS, *arguments, brief=brief, STRONGROOM_FEATURES="left-over")
            self.assertEqual(status, 0, output)
            for what in ("chaos", "end to end"):
                self.assertIn(f"{what} of {tested}.\n", output)

    def test_only_the_quick_gate_leaves_out_slow_tests_and_random_chaos(self):
        brief = BRIEF.replace(" chaos_run e2e_tests;", ";")
        for arguments, words, has_random_chaos in (
            ((), " --quick", False),
            (("--full",), "", True),
            (("--e2e", "kv"), " kv", False),
            (("--program", RUN), "", True),
        ):
            status, output = self.outcome(TELLS, *arguments, brief=brief)
            self.assertEqual(status, 0, output)
            self.assertIn(f"end to end runs /bin/python tests/e2e{words}.\n", output)
            self.assertEqual("random chaos runs" in output, has_random_chaos, output)

    def test_an_unknown_argument_is_refused(self):
        for arguments in (("--ful",), ("kv",), ("--full", "kv")):
            status, output = self.outcome("", *arguments)
            self.assertEqual(status, 1, output)
            self.assertRegex(output, "^usage: tests/run")

    def test_what_is_no_program_ends_the_run_before_anything_is_installed(self):
        for given in ("missing", "missing/too", ".", harness.ROOT / "README.md"):
            status, output = self.outcome("install_programs() { echo installed; }", "--program", given)
            self.assertEqual(status, 1, output)
            self.assertRegex(output, r"^tests/run: /.* is no program\n$")

    def test_an_unknown_feature_ends_the_run_before_anything_is_installed(self):
        for features, unknown in (("tiu", "tiu"), ("tui,s", "s"), ("tui s3", "tui s3"), (",tui", "")):
            status, output = self.outcome("install_programs() { echo installed; }", "--program", RUN, features)
            self.assertEqual(status, 1, output)
            self.assertRegex(output, rf"^tests/run: there is no feature `{unknown}`: give some of .*,sled,.*\n$")

    def test_an_installation_that_fails_ends_the_run_before_any_test(self):
        status, output = self.outcome("install_clients() { echo why; false; }; rust_tests() { echo tested; }")
        self.assertEqual(status, 1, output)
        self.assertIn("\nwhy\ntests/run: what tests need: failed", output)
        self.assertNotIn("tested", output)
