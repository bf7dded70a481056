"""Data types that describe the inputs, outputs and result of compacting one spool."""

from dataclasses import dataclass
from typing import NamedTuple

from forebay.spill.keys import Kind, Reason
from forebay.spill.spool.metadata import Depth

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
    """ID of the first entry; empty if the stream has none, or is packed."""
    last: EntryId
    stored: int = 0
    """Size of its blocks in bytes; 0 if it is not packed."""
    removed: str = ""
    """The text of a packed segment's `RemovedPositions`."""
    follows_packed: bool = False
    """Whether the previous segment is packed."""
    incompressible: bool = False
    """Whether an earlier run has found that packing it frees too little."""

    @property
    def packed(self) -> bool:
        """Whether the stream consists of blocks."""
        return self.stored > 0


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
    label: str = ""
    """The name by which users know the owner; empty if its service has declared none."""
    reader: str = ""
    """The lease of a running service that can read packed streams; empty if there is none."""
    header_bytes: int = 0
    """Size of the header from which that service can rebuild an entry; 0 if it cannot."""

    @property
    def has_blocks(self) -> bool:
        """Whether an input is packed. Its entries may lack all but their header, so the outputs must be packed too."""
        return any(item.packed for item in self.inputs)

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
    """Number of entries. Without blocks it is the stream's length, and one stream entry has many dropped entries."""
    bytes: int
    last: EntryId
    """ID of the last entry."""
    reason: Reason | None = None
    blocks: int = 0
    """Length of the stream if it is packed, or else 0."""
    stored: int = 0
    """Size of the blocks in bytes."""
    since: int = 0
    """Append time of a packed stream's first entry, in milliseconds since the epoch."""

    @property
    def length(self) -> int:
        """Length of the stream."""
        return self.blocks or self.entries


class Extent(NamedTuple):
    """Consecutive entries of a segment that is not packed."""

    last: EntryId
    """ID of the last entry; empty if there is none."""
    entries: int
    bytes: int
    segment: Depth
    """The size of the whole segment at the same moment."""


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
    conflict: bool = False
    """Whether it was aborted because the service had changed an input, or had lost its lease."""
