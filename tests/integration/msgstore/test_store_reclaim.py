"""The message store reclaims its last files, and needs no second copy of a large body in memory."""

import errno
import tracemalloc
from unittest.mock import patch

import pytest

from forebay.msgstore import DiskFullError, MessageStore, Put, RealDisk, StoreSettings
from forebay.msgstore.bodies.store import IDLE_ROUNDS
from support.common.ballast import fill, full_reserve
from support.common.eventually import eventually
from support.common.message_stores import ids, lost, opened, puts
from support.common.power_loss import PowerLossDisk

pytestmark = pytest.mark.slow

SIZE = 100_000
SETTINGS = StoreSettings(reserve=0)
LARGE = 8 << 20


def delete_snapshot(disk):
    for name in disk.names("persistent"):
        if name.startswith("index."):
            disk.unlink(f"persistent/{name}")


@pytest.mark.parametrize("survivors", [[], [7]])
async def test_the_current_file_is_collected_once_the_store_is_idle(survivors):
    disk = PowerLossDisk()
    with opened(disk, SETTINGS) as store:
        await store.put(puts(range(20), size=SIZE))
        store.remove(ids(number for number in range(20) if number not in survivors))
        for _ in range(IDLE_ROUNDS):
            store.reclaim(low_space=False)
        assert store.stats.garbage_bytes > 19 * SIZE
        store.reclaim(low_space=False)
        await eventually(lambda: disk.used() < 2 * SIZE)
        assert (store.stats.garbage_bytes, store.stats.live_bytes // SIZE) == (0, len(survivors))
        await store.put(puts([50], size=SIZE))
    with opened(disk.after_power_loss(), SETTINGS) as store:
        assert lost(store, [*survivors, 50], SIZE) == []


async def test_gc_uses_the_reserve_on_a_full_disk():
    disk = PowerLossDisk()
    store = MessageStore.open(disk, SETTINGS, reserve=full_reserve(disk))
    try:
        await store.put(puts(range(20), size=SIZE))
        fill(disk)
        store.remove(ids(range(1, 20)))
        store.reclaim(low_space=True)
        await eventually(lambda: disk.used() < 2 * SIZE)
        assert lost(store, [0], SIZE) == []
    finally:
        store.close()


async def test_a_put_without_a_free_descriptor_can_be_retried(disk, store):
    exhausted = patch.object(disk, "create", side_effect=OSError(errno.EMFILE, "Too many open files"))
    with exhausted, pytest.raises(DiskFullError, match="limit of open files"):
        await store.put(puts([1]))
    await store.put(puts([1]))
    assert lost(store, [1]) == []


async def test_recovery_and_reads_hold_a_large_body_at_most_once(tmp_path):
    with opened(RealDisk(tmp_path), SETTINGS) as store:
        await store.put([Put(bytes(16), (b"x" * LARGE,))])
    delete_snapshot(RealDisk(tmp_path))
    tracemalloc.start()
    try:
        with opened(RealDisk(tmp_path), SETTINGS) as store:
            _, recovery = tracemalloc.get_traced_memory()
            (body,) = await store.fetch([bytes(16)])
            _, read = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert body == b"x" * LARGE
    assert recovery < LARGE * 0.75
    assert read < LARGE * 1.5


@pytest.mark.parametrize("clean", [True, False])
async def test_corruption_in_a_large_body_loses_only_that_message(clean):
    disk = PowerLossDisk()
    with opened(disk, SETTINGS) as store:
        await store.put(puts(range(2), size=3 << 20))
    disk.contents("persistent/0000000001.messages")[2 << 20] ^= 1
    if not clean:
        delete_snapshot(disk)
    with opened(disk, SETTINGS) as store:
        assert (lost(store, range(2), 3 << 20), store.stats.damaged) == ([0], 1)
