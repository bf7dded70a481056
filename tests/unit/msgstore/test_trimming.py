"""Trimming the write-ahead log of many queues: its syncs, its pace, and failures at each of its steps."""

import asyncio
import errno
import random
from contextlib import suppress
from itertools import count
from unittest.mock import Mock

import pytest

from forebay.msgstore import MessageStoreError, QueueEntry, RealDisk, StoreFailedError
from forebay.msgstore.queue_index import checkpoint_group
from forebay.msgstore.wal import pacing
from forebay.msgstore.wal.files import log_name
from forebay.store.backing import queue_directory
from support.common.inline_executor import inline_executors
from support.common.power_loss import PowerLossDisk
from support.store.logged_queues import NAMES, check_recovery, opened, run_workload, use_small_parts
from support.suite.cases import long_except


@pytest.fixture(autouse=True)
def small_parts(monkeypatch):
    use_small_parts(monkeypatch)


@pytest.fixture
def groups(monkeypatch):
    monkeypatch.setattr(checkpoint_group, "MIN_MEMBERS", 1)


@pytest.fixture
async def no_threads():
    with inline_executors():
        yield


def many(number):
    return [f"queues/q{each}" for each in range(number)]


def fill(queues, messages):
    for name in queues.indexes:
        for _ in range(messages):
            queues.publish(name)
    queues.commit()


def consume(queues, seqs):
    for name in queues.indexes:
        for seq in seqs:
            queues.acknowledge(name, seq)
    queues.commit()


async def syncs_of_trims(number):
    """Return the syncs of trims that append to segments, compact them, delete them, and find nothing left."""
    disk = PowerLossDisk()
    syncs = []
    async with opened(disk, many(number)) as queues:
        for work in (
            lambda: fill(queues, 12),
            lambda: consume(queues, range(1, 9)),
            lambda: consume(queues, [0, 9, 10, 11]),
            lambda: (fill(queues, 1), consume(queues, [12])),
        ):
            work()
            before = disk.syncs
            await queues.storage.trimmer.trim()
            syncs.append(disk.syncs - before)
            assert len(queues.storage.wal.files) == 1
        assert all(index.stats.compactions and index.stats.segments_deleted for index in queues.indexes.values())
    return syncs


@pytest.mark.slow
async def test_syncs_of_a_trim_do_not_grow_with_the_number_of_queues():
    assert await syncs_of_trims(checkpoint_group.MIN_MEMBERS) == await syncs_of_trims(60)


async def test_reclaiming_memory_shares_its_syncs():
    disk = PowerLossDisk()
    async with opened(disk, many(40)) as queues:
        fill(queues, 2)
        queues.storage.trimmer.report_usage()
        queues.storage.indexes.memory_budget = 0
        queues.storage.wal.save_synced_size()
        before = disk.syncs
        queues.storage.reclaimer.reclaim()
        assert disk.syncs - before == 3
        assert queues.storage.indexes.total.memory == 0


async def test_many_queues_on_a_real_disk_are_trimmed(tmp_path):
    async with opened(RealDisk(tmp_path), many(20)) as queues:
        fill(queues, 2)
        await queues.storage.trimmer.trim()
        assert not (tmp_path / log_name(1)).exists()
        assert await queues.found() == queues.expected


async def test_group_needs_no_room_for_all_checkpoints_at_once():
    disk = PowerLossDisk()
    async with opened(disk, many(40)) as queues:
        fill(queues, 1)
        disk.limit = disk.used() + (20 << 10)
        await queues.storage.trimmer.trim()
        assert not disk.exists(log_name(1))


@pytest.mark.parametrize("problem", [errno.ENOSPC, errno.EMFILE], ids=errno.errorcode.get)
async def test_checkpoint_makes_up_for_the_syncs_of_one_that_ended_early_in_a_group(monkeypatch, problem):
    disk = PowerLossDisk()
    create = disk.create

    def create_only_the_first_segment(name):
        if name.endswith("1.segment"):
            raise OSError(problem, name)
        return create(name)

    async with opened(disk) as queues:
        fill(queues, 12)
        with monkeypatch.context() as patch:
            patch.setattr(checkpoint_group, "MIN_MEMBERS", 1)
            patch.setattr(disk, "create", create_only_the_first_segment)
            await queues.storage.trimmer.trim()
        assert disk.exists(log_name(1))
        await queues.storage.trimmer.trim()
        assert not disk.exists(log_name(1))
        survivor = durable_copy(disk)
    await check_recovery(survivor, [queues.expected])


