"""The write-ahead log with its indexes and bodies, under power loss, damage and a full disk."""

import asyncio
import errno
import random
from contextlib import suppress
from copy import deepcopy
from itertools import count

import pytest

from forebay.api.v1alpha1 import IndexStorage
from forebay.msgstore import FormatError, MessageStoreError, QueueEntry, RealDisk
from forebay.msgstore.damage_log import Finding
from forebay.msgstore.record import FILE_HEAD_SIZE, FileHead, decode_file_head, encode_file_head
from forebay.msgstore.wal.files import GUARD, MANIFEST, log_name, log_numbers
from forebay.store.replication.mirror.replica import Replica
from support.common.fake_clock import FakeClock
from support.common.power_loss import PowerLossDisk
from support.common.sync_recorder import recorded_syncs
from support.store.logged_queues import NAMES, check_recovery, opened, run_workload, use_small_parts
from support.suite.cases import long_except


@pytest.fixture(autouse=True)
def small_parts(monkeypatch):
    use_small_parts(monkeypatch)


@pytest.mark.quick("append sync")
@pytest.mark.parametrize(
    "steps",
    ["append sync", "append rotate sync", "append rotate commit", "commit append rotate append rotate append sync"],
)
async def test_sync_covers_all_earlier_appends_also_in_previous_files(steps):
    disk = PowerLossDisk()
    with suppress(MessageStoreError, OSError):  # Closing fails without power.
        async with opened(disk) as queues:
            for step in steps.split():
                if step in ("append", "commit"):
                    queues.publish(NAMES[0])
                    queues.publish(*NAMES)
                    queues.commit(sync=step == "commit")
                else:
                    getattr(queues.storage.wal, step)()
            survivor = disk.after_power_loss()
    await check_recovery(survivor, [queues.expected])


@pytest.mark.slow
@pytest.mark.parametrize("seed", long_except([0], range(2), "a further seed"))
async def test_power_loss_at_any_operation_of_commits_and_rotations_keeps_whole_commits(seed):
    for operation in count(1):
        disk = PowerLossDisk()
        allowed = [{name: {} for name in NAMES}]
        with suppress(MessageStoreError, OSError):
            async with opened(disk) as queues:
                disk.crash_at = disk.operations + operation
                await run_workload(queues, random.Random(seed), allowed, 9)
        if not disk.crashed:
            break
        await check_recovery(disk.after_power_loss(random.Random(operation)), allowed)
    assert operation > 100


@pytest.mark.slow
async def test_power_loss_at_any_operation_of_a_recovery_loses_nothing():
    allowed = []
    async with opened(PowerLossDisk()) as queues:
        await run_workload(queues, random.Random(5), allowed, 10)
        killed = queues.storage.disk.after_power_loss()
    for operation in count(1):
        disk = killed.after_power_loss()
        disk.crash_at = operation
        with suppress(MessageStoreError, OSError):
            async with opened(disk) as queues:
                await queues.storage.trimmer.trim()
        if not disk.crashed:
            break
        await check_recovery(disk.after_power_loss(random.Random(operation)), allowed)
    assert operation > 40


@pytest.mark.quick("2")
@pytest.mark.parametrize("seed", range(5))
async def test_random_commits_survive_a_power_loss(seed):
    allowed = []
    async with opened(PowerLossDisk()) as queues:
        await run_workload(queues, random.Random(seed), allowed, 30 + seed)
        assert await queues.found() in allowed
        disk = queues.storage.disk.after_power_loss()
    await check_recovery(disk, allowed)


async def move_message(queues, *, sync):
    """Acknowledge in one queue and publish to the other in one commit. Return the states before and after it."""
    index = queues.indexes["queues/a"]
    index.publish([QueueEntry(0, bytes(16), 6, body=b"body 0")])
    queues.expected["queues/a"][0] = b"body 0", 0
    queues.commit()
    before = deepcopy(queues.expected)
    queues.acknowledge("queues/a", 0)
    queues.publish("queues/b")
    queues.commit(sync=sync)
    return [before, queues.expected]


