"""Generates the command-line reference from the help that the binary prints."""

import re
import textwrap
from collections.abc import Iterator

import harness
from reference import markdown

SOURCE = "the binary's help"
# A command is on the page that lists the longest beginning of its name.
PAGES = {
    "data": ("Reading and writing", "read, write, patch, delete, list, scan, unwrap, recover, path-help"),
    "kv": ("Key-value secrets", "kv"),
    "tokens": ("Logins, tokens and leases", "login, token, lease, print"),
    "policies": ("Policies and namespaces", "policy, explain, who-can, namespace"),
    "mounts": ("Engines, auth methods and plugins", "secrets, auth, plugin"),
    "engines": ("PKI, SSH and transit", "pki, ssh, transit"),
    "applications": ("Agent, proxy, run and events", "agent, proxy, run, events"),
    "audit": ("Audit", "audit"),
    "server": ("Server and diagnostics", "server, status, monitor, debug, version, completion, man"),
    "operator": ("Operator", "operator"),
    "raft": ("Raft and snapshots", "operator raft"),
    "migrate": ("Migration", "operator migrate"),
}
INTRODUCTION = """
`strongroom` takes Vault's commands and flags. `strongroom COMMAND -help` prints what these pages show, and
[The command line](../../getting-started/command-line.md) is an introduction. The
[configuration reference](../configuration.md#environment-of-the-command-line) lists the environment variables.

The exit status is 0 on success, 1 for a usage error or another local error, and 2 if the server returned an error or
the item was not found. A command whose statuses differ says so.
"""
# The name of an argument, a flag or a command starts in one of the first seven columns, and its text further right.
ITEM = re.compile(r"^ {2,6}(\S.*?)(?: {2,}|\n)((?:.*\n)??(?: {7,}.*\n|\n)*)(?= {2,6}\S|\Z)", re.MULTILINE)


class Command:
    """A command's help, split into its sections."""

    def __init__(self, words: list[str]) -> None:
        self.words = words
        self.name = " ".join(words)
        done = harness.run_strongroom(*words, "-help" if words else "-help-all", env=harness.clean_env("/nonexistent"))
        assert done.returncode == 0, done
        text = re.sub(r"\nUse -help-all .*\n", "", done.stdout)
        self.about, rest = text.split("\n\nUsage: ")
        self.usage, *parts = re.split(r"\n\n([A-Z][\w -]*):\n", rest)
        self.sections = dict(zip(parts[::2], parts[1::2], strict=True))

    def items(self, title: str) -> list[tuple[str, str]]:
        section = self.sections.get(title, "").rstrip("\n") + "\n"
        found = ITEM.findall(section)
        assert len(found) == len(re.findall(r"(?m)^ {0,6}\S", section)), f"cannot read {title} of `{self.name}`"
        return [(name, text) for name, text in found if name != "-h, -help"]

    def descendants(self) -> Iterator["Command"]:
        for name, _ in self.items("Commands"):
            command = Command([*self.words, name])
            yield command
            yield from command.descendants()

    def table(self, title: str, head: str) -> str:
        rows = ([markdown.code(name), _description(text)] for name, text in self.items(title))
        return markdown.table([head, "Description"], rows)

    def commands(self) -> str:
        rows = []
        for name, text in self.items("Commands"):
            full = " ".join([*self.words, name])
            rows.append([f"[`{full}`]({_page_of(full)}.md{markdown.anchor(full)})", markdown.sentence(text)])
        return markdown.table(["Command", "Description"], rows)

    def section(self) -> str:
        flags = [title for title in self.sections if title not in ("Commands", "Arguments", "Examples")]
        examples = self.sections.get("Examples") if "Commands" not in self.sections else None
        return markdown.join(
            f"## `{self.name}`",
            *map(_paragraph, self.about.split("\n\n")),
            _block(re.sub(r"\n +", "\n", self.usage)),
            self.commands(),
            self.table("Arguments", "Argument"),
            *(self.table(title, "Flag" if title == "Options" else title) for title in flags),
            markdown.join("Examples:", _block(examples)) if examples else "",
        )


def pages() -> dict[str, str]:
    root = Command([])
    commands = list(root.descendants())
    flags = root.table("Global options", "Flag")
    index = markdown.page(
        SOURCE, "Command line", INTRODUCTION, "## Commands", root.commands(), "## Global flags", flags
    )
    written = {"reference/cli/README.md": index}
    for name, (title, _) in PAGES.items():
        sections = (command.section() for command in commands if _page_of(command.name) == name)
        lead = "These commands also take the [global flags](README.md#global-flags)."
        written[f"reference/cli/{name}.md"] = markdown.page(SOURCE, f"{title} commands", lead, *sections)
    return written


def _page_of(command: str) -> str:
    starts = [(start, name) for name, (_, listed) in PAGES.items() for start in listed.split(", ")]
    found = [(len(start), name) for start, name in starts if re.match(rf"{start}\b", command)]
    assert found, f"add `{command}` to a page in {__file__}"
    return max(found)[1]


def _description(text: str) -> str:
    """Turns the notes in brackets that follow a flag's help into sentences."""
    text = " ".join(text.split())
    note = re.compile(r" ?\[(?:(default|alias|aliases|possible values): ([^\]]*)|([A-Z]+_[A-Z_]+))\]")
    notes = [
        f"{(kind or 'environment variable').capitalize()}: {markdown.codes((values or variable).split(', '))}."
        for kind, values, variable in note.findall(text)
    ]
    return " ".join([markdown.sentence(note.sub("", text)), *notes]).strip()


def _paragraph(text: str) -> str:
    return _block(text) if re.search(r"(?m)^( |- )", text) else markdown.sentence(text)


def _block(text: str) -> str:
    return f"```text\n{textwrap.dedent(text).rstrip()}\n```"
