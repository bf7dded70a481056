"""Plans batches: the positions that each one reads from a queue, and their JSON form in checkpoints."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from operator import index
from typing import Any, Self

from forebay.pb.store.v1 import store_pb2 as pb

LEVEL_POSITIONS = 1 << 48
"""Each priority level begins at a multiple of this."""


@dataclass(frozen=True)
class QueueRanges:
    """The positions of one queue that a batch reads."""

    queue_id: str
    levels: tuple[range, ...]
    """One range for each priority level, highest first."""
    gaps: tuple[range, ...] = ()
    """Positions, in this batch or a later one, that were already empty when reading began. They are not a loss."""
    incarnation: str = ""
    """Empty if the batch was planned by a release, or with a Store, that predates incarnations."""
    period: int = field(default=0, compare=False)
    """The Store's period in which the positions were reserved; 0 if it is not known."""
    last_times: tuple[int, ...] = field(default=(), compare=False)
    """For each level, the time of receipt of the message before its end; 0 if it is not known.

    Another time at that position shows that the Store has returned to a snapshot, and has used the position again.
    """

    @classmethod
    def at_head(cls, positions: pb.GetPositionsResponse) -> Self:
        """Return the empty batch that precedes the oldest messages."""
        levels = tuple(range(level.first, level.first) for level in positions.levels)
        gaps = tuple(range(gap.start, gap.end) for level in positions.levels for gap in level.gaps)
        return cls(positions.queue_id, levels, gaps, positions.incarnation, positions.period)

    @property
    def ends(self) -> list[int]:
        """The position in each level at which the next batch begins."""
        return [level.stop for level in self.levels]

    @property
    def is_empty(self) -> bool:
        """Whether the batch has no positions."""
        return not any(self.levels)

    @property
    def rows(self) -> int:
        """Number of messages in the batch, unless some are lost."""
        return sum(count_outside(level, self.gaps) for level in self.levels)

    def continues_in(self, positions: pb.GetPositionsResponse, *, read_only: bool = False) -> bool:
        """Return whether the queue is the one that this batch was planned for, and has not returned to before that."""
        # An older Store records no observations. Since nothing is removed, it is safe to trust its positions.
        unrecorded = read_only and not (self.incarnation and positions.incarnation)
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
        if not positions.incarnation:  # during a rolling upgrade, an older replica can become the primary
            return True
        if self.incarnation:
            return self.incarnation == positions.incarnation
        return positions.reserved_without_incarnation or not any(end % LEVEL_POSITIONS for end in self.ends)

    def missing_before(self, starts: Sequence[int]) -> int:
        """Return the number of messages that are skipped if reading continues at these positions, one per level."""
        return sum(count_outside(between, self.gaps) for between in map(range, self.ends, starts))

    def lag(self, positions: pb.GetPositionsResponse) -> int:
        """Return the number of messages that follow this batch. It can be too high if not all gaps are listed."""
        lag = 0
        for end, level in zip(self.ends, positions.levels, strict=True):
            gaps = (range(gap.start, gap.end) for gap in level.gaps)
            lag += min(count_outside(range(max(end, level.first), level.next), gaps), level.count)
        return lag

    def following(
        self, positions: pb.GetPositionsResponse, ends: Sequence[int] | None = None, max_rows: int | None = None
    ) -> "QueueRanges":
        """Return the next batch. It stays below `ends`, and higher priorities use up `max_rows` first."""
        levels: list[range] = []
        for at, level in enumerate(positions.levels):
            stop = level.next if ends is None else min(level.next, ends[at])
            start = max(self.levels[at].stop, min(level.first, stop))
            count = max(stop - start, 0) if max_rows is None else min(max(stop - start, 0), max_rows)
            levels.append(range(start, start + count))
            max_rows = None if max_rows is None else max_rows - count
        ahead = [range(batch.start, level.next) for batch, level in zip(levels, positions.levels, strict=True)]
        gaps = tuple(gap for gap in self.gaps if any(overlap(gap, each) for each in ahead))
        return QueueRanges(
            self.queue_id, tuple(levels), gaps, self.incarnation or positions.incarnation, positions.period
        )

    def split(self, max_rows: int) -> Iterator[range]:
        """Divide each level into equal parts of at most `max_rows` positions. The result depends on nothing else."""
        for level in self.levels:
            count = -(-len(level) // max_rows)
            for part in range(count):
                yield level[part * len(level) // count : (part + 1) * len(level) // count]

    def to_json(self) -> dict[str, Any]:
        """Return the form that is stored in checkpoints and archives."""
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
        except (AttributeError, KeyError, TypeError, ValueError):
            raise ValueError('describe each queue as {"levels": [[START, END], ...]}') from None


def overlap(one: range, other: range) -> range:
    """Return the positions that are in both ranges."""
    return range(max(one.start, other.start), min(one.stop, other.stop))


def count_outside(positions: range, gaps: Iterable[range]) -> int:
    """Return the number of positions that are in none of the gaps."""
    return len(positions) - sum(len(overlap(positions, gap)) for gap in gaps)


def share_rows(backlogs: Mapping[str, int], max_rows: int) -> dict[str, int]:
    """Divide a row limit equally among queues. What a short queue cannot use goes to the others."""
    shares: dict[str, int] = {}
    for queue in sorted(backlogs, key=backlogs.__getitem__):
        shares[queue] = min(backlogs[queue], max_rows // (len(backlogs) - len(shares)))
        max_rows -= shares[queue]
    return shares


def _to_pairs(ranges: Iterable[range]) -> list[list[int]]:
    return [[each.start, each.stop] for each in ranges]


def _from_pairs(pairs: Iterable[Sequence[int]]) -> tuple[range, ...]:
    ranges = tuple(range(start, stop) for start, stop in pairs)
    if not all(0 <= each.start <= each.stop < 1 << 63 for each in ranges):
        raise ValueError
    return ranges
