"""Data types that describe the inputs, outputs and result of compacting one Redis queue."""

from dataclasses import dataclass
from typing import NamedTuple

from forebay.spill.keys import Kind, Reason
from forebay.spill.spool.metadata import Depth

EntryId = bytes
"""A Redis stream ID: `<milliseconds>-<sequence>`."""


class Input(NamedTuple):
    """One Redis stream of a queue that a compaction reads and replaces.

    It holds backlog or deferred entries. If it is part of a `Plan`, the service no longer appends to it.
    """

    kind: Kind
    """The kind of segment: BACKLOG or DEFERRED."""
    segment: int
    stream: str
    entries: int
    bytes: int
    opened: int
    """When the segment was opened, in milliseconds since the epoch by Redis' clock.

    A segment that results from a split or a compaction takes its time from the original segments.
    """
    first: EntryId
    """The Redis stream ID of the first entry. It is empty if the stream is empty or compressed."""
    last: EntryId
    stored: int = 0
    """Total bytes of this Redis stream's compressed blocks, or 0 if the stream is not compressed."""
    removed: str = ""
    """The entries that were removed from this stream, if it is compressed.

    Compressed data is never changed, so removed entries are listed by their ordinal numbers, as in `1-500 502-502`.
    """
    follows_packed: bool = False
    """Whether the Redis stream that precedes this one in the queue is compressed."""
    incompressible: bool = False
    """Whether an earlier compaction found that compressing this segment frees too little memory."""

    @property
    def packed(self) -> bool:
        """Whether the stream consists of compressed blocks of entries."""
        return self.stored > 0


@dataclass(frozen=True, slots=True)
class Plan:
    """The Redis streams (segments) of one queue that a compaction may replace.

    A plan is valid while those streams are unchanged, and can be pickled.
    """

    owner: str
    generation: int
    """The version number of the queue's list of segments (Redis streams) when the plan was made."""
    last: int
    """The highest number that the queue had given to any of its Redis streams when the plan was made."""
    inputs: tuple[Input, ...]
    """The Redis streams to replace: first those of the backlog, then those of the deferred (retry) queue.

    Each group is ordered oldest first.
    """
    resending: int = 0
    """Number of entries in the Redis stream from which the service is currently delivering.

    The compaction does not process that stream.
    """
    dead_letters: int = 0
    label: str = ""
    """The backlog's name for display in reports, or "" if the service has not stored one in Redis."""
    reader: str = ""
    """The ID of the service's current lease on the queue, if that service can read compressed blocks.

    It is empty otherwise.
    """
    header_bytes: int = 0
    """Size in bytes of each entry's header, if the service can rebuild the rest of the entry from it.

    A compaction may then store only the headers. It is 0 if the service cannot rebuild entries.
    """

    @property
    def has_blocks(self) -> bool:
        """Whether any of the streams to replace is stored as compressed blocks.

        If so, the output must be blocks too. A block may store only the header of each entry, and the service rebuilds
        the rest only when it reads from a block.
        """
        return any(item.packed for item in self.inputs)

    def of(self, kind: Kind) -> tuple[Input, ...]:
        """Return the Redis streams to compact that hold one kind of entry: either backlog or deferred entries."""
        return tuple(item for item in self.inputs if item.kind is kind)


class Batch(NamedTuple):
    """Consecutive entries that a compaction has read from one Redis stream, with their IDs."""

    ids: list[EntryId]
    entries: list[bytes]
    """The payload of each Redis stream entry in this batch, in the same order as the stream IDs in `ids`."""


class Output(NamedTuple):
    """Describes a temporary Redis stream that a compaction has written.

    Normally, it holds entries that stay in the queue. If `reason` is set, it holds entries that were dropped for that
    reason.
    """

    kind: Kind
    """Whether this stream's entries came from the queue's backlog or from its deferred (retry) streams."""
    stream: str
    entries: int
    """Number of queue entries in the stream.

    An uncompressed stream of dropped entries combines many of them into each Redis stream entry. For such a stream,
    this counts the Redis stream entries.
    """
    bytes: int
    last: EntryId
    """The Redis stream ID of the last entry that was written to this stream."""
    reason: Reason | None = None
    blocks: int = 0
    """Number of compressed blocks (groups of entries) in this Redis stream, or 0 if it is not compressed."""
    stored: int = 0
    """Total bytes of this Redis stream's compressed blocks, or 0 if the stream is not compressed."""
    since: int = 0
    """For a compressed stream, the time at which its first entry was appended to the queue.

    It is in milliseconds since the epoch.
    """

    @property
    def length(self) -> int:
        """The length of the Redis stream: its number of blocks if it is compressed, or else of entries."""
        return self.blocks or self.entries


class Extent(NamedTuple):
    """Describes a range of consecutive entries in an uncompressed Redis stream.

    It has the ID of the last entry, the number of entries and their total size.
    """

    last: EntryId
    """The Redis stream ID of the last entry in this range, or empty if the range has no entries."""
    entries: int
    bytes: int
    segment: Depth
    """The number and total size of all entries in the Redis stream, not only of those in this range.

    They were measured at the same moment as the range.
    """


class Remainder(NamedTuple):
    """The entries at the end of a Redis stream that a compaction did not process.

    Only the compaction's last input stream can have them. They stay in the queue without being copied.
    """

    after: EntryId
    """The Redis stream ID of the last entry that the compaction processed. Later entries stay as they are."""
    entries: int
    bytes: int


class Commit(NamedTuple):
    """The result of replacing a queue's Redis streams with their compacted versions.

    The replacement is atomic: either all of the streams were replaced, or nothing changed.
    """

    done: bool
    reason: str = ""
    """The reason the commit was aborted."""
    generation: int = 0
    """The version number of the queue's list of Redis streams after the commit."""
    remainder: Input | None = None
    """The Redis stream that holds the unprocessed entries from the end of the compaction's last input stream.

    It is None if there are no such entries. Its `first` field is not filled in.
    """
    conflict: bool = False
    """Whether the commit was aborted by a conflict with the service that owns the queue.

    There are two such conflicts. The service changed or removed a Redis stream that was being compacted. Or the service
    no longer holds the lease on the queue that the compaction plan requires.
    """