async def test_new_segment_is_made_durable_although_the_journal_of_its_checkpoint_did_not_fit(monkeypatch):
    disk = PowerLossDisk()
    create = disk.create

    def create_no_journal(name):
        if name.endswith(".journal"):
            raise OSError(errno.ENOSPC, name)
        return create(name)

    async with opened(disk) as queues:
        queues.indexes[NAMES[0]].publish([QueueEntry(0, bytes(16), 4, body=b"body")])
        queues.commit()
        with monkeypatch.context() as patch:
            patch.setattr(disk, "create", create_no_journal)
            await queues.storage.trimmer.trim()
        assert disk.exists(log_name(1))
        # This disk syncs all directories at once, so a power loss would not show the omission.
        monkeypatch.setattr(disk, "sync_folder", sync_folder := Mock(wraps=disk.sync_folder))
        await queues.storage.trimmer.trim()
        assert not disk.exists(log_name(1))
        sync_folder.assert_any_call(NAMES[0])


async def test_deleted_directory_of_an_index_that_closed_on_a_full_disk_is_no_disk_error():
    disk = PowerLossDisk()
    async with opened(disk) as queues:
        fill(queues, 2)
        disk.limit = disk.used()
        queues.indexes.pop(NAMES[0]).close()
        queue_directory.erase(disk, NAMES[0])
        disk.limit *= 100
        await queues.storage.trimmer.trim()
        assert not queues.storage.fault.error
        assert not disk.exists(log_name(1))


async def interrupted_runs(seed, interrupt, first=1, step=1):
    """Yield the disk and its allowed states after a workload that `interrupt` has ended, for each of these points."""
    for point in count(first, step):
        disk = PowerLossDisk()
        allowed = [{name: {} for name in NAMES}]
        with suppress(MessageStoreError, OSError):
            async with opened(disk) as queues:
                interrupt(disk, point)
                await run_workload(queues, random.Random(seed), allowed, 6)
        if not (disk.crashed or queues.storage.fault.error):
            assert point > 20
            return
        yield disk, allowed, queues.storage


@pytest.mark.slow
@pytest.mark.parametrize("first", [1, 2, 3])
@pytest.mark.parametrize("seed", long_except([0], range(2), "a further seed"))
async def test_power_loss_at_any_operation_of_a_group_keeps_whole_commits(groups, no_threads, seed, first):
    def interrupt(disk, point):
        disk.crash_at = disk.operations + point

    async for disk, allowed, _ in interrupted_runs(seed, interrupt, first, step=3):
        await check_recovery(disk.after_power_loss(random.Random(disk.operations)), allowed)


@pytest.mark.slow
@pytest.mark.parametrize("killed", [False, True], ids=["reported", "killed in the sync"])
@pytest.mark.parametrize("members", [1, 100], ids=["group", "own syncs"])
async def test_failed_sync_loses_nothing_although_the_next_process_sees_its_pages(
    monkeypatch, no_threads, members, killed
):
    monkeypatch.setattr(checkpoint_group, "MIN_MEMBERS", members)

    def interrupt(disk, point):
        disk.fail_at, disk.killed_in_sync = disk.syncs + point, killed

    failures = 0
    async for disk, allowed, storage in interrupted_runs(0, interrupt):
        failures += 1
        assert killed or storage.fault.error
        async with opened(disk.after_kill()) as restarted:
            found = await restarted.found()
            assert found in allowed
            assert killed or not any(index.report.damaged for index in restarted.indexes.values())
            await restarted.storage.trimmer.trim()
        async with opened(disk.after_power_loss()) as rebooted:
            assert await rebooted.found() == found
    assert failures > 20


