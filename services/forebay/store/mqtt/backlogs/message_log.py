"""The messages that MQTT sessions wait for or that are retained, stored once in an internal queue.

A message stays on disk while it is pinned: by each feed that lists its position, by the topic that retains it, and by
its `Entry`, which exists only while the message is about to be delivered.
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
    """A message that is in use."""

    position: int
    size: int
    expires_ms: int
    host: str
    unstored: Publication | None = None
    """The message itself if it is not in the log. `position` is then that of the message before it."""
    references: int = 1
    on_removal: Callable[[], None] | None = None
    damaged: bool = False


class MessageLog:
    """One run of the queue. `cache_bytes` returns the memory for prepared messages."""

    def __init__(self, queue: RunningQueue, cache_bytes: Callable[[], int]) -> None:
        self.next = 0
        """The position from which no message has been passed to the sessions."""
        self.count = 0
        self.sizes: Counter[str] = Counter()
        """The stored bytes of each virtual host."""
        self.feed_bytes: Counter[str] = Counter()
        """The memory of the feeds of each virtual host, which they maintain."""
        self.record_bytes = 0
        """The memory of the `FeedRecords`, which they maintain."""
        self.removals = 0
        """The number of flushes that have removed something."""
        self.in_flight = 0
        """The unacknowledged deliveries of all outboxes, which they maintain."""
        self.work = asyncio.Event()
        """Set when `read` or `load` has something to do."""
        self.stored = queue.stored
        """Returns the positions in a range before `next` that still have a message."""
        self._queue = queue
        self._cache_bytes = cache_bytes
        self._cache: OrderedDict[int, tuple[Publication, int]] = OrderedDict()
        """Messages and their memory, by position."""
        self._cached = self._references = self._unstored_bytes = self._removed_bytes = 0
        self._entries: dict[int, Entry] = {}
        self._further_pins: dict[int, int] = {}
        """A message with a single pin, as in most backlogs, is not listed."""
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
        """Estimated memory for finding the stored messages."""
        pins = PIN_BYTES * len(self._further_pins) + CALLBACK_BYTES * len(self._on_removal)
        return self.feed_bytes.total() + self.record_bytes + pins + self._queue.shelf_memory_bytes

    def entry_bytes(self) -> int:
        """Estimate the memory of the messages in use, except those in flight."""
        references = self._references - self.in_flight
        entries = min(len(self._entries), references)
        return ENTRY_BYTES * entries + REFERENCE_BYTES * references + self._unstored_bytes

    async def read(self) -> list[tuple[Entry, Publication]]:
        """Return the next messages, each with one reference."""
        return self._enter(await self._queue.read(READ_MESSAGES, READ_BYTES, shelve=True))

    async def skip_stored(self) -> range:
        """Move `next` to the end. Each message in the returned range then needs `adopt` or `read_skipped`."""
        skipped = await self._queue.skip_unread()
        self.next = skipped.stop
        return skipped

    def adopt(self, within: range, count: int, sizes: Counter[str]) -> None:
        """Give one pin each to skipped messages, without reading them. `sizes` has their bytes by virtual host."""
        self._queue.shelve_unread(within, count, sizes.total())
        self.count += count
        self.sizes.update(sizes)

    async def read_skipped(self, positions: Iterable[int]) -> AsyncIterator[list[tuple[Entry, Publication]]]:
        """Like `read`, for skipped messages in ascending order."""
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
        """Return an entry with one reference for a message that stays in memory."""
        self._references += 1
        self._unstored_bytes += size + CACHED_BYTES
        return Entry(self.next - 1, size, message.expires_ms, message.sender.host, message)

    def entry_at(self, position: int, size: int, expires_ms: int, host: str) -> Entry:
        """Return a new reference to a pinned message."""
        self._references += 1
        if entry := self._entries.get(position):
            entry.references += 1
        else:
            entry = self._entries[position] = Entry(position, size, expires_ms, host)
            self.pin(position)
        return entry

    def hold(self, entry: Entry) -> Entry:
        """Add a reference."""
        entry.references += 1
        self._references += 1
        return entry

    def release(self, entry: Entry) -> None:
        """Remove a reference."""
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
        """Add a pin to a message that has one."""
        self._further_pins[position] = self._further_pins.get(position, 0) + 1

    def unpin(self, position: int, size: int, host: str) -> None:
        """Remove a pin. After the last one, `flush` removes the message from disk."""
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
        """Acknowledge the released messages, oldest first. If some were never read, `load` may do that later."""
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
        """Return a message if it is in memory."""
        if entry.unstored:
            return entry.unstored
        cached = self._cache.get(entry.position)
        return cached[0] if cached else None

    def request(self, entries: Iterable[Entry], done: Callable[[], None]) -> None:
        """Call `done` when at least the first of these messages is cached, or is known to be damaged."""
        if done not in self._requests:
            self._requests[done] = list(islice(entries, READ_MESSAGES))
            self.work.set()

    async def load(self) -> None:
        """Serve the requests so far."""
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
