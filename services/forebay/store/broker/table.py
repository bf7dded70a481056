"""A durable key-value map that is stored as the messages of an internal queue.

Each record is an unacknowledged message that the queue keeps only on disk, with the key as its address. To replace a
record, the table publishes the new message and then acknowledges the old one. If a crash leaves both, the newer one
wins. Because the table is a queue, it gets the same checksums, replication and backups as other queues.
"""

import asyncio
from collections.abc import Callable
from contextlib import suppress

from forebay.common.clock import Clock
from forebay.common.errors import SettingsError, UnavailableError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.internal_queue import InternalQueue, RunningQueue

READ_MESSAGES = 4096
READ_BYTES = 4 << 20
RETRY_SECONDS = 0.2
_SIZE_BITS = 28
"""Number of low bits that hold a record's size in each integer of `Table._places`.

The higher bits hold the record's queue position. One integer for both saves a Python object per record.
"""
_UNREAD = -1


class Table:
    """A durable key-value map. Changes apply to `values` at once, and `run` writes them in batches."""

    def __init__(self, queue: InternalQueue, clock: Clock) -> None:
        self.values: dict[str, bytes] = {}
        self.queue = queue
        self._clock = clock
        self._running: RunningQueue | None = None
        """The handle for reading and writing the internal queue that stores this table.

        Each restart of the queue creates a new handle. The record positions in `_places` are valid for this one.
        """
        self._places: dict[str, int] = {}
        self._dirty: dict[str, None] = {}
        self._deferred: dict[str, Callable[[], bytes]] = {}
        self._waiting: list[Callable[[], None]] = []
        self._writing = False
        self._work = asyncio.Event()

    async def load(self) -> None:
        """Read the records. Raises `SettingsError` if they are unreadable."""
        await self.queue.recover()
        if process := self.queue.process:
            if not self.queue.is_running:
                problem = f"{process.spec.name} cannot be read ({process.reason})"
                raise SettingsError(f"{problem}: check the disk, or restore a backup")
            with self.queue.running() as self._running:
                self.values = await self._read(self._running)

    def put(self, key: str, value: bytes) -> None:
        """Set a record."""
        self._deferred.pop(key, None)
        if self.values.get(key) != value:
            self.values[key] = value
            self._dirty[key] = None
            self._work.set()

    def put_later(self, key: str, serialize: Callable[[], bytes]) -> None:
        """Set the record `key` to a value that `serialize` computes when the table's next write starts.

        Use it instead of `put` for a value that changes often.
        """
        self._deferred[key] = serialize
        self._dirty[key] = None
        self._work.set()

    def delete(self, key: str) -> None:
        """Remove a record, if it exists."""
        self._deferred.pop(key, None)
        if self.values.pop(key, None) is not None:
            self._dirty[key] = None
            self._work.set()

    def when_durable(self, done: Callable[[], None]) -> None:
        """Call `done` once all changes to the table so far are durable on the in-sync replicas.

        That may be at once. Callbacks run in the order in which they were registered.
        """
        if self._dirty or self._writing or self._waiting:
            self._waiting.append(done)
            self._work.set()
        else:
            done()

    async def flush(self) -> None:
        """Wait until all changes so far are durable on the in-sync replicas."""
        durable = asyncio.Event()
        self.when_durable(durable.set)
        await durable.wait()

    async def run(self) -> None:
        """Write the table's changes in batches to the internal queue that stores it, until cancelled.

        If that queue crashes, the write is retried until the queue has restarted.
        """
        while True:
            await self._work.wait()
            await self.queue.open()
            self._work.clear()
            self.values |= {key: serialize() for key, serialize in self._deferred.items()}
            self._deferred.clear()
            keys = self._dirty
            waiting = self._waiting
            self._dirty = {}
            self._waiting = []
            self._writing = True
            while keys and not await self._try_write(keys):
                await self._clock.sleep(RETRY_SECONDS)
            for done in waiting:
                done()
            self._writing = False

    async def _try_write(self, keys: dict[str, None]) -> bool:
        with suppress(UnavailableError), self.queue.running() as queue:
            if queue is not self._running:
                self._running = queue
                self._places = {}
                stored = await self._read(queue)
                keys |= {key: None for key in stored | self.values if stored.get(key) != self.values.get(key)}
            await self._write(queue, keys)
            return True
        return False

    async def _write(self, queue: RunningQueue, keys: dict[str, None]) -> None:
        if records := [pb.Message(address=key, body=self.values[key]) for key in keys if key in self.values]:
            queue.append(records)
        deleted = []
        for key in keys:
            if key in self.values:
                self._places.setdefault(key, _UNREAD)  # Both dictionaries then share the string.
            else:
                deleted.append(self._places.pop(key, _UNREAD))
        _remove(queue, deleted)
        await queue.commit()
        await self._read(queue)

    async def _read(self, queue: RunningQueue) -> dict[str, bytes]:
        """Read the unread records from the table's internal queue, and return their values by key.

        Older records with the same keys are removed from the queue.
        """
        found = {}
        while queue.unread:
            replaced = []
            for position, content in (await queue.read(READ_MESSAGES, READ_BYTES, shelve=True)).items():
                record = pb.Message.FromString(content)
                key = record.address
                replaced.append(self._places.get(key, _UNREAD))
                self._places[key] = position << _SIZE_BITS | len(content)
                found[key] = record.body
            _remove(queue, replaced)
        return found


def _remove(queue: RunningQueue, places: list[int]) -> None:
    stored = [divmod(place, 1 << _SIZE_BITS) for place in places if place != _UNREAD]
    queue.remove_shelved([position for position, _ in stored], sum(size for _, size in stored))
