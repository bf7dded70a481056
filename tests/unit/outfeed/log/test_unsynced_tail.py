"""One sync makes articles durable: the feed log and the message store together, on a simulated disk."""

import errno
import random
from contextlib import asynccontextmanager, closing, suppress
from functools import partial
from itertools import count
from unittest.mock import Mock, patch

import pytest

from forebay.feed_log_format.log_segment import SEGMENT_BITS, segment_name
from forebay.feed_log_format.record_copies import GUARD, find_marker
from forebay.msgstore import DiskFullError, MessageStore, Put, StoreFailedError, StoreSettings
from forebay.msgstore.bodies.buffered_index import BufferedIndex
from forebay.msgstore.bodies.garbage_collector import Collector
from forebay.msgstore.disk_health import DiskFault
from forebay.msgstore.record import HEAD_SIZE
from forebay.msgstore.reserve import Reserve
from forebay.outfeed.log.feed_log import FeedLog
from forebay.outfeed.log.unsynced_tail import UnsyncedTail, restore_tail
from support.common.power_loss import PowerLossDisk, PowerLossFile
from support.outfeed.feed_logs import SETTINGS, key, record, replayed, token

SEGMENT_ENTRIES = 10
SMALL_FILES = StoreSettings(file_size=1500, reserve=0)


@pytest.fixture(autouse=True)
def small_and_deterministic(monkeypatch):
    """Segments are short, and garbage is collected only when a test asks for it."""
    monkeypatch.setattr("forebay.outfeed.log.log_writer.SEGMENT_ENTRIES", SEGMENT_ENTRIES)
    monkeypatch.setattr("forebay.feed_log_format.record_copies.SEGMENT_ENTRIES", SEGMENT_ENTRIES)
    monkeypatch.setattr("forebay.msgstore.bodies.writer.THROTTLE_TIMEOUT", 0)
    monkeypatch.setattr(Collector, "_run", lambda _: None)


def body(number):
    return b"body %04d " % number * 20


class Volume:
    """Writes articles for one peer, and remembers what their sender was told."""

    def __init__(self, disk, settings=SMALL_FILES):
        self.disk, self.settings = disk, settings
        self.confirmed, self.refused, self.released = {}, set(), set()
        self.numbers = count()

    @asynccontextmanager
    async def running(self):
        """Open the volume as `ArticleStorage` does."""
        self.store = MessageStore.open(self.disk, self.settings, index=BufferedIndex)
        try:
            restore_tail(self.disk, self.store, Reserve())
            self.log = FeedLog.open(self.disk, SETTINGS, None, self.store.fault, self.store)
            try:
                assert self.store.recount(self.log.references()) == []
                await self.log.add_peer("a")
                yield self
            finally:
                self.log.abandon()
        finally:
            with patch.object(self.store, "_save_index"):  # as if the process were killed
                self.store.close()

    async def append(self, size):
        numbers = [next(self.numbers) for _ in range(size)]
        try:
            first = await self.log.append(list(map(record, numbers)), [Put(key(n), (body(n),)) for n in numbers])
        except DiskFullError:
            self.refused.update(map(key, numbers))
        else:
            segment, slot = divmod(first, 1 << SEGMENT_BITS)
            for position, number in enumerate(numbers, slot):
                further, slot = divmod(position, SEGMENT_ENTRIES)
                self.confirmed[number] = token(number, (segment + further << SEGMENT_BITS) + slot)

    async def append_to_full_log(self, size, error=errno.ENOSPC):
        """Another file takes the last space between the writes of the bodies and of the log."""
        append = PowerLossFile.append

        def refuse(file, buffers):
            if file.name.endswith(".log"):
                raise OSError(error, "refused")
            return append(file, buffers)

        with patch.object(PowerLossFile, "append", refuse):
            await self.append(size)

    async def deliver(self, numbers):
        self.released.update(numbers)
        self.log.release(0, [self.confirmed[number] for number in numbers])
        self.store.remove(await self.log.flush())

    async def collect(self):
        self.store._collector.collect()
        self.log.history_mark = self.log.head - 1
        await self.log.maintain()

    async def check(self, disk):
        """Assert that a start finds every confirmed article, no refused one, and a body for each."""
        needed = {number: each for number, each in self.confirmed.items() if number not in self.released}
        if not disk.exists(GUARD):  # An earlier release would start, and read only the log.
            logged = b"".join(disk.contents(f"log/{name}") for name in disk.names("log"))
            assert all(each.message_id in logged for each in needed.values())
        async with Volume(disk).running() as after:
            found = replayed(after.log)
            keys = {each.key for each in found}
            assert set(needed.values()) <= set(found)
            assert not keys & self.refused
            assert after.store.read(list(map(key, needed))) == list(map(body, needed))
            assert after.store.stats.messages == len(found) == len(keys)
            return after.log.damage


