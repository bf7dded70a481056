"""In-memory state of a Redis queue (spool): a copy of its `meta` hash, and the entries awaiting acknowledgement.

These fields of `meta` concern packed streams:

- `N:entries`, `N:bytes`: the remaining entries of segment N and their size before packing, as for any segment.
- `N:opened`: `packed:` and the time. Releases before 0.7.0 cannot parse it, and so refuse the whole spool. A packed
  stream of dropped entries has that prefix in `N:kind`.
- `N:blocks`, `N:stored`: the length of the stream, and the size of its blocks.
- `N:removed`: the positions of the entries that were dropped or moved, as ranges: `1-500 502-502`.
- `N:incompressible`: a job has found that packing the segment frees too little. Earlier releases ignore it.
- `reader`: the lease whose holder can read blocks. A job packs only while this equals `lease`, and has not expired.
- `header`: the size of the header from which the holder can rebuild an entry, or 0.
- `name`: the name by which users know the backlog.
- `split:wanted`, `split:done`: the last resend segment whose unread end a job has asked for, and the last one that the
  holder has returned to the backlog.
"""

from collections import deque
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple, cast

from forebay.spill.errors import SpillAnswerError
from forebay.spill.keys import Kind, Reason
from forebay.spill.redis.replies import Entry, hash_fields
from forebay.spill.redis.scripts import BATCH_BYTES, BATCH_ENTRIES
from forebay.spill.spool.removed_positions import RemovedPositions
from forebay.util.aliases import renamed

STAGED = b"staged:"
PACKED = b"packed:"
"""Prefix of one field of each packed stream. Releases that cannot read blocks fail on it, and refuse the spool."""


@dataclass(frozen=True, slots=True)
class Packing:
    """The blocks of a packed segment."""

    blocks: int
    stored: int
    """Total size of the blocks in bytes."""
    removed: RemovedPositions = field(default_factory=RemovedPositions)


@dataclass(frozen=True, slots=True)
class Segment:
    """One stream of backlog or deferred entries, or the resend stream that such a segment became."""

    id: int
    kind: Kind
    """The original kind: BACKLOG or DEFERRED."""
    opened: int
    """Milliseconds since the epoch, by Redis' clock."""
    entries: int
    bytes: int
    closed: bool
    packing: Packing | None = None
    incompressible: bool = False

    @property
    def length(self) -> int:
        """Length of the stream."""
        return self.packing.blocks if self.packing else self.entries

    @property
    def stored_bytes(self) -> int:
        """Size of the stream's data."""
        return self.packing.stored if self.packing else self.bytes


class DroppedStream(NamedTuple):
    """A stream of entries that a compaction has dropped."""

    id: int
    kind: Kind
    """The original kind of the entries: BACKLOG or DEFERRED."""
    reason: Reason
    packed: bool = False


@dataclass(frozen=True, slots=True)
class Depth:
    """The number and total size of some entries."""

    entries: int = 0
    bytes: int = 0

    def __add__(self, other: "Depth") -> "Depth":
        return Depth(self.entries + other.entries, self.bytes + other.bytes)


@renamed(castoffs="dropped_streams")
@dataclass(frozen=True, slots=True)
class SpoolState:
    """A snapshot of the contents of a spool."""

    backlog: Depth
    deferred: Depth
    resend: Depth
    """Entries after the checkpoint of the resend stream."""
    dead: Depth
    oldest_backlog: int | None
    """Lower bound of the backlog's append times, in milliseconds since the epoch; None if it is empty."""
    oldest_deferred: int | None
    oldest_resend: int | None
    generation: int
    """Incremented on every change of the segment list."""
    segments: int
    """Number of streams, not counting the dead letters."""
    dropped_streams: int
    """Number of streams of entries that compactions dropped; see `Spool.dropped`."""
    stored_bytes: int = 0
    """Size of all entries as Redis stores them. Packing reduces it, but none of the depths."""

    @property
    def total(self) -> Depth:
        """All entries, including the dead letters."""
        return self.backlog + self.deferred + self.resend + self.dead


