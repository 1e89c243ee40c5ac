"""Generates the API reference from the OpenAPI document of a server that has every engine and auth method mounted."""

import dataclasses
import json
import re
from typing import Any, NamedTuple

import harness
from reference import markdown

Json = dict[str, Any]
SOURCE = "the server's OpenAPI document"


class Area(NamedTuple):
    """A page. A route is on the last page whose pattern matches the beginning of its path."""

    name: str
    title: str
    pattern: str
    guide: str


SYSTEM = [
    Area("sys", "Status and tools", "sys/", "operations/monitoring"),
    Area("sys-seal", "Seal and keys", "sys/(init|(un)?seal|rekey|rotate|generate-root|key-status)", "concepts/seal"),
    Area("sys-mounts", "Mounts and plugins", "sys/(auth|mounts|remount|plugins)", "secrets/README"),
    Area("sys-policies", "Policies", "sys/(polic|capabilities|locked-users)", "concepts/policies"),
    Area("sys-leases", "Leases", "sys/(leases|renew|revoke)", "concepts/leases"),
    Area("sys-namespaces", "Namespaces", "sys/(namespaces|config/group-policy)", "concepts/namespaces"),
    Area("sys-wrapping", "Response wrapping", "sys/wrapping", "concepts/response-wrapping"),
    Area("sys-quotas", "Quotas", "sys/quotas", "concepts/quotas"),
    Area("sys-audit", "Audit", "sys/(config/)?audit", "operations/audit"),
    Area("sys-cluster", "Cluster", "sys/(storage|cluster|ha-|leader|step-down|replication)", "operations/membership"),
    Area("sys-snapshots", "Snapshots", "sys/(storage/raft/snapshot|external-effects)", "operations/backup"),
    Area("sys-events", "Events and webhooks", "sys/(events|webhooks)", "applications/events"),
    Area("identity", "Entities and groups", "identity/", "concepts/identity"),
    Area("identity-mfa", "Login MFA", "(identity|sys)/mfa", "auth/login-mfa"),
    Area("identity-oidc", "OIDC provider", "identity/oidc", "auth/oidc-provider"),
]
ENGINES = [
    Area("kv", "KV version 2", "(secret|sys/kv)/", "secrets/kv"),
    Area("kv-v1", "KV version 1", "kv/", "secrets/kv"),
    Area("cubbyhole", "Cubbyhole", "cubbyhole/", "secrets/cubbyhole"),
    Area("transit", "Transit", "transit/", "secrets/transit"),
    Area("pki", "PKI roles and certificates", "pki/", "secrets/pki"),
    Area(
        "pki-issuers",
        "PKI issuers and keys",
        r"pki/(?!issuer/[^/]+/(issue|sign|sign-verbatim)(/|$))"
        r"(ca\b|ca_chain|issuer|key|root|intermediate|config/(ca|issuers|keys|urls))",
        "secrets/pki-issuers",
    ),
    Area("pki-revocation", "PKI revocation and tidy", "pki/.*(crl|ocsp|revo|tidy)", "secrets/pki-revocation"),
    Area("pki-acme", "PKI ACME server", "pki/(.*acme|eab)", "secrets/acme"),
    Area("database", "Database", "database/", "secrets/databases"),
    Area("ssh", "SSH", "ssh/", "secrets/ssh"),
    Area("totp", "TOTP", "totp/", "secrets/totp"),
    Area("ldap", "LDAP secrets", "ldap/", "secrets/ldap"),
    Area("kubernetes", "Kubernetes secrets", "kubernetes/", "secrets/kubernetes"),
    Area("rabbitmq", "RabbitMQ", "rabbitmq/", "secrets/rabbitmq"),
    Area("aws", "AWS secrets", "aws/", "secrets/aws"),
    Area("azure", "Azure secrets", "azure/", "secrets/azure"),
    Area("gcp", "Google Cloud secrets", "gcp/", "secrets/gcp"),
]
AUTH_METHODS = [
    Area(f"auth-{kind}", f"{title} auth", f"auth/{kind}/", f"auth/{kind}")
    for kind, title in {
        "token": "Token",
        "userpass": "Userpass",
        "approle": "AppRole",
        "jwt": "JWT and OIDC",
        "kubernetes": "Kubernetes",
        "cert": "TLS certificate",
        "ldap": "LDAP",
        "github": "GitHub",
        "okta": "Okta",
        "radius": "RADIUS",
        "aws": "AWS",
        "azure": "Azure",
        "gcp": "Google Cloud",
    }.items()
]
CHAPTERS = {"System and identity": SYSTEM, "Secrets engines": ENGINES, "Auth methods": AUTH_METHODS}
# These types have the routes of `jwt` and `ldap`.
ALIASES = {("auth", "oidc"), ("secret", "openldap")}
NOTES = {
    "x-vault-unauthenticated": "It can be called without a token.",
    "x-vault-sudo": "It needs the `sudo` capability.",
    "x-vault-createSupported": "A write needs `create` for a new item, and `update` for an existing one.",
}

