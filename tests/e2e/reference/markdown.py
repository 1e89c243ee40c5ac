"""Writes Markdown that renders alike in mdBook and in a repository browser."""

import re
from collections.abc import Iterable, Sequence


def page(source: str, title: str, *parts: str) -> str:
    """Returns a generated page. Empty parts are left out."""
    notice = f"<!-- Generated from {source} by tests/e2e/test_reference.py. Do not edit. -->"
    return join(notice, f"# {title}", *parts) + "\n"


def join(*parts: str) -> str:
    return "\n\n".join(part.strip("\n") for part in parts if part)


def text(plain: str) -> str:
    """Returns help text on one line. Backticks mark code, and all other characters stand for themselves."""
    pieces = re.split(r"(`[^`]+`)", " ".join(plain.split()))
    # An underscore between two letters or digits never starts emphasis.
    special = r"[\\`*<>\[\]~$]|&(?=#?\w+;)|(?<![^\W_])_|_(?![^\W_])"
    return "".join(piece if odd % 2 else re.sub(special, r"\\\g<0>", piece) for odd, piece in enumerate(pieces))


def sentence(plain: str) -> str:
    """Returns `text(plain)` with a capital letter and a full stop."""
    written = text(plain)
    return written and written[0].upper() + written[1:] + ("" if written.endswith((".", ":")) else ".")


def code(plain: str) -> str:
    return f"`` {plain} ``" if "`" in plain else f"`{plain}`"


def codes(words: Iterable[str]) -> str:
    return ", ".join(map(code, words))


def table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """Returns a table of Markdown cells without its empty columns, or nothing if there are no rows."""
    rows = list(rows)
    used = [column for column in range(len(head)) if any(row[column] for row in rows)]
    lines = [
        "| " + " | ".join(row[column].replace("|", "\\|") for column in used) + " |"
        for row in (head, ["---"] * len(head), *rows)
    ]
    return "\n".join(lines) if rows else ""


def anchor(heading: str) -> str:
    """Returns the fragment that links to a heading."""
    return "#" + re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")
