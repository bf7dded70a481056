"""Defines the streaming offsets of `forebay.table`, which record how far a query has read.

An offset holds a message position for each priority level of each queue. A queue that was restored or recreated counts
as a separate queue.

Offsets do not refer to files or table versions, because merges, backfills and deletions replace files, and a vacuum
removes versions. Positions are stable: the archive job appends each priority level in position order, and a row's queue
and position never change.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from typing import Any, NamedTuple, Self

from forebay_spark.archive.columns import LEVEL_BITS
from forebay_spark.errors import OptionError

VERSION = 1

_Ends = dict[str, dict[str, list[int]]]
"""Maps a queue name, and then the queue's incarnation ID, to a list of exclusive end positions.

The priority level is not stored, because it is encoded in each position.
"""


class Series(NamedTuple):
    """Identifies one priority level of one queue. A restored or recreated queue counts as a different queue."""

    queue: str
    origin: str
    """The queue's incarnation ID, which distinguishes it from other queues of the same name.

    It is used instead of the Store's name, because a Store can be renamed. For rows that have no incarnation ID, this
    is `@` followed by the Store's name.
    """
    level: int

    @property
    def first_position(self) -> int:
        """The lowest queue position that a message of this priority level can have."""
        return self.level << LEVEL_BITS


@dataclass(frozen=True)
class Offset:
    """The streaming offset at the end of a batch: how far each priority level of each queue has been read."""

    ends: Mapping[Series, int] = field(default_factory=dict)
    """Where the query continues reading: the next message position in each priority level of each queue.

    Levels from which nothing was read yet are absent.
    """
    since: int | None = None
    """The earliest receive time that the query reads, in microseconds.

    It is stored so that a repeated batch selects the same rows.
    """
    cuts: Mapping[Series, Sequence[int]] = field(default_factory=dict, compare=False)
    """The message positions at which the batch is split into Spark tasks.

    They are stored so that a repeated batch is split in the same way. A sink can deduplicate a repeated task only if it
    has the same rows.
    """
    last_times: Mapping[Series, int] = field(default_factory=dict, compare=False)
    """The receive time of the last message read in each priority level, if it was not archived yet.

    Such a message was read directly from a Store. If the message at that position later has a different time, the queue
    was restored.
    """

    def end_of(self, series: Series) -> int:
        """Return the position of the next message to read in `series`, which is one priority level of a queue."""
        return self.ends.get(series, series.first_position)

    def spans_after(self, start: Offset) -> dict[Series, range]:
        """Return the message positions between the offset `start` and this one, by queue and priority level.

        Levels without new positions are left out.
        """
        spans = {series: range(start.end_of(series), end) for series, end in sorted(self.ends.items())}
        return {series: positions for series, positions in spans.items() if positions}

    def task_ranges(self, series: Series, span: range) -> list[range]:
        """Split `span`, a range of message positions in one priority level of a queue, into one range per task.

        The split points were chosen when the batch was planned, and are stored in this offset.
        """
        cuts = (cut for cut in self.cuts.get(series, ()) if span.start < cut < span.stop)
        return [range(start, stop) for start, stop in pairwise([span.start, *cuts, span.stop])]

    def to_json(self) -> dict[str, Any]:
        """Return this offset as a JSON-compatible dict, for storing in a Spark checkpoint."""
        ends = _nested({series: [end] for series, end in self.ends.items()})
        last_times = [[*series, time] for series, time in sorted(self.last_times.items())]
        optional = {name: value for name, value in (("cuts", _nested(self.cuts)), ("lastTimes", last_times)) if value}
        return {"tableOffset": VERSION, "since": self.since, "ends": ends, **optional}

    @classmethod
    def from_json(cls, value: Mapping[str, Any]) -> Self:
        """Parse a streaming offset that `to_json` has written to a Spark checkpoint. Raises `OptionError`."""
        if "tableOffset" not in value:
            raise OptionError("the checkpoint was not written by forebay.table: use a new checkpoint")
        if value["tableOffset"] != VERSION:
            raise OptionError(f"the checkpoint has offsets of version {value['tableOffset']}: upgrade Forebay")
        cuts: dict[Series, list[int]] = {}
        for series, cut in _flattened(value.get("cuts", {})):
            cuts.setdefault(series, []).append(cut)
        last_times = {Series(*series): time for *series, time in value.get("lastTimes", ())}
        return cls(dict(_flattened(value["ends"])), value["since"], cuts, last_times)


def _nested(ends: Mapping[Series, Sequence[int]]) -> _Ends:
    nested: _Ends = {}
    for series in sorted(ends):
        for end in ends[series]:
            nested.setdefault(series.queue, {}).setdefault(series.origin, []).append(end)
    return nested


def _flattened(nested: _Ends) -> Iterator[tuple[Series, int]]:
    for queue, origins in nested.items():
        for origin, ends in origins.items():
            yield from ((Series(queue, origin, (end - 1) >> LEVEL_BITS), end) for end in ends)
