"""A backing queue over a real message store on one disk, with group commits."""

from contextlib import suppress

from forebay.msgstore import Disk, MessageStore, MessageStoreError, Put, QueueIndex, StoreSettings
from forebay.store.backing.run import Arrival, spans_of
from forebay.store.backing.variable_queue import VariableQueue
from support.common.fake_clock import FakeClock
from support.store.backing_queues import contents, fetch
from support.store.queue_indexes import DIRECTORY, DurableIndexes

SMALL = StoreSettings(file_size=4096, reserve=0)


class BackingQueueHarness:
    """A restartable queue with its stores. Messages are numbered; `content` returns the body for a number."""

    def __init__(self, disk: Disk, settings: StoreSettings = SMALL, *, checked: bool = True) -> None:
        self.disk = disk
        self.settings = settings
        self.checked = checked
        self.clock = FakeClock()
        self.store: MessageStore | None = None
        self.transient_bodies: MessageStore | None = None
        self.indexes: DurableIndexes | None = None
        self.queue: VariableQueue | None = None
        self.missing: list[bytes] = []
        """IDs that the queue referenced but the store lacked at the last start."""

    async def open(self, *, plain: bool = False) -> VariableQueue:
        """Open the queue. A `plain` one writes its own journal, as in the releases without a log."""
        self.store = MessageStore.open(self.disk, self.settings)
        self.transient_bodies = MessageStore.open(self.disk, self.settings, transient=True)
        self.indexes = None if plain else DurableIndexes(self.disk, self.store)
        index = QueueIndex(self.disk, DIRECTORY) if plain else self.indexes.open()
        self.queue = await VariableQueue.open(
            index, self.store, self.transient_bodies, self.clock, checked=self.checked
        )
        self.index = index
        if self.store.report.files and not self.store.report.clean:
            self.missing = self.store.recount(self.queue.references())
        return self.queue

    async def publish(self, arrivals: list[Arrival]) -> None:
        """Run a full group commit: write the bodies, then the index, then make the messages visible."""
        stored = [Put(arrival.id, (arrival.content,)) for arrival in arrivals if not arrival.embedded]
        if stored:
            await self.store.put(stored)
        self.queue.publish(arrivals)
        self.settle()

    def settle(self) -> None:
        if batch := self.queue.take():
            self.queue.write(batch)
            self.queue.settle(batch)

    async def take(self, count: int) -> list[bytes]:
        """Fetch and acknowledge messages, and return their contents."""
        runs = await fetch(self.queue, count)
        self.queue.ack(spans_of(runs))
        self.settle()
        return contents(runs)

    async def drain(self) -> list[bytes]:
        return await self.take(len(self.queue))

    async def close(self) -> None:
        """Close everything, ignoring disk errors."""
        for part in (self.queue, self.indexes, self.store, self.transient_bodies):
            if part is not None:
                with suppress(OSError, MessageStoreError):
                    part.close()
        self.queue = self.indexes = self.store = self.transient_bodies = None

    async def reopen(self, disk: Disk | None = None) -> VariableQueue:
        await self.close()
        self.disk = disk or self.disk
        return await self.open()


def content(number: int, size: int = 100) -> bytes:
    return (b"%d " % number).ljust(size, b".")


def arrivals(numbers, size: int = 100, *, embedded: bool = True) -> list[Arrival]:
    return [Arrival(content(n, size), n.to_bytes(16, "big"), embedded) for n in numbers]


def numbers(bodies: list[bytes]) -> list[int]:
    return [int(body.split()[0]) for body in bodies]
