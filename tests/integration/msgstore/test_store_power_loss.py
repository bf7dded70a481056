"""Confirmed messages survive a power loss at each disk operation."""

import random
from contextlib import suppress

import pytest

from forebay.msgstore import MessageStore, MessageStoreError, Put
from forebay.msgstore.bodies import slab_index
from support.common.eventually import eventually
from support.common.message_stores import SMALL, abandon, body, collected, ids, message_id, opened, put, puts
from support.common.power_loss import PowerLossDisk

pytestmark = pytest.mark.slow
SEEDS = (None, 1, 2, 3)
"""Seeds for unsynced data: None discards it, and the others leave it in a random state."""


@pytest.fixture(autouse=True)
def small_index(monkeypatch):
    """Make the many restarts cheap."""
    monkeypatch.setattr(slab_index, "SHARDS", 4)
    monkeypatch.setattr(slab_index, "_SHARD_MASK", 3)


class Owner:
    """Puts and removes messages, and tracks those that must survive."""

    def __init__(self, disk):
        self.disk = disk
        self.owned = {}

    async def put(self, store, batch):
        await store.put(batch)
        for item in batch:
            self.owned[item.id] = b"".join(item.parts)

    def remove(self, store, numbers):
        for id in ids(numbers):
            self.owned.pop(id, None)
        store.remove(ids(numbers))

    async def settled(self, store, done):
        """Wait for garbage collection or a power loss."""
        await eventually(lambda: self.disk.crashed or done(store.stats), every=0.002)


async def put_only(owner, store):
    for first in range(0, 60, 6):
        await owner.put(store, puts(range(first, first + 6)))


async def put_and_remove(owner, store):
    await owner.put(store, puts(range(30)))
    owner.remove(store, range(0, 30, 5))
    await owner.put(store, puts(range(30, 40)))
    owner.remove(store, range(20))
    await owner.settled(store, lambda stats: stats.gc_deleted_files)
    await owner.put(store, [Put(message_id(3), (b"another body under an old id",))])


async def collect(owner, store):
    await owner.put(store, puts(range(100)))
    owner.remove(store, [n for n in range(100) if n % 4])
    await owner.settled(store, lambda stats: stats.gc_runs >= 2 and stats.gc_deleted_files >= 4)
    await owner.put(store, puts(range(200, 210)))


async def run(disk, scenario):
    """Run a scenario until it completes or the power fails, and return its owner."""
    owner = Owner(disk)
    with suppress(MessageStoreError, OSError), opened(disk) as store:
        await scenario(owner, store)
    return owner


def check(disk, owner):
    """Assert that all confirmed messages survive two restarts."""
    for _ in range(2):
        store = MessageStore.open(disk, SMALL)
        try:
            assert store.recount((id, 1) for id in owner.owned) == []
            assert store.read(list(owner.owned)) == list(owner.owned.values())
            assert store.stats.messages == len(owner.owned)
        finally:
            store.close()


@pytest.mark.quick("memory-1.5-new file")
@pytest.mark.parametrize("earlier", [0, 1], ids=["new file", "started file"])
@pytest.mark.parametrize("files", [0.5, 1.5, 3.5])
async def test_batch_survives_a_power_loss_right_after_its_put_in_every_file_that_it_spans(disk, earlier, files):
    owner = Owner(disk)
    with opened(disk) as store:
        await owner.put(store, puts(range(earlier)))
        await owner.put(store, puts(range(10, 10 + int(4 * files)), SMALL.file_size // 4))
        survivor = disk.after_power_loss()
    check(survivor, owner)


@pytest.mark.quick
async def test_messages_that_garbage_collection_has_moved_survive_a_power_loss(disk):
    owner = Owner(disk)
    with opened(disk) as store:
        await collect(owner, store)
        survivor = disk.after_power_loss()
    check(survivor, owner)


@pytest.mark.parametrize("scenario", [put_only, put_and_remove, collect])
async def test_confirmed_messages_survive_power_loss_at_every_disk_operation(scenario):
    uninterrupted = PowerLossDisk()
    await run(uninterrupted, scenario)
    assert uninterrupted.operations > 20
    for crash_at in range(1, uninterrupted.operations + 10):
        disk = PowerLossDisk(crash_at=crash_at)
        owner = await run(disk, scenario)
        for seed in SEEDS:
            check(disk.after_power_loss(random.Random(seed) if seed else None), owner)


async def test_confirmed_messages_survive_power_loss_at_every_recovery_step():
    disk = PowerLossDisk()
    owner = Owner(disk)
    with opened(disk) as store:
        await collect(owner, store)
        disk.crashed = True
    crashed_disk = disk.after_power_loss()

    async def recover(crash_at):
        again = crashed_disk.after_power_loss()
        again.crash_at = crash_at
        with suppress(MessageStoreError, OSError), opened(again) as store:
            store.recount((id, 1) for id in owner.owned)
            await eventually(lambda: again.crashed or not store._shared._retired, every=0.002)
        return again

    operations = (await recover(None)).operations
    assert operations > 3
    for crash_at in range(1, operations + 5):
        disk = await recover(crash_at)
        check(disk.after_power_loss(random.Random(crash_at)), owner)


@pytest.mark.quick
async def test_clean_shutdown_snapshot_survives_power_loss():
    disk = PowerLossDisk()
    owner = await run(disk, collect)
    with opened(disk.after_power_loss()) as store:
        assert store.report.clean
        assert store.read(list(owner.owned)) == list(owner.owned.values())


@pytest.mark.quick
async def test_consumed_snapshot_does_not_reappear_after_power_loss():
    """It would still match the files, but have stale reference counts."""
    disk = PowerLossDisk()
    with opened(disk) as store:
        await store.put([put(1)])
    with opened(disk) as store:
        assert store.report.clean
        await store.put([put(1)])
        abandon(store)
    with opened(disk.after_power_loss()) as store:
        assert not store.report.clean


@pytest.mark.quick
async def test_recovery_syncs_records_that_were_only_in_the_page_cache():
    """A killed process leaves a written, unsynced record; the next start may confirm its id without writing it."""
    disk = PowerLossDisk()
    with opened(disk) as store:
        await store.put([put(1)])
        name = next(iter(store._shared.files.values())).name
        await store.put([put(2)])
        abandon(store)
    inode = disk._inode(name)
    inode.durable = inode.durable[:-100]
    with opened(disk) as store:
        await store.put([put(2)])
        assert store.stats.writes == 0
        abandon(store)
    with opened(disk.after_power_loss()) as store:
        assert store.read(ids([1, 2])) == [body(1), body(2)]


async def test_recovery_prefers_the_newest_body_of_a_reused_id(snapshot):
    disk = PowerLossDisk()
    with opened(disk) as store:
        await store.put([put(1), *puts(range(10, 20))])
        store.hold()
        for text in (b"second", b"third"):
            store.remove(ids([1]))
            await store.put([Put(message_id(1), (text,))])
    disk.unlink(snapshot)
    with opened(disk) as store:
        store.recount([(message_id(1), 1)])
        assert store.read(ids([1])) == [b"third"]
        await collected(store)
