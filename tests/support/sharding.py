"""Divides the quick tier among the workers before collection.

With xdist's own distribution, every worker imports and collects every test, which takes as long as thousands of them.
"""

import zlib
from pathlib import PurePath

import pytest
from xdist.scheduler import EachScheduling


def shard_of(file: PurePath, shards: int) -> int:
    """Return the worker of a test file. A directory's files stay together, since they share imports and servers."""
    return zlib.crc32(file.parent.as_posix().encode()) % shards


def belongs_to_another_worker(file: PurePath, config: pytest.Config) -> bool:
    worker = getattr(config, "workerinput", None)
    if worker is None:
        return False
    shard = shard_of(file.relative_to(config.rootpath), worker["workercount"])
    return worker["workerid"] != f"gw{shard}"


class ByShard(EachScheduling):
    """Lets each worker run all the tests that it has collected."""

    def schedule(self) -> None:
        # xdist has counted only the last worker's tests.
        session = self.config.pluginmanager.get_plugin("session")
        session.testscollected = sum(map(len, self.node2collection.values()))
        super().schedule()
