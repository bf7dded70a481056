"""The map of one tier: what each test file ran when it last passed. A file that is not in the map must run."""

import json
import pickle
import sys
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from support.changes.byte_code import ANY_FUNCTION
from support.changes.checkout import Checkout
from support.changes.definitions import PRODUCT
from support.changes.impact import Files, affected_files
from support.changes.recorder import UNKNOWN_CODE, FileLog
from support.suite.selection import QUICK_TIER, may_have_quick_tests

TIERS = {"quick": QUICK_TIER, "slow": "(slow or external) and not long"}

Line = tuple[str, int]


@dataclass
class Reach:
    """What one test file depends on."""

    files: set[str]
    tests: dict[Line, list[tuple[float, str]]]
    """The duration and the ID of each test that runs a probed line."""


@dataclass
class ReachMap:
    files: Files = field(default_factory=dict)
    """The checkout for which the map holds."""
    lines: dict[str, set[int]] = field(default_factory=dict)
    """The lines of each file that have a probe."""
    reaches: dict[str, Reach] = field(default_factory=dict)

    def advance(self, files: Files, lines: Mapping[str, set[int]]) -> None:
        """Forget the test files that the changes can affect, and those that ran a file before it had these probes."""
        affected = affected_files(self.files, files)
        if any(path.endswith(".py") for path in affected):
            affected.add(UNKNOWN_CODE)
        self.lines = {path: old for path, old in self.lines.items() if files.get(path) == self.files[path]}
        for path, needed in lines.items():
            if not needed <= self.lines.setdefault(path, set()):
                self.lines[path] |= needed
                affected.add(path)
        self.reaches = {path: reach for path, reach in self.reaches.items() if affected.isdisjoint(reach.files)}
        self.files = files

    def add(self, log: FileLog, probes: Mapping[int, Line]) -> None:
        tests = defaultdict(list)
        for name, (seconds, numbers) in log.tests.items():
            test = seconds, name
            for line in map(probes.__getitem__, numbers):
                if line[1] != ANY_FUNCTION:
                    tests[line].append(test)
        ran = {probes[number][0] for number in log.probes}
        read = [path for path in log.read if path in self.files or path == UNKNOWN_CODE]
        self.reaches[log.path] = Reach({log.path, *ran, *read}, dict(tests))

    def tests_of(self, line: Line) -> list[tuple[float, str]]:
        return [test for reach in self.reaches.values() for test in reach.tests.get(line, ())]


def run_outdated_tests(
    checkout: Checkout, tier: str, arguments: Sequence[str], lines: Mapping[str, set[int]]
) -> ReachMap:
    """Run the tests that are not in the tier's map, add them, and return the map. Exit if one of them fails."""
    saved = checkout.state / f"{tier}.pickle"
    reach_map = _load(saved, ReachMap())
    reach_map.advance(checkout.files, lines)
    files = [
        path for path in checkout.test_files() if tier != "quick" or may_have_quick_tests(path, checkout.files[path])
    ]
    outdated = [path for path in files if path not in reach_map.reaches]
    print(f"Running the {tier} tests of {len(outdated)} of {len(files)} files")
    probes = _place_probes(checkout, reach_map.lines)
    status = pytest.ExitCode.OK
    with TemporaryDirectory() as name:
        try:
            if outdated:
                with checkout.pytest(outdated, ["-m", TIERS[tier], *arguments], Path(name)) as process:
                    status = process.wait()
        finally:
            logs = [FileLog(**json.loads(each)) for file in Path(name).glob("*.jsonl") for each in _whole_lines(file)]
            for log in filter(lambda log: log.has_passed, logs):
                reach_map.add(log, probes)
            saved.write_bytes(pickle.dumps(reach_map))
    if status not in (pytest.ExitCode.OK, pytest.ExitCode.NO_TESTS_COLLECTED):
        sys.exit(f"The {tier} tests have failed.")
    return reach_map


def _place_probes(checkout: Checkout, lines: Mapping[str, set[int]]) -> dict[int, Line]:
    """Compile the product with probes, and return the line of each. Numbers are kept, so that few files need this."""
    saved = checkout.state / "probes.pickle"
    numbers: dict[Line, int] = _load(saved, {})
    for path, text in checkout.files.items():
        if path.startswith(PRODUCT) and path.endswith(".py"):
            probed = sorted({ANY_FUNCTION, *lines.get(path, ())})
            checkout.replace_code(path, text, {line: numbers.setdefault((path, line), len(numbers)) for line in probed})
    saved.write_bytes(pickle.dumps(numbers))
    return {number: line for line, number in numbers.items()}


def _load(file: Path, default):
    try:
        return pickle.loads(file.read_bytes())  # noqa: S301 - our own file
    except OSError, EOFError, AttributeError, ImportError, pickle.UnpicklingError:
        return default


def _whole_lines(file: Path) -> list[str]:
    return file.read_text().split("\n")[:-1]
