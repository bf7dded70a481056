"""Stores the messages that wait for an earlier one with the same ordering key.

They are kept on disk, with a small in-memory cache of those that are needed next.
"""

from collections.abc import Callable, Iterable, Sequence
from itertools import groupby
from typing import TYPE_CHECKING, cast

from forebay.msgstore.queue_index.records import ranges
from forebay.store.backing.positions import get_levels
from forebay.store.backing.priority_queue import RANK
from forebay.store.backing.protocol import BackingQueue
from forebay.store.backing.queue_reader import LOAD_BYTES, LOAD_MESSAGES
from forebay.store.backing.run import Run, Span, joined, make_span
from forebay.store.backing.run_queue import divided
from forebay.store.queueing.delivery.waiting_messages import KeyLine, WaitingMessages
from forebay.store.queueing.queue_core import RUN_OVERHEAD

if TYPE_CHECKING:
    from forebay.store.backing.variable_queue import VariableQueue

CACHE_BYTES = 16 << 20
MAX_READ_AHEAD = 64
"""Maximum number of messages cached for each blocked ordering key, when many messages are waiting."""
READ_AHEAD = 2048
"""Number of messages with blocked ordering keys that the queue skips before it pauses reading ahead.

Up to twice as many skipped messages are cached, so a normal backlog need not be read from disk again.
"""
MAX_GAP = 4


def number_of(level: int, seq: int) -> int:
    """Combine a priority level and a sequence number into one integer that sorts in delivery order.

    The level is 0, except for messages in the backlog of a quorum queue.
    """
    return seq - (level << RANK)


def span_of(number: int) -> Span:
    """Convert a result of `number_of` back to the priority level and sequence number of a single message."""
    return make_span((-(number >> RANK), number & ((1 << RANK) - 1), 1))


