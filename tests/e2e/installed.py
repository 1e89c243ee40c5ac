"""Checks that every way of installing Strongroom must pass."""

import os
import pathlib
import re
import subprocess
import tempfile
import urllib.request

import harness


def toolchain() -> dict[str, str]:
    """Returns the variables that let Cargo find its files when `HOME` is another directory."""
    folders = {"CARGO_HOME": ".cargo", "RUSTUP_HOME": ".rustup"}
    return {name: os.environ.get(name, str(pathlib.Path.home() / at)) for name, at in folders.items()}


def check(prefix: pathlib.Path, folder: str) -> None:
    """Checks the binary and the manual of a package that is installed under a prefix such as `/usr`."""
    binary = prefix / "bin/strongroom"
    assert ".symtab" not in _readelf("--sections", binary), "the binary is not stripped"
    check_libraries(binary)
    _check_manual(binary, prefix / "share/doc/strongroom")
    check_cluster([str(binary)], folder)


def check_libraries(binary: pathlib.Path | str) -> None:
    """Checks that the binary needs no shared library but those of glibc."""
    needed = re.findall(r"\(NEEDED\).*\[(.*)\]", _readelf("--dynamic", binary))
    assert "libc.so.6" in needed, needed
    assert all(re.match(r"lib(c|m|dl|pthread|rt|util)\.so|ld-linux", name) for name in needed), needed


def check_cluster(command: list[str], folder: str) -> None:
    """Runs the three-node cluster outside the checkout, replicates a secret, and fetches the UI from each node."""
    home = tempfile.mkdtemp(dir=folder)
    arguments = [*command, "server", "-dev", "-dev-three-node", "-dev-listen-address=127.0.0.1:0"]
    process = harness.Process(arguments, home, "three", harness.clean_env(home, TMPDIR=home))
    try:
        token = process.wait_for_output(r"Root Token: (\S+)")[1]
        nodes = [harness.Server(url, token) for url in re.findall(r"(?m)^ +node\d +(http://\S+)", process.output())]
        peers = nodes[0].read("sys/storage/raft/configuration").data()["config"]["servers"]
        assert [peer["voter"] for peer in peers] == [True] * 3 and len(nodes) == 3, peers
        written = nodes[0].write("secret/data/installed", {"data": {"word": "yes"}})
        assert written.status == 200, written
        for node in nodes:
            assert node.read("secret/data/installed").data()["data"] == {"word": "yes"}
            _check_ui(node.address)
    finally:
        process.stop()
        process.kill()


def _check_ui(address: str) -> None:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    for file in (harness.ROOT / "src/ui/dist").iterdir():
        path = "" if file.name == "index.html" else f"assets/{file.name}"
        with opener.open(f"{address}/ui/{path}", timeout=harness.COMMAND_SECONDS_MAX) as response:
            assert response.read() == file.read_bytes(), f"/ui/{path} is not {file}"


def _check_manual(binary: pathlib.Path, documents: pathlib.Path) -> None:
    """Checks that the whole manual is there, and so is each page that a message or an alert names."""
    pages = {str(page.relative_to(harness.ROOT)) for page in (harness.ROOT / "docs").rglob("*.md")}
    texts = binary.read_bytes() + (documents / "examples/prometheus/alerts.yml").read_bytes()
    named = {name.decode() for name in re.findall(rb"docs/[A-Za-z/-]+\.md", texts)}
    assert "docs/runbooks/damaged-data.md" in named, named
    missing = [name for name in pages | named | {"docs/figures/ui-secret.png"} if not (documents / name).is_file()]
    assert not missing, missing


def _readelf(option: str, binary: pathlib.Path | str) -> str:
    return subprocess.run([harness.needs("readelf"), option, binary], capture_output=True, text=True, check=True).stdout