INTRODUCTION = """
All paths are below `/v1/`, and a request carries its token in the `X-Vault-Token` header. Engines and auth methods
are shown at their default mount paths, and KV version 2 at `secret/`. The auth method `oidc` has the routes of `jwt`,
and the engine `openldap` those of `ldap`. [Compatibility](../../migration/compatibility.md) names the routes and
fields of Vault that are absent.

| Method | Command | Parameters |
|---|---|---|
| `GET` | `strongroom read` | In the query |
| `LIST`, or `GET` with `list=true` | `strongroom list` | In the query |
| `SCAN`, or `GET` with `scan=true` | `strongroom scan` | In the query |
| `POST` or `PUT` | `strongroom write` | In a JSON body |
| `PATCH` | `strongroom patch` | In a body of type `application/merge-patch+json` |
| `DELETE` | `strongroom delete` | In the query |

Types are converted as in Vault: a number or a boolean may be sent as a string, and a list as a comma-separated string.
A duration is a number of seconds or a string such as `1h30m`. Where the type is `any`, the description gives the form.

A running server has the same information. `strongroom path-help PATH` shows one route, and
`sys/internal/specs/openapi` returns an OpenAPI 3.0 document of the mounts that the token can see.
"""


@dataclasses.dataclass
class Parameter:
    name: str
    type: str
    description: str
    methods: list[str] = dataclasses.field(default_factory=list, compare=False)


class Route:
    def __init__(self, path: str, item: Json, schemas: Json, server: harness.Server) -> None:
        self.path = path
        self.item = item
        self.methods: list[str] = []
        self.parameters: list[Parameter] = []
        for verb in ("get", "head", "post", "patch", "delete"):
            if verb in item:
                self._add_operation(verb.upper(), item[verb], schemas)
        if "LIST" in self.methods:
            self._add_from_help(server)

    def _add_operation(self, method: str, operation: Json, schemas: Json) -> None:
        query = {one["name"]: one for one in operation.get("parameters", [])}
        listing = query.pop("list", None)
        if listing and listing.get("required"):
            method = "LIST"
        self.methods += [method, "LIST"] if listing and method != "LIST" else [method]
        for name, one in query.items():
            self._add(method, _parameter(name, one["schema"] | {"description": one["description"]}))
        for content in operation.get("requestBody", {}).get("content", {}).values():
            body = schemas[content["schema"]["$ref"].rpartition("/")[2]]
            for name, schema in body.get("properties", {}).items():
                self._add(method, _parameter(name, schema, body.get("required", [])))

    def _add_from_help(self, server: harness.Server) -> None:
        """Adds what OpenAPI cannot express: `SCAN`, and the parameters of a `LIST` on a path that has a `GET` too."""
        text = server.read(re.sub(r"\{\w+\}", "any", self.path) + "?help=1").json()["help"]
        if "scan (SCAN" in text:
            self.methods.append("SCAN")
        known = {one.name for one in self.parameters} | {one["name"] for one in self.item.get("parameters", [])}
        for name, kind, description in re.findall(r"(?m)^    (\w+) \((.+)\)\n((?:        .*\n)+)", text):
            if name not in known:
                kind = {"int": "integer", "bool": "boolean"}.get(kind, kind)
                self._add("LIST", Parameter(name, kind, markdown.text(description)))

    def _add(self, method: str, parameter: Parameter) -> None:
        if parameter not in self.parameters:
            self.parameters.append(parameter)
        self.parameters[self.parameters.index(parameter)].methods.append(method)

    def section(self, shown: dict[str, str]) -> str:
        """Returns the route's text. `shown` maps the long tables of the page to the first route that has each."""
        notes = [note for flag, note in NOTES.items() if self.item.get(flag)]
        about = " ".join([markdown.text(self.item["description"]), *notes])
        captures = [
            [markdown.code(f"{{{one['name']}}}"), "string", "", markdown.text(one["description"])]
            for one in self.item.get("parameters", [])
        ]
        is_plain = len(self.methods) == 1
        rows = [
            [markdown.code(one.name), one.type, "" if is_plain else ", ".join(one.methods), one.description]
            for one in self.parameters
        ]
        first = shown.setdefault(repr(rows), self.path) if len(rows) > 4 else self.path
        repeated = ""
        if first != self.path:
            rows, repeated = [], f"It takes the parameters of [`{first}`]({markdown.anchor(first)})."
        table = markdown.table(["Parameter", "Type", "Methods", "Description"], captures + rows)
        return markdown.join(f"## `{self.path}`", f"**{', '.join(self.methods)}.** {about}", table, repeated)


