"""Runs the shell examples of the manual as a reader would paste them. CONTRIBUTING.md explains the comments."""

import contextlib
import dataclasses
import os
import pathlib
import re
import shlex
import signal
import subprocess
import tempfile
import textwrap
from collections.abc import Iterator

import harness

DOCS = harness.ROOT / "docs"
# Runbooks have their own runner. Design notes and generated pages hold no examples.
WITHOUT_EXAMPLES = (
    "runbooks/",
    "design/",
    "reference/api",
    "reference/cli",
    "reference/configuration",
    "reference/metrics",
    "migration/compatibility.md",
)
# A shell example under one of these names would not be run. A block without a name may be one too.
OTHER_SHELLS = re.compile(r"|(ba|z|k|da)?sh\b.*|(shell|console|terminal).*", re.IGNORECASE)
ELEMENT = re.compile(
    r"^[ ]*(?P<fence>`{3,}|~{3,})(?P<language>[^`\n]*)\n(?P<text>.*?)^[ ]*(?P=fence)[ ]*$"
    r"|^#+ (?P<heading>[^\n]*)"
    r"|^[ ]*<!--\s*(?P<comment>(?i:tested|not.run|expect).*?)\s*-->",
    re.MULTILINE | re.DOTALL,
)


@dataclasses.dataclass
class Block:
    """An `sh` block, with what the comments around it say."""

    location: str
    heading: str
    text: str
    tested_by: str | None = None
    not_run: str | None = None
    expected: list[str] = dataclasses.field(default_factory=list)


class Page:
    """The `sh` blocks of `docs/NAME`, and the faults in how they are marked."""

    def __init__(self, name: str, text: str | None = None) -> None:
        self.name = name
        self.blocks: list[Block] = []
        self.faults: list[str] = []
        text = (DOCS / name).read_text() if text is None else text
        heading, marks = "", {}
        for found in ELEMENT.finditer(text):
            line = text.count("\n", 0, found.start()) + 1
            location = f"docs/{name}:{line}"
            if found["heading"] is not None:
                heading = found["heading"]
            elif found["comment"] is not None:
                marks = self._read_comment(location, found["comment"], text[found.end() :])
            elif found["language"] == "sh":
                self.blocks.append(Block(location, heading, textwrap.dedent(found["text"]), **marks))
                marks = {}
            elif OTHER_SHELLS.fullmatch(found["language"].strip()):
                self.faults.append(f"{location}: name the block `sh` if it holds commands, or `text` if it is output")

    def _read_comment(self, location: str, comment: str, rest: str) -> dict[str, str]:
        """Returns the fields that a comment gives to the next block. An `expect` goes to the previous one."""
        kind, _, value = (part.strip() for part in comment.partition(":"))
        if kind not in ("tested by", "not run", "expect"):
            fault = "write `tested by: FILE`, `not run: REASON` or `expect: TEXT`"
        elif not value:
            fault = f"`{kind}` needs a text after the colon"
        elif kind == "expect":
            if self.blocks and not self.blocks[-1].not_run:
                self.blocks[-1].expected.append(value)
                return {}
            fault = "`expect` must follow a block that is run"
        elif not re.match(r" *\n *`{3,}sh\n", rest):
            fault = f"`{kind}` must be on the line directly before an `sh` block"
        else:
            if kind == "tested by" and not self._is_named_in(harness.ROOT / value):
                self.faults.append(f'{location}: {value} is missing, or does not name "{self.name}"')
            return {kind.replace(" ", "_"): value}
        self.faults.append(f"{location}: {fault}")
        return {}

    def _is_named_in(self, file: pathlib.Path) -> bool:
        return file.is_file() and bool(re.search(rf'"(docs/)?{re.escape(self.name)}"', file.read_text()))

    def plain_blocks(self) -> list[Block]:
        """Returns the blocks that need nothing but a development server."""
        return [block for block in self.blocks if not (block.tested_by or block.not_run)]


def pages() -> list[Page]:
    """Returns the pages whose `sh` blocks are examples."""
    names = (path.relative_to(DOCS).as_posix() for path in sorted(DOCS.rglob("*.md")))
    return [Page(name) for name in names if not name.startswith(WITHOUT_EXAMPLES)]