@pytest.mark.quick("close-queues/a")
@pytest.mark.parametrize("name", NAMES)
@pytest.mark.parametrize("save", ["save_logged", "checkpoint", "close"])
async def test_saved_index_is_never_ahead_of_the_rest_of_an_unsynced_commit(save, name):
    async with opened(PowerLossDisk()) as queues:
        allowed = await move_message(queues, sync=False)
        getattr(queues.indexes[name], save)()
        disk = queues.storage.disk.after_power_loss()
    await check_recovery(disk, allowed)


@pytest.mark.quick("checkpoint-False")
@pytest.mark.parametrize("appended", [False, True])
@pytest.mark.parametrize("call", ["sync", "checkpoint", "close"])
async def test_changes_of_an_index_are_durable_after_a_sync_checkpoint_or_close(call, appended):
    async with opened(PowerLossDisk()) as queues:
        queues.publish("queues/a")
        if appended:
            queues.commit(sync=False)
        getattr(queues.indexes["queues/a"], call)()
        disk = queues.storage.disk.after_power_loss()
    await check_recovery(disk, [queues.expected])


async def test_body_is_deleted_with_its_log_file_only_once_its_acknowledgements_are_durable():
    async with opened(PowerLossDisk()) as queues:
        queues.publish(*NAMES)
        queues.commit()
        before = deepcopy(queues.expected)
        queues.storage.wal.rotate()
        for name, index in queues.indexes.items():
            index.save_logged()
            queues.acknowledge(name, 0)
        queues.commit(sync=False)
        await queues.storage.trimmer.trim(rotate=False)
        disk = queues.storage.disk.after_power_loss()
    await check_recovery(disk, [before, queues.expected])


async def test_unsynced_commit_that_a_restart_has_recovered_survives_a_power_loss():
    disk = PowerLossDisk()
    with suppress(MessageStoreError, OSError):
        async with opened(disk) as queues:
            await move_message(queues, sync=False)
            disk.crashed = True
    async with opened(disk.after_kill()) as restarted:
        assert await restarted.found() == queues.expected
        survivor = disk.after_power_loss()
    await check_recovery(survivor, [queues.expected])


async def test_deletions_are_durable_in_order_if_each_directory_needs_its_own_sync(tmp_path):
    with recorded_syncs(tmp_path) as syncs:
        async with opened(RealDisk(tmp_path)) as queues:
            await move_message(queues, sync=True)
            queues.indexes.pop("queues/a").erase()
            await queues.storage.trimmer.trim()
            assert not {log_name(1), "queues/a"} & syncs.durable().keys()
        assert GUARD not in syncs.durable()
        for synced, present in syncs.before_syncs:
            assert GUARD in present or not {log_name(1), log_name(2)} & synced.keys()
            assert MANIFEST in present or GUARD not in synced


async def killed_after(*bodies, rotate_after=None):
    async with opened(PowerLossDisk()) as queues:
        for body in bodies:
            queues.publish(*NAMES, body=body)
            queues.commit()
            if body == rotate_after:
                queues.storage.wal.rotate()
        return queues.storage.disk.after_power_loss()


async def test_clean_stop_removes_the_log_and_the_guard_file():
    disk = await killed_after(b"first")
    with pytest.raises(FormatError):
        decode_file_head(bytes(disk.contents(GUARD)), GUARD)
    async with opened(disk):
        pass
    assert not disk.names("wal")
    assert not any(map(disk.exists, (GUARD, MANIFEST)))


async def test_damaged_record_costs_only_its_commit_and_is_reported():
    disk = await killed_after(b"first", b"second", b"third")
    content = disk.contents(log_name(1))
    content[content.index(b"second")] ^= 1
    async with opened(disk) as queues:
        assert await queues.bodies("queues/a") == [b"first", b"third"]
        assert queues.storage.persistent.stats.damaged == 1
        index = queues.indexes["queues/a"]
        assert index.report.damaged == 1
        assert index.marks() == {b"mark": 1}
        assert index.seqs_after_marks() == [range(2, 3)]


