"""Garbage collection in a running message store."""

import asyncio
import errno
import random
import subprocess
from contextlib import suppress

import pytest

from forebay.msgstore import DiskFullError, MessageStore, RealDisk, StoreFailedError, StoreSettings
from support.common.eventually import eventually
from support.common.message_stores import SMALL, body, collected, ids, lost, opened, put, puts
from support.common.power_loss import PowerLossDisk, PowerLossFile
from support.common.prerequisites import missing

pytestmark = pytest.mark.slow

FILES = StoreSettings(file_size=64 * 1024, reserve=0)


async def test_gc_merges_mostly_empty_files():
    with opened(PowerLossDisk()) as store:
        await store.put(puts(range(60)))
        files = store.stats.files
        store.remove(ids(n for n in range(60) if n % 10))
        await collected(store)
        assert store.stats.files < files
        assert lost(store, range(0, 60, 10)) == []


async def test_empty_files_are_deleted_without_a_gc_run():
    with opened(PowerLossDisk()) as store:
        await store.put(puts(range(100)))
        store.remove(ids(range(100)))
        await eventually(lambda: store.stats.files == 1)
        assert store.stats.gc_runs == 0


async def test_gc_skips_the_current_write_file():
    with opened(PowerLossDisk()) as store:
        await store.put(puts(range(10)))
        store.remove(ids(range(10)))
        await asyncio.to_thread(store._collector.collect)
        assert store.stats.files == 1
        await store.put([put(50)])
        assert lost(store, [50]) == []


def disk_usage(directory):
    total = 0
    for path in (directory / "persistent").iterdir():
        # The collector may delete it meanwhile.
        with suppress(FileNotFoundError):
            total += path.stat().st_size
    return total


@pytest.mark.parametrize("retained", [3, 7, 50])
async def test_disk_usage_stays_within_twice_the_live_bytes_plus_two_files(tmp_path, retained):
    rng = random.Random(retained)
    with opened(RealDisk(tmp_path), FILES) as store:
        alive = set()
        for first in range(0, 3000, 100):
            await store.put(puts(range(first, first + 100), size=500))
            alive.update(range(first, first + 100))
            removed = [n for n in alive if rng.randrange(100) >= retained]
            store.remove(ids(removed))
            alive.difference_update(removed)
        await collected(store, FILES)
        assert lost(store, sorted(alive), 500) == []
        await eventually(lambda: disk_usage(tmp_path) <= 2 * store.stats.live_bytes + 2 * FILES.file_size)


async def test_reads_and_puts_stay_correct_during_gc(tmp_path, scale):
    with opened(RealDisk(tmp_path), FILES) as store:
        alive = []
        rng = random.Random(5)

        async def publish():
            for first in range(0, 3000 * scale, 50):
                await store.put(puts(range(first, first + 50), size=800))
                alive.extend(range(first, first + 50))
                for n in [n for n in alive if rng.random() < 0.3]:
                    alive.remove(n)
                    store.remove(ids([n]))

        async def consume():
            while not publishing.done():
                sample = rng.sample(alive, min(20, len(alive)))
                fetched = await store.fetch(ids(sample))
                wrong = [n for n, found in zip(sample, fetched, strict=True) if found != body(n, 800) and n in alive]
                assert wrong == []
                await asyncio.sleep(0)

        publishing = asyncio.create_task(publish())
        await asyncio.gather(publishing, consume(), consume())
        await collected(store, FILES)
        assert store.stats.gc_runs > 3
        assert lost(store, alive, 800) == []


async def test_messages_removed_while_gc_copies_them_stay_removed(monkeypatch):
    with opened(PowerLossDisk()) as store:
        await store.put(puts(range(60)))
        retained = list(range(0, 60, 5))
        real = PowerLossFile.copy_from

        def copy_from(file, source, size, offset):
            store.remove(ids(retained))
            return real(file, source, size, offset)

        monkeypatch.setattr(PowerLossFile, "copy_from", copy_from)
        store.remove(ids(n for n in range(60) if n % 5))
        await eventually(lambda: store.stats.messages == 0)
        await eventually(lambda: store.stats.files <= 2)
        assert store.stats.live_bytes == 0


