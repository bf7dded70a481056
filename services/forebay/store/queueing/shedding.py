"""Drops messages from a queue to free disk space, starting with the sources that have the most.

A flood of messages from one source therefore does not displace the few messages of another.
"""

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
"""Maximum number of message sources tracked separately. Further ones count as one, which bounds the memory."""

SourceOf = Callable[[pb.Message], str]


class _Entry(NamedTuple):
    seq: int
    size: int
    source: str


class Shedder:
    """Drops messages from any position in a queue without priorities, to free disk space.

    It groups the messages by source, such as the queue that a dead letter came from, and reads each message once to
    find its source. If anything else removes messages, it must read them all again. The dropped messages are passed to
    the `discard` callback.
    """

    def __init__(self, core: QueueCore, discard: Callable[[Sequence[Run]], None]) -> None:
        self._core = core
        self._level = get_levels(core.backing)[0]
        self._discard = discard
        self._sizes = Counter[str]()
        self._starts: dict[str, int] = {}
        """For each source of messages, the sequence number at which to start looking for its oldest message.

        The queue has no earlier message from that source.
        """
        self._counted_to = 0
        self._known_head: int | None = None

    async def truncate(self, max_bytes: int) -> None:
        """Drop the oldest messages until the ready messages total at most `max_bytes`."""
        backing = self._core.backing
        while backing.octets > max_bytes:
            if runs := backing.drop(1):
                self._discard(runs)
            else:
                await backing.warm_victims()
        self._core.grew(0)  # The next measurement must see the new size, or it would drop as much again.

    async def shed(self, size: Callable[[], int], source_of: SourceOf) -> None:
        """Free disk space by dropping about `size()` bytes of messages.

        `source_of` groups the messages by their source. The sources with the most bytes lose their oldest messages,
        until they are all cut down to about the same size.
        """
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
        """Read a page of messages from `position`, and return the sequence number, size and source of each.

        Also return the position of the next page, or None if there is none.
        """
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
    """Return the highest cap such that cutting all larger `sizes` down to it removes at least `excess`.

    For example, the sizes 10, 6 and 1 with an excess of 6 give a cap of 5. Returns 0 if no cap removes enough.
    """
    descending = sorted(sizes, reverse=True)
    above = 0
    for count, size in enumerate(descending, 1):
        above += size
        cap = (above - excess) // count
        if cap >= (descending[count] if count < len(descending) else 0):
            return cap
    return 0
