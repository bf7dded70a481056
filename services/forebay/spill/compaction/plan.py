"""Data types that describe the inputs, outputs and result of compacting one spool."""

from dataclasses import dataclass
from typing import NamedTuple

from forebay.spill.keys import Kind, Reason

EntryId = bytes
"""A Redis stream ID: `<milliseconds>-<sequence>`."""


class Input(NamedTuple):
    """A closed backlog or deferred segment."""

    kind: Kind
    """BACKLOG or DEFERRED."""
    segment: int
    stream: str
    entries: int
    bytes: int
    opened: int
    """Milliseconds since the epoch, by Redis' clock."""
    first: EntryId
    """ID of the first entry; empty if the stream has none."""
    last: EntryId


@dataclass(frozen=True, slots=True)
class Plan:
    """The segments to compact. A plan is valid while its inputs are unchanged, and can be pickled."""

    owner: str
    generation: int
    """Generation of the segment list that the inputs come from."""
    last: int
    """The last segment ID assigned."""
    inputs: tuple[Input, ...]
    """Backlog, then deferred, each oldest first."""
    resending: int = 0
    """Entries in the resend stream, which are not among the inputs."""
    dead_letters: int = 0

    def of(self, kind: Kind) -> tuple[Input, ...]:
        """Return the inputs of one kind."""
        return tuple(item for item in self.inputs if item.kind is kind)


class Batch(NamedTuple):
    """Consecutive entries of a stream."""

    ids: list[EntryId]
    entries: list[bytes]
    """The data that belongs to each ID."""


class Output(NamedTuple):
    """A staging stream of retained entries or, if it has a `reason`, of dropped entries."""

    kind: Kind
    """The original kind of the entries: BACKLOG or DEFERRED."""
    stream: str
    entries: int
    """Length of the stream. One stream entry packs many dropped entries."""
    bytes: int
    last: EntryId
    """ID of the last entry."""
    reason: Reason | None = None


class Remainder(NamedTuple):
    """The end of a plan's last input, which a commit keeps without copying it."""

    after: EntryId
    """ID of the last entry that is replaced."""
    entries: int
    bytes: int


class Commit(NamedTuple):
    """The result of a commit: either all inputs were replaced or nothing changed."""

    done: bool
    reason: str = ""
    """The reason the commit was aborted."""
    generation: int = 0
    """Generation of the segment list after the commit."""
    remainder: Input | None = None
    """The segment that the `Remainder` has become, without its `first` ID."""