@dataclass(slots=True)
class SpoolMetadata:
    """A copy of the `meta` hash, updated from the replies of the scripts."""

    generation: int = 0
    last: int = 0
    """The last segment ID assigned."""
    turn: int = 0
    queues: dict[Kind, list[Segment]] = field(default_factory=lambda: {Kind.BACKLOG: [], Kind.DEFERRED: []})
    """Oldest first."""
    resend: Segment | None = None
    checkpoint: bytes | None = None
    """ID up to which all entries of the resend stream are acknowledged."""
    dead: Depth = Depth()
    dropped_streams: list[DroppedStream] = field(default_factory=list)
    """Oldest first."""
    staged: dict[str, int] = field(default_factory=dict)
    """Staging streams without an expiry, and the time at which each is abandoned, in milliseconds since the epoch."""
    label: str = ""
    """The name by which users know the spool; empty if no holder has declared one."""
    header_bytes: int = 0
    """Size of the header from which the holder can rebuild an entry; 0 if it cannot."""
    split_wanted: int = 0
    """The last resend segment that a compaction has asked the holder to split."""
    split_done: int = 0
    """The last one that the holder has split."""

    @classmethod
    def parse(cls, flat: Sequence[bytes]) -> "SpoolMetadata":
        """Parse the reply to HGETALL. Raises `SpillAnswerError` if it is damaged."""
        fields = hash_fields(flat)
        try:
            return cls._from_fields(fields)
        except (KeyError, ValueError) as error:
            raise SpillAnswerError(f"the spool's meta hash is damaged: {error!r}") from error

    @classmethod
    def _from_fields(cls, fields: dict[bytes, bytes]) -> "SpoolMetadata":
        metadata = cls(int(fields.get(b"generation", 0)), int(fields.get(b"last", 0)), int(fields.get(b"turn", 0)))
        for kind, queue in metadata.queues.items():
            is_open = fields.get(b"open:" + kind.encode())
            for number in fields.get(kind.encode(), b"").split():
                queue.append(_segment(fields, number, kind, closed=number != is_open))
        if b"R" in fields:
            metadata.resend = _segment(fields, fields[b"R"], Kind(fields[b"R:kind"].decode()), closed=True)
            metadata.checkpoint = fields.get(b"checkpoint")
        metadata.dead = Depth(int(fields.get(b"X:entries", 0)), int(fields.get(b"X:bytes", 0)))
        metadata.dropped_streams = [
            _parse_dropped_stream(fields, number) for number in fields.get(b"dropped", b"").split()
        ]
        for name, value in fields.items():
            if name.startswith(STAGED):
                metadata.staged[name.removeprefix(STAGED).decode()] = int(value)
        metadata.label = fields.get(b"name", b"").decode(errors="replace")
        metadata.header_bytes = int(fields.get(b"header", 0))
        metadata.split_wanted = int(fields.get(b"split:wanted", 0))
        metadata.split_done = int(fields.get(b"split:done", 0))
        return metadata

    def segment_fields(self) -> dict[str, str]:
        """Return the fields of `meta` that describe the segments and the dead letters."""
        fields: dict[str, object] = {"last": self.last, "X:entries": self.dead.entries, "X:bytes": self.dead.bytes}
        for each in self.segments():
            fields |= {f"{each.id}:{name}": getattr(each, name) for name in ("opened", "entries", "bytes")}
            if each.packing:
                fields |= {f"{each.id}:{name}": getattr(each.packing, name) for name in ("blocks", "stored", "removed")}
                fields[f"{each.id}:opened"] = f"{PACKED.decode()}{each.opened}"
        for kind, queue in self.queues.items():
            if queue:
                fields[kind] = " ".join(str(each.id) for each in queue)
            if current := self.open_segment(kind):
                fields[f"open:{kind}"] = current.id
        if self.resend:
            fields |= {"R": self.resend.id, "R:kind": self.resend.kind}
            if self.checkpoint:
                fields["checkpoint"] = self.checkpoint.decode()
        return {name: str(value) for name, value in fields.items()}

    @property
    def entries(self) -> int:
        """Number of entries in all segments and the dead letters."""
        return _depth(self.segments()).entries + self.dead.entries

    @property
    def splittable(self) -> Segment | None:
        """The resend stream, if it is large enough for a compaction to want its unread part, and is not split yet."""
        resend = self.resend
        if resend is None or resend.id == self.split_done:
            return None
        return resend if resend.entries > BATCH_ENTRIES or resend.bytes > BATCH_BYTES else None

    @property
    def packable(self) -> list[Segment]:
        """The segments that a compaction could still pack."""
        segments = [self.splittable, *self.queues[Kind.BACKLOG], *self.queues[Kind.DEFERRED]]
        return [each for each in segments if each and not (each.packing or each.incompressible)]

    @property
    def packable_bytes(self) -> int:
        """Size of their entries."""
        return sum(each.bytes for each in self.packable)

    def open_segment(self, kind: Kind) -> Segment | None:
        """Return the segment of a kind that is open for appends, if any."""
        queue = self.queues.get(kind)
        return queue[-1] if queue and not queue[-1].closed else None

    def oldest(self, kind: Kind) -> Segment | None:
        """Return the oldest segment of a kind, if any."""
        queue = self.queues[kind]
        return queue[0] if queue else None

    def segments(self) -> list[Segment]:
        """Return the resend stream, then the backlog and deferred segments, each oldest first."""
        resend = [self.resend] if self.resend else []
        return [*resend, *self.queues[Kind.BACKLOG], *self.queues[Kind.DEFERRED]]

    def state(self) -> SpoolState:
        """Return a snapshot for status reports."""
        return SpoolState(
            backlog=_depth(self.queues[Kind.BACKLOG]),
            deferred=_depth(self.queues[Kind.DEFERRED]),
            resend=_depth([self.resend] if self.resend else []),
            dead=self.dead,
            oldest_backlog=_opened(self.queues[Kind.BACKLOG]),
            oldest_deferred=_opened(self.queues[Kind.DEFERRED]),
            oldest_resend=self._oldest_resend(),
            generation=self.generation,
            segments=len(self.segments()),
            dropped_streams=len(self.dropped_streams),
            stored_bytes=sum(each.stored_bytes for each in self.segments()) + self.dead.bytes,
        )

    def _oldest_resend(self) -> int | None:
        if self.resend and self.checkpoint:
            # IDs start with the append time, so no entry after the checkpoint is older than it.
            return int(self.checkpoint.split(b"-")[0])
        return self.resend.opened if self.resend else None

    def added(self, kind: Kind, number: int, opened: int, entries: int, size: int) -> None:
        """Record an append to a segment, which may be new."""
        if kind is Kind.DEAD:
            self.dead += Depth(entries, size)
            return
        queue = self.queues[kind]
        if not queue or queue[-1].id != number:
            self._close_last(queue)
            queue.append(Segment(number, kind, opened, 0, 0, closed=False))
            self.last = number
            self.generation += 1
        queue[-1] = _grown(queue[-1], entries, size)

    @staticmethod
    def _close_last(queue: list[Segment]) -> None:
        if queue:
            queue[-1] = replace(queue[-1], closed=True)

    def removed(self, kind: Kind, entries: int, size: int, *, gone: bool) -> None:
        """Record that entries left the resend stream, the dead letters or the oldest segment of a kind.

        `gone` means that the stream itself was deleted.
        """
        if kind is Kind.DEAD:
            self.dead += Depth(-entries, -size)
        elif kind is Kind.RESEND:
            self._shrink_resend(entries, size, gone)
        else:
            self.queues[kind][0] = _grown(self.queues[kind][0], -entries, -size)
            if gone:
                del self.queues[kind][0]
                self.generation += 1

    def _shrink_resend(self, entries: int, size: int, gone: bool) -> None:
        if gone:
            self.resend = self.checkpoint = None
            self.generation += 1
        elif self.resend:
            self.resend = _grown(self.resend, -entries, -size)

    def repacked(self, kind: Kind, packing: Packing) -> None:
        """Record a change to the blocks of the resend stream, or of the oldest segment of a kind."""
        if kind is not Kind.RESEND:
            self.queues[kind][0] = replace(self.queues[kind][0], packing=packing)
        elif self.resend:
            self.resend = replace(self.resend, packing=packing)

    def promoted(self, kind: Kind) -> None:
        """Record that the oldest segment of a kind became the resend stream."""
        self.resend = replace(self.queues[kind].pop(0), closed=True)
        self.checkpoint = None
        self.generation += 1