class ParkedMessages:
    """The messages of one queue that wait until an earlier message with the same ordering key is done.

    The queue's storage treats them as unacknowledged, and keeps them only on disk. Before a message can be taken out,
    `load` must have brought it into `cache`. Calls of `load` must not overlap.
    """

    def __init__(self, backing: BackingQueue) -> None:
        self.levels = cast("Sequence[VariableQueue]", get_levels(backing))
        self.table = WaitingMessages()
        self.cache: dict[int, Run] = {}
        """The in-memory cache of messages that wait for their ordering key, by message number (see `number_of`).

        Each value is a single message. Most include the message's contents.
        """
        self.cache_bytes = 0

    def read_ahead(self, keys: int) -> int:
        """Return how many waiting messages of each ordering key may be read from disk into the cache.

        `keys` is the number of ordering keys that share the cache.
        """
        if self.cache_bytes >= CACHE_BYTES:
            return 0
        message_bytes = RUN_OVERHEAD + self.table.size_bytes // (self.table.count or 1)
        return max(1, min(MAX_READ_AHEAD, CACHE_BYTES // message_bytes // (keys or 1)))

    def add(self, level: int, run: Run, lines: Sequence[KeyLine], keys: int) -> None:
        """Add fetched messages to the waiting lists of their ordering keys, which are given in `lines`.

        `keys` is the number of ordering keys among which the cache is divided.
        """
        self.levels[level].park(run.span)
        run = run.in_index().held(counted=True)  # Most are delivered next, which then needs no copy.
        first = number_of(level, run.first)
        ahead = self.read_ahead(keys) if self.table.count > 2 * READ_AHEAD else 3 * READ_AHEAD
        self.table.extend(first, run.sizes, run.expiries, lines)
        for at, (line, size) in enumerate(zip(lines, run.sizes, strict=True)):
            is_next = len(line.waiting) <= ahead or first + at < line.waiting[ahead]
            if is_next and self.cache_bytes + size < CACHE_BYTES:
                self.cache[first + at] = run.part(at, at + 1)
                self.cache_bytes += RUN_OVERHEAD + size

    def take(self, number: int) -> tuple[Run, KeyLine]:
        """Take a cached message out of its ordering key's waiting list, and return the message and that list.

        The message stays unacknowledged in the queue's storage.
        """
        run = self.cache.pop(number).held(counted=False)
        self.cache_bytes -= _memory_of(run)
        level = -(number >> RANK)
        self.levels[level].unpark(run.seqs, run.size_bytes, [run])
        return run.at_level(level) if level else run, self.table.remove(number)

    def fetch(self, numbers: Sequence[int], *, counted: bool) -> list[Run]:
        """Return messages for delivery that have finished waiting for their ordering key.

        `numbers` identifies them, in ascending order. They must be in the cache, and are removed from it. See
        `BackingQueue.fetch`.
        """
        fetched: list[Run] = []
        for rank, group in groupby(numbers, RANK.__rrshift__):
            runs = []
            for number in group:
                run = self.cache.pop(number)
                self.cache_bytes -= RUN_OVERHEAD + run.size_bytes
                self.table.remove(number)
                runs.append(run)
            runs = self.levels[-rank].fetch_parked(joined(runs), counted=counted)
            fetched += [run.at_level(-rank) for run in runs] if rank else runs
        return fetched

    async def load(self, numbers: Iterable[int], on_damaged: Callable[[int, KeyLine], None], *, contents: bool) -> None:
        """Read waiting messages from disk into the cache, in the order of `numbers`.

        One call loads at most a few thousand messages, or as many as fit in one read. A damaged message is removed, and
        `on_damaged` is called with its number and the waiting list of its ordering key.
        """
        for level, group in groupby(sorted(self._select(numbers)), lambda number: span_of(number).level):
            wanted = list(group)
            found = await self._read(level, wanted, contents=contents)
            for number in wanted:
                if number in found:
                    self._remember(number, found[number])
                else:
                    seq = span_of(number).first
                    self.levels[level].unpark(range(seq, seq + 1), self.table.size_of(number), [])
                    on_damaged(number, self.table.remove(number))

    def _select(self, numbers: Iterable[int]) -> set[int]:
        selected: set[int] = set()
        size = 0
        for number in numbers:
            if number in self.cache or number in selected:
                continue
            size += self.table.size_of(number)
            if selected and (len(selected) >= LOAD_MESSAGES or size > LOAD_BYTES):
                break
            selected.add(number)
        return selected

    async def _read(self, level: int, numbers: Sequence[int], *, contents: bool) -> dict[int, Run]:
        queue = self.levels[level]
        wanted = list(ranges(number + (level << RANK) for number in numbers))
        read = await queue.read_parked(_bridged(wanted))
        runs = [part for group in read for run in group for part, is_wanted in divided(run, wanted) if is_wanted]
        if contents:
            # A message without its body stays, so that the backing queue counts it as lost.
            runs += await queue.contents_of([run for run in runs if run.contents is None])
        else:
            runs = [run.with_contents(None) for run in runs]
        return {number_of(level, run.first + at): run.part(at, at + 1) for run in runs for at in range(len(run))}

    def _remember(self, number: int, run: Run) -> None:
        self.cache[number] = run
        self.cache_bytes += _memory_of(run)

    def clear_cache(self) -> None:
        """Free the memory of the cache."""
        self.cache = {}
        self.cache_bytes = 0


def _bridged(wanted: Sequence[range]) -> list[range]:
    """Merge ascending ranges of sequence numbers that are at most `MAX_GAP` apart.

    Reading the few unwanted messages between them costs less than a separate disk read.
    """
    joined: list[range] = []
    for seqs in wanted:
        if joined and seqs.start - joined[-1].stop <= MAX_GAP:
            joined[-1] = range(joined[-1].start, seqs.stop)
        else:
            joined.append(seqs)
    return joined


def _memory_of(run: Run) -> int:
    return RUN_OVERHEAD + (run.size_bytes if run.contents else 0)
