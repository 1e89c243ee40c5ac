"""Generates the metrics reference from the table in `names.rs`, with the labels that the code records."""

import dataclasses
import re

import harness
from reference import markdown

TABLE = "src/base/telemetry/names.rs"
TYPES = {"Counter": "counter", "Gauge": "gauge", "LookedUp": "gauge", "Histogram": "histogram", "Summary": "summary"}
# A metric is in the section that has the longest beginning of its Prometheus name.
SECTIONS = {
    "Node and seal": "build core_active core_leadership core_performance core_post core_pre core_seal core_step "
    "core_unseal external listener seal stalled",
    "Requests": "core_check core_fetch core_handle core_in_flight ha http quota request standby",
    "Raft and the cluster": "autopilot clock cluster failover raft removed",
    "Storage": "barrier raft_storage_entry raft_storage_get raft_storage_list raft_storage_transaction state storage",
    "Snapshots": "autosnapshots snapshot",
    "Tokens, policies and identity": "core_locked identity policy token",
    "Leases and engines": "core_mount database expire secret",
    "Audit, events and webhooks": "audit events webhook",
    "Process": "process runtime",
    "Agent and proxy": "agent",
}

INTRODUCTION = """
Every node serves its metrics at `sys/metrics?format=prometheus`, also while it is sealed.
[Monitoring](../operations/monitoring.md) explains how to scrape them and which ones to alert on.

The tables give Prometheus names with the default `metrics_prefix`. Without `format=prometheus`, the answer is JSON
with Vault's dotted names, such as `vault.core.unsealed`. In addition to the labels in the tables, a series has the
label `cluster` once the node knows its cluster's name, and `host` if `enable_hostname_label` is set.

A summary has `_sum`, `_count` and the quantiles of the last minute. Its times are in milliseconds, whereas the
histogram's are in seconds. Most counters and summaries appear only after their first event. Gauges that are
"counted periodically" need a scan of storage, which the active node runs every `usage_gauge_period` with at most a
tenth of one CPU.
"""

CONCLUSION = """
## Metrics for each mount and audit device

| Metric | Type | Meaning |
|---|---|---|
| `vault_route_OPERATION_MOUNT` | summary | Time to handle a request, as in `vault_route_read_secret_`. |
| `vault_audit_DEVICE_log_request` | summary | Time for this device to log a request. |
| `vault_audit_DEVICE_log_response` | summary | Time for this device to log a response. |
| `vault_audit_DEVICE_log_request_failure` | counter | Requests that this device could not log. |
| `vault_audit_DEVICE_log_response_failure` | counter | Responses that this device could not log. |

`MOUNT` and `DEVICE` are paths whose slashes, including the last, become underscores. Only the first 500 pairs of
operation and mount get a `route` metric. In `vault_token_creation` and
`vault_secret_lease_creation`, mounts after the first 100 share the label value `*`.

## Metrics of Vault that are absent

| Metric of Vault | Reason, or what to use instead |
|---|---|
| Those of Go's runtime, BoltDB, licenses, replication and rollbacks | Strongroom does not have these parts. |
| `cache.*`, `raft.barrier`, `ha.rpc.client.echo` | Strongroom does not have these parts either. |
| `raft-storage.put`, `raft-storage.delete` | A request's writes are one log entry: use `raft-storage.transaction`. |
| `raft.fsm.applyBatch` | Each entry is applied by itself: use `raft.fsm.apply`. |
| `expire.fetch-lease-times-by-token` | A token's record holds its times: use `token.lookup`. |
| `expire.revoke-force` | A forced revocation counts in `expire.revoke-prefix`. |
| The timings under `identity.*` | They are part of `core.handle_request` and `route.*`. |
| The size of the mount tables in bytes | `core.mount_table.num_entries` counts the mounts. |
| `raft.leader.oldestLogAge`, `raft.commitNumLogs`, `raft.compactLogs` | They describe Vault's Raft library. |
| `raft.snapshot.*`, `raft.fsm.enqueue`, `raft.thread.*.saturation` | They describe Vault's Raft library too. |
"""
# The names that the first table of the conclusion describes.
PER_MOUNT = re.compile(r"vault_(route_\w+|audit_\w+_log_(request|response)(_failure)?)")


@dataclasses.dataclass
class Metric:
    name: str
    type: str
    meaning: str
    labels: set[str]

    @property
    def bare_name(self) -> str:
        return re.sub(r"\W", "_", self.name)

    @property
    def prometheus_name(self) -> str:
        return self.bare_name if self.name.startswith("process_") else f"vault_{self.bare_name}"

    @property
    def section(self) -> str:
        found = [
            (len(start), title)
            for title, starts in SECTIONS.items()
            for start in starts.split()
            if self.bare_name.startswith(start)
        ]
        assert found, f"add {self.bare_name} to a section in {__file__}"
        return max(found)[1]


def pages() -> dict[str, str]:
    metrics = sorted(declared(), key=lambda metric: metric.prometheus_name)
    sections = []
    for title in SECTIONS:
        rows = (
            [markdown.code(one.prometheus_name), one.type, markdown.codes(sorted(one.labels)), one.meaning]
            for one in metrics
            if one.section == title
        )
        sections += [f"## {title}", markdown.table(["Metric", "Type", "Labels", "Meaning"], rows)]
    return {"reference/metrics.md": markdown.page(TABLE, "Metrics", INTRODUCTION, *sections, CONCLUSION)}


def declared() -> list[Metric]:
    """Returns the metrics of the table. It fails if one has no description, or if the code records another."""
    source = re.sub(r"\\\n\s*", "", (harness.ROOT / TABLE).read_text())
    rows = re.findall(r'\bof\(\s*Kind::(\w+),\s*"([^"]+)",\s*"([^"]+)",?\s*\)', source)
    assert len(rows) == source.count("Kind::"), f"{TABLE}: a metric has no description, or is written in a new way"
    labels = recorded_labels()
    missing = labels.keys() - {name for _, name, _ in rows}
    assert not missing, f"describe {sorted(missing)} in {TABLE}"
    return [Metric(name, TYPES[kind], markdown.text(about), labels.get(name, set())) for kind, name, about in rows]


def recorded_labels() -> dict[str, set[str]]:
    """Returns the labels of each metric that the code records under a literal or a constant of the same file."""
    labels: dict[str, set[str]] = {}
    for path in (harness.ROOT / "src").rglob("*.rs"):
        if path.stem == "tests" or "tests" in path.relative_to(harness.ROOT).parts:
            continue
        source = path.read_text()
        constants = dict(re.findall(r'const (\w+): &str = ("[^"]*");', source))
        for call in re.finditer(r"\b(?:counter!|gauge!|histogram!|Summary::new|Tally::new)\(\s*", source):
            arguments = _until_closed(source, call.end())
            arguments = re.sub(r"\b[A-Z_]+\b", lambda word, known=constants: known.get(word[0], word[0]), arguments)
            if name := re.match(r'"([^"]+)"', arguments):
                label = r'"(\w+)"(?=[,\]])' if call[0].startswith("Tally") else r'"(\w+)" =>'
                labels.setdefault(name[1], set()).update(re.findall(label, arguments[name.end() :]))
    return labels


def _until_closed(source: str, start: int) -> str:
    depth = 1
    for bracket in re.compile(r"[()]").finditer(source, start):
        depth += 1 if bracket[0] == "(" else -1
        if depth == 0:
            return source[start : bracket.start()]
    raise AssertionError(f"a parenthesis is not closed: {source[start : start + 80]}")
