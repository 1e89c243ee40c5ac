"""`cargo install --git` builds a working binary from the files that Git tracks.

It compiles the whole product. The build directory is kept in the tests' cache, so later runs compile only the
workspace's own crates, and nothing if no tracked file has changed.
"""

import fcntl
import os
import pathlib
import shlex
import shutil
import subprocess

import pytest

import harness
import installed
import manual

BUILD_SECONDS_MAX = 3000
COMMIT_DATE = "2026-01-02T03:04:05Z"


def cache():
    default = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "strongroom"
    folder = pathlib.Path(os.environ.get("STRONGROOM_CACHE") or default).resolve() / "cargo-install"
    folder.mkdir(parents=True, exist_ok=True)
    return folder


def commit_tracked_files(clone):
    """Makes a repository of the tracked files as they are now. The same files give the same commit."""
    shutil.rmtree(clone, ignore_errors=True)
    for name in subprocess.check_output(["git", "ls-files", "-z"], cwd=harness.ROOT, text=True).split("\0"):
        if (harness.ROOT / name).is_file():
            (clone / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(harness.ROOT / name, clone / name)
    env = harness.clean_env(clone, GIT_AUTHOR_DATE=COMMIT_DATE, GIT_COMMITTER_DATE=COMMIT_DATE)
    git = ["git", "-c", "user.name=test", "-c", "user.email=test@example.com"]
    for arguments in (["init", "--quiet"], ["add", "--all", "--force"], ["commit", "--quiet", "--message=test"]):
        subprocess.run([*git, *arguments], cwd=clone, env=env, check=True)


class CargoInstall(harness.Case):
    @pytest.mark.timeout(BUILD_SECONDS_MAX + 600)
    def test_the_installed_binary_runs_the_cluster(self):
        if not (harness.ROOT / ".git").exists():
            self.skipTest(f"{harness.UNABLE} clone the sources: they are not a Git repository")
        kept = cache()
        command = manual.example("getting-started/install.md", "Cargo").strip()
        options = ["--profile=quick", f"--root={self.folder}", f"--target-dir={kept}/target"]
        env = {name: value for name, value in os.environ.items() if name != "SOURCE_DATE_EPOCH"}
        with open(kept / "lock", "w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            commit_tracked_files(kept / "clone")
            done = subprocess.run(
                ["bash", "-c", f"exec {command} {shlex.join(options)}"],
                cwd=kept / "clone",
                env=env,
                capture_output=True,
                text=True,
                timeout=BUILD_SECONDS_MAX,
            )
            shutil.rmtree(kept / "clone")
        self.assertEqual(done.returncode, 0, done.stderr[-4000:])
        [binary] = (pathlib.Path(self.folder) / "bin").iterdir()
        said = subprocess.check_output([binary, "version"], text=True)
        self.assertRegex(said, f"^Strongroom v.*, built {COMMIT_DATE}\n")
        installed.check_libraries(binary)
        installed.check_cluster([str(binary)], self.folder)