def _segment(fields: dict[bytes, bytes], number: bytes, kind: Kind, *, closed: bool) -> Segment:
    opened = fields[number + b":opened"]
    entries, size = (int(fields[number + name]) for name in (b":entries", b":bytes"))
    packing = _packing(fields, number) if opened.startswith(PACKED) else None
    incompressible = number + b":incompressible" in fields
    return Segment(int(number), kind, int(opened.removeprefix(PACKED)), entries, size, closed, packing, incompressible)


def _packing(fields: dict[bytes, bytes], number: bytes) -> Packing:
    blocks, stored, removed = (fields[number + name] for name in (b":blocks", b":stored", b":removed"))
    return Packing(int(blocks), int(stored), RemovedPositions.parse(removed.decode()))


def _parse_dropped_stream(fields: dict[bytes, bytes], number: bytes) -> DroppedStream:
    kind, reason = fields[number + b":kind"], cast("Reason", fields[number + b":reason"].decode())
    return DroppedStream(int(number), Kind(kind.removeprefix(PACKED).decode()), reason, kind.startswith(PACKED))


def _grown(segment: Segment, entries: int, size: int) -> Segment:
    return replace(segment, entries=segment.entries + entries, bytes=segment.bytes + size)


def _opened(segments: list[Segment]) -> int | None:
    return min((segment.opened for segment in segments), default=None)


