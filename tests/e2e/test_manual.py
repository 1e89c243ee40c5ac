"""The shell examples of the manual work as pasted. Each page is one test, such as `manual: secrets transit`."""

import pathlib
import re
import tempfile

import harness
import manual


class Examples(harness.Case):
    server = None

    def logs_on_failure(self):
        return [("the end of the server's log", self.server.process.output()[-3000:])] if self.server else []

    def follow(self, page):
        if blocks := page.plain_blocks():
            self.server = harness.start_dev(tempfile.mkdtemp(dir=self.folder))
            self.addCleanup(self.server.stop)
            manual.run_blocks(self.server, blocks, tempfile.mkdtemp(dir=self.folder))
        self.assertEqual(page.faults, [])


def add_test(page):
    name = re.sub(r"\W", "_", page.name.removesuffix(".md").lower())
    setattr(Examples, f"test_{name}", lambda self: self.follow(page))


for page in manual.pages():
    if page.blocks:
        add_test(page)


class Marks(harness.Case):
    def test_every_example_is_run_or_says_why_not(self):
        self.assertEqual([fault for page in manual.pages() for fault in page.faults], [])

    def test_runner_reports_wrong_marks(self):
        block = "```sh\ntrue\n```\n"
        for text, fault in (
            ("```bash\ntrue\n```\n", "name the block"),
            ("```console\n$ true\n```\n", "name the block"),
            ("1. Run:\n\n   ```shell\n   true\n   ```\n", "name the block"),
            ("```\ntrue\n```\n", "name the block"),
            (f"<!-- not run -->\n{block}", "needs a text"),
            (f"<!-- not-run: it is slow. -->\n{block}", "write `tested by"),
            (f"<!-- not run: it is slow. -->\n\n{block}", "directly before"),
            (f"<!-- tested by: tests/e2e/absent.py -->\n{block}", "is missing"),
            (f"<!-- tested by: tests/e2e/slow.py -->\n{block}", "does not name"),
            (f"<!-- expect: x -->\n{block}", "must follow"),
            (f"<!-- not run: it is slow. -->\n{block}<!-- expect: x -->\n", "must follow"),
        ):
            [found] = manual.Page("page.md", text).faults
            self.assertIn(fault, found, text)


class Runner(harness.Case):
    def run_page(self, text):
        page = manual.Page("page.md", text)
        self.assertEqual(page.faults, [])
        return manual.run_blocks(harness.Server("http://127.0.0.1:0", ""), page.plain_blocks(), self.folder)

    def test_runner_shares_one_shell_and_skips_marked_blocks(self):
        text = (
            "```sh\n# A comment is no heading.\nWORD=one\n```\n"
            "<!-- not run: it fails. -->\n```sh\nfalse\n```\n"
            "<!-- tested by: tests/e2e/test_manual.py -->\n```sh\nfalse\n```\n"
            "- In a list:\n\n  ```sh\n  cat <<END\n  $WORD\n  END\n  echo two >&2\n  ```\n"
            "<!-- expect: one -->\n<!-- expect: two -->\n"
        )
        self.assertEqual(self.run_page(text), "one\n")

    def test_runner_names_the_block_that_fails(self):
        for second, message in (
            ("```sh\nfalse | true\n```\n", "page.md:4: the example ended with status 1"),
            ("```sh\nexit\n```\n", "page.md:4: the example ended the shell"),
            ("```sh\necho two\n```\n<!-- expect: one -->\n", "page.md:4: the output lacks 'one'"),
        ):
            with self.assertRaisesRegex(AssertionError, message):
                self.run_page(f"```sh\necho one\n```\n{second}```sh\ntrue\n```\n")

    def test_runner_ends_background_processes(self):
        printed = self.run_page("```sh\ntail -f /dev/null &\necho $!\nset -m\ntail -f /dev/null &\necho $!\n```\n")
        first, second = printed.split()
        for process in (first, second):
            self.assertFalse(pathlib.Path(f"/proc/{process}/cwd").exists())
