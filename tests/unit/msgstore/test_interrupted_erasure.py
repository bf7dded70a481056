"""A crash while a queue is being erased is no loss."""

import random
from contextlib import suppress
from itertools import count

import pytest

from forebay.msgstore import MessageStoreError
from forebay.msgstore.queue_index import erasure
from forebay.store.backing import queue_directory
from support.common.power_loss import PowerLoss, PowerLossDisk
from support.store.logged_queues import NAMES, opened, use_small_parts

ERASED = NAMES[0]


@pytest.fixture(autouse=True)
def small_parts(monkeypatch):
    use_small_parts(monkeypatch)


def erase_index(queues):
    queues.indexes[ERASED].erase()


def erase_directory(queues):
    queues.indexes[ERASED].abandon()
    queue_directory.erase(queues.storage.disk, ERASED)


async def interrupted_erasures(erase):
    """Yield the disk after a crash at each operation of an erasure, with what the queues held before."""
    for point in count(1):
        disk = PowerLossDisk()
        with suppress(MessageStoreError, PowerLoss):
            async with opened(disk) as queues:
                for _ in range(12):
                    queues.publish(*NAMES)
                queues.commit()
                await queues.storage.trimmer.trim()
                queues.publish(*NAMES)
                queues.commit()
                disk.crash_at = disk.operations + point
                erase(queues)
                disk.crash_at = None
        if not disk.crashed:
            assert point > 4
            return
        yield disk, queues.expected


@pytest.mark.quick("erase_index-kill")
@pytest.mark.parametrize("power_loss", [False, True], ids=["kill", "power loss"])
@pytest.mark.parametrize("erase", [erase_index, erase_directory])
async def test_interrupted_erasure_leaves_the_whole_queue_or_nothing(erase, power_loss):
    async for crashed, expected in interrupted_erasures(erase):
        disk = crashed.after_power_loss(random.Random(crashed.operations)) if power_loss else crashed.after_kill()
        async with opened(disk) as queues:
            assert not queues.storage.damage.pending
            assert await queues.found() in (expected, {**expected, ERASED: {}})
        assert not any(name.startswith(erasure.PREFIX) for name in disk.names())


async def test_erasure_of_an_unreadable_queue_closes_its_other_levels():
    disk = PowerLossDisk()
    level = "queues/a/p1"
    async with opened(disk, [level]) as queues:
        storage = queues.storage
        queues.publish(level)
        queues.commit()
        storage.preloaded[level] = queues.indexes.pop(level)
        disk.make_folder("queues/a/p0")
        disk.create("queues/a/p0/unknown").close()
        await storage.erase("a")
        await storage.trimmer.trim()
        assert not storage.fault.error
        assert not storage.stored()
        assert not storage.preloaded


async def test_index_that_was_created_again_survives_a_leftover_marker():
    disk = PowerLossDisk()
    async with opened(disk) as queues:
        queues.publish(ERASED)
        queues.commit()
    disk.create(f"{erasure.PREFIX}queues%2Fa").close()
    async with opened(disk) as restarted:
        assert await restarted.found() == queues.expected
