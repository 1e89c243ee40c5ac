"""Strongroom shows its own version and build date, and reports to clients the Vault version that it matches."""

import os
import pathlib
import re
import subprocess
import time

import harness
import installed
from databases import program

OWN = re.escape(re.search(r'(?m)^version = "(.*)"$', (harness.ROOT / "Cargo.toml").read_text())[1])


class Versions(harness.DevCase):
    def test_the_commands_agree_with_the_server(self):
        status = self.server.read("sys/seal-status").json()
        vault, built = re.escape(status["version"]), status["build_date"]
        client = harness.Client(harness.STRONGROOM, self.server, self.folder)
        for word in ("version", "-version"):
            self.assertRegex(client.ok(word).out, rf"^Strongroom v{OWN} \(Vault v{vault} API\), built {built}\n$")
        self.assertRegex(
            client.ok("status").out, rf"\nServer +Strongroom v{OWN}\nVersion +{vault}\nBuild Date +{built}\n"
        )
        self.assertRegex(client.ok("status", "-all").out, rf" {OWN} \(Vault {vault}\) ")
        self.assertRegex(client.ok("operator", "members").out, rf"(?s) Strongroom Version\n.* {OWN}\n")
        harness.wait_for("the version history", lambda: built in client.run("version-history").out)

    def test_under_the_name_vault_it_begins_as_vault_does(self):
        link = pathlib.Path(self.folder) / "vault"
        link.symlink_to(os.path.realpath(harness.STRONGROOM))
        theirs = subprocess.check_output([program("vault"), "version"], text=True)
        version = re.match(r"Vault v([\d.]+)", theirs)
        ours = subprocess.check_output([link, "version"], text=True)
        self.assertRegex(ours, rf"^{version[0]} \(Strongroom v{OWN}\), built \S+Z\n$")
        # That Vault is the one that `tests/parity.tsv` is measured against.
        self.assertEqual(self.server.read("sys/health").json()["version"], version[1])

    def test_the_binary_needs_only_libc(self):
        installed.check_libraries(harness.STRONGROOM)


class BuildScript(harness.Case):
    def test_the_build_date_is_the_variable_or_the_commit_or_now(self):
        script, sources = pathlib.Path(self.folder) / "script", pathlib.Path(self.folder) / "sources"
        subprocess.run(["rustc", "--edition=2024", harness.ROOT / "build.rs", "-o", script], check=True)
        (sources / "src").mkdir(parents=True)
        (sources / "src/main.rs").touch()

        def run(*command, **env):
            env = harness.clean_env(self.folder, **env)
            return subprocess.run(command, cwd=sources, env=env, capture_output=True, text=True)

        def date(**env):
            return int(re.search(r"BUILD_EPOCH=(\d+)", run(script, **env).stdout)[1])

        begun = int(time.time())
        self.assertGreaterEqual(date(), begun)
        for words in (["init"], ["add", "."], ["commit", "--message=test"]):
            author = ["-c", "user.name=test", "-c", "user.email=test@example.com"]
            self.assertEqual(run("git", *author, *words, GIT_COMMITTER_DATE="@1700000000 +0000").returncode, 0)
        self.assertEqual(date(), 1700000000)
        self.assertEqual(date(SOURCE_DATE_EPOCH="1600000000"), 1600000000)
        (sources / "src/main.rs").write_text("changed")
        self.assertGreaterEqual(date(), begun)
        self.assertIn("`soon` is not a number of seconds", run(script, SOURCE_DATE_EPOCH="soon").stderr)
