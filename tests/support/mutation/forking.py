"""A pytest plugin that collects once, and then runs tests in a fork for each connection that `Collection` sends it."""

import builtins
import os
import re
import signal
import socket
import tempfile
import warnings
from dataclasses import dataclass, field
from itertools import pairwise
from multiprocessing.connection import Connection

import pytest

from support.mutation import switches
from support.suite.isolation import isolate, network_need


@dataclass
class Result:
    test: str
    outcome: str = "passed"
    """Or skipped, failed, hung or crashed."""
    seconds: float = 0.0
    reached: set[int] = field(default_factory=set)
    """The mutants whose code the test has run."""

    @property
    def is_failure(self) -> bool:
        return self.outcome not in ("passed", "skipped")


def _open_switches() -> None:
    exec(switches.OPEN_SWITCHES, {})  # noqa: S102 - as the product's modules do


def _reached(*, reset: bool) -> set[int]:
    numbers = {hit.start() for hit in re.finditer(bytes([switches.REACHED]), builtins._switches_)}
    for number in numbers if reset else ():
        builtins._switches_[number] = switches.OFF
    return numbers


class Forking:
    def __init__(self) -> None:
        _open_switches()
        self._reached_by_imports: dict[str, set[int]] = {}
        self._reached_by_fixtures: dict[str, set[int]] = {}
        self._reports: list[pytest.TestReport] = []
        self._connection: Connection | None = None

    @pytest.hookimpl(wrapper=True)
    def pytest_make_collect_report(self, collector: pytest.Collector):
        report = yield
        self._reached_by_imports.setdefault(collector.nodeid.partition("::")[0], set()).update(_reached(reset=True))
        return report

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self, session: pytest.Session) -> bool | None:
        if session.testsfailed:
            return None  # pytest reports the errors of the collection.
        items = {item.nodeid: item for item in session.items}
        signal.signal(signal.SIGCHLD, signal.SIG_IGN)
        with socket.socket(fileno=os.dup(0)) as control, open(os.devnull) as nothing:
            os.dup2(nothing.fileno(), 0)
            while descriptors := socket.recv_fds(control, 1, 1)[1]:
                os.set_inheritable(descriptors[0], False)
                # Libraries start idle threads when they are imported.
                with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
                    if os.fork() == 0:
                        break
                os.close(descriptors[0])
            else:
                os._exit(0)
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        os.setpgid(0, 0)
        if not network_need(session.config):
            isolate()  # Another fork may be running the same test, which can have a fixed port.
        self._connection = Connection(descriptors[0])
        self._connection.send(os.getpid())
        tests, tempfile.tempdir, variables = self._connection.recv()
        os.environ.update(variables)
        _open_switches()
        if tests is None:
            self._connection.send((list(items), self._reached_by_imports))
        else:
            self._run([items[test] for test in tests])
        return True

    def _run(self, items: list[pytest.Item]) -> None:
        """Send the result of each test, up to the first failure."""
        for item, following in pairwise([*items, None]):
            self._reports.clear()
            item.ihook.pytest_runtest_protocol(item=item, nextitem=following)
            outcome = min((each.outcome for each in self._reports), key=["failed", "skipped", "passed"].index)
            reached = _reached(reset=True).union(*(self._reached_by_fixtures.get(n, ()) for n in item.fixturenames))
            self._connection.send(Result(item.nodeid, outcome, sum(each.duration for each in self._reports), reached))
            if outcome == "failed":
                return

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self, fixturedef: pytest.FixtureDef):
        """Keep what a shared fixture runs, since it counts for every test that uses the fixture."""
        result = yield
        if fixturedef.scope != "function":
            self._reached_by_fixtures[fixturedef.argname] = _reached(reset=False)
        return result

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self._reports.append(report)

    @pytest.hookimpl(trylast=True)
    def pytest_sessionfinish(self) -> None:
        if self._connection:
            os._exit(0)  # The fixtures are torn down, and freeing the collection would take longer than most trials.


def pytest_configure(config: pytest.Config) -> None:
    config.pluginmanager.register(Forking())
