"""Plans which message positions each batch reads from a queue.

It also converts these plans to and from the JSON that is stored in checkpoints.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from operator import index
from typing import Any, Self

from forebay.pb.store.v1 import store_pb2 as pb

LEVEL_POSITIONS = 1 << 48
"""Number of message positions reserved for each priority level of a queue.

Each level's positions begin at a multiple of this number.
"""


@dataclass(frozen=True)
class QueueRanges:
    """The messages that one Spark batch reads from one queue, as a range of positions per priority level.

    A position is a message's sequence number in its queue.
    """

    queue_id: str
    levels: tuple[range, ...]
    """The positions that the batch reads in each priority level of the queue, highest priority first."""
    gaps: tuple[range, ...] = ()
    """Ranges of queue positions that already held no messages when reading began.

    They may lie in this batch or in a later one. Finding no message there does not count as data loss.
    """
    incarnation: str = ""
    """The queue's incarnation ID, which changes when the queue is restored or created again.

    Empty in a checkpoint or progress record that was stored before queues had incarnations.
    """
    period: int = field(default=0, compare=False)
    """Identifies the period of the Store's uptime in which this batch was planned, or 0 if unknown.

    A new period begins at each restart or failover of the Store.
    """
    last_times: tuple[int, ...] = field(default=(), compare=False)
    """Per priority level, the receive time of the last message before the batch's end; 0 if unknown.

    If that position later has another time, the Store was restored from a snapshot and has reused the position.
    """

    @classmethod
    def at_head(cls, positions: pb.GetPositionsResponse) -> Self:
        """Return the starting point for reading a queue from its oldest messages.

        It has the form of an empty batch that ends just before those messages.
        """
        levels = tuple(range(level.first, level.first) for level in positions.levels)
        gaps = tuple(range(gap.start, gap.end) for level in positions.levels for gap in level.gaps)
        return cls(positions.queue_id, levels, gaps, positions.incarnation, positions.period)

    @property
    def ends(self) -> list[int]:
        """For each priority level of the queue, the message position at which the next batch begins."""
        return [level.stop for level in self.levels]

    @property
    def is_empty(self) -> bool:
        """Whether the batch has no positions."""
        return not any(self.levels)

    @property
    def rows(self) -> int:
        """Expected number of messages in the batch. Fewer are read if some leave the queue in the meantime."""
        return sum(count_outside(level, self.gaps) for level in self.levels)

    def continues_in(self, positions: pb.GetPositionsResponse, *, read_only: bool = False) -> bool:
        """Return whether reading can continue after this batch in the queue that `positions` describes.

        It cannot if the queue was recreated, or was restored to a state from before the batch.
        """
        # The Store has no observation of a batch without an incarnation. Nothing is removed, so its positions suffice.
        unrecorded = read_only and not self.incarnation
        if read_only:
            limits = [level.next if unrecorded else level.observed for level in positions.levels]
        else:
            limits = [level.reserved for level in positions.levels]
        return (
            positions.queue_id == self.queue_id
            and (unrecorded or self._has_incarnation_of(positions))
            and len(limits) == len(self.ends)
            and all(end <= limit for end, limit in zip(self.ends, limits, strict=True))
        )

    def _has_incarnation_of(self, positions: pb.GetPositionsResponse) -> bool:
        if self.incarnation:
            return self.incarnation == positions.incarnation
        return positions.reserved_without_incarnation or not any(end % LEVEL_POSITIONS for end in self.ends)

    def missing_before(self, starts: Sequence[int]) -> int:
        """Return how many messages lie between the end of this batch and the positions `starts`.

        `starts` has one position per priority level.
        """
        return sum(count_outside(between, self.gaps) for between in map(range, self.ends, starts, strict=False))

    def lag(self, positions: pb.GetPositionsResponse) -> int:
        """Return the number of messages in the queue after this batch.

        It can be too high if the Store has not listed all ranges of empty positions.
        """
        lag = 0
        for end, level in zip(self.ends, positions.levels, strict=True):
            gaps = (range(gap.start, gap.end) for gap in level.gaps)
            lag += min(count_outside(range(max(end, level.first), level.next), gaps), level.count)
        return lag

    def following(
        self, positions: pb.GetPositionsResponse, ends: Sequence[int] | None = None, max_rows: int | None = None
    ) -> QueueRanges:
        """Plan the batch that follows this one.

        It ends no later than `ends`, which has one position per priority level. It has at most `max_rows` positions,
        which go to the higher priorities first.
        """
        levels: list[range] = []
        for at, level in enumerate(positions.levels):
            stop = level.next if ends is None else min(level.next, ends[at])
            start = max(self.levels[at].stop, min(level.first, stop))
            count = max(stop - start, 0) if max_rows is None else min(max(stop - start, 0), max_rows)
            levels.append(range(start, start + count))
            max_rows = None if max_rows is None else max_rows - count
        ahead = [range(batch.start, level.next) for batch, level in zip(levels, positions.levels, strict=True)]
        gaps = tuple(gap for gap in self.gaps if any(overlap(gap, span) for span in ahead))
        return QueueRanges(
            self.queue_id, tuple(levels), gaps, self.incarnation or positions.incarnation, positions.period
        )

    def split(self, max_rows: int) -> Iterator[range]:
        """Divide the batch into ranges of at most `max_rows` message positions.

        Each priority level is divided evenly into ranges of its own. The same batch always gives the same ranges.
        """
        for level in self.levels:
            count = -(-len(level) // max_rows)
            for part in range(count):
                yield level[part * len(level) // count : (part + 1) * len(level) // count]

    def to_json(self) -> dict[str, Any]:
        """Return these queue positions as a JSON-compatible dict, for storing in checkpoints and archives."""
        value = {"id": self.queue_id, "levels": _to_pairs(self.levels), "gaps": _to_pairs(self.gaps)}
        identity = {"incarnation": self.incarnation, "period": self.period}
        times = {"lastTimes": list(self.last_times)} if any(self.last_times) else {}
        return {**value, **{key: known for key, known in identity.items() if known}, **times}

    @classmethod
    def from_json(cls, value: Any) -> Self:
        """Parse the result of `to_json`. Raises `ValueError`."""
        try:
            levels, gaps = _from_pairs(value["levels"]), _from_pairs(value.get("gaps", ()))
            if not 0 <= (period := index(value.get("period", 0))) < 1 << 63:
                raise ValueError
            last_times = tuple(map(index, value.get("lastTimes", ())))
            return cls(str(value.get("id", "")), levels, gaps, str(value.get("incarnation", "")), period, last_times)
        except AttributeError, KeyError, TypeError, ValueError:
            raise ValueError('describe each queue as {"levels": [[START, END], ...]}') from None


def overlap(one: range, other: range) -> range:
    """Return the positions that are in both ranges."""
    return range(max(one.start, other.start), min(one.stop, other.stop))


def count_outside(positions: range, gaps: Iterable[range]) -> int:
    """Count the numbers in the range `positions` that lie outside all of the ranges `gaps`."""
    return len(positions) - sum(len(overlap(positions, gap)) for gap in gaps)


def share_rows(backlogs: Mapping[str, int], max_rows: int) -> dict[str, int]:
    """Divide `max_rows` equally among queues, given the number of unread messages in each.

    If a queue has fewer messages than its share, the remainder goes to the other queues.
    """
    shares: dict[str, int] = {}
    for queue in sorted(backlogs, key=backlogs.__getitem__):
        shares[queue] = min(backlogs[queue], max_rows // (len(backlogs) - len(shares)))
        max_rows -= shares[queue]
    return shares


def _to_pairs(ranges: Iterable[range]) -> list[list[int]]:
    return [[span.start, span.stop] for span in ranges]


def _from_pairs(pairs: Iterable[Sequence[int]]) -> tuple[range, ...]:
    ranges = tuple(range(start, stop) for start, stop in pairs)
    if not all(0 <= span.start <= span.stop < 1 << 63 for span in ranges):
        raise ValueError
    return ranges
