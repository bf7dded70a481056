"""Fails a run unless each collected test ran exactly once. Outside CI, a test may be skipped with a reason.

In a run that continues another one, deselected tests count too: together, the two must run the full collection.
"""

from collections import Counter

import pytest

from support.common.environment import CI
from support.suite.continuation import already_ran
from support.suite.selection import is_extended, is_long

MAX_LISTED = 50


class FullCollection:
    """Lists the tests before any is deselected, except the long and the extended ones."""

    def __init__(self) -> None:
        self.names: set[str] = set()

    def pytest_itemcollected(self, item: pytest.Item) -> None:
        if not is_long(item) and not is_extended(item):
            self.names.add(item.nodeid)

    def pytest_collection_finish(self, session: pytest.Session) -> None:
        if hasattr(session.config, "workeroutput"):
            session.config.workeroutput["full_collection"] = self.names

    @pytest.hookimpl(optionalhook=True)
    def pytest_testnodedown(self, node) -> None:
        output = getattr(node, "workeroutput", {})  # A crashed worker has none.
        self.names.update(output.get("full_collection", ()))


class CompletenessCheck:
    """Compares the tests that the workers collected with those that they reported."""

    def __init__(self, full: FullCollection, earlier: set[str]) -> None:
        self.full = full
        self.earlier = earlier
        self.collected: set[str] = set()
        self.skipped: set[str] = set()
        self.runs: Counter[str] = Counter()

    def problems(self) -> list[str]:
        excused = set() if CI else self.skipped
        required = self.collected | self.skipped | (self.full.names - self.earlier)
        not_run = required - self.runs.keys() - excused
        repeated = [name for name, count in self.runs.items() if count > 1]
        return [f"NOT RUN {name}" for name in sorted(not_run)] + [f"REPEATED {name}" for name in repeated]

    def pytest_collection_finish(self, session: pytest.Session) -> None:
        self.collected.update(item.nodeid for item in session.items)

    @pytest.hookimpl(optionalhook=True)
    def pytest_xdist_node_collection_finished(self, ids: list[str]) -> None:
        self.collected.update(ids)

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        if report.skipped:
            self.skipped.add(report.nodeid)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.skipped:
            self.skipped.add(report.nodeid)
        elif report.when == "call":
            self.runs[report.nodeid] += 1

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        if session.exitstatus == pytest.ExitCode.OK and self.problems():
            session.exitstatus = pytest.ExitCode.TESTS_FAILED

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter, exitstatus: int) -> None:
        # After a failure or an interruption, the list would bury the cause.
        if exitstatus == pytest.ExitCode.OK:
            for problem in self.problems()[:MAX_LISTED]:
                terminalreporter.write_line(problem, red=True)
        line = f"Ran {len(self.runs)} of {len(self.collected)} collected tests"
        if full := self.full.names:
            line += f"; with the earlier run, {len(full & (self.earlier | self.runs.keys()))} of all {len(full)}"
        terminalreporter.write_line(line)


def pytest_configure(config: pytest.Config) -> None:
    option = config.option
    full = FullCollection()
    if option.already_ran:
        config.pluginmanager.register(full)
    only_lists = option.collectonly or option.setuponly or option.showfixtures or option.show_fixtures_per_test
    if not only_lists and not hasattr(config, "workerinput"):
        config.pluginmanager.register(CompletenessCheck(full, already_ran(config)))