def pages(server: harness.Server) -> dict[str, str]:
    """Mounts everything on a new development server, and returns the pages by their path in `docs/`."""
    document = _document(server)
    areas = [area for chapter in CHAPTERS.values() for area in chapter]
    routes: dict[Area, list[Route]] = {area: [] for area in areas}
    for path, item in sorted(document["paths"].items()):
        matching = [area for area in areas if re.match(area.pattern, path[1:])]
        assert matching, f"add an area for {path} to {__file__}"
        routes[matching[-1]].append(Route(path[1:], item, document["components"]["schemas"], server))
    index = [
        markdown.join(f"## {title}", "\n".join(f"- [{area.title}]({area.name}.md)" for area in chapter))
        for title, chapter in CHAPTERS.items()
    ]
    written = {f"reference/api/{area.name}.md": _page(area, routes[area]) for area in areas}
    return written | {"reference/api/README.md": markdown.page(SOURCE, "HTTP API", INTRODUCTION, *index)}


def _document(server: harness.Server) -> Json:
    types = server.read("sys/internal/specs/openapi?mount=cubbyhole").json()["x-strongroom-mountTypes"]
    for table, kinds in types.items():
        for kind in (kind for kind in kinds if (table, kind) not in ALIASES):
            answer = server.write(f"sys/{'auth' if table == 'auth' else 'mounts'}/{kind}", {"type": kind})
            assert answer.status == 204, f"{kind}: {answer}"
    document = server.read("sys/internal/specs/openapi").json()
    # This route only tells clients of KV version 1 that their path is wrong.
    del document["paths"]["/secret/{path}"]
    return document


def _page(area: Area, routes: list[Route]) -> str:
    assert routes, f"no route matches {area.pattern}"
    lead = f"See [the guide](../../{area.guide}.md) for examples, and [HTTP API](README.md) for methods and types."
    shown: dict[str, str] = {}
    return markdown.page(SOURCE, f"{area.title} API", lead, *(route.section(shown) for route in routes))


def _parameter(name: str, schema: Json, required: list[str] | None = None) -> Parameter:
    assert schema.get("description", name) != name, f"the parameter {name} needs a doc comment"
    description = markdown.text(schema["description"])
    # A description that names a default knows better than the schema, where zero often stands for "not given".
    if schema.get("default") not in (None, "", [], {}) and "default" not in description.lower():
        description += f" The default is {markdown.code(json.dumps(schema['default']))}."
    if name in (required or []) and "required" not in description.lower():
        description += " Required."
    return Parameter(name, _type(schema), description)


def _type(schema: Json) -> str:
    if schema.get("format") == "duration":
        return "duration"
    if "anyOf" in schema:
        return " or ".join(dict.fromkeys(map(_type, schema["anyOf"])))
    return {"array": "list", "object": "map"}.get(schema.get("type"), schema.get("type", "any"))