@pytest.mark.parametrize("fault", ["deleted", "truncated"])
async def test_loss_in_a_former_file_is_reported(fault):
    disk = await killed_after(b"first", b"second", b"third", rotate_after=b"second")
    if fault == "deleted":
        disk.unlink(log_name(1))
    else:
        del disk.contents(log_name(1))[-5:]
    async with opened(disk) as queues:
        assert b"third" in await queues.bodies("queues/a")
        assert queues.storage.persistent.stats.damaged == 1


@pytest.mark.parametrize("kept_bytes", [0, 20])
async def test_log_that_has_lost_synced_records_at_its_end_is_reported_after_a_power_loss(kept_bytes):
    async with opened(PowerLossDisk()) as queues:
        storage = queues.storage
        for body in (b"first", b"second"):
            boundary = storage.wal.current.size
            queues.publish(*NAMES, body=body)
            queues.commit()
        storage.reclaimer.reclaim()
        disk = storage.disk.after_power_loss()
    del disk.contents(log_name(1))[boundary + kept_bytes :]
    async with opened(disk) as queues:
        assert await queues.bodies("queues/a") == [b"first"]
        assert queues.storage.damage.take().by_owner == {"": Finding(records=1)}


@pytest.mark.quick("4", "6")
@pytest.mark.parametrize("seed", range(8))
async def test_power_loss_during_a_commit_is_no_damage(seed):
    async with opened(PowerLossDisk()) as queues:
        for sync in (True, True, False):
            queues.publish(*NAMES)
            queues.commit(sync=sync)
        disk = queues.storage.disk.after_power_loss(random.Random(seed))
    async with opened(disk) as queues:
        assert not queues.storage.damage.pending


def make_unreadable(disk, name):
    """Give an index a file of a newer release, and return that file."""
    newer = disk.create(f"{name}/0000000009.segment")
    newer.append([encode_file_head(FileHead(9, bytes(8)), b"FOREBAYS", version=9)])
    return newer


async def test_log_keeps_the_changes_of_an_unreadable_index_until_it_opens():
    disk = await killed_after(b"first")
    newer = make_unreadable(disk, "queues/b")
    async with opened(disk, NAMES[:1]) as queues:
        await queues.storage.trimmer.trim()
        assert len(log_numbers(disk.names("wal"))) == 2
        disk.unlink(newer.name)
        queues.indexes["queues/b"] = queues.open("queues/b")
        await queues.storage.trimmer.trim()
        assert len(log_numbers(disk.names("wal"))) == 1
        assert [await queues.bodies(name) for name in NAMES] == [[b"first"]] * 2


@pytest.mark.parametrize("trims", [1, 2])
async def test_trimming_keeps_later_bodies_while_an_older_file_waits_for_an_index(trims):
    disk = await killed_after(b"first")
    newer = make_unreadable(disk, "queues/b")
    async with opened(disk, NAMES[:1]) as queues:
        await queues.storage.trimmer.trim()
        queues.numbers = count(2)
        for name in ("queues/c", "queues/d"):
            queues.indexes[name], queues.expected[name] = queues.open(name), {}
        bodies = [b"later %d" % number for number in range(trims)]
        for body in bodies:
            queues.publish("queues/c", "queues/d", body=body)
            queues.commit()
            await queues.storage.trimmer.trim()
            assert [file.number for file in queues.storage.wal.files[:-1]] == [1]
        disk = queues.storage.disk.after_power_loss()
    disk.unlink(newer.name)
    async with opened(disk, (*NAMES, "queues/c")) as queues:
        assert [await queues.bodies(name) for name in queues.indexes] == [[b"first"], [b"first"], bodies]


async def test_recreated_index_gets_no_change_of_its_predecessor():
    async with opened(PowerLossDisk()) as queues:
        queues.publish("queues/a", body=b"old")
        queues.commit()
        queues.indexes["queues/a"].erase()
        queues.indexes["queues/a"] = queues.open("queues/a")
        queues.publish("queues/a", body=b"new")
        queues.commit()
        disk = queues.storage.disk.after_power_loss()
    async with opened(disk) as queues:
        assert await queues.bodies("queues/a") == [b"new"]
        assert not queues.indexes["queues/a"].report.damaged


