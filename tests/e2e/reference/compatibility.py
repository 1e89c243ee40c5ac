"""Generates the compatibility page from `tests/parity.tsv` and the list of absent features beside it."""

import collections
import fnmatch
from typing import NamedTuple

import harness
from reference import markdown

INTRODUCTION = """
Strongroom speaks the HTTP API of Vault 2.0.1 and reads its configuration files, so Vault's command line, Terraform
provider and client libraries work with it. This page names what is absent or refused. The
[API reference](../reference/api/README.md) lists what is there, and the
[configuration reference](../reference/configuration.md) has the refused keys of the server's configuration.
`operator migrate plan` reports which of these gaps [affect your own Vault](README.md).

- A request for an absent feature gets status 404 or a message that says so.
- A **refused** field gets status 400 and a message that names it. A value that asks for what the server does anyway,
  such as a default that Terraform sends, is accepted.
- A field that Vault does not know either causes a warning, as in Vault.
"""

METHOD = """
The tests go through every route and request field of Vault's OpenAPI document for the engines and auth methods that
Strongroom has, and through the further routes of OpenBao 2.7.2 and Vault Enterprise. They send the same requests to
Strongroom and to Vault or OpenBao, and compare the answers. `tests/parity.tsv` has the result for each route and field,
and `tests/e2e/differences*.txt` list each answer that differs, with its reason.
"""

BEHAVIOR = """
Where Vault's answer is unsafe, Strongroom is deliberately stricter. The page of each engine and auth method, and the
page on [policies](../concepts/policies.md), describe their own differences. These apply everywhere:

- JSON numbers keep all their digits. In exchange, the key `$serde_json::private::Number` is refused with status 400,
  also in a secret.
- A mount's `allowed_response_headers` is stored and shown, but the built-in engines do not need it. Of
  `passthrough_request_headers`, only `If-Modified-Since` on a [PKI](../secrets/pki.md) mount has an effect.

These routes differ from what Vault's OpenAPI document says about them:
"""


class Row(NamedTuple):
    """A line of `parity.tsv`, which is about a route if it names no field."""

    path: str
    method: str
    field: str
    state: str
    why: str = ""

    def matches(self, pattern: str) -> bool:
        return any(fnmatch.fnmatchcase(name, pattern) for name in (self.path, f"{self.method}:{self.path}"))


class Absent(NamedTuple):
    """A line of `absent.tsv`."""

    section: str
    feature: str
    product: str
    names: str = ""
    note: str = ""

    def covers(self, route: Row) -> bool:
        return any(route.matches(name) for name in self.names.split())


def read_table(name: str) -> list[list[str]]:
    lines = (harness.ROOT / "tests" / name).read_text().splitlines()
    return [line.split("\t") for line in lines if not line.startswith("#")]


def absent_features() -> list[Absent]:
    return [Absent(*line) for line in read_table("parity/absent.tsv")]


def pages() -> dict[str, str]:
    rows, features = [Row(*line) for line in read_table("parity.tsv")], absent_features()
    _check_paths(rows, features)
    differing = [row for row in rows if row.state == "differs" and not any(one.covers(row) for one in features)]
    routes = ([markdown.code(f"{row.method} {row.path[1:]}"), markdown.sentence(row.why)] for row in differing)
    page = markdown.page(
        "tests/parity.tsv and tests/parity/absent.tsv",
        "Compatibility with Vault",
        INTRODUCTION,
        "## Absent features",
        'The column "Found in" says whether Vault\'s free edition, Vault Enterprise or only OpenBao has the feature.',
        *(_absent(section, features) for section in dict.fromkeys(one.section for one in features)),
        "## Refused fields",
        "Paths begin with the default mount path. The routes work without these fields.",
        _fields(rows, "refused"),
        "## Fields without effect",
        "Any value is accepted for these fields, because none could change a result.",
        _fields(rows, "hint"),
        "## Other differences",
        BEHAVIOR,
        markdown.table(["Route", "Behavior"], routes),
        "## How compatibility is measured",
        METHOD,
        _counts(rows),
    )
    return {"migration/compatibility.md": page}


def _check_paths(rows: list[Row], features: list[Absent]) -> None:
    unnamed = [row.path for row in rows if row.state == "absent" and not any(one.covers(row) for one in features)]
    assert not unnamed, f"add the features of these absent routes to tests/parity/absent.tsv: {unnamed}"
    lacking = [row for row in rows if row.state in ("absent", "differs")]
    patterns = [name for one in features for name in one.names.split() if "/" in name]
    stale = [pattern for pattern in patterns if not any(row.matches(pattern) for row in lacking)]
    assert not stale, f"these paths of tests/parity/absent.tsv are no longer absent: {stale}"


def _absent(section: str, features: list[Absent]) -> str:
    rows = (
        [one.feature, one.product, markdown.codes(map(_shown, one.names.split())), one.note]
        for one in features
        if one.section == section
    )
    return markdown.join(f"### {section}", markdown.table(["Feature", "Found in", "Name or path", "Note"], rows))


def _shown(name: str) -> str:
    return name.removeprefix("/").replace(":/", " ")


def _fields(rows: list[Row], state: str) -> str:
    """Returns a table with one row for the fields that share a reason."""
    groups = collections.defaultdict(list)
    for row in rows:
        if row.state == state:
            groups[row.why].append(row)
    cells = (
        [markdown.codes(sorted({row.field for row in group})), _paths(group), markdown.sentence(why)]
        for why, group in groups.items()
    )
    return markdown.table(["Fields", "Paths", "Reason"], cells)


def _paths(group: list[Row]) -> str:
    """Names the paths, except those that only add parameters to another."""
    paths = sorted({row.path[1:] for row in group})
    return markdown.codes(path for path in paths if not any(path.startswith(other + "/{") for other in paths))


def _counts(rows: list[Row]) -> str:
    titles = {
        "compared with Vault": "Routes whose answers are compared with Vault's",
        "compared with OpenBao": "Routes that are compared only with OpenBao's",
        "not compared": "Routes for which neither has a successful answer to compare with",
        "differs": "Routes that differ",
        "absent": "Routes that are absent",
        "implemented": "Fields that are honored, on the routes that exist",
        "refused": "Fields that are refused",
        "hint": "Fields without effect",
    }
    counts = collections.Counter(row.state for row in rows)
    assert counts.keys() <= titles.keys(), f"new states in tests/parity.tsv: {counts.keys() - titles.keys()}"
    return markdown.table(["Result", "Count"], ([title, f"{counts[state]:,}"] for state, title in titles.items()))
