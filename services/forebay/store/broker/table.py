"""A durable map of keys to values, stored as an internal queue whose messages are all on its `Shelf`.

A record is a message with its key as the address. To replace one, the table publishes the new record and then
acknowledges the old; after a crash the newest wins. Checksums, mirrors and backups therefore apply as to any queue.
"""

import asyncio
from collections.abc import Callable
from contextlib import suppress

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.clock import Clock
from forebay.runtime.errors import SettingsError, UnavailableError
from forebay.store.broker.internal_queue import InternalQueue, RunningQueue

READ_MESSAGES = 4096
READ_BYTES = 4 << 20
RETRY_SECONDS = 0.2
_SIZE_BITS = 28
"""A place is the position of a record, followed by its size in this many bits. That saves an object per record."""
_UNREAD = -1


class Table:
    """Changes apply to `values` at once, and `run` writes them in batches."""

    def __init__(self, queue: InternalQueue, clock: Clock) -> None:
        self.values: dict[str, bytes] = {}
        self.queue = queue
        self._clock = clock
        self._running: RunningQueue | None = None
        """The run of the queue to which `_places` belongs."""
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
        """Like `put`, for a value that changes often. It is computed when the next write starts."""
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
        """Call `done`, possibly at once, when all changes so far are on the in-sync replicas, in order."""
        if self._dirty or self._writing or self._waiting:
            self._waiting.append(done)
            self._work.set()
        else:
            done()

    async def flush(self) -> None:
        """Like `when_durable`, but wait."""
        durable = asyncio.Event()
        self.when_durable(durable.set)
        await durable.wait()

    async def run(self) -> None:
        """Write the changes, until cancelled. After a crash of the queue, they are written when it has restarted."""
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
        """Shelve and return the new records, and remove those that they replace."""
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
