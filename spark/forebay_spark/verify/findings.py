"""Partial verification results, which tasks produce and the driver combines."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from forebay_spark.sources.message_files import DAMAGED
from forebay_spark.verify.result import FileResult, Problem, VerifyResult

ORPHAN = "orphan"
"""Problem: the index holds a message that no queue or peer references, so it would never be deleted."""
LEAKED = "leaked"
"""Problem: a queue or peer references a message that is not stored."""
MISCOUNTED = "miscounted"
"""Problem: the index's reference count differs from the actual number of references."""
MAX_REPORTED = 1000
"""Maximum problems of one kind that a task lists individually. The rest are only counted."""


class MessageLocation(NamedTuple):
    """A message's ID, with the file number and byte offset of its stored body if these are known.

    The location comes from the message file itself, or from the store's index.
    """

    id: bytes
    file: int | None
    offset: int | None

    def is_in(self, damaged_range: DamagedRange) -> bool:
        """Return whether the message's offset is inside a damaged range of its file."""
        return (
            self.offset is not None and damaged_range.offset <= self.offset < damaged_range.offset + damaged_range.size
        )

    def __str__(self) -> str:
        name = f"message {self.id.hex()}"
        return name if self.file is None else f"{name} at offset {self.offset} of file {self.file}"


class DamagedRange(NamedTuple):
    """A byte range of a message file that holds no valid record."""

    file: int
    offset: int
    size: int
    id: bytes
    """The message ID if it is still readable, otherwise empty."""
    is_torn: bool

    def __str__(self) -> str:
        name = f"message {self.id.hex()}" if self.id else "no valid record"
        return f"{name}, {self.size} bytes at offset {self.offset} of file {self.file}"


@dataclass(frozen=True)
class Findings:
    """The findings of one or more tasks. Instances can be added together."""

    live: Mapping[int, int] = field(default_factory=dict)
    """For each message file, by number, the bytes of the records whose messages are still referenced.

    If a message is stored more than once, only its newest record counts.
    """
    messages: int = 0
    """Number of messages that are both referenced and stored."""
    problems: Mapping[str, int] = field(default_factory=dict)
    """Number of messages with each kind of problem."""
    examples: Mapping[str, tuple[MessageLocation, ...]] = field(default_factory=dict)
    """For each kind of problem found in the message store, a sample of the messages that have it."""
    damaged: Mapping[int, int] = field(default_factory=dict)
    """Number of damaged ranges by file number, excluding torn writes."""
    torn: int = 0
    ranges: tuple[DamagedRange, ...] = ()
    """A sample of the damaged byte ranges in the message files, including incomplete (torn) writes."""
    damage: frozenset[str] = frozenset()
    """Descriptions of damage in the store's other files, such as queue indexes and logs.

    Damage in the files of message bodies is recorded separately.
    """
    deleted_files: frozenset[int] = frozenset()
    """The numbers of the message files that were deleted before they could be read."""

    def __add__(self, other: Findings) -> Findings:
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
        """Build the final report on a message store from these findings, which combine those of all Spark tasks.

        `sizes` has the size of each message file, by number.
        """
        lost = dict(self._lost())
        # A torn write is harmless, unless an owner references the message: then it was complete once.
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
        """Yield the referenced messages whose bodies are lost to file damage, each with the damaged byte range.

        Only the messages in `examples` and the ranges in `ranges` are considered.
        """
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


def _sum[T](one: Mapping[T, int], other: Mapping[T, int]) -> dict[T, int]:
    return {key: one.get(key, 0) + other.get(key, 0) for key in one.keys() | other.keys()}
