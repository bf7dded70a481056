"""A pytest plugin that runs the tests in `wanted.json`, and logs the code and the files that they use."""

import builtins
import json
import os
import re
import sys
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from support.changes.byte_code import MAX_PROBES, PREFIX_VARIABLE, PRELUDE, RUN_VARIABLE
from support.suite.file_times import file_of

UNKNOWN_CODE = "unknown code"
"""Logged like a file, for a subprocess whose environment leaves out the probes."""


@dataclass
class FileLog:
    """What the tests of one file did."""

    path: str = ""
    probes: list[int] = field(default_factory=list)
    read: list[str] = field(default_factory=list)
    tests: dict[str, tuple[float, list[int]]] = field(default_factory=dict)
    """The seconds and the probes of each test."""
    has_passed: bool = True


class Recorder:
    def __init__(self, directory: Path, root: Path) -> None:
        exec(PRELUDE, {})  # noqa: S102 - as the product's modules do
        self._output = directory / f"{os.getpid()}.jsonl"
        self._root = f"{root}{os.sep}"
        self._logs: defaultdict[str, FileLog] = defaultdict(FileLog)
        self._read: set[str] = set()
        self._imported: dict[str, list[int]] = {}
        """The probes that each file has run while it was imported."""
        self._shared_fixtures: dict[str, tuple[list[int], set[str]]] = {}
        self._seconds = 0.0
        self._left: Counter[str] = Counter()
        sys.addaudithook(self._audit)

    def _audit(self, event: str, arguments: tuple) -> None:
        if event == "open" and str(arguments[0]).endswith((".py", ".md")):
            self._read.add(os.path.abspath(arguments[0]).removeprefix(self._root))
        elif event == "subprocess.Popen" and PREFIX_VARIABLE not in (arguments[3] or os.environ):
            self._read.add(UNKNOWN_CODE)

    def _drain(self, file: str) -> list[int]:
        """Add what has happened since the last call to the log of a file, and return the probes."""
        probes = _hits()
        builtins._hits_[:] = bytes(MAX_PROBES)
        self._add(file, probes, self._read)
        self._read = set()
        return probes

    def _add(self, file: str, probes: list[int], read: set[str]) -> None:
        log = self._logs[file]
        log.probes = list({*log.probes, *probes})
        log.read = list({*log.read, *read})

    def _write(self, file: str) -> None:
        with self._output.open("a") as output:
            print(json.dumps(vars(self._logs.pop(file)) | {"path": file}), file=output)

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        if (file := file_of(report.nodeid)).endswith(".py"):
            self._imported[file] = self._drain(file) + self._imported.get(file, [])
            self._logs[file].has_passed &= report.passed

    def pytest_collection_finish(self, session: pytest.Session) -> None:
        self._left.update(file_of(item.nodeid) for item in session.items)
        for file in self._logs.keys() - self._left.keys():
            self._write(file)

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self, fixturedef: pytest.FixtureDef):
        """Keep what a shared fixture runs, since it counts for every test that uses the fixture."""
        result = yield
        if fixturedef.scope != "function":
            self._shared_fixtures[fixturedef.argname] = _hits(), set(self._read)
        return result

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self._seconds += report.duration
        self._logs[file_of(report.nodeid)].has_passed &= report.passed

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item):
        self._seconds = 0.0
        result = yield
        file = file_of(item.nodeid)
        probes = {*self._drain(file), *self._imported.get(file, ())}
        for name in self._shared_fixtures.keys() & item.fixturenames:
            self._add(file, *self._shared_fixtures[name])
            probes.update(self._shared_fixtures[name][0])
        self._logs[file].tests[item.nodeid] = self._seconds, list(probes)
        self._left[file] -= 1
        if not self._left[file]:
            self._write(file)
        return result


def _hits() -> list[int]:
    return [hit.start() for hit in re.finditer(b"\1", builtins._hits_)]


class Selector:
    """Selects whole files, or single tests in the given order."""

    def __init__(self, wanted: list[str]) -> None:
        self._files = set(map(file_of, wanted))
        self._order = {name: position for position, name in enumerate(wanted) if "::" in name}

    def pytest_ignore_collect(self, collection_path: Path, config: pytest.Config) -> bool | None:
        if not collection_path.match("test_*.py"):
            return None
        return None if collection_path.relative_to(config.rootpath).as_posix() in self._files else True

    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        if self._order:
            wanted = [item for item in items if item.nodeid in self._order]
            items[:] = sorted(wanted, key=lambda item: self._order[item.nodeid])


def pytest_configure(config: pytest.Config) -> None:
    directory = Path(os.environ[RUN_VARIABLE])
    config.pluginmanager.register(Selector(json.loads((directory / "wanted.json").read_text())))
    if hasattr(config, "workerinput") or not config.getoption("numprocesses", None):
        config.pluginmanager.register(Recorder(directory, config.rootpath))
