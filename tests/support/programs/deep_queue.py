"""Runs a very long queue in its own process: deep_queue.py DIRECTORY COUNT embedded|stored.

Publishes with a memory target of zero, restarts, and drains the queue. Prints the peak memory growth of each phase
in KiB.
"""

import asyncio
import sys
from pathlib import Path

from forebay.common.clock import SystemClock
from forebay.msgstore import DiskIndex, MessageStore, Put, QueueIndex, RealDisk, StoreSettings
from forebay.store.backing.run import Arrival, spans_of
from forebay.store.backing.variable_queue import VariableQueue
from support.store.backing_queues import contents, settle

BATCH = 1000
SIZE = 200
FETCH_BYTES = 1 << 20


def anonymous_memory() -> int:
    """Return the anonymous resident memory in KiB."""
    return int(Path("/proc/self/status").read_text().split("RssAnon:")[1].split()[0])


class MemoryGrowth:
    """Tracks the peak memory growth since it was created."""

    def __init__(self) -> None:
        self.before = anonymous_memory()
        self.peak = 0

    def sample(self) -> None:
        self.peak = max(self.peak, anonymous_memory() - self.before)


def content(number: int) -> bytes:
    return (b"%d " % number).ljust(SIZE, b".")


class DeepQueue:
    def __init__(self, directory: Path) -> None:
        self.disk = RealDisk(directory)
        self.directory = directory

    async def open(self) -> None:
        settings = StoreSettings(reserve=0)
        self.store = MessageStore.open(self.disk, settings, index=lambda: DiskIndex(self.directory / "places"))
        loop = asyncio.get_running_loop()
        self.index = await loop.run_in_executor(None, QueueIndex, self.disk, "queues/q")
        self.queue = await VariableQueue.open(self.index, self.store, self.store, SystemClock())
        self.queue.set_target(0)

    async def publish(self, count: int, growth: MemoryGrowth, *, embedded: bool) -> None:
        for first in range(0, count, BATCH):
            arrivals = [
                Arrival(content(n), n.to_bytes(16, "big"), embedded) for n in range(first, min(first + BATCH, count))
            ]
            if not embedded:
                await self.store.put([Put(arrival.id, (arrival.content,)) for arrival in arrivals])
            self.queue.publish(arrivals)
            self.commit()
            growth.sample()

    async def drain(self, growth: MemoryGrowth) -> int:
        """Consume all messages, check their order, and return their number."""
        expected = 0
        while len(self.queue):
            if self.queue.cold:
                await self.queue.warm()
            runs = self.queue.fetch(BATCH, FETCH_BYTES)
            for found in contents(runs):
                assert int(found.split()[0]) == expected
                expected += 1
            self.queue.ack(spans_of(runs))
            self.commit()
            growth.sample()
        return expected

    def commit(self) -> None:
        batch = self.queue.take()
        if batch:
            self.queue.write(batch, sync=False)
            self.queue.settle(batch)
        if self.queue.checkpoint_due:
            self.queue.checkpoint()

    def close(self) -> None:
        settle(self.queue)
        self.queue.close()
        self.store.close()


async def main(directory: Path, count: int, *, embedded: bool) -> None:
    deep = DeepQueue(directory)
    await deep.open()
    publishing = MemoryGrowth()
    await deep.publish(count, publishing, embedded=embedded)
    assert len(deep.queue) == count
    deep.close()
    starting = MemoryGrowth()
    await deep.open()
    starting.sample()
    assert len(deep.queue) == count
    draining = MemoryGrowth()
    assert await deep.drain(draining) == count
    deep.close()
    sys.stdout.write(f"{publishing.peak} {starting.peak} {draining.peak}\n")


if __name__ == "__main__":
    asyncio.run(main(Path(sys.argv[1]), int(sys.argv[2]), embedded=sys.argv[3] == "embedded"))