def _depth(segments: Iterable[Segment]) -> Depth:
    return sum((Depth(segment.entries, segment.bytes) for segment in segments), Depth())


class CheckpointAdvance(NamedTuple):
    """A new checkpoint, with the number and size of the entries that it passes."""

    checkpoint: bytes
    entries: int
    bytes: int


class ResendWindow:
    """Entries read from the resend stream that the checkpoint has not passed.

    They can be settled in any order, but the checkpoint stops at the first unsettled one.
    """

    def __init__(self, cursor: bytes | None = None) -> None:
        self.cursor = cursor
        """ID of the last entry read; None before the first."""
        self._order: deque[bytes] = deque()
        self._waiting: dict[bytes, int] = {}
        self._settled: dict[bytes, int] = {}

    def __len__(self) -> int:
        return len(self._waiting)

    def add(self, entries: Iterable[Entry]) -> None:
        """Record entries that were read, in stream order."""
        sizes = {entry_id: len(data) for entry_id, data in entries}
        self._order.extend(sizes)
        self._waiting.update(sizes)
        self.cursor = self._order[-1] if sizes else self.cursor

    def __contains__(self, entry_id: bytes) -> bool:
        return entry_id in self._waiting

    def size_of(self, entry_ids: Iterable[bytes]) -> int:
        """Return the total size of entries that are not settled."""
        return sum(map(self._waiting.__getitem__, entry_ids))

    @property
    def span(self) -> int:
        """Number of entries between the checkpoint and the cursor."""
        return len(self._order)

    @property
    def uncheckpointed(self) -> int:
        """Number of entries that were read, are still in the stream, and follow the checkpoint."""
        return len(self._waiting) + len(self._settled)

    def settle(self, entry_ids: Iterable[bytes]) -> None:
        """Mark entries as acknowledged. Unknown IDs, e.g. from an earlier lease, are ignored."""
        waiting, settled = self._waiting, self._settled
        for entry_id in entry_ids:
            size = waiting.pop(entry_id, None)
            if size is not None:
                settled[entry_id] = size

    def remove(self, entry_ids: Iterable[bytes]) -> None:
        """Record that entries were moved to another stream."""
        for entry_id in entry_ids:
            self._waiting.pop(entry_id, None)

    def next_checkpoint(self) -> CheckpointAdvance | None:
        """Return the furthest possible checkpoint, or None if it cannot advance."""
        entries = nbytes = 0
        last = None
        for entry_id in self._order:
            if (size := self._settled.get(entry_id)) is not None:
                entries, nbytes = entries + 1, nbytes + size
            elif entry_id in self._waiting:
                break
            last = entry_id
        return None if last is None else CheckpointAdvance(last, entries, nbytes)

    def move(self, checkpoint: bytes) -> None:
        """Forget the entries up to a checkpoint that was written."""
        while self._order:
            entry_id = self._order.popleft()
            self._settled.pop(entry_id, None)
            if entry_id == checkpoint:
                return

    def align(self, checkpoint: bytes | None, present: Iterable[bytes]) -> None:
        """Forget the entries that Redis' checkpoint has passed or that are no longer `present` in the stream."""
        if checkpoint is not None and checkpoint in self._order:
            self.move(checkpoint)
        remaining = set(present)
        for removed_id in [entry_id for entry_id in self._order if entry_id not in remaining]:
            self._waiting.pop(removed_id, None)
            self._settled.pop(removed_id, None)