async def test_gc_without_disk_space_loses_nothing_and_resumes_later(caplog):
    disk = PowerLossDisk()
    with opened(disk) as store:
        await store.put(puts(range(60)))
        disk.limit = disk.used() + 10
        store.remove(ids(n for n in range(60) if n % 5))
        await eventually(lambda: "file descriptors for garbage collection" in caplog.text)
        assert lost(store, range(0, 60, 5)) == []
        disk.limit = 1 << 30
        await collected(store)
        assert lost(store, range(0, 60, 5)) == []


async def test_gc_recovers_from_file_descriptor_exhaustion(monkeypatch):
    def no_descriptor(_, name):
        raise OSError(errno.EMFILE, "too many open files", name)

    with opened(PowerLossDisk(), StoreSettings(file_size=4096, reserve=0, open_files=1)) as store:
        await store.put(puts(range(60)))
        with monkeypatch.context() as patch:
            patch.setattr(PowerLossDisk, "open", no_descriptor)
            store.remove(ids(n for n in range(60) if n % 5))
            assert not await asyncio.to_thread(store._collector.collect)
        await collected(store)
        assert lost(store, range(0, 60, 5)) == []


async def test_file_missing_during_gc_loses_its_messages_but_store_keeps_running(tmp_path):
    disk = RealDisk(tmp_path)
    with opened(disk, StoreSettings(file_size=4096, reserve=0, open_files=1)) as store:
        await store.put(puts(range(60)))
        disk.unlink("persistent/0000000002.messages")
        store.remove(ids(n for n in range(60) if n % 5))
        await eventually(lambda: store.stats.damaged)
        await store.put([put(100)])
        assert lost(store, [*range(0, 60, 5), 100]) == [20, 25, 30]


async def test_corrupt_gc_copy_fails_the_store_and_preserves_the_source_files(monkeypatch):
    def bad_copy(file, source, size, offset):
        return file.append([bytes(size)])

    with opened(PowerLossDisk()) as store:
        await store.put(puts(range(60)))
        monkeypatch.setattr(PowerLossFile, "copy_from", bad_copy)
        store.remove(ids(n for n in range(60) if n % 5))
        await eventually(lambda: store._writer.failed)
        assert lost(store, range(0, 60, 5)) == []
        with pytest.raises(StoreFailedError, match="does not match the files"):
            await store.put([put(99)])


@pytest.fixture
def tiny_disk(tmp_path):
    """A real disk of 8 MiB."""
    command = ["mount", "-t", "tmpfs", "-o", "size=8m", "tmpfs", tmp_path]
    if subprocess.run(command, capture_output=True, check=False).returncode:
        missing("needs the right to mount a tmpfs")
    yield RealDisk(tmp_path)
    subprocess.run(["umount", tmp_path], check=True)


async def test_small_real_disk_fills_and_recovers(tiny_disk):
    """A put on the full disk raises, confirmed messages survive, and removals free space."""
    settings = StoreSettings(file_size=1 << 20, reserve=2 << 20)
    stored = []

    async def fill(store, first):
        for start in range(first, first + 10_000, 20):
            await store.put(puts(range(start, start + 20), size=10_000))
            stored.extend(range(start, start + 20))

    with opened(tiny_disk, settings) as store:
        with pytest.raises(DiskFullError):
            await fill(store, 0)
        assert len(stored) > 400
        assert lost(store, stored, 10_000) == []
        store.remove(ids(n for n in stored if n % 5))
        stored[:] = [n for n in stored if not n % 5]
        await collected(store, settings)
        with pytest.raises(DiskFullError):
            await fill(store, 30_000)
        assert len(stored) > 400
        assert lost(store, stored, 10_000) == []
    with opened(tiny_disk, settings) as store:
        assert lost(store, stored, 10_000) == []


async def test_disk_filled_by_another_file_fails_puts_but_preserves_messages(tmp_path):
    disk = PowerLossDisk(limit=60_000)
    store = MessageStore.open(disk, SMALL)
    await store.put(puts(range(60)))
    filler = disk.create("hog")
    filler.append([bytes(disk.free_bytes())])
    with pytest.raises(DiskFullError):
        await store.put([put(1000)])
    store.remove(ids(n for n in range(60) if n % 3))
    store.close()
    assert disk.free_bytes() >= 0
    with opened(disk) as store:
        assert store.recount((id, 1) for id in ids(range(0, 60, 3))) == []
        filler.truncate(0)
        await store.put([put(1000)])
        assert lost(store, [1000, *range(0, 60, 3)]) == []
