"""`deploy/packaging/release` builds every artefact. `test_packages.py` installs the .deb and the .rpm."""

import hashlib
import json
import os
import pathlib
import shutil
import subprocess
import tempfile

import harness
import installed
import manual
from test_containers import ENGINE_SECONDS_MAX, Engine

PAGE = "getting-started/install.md"
PACKAGING = harness.ROOT / "deploy/packaging"
NO_SERVER = harness.Server("http://127.0.0.1:0", "")


def run(folder, script, *arguments, **env):
    env = harness.clean_env(folder, **installed.toolchain(), **env)
    return subprocess.run([PACKAGING / script, *arguments], env=env, cwd=folder, capture_output=True, text=True)


class Artefacts(harness.Case):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        harness.needs("dpkg-deb")
        harness.needs("rpmbuild")
        cls.output = pathlib.Path(cls.folder) / "output"
        done = run(cls.folder, "release", "--binary", harness.STRONGROOM, "output")
        assert done.returncode == 0, done.stderr

    def test_the_checksums_cover_every_artefact(self):
        names = sorted(file.name for file in self.output.iterdir())
        self.assertRegex(
            " ".join(names),
            r"^SHA256SUMS strongroom-[\d.]+-1\.\w+\.rpm strongroom-[\d.]+-linux-\w+\.tar\.gz "
            r"strongroom-[\d.]+\.cdx\.json strongroom-image-[\d.]+-\w+\.tar\.gz strongroom_[\d.]+_\w+\.deb$",
        )
        said = manual.run_example(NO_SERVER, PAGE, "Verify the checksums", self.output)
        self.assertEqual(said, "".join(f"{name}: OK\n" for name in names[1:]))
        [sbom] = self.output.glob("*.cdx.json")
        self.assertIn("openraft", [one["name"] for one in json.loads(sbom.read_text())["components"]])

    def test_the_tarball_runs_the_cluster(self):
        prefix = pathlib.Path(tempfile.mkdtemp(dir=self.folder))
        manual.run_example(NO_SERVER, PAGE, "Tarball", self.output, replace={"/usr/local": str(prefix)})
        installed.check(prefix, self.folder)
        self.assertTrue((prefix / "share/man/man1/strongroom.1.gz").is_file())

    def test_the_same_binary_gives_the_same_tarball_and_image(self):
        built = harness.run_strongroom("version").stdout.split()[-1]
        epoch = subprocess.check_output(["date", f"--date={built}", "+%s"], text=True).strip()
        again = pathlib.Path(tempfile.mkdtemp(dir=self.folder))
        for kind in ("tar", "image"):
            done = run(self.folder, "build-package", kind, harness.STRONGROOM, again, SOURCE_DATE_EPOCH=epoch)
            self.assertEqual(done.returncode, 0, done.stderr)
        sums = {f"{hashlib.sha256(file.read_bytes()).hexdigest()}  {file.name}" for file in again.iterdir()}
        self.assertEqual(len(sums & set((self.output / "SHA256SUMS").read_text().splitlines())), 2, sums)

    def test_the_image_runs_the_cluster_without_privileges(self):
        engine = self.start_engine()
        manual.run_example(NO_SERVER, PAGE, "Container image", self.output, env={"DOCKER_HOST": engine.host})
        [image] = json.loads(engine.run("docker", "image", "inspect", "strongroom").stdout)
        config, file = image["Config"], (harness.ROOT / "deploy/container/Containerfile").read_text()
        for line in (
            f"USER {config['User']}",
            f"VOLUME {' '.join(config['Volumes'])}",
            f"EXPOSE {' '.join(config['ExposedPorts']).replace('/tcp', '')}",
            f"STOPSIGNAL {config['StopSignal']}",
            f"ENTRYPOINT {json.dumps(config['Entrypoint'])}",
            f"CMD {json.dumps(config['Cmd'])}",
        ):
            self.assertIn(line, file.splitlines())
        docker = [harness.needs("docker"), f"--host={engine.host}", "run", "--rm", "--network=host"]
        confined = [*docker, "--read-only", "--cap-drop=ALL"]
        installed.check_cluster([*confined, "--tmpfs=/tmp", "strongroom"], self.folder)

        # A configured node writes to the image's volume, and a client in the image resolves its name.
        port = harness.free_port()
        settings = pathlib.Path(self.folder) / "node.hcl"
        settings.write_text(
            'storage "file" { path = "/var/lib/strongroom" }\n'
            f'listener "tcp" {{\n address = "127.0.0.1:{port}"\n tls_disable = true\n}}\n'
        )
        settings.chmod(0o644)
        mount = f"--volume={settings}:/etc/strongroom/node.hcl:ro"
        node = harness.Process([*confined, mount, "strongroom"], self.folder, "node", harness.clean_env(self.folder))
        self.addCleanup(node.stop)
        node.wait_for_output("server started")
        init = [*confined, "strongroom", "operator", "init", f"-address=http://localhost:{port}"]
        self.assertIn(b"Initial Root Token", engine.run(*init).stdout)

    def start_engine(self):
        if os.geteuid() != 0:
            self.skipTest(f"{harness.UNABLE} run dockerd: not root")
        # A socket's path may have no more than 107 bytes.
        engine = Engine(tempfile.mkdtemp(prefix="engine-", dir="/tmp"))
        self.addCleanup(shutil.rmtree, engine.folder, ignore_errors=True)
        self.addCleanup(engine.stop)
        harness.wait_for("dockerd", lambda: engine.is_up() or not engine.daemon.is_running(), ENGINE_SECONDS_MAX)
        if not engine.daemon.is_running():
            self.skipTest(f"{harness.UNABLE} run dockerd:\n{engine.daemon.output()[-2000:]}")
        return engine


class Refusals(harness.Case):
    def test_wrong_arguments_are_named_and_nothing_is_written(self):
        harness.needs("rpmbuild")
        folder = pathlib.Path(self.folder)
        (folder / "used").mkdir()
        (folder / "used/old.deb").touch()
        (folder / "empty").mkdir()
        ours = ["--binary", harness.STRONGROOM]
        for arguments, message in (
            (["release"], "usage"),
            (["release", "--fast", "yes", "empty"], "usage"),
            (["release", "--binary", "absent", "empty"], "absent is not an executable file"),
            (["release", "--binary", "/bin/true", "empty"], "is not a Strongroom binary"),
            (["release", *ours, "used"], "used is not an empty directory"),
            (["release", *ours, "--features", "nosuch", "empty"], "nosuch"),
            (["build-package", "tar", "/bin/true", "empty"], "is not Strongroom v"),
            (["build-package", "tar", "/bin/bash", "empty"], "needs more than libc: libtinfo"),
        ):
            done = run(folder, *arguments)
            self.assertNotEqual(done.returncode, 0, arguments)
            self.assertIn(message, done.stderr)
            self.assertEqual(list((folder / "empty").iterdir()), [])
