"""Measures the elapsed and CPU time of each test file, including the servers and JVMs that it starts."""

import json
from collections import Counter, defaultdict
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import psutil
import pytest

DURATIONS = Path(__file__).with_name("durations.json")
"""The elapsed seconds of each directory in the quick tier, by which the workers share it."""
SHARED_DIRECTORIES = {
    "tests/integration/": "tests/integration",
    "tests/compat/": "tests/integration",
    "tests/unit/spark/": "tests/unit/spark",
}
"""Path prefixes that count as one directory, because each worker takes seconds to start servers or to import Spark."""


@dataclass
class FileTime:
    tests: int = 0
    elapsed: float = 0.0
    cpu: float = 0.0


def file_of(nodeid: str) -> str:
    return nodeid.partition("::")[0]


def directory_of(file: str) -> str:
    """Return the directory with whose files a quick test shares a worker."""
    shared = (directory for prefix, directory in SHARED_DIRECTORIES.items() if file.startswith(prefix))
    return next(shared, file.rpartition("/")[0])


def process_tree_cpu() -> float:
    """Return the CPU seconds of this process and its descendants, both running and ended."""
    own = psutil.Process()
    total = 0.0
    for process in [own, *own.children(recursive=True)]:
        with suppress(psutil.Error):
            times = process.cpu_times()
            total += times.user + times.system + times.children_user + times.children_system
    return total


class CpuMeter:
    """Attaches the CPU time of a file to the report of its last test, which carries it from the worker."""

    def __init__(self) -> None:
        self._counted = 0.0
        self._file_ends = False

    def pytest_collection_finish(self) -> None:
        self._counted = process_tree_cpu()

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_protocol(self, item: pytest.Item, nextitem: pytest.Item | None) -> None:
        self._file_ends = nextitem is None or nextitem.path != item.path

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self):
        report = yield
        if report.when == "teardown" and self._file_ends:
            total = process_tree_cpu()
            # The total falls when a process outlives its parent.
            report.cpu_seconds = max(0.0, total - self._counted)
            self._counted = total
        return report


class FileTimesReport:
    """Sums the reports by file."""

    def __init__(self) -> None:
        self.files: defaultdict[str, FileTime] = defaultdict(FileTime)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        file = self.files[file_of(report.nodeid)]
        file.tests += report.when == "setup"
        file.elapsed += report.duration
        file.cpu += getattr(report, "cpu_seconds", 0.0)

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
        if config.option.file_times is None:
            return
        total = sum(file.cpu for file in self.files.values())
        terminalreporter.section(f"{total:.0f} CPU seconds in {len(self.files)} files")
        terminalreporter.write_line("    CPU  elapsed  tests  file")
        costliest = sorted(self.files.items(), key=lambda item: -item[1].cpu)
        for name, file in costliest[: config.option.file_times or None]:
            terminalreporter.write_line(f"{file.cpu:7.1f}  {file.elapsed:7.1f}  {file.tests:5d}  {name}")

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        if session.config.option.record_durations:
            seconds: Counter[str] = Counter()
            for name, file in self.files.items():
                seconds[directory_of(name)] += file.elapsed
            rounded = {directory: round(total, 1) for directory, total in seconds.items()}
            DURATIONS.write_text(json.dumps(rounded, indent=2, sort_keys=True) + "\n")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--file-times", type=int, metavar="N", help="show the N files with the most CPU time (0: all)")
    parser.addoption(
        "--record-durations", action="store_true", help=f"write the quick tier's times to {DURATIONS.name}"
    )


def pytest_configure(config: pytest.Config) -> None:
    if config.option.file_times is not None:
        config.pluginmanager.register(CpuMeter())
    if not hasattr(config, "workerinput"):
        config.pluginmanager.register(FileTimesReport())
