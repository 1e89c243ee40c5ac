"""Adapts pytest to the end-to-end tests: selection by name, a range of ports for each worker, and strict skips."""

import os
from collections.abc import Generator

import pytest

import harness
import slow


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--quick", action="store_true", help="Leave out the tests that slow.txt lists.")
    parser.addoption("--word", action="append", default=[], help="Run the tests whose name contains this word.")


def pytest_configure() -> None:
    if worker := os.environ.get("PYTEST_XDIST_WORKER"):
        harness.share_ports(int(worker.removeprefix("gw")), int(os.environ["PYTEST_XDIST_WORKER_COUNT"]))


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    words = config.getoption("word") or [""]
    rules = slow.rules() if config.getoption("quick") else []
    names = {item: slow.name(item.path.stem, item.name) for item in items}
    # A test's full name selects that test alone, even if other names contain it.
    parts = set(words) - set(names.values())

    def is_selected(item: pytest.Item) -> bool:
        name = names[item]
        return (name in words or any(part in name for part in parts)) and not slow.is_slow(name, rules)

    items[:] = filter(is_selected, items)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Function) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Adds the servers' logs to a failure, and fails a test that CI skips although the machine could run it."""
    report = yield
    if report.failed and report.when == "call" and hasattr(item.instance, "logs_on_failure"):
        report.sections += item.instance.logs_on_failure()
    if report.skipped and os.environ.get("CI") == "true" and harness.UNABLE not in str(report.longrepr):
        report.outcome, report.longrepr = "failed", f"A test must not be skipped when CI=true: {report.longrepr}"
    return report


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Prints the line that `tests/run` counts. A test with several failed subtests counts once."""
    stats = terminalreporter.stats
    failed = {report.nodeid for kind in ("failed", "error") for report in stats.get(kind, [])}
    passed = {report.nodeid for report in stats.get("passed", [])} - failed
    terminalreporter.write_line(f"e2e: {len(passed)} passed, {len(failed)} failed")
