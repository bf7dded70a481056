"""A priority queue that stores the messages of each priority in a separate backing queue."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack
from itertools import groupby, repeat
from math import inf
from operator import attrgetter, methodcaller

from forebay.msgstore.queue_index.shared_marks import common_marks
from forebay.store.backing.arrivals import Arrivals
from forebay.store.backing.level_order import LevelOrder, next_quorum_level
from forebay.store.backing.positions import Level, get_levels
from forebay.store.backing.protocol import (
    BackingQueue,
    Batch,
    Browsed,
    LevelStats,
    QueueDamage,
    get_damage,
    set_deliveries,
)
from forebay.store.backing.run import Arrival, Run, Span, make_span, total

RANK = 48
"""Number of low bits in a priority queue's message position that hold the message's sequence number.

The higher bits identify the priority level. They are 0 for the highest priority, so positions sort by priority first.
"""
MAX_DROPPED_IN_TURNS = 10_000
"""Minimum `count` at which a `drop` call that empties a quorum queue takes a fast path.

Normally, messages are dropped one at a time, alternating between normal and high priority. The fast path drops all
messages of one priority, and then those of the other.
"""


class PriorityQueue:
    """A `BackingQueue` with priorities, built from one backing queue for each priority level.

    `levels` has those queues, priority 0 first. A message with a higher priority than the last level goes into that
    level. `order` returns the rule that selects the level to deliver or drop from. Counts are totals over all levels,
    and each returned `Run` or `Span` says which level it belongs to. Idle levels are skipped, to save time.

    `shared_marks` means that the levels share one set of named counters (see `mark`). Otherwise, every counter is
    stored in every level.
    """

    def __init__(
        self,
        levels: Sequence[BackingQueue],
        *,
        shared_marks: bool = False,
        order: Callable[[], LevelOrder] = lambda: LevelOrder.DROP_LOWEST,
    ) -> None:
        self._order = order
        self._levels = list(levels)
        self._top = len(levels) - 1
        self._shared_marks = shared_marks
        self._in_use = dict(enumerate(levels))
        """The priority levels that may have messages or pending disk work, by priority, lowest first.

        To add or remove a level, replace this dictionary with a new one instead of modifying it.
        """
        self._taken: list[BackingQueue] = []
        """The per-priority queues whose changes are being written to disk by the current commit."""

    def _use(self, level: int) -> BackingQueue:
        if level not in self._in_use:
            self._in_use = {used: self._levels[used] for used in sorted([*self._in_use, level])}
        return self._levels[level]

    def publish(self, arrivals: Sequence[Arrival]) -> list[Span]:
        """Assign sequence numbers to new messages, and return the assigned ranges in arrival order."""
        if not arrivals:
            return []
        columns = Arrivals.of(arrivals)
        levels = [*map(min, columns.priorities or bytes(len(columns.ids)), repeat(self._top))]
        by_level: dict[int, list[int]] = {}
        for position, level in enumerate(levels):
            by_level.setdefault(level, []).append(position)
        numbers: dict[int, int] = {}
        for level, positions in by_level.items():
            (span,) = self._use(level).publish(columns.select(positions))
            numbers[level] = span.first
        spans: list[Span] = []
        for level, same in groupby(levels):
            count = len([*same])
            spans.append(make_span((level, numbers[level], count)))
            numbers[level] += count
        return spans

    def take(self) -> Batch | None:
        """Return the unwritten changes of all priority levels as one batch, or None if there are none.

        See `BackingQueue`.
        """
        batches = {level: batch for level, queue in self._in_use.items() if (batch := queue.take())}
        self._in_use = {level: queue for level, queue in self._in_use.items() if level in batches or _is_busy(queue)}
        if not batches:
            return None
        self._taken = [self._levels[level] for level in batches]
        taken, arrivals, releases = zip(*batches.values(), strict=True)
        return Batch(sum(taken, ()), sum(arrivals, ()), sum(releases, ()))

    def write(self, batch: Batch, *, sync: bool = True) -> None:
        """Write the queue changes that `take` returned to disk, with an fsync if `sync` is set. See `BackingQueue`."""
        for queue, part in zip(self._taken, _parts(batch), strict=True):
            if part.needs_disk:
                queue.write(part, sync=sync)

    def settle(self, batch: Batch) -> int:
        """Complete the commit of a batch of changes that `write` has written; see `BackingQueue`.

        The published messages in it become ready for delivery, and the stored bodies of the removed messages are
        released.
        """
        return sum(queue.settle(part) for queue, part in zip(self._taken, _parts(batch), strict=True))

    @property
    def unsynced(self) -> bool:
        """Whether there are writes that have not been synced."""
        return any(queue.unsynced for queue in self._in_use.values())

    def sync(self) -> None:
        """Make all writes durable. See `BackingQueue`."""
        for queue in self._in_use.values():
            if queue.unsynced:
                queue.sync()

    def fetch(self, count: int, octets: int, *, counted: bool = True) -> list[Run]:
        """Return messages from the head of the queue, with their contents, and mark them as unacknowledged.

        The limits are `count` messages and `octets` bytes, but the first message may exceed `octets`.
        """
        fetched: list[Run] = []
        while count > 0 and self._alternates_levels:
            level = next_quorum_level(*self._levels)
            queue = self._levels[level]
            fits = not fetched or ((head := queue.head()) and head.size_bytes <= octets)
            if not (fits and (runs := queue.fetch(1, max(octets, 0), counted=counted))):
                return fetched
            fetched.append(runs[0].at_level(level))
            count -= 1
            octets -= runs[0].size_bytes
        for level, queue in self._highest_first():
            while count > 0 and (not fetched or ((head := queue.head()) and head.size_bytes <= octets)):
                runs = queue.fetch(count, max(octets, 0), counted=counted)
                if not runs:
                    break
                fetched += [run.at_level(level) for run in runs]
                count -= total(runs)
                octets -= sum(run.size_bytes for run in runs)
            if len(queue):
                break
        return fetched

    @property
    def cold(self) -> bool:
        """Whether the head message is paged out, so that `warm` must be awaited before `fetch`."""
        return any(queue.cold for queue in self._next_levels())

    @property
    def cooling(self) -> bool:
        """Whether the messages in memory will soon run out, so that `warm` should load more. See `BackingQueue`."""
        return any(queue.cooling for queue in self._next_levels())

    async def warm(self) -> None:
        """Load contents from disk for the next `fetch`. See `BackingQueue`."""
        for queue in self._next_levels():
            await queue.warm()

    def ack(self, spans: Sequence[Span]) -> None:
        """Acknowledge fetched messages, which removes them. See `BackingQueue`."""
        if len(spans) > 1:
            self.held(spans)
        for queue, part in self._by_level(spans):
            queue.ack(part)

    def requeue(self, spans: Sequence[Span]) -> None:
        """Return unacknowledged messages to their original positions. See `BackingQueue`."""
        self.held(spans)
        for queue, part in self._by_level(spans):
            queue.requeue(part)

    def set_deliveries(self, span: Span, times: int, *, on_disk_only: bool) -> None:
        """Replace the delivery count of unacknowledged messages; see `protocol.set_deliveries`."""
        set_deliveries(self._levels[span.level], _without_level(span), times, on_disk_only=on_disk_only)

    @property
    def damage(self) -> QueueDamage:
        """The missing or damaged data of all priority levels together."""
        return QueueDamage(*map(sum, zip(*map(get_damage, self._levels), strict=True)))

    def held(self, spans: Sequence[Span]) -> list[Run]:
        """Return the unacknowledged messages in these ranges, possibly without contents. See `BackingQueue`."""
        return [
            run.at_level(span.level) for span in spans for run in self._levels[span.level].held([_without_level(span)])
        ]

    def drop(self, count: int) -> list[Run]:
        """Take up to `count` messages that a length limit should drop, and return them, possibly without contents.

        They are the oldest ones. With priorities, the queue's `LevelOrder` chooses the level. They stay unacknowledged
        until `ack` or `requeue`.
        """
        dropped: list[Run] = []
        in_turns = count < max(len(self), MAX_DROPPED_IN_TURNS)
        while in_turns and len(dropped) < count and self._alternates_levels:
            level = next_quorum_level(*self._levels, needs_contents=False)
            if not (runs := self._levels[level].drop(1)):
                return dropped
            dropped.append(runs[0].at_level(level))
        for level, queue in self._victims_first() if len(dropped) < count else ():
            runs = queue.drop(count - total(dropped))
            dropped += [run.at_level(level) for run in runs]
            if total(dropped) == count or len(queue):
                break
        return dropped

    async def warm_victims(self) -> None:
        """Load from disk the messages that the next call of `drop` will take from the queue."""
        for _, queue in self._victims_first():
            if len(queue):
                await queue.warm_victims()
                if not self._alternates_levels:
                    return

    def expire(self, now_ms: int) -> list[Run]:
        """Take and return the expired ready messages whose metadata is in memory, possibly without contents.

        They stay unacknowledged until `ack` or `requeue`.
        """
        return [run.at_level(level) for level, queue in self._highest_first() for run in queue.expire(now_ms)]

    async def expire_deep(self, now_ms: int) -> list[Run]:
        """Take and return expired ready messages, including some of those that are only on disk.

        They stay unacknowledged until `ack` or `requeue`. See `BackingQueue`.
        """
        expired: list[Run] = []
        for level, queue in self._highest_first():
            expired += [run.at_level(level) for run in await queue.expire_deep(now_ms)]
        return expired

    def next_expiry(self) -> int:
        """Return a lower bound on the next expiry of a ready message, in Unix milliseconds; 0 for never."""
        return min(filter(None, map(methodcaller("next_expiry"), self._in_use.values())), default=0)

    async def contents_of(self, runs: Sequence[Run]) -> list[Run]:
        """Return these messages with their contents loaded, omitting damaged ones."""
        loaded: list[Run] = []
        for level, group in groupby(runs, key=lambda run: run.level):
            loaded += [run.at_level(level) for run in await self._levels[level].contents_of(list(group))]
        return loaded

    def head(self) -> Run | None:
        """Return the first ready message, possibly without its content, or None."""
        if self._alternates_levels and (head := self._levels[level := next_quorum_level(*self._levels)].head()):
            return head.at_level(level)
        for level, queue in self._highest_first():
            if head := queue.head():
                return head.at_level(level)
        return None

    def position(self, span: Span) -> int:
        """Return the queue position of a range's first message, from its priority level and its sequence number."""
        return (self._top - span.level) << RANK | span.first

    async def browse(self, position: int, count: int, octets: int) -> Browsed:
        """Return a page of messages without removing them, starting at `position` (0 for the queue's head).

        The page has at most `count` messages and `octets` bytes, but its first message may exceed `octets`.
        """
        page: list[Run] = []
        for rank in range(position >> RANK, len(self._levels)):
            level = self._top - rank
            first = position & ((1 << RANK) - 1) if rank == position >> RANK else 0
            if count <= 0 or octets <= 0:
                return Browsed(page, rank << RANK | first)
            browsed = await self._levels[level].browse(first, count, octets)
            if page and sum(run.size_bytes for run in browsed.runs) > octets:
                return Browsed(page, rank << RANK | first)
            page += [run.at_level(level) for run in browsed.runs]
            count -= total(browsed.runs)
            octets -= sum(run.size_bytes for run in browsed.runs)
            if browsed.next:
                return Browsed(page, rank << RANK | browsed.next)
        return Browsed(page, 0)

    @property
    def levels(self) -> Sequence[Level]:
        """The priority levels for reading by position, priority 0 first."""
        return [level for queue in self._levels for level in get_levels(queue)]

    async def purge(self) -> int:
        """Remove all ready messages and return their number."""
        return sum([await queue.purge() for queue in self._in_use.values()])

    def __len__(self) -> int:
        return sum(map(len, self._in_use.values()))

    @property
    def octets(self) -> int:
        """Size of the ready messages in bytes."""
        return sum(map(attrgetter("octets"), self._in_use.values()))

    @property
    def unacked(self) -> int:
        """Number of messages that have been taken from the queue, but not yet acknowledged or requeued."""
        return sum(map(attrgetter("unacked"), self._in_use.values()))

    @property
    def unacked_octets(self) -> int:
        """Size of the unacknowledged messages in bytes."""
        return sum(map(attrgetter("unacked_octets"), self._in_use.values()))

    @property
    def ram_octets(self) -> int:
        """Size of the contents in memory, in bytes."""
        return sum(map(attrgetter("ram_octets"), self._in_use.values()))

    def insides(self) -> list[LevelStats]:
        """Return the paging statistics and message rates of each priority level, highest priority first."""
        found: list[LevelStats] = []
        for level, queue in reversed(list(enumerate(self._levels))):
            (stats,) = queue.insides()
            stats.level = level
            found.append(stats)
        return found

    def set_target(self, duration: float) -> None:
        """Limit the messages in memory to `duration` seconds of traffic; inf for no limit."""
        for queue in self._levels:
            queue.set_target(duration)

    @property
    def duration(self) -> float:
        """The number of messages in memory divided by the total message rate of all priority levels, in seconds.

        It is infinite if the queue is idle.
        """
        stats = self.insides()
        rates = sum(
            level.ingress_rate + level.egress_rate + level.ack_ingress_rate + level.ack_egress_rate for level in stats
        )
        return sum(level.ram_count for level in stats) / rates if rates else inf

    def update_rates(self) -> None:
        """Update the average message rates, and recompute how many messages to keep in memory. See `BackingQueue`."""
        for queue in self._levels:
            queue.update_rates()

    @property
    def checkpoint_due(self) -> bool:
        """Whether `checkpoint` should be called."""
        return any(map(attrgetter("checkpoint_due"), self._in_use.values()))

    def checkpoint(self) -> None:
        """Compact the journal files of the queue's on-disk index. See `BackingQueue`."""
        for queue in self._in_use.values():
            if queue.checkpoint_due:
                queue.checkpoint()

    def mark(self, name: bytes, value: int) -> None:
        """Set a named counter (a mark) that is stored with the queue to `value`.

        A counter never decreases, unless its name begins with `marks.PINNED`. The value becomes durable together with
        the messages published before this call. See `QueueIndex.mark`.
        """
        if self._shared_marks:
            self._use(0).mark(name, value)
            return
        self._in_use = dict(enumerate(self._levels))
        for queue in self._levels:
            queue.mark(name, value)

    def marks(self) -> dict[bytes, int]:
        """Return the named counters (marks) that are stored with the queue."""
        if self._shared_marks:
            return self._levels[0].marks()
        return common_marks([queue.marks() for queue in self._levels])

    async def unmarked(self) -> list[Run]:
        """Return the recovered messages that were written after the last update of the queue's named counters (marks).

        A counter update is written after the messages that it describes, so a crash may have kept these messages but
        lost their updates. See `mark`.
        """
        return [run.at_level(level) for level, queue in self._highest_first() for run in await queue.unmarked()]

    def references(self) -> Iterator[tuple[bytes, int]]:
        """Yield the ID and reference count of each body that this queue has in the persistent message store.

        The message store rebuilds its reference counts from this.
        """
        for queue in self._levels:
            yield from queue.references()

    def close(self) -> None:
        """Flush and close the files. See `BackingQueue`."""
        with ExitStack() as stack:
            for queue in self._levels:  # level 0 closes last, because it has the marks of the others
                stack.callback(queue.close)

    def erase(self) -> None:
        """Delete the queue's files, and release its references to stored message bodies. See `BackingQueue`."""
        for queue in self._levels:
            queue.erase()

    def check(self) -> None:
        """Raise `BrokenQueueError` when an invariant does not hold."""
        for queue in self._levels:
            queue.check()

    def _highest_first(self) -> Iterator[tuple[int, BackingQueue]]:
        return reversed(self._in_use.items())

    def _victims_first(self) -> Iterator[tuple[int, BackingQueue]]:
        return iter(self._in_use.items()) if self._order() is LevelOrder.DROP_LOWEST else self._highest_first()

    @property
    def _alternates_levels(self) -> bool:
        """Whether deliveries currently alternate between high and normal priority.

        They do in a quorum queue that has ready messages of both priorities.
        """
        return self._top == 1 and self._order() is LevelOrder.QUORUM and all(map(len, self._levels))

    def _next_levels(self) -> Sequence[BackingQueue]:
        """Return the per-priority queues that the next delivery may come from.

        Their first messages must be in memory before that delivery.
        """
        highest = next(filter(len, reversed(self._in_use.values())), None)
        if highest is None:
            return ()
        return self._levels if self._alternates_levels else (highest,)

    def _by_level(self, spans: Sequence[Span]) -> Iterator[tuple[BackingQueue, list[Span]]]:
        for level, group in groupby(spans, key=attrgetter("level")):
            yield self._use(level), [*map(_without_level, group)]


def _is_busy(queue: BackingQueue) -> bool:
    """Return whether a priority level has messages, cached contents, unsynced writes or a checkpoint due."""
    return bool(len(queue) or queue.unacked or queue.unsynced or queue.ram_octets or queue.checkpoint_due)


def _parts(batch: Batch) -> Iterator[Batch]:
    """Split a batch of changes into one batch per priority level."""
    for taken, arrivals, releases in zip(*batch, strict=True):
        yield Batch((taken,), (arrivals,), (releases,))


def _without_level(span: Span) -> Span:
    return make_span((0, span.first, span.count))
