"""A priority queue built from one backing queue per priority level."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack
from itertools import groupby, repeat
from math import inf
from operator import attrgetter, methodcaller
from typing import TypeVar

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

T = TypeVar("T")

RANK = 48
"""Bit offset of the level's rank in a position. The highest priority has rank 0."""
MAX_DROPPED_IN_TURNS = 10_000
"""Beyond this many messages, a queue that is emptied is dropped level by level, which is much faster."""


class PriorityQueue:
    """A `BackingQueue` that delivers and drops from its levels in a `LevelOrder`.

    `levels` is ordered by priority, 0 first. Priorities above the top level are clamped. Runs and spans carry their
    level, and counts are sums over all levels. Only the levels that are in use are visited for a message or a commit.

    `shared_marks` says that the levels' indexes share their marks. Otherwise each level has to store every mark.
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
        """The levels that may have messages or work to do, lowest first. It is replaced, never changed in place."""
        self._taken: list[BackingQueue] = []
        """The levels of the batch in progress."""

    def _use(self, level: int) -> BackingQueue:
        if level not in self._in_use:
            self._in_use = {each: self._levels[each] for each in sorted([*self._in_use, level])}
        return self._levels[level]

    def publish(self, arrivals: Sequence[Arrival]) -> list[Span]:
        """See `BackingQueue`."""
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
        """See `BackingQueue`. The batch has a part for each level that has changes."""
        batches = {level: batch for level, queue in self._in_use.items() if (batch := queue.take())}
        self._in_use = {level: queue for level, queue in self._in_use.items() if level in batches or _is_busy(queue)}
        if not batches:
            return None
        self._taken = [self._levels[level] for level in batches]
        taken, arrivals, releases = zip(*batches.values(), strict=True)
        return Batch(sum(taken, ()), sum(arrivals, ()), sum(releases, ()))

    def write(self, batch: Batch, *, sync: bool = True) -> None:
        """See `BackingQueue`."""
        for queue, part in zip(self._taken, _parts(batch), strict=True):
            if part.needs_disk:
                queue.write(part, sync=sync)

    def settle(self, batch: Batch) -> int:
        """See `BackingQueue`."""
        return sum(queue.settle(part) for queue, part in zip(self._taken, _parts(batch), strict=True))

    @property
    def unsynced(self) -> bool:
        """See `BackingQueue`."""
        return any(queue.unsynced for queue in self._in_use.values())

    def sync(self) -> None:
        """See `BackingQueue`."""
        for queue in self._in_use.values():
            if queue.unsynced:
                queue.sync()

    def fetch(self, count: int, octets: int, *, counted: bool = True) -> list[Run]:
        """See `BackingQueue`."""
        fetched: list[Run] = []
        while count > 0 and self._takes_turns:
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
        """See `BackingQueue`."""
        return any(queue.cold for queue in self._next_levels())

    @property
    def cooling(self) -> bool:
        """See `BackingQueue`."""
        return any(queue.cooling for queue in self._next_levels())

    async def warm(self) -> None:
        """See `BackingQueue`."""
        for queue in self._next_levels():
            await queue.warm()

    def ack(self, spans: Sequence[Span]) -> None:
        """See `BackingQueue`."""
        if len(spans) > 1:
            self.held(spans)
        for queue, part in self._by_level(spans):
            queue.ack(part)

    def requeue(self, spans: Sequence[Span]) -> None:
        """See `BackingQueue`."""
        self.held(spans)
        for queue, part in self._by_level(spans):
            queue.requeue(part)

    def set_deliveries(self, span: Span, times: int, *, on_disk_only: bool) -> None:
        """See `protocol.set_deliveries`."""
        set_deliveries(self._levels[span.level], _without_level(span), times, on_disk_only=on_disk_only)

    @property
    def damage(self) -> QueueDamage:
        """See `protocol.get_damage`."""
        return QueueDamage(*map(sum, zip(*map(get_damage, self._levels), strict=True)))

    def held(self, spans: Sequence[Span]) -> list[Run]:
        """See `BackingQueue`."""
        return [
            run.at_level(span.level) for span in spans for run in self._levels[span.level].held([_without_level(span)])
        ]

    def drop(self, count: int) -> list[Run]:
        """See `BackingQueue`."""
        dropped: list[Run] = []
        in_turns = count < max(len(self), MAX_DROPPED_IN_TURNS)
        while in_turns and len(dropped) < count and self._takes_turns:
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
        """See `BackingQueue`."""
        for _, queue in self._victims_first():
            if len(queue):
                await queue.warm_victims()
                if not self._takes_turns:
                    return

    def expire(self, now_ms: int) -> list[Run]:
        """See `BackingQueue`."""
        return [run.at_level(level) for level, queue in self._highest_first() for run in queue.expire(now_ms)]

    async def expire_deep(self, now_ms: int) -> list[Run]:
        """See `BackingQueue`."""
        expired: list[Run] = []
        for level, queue in self._highest_first():
            expired += [run.at_level(level) for run in await queue.expire_deep(now_ms)]
        return expired

    def next_expiry(self) -> int:
        """See `BackingQueue`."""
        return min(filter(None, map(methodcaller("next_expiry"), self._in_use.values())), default=0)

    async def contents_of(self, runs: Sequence[Run]) -> list[Run]:
        """See `BackingQueue`."""
        loaded: list[Run] = []
        for level, group in groupby(runs, key=lambda run: run.level):
            loaded += [run.at_level(level) for run in await self._levels[level].contents_of(list(group))]
        return loaded

    def head(self) -> Run | None:
        """See `BackingQueue`."""
        if self._takes_turns and (head := self._levels[level := next_quorum_level(*self._levels)].head()):
            return head.at_level(level)
        for level, queue in self._highest_first():
            if head := queue.head():
                return head.at_level(level)
        return None

    def position(self, span: Span) -> int:
        """Combine the level's rank with the sequence number."""
        return (self._top - span.level) << RANK | span.first

    async def browse(self, position: int, count: int, octets: int) -> Browsed:
        """See `BackingQueue`."""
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
        """See `positions.get_levels`."""
        return [level for queue in self._levels for level in get_levels(queue)]

    async def purge(self) -> int:
        """See `BackingQueue`."""
        return sum([await queue.purge() for queue in self._in_use.values()])

    def __len__(self) -> int:
        return sum(map(len, self._in_use.values()))

    @property
    def octets(self) -> int:
        """See `BackingQueue`."""
        return sum(map(attrgetter("octets"), self._in_use.values()))

    @property
    def unacked(self) -> int:
        """See `BackingQueue`."""
        return sum(map(attrgetter("unacked"), self._in_use.values()))

    @property
    def unacked_octets(self) -> int:
        """See `BackingQueue`."""
        return sum(map(attrgetter("unacked_octets"), self._in_use.values()))

    @property
    def ram_octets(self) -> int:
        """See `BackingQueue`."""
        return sum(map(attrgetter("ram_octets"), self._in_use.values()))

    def insides(self) -> list[LevelStats]:
        """See `BackingQueue`."""
        found: list[LevelStats] = []
        for level, queue in reversed(list(enumerate(self._levels))):
            (stats,) = queue.insides()
            stats.level = level
            found.append(stats)
        return found

    def set_target(self, duration: float) -> None:
        """See `BackingQueue`."""
        for queue in self._levels:
            queue.set_target(duration)

    @property
    def duration(self) -> float:
        """See `BackingQueue`. Computed over all levels together."""
        stats = self.insides()
        rates = sum(
            level.ingress_rate + level.egress_rate + level.ack_ingress_rate + level.ack_egress_rate for level in stats
        )
        return sum(level.ram_count for level in stats) / rates if rates else inf

    def update_rates(self) -> None:
        """See `BackingQueue`."""
        for queue in self._levels:
            queue.update_rates()

    @property
    def checkpoint_due(self) -> bool:
        """See `BackingQueue`."""
        return any(map(attrgetter("checkpoint_due"), self._in_use.values()))

    def checkpoint(self) -> None:
        """See `BackingQueue`."""
        for queue in self._in_use.values():
            if queue.checkpoint_due:
                queue.checkpoint()

    def mark(self, name: bytes, value: int) -> None:
        """See `BackingQueue`."""
        if self._shared_marks:
            self._use(0).mark(name, value)
            return
        self._in_use = dict(enumerate(self._levels))
        for queue in self._levels:
            queue.mark(name, value)

    def marks(self) -> dict[bytes, int]:
        """See `BackingQueue`."""
        if self._shared_marks:
            return self._levels[0].marks()
        return common_marks([queue.marks() for queue in self._levels])

    async def unmarked(self) -> list[Run]:
        """See `BackingQueue`."""
        return [run.at_level(level) for level, queue in self._highest_first() for run in await queue.unmarked()]

    def references(self) -> Iterator[tuple[bytes, int]]:
        """See `BackingQueue`."""
        for queue in self._levels:
            yield from queue.references()

    def close(self) -> None:
        """See `BackingQueue`."""
        with ExitStack() as stack:
            for queue in self._levels:  # level 0 closes last, because it has the marks of the others
                stack.callback(queue.close)

    def erase(self) -> None:
        """See `BackingQueue`."""
        for queue in self._levels:
            queue.erase()

    def check(self) -> None:
        """See `BackingQueue`."""
        for queue in self._levels:
            queue.check()

    def _highest_first(self) -> Iterator[tuple[int, BackingQueue]]:
        return reversed(self._in_use.items())

    def _victims_first(self) -> Iterator[tuple[int, BackingQueue]]:
        return iter(self._in_use.items()) if self._order() is LevelOrder.DROP_LOWEST else self._highest_first()

    @property
    def _takes_turns(self) -> bool:
        """Whether the next message may come from either of two levels."""
        return self._top == 1 and self._order() is LevelOrder.QUORUM and all(map(len, self._levels))

    def _next_levels(self) -> Sequence[BackingQueue]:
        """Return the levels that must be in memory for the next delivery."""
        highest = next(filter(len, reversed(self._in_use.values())), None)
        if highest is None:
            return ()
        return self._levels if self._takes_turns else (highest,)

    def _by_level(self, spans: Sequence[Span]) -> Iterator[tuple[BackingQueue, list[Span]]]:
        for level, group in groupby(spans, key=attrgetter("level")):
            yield self._use(level), [*map(_without_level, group)]


def _is_busy(queue: BackingQueue) -> bool:
    """Return whether a level that has nothing to write still needs attention."""
    return bool(len(queue) or queue.unacked or queue.unsynced or queue.ram_octets or queue.checkpoint_due)


def _parts(batch: Batch) -> Iterator[Batch]:
    """Split a batch into one per level."""
    for taken, arrivals, releases in zip(*batch, strict=True):
        yield Batch((taken,), (arrivals,), (releases,))


def _without_level(span: Span) -> Span:
    return make_span((0, span.first, span.count))
