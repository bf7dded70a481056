"""A slow or failing `syncfs`. The call itself is a fake."""

import asyncio
import errno
import os
from threading import Event
from unittest.mock import Mock

import pytest

from forebay.msgstore import RealDisk, barrier
from forebay.msgstore.queue_index import open_journals
from forebay.msgstore.queue_index.checkpoint_group import MIN_MEMBERS
from forebay.runtime import file_system_sync
from support.common.eventually import eventually
from support.store.logged_queues import opened

NAMES = [f"queues/q{each}" for each in range(MIN_MEMBERS)]


@pytest.fixture
def disk(tmp_path):
    disk = RealDisk(tmp_path)
    disk.has_barrier = True
    return disk


@pytest.fixture
def stalled_syncs(monkeypatch):
    """The calls that have begun and not returned."""
    calls, released = [], Event()

    def stall(descriptor):
        calls.append(descriptor)
        released.wait(60)
        calls.remove(descriptor)

    monkeypatch.setattr(barrier, "sync_file_system", stall)
    yield calls
    released.set()


def fill(queues):
    for name in NAMES:
        queues.publish(name)
    queues.commit()


@pytest.mark.quick("False")
@pytest.mark.parametrize("has_time", [True, False])
async def test_stop_uses_no_barrier_and_keeps_the_log_when_time_runs_out(disk, monkeypatch, has_time):
    monkeypatch.setattr(open_journals, "CLOSING_SECONDS", 600 if has_time else 0)
    monkeypatch.setattr(barrier, "sync_file_system", sync := Mock())
    async with opened(disk, NAMES) as queues:
        fill(queues)
    sync.assert_not_called()
    assert bool(disk.names("wal")) != has_time
    async with opened(disk, NAMES) as restarted:
        assert await restarted.found() == queues.expected


@pytest.mark.quick("reclaim-False")
@pytest.mark.parametrize("has_time", [True, False])
@pytest.mark.parametrize("work", ["trim", "reclaim"])
async def test_stop_does_not_wait_for_a_running_barrier(disk, stalled_syncs, monkeypatch, work, has_time):
    monkeypatch.setattr(open_journals, "CLOSING_SECONDS", 600 if has_time else 0)
    async with opened(disk, NAMES) as queues:
        fill(queues)
        storage = queues.storage
        storage.trimmer.report_usage()
        storage.indexes.memory_budget = 0
        job = storage.trimmer.trim() if work == "trim" else asyncio.to_thread(storage.reclaimer.reclaim)
        running = asyncio.ensure_future(job)
        await eventually(lambda: stalled_syncs)
    await running
    assert len(stalled_syncs) == 1
    assert bool(disk.names("wal")) != has_time
    async with opened(disk, NAMES) as restarted:
        assert await restarted.found() == queues.expected


async def test_journal_error_that_an_old_kernel_hides_from_syncfs_keeps_the_log(disk, monkeypatch):
    async with opened(disk, NAMES) as queues:
        fill(queues)
        queues.storage.wal.rotate()
        with monkeypatch.context() as patch:
            patch.setattr(file_system_sync, "_kernel", lambda: (5, 15))
            patch.setattr(file_system_sync, "_library", lambda: Mock(syncfs=lambda _: 0))
            patch.setattr(os, "fsync", Mock(side_effect=OSError(errno.EIO, "the journal has failed")))
            await queues.storage.trimmer.trim(rotate=False)
        assert "the volume failed to sync" in str(queues.storage.fault.error)
        assert len(queues.storage.wal.files) == 2
