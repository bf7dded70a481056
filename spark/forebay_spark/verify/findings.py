"""What a verification finds, in parts that add up, and what follows from all of them."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field
from typing import NamedTuple, TypeVar

from forebay_spark.sources.messagefiles import DAMAGED
from forebay_spark.verify.result import FileResult, Problem, VerifyResult

T = TypeVar("T")

ORPHAN = "orphan"
"""Fault of a message that the index keeps and nobody needs: it would never be deleted."""
LEAKED = "leaked"
"""Fault of a message that somebody needs and that is not there."""
MISCOUNTED = "miscounted"
"""Fault of a message for which the index counts other references than there are."""
MAX_REPORTED = 1000
"""Faults of a kind that come to the driver one by one from each task; others are only counted."""


class MessageLocation(NamedTuple):
    """A message, and where it is or, by the index, should be."""

    id: bytes
    file: int | None
    offset: int | None

    def is_in(self, damaged_range: "DamagedRange") -> bool:
        """Whether its place is in a stretch of its file."""
        return (
            self.offset is not None and damaged_range.offset <= self.offset < damaged_range.offset + damaged_range.size
        )

    def __str__(self) -> str:
        name = f"message {self.id.hex()}"
        return name if self.file is None else f"{name} at {self.offset} of file {self.file}"


class DamagedRange(NamedTuple):
    """Octets of a message file that are no whole record."""

    file: int
    offset: int
    size: int
    id: bytes
    """Of the message, where that can be told, else empty."""
    is_torn: bool

    def __str__(self) -> str:
        name = f"message {self.id.hex()}" if self.id else "no whole record"
        return f"{name}, {self.size} octets at {self.offset} of file {self.file}"


@dataclass(frozen=True)
class Findings:
    """Findings of some tasks."""

    live: Mapping[int, int] = field(default_factory=dict)
    """Octets of records that somebody needs, by file."""
    messages: int = 0
    """That somebody needs, and that are there."""
    problems: Mapping[str, int] = field(default_factory=dict)
    """Faults of messages."""
    examples: Mapping[str, tuple[MessageLocation, ...]] = field(default_factory=dict)
    """Some of the messages that have them."""
    damaged: Mapping[int, int] = field(default_factory=dict)
    """Stretches that are not torn, by file."""
    torn: int = 0
    ranges: tuple[DamagedRange, ...] = ()
    """Some of both."""
    damage: frozenset[str] = frozenset()
    """Damage of other files than message files, in words."""
    deleted_files: frozenset[int] = frozenset()
    """Files that were deleted before they could be read."""

    def __add__(self, other: "Findings") -> "Findings":
        kinds = self.examples.keys() | other.examples.keys()
        return Findings(
            _sum(self.live, other.live),
            self.messages + other.messages,
            _sum(self.problems, other.problems),
            {kind: self.examples.get(kind, ()) + other.examples.get(kind, ()) for kind in kinds},
            _sum(self.damaged, other.damaged),
            self.torn + other.torn,
            self.ranges + other.ranges,
            self.damage | other.damage,
            self.deleted_files | other.deleted_files,
        )

    def result(self, sizes: Mapping[int, int]) -> VerifyResult:
        """What follows. sizes: octets by file."""
        lost = dict(self._lost())
        # A write that was cut short is no fault; but who needs a message was told that it was whole once.
        corrupted = {damaged_range for damaged_range in lost.values() if damaged_range.is_torn}
        problems = Counter(self.problems)
        problems[LEAKED] -= len(lost)
        problems[DAMAGED] += sum(self.damaged.values()) + len(corrupted) + len(self.damage)
        damaged = Counter(self.damaged) + Counter(damaged_range.file for damaged_range in corrupted)
        return VerifyResult(
            files=[
                FileResult(number, size, self.live.get(number, 0), damaged[number]) for number, size in sizes.items()
            ],
            messages=self.messages,
            torn=self.torn - len(corrupted),
            problems=+problems,
            listed=[*self._damage_problems(corrupted), *self._message_problems(lost)],
        )

    def _lost(self) -> Iterator[tuple[MessageLocation, DamagedRange]]:
        """Messages that are not there because their record is damaged."""
        by_id = {damaged_range.id: damaged_range for damaged_range in self.ranges if damaged_range.id}
        by_file: defaultdict[int | None, list[DamagedRange]] = defaultdict(list)
        for damaged_range in self.ranges:
            by_file[damaged_range.file].append(damaged_range)
        for message in self.examples.get(LEAKED, ()):
            found = by_id.get(message.id) or next(filter(message.is_in, by_file[message.file]), None)
            if found is not None:
                yield message, found

    def _damage_problems(self, corrupted: Collection[DamagedRange]) -> Iterator[Problem]:
        for text in sorted(self.damage):
            yield Problem(DAMAGED, text)
        for damaged_range in sorted(self.ranges):
            if not damaged_range.is_torn or damaged_range in corrupted:
                yield Problem(DAMAGED, str(damaged_range))

    def _message_problems(self, lost: Collection[MessageLocation]) -> Iterator[Problem]:
        for kind, messages in self.examples.items():
            yield from (Problem(kind, str(message)) for message in sorted(messages) if message not in lost)


def _sum(one: Mapping[T, int], other: Mapping[T, int]) -> dict[T, int]:
    return {key: one.get(key, 0) + other.get(key, 0) for key in one.keys() | other.keys()}
