"""The messages that MQTT sessions wait for or that are retained, stored once in an internal queue.

The log holds each message for as long as anything refers to it, and the queue pages its body out meanwhile. Sessions
store only positions, so a broadcast costs one write.
"""

import asyncio
from collections import OrderedDict
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from itertools import islice

from forebay.store.broker.internal_queue import RunningQueue
from forebay.store.mqtt.messages import Publication

READ_MESSAGES, READ_BYTES = 512, 1 << 20
ENTRY_BYTES, REFERENCE_BYTES, CACHED_BYTES = 200, 100, 800
"""Estimated memory of each, without the queue's own metadata and the content."""


@dataclass(slots=True, eq=False)
class Entry:
    """A message in the log."""

    position: int
    size: int
    expires_ms: int
    references: int = 1
    on_removal: Callable[[], None] | None = None
    damaged: bool = False


class MessageLog:
    """One run of the queue. `cache_bytes` returns the memory for prepared messages."""

    def __init__(self, queue: RunningQueue, cache_bytes: Callable[[], int]) -> None:
        self.next = 0
        """The position from which no message has been passed to the sessions."""
        self.size_bytes = 0
        self.work = asyncio.Event()
        """Set when `read` or `load` has something to do."""
        self._queue = queue
        self._cache_bytes = cache_bytes
        self._cache: OrderedDict[Entry, Publication] = OrderedDict()
        self._cached = self._references = 0
        self._removed: list[int] = []
        self._requests: dict[Callable[[], None], list[Entry]] = {}
        queue.notify(self.work.set)

    @property
    def memory_bytes(self) -> int:
        """Estimated memory that cannot be paged out, as of the last `flush`."""
        return self._queue.held_memory_bytes + ENTRY_BYTES * self._queue.held + REFERENCE_BYTES * self._references

    async def read(self) -> list[tuple[Entry, Publication]]:
        """Return the next messages, each with one reference."""
        contents = await self._queue.read(READ_MESSAGES, READ_BYTES)
        self._trim_cache()
        found = []
        for position, content in contents.items():
            publication = Publication(content)
            entry = Entry(position, len(content), publication.expires_ms)
            found.append((entry, publication))
            self._keep(entry, publication)
            self.size_bytes += entry.size
        self._references += len(found)
        return found

    def hold(self, entry: Entry) -> Entry:
        """Add a reference."""
        entry.references += 1
        self._references += 1
        return entry

    def release(self, entry: Entry) -> None:
        """Remove a reference. After the last one, `flush` removes the message from disk."""
        entry.references -= 1
        self._references -= 1
        if not entry.references:
            self.size_bytes -= entry.size
            self._removed.append(entry.position)
            self._evict(entry)
            if entry.on_removal:
                entry.on_removal()

    def flush(self) -> None:
        """Acknowledge the released messages, oldest first."""
        removed = self._removed
        self._removed = []
        if not self._queue.ended:  # Otherwise, the next run finds that nothing refers to them.
            self._queue.acknowledge(removed)

    def cached(self, entry: Entry) -> Publication | None:
        """Return a message if it is in memory."""
        return self._cache.get(entry)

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

    async def _load(self, entries: list[Entry]) -> None:
        wanted = dict[int, Entry]()
        size = 0
        for entry in entries:
            if entry.references and entry not in self._cache and entry.position not in wanted and size < READ_BYTES:
                wanted[entry.position] = self.hold(entry)
                size += entry.size
        for position, content in (await self._queue.read_again(wanted)).items():
            self._keep(wanted[position], Publication(content))
        for entry in wanted.values():
            if not (entry.damaged or entry in self._cache):
                entry.damaged = True
                self._queue.count_lost()
            self.release(entry)

    def _keep(self, entry: Entry, publication: Publication) -> None:
        self._cache[entry] = publication
        self._cached += entry.size + CACHED_BYTES

    def _evict(self, entry: Entry) -> None:
        if self._cache.pop(entry, None):
            self._cached -= entry.size + CACHED_BYTES

    def _trim_cache(self) -> None:
        limit = self._cache_bytes()
        while self._cached > limit and len(self._cache) > 1:
            self._evict(next(iter(self._cache)))
