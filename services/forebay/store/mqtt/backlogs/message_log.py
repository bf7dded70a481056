"""The MQTT message log: an internal queue that stores each undelivered or retained MQTT message once.

Messages are reference-counted, and stay on disk while they have a reference (a pin). References are held by each topic
filter's list of pending messages, by the topic that retains the message, and by an `Entry`, the handle that exists
while the message is being delivered.
"""

import asyncio
from collections import Counter, OrderedDict
from collections.abc import AsyncIterator, Callable, Iterable
from dataclasses import dataclass
from itertools import islice

from forebay.store.broker.internal_queue import RunningQueue
from forebay.store.mqtt.wire.messages import Publication

READ_MESSAGES = 512
READ_BYTES = 1 << 20
# Estimated memory of each, without the content.
ENTRY_BYTES = 300
REFERENCE_BYTES = 100
CACHED_BYTES = 700
PIN_BYTES = 100
CALLBACK_BYTES = 400


@dataclass(slots=True, eq=False)
class Entry:
    """A reference-counted handle to a message that is being dispatched or delivered."""

    position: int
    size: int
    expires_ms: int
    host: str
    unstored: Publication | None = None
    """The content of a message that is kept only in memory; None if it is stored in the message log.

    A message in memory has no log position of its own. Its `position` is that of the last stored message before it.
    """
    references: int = 1
    on_removal: Callable[[], None] | None = None
    damaged: bool = False


