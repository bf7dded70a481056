"""Fails a run unless each collected test ran exactly once. Outside CI, a test may be skipped with a reason."""

from collections import Counter

import pytest

from support.common.environment import CI

MAX_LISTED = 50


class CompletenessCheck:
    """Compares the tests that the workers collected with those that they reported."""

    def __init__(self) -> None:
        self.collected: set[str] = set()
        self.skipped: set[str] = set()
        self.runs: Counter[str] = Counter()

    def problems(self) -> list[str]:
        excused = set() if CI else self.skipped
        not_run = (self.collected | self.skipped) - self.runs.keys() - excused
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
        terminalreporter.write_line(f"Ran {len(self.runs)} of {len(self.collected)} collected tests")


def pytest_configure(config: pytest.Config) -> None:
    option = config.option
    only_lists = option.collectonly or option.setuponly or option.showfixtures or option.show_fixtures_per_test
    if not only_lists and not hasattr(config, "workerinput"):
        config.pluginmanager.register(CompletenessCheck())
