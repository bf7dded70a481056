"""Lets a run continue an earlier one: `--save-ran` lists the finished tests, and `--already-ran` leaves them out."""

from pathlib import Path

import pytest
from hypothesis.internal.conjecture.engine import ConjectureRunner

from support.common.environment import FEW_EXAMPLES
from support.suite.selection import deselect


def already_ran(config: pytest.Config) -> set[str]:
    file = config.option.already_ran
    return set(Path(file).read_text().splitlines()) if file else set()


class ShortenedTests:
    """Flags the report of a property test that got only some of its examples.

    The marker `hypothesis` would miss a test that calls a property or a state machine.
    """

    def __init__(self) -> None:
        self._drew_examples = False

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_call(self):
        run = ConjectureRunner.run

        def observed_run(runner: ConjectureRunner) -> None:
            self._drew_examples = True
            run(runner)

        self._drew_examples = False
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(ConjectureRunner, "run", observed_run)
            return (yield)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self):
        report = yield
        report.is_shortened = FEW_EXAMPLES and self._drew_examples
        return report


class FinishedTests:
    """Writes the IDs of the tests that ran in full, in this run or an earlier one."""

    def __init__(self, file: Path, earlier: set[str]) -> None:
        self._file = file
        self._names = sorted(earlier)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.when == "call" and not report.skipped and not report.is_shortened:
            self._names.append(report.nodeid)

    def pytest_sessionfinish(self) -> None:
        self._file.write_text("\n".join(self._names))


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--save-ran", metavar="FILE", help="list the tests that ran with all their examples")
    parser.addoption("--already-ran", metavar="FILE", help="leave out the listed tests, and require all others")


def pytest_configure(config: pytest.Config) -> None:
    if config.option.save_ran:
        config.pluginmanager.register(ShortenedTests())
        if not hasattr(config, "workerinput"):
            config.pluginmanager.register(FinishedTests(Path(config.option.save_ran), already_ran(config)))


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if names := already_ran(config):
        deselect(config, items, lambda item: item.nodeid in names)