@pytest.mark.parametrize("trimmed", [False, True])
async def test_index_that_closed_on_a_full_disk_loses_nothing(trimmed):
    disk = PowerLossDisk()
    async with opened(disk) as queues:
        queues.publish("queues/a", body=b"kept")
        queues.commit()
        disk.limit = disk.used()
        queues.indexes["queues/a"].close()
        disk.limit = 1 << 40
        if trimmed:
            await queues.storage.trimmer.trim()
            assert not disk.exists(log_name(1))
        queues.indexes["queues/a"] = queues.open("queues/a")
        assert await queues.bodies("queues/a") == [b"kept"]


async def test_checkpoint_makes_the_logged_bodies_of_its_entries_durable():
    async with opened(PowerLossDisk()) as queues:
        queues.publish(*NAMES, body=b"shared")
        queues.commit(sync=False)
        queues.indexes["queues/a"].checkpoint(taken_only=True)
        disk = queues.storage.disk.after_power_loss()
    async with opened(disk) as queues:
        assert await queues.bodies("queues/a") == [b"shared"]


async def test_messages_that_are_acknowledged_soon_reach_neither_a_segment_nor_a_message_file():
    async with opened(PowerLossDisk()) as queues:
        for seq in range(20):
            queues.publish(*NAMES)
            queues.commit()
            for name in NAMES:
                queues.acknowledge(name, seq)
        queues.commit()
        await queues.storage.trimmer.trim()
        assert queues.storage.persistent.stats.writes == 0
        assert [index.stats.segment_writes for index in queues.indexes.values()] == [0, 0]
        assert [file.size for file in queues.storage.wal.files] == [FILE_HEAD_SIZE]


@pytest.mark.parametrize("fault", ["emptied", "deleted with its manifest"])
async def test_loss_of_the_whole_log_is_reported(fault):
    disk = await killed_after(b"first")
    if fault == "emptied":
        disk.contents(log_name(1)).clear()
    else:
        disk.unlink(log_name(1))
        disk.unlink(MANIFEST)
    async with opened(disk) as queues:
        assert queues.storage.persistent.stats.damaged == 1


async def test_damage_to_one_queue_keeps_the_marks_of_another():
    async with opened(PowerLossDisk()) as queues:
        for name, body in zip(NAMES, (b"damaged", b"intact"), strict=True):
            queues.publish(name, body=body)
            queues.commit()
        disk = queues.storage.disk.after_power_loss()
    content = disk.contents(log_name(1))
    content[content.index(b"damaged")] ^= 1
    async with opened(disk) as queues:
        assert queues.indexes["queues/b"].marks() == {b"mark": 2}


@pytest.mark.quick("1", "4", "9")
@pytest.mark.parametrize("operation", range(1, 10))
async def test_power_loss_while_an_index_is_recreated_revives_nothing(operation):
    disk = PowerLossDisk()
    with pytest.raises((MessageStoreError, OSError)):  # noqa: PT012 - any of the steps may meet the power loss
        async with opened(disk) as queues:
            queues.publish("queues/a")
            queues.commit()
            queues.indexes["queues/a"].erase()
            disk.sync_folder("queues")
            disk.crash_at = disk.operations + operation
            queues.open("queues/a")
    async with opened(disk.after_power_loss()) as queues:
        assert await queues.bodies("queues/a") == []


async def test_replica_that_fails_to_open_leaves_no_background_work(tmp_path, monkeypatch):
    def fail(replica):
        raise OSError(errno.ENOSPC, "no space")

    monkeypatch.setattr(Replica, "_open_indexes", fail)
    before = asyncio.all_tasks()
    with pytest.raises(OSError, match="no space"):
        await Replica.open(tmp_path, FakeClock(), IndexStorage.MEMORY)
    assert asyncio.all_tasks() == before