async def changing_segments(volume):
    for size in (2, 3, 3, 4, 5, 3, 1, 2):  # One commit spans two segments, and one ends with a segment.
        await volume.append(size)


async def collecting_garbage(volume):
    for size in (3, 3, 3, 3, 1):
        await volume.append(size)
    await volume.deliver([0, 1, 2, 3, 5, 6, 7, 9, 10, 11, 12])
    await volume.append(1)
    await volume.append(3)
    await volume.collect()
    assert volume.store.stats.gc_runs or volume.store.fault.error
    await volume.deliver([4, 8, 16])
    await volume.append(2)
    await volume.collect()


async def filling_the_disk(volume):
    await volume.append(1)
    await volume.append(2)
    with patch.object(volume.disk, "limit", volume.disk.used() + 300):
        await volume.append(3)
    await volume.append(1)
    await volume.append_to_full_log(4)
    await volume.append(1)
    await volume.append_to_full_log(7)
    assert len(volume.refused) == 14
    await volume.append(6)
    await volume.append(2)


WORKLOADS = [changing_segments, collecting_garbage, filling_the_disk]


async def run(workload, disk):
    volume = Volume(disk)
    with suppress(OSError, StoreFailedError):
        async with volume.running():
            await workload(volume)
            await volume.log.close()
    return volume


@pytest.mark.parametrize("workload", WORKLOADS)
@pytest.mark.parametrize(
    "seeds",
    [
        pytest.param([None, 0], marks=pytest.mark.slow),
        pytest.param(range(1, 9), marks=pytest.mark.long("further seeds")),
    ],
    ids=["first", "further"],
)
async def test_power_loss_at_any_step_loses_no_confirmed_article(workload, seeds):
    await run(workload, whole := PowerLossDisk())
    assert whole.exists("clean")
    assert not whole.exists(GUARD)
    for step in range(1, whole.operations + 2):
        volume = await run(workload, PowerLossDisk(crash_at=step))
        for seed in seeds:
            chance = None if seed is None else random.Random(f"{step} {seed}")
            await volume.check(volume.disk.after_power_loss(chance))


@pytest.mark.slow
@pytest.mark.parametrize("workload", WORKLOADS)
@pytest.mark.parametrize("is_killed", [pytest.param(False, marks=pytest.mark.long("the milder case")), True])
async def test_any_failed_sync_then_a_restart_and_a_power_loss_lose_nothing(workload, is_killed):
    await run(workload, whole := PowerLossDisk())
    for number in range(1, whole.syncs + 1):
        disk = PowerLossDisk()
        disk.fail_at, disk.killed_in_sync = number, is_killed
        volume = await run(workload, disk)
        await volume.check(disk.after_kill())
        await volume.check(disk.after_power_loss())


@pytest.mark.quick("collecting_garbage", "filling_the_disk")
@pytest.mark.parametrize("workload", WORKLOADS)
async def test_power_loss_after_a_workload_loses_no_confirmed_article(workload):
    async with Volume(PowerLossDisk()).running() as volume:
        await workload(volume)
    await volume.check(volume.disk.after_power_loss())


async def test_refused_commit_leaves_nothing_behind_and_loses_no_earlier_one():
    async with Volume(PowerLossDisk()).running() as volume:
        await volume.append(1)
        await volume.append(2)
        marker = find_marker(volume.disk.names(GUARD))
        await volume.append_to_full_log(3)
        assert volume.store.stats.messages == 3
        assert not any(volume.store.read(list(marker.copy_ids())))
    await volume.check(volume.disk.after_power_loss())


async def test_commit_that_the_store_refuses_after_writing_its_copy_is_never_restored():
    def write_and_refuse(bodies, copy):
        put(bodies, copy)
        raise DiskFullError("no space left for the rest")

    async with Volume(PowerLossDisk()).running() as volume:
        await volume.append(1)
        put = volume.store.put_blocking
        with patch.object(volume.store, "put_blocking", write_and_refuse):
            await volume.append(3)
    await volume.check(volume.disk.after_power_loss())


@pytest.mark.parametrize("failure", ["write", "sync"])
async def test_failure_of_the_log_is_final_and_loses_no_confirmed_article(failure):
    async with Volume(PowerLossDisk()).running() as volume:
        await volume.append(1)
        await volume.append(2)
        volume.disk.sync_errors = int(failure == "sync")
        with pytest.raises(StoreFailedError):
            await (volume.log.flush() if failure == "sync" else volume.append_to_full_log(1, errno.EIO))
        assert volume.store.fault.error
        for step in (partial(volume.append, 1), volume.log.close):
            with pytest.raises(StoreFailedError):
                await step()
    await volume.check(volume.disk.after_power_loss())