@pytest.mark.parametrize("members", [1, 100], ids=["group", "own syncs"])
async def test_failed_sync_of_a_trim_keeps_the_log_and_ends_all_writing(monkeypatch, members):
    monkeypatch.setattr(checkpoint_group, "MIN_MEMBERS", members)
    disk = PowerLossDisk()
    async with opened(disk) as queues:
        fill(queues, 2)
        queues.storage.wal.rotate()
        disk.sync_errors = 1
        await queues.storage.trimmer.trim(rotate=False)
        with pytest.raises(StoreFailedError):
            await queues.storage.fault.watch()
        with pytest.raises(StoreFailedError):
            fill(queues, 1)
        with suppress(StoreFailedError):  # A read may fail, but must not count the entries as lost.
            assert await queues.found() == queues.expected
    assert disk.exists(log_name(1))


class Interleaving:
    """Runs an action just before one barrier of a trim, as another thread could."""

    def __init__(self, disk, number, action):
        self._sync, self._left, self._action = disk.sync_all, number, action
        self.done = False
        disk.sync_all = self._sync_all

    def _sync_all(self):
        self._left -= 1
        if not self._left:
            self._action()
            self.done = True
        self._sync()


def traffic(queues):
    queues.acknowledge(NAMES[0], 0)
    queues.deliver(NAMES[0], 17)
    queues.publish(*NAMES)
    queues.commit()
    assert [entry.seq for entry in queues.indexes[NAMES[0]].read(range(99))] == [17, 18, 19, 20]


def reopen(queues):
    queues.indexes[NAMES[0]].close()
    queues.indexes[NAMES[0]] = queues.open(NAMES[0])


def recreate(queues):
    queues.indexes[NAMES[0]].erase()
    queues.indexes[NAMES[0]], queues.expected[NAMES[0]] = queues.open(NAMES[0]), {}


def checkpoint(queues):
    queues.indexes[NAMES[0]].checkpoint()


@pytest.mark.quick("reopen-2")
@pytest.mark.parametrize("barrier", range(1, 6))
@pytest.mark.parametrize("action", [lambda _: None, checkpoint, reopen, recreate], ids=lambda each: each.__name__)
async def test_queue_is_usable_between_the_steps_of_its_checkpoint(groups, barrier, action):
    disk = PowerLossDisk()
    async with opened(disk) as queues:
        fill(queues, 18)
        await queues.storage.trimmer.trim()
        fill(queues, 2)
        consume(queues, range(1, 17))
        survivors = []

        def interleave():
            traffic(queues)
            action(queues)
            survivors.append(durable_copy(disk))

        interleaving = Interleaving(disk, barrier, interleave)
        await queues.storage.trimmer.trim()
        assert interleaving.done
        assert await queues.found() == queues.expected
        survivors.append(disk.after_power_loss())
    for survivor in survivors:
        await check_recovery(survivor, [queues.expected])


def durable_copy(disk):
    """Return what a power loss would leave, and let the disk go on."""
    survivor = disk.after_power_loss()
    disk.after_kill()
    return survivor


def test_pause_grows_with_the_lag_and_the_size_of_the_commit():
    lags = [pacing.lag(used, 100) for used in (0, 100, 110, 150, 190, 200, 900)]
    pauses = [pacing.pause_seconds(lag, 0.01) for lag in lags]
    assert pauses[:2] == [0, 0]
    assert 0 < pauses[2] < pauses[3] < pauses[4] == pauses[-1] == pacing.MAX_PAUSE_SECONDS
    assert pacing.pause_seconds(0.5, 0.02) == 2 * pacing.pause_seconds(0.5, 0.01)


async def test_stalled_trim_pauses_publishers_first_and_commits_only_at_three_times_the_memory_budget():
    async with opened(PowerLossDisk()) as queues:
        storage = queues.storage
        storage.indexes.memory_budget = 100_000
        storage.trimmer.update_limit()
        pauses = []
        async with storage.trimmer.lock:  # The trim makes no progress.
            while not storage.trimmer.overloaded:
                queues.publish(NAMES[0], body=bytes(4000))
                queues.commit()
                pauses.append(storage.trimmer.check())
            assert storage.indexes.total.memory >= 3 * storage.indexes.memory_budget
            waiting = asyncio.ensure_future(storage.trimmer.wait_for_memory())
            await asyncio.wait([waiting], timeout=0.05)
            assert not waiting.done()
        await waiting
        assert pauses[0] == 0
        assert pauses[-10:] == [pacing.MAX_PAUSE_SECONDS] * 10
        assert not storage.trimmer.overloaded