def run_example(
    server: harness.Server,
    page: str,
    heading: str,
    folder: str | pathlib.Path,
    *,
    replace: dict[str, str] | None = None,
    env: dict[str, str] | None = None,
    stdin: str = "",
) -> str:
    """Runs the `sh` blocks between a heading of `docs/PAGE` and the next heading, as `run_blocks` does.

    `replace` maps the page's placeholders, each of which must occur, to the values of the test.
    """
    blocks = blocks_under(page, heading)
    for placeholder, value in (replace or {}).items():
        assert any(placeholder in block.text for block in blocks), f"{page}, {heading}: there is no {placeholder!r}"
        for block in blocks:
            block.text = block.text.replace(placeholder, value)
            block.expected = [text.replace(placeholder, value) for text in block.expected]
    return run_blocks(server, blocks, folder, env=env, stdin=stdin)


def example(page: str, heading: str) -> str:
    """Returns the text of the `sh` blocks under a heading."""
    return "".join(block.text for block in blocks_under(page, heading))


def blocks_under(page: str, heading: str) -> list[Block]:
    blocks = [block for block in Page(page).blocks if block.heading == heading and not block.not_run]
    assert blocks, f"{page} has no example under {heading!r}"
    return blocks


def run_blocks(
    server: harness.Server,
    blocks: list[Block],
    folder: str | pathlib.Path,
    *,
    env: dict[str, str] | None = None,
    stdin: str = "",
) -> str:
    """Runs blocks in one shell, checks what each is expected to print, and returns their standard output.

    The shell stops at the first failure. `folder` is its working directory and its home.
    """
    variables = harness.clean_env(folder, VAULT_ADDR=server.address, VAULT_TOKEN=server.token) | (env or {})
    with tempfile.TemporaryDirectory() as name:
        scratch = pathlib.Path(name)
        (scratch / "strongroom").symlink_to(pathlib.Path(harness.STRONGROOM).resolve())
        variables["PATH"] = f"{scratch}:{variables['PATH']}"
        # Output goes to files, because a process in the background would keep a pipe open.
        files = [(scratch / f"{number}.out", scratch / f"{number}.err") for number in range(len(blocks))]
        script = "".join(
            f"exec >{shlex.quote(str(out))} 2>{shlex.quote(str(err))}\n{block.text}"
            for block, (out, err) in zip(blocks, files, strict=True)
        )
        status = _run_shell(script, folder, variables, stdin)
        outputs = [[file.read_text(errors="replace") for file in pair] for pair in files if pair[0].exists()]
    for number, (block, (out, err)) in enumerate(zip(blocks, outputs, strict=False), 1):
        shown = f"\n{block.text}--- stdout\n{out}--- stderr\n{err}"
        if number == len(outputs):
            assert status is not None, f"{block.location}: the example did not end{shown}"
            assert status == 0, f"{block.location}: the example ended with status {status}{shown}"
            assert number == len(blocks), f"{block.location}: the example ended the shell{shown}"
        for text in block.expected:
            assert text in out or text in err, f"{block.location}: the output lacks {text!r}{shown}"
    assert outputs, f"the shell ended with status {status} before the first example"
    return "".join(out for out, _ in outputs)


def _run_shell(script: str, folder: str | pathlib.Path, variables: dict[str, str], stdin: str) -> int | None:
    """Returns the script's exit status, or `None` after a timeout. No process of its session is left running."""
    arguments = ["bash", "-euo", "pipefail", "-c", script]
    with subprocess.Popen(
        arguments, cwd=folder, env=variables, stdin=subprocess.PIPE, text=True, start_new_session=True
    ) as shell:
        try:
            with contextlib.suppress(subprocess.TimeoutExpired):
                shell.communicate(stdin, timeout=harness.COMMAND_SECONDS_MAX)
            return shell.returncode
        finally:
            harness.wait_for("the example's processes to end", lambda: not _kill_session(shell.pid))


def _kill_session(session: int) -> int:
    """Kills the processes of a session, which may be in several process groups, and returns their number."""
    members = list(_members_of(session))
    for member in members:
        with contextlib.suppress(ProcessLookupError):
            os.kill(member, signal.SIGKILL)
    return len(members)


def _members_of(session: int) -> Iterator[int]:
    for process in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            state, _parent, _group, its_session = (process / "stat").read_text().rpartition(")")[2].split()[:4]
            if int(its_session) == session and state != "Z":
                yield int(process.name)