async def test_copies_of_a_removed_log_never_overwrite_its_successor():
    """The remedy for lost peer numbers removes the log, and the next one has the same sequence numbers."""
    disk = PowerLossDisk()
    async with Volume(disk, StoreSettings(reserve=0)).running() as volume:
        for size in (1, 2, 2, 2):
            await volume.append(size)
        await volume.log.close()
        volume.store.close()
    for directory in ("log", "ownership"):
        for name in disk.names(directory):
            disk.unlink(f"{directory}/{name}")
    volume.confirmed.clear()
    async with volume.running():
        for size in (1, 5):
            await volume.append(size)
    assert await volume.check(disk.after_power_loss()) == []


async def with_unsynced_tail():
    async with Volume(PowerLossDisk()).running() as volume:
        for size in (1, 3, 3):
            await volume.append(size)
    return volume


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(6))
async def test_power_loss_at_any_step_of_recovery_loses_nothing_and_shows_no_damage(seed):
    volume = await with_unsynced_tail()
    for step in count(1):
        disk = volume.disk.after_power_loss(random.Random(seed))
        disk.crash_at = step
        with suppress(OSError, StoreFailedError):
            await volume.check(disk)
        has_crashed = disk.crashed
        assert await volume.check(disk.after_power_loss(random.Random(step))) == []
        if not has_crashed:
            break


async def test_recovery_needs_only_the_space_of_the_lost_records():
    volume = await with_unsynced_tail()
    disk = volume.disk.after_power_loss()
    assert len(disk.contents(segment_name(0))) < len(volume.disk.contents(segment_name(0)))
    disk.limit = volume.disk.used()
    await volume.check(disk)


async def with_damaged_tail(damage):
    """Return a volume whose process was killed. With `damage`, a power loss has left only parts of its tail."""
    volume = await with_unsynced_tail()
    content = volume.disk.contents(segment_name(0))
    lost = volume.confirmed[2].message_id
    if damage == "hole":
        content[:] = content.replace(lost, bytes(len(lost)))
    elif damage == "torn":
        del content[content.index(lost) :]
    if damage:
        volume.disk.settle()
    return volume


@pytest.mark.parametrize("damage", [None, "torn", "hole"])
async def test_restored_tail_outlasts_a_power_loss_before_the_log_is_opened(damage):
    volume = await with_damaged_tail(damage)
    with closing(MessageStore.open(volume.disk, SMALL_FILES, index=BufferedIndex)) as store:
        restore_tail(volume.disk, store, Reserve())
    assert await volume.check(volume.disk.after_power_loss()) == []


def test_copies_stay_valid_after_a_failed_sync_although_the_next_would_succeed():
    """The appending thread can end the copies just after the sync of a flush has failed."""
    disk = PowerLossDisk()
    tail = UnsyncedTail(disk, Mock(current_file=0), DiskFault())
    disk.make_folder("log")
    tail.add(tail.begin(0, disk.create(segment_name(0))).copy_id(0))
    disk.sync_errors = 1
    for step in (tail.sync, tail.end):
        with pytest.raises(StoreFailedError):
            step()
    assert disk.exists(GUARD)


async def test_log_that_was_removed_after_a_crash_is_not_restored():
    volume = await with_unsynced_tail()
    volume.disk.unlink(segment_name(0))
    volume.confirmed.clear()
    await volume.check(volume.disk)


async def test_copy_of_a_torn_commit_restores_only_the_articles_that_have_a_body():
    volume = await with_unsynced_tail()
    disk = volume.disk.after_power_loss()
    for name in disk.names("persistent"):
        content = disk.contents(f"persistent/{name}")
        content[:] = content.replace(body(5), bytes(len(body(5))))
    del volume.confirmed[5]
    assert await volume.check(disk) == []


async def test_each_commit_takes_one_sync_and_a_flush_one_for_all():
    disk = PowerLossDisk()
    async with Volume(disk, StoreSettings(reserve=0)).running() as volume:
        await volume.append(1)  # creates the files
        await volume.append(1)  # creates the guard
        before = disk.syncs
        for _ in range(4):
            await volume.append(2)
        assert disk.syncs - before == 4
        for _ in range(2):
            await volume.log.flush()
        assert disk.syncs - before == 5


async def test_copies_never_count_as_articles_and_end_with_the_next_flush():
    async with Volume(PowerLossDisk()).running() as volume:
        await volume.append(1)
        await volume.append(2)
        marker = find_marker(volume.disk.names(GUARD))
        for has_copy in (True, False):
            stats = volume.store.stats
            assert (stats.messages, stats.live_bytes) == (3, 3 * (HEAD_SIZE + len(body(0))))
            assert volume.store.size_bytes == stats.written_bytes
            assert any(volume.store.read([marker.copy_id(1)])) == has_copy
            await volume.log.flush()
