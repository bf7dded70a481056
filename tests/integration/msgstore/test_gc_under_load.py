"""Garbage collection under full load: disk usage stays bounded, and SIGKILL loses nothing."""

import asyncio
import errno
import random
import subprocess
import sys
import time
from contextlib import suppress

import pytest

from forebay.msgstore import DiskIndex, MessageStore, Put, RealDisk, SlabIndex, StoreSettings
from forebay.msgstore.bodies.garbage_collector import Collector
from forebay.msgstore.bodies.writer import MAX_GC_BACKLOG
from support.common.environment import TESTS
from support.common.eventually import eventually
from support.common.message_stores import body, collected, ids, message_id, opened
from support.programs import gc_process

pytestmark = pytest.mark.slow

FILE = 1 << 20
SETTINGS = StoreSettings(file_size=FILE, reserve=0)
IN_PROGRESS_FILES = MAX_GC_BACKLOG + 4
"""Files allowed above the idle bound: the GC backlog, the pair being merged, its copy, and the next file."""


@pytest.fixture
def long_throttle_timeout(monkeypatch):
    """The disk is bounded only while the writer waits for the collector, which a busy machine may stall."""
    monkeypatch.setattr("forebay.msgstore.bodies.writer.THROTTLE_TIMEOUT", 60)


def disk_usage(directory):
    total = 0
    for path in (directory / "persistent").iterdir():
        # The collector may delete it meanwhile.
        with suppress(FileNotFoundError):
            total += path.stat().st_size
    return total


class Load:
    """Unthrottled publishers that remove most messages immediately and retain the rest."""

    def __init__(self, store, directory, *, size, kept, total):
        self.store = store
        self.directory = directory
        self.kept = kept
        self.data = random.Random(size).randbytes(size)
        self.batch = max(2, 20_000 // size)
        self.batches = iter(range(0, total, self.batch))
        self.alive = []
        self.peak = self.worst = 0

    async def publish(self):
        rng = random.Random(7)
        for first in self.batches:
            numbers = range(first, first + self.batch)
            await self.store.put([Put(message_id(n), (self.data,)) for n in numbers])
            retained = {n for n in numbers if rng.random() < self.kept}
            self.alive += retained
            self.store.remove(ids(set(numbers) - retained))

    async def watch(self, publishing):
        """Record the largest excess of disk usage over the bound."""
        while not publishing.done():
            used = disk_usage(self.directory)
            self.peak = max(self.peak, self.store.stats.live_bytes)
            self.worst = max(self.worst, used - 2 * self.peak - (2 + IN_PROGRESS_FILES) * FILE)
            await asyncio.sleep(0)

    async def run(self):
        publishing = asyncio.gather(*(self.publish() for _ in range(4)))
        await asyncio.gather(publishing, self.watch(publishing))


@pytest.mark.parametrize(("size", "kept", "total"), [(1000, 0.05, 30_000), (1000, 0.4, 20_000), (120_000, 0.1, 1_000)])
@pytest.mark.usefixtures("long_throttle_timeout")
async def test_disk_usage_stays_bounded_under_full_publish_load(tmp_path, size, kept, total, scale):
    with opened(RealDisk(tmp_path), SETTINGS) as store:
        load = Load(store, tmp_path, size=size, kept=kept, total=total * scale)
        await load.run()
        assert load.worst <= 0
        await collected(store, SETTINGS)
        await eventually(lambda: disk_usage(tmp_path) <= 2 * store.stats.live_bytes + 2 * FILE)
        assert store.stats.gc_deleted_files > 10
        assert store.stats.messages == len(load.alive)
        assert await store.fetch(ids(load.alive)) == [load.data] * len(load.alive)


@pytest.mark.usefixtures("long_throttle_timeout")
async def test_slow_collection_slows_publishers_down_instead_of_filling_the_disk(tmp_path, monkeypatch):
    real = Collector._copy_pair

    def slowly(collector, pair):
        time.sleep(0.05)
        real(collector, pair)

    monkeypatch.setattr(Collector, "_copy_pair", slowly)
    with opened(RealDisk(tmp_path), SETTINGS) as store:
        load = Load(store, tmp_path, size=20_000, kept=0.2, total=3_000)
        await load.run()
        assert load.worst <= 0


async def test_gc_without_disk_space_does_not_block_publishers(tmp_path, monkeypatch):
    def no_space(collector, pair):
        raise OSError(errno.ENOSPC, "no space left")

    monkeypatch.setattr(Collector, "_copy_pair", no_space)
    monkeypatch.setattr("forebay.msgstore.bodies.writer.THROTTLE_TIMEOUT", 3600)
    with opened(RealDisk(tmp_path), SETTINGS) as store:
        load = Load(store, tmp_path, size=20_000, kept=0.2, total=1_000)
        await load.run()
        assert store.stats.messages == len(load.alive)


class StoreProcess:
    """A store process to be killed, and the messages that must survive."""

    def __init__(self, directory, seed, index_kind, stage="any", run=1):
        command = [sys.executable, "-m", gc_process.__name__, directory, seed, index_kind, stage, run]
        self.process = subprocess.Popen(list(map(str, command)), stdout=subprocess.PIPE, text=True, cwd=TESTS)
        self.owned = set()
        self.collections = 0

    def read_until(self, done):
        """Parse the process output until `done` returns true or the process exits."""
        for line in self.process.stdout:
            word, *numbers = line.split()
            if word == "put":
                self.owned.update(range(*map(int, numbers)))
            elif word == "remove":
                self.owned.difference_update(map(int, numbers))
            else:
                self.collections += 1
            if done():
                return

    def kill(self):
        self.process.kill()
        self.read_until(lambda: False)
        self.process.stdout.close()
        assert self.process.wait() == -9


def reopen(directory, index_kind):
    index = DiskIndex(directory / "places") if index_kind == "disk" else SlabIndex()
    return MessageStore(RealDisk(directory), gc_process.SETTINGS, index, transient=False)


async def missing(store, owned):
    """Return the numbers of the messages that are missing or altered."""
    numbers = sorted(owned)
    found = await store.fetch(ids(numbers))
    return [n for n, content in zip(numbers, found, strict=True) if content != body(n, gc_process.SIZE)]


async def check(directory, index_kind, owned):
    """Assert that the store holds exactly the owned messages."""
    store = reopen(directory, index_kind)
    try:
        assert store.recount((message_id(n), 1) for n in sorted(owned)) == []
        assert await missing(store, owned) == []
        assert store.stats.messages == len(owned)
        await collected(store, gc_process.SETTINGS)
        assert await missing(store, owned) == []
    finally:
        store.close()


@pytest.mark.parametrize("stage", gc_process.STAGES)
async def test_sigkill_at_each_gc_stage_loses_no_message(tmp_path, index_kind, stage):
    victim = StoreProcess(tmp_path, 1, index_kind, stage, 5)
    victim.read_until(lambda: False)
    victim.kill()
    assert victim.owned
    await check(tmp_path, index_kind, victim.owned)


async def test_sigkill_at_random_times_during_gc_loses_no_message(tmp_path, index_kind, scale):
    for seed in range(3 * scale):
        directory = tmp_path / str(seed)
        directory.mkdir()
        rng = random.Random(seed)
        victim = StoreProcess(directory, seed, index_kind)
        wanted = rng.randrange(1, 12)
        victim.read_until(lambda victim=victim, wanted=wanted: victim.collections >= wanted)
        await asyncio.sleep(rng.random() / 50)
        victim.kill()
        await check(directory, index_kind, victim.owned)
