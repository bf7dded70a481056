"""Distributes the tests among the workers.

The quick tier is divided before collection. With xdist's own distribution, which the other tiers use, every worker
imports and collects every test, and that takes as long as thousands of quick tests.
"""

import json
import zlib
from collections.abc import Mapping
from functools import cache
from pathlib import Path

import pytest
from xdist.scheduler import EachScheduling

from support.suite.file_times import DURATIONS, directory_of, file_of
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
LONGEST = (
    "spark",
    "node",
    "apiserver",
    "waiting",
    "rabbitmq",
    "test_workloads",
    "test_released_examples",
    "test_client_examples",
    "test_rabbitmq",
    "test_tutorials",
)
"""The groups and files that start first, so that none of them is still running alone at the end."""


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
    return balance(json.loads(DURATIONS.read_text()), shards)


def shard_of(file: str, shards: int) -> int:
    """Return the worker of a test file. A directory's files stay together, since they share imports and servers."""
    directory = directory_of(file)
    return measured_shards(shards).get(directory, zlib.crc32(directory.encode()) % shards)


def group_of(file: str) -> str:
    """Return the group whose tests run in one worker. That is the file, unless `GROUPS` names another."""
    return next((group for prefix, group in GROUPS.items() if file.startswith(prefix)), file)


def rank_of(group: str) -> int:
    name = Path(group).stem
    return LONGEST.index(name) if name in LONGEST else len(LONGEST)


class ByShard(EachScheduling):
    """Lets each worker run all the tests that it has collected."""

    def schedule(self) -> None:
        # xdist has counted only the last worker's tests.
        session = self.config.pluginmanager.get_plugin("session")
        session.testscollected = sum(map(len, self.node2collection.values()))
        super().schedule()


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


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if not hasattr(config, "workerinput") or is_sharded(config):
        return
    groups = {item: group_of(file_of(item.nodeid)) for item in items}
    for item, group in groups.items():
        item.add_marker(pytest.mark.xdist_group(group))
    items.sort(key=lambda item: rank_of(groups[item]))


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_make_scheduler(config: pytest.Config, log: object) -> ByShard | None:
    return ByShard(config, log) if is_sharded(config) else None
