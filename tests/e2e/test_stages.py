"""`tests/run` itself: what fails in the background fails the run."""

import subprocess

import harness
from harness import Case, clean_env

RUN = harness.ROOT / "tests/run"

# Four tests that pass at once, and nothing to install.
BRIEF = """
for step in install_programs install_servers install_clients install_node_clients build build_vaultrs fuzz_run; do
    eval "$step() { :; }"
done
for step in rust_tests costs_run chaos_run e2e_tests; do
    eval "$step() { passed=\\$((passed + 1)); }"
done
"""


class Stages(Case):
    def outcome(self, functions, *arguments):
        """The status and the output, with these functions instead of the script's own."""
        definitions, call, _ = RUN.read_text().rpartition('\nmain "$@"')
        done = subprocess.run(
            ["bash", "-c", definitions + BRIEF + functions + call, RUN, *arguments],
            env=clean_env(self.folder), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            timeout=harness.COMMAND_SECONDS_MAX,
        )
        return done.returncode, done.stdout

    def test_each_test_counts_once(self):
        for arguments, count in (((), 4), (("--and", "true"), 5), (("--e2e",), 1)):
            status, output = self.outcome("", *arguments)
            self.assertEqual((status, output.splitlines()[-1]), (0, f"{count} passed, 0 failed"), output)

    def test_tests_that_fail_in_the_background_are_counted_and_told_at_the_end(self):
        costs = "costs_run() { program costs 60 expr 0; }"
        status, output = self.outcome(costs, "--and", "sh", "-c", "echo $((6 * 7)); false")
        self.assertEqual(status, 1, output)
        self.assertRegex(output, r"(?s)what failed\ncosts.*\n42\n.*\n3 passed, 2 failed\n$")

    def test_an_installation_that_fails_ends_the_run_before_any_test(self):
        status, output = self.outcome("install_clients() { echo why; false; }; rust_tests() { echo tested; }")
        self.assertEqual(status, 1, output)
        self.assertIn("\nwhy\ntests/run: what tests need: failed", output)
        self.assertNotIn("tested", output)
