"""Distributes the tests among the workers by their measured durations.

The quick tier is divided before collection. With xdist's own distribution, every worker imports and collects every
test, which takes as long as thousands of them.
"""

import zlib
from collections import Counter
from collections.abc import Iterable, Mapping
from functools import cache
from pathlib import Path

import pytest
from xdist.scheduler import EachScheduling, LoadScopeScheduling

from support.suite.file_times import directory_of, file_of, read_durations, recorded_tier
from support.suite.selection import is_quick_tier

GROUPS = {
    # These mostly wait, so they get a second API server and node.
    **{
        f"tests/integration/operator/test_{name}": "waiting"
        for name in ("apiserver_outage", "compaction", "idle", "rbac", "watches")
    },
    "tests/integration/operator/": "node",
    "tests/integration/spark/": "spark",
    "tests/integration/store_oracle/": "rabbitmq",
    "tests/integration/chart/": "apiserver",
    "tests/integration/crds/": "apiserver",
    "tests/integration/kubectl/": "apiserver",
}
"""Path prefixes whose tests run in one worker, because they share a fixture that takes seconds to start."""
UNKNOWN_FILE_SECONDS = 60
"""Assumed for a file without a recorded time. It may be long, so it starts before nearly all others."""


def is_sharded(config: pytest.Config) -> bool:
    """Whether each worker collects only its share. Every worker would collect a file that is named as an argument."""
    directories = all((config.invocation_params.dir / each).is_dir() for each in config.option.file_or_dir)
    return is_quick_tier(config) and directories


def balance(seconds: Mapping[str, float], shards: int) -> dict[str, int]:
    """Assign each directory, from the longest, to the shard that has the least work so far."""
    loads = [0.0] * shards
    assigned = {}
    for directory in sorted(seconds, key=seconds.__getitem__, reverse=True):
        shard = loads.index(min(loads))
        loads[shard] += seconds[directory]
        assigned[directory] = shard
    return assigned


@cache
def measured_shards(shards: int) -> dict[str, int]:
    return balance(read_durations()["quick"], shards)


def shard_of(file: str, shards: int) -> int:
    """Return the worker of a test file. A directory's files stay together, since they share imports and servers."""
    directory = directory_of(file)
    return measured_shards(shards).get(directory, zlib.crc32(directory.encode()) % shards)


def group_of(file: str) -> str:
    return next((group for prefix, group in GROUPS.items() if file.startswith(prefix)), file)


def group_seconds(files: Iterable[str], recorded: Mapping[str, float]) -> Counter[str]:
    """Return the expected duration of each group."""
    seconds: Counter[str] = Counter()
    for file in files:
        seconds[group_of(file)] += recorded.get(file, UNKNOWN_FILE_SECONDS)
    return seconds


class ByShard(EachScheduling):
    """Lets each worker run all the tests that it has collected."""

    def schedule(self) -> None:
        # xdist has counted only the last worker's tests.
        session = self.config.pluginmanager.get_plugin("session")
        session.testscollected = sum(map(len, self.node2collection.values()))
        super().schedule()


class ByGroup(LoadScopeScheduling):
    """Keeps the tests of a group, or else of a file, in one worker, and starts the longest first."""

    def __init__(self, config: pytest.Config, log: object) -> None:
        super().__init__(config, log)
        self._seconds: Counter[str] = Counter()

    def _split_scope(self, nodeid: str) -> str:
        return group_of(file_of(nodeid))

    def _assign_work_unit(self, node) -> None:
        if not self._seconds:
            recorded = read_durations()[recorded_tier(self.config)]
            self._seconds = group_seconds(set(map(file_of, self.collection)), recorded)
        longest = max(self.workqueue, key=self._seconds.__getitem__)
        self.workqueue.move_to_end(longest, last=False)
        # xdist scans a worker's units after every test, so drop the finished ones.
        units = self.assigned_work[node]
        self.assigned_work[node] = {scope: tests for scope, tests in units.items() if not all(tests.values())}
        super()._assign_work_unit(node)


def pytest_configure(config: pytest.Config) -> None:
    # The replacement of a crashed worker would retry its test, or have no share.
    config.option.maxworkerrestart = "0"


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Skip importing a module that belongs to another worker's share."""
    worker = getattr(config, "workerinput", None)
    if worker is None or not collection_path.match("test_*.py") or not is_sharded(config):
        return None
    file = collection_path.relative_to(config.rootpath).as_posix()
    return None if worker["workerid"] == f"gw{shard_of(file, worker['workercount'])}" else True


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_make_scheduler(config: pytest.Config, log: object) -> ByShard | ByGroup:
    return ByShard(config, log) if is_sharded(config) else ByGroup(config, log)
