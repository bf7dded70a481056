"""Helpers for backing queues: in-memory body stores and group commits."""

import asyncio
from collections.abc import Iterable, Sequence

from forebay.store.backing.priority_queue import PriorityQueue
from forebay.store.backing.run import Arrival, Run, Span, spans_of
from forebay.store.backing.variable_queue import VariableQueue
from support.common.fake_clock import FakeClock
from support.store.queue_indexes import DIRECTORY, DurableIndexes

ALL = 1 << 40


class MemoryBodies:
    """An in-memory `Bodies` that counts fetches and raises on removal of an unknown body."""

    def __init__(self) -> None:
        self.bodies: dict[bytes, bytes] = {}
        self.fetched = 0

    def put(self, id: bytes, body: bytes) -> None:
        self.bodies[id] = body

    async def fetch(self, ids: Sequence[bytes]) -> list[bytes | None]:
        await asyncio.sleep(0)
        self.fetched += len(ids)
        return [self.bodies.get(id) for id in ids]

    def remove(self, ids: Sequence[bytes]) -> None:
        for id in ids:
            del self.bodies[id]


class Stores:
    """The stores that a queue depends on."""

    def __init__(self, disk) -> None:
        self.disk = disk
        self.bodies = MemoryBodies()
        self.transient_bodies = MemoryBodies()
        self.clock = FakeClock()
        self.created = 0
        self._indexes: DurableIndexes | None = None

    def open_index(self, disk, directory):
        """Open an index. Another disk than the last, as after a power loss, is recovered first."""
        if not self._indexes or self._indexes.disk is not disk:
            self._indexes = DurableIndexes(disk)
        return self._indexes.open(directory)

    async def open(self, directory=DIRECTORY) -> VariableQueue:
        index = self.open_index(self.disk, directory)
        return await VariableQueue.open(index, self.bodies, self.transient_bodies, self.clock, checked=True)

    async def open_levels(self, top: int) -> PriorityQueue:
        return PriorityQueue([await self.open(f"{DIRECTORY}/p{level}") for level in range(top + 1)])

    def arrival(self, *, size=10, embedded=True, persistent=True, expiry=0, priority=0) -> Arrival:
        self.created += 1
        id = self.created.to_bytes(16, "big")
        content = (b"%d " % self.created).ljust(size, b".")
        if not embedded:
            (self.bodies if persistent else self.transient_bodies).put(id, content)
        return Arrival(content, id, embedded, expiry, priority, persistent)

    def arrivals(self, count: int, **options) -> list[Arrival]:
        return [self.arrival(**options) for _ in range(count)]


def settle(queue) -> int:
    """Run a group commit: changes become durable, then visible."""
    batch = queue.take()
    if batch is None:
        return 0
    queue.write(batch)
    return queue.settle(batch)


def publish(queue, arrivals) -> list[Span]:
    spans = queue.publish(arrivals)
    settle(queue)
    return spans


async def fetch(queue, count=1000, **options) -> list[Run]:
    """Fetch up to `count` messages, loading them from disk if necessary."""
    runs: list[Run] = []
    while count > 0 and len(queue):
        if queue.cold:
            await queue.warm()
        found = queue.fetch(count, ALL, **options)
        count -= sum(map(len, found))
        runs += found
    return runs


async def drain(queue) -> list[bytes]:
    """Fetch and acknowledge all messages, and return their contents."""
    runs = await fetch(queue, len(queue))
    queue.ack(spans_of(runs))
    settle(queue)
    return contents(runs)


def contents(runs: Iterable[Run]) -> list[bytes]:
    return [content for run in runs for content in run.contents]


def seqs(runs: Iterable[Run]) -> list[int]:
    return [seq for run in runs for seq in run.seqs]


def deliveries(runs: Iterable[Run]) -> list[int]:
    return [times for run in runs for times in run.deliveries or [0] * len(run)]


def span(first, count=1, level=0) -> Span:
    return Span(level, first, count)


def stages(queue) -> tuple[int, int, int, int, int]:
    """Return the lengths of q1, q2, delta, q3 and q4."""
    (insides,) = queue.insides()
    return insides.q1, insides.q2, insides.delta, insides.q3, insides.q4
