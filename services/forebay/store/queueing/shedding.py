"""Drops messages of a queue for lack of disk space, so that those of a small source outlast the flood of another."""

import asyncio
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

from forebay.msgstore.queue_index.records import ranges
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.backing.positions import get_levels
from forebay.store.backing.queue_reader import LOAD_BYTES
from forebay.store.backing.run import Run
from forebay.store.queueing.queue_core import QueueCore

PAGE_MESSAGES = 4000
MAX_SOURCES = 10_000
"""Further sources count as one, which bounds the memory."""

SourceOf = Callable[[pb.Message], str]


class _Entry(NamedTuple):
    seq: int
    size: int
    source: str


class Shedder:
    """Removes messages from anywhere in a queue without priorities. `discard` receives them, held.

    It reads each message once to learn its source, and starts over when anything else has removed messages.
    """

    def __init__(self, core: QueueCore, discard: Callable[[Sequence[Run]], None]) -> None:
        self._core = core
        self._level = get_levels(core.backing)[0]
        self._discard = discard
        self._sizes = Counter[str]()
        self._starts: dict[str, int] = {}
        """For each source, a sequence number before which it has no message."""
        self._counted_to = 0
        self._known_head: int | None = None

    async def truncate(self, max_bytes: int) -> None:
        """Drop the oldest messages until the ready ones have at most this size."""
        backing = self._core.backing
        while backing.octets > max_bytes:
            if runs := backing.drop(1):
                self._discard(runs)
            else:
                await backing.warm_victims()

    async def shed(self, size: Callable[[], int], source_of: SourceOf) -> None:
        """Drop about `size` bytes: the oldest messages of the largest sources, which thereby approach one size."""
        backing = self._core.backing
        if self._head == self._known_head:
            await self._count(source_of)
        # A consumer can also remove messages behind the first one.
        if self._head != self._known_head or self._sizes.total() > backing.octets + backing.unacked_octets:
            self._forget()
            await self._count(source_of)
        if self._sizes.total():
            await self._drop(size(), source_of)
        else:  # The messages are unreadable.
            await self.truncate(max(0, backing.octets - size()))
        self._known_head = self._head

    @property
    def _head(self) -> int | None:
        head = self._level.head()
        return head.first if head else None

    def _forget(self) -> None:
        self._sizes.clear()
        self._starts.clear()
        self._counted_to = 0

    async def _count(self, source_of: SourceOf) -> None:
        end = self._level.next_seq
        position: int | None = max(self._counted_to, self._head or 0)
        while position is not None and position < end:
            entries, position = await self._read(position, source_of)
            for seq, size, source in entries:
                name = source if source in self._starts or len(self._starts) < MAX_SOURCES else ""
                self._sizes[name] += size
                self._starts.setdefault(name, seq)
                self._counted_to = seq + 1

    async def _drop(self, wanted: int, source_of: SourceOf) -> None:
        cap = common_cap(self._sizes.values(), wanted)
        position = min((self._starts[name] for name, size in self._sizes.items() if size > cap), default=None)
        dropped = 0
        while position is not None and position < self._counted_to and dropped < wanted:
            entries, position = await self._read(position, source_of)
            seqs = []
            chosen = dropped
            for seq, size, source in entries:
                name = source if source in self._starts else ""
                if chosen < wanted and seq < self._counted_to and self._sizes[name] > cap:
                    self._sizes[name] -= size
                    self._starts[name] = seq + 1
                    seqs.append(seq)
                    chosen += size
            while seqs and (runs := await self._level.hold(list(ranges(seqs)))):
                dropped += sum(run.size_bytes for run in runs)
                self._discard(runs)
                self._core.grew(0)  # The next measurement must see the new size, or it would drop as much again.

    async def _read(self, position: int, source_of: SourceOf) -> tuple[list[_Entry], int | None]:
        """Return a page of messages, and the position of the next one."""
        budget = self._core.deliveries
        await asyncio.sleep(0)  # Messages in memory are read without waiting.
        with budget.holder() as holder:
            await budget.acquire(holder, min(self._core.backing.octets, LOAD_BYTES))
            runs, following = await self._core.backing.browse(position, PAGE_MESSAGES, LOAD_BYTES)
            entries = [
                _Entry(seq, size, source_of(pb.Message.FromString(content)))
                for run in runs
                for seq, size, content in zip(run.seqs, run.sizes, run.contents or (), strict=True)
            ]
        return entries, following or None


def common_cap(sizes: Iterable[int], excess: int) -> int:
    """Return the highest size to which the larger ones can be cut so that together they lose `excess`, or else 0."""
    descending = sorted(sizes, reverse=True)
    above = 0
    for count, size in enumerate(descending, 1):
        above += size
        cap = (above - excess) // count
        if cap >= (descending[count] if count < len(descending) else 0):
            return cap
    return 0
