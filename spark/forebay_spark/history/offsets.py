"""How far a query has read, in terms of the messages' own identity.

Merges, backfills and deletions replace files, and a vacuum removes versions, so an offset names neither. The archive
appends each series in the order of its positions, and nothing changes a row's series or position afterwards.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from typing import Any, NamedTuple, Self

from forebay_spark.archive.columns import LEVEL_BITS
from forebay_spark.errors import OptionError

VERSION = 1

_Ends = dict[str, dict[str, list[int]]]
"""The exclusive ends of ranges, by queue and origin. Each implies its level."""


class Series(NamedTuple):
    """One priority level of one incarnation of a queue."""

    queue: str
    origin: str
    """The incarnation, which unlike a Store's name never changes. For rows without one, `@` and the Store's name."""
    level: int

    @property
    def first_position(self) -> int:
        """The lowest position that a message can have."""
        return self.level << LEVEL_BITS


@dataclass(frozen=True)
class Offset:
    """The end of a batch."""

    ends: Mapping[Series, int] = field(default_factory=dict)
    """The position after the last one that was read, for each series that has been read."""
    since: int | None = None
    """The time at which the query began to read. A repeated batch must select the same rows."""
    cuts: Mapping[Series, Sequence[int]] = field(default_factory=dict, compare=False)
    """The positions between the batch's tasks. A sink recognizes a repeated task only if it has the same rows."""
    last_times: Mapping[Series, int] = field(default_factory=dict, compare=False)
    """The time of receipt of the message before each end that was ahead of the archive. A restore can replace it."""

    def end_of(self, series: Series) -> int:
        """Return the position at which a series continues."""
        return self.ends.get(series, series.first_position)

    def spans_after(self, start: "Offset") -> dict[Series, range]:
        """Return the positions between an earlier offset and this one."""
        spans = {series: range(start.end_of(series), end) for series, end in sorted(self.ends.items())}
        return {series: positions for series, positions in spans.items() if positions}

    def task_ranges(self, series: Series, span: range) -> list[range]:
        """Divide the positions that the batch has in a series among its tasks."""
        cuts = (cut for cut in self.cuts.get(series, ()) if span.start < cut < span.stop)
        return [range(start, stop) for start, stop in pairwise([span.start, *cuts, span.stop])]

    def to_json(self) -> dict[str, Any]:
        """Return the form that is stored in checkpoints."""
        ends = _nested({series: [end] for series, end in self.ends.items()})
        last_times = [[*series, time] for series, time in sorted(self.last_times.items())]
        optional = {name: each for name, each in (("cuts", _nested(self.cuts)), ("lastTimes", last_times)) if each}
        return {"tableOffset": VERSION, "since": self.since, "ends": ends, **optional}

    @classmethod
    def from_json(cls, value: Mapping[str, Any]) -> Self:
        """Parse the result of `to_json`. Raises `OptionError`."""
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