class MessageLog:
    """The log of stored MQTT messages, which is kept in an internal queue of the Store.

    This object is valid only until that queue stops. `cache_bytes` returns the memory limit for the cache of decoded
    messages.
    """

    def __init__(self, queue: RunningQueue, cache_bytes: Callable[[], int]) -> None:
        self.next = 0
        """The log position of the next message to be passed to the sessions."""
        self.count = 0
        self.sizes: Counter[str] = Counter()
        """The total size in bytes of the stored MQTT messages, by virtual host."""
        self.feed_bytes: Counter[str] = Counter()
        """Bytes of memory used by the per-filter message lists (feeds), by virtual host.

        The feeds update these counts.
        """
        self.record_bytes = 0
        """Bytes of memory used by `FeedRecords`, which tracks the saved lists of undelivered messages.

        `FeedRecords` updates this count.
        """
        self.removals = 0
        """A counter that increases whenever `flush` deletes messages from the MQTT message log."""
        self.in_flight = 0
        """Number of unacknowledged deliveries of all sessions. Each session's `Outbox` keeps it up to date."""
        self.work = asyncio.Event()
        """Event that wakes the dispatcher when `read` has new messages, or `load` has requests to serve."""
        self.stored = queue.stored
        """Function that takes a range of log positions, and returns those that still hold a message.

        The range must lie before the position `next`.
        """
        self._queue = queue
        self._cache_bytes = cache_bytes
        self._cache: OrderedDict[int, tuple[Publication, int]] = OrderedDict()
        """Cache of decoded messages by log position, each with its estimated bytes of memory."""
        self._cached = self._references = self._unstored_bytes = self._removed_bytes = 0
        self._entries: dict[int, Entry] = {}
        self._further_pins: dict[int, int] = {}
        """The reference count minus one of each stored message, by log position.

        The references (pins) keep a message on disk. Most messages have just one, and are not listed.
        """
        self._on_removal: dict[int, Callable[[], None]] = {}
        self._removed: list[int] = []
        self._flush_waits = False
        self._requests: dict[Callable[[], None], list[Entry]] = {}
        queue.notify(self.work.set)

    @property
    def size_bytes(self) -> int:
        """The size of all stored messages."""
        return self.sizes.total()

    @property
    def index_bytes(self) -> int:
        """Estimated bytes of memory for the data structures that track the stored MQTT messages."""
        pins = PIN_BYTES * len(self._further_pins) + CALLBACK_BYTES * len(self._on_removal)
        return self.feed_bytes.total() + self.record_bytes + pins + self._queue.shelf_memory_bytes

    def entry_bytes(self) -> int:
        """Estimate the bytes of memory for messages that are about to be sent to MQTT sessions.

        Deliveries that are sent but unacknowledged are not counted.
        """
        references = self._references - self.in_flight
        entries = min(len(self._entries), references)
        return ENTRY_BYTES * entries + REFERENCE_BYTES * references + self._unstored_bytes

    async def read(self) -> list[tuple[Entry, Publication]]:
        """Read the next stored MQTT messages, and return each as a handle with its decoded content.

        Each handle has one reference, which the caller must release.
        """
        return self._enter(await self._queue.read(READ_MESSAGES, READ_BYTES, shelve=True))

    async def skip_stored(self) -> range:
        """Skip all unread messages in the log without reading them, and return their range of positions.

        The caller must then pass every skipped message to either `adopt` or `read_skipped`.
        """
        skipped = await self._queue.skip_unread()
        self.next = skipped.stop
        return skipped

    def adopt(self, within: range, count: int, sizes: Counter[str]) -> None:
        """Keep `count` messages that `skip_stored` has skipped, by giving each one a reference.

        They are not read from disk.

        `within` is their range of log positions, and `sizes` has their total bytes for each virtual host.
        """
        self._queue.shelve_unread(within, count, sizes.total())
        self.count += count
        self.sizes.update(sizes)

    async def read_skipped(self, positions: Iterable[int]) -> AsyncIterator[list[tuple[Entry, Publication]]]:
        """Read messages that `skip_stored` passed over, and yield them in batches.

        The log `positions` must be ascending. Each message comes with a handle that holds one reference to it.
        """
        remaining = iter(positions)
        batch: list[int] = []
        while batch := [*batch, *islice(remaining, READ_MESSAGES - len(batch))]:
            contents, stop = await self._queue.shelve_first(batch, READ_BYTES)
            batch = [position for position in batch if position >= stop]
            yield self._enter(contents)

    def _enter(self, contents: dict[int, bytes]) -> list[tuple[Entry, Publication]]:
        self._trim_cache()
        found = []
        for position, content in contents.items():
            publication = Publication(content)
            entry = Entry(position, len(content), publication.expires_ms, publication.sender.host)
            found.append((entry, publication))
            self._entries[position] = entry
            self._keep(entry, publication)
            self.sizes[entry.host] += entry.size
        self._references += len(found)
        self.count += len(found)
        return found

    def unstored_entry(self, message: Publication, size: int) -> Entry:
        """Return a handle (`Entry`) for a message that is kept only in memory, and is not written to the log.

        The handle starts with one reference.
        """
        self._references += 1
        self._unstored_bytes += size + CACHED_BYTES
        return Entry(self.next - 1, size, message.expires_ms, message.sender.host, message)

    def entry_at(self, position: int, size: int, expires_ms: int, host: str) -> Entry:
        """Return a reference-counted handle to the stored message at a log position, adding one reference.

        Another reference must already keep that message on disk.
        """
        self._references += 1
        if entry := self._entries.get(position):
            entry.references += 1
        else:
            entry = self._entries[position] = Entry(position, size, expires_ms, host)
            self.pin(position)
        return entry

    def hold(self, entry: Entry) -> Entry:
        """Increase the reference count of a stored message's handle, and return the handle."""
        entry.references += 1
        self._references += 1
        return entry

    def release(self, entry: Entry) -> None:
        """Decrease the reference count of a stored message's handle.

        At zero, the handle no longer keeps the message on disk.
        """
        entry.references -= 1
        self._references -= 1
        if entry.references:
            return
        if entry.unstored:
            self._unstored_bytes -= entry.size + CACHED_BYTES
            return
        del self._entries[entry.position]
        if entry.on_removal:
            self._on_removal[entry.position] = entry.on_removal
        self.unpin(entry.position, entry.size, entry.host)

    def pin(self, position: int) -> None:
        """Add a reference (pin) that keeps a message on disk. The message must already have one."""
        self._further_pins[position] = self._further_pins.get(position, 0) + 1

    def unpin(self, position: int, size: int, host: str) -> None:
        """Remove a reference (pin) that keeps a message on disk. After the last one, `flush` deletes the message."""
        if further := self._further_pins.pop(position, 0):
            if further > 1:
                self._further_pins[position] = further - 1
            return
        self.count -= 1
        self.sizes[host] -= size
        self._removed.append(position)
        self._removed_bytes += size
        if cached := self._cache.pop(position, None):
            self._cached -= cached[1]
        if position in self._on_removal:
            self._on_removal.pop(position)()

    def flush(self) -> None:
        """Delete the messages that have no references left from disk, oldest first.

        Deleting a message requires its ID. If some IDs must first be read from disk, the deletion is postponed until
        `load` runs.
        """
        if self._removed and not self._queue.ended:  # Otherwise, the next run finds that nothing refers to them.
            self._flush_waits = not self._queue.can_remove(self._removed)
            if self._flush_waits:
                self.work.set()
                return
            self._queue.remove_shelved(self._removed, self._removed_bytes)
            self.removals += 1
        self._removed = []
        self._removed_bytes = 0

    def cached(self, entry: Entry) -> Publication | None:
        """Return the decoded message for a handle if it is in memory, or None if it must be read from disk."""
        if entry.unstored:
            return entry.unstored
        cached = self._cache.get(entry.position)
        return cached[0] if cached else None

    def request(self, entries: Iterable[Entry], done: Callable[[], None]) -> None:
        """Ask for these messages to be loaded from disk into the cache.

        `done` is called once at least the first message is loaded or found to be damaged.
        """
        if done not in self._requests:
            self._requests[done] = list(islice(entries, READ_MESSAGES))
            self.work.set()

    async def load(self) -> None:
        """Read the messages passed to `request` from disk into the cache, and call each request's callback."""
        for done in list(self._requests):
            self._trim_cache()
            await self._load(self._requests.pop(done))
            done()
            await asyncio.sleep(0)
        if self._flush_waits:
            await self._queue.prepare_removal(self._removed)
            self.flush()

    async def _load(self, entries: list[Entry]) -> None:
        wanted = dict[int, Entry]()
        size = 0
        for entry in entries:
            if entry.references and not self.cached(entry) and entry.position not in wanted and size < READ_BYTES:
                wanted[entry.position] = self.hold(entry)
                size += entry.size
        if not wanted:
            return
        for position, content in (await self._queue.read_again(wanted)).items():
            self._keep(wanted[position], Publication(content))
        for entry in wanted.values():
            if not (entry.damaged or entry.position in self._cache):
                entry.damaged = True
                self._queue.count_lost()
            self.release(entry)

    def _keep(self, entry: Entry, publication: Publication) -> None:
        self._cache[entry.position] = publication, entry.size + CACHED_BYTES
        self._cached += entry.size + CACHED_BYTES

    def _trim_cache(self) -> None:
        limit = self._cache_bytes()
        while self._cached > limit and len(self._cache) > 1:
            _, (_, size) = self._cache.popitem(last=False)
            self._cached -= size
