"""In-memory record of which peers still need which articles: bitmaps, checkpoints and unflushed releases."""

from array import array
from bisect import bisect_left, bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import groupby, islice
from typing import NamedTuple

from forebay.feed_log.log_segment import SEGMENT_BITS, SLOT_MASK
from forebay.feed_log.segment_bits import SegmentBits
from forebay.outfeed.log.segment_index import INDEX_STEP
from forebay.outfeed.token import Token

READ_SPAN = 4096
"""Maximum number of records scanned in one read."""


class DurableRecords(NamedTuple):
    """Newly durable records of one segment, in their in-memory form."""

    number: int
    bits: bytes
    width: int
    groups: list[bytes]
    sizes: list[int]


@dataclass(slots=True)
class PendingChanges:
    """The changes since the last flush."""

    releases: defaultdict[tuple[int, int], list[int]] = field(default_factory=lambda: defaultdict(list))
    """Slots by segment and peer."""
    checkpoints: dict[int, int] = field(default_factory=dict)
    """Checkpoints by peer."""
    keys: list[bytes] = field(default_factory=list)
    """Body references that may be dropped once these changes are durable."""

    def __bool__(self) -> bool:
        return bool(self.releases or self.checkpoints or self.keys)


class GroupNames:
    """Interns newsgroup names as 16-bit numbers. 0 stands for no name, and for all names beyond the limit."""

    def __init__(self) -> None:
        self._names = [b""]
        self._numbers = {b"": 0}

    def number(self, name: bytes) -> int:
        """Return a name's number, assigning one if necessary."""
        number = self._numbers.get(name)
        if number is None:
            number = self._add(name)
        return number

    def names(self, numbers: Iterable[int]) -> Iterator[bytes]:
        """Return the names for these numbers."""
        return map(self._names.__getitem__, numbers)

    def _add(self, name: bytes) -> int:
        if len(self._names) > 0xFFFF:
            return 0
        self._names.append(name)
        self._numbers[name] = len(self._names) - 1
        return len(self._names) - 1


class Ownership:
    """The per-peer bitmaps of all segments. Used only by the event loop, so it needs no locks."""

    def __init__(self) -> None:
        self.segments: dict[int, SegmentBits] = {}
        """Segments by number, ascending."""
        self.checkpoints: dict[int, int] = {}
        """Checkpoints by peer. Unsettled articles up to a checkpoint are owned by Redis."""
        self.detached: frozenset[int] = frozenset()
        """Peers whose checkpoints cannot advance, and so do not count towards the log's backlog."""
        self.owed_bytes: Counter[int] = Counter()
        """Total size of the articles that each peer needs."""
        self.groups = GroupNames()
        self.touched: set[int] = set()
        """Segments with releases since the last compaction pass."""
        self._pending = PendingChanges()
        self._first_owed: dict[int, int] = {}

    @property
    def head(self) -> int:
        """One more than the highest sequence number ever used. The newest segment is kept even if empty."""
        newest = next(reversed(self.segments.values()), None)
        if newest is None:
            return 0
        return newest.base + (newest.slots[-1] + 1 if newest.slots else 0)

    def admit(self, written: DurableRecords) -> None:
        """Add records that have become durable."""
        segment = self.segments.get(written.number)
        if segment is None:
            segment = SegmentBits(written.number, range(0), b"", written.width, array("H"))
            self.segments[written.number] = segment
        numbers = {name: self.groups.number(name) for name in dict.fromkeys(written.groups)}
        segment.extend(written.bits, written.width, [numbers[name] for name in written.groups])
        for peer, size in segment.owed_bytes(written.sizes).items():
            self.owed_bytes[peer] += size

    def release(self, peer: int, tokens: Sequence[Token]) -> list[Token]:
        """Clear the peer's bits for these articles, and return the tokens whose bit was set."""
        released: list[Token] = []
        for number, some in _by_segment(tokens):
            released += self._release(peer, number, some)
        self._pending.keys += [token.key for token in released]
        self.owed_bytes[peer] -= sum([token.size for token in released])
        return released

    def _release(self, peer: int, number: int, tokens: Sequence[Token]) -> Sequence[Token]:
        segment = self.segments.get(number)
        if segment is None:
            return []
        slots = [token.seq & SLOT_MASK for token in tokens]
        cleared = segment.clear(peer, slots)
        if not cleared:
            return []
        self._pending.releases[number, peer] += cleared
        self.touched.add(number)
        if len(cleared) == len(tokens):
            return tokens
        by_slot = dict(zip(slots, tokens, strict=True))
        return [by_slot[slot] for slot in cleared]

    def release_rest(self, peer: int) -> None:
        """Clear a peer's remaining bits. Their records are unreadable, so no body keys are released."""
        for number, segment in self.segments.items():
            if slots := list(segment.owed(peer)):
                segment.clear_run(peer, 0, SLOT_MASK + 1)
                self._pending.releases[number, peer] += slots
                self.touched.add(number)

    def enroll(self, peer: int) -> None:
        """Register a new peer, which needs none of the existing articles."""
        self.checkpoints.setdefault(peer, -1)
        self.advance(peer, self.head - 1)

    def advance(self, peer: int, seq: int) -> None:
        """Advance a peer's checkpoint. A lower value is ignored."""
        if seq > self.checkpoints.get(peer, -1):
            self.checkpoints[peer] = self._pending.checkpoints[peer] = seq

    def drop(self, peer: int) -> None:
        """Remove the checkpoint of a peer that has no bits left."""
        for checkpoints in (self.checkpoints, self._pending.checkpoints, self._first_owed, self.owed_bytes):
            checkpoints.pop(peer, None)

    def holds(self, peer: int, seq: int) -> bool:
        """Return whether the peer still needs the article."""
        segment = self.segments.get(seq >> SEGMENT_BITS)
        return segment is not None and segment.holds(peer, seq & SLOT_MASK)

    def is_needed(self, seq: int) -> bool:
        """Return whether any peer still needs the article."""
        segment = self.segments.get(seq >> SEGMENT_BITS)
        return segment is not None and segment.is_needed(seq & SLOT_MASK)

    def holds_all(self, peer: int, seqs: Sequence[int]) -> bool:
        """Return whether the peer still needs all of these articles."""
        segments = self.segments
        return all(number in segments and segments[number].holds_all(peer, slots) for number, slots in _slot_runs(seqs))

    def groups_of(self, seqs: Iterable[int]) -> list[bytes]:
        """Return each article's first newsgroup, or an empty value if its record is gone."""
        names: list[bytes] = []
        for number, slots in _slot_runs(list(seqs)):
            segment = self.segments.get(number)
            names += [b""] * len(slots) if segment is None else self.groups.names(segment.groups_of(slots))
        return names

    def owed(self, peer: int, start: int) -> Iterator[int]:
        """Yield the sequence numbers from `start` that the peer needs. Concurrent changes may or may not be seen."""
        for segment, slot in self._from(start):
            for owed in segment.owed(peer, slot):
                yield segment.base + owed

    def count_owed(self, peer: int, start: int) -> int:
        """Count the articles from `start` that the peer needs."""
        return sum(segment.count_owed(peer, slot) for segment, slot in self._from(start))

    def wanted(self, peer: int, start: int, limit: int) -> tuple[list[tuple[int, list[int]]], int]:
        """Return the slots from `start` that the peer needs, by segment, and the position at which to continue.

        Returns at most `limit` slots, and only as many as are close enough together for one read.
        """
        wanted: list[tuple[int, list[int]]] = []
        span = READ_SPAN
        for segment, slot in self._from(start):
            if near := list(islice(segment.owed(peer, slot), limit)):
                slots = near[: bisect_right(near, near[0] + span)]
                wanted.append((segment.number, slots))
                limit -= len(slots)
                span -= max(slots[-1] - slots[0], INDEX_STEP)
                if not limit or span <= 0 or len(slots) < len(near):
                    return wanted, segment.base + slots[-1] + 1
        return wanted, max(start, self.head)

    def wanted_of(self, peer: int, seqs: Iterable[int]) -> list[tuple[int, list[int]]]:
        """Return the slots that the peer needs among ascending seqs, in groups that are close enough for one read."""
        wanted: list[tuple[int, list[int]]] = []
        for number, slots in _slot_runs([seq for seq in seqs if self.holds(peer, seq)]):
            near: list[int] = []
            for slot in slots:
                if not near or slot - near[-1] > INDEX_STEP or slot - near[0] > READ_SPAN:
                    near = []
                    wanted.append((number, near))
                near.append(slot)
        return wanted

    def oldest(self, start: int, limit: int) -> tuple[list[tuple[int, list[int]]], int]:
        """Like `wanted`, for the articles that any peer needs."""
        for segment, slot in self._from(start):
            live = segment.live()
            if slots := live[bisect_left(live, slot) :][:limit]:
                return [(segment.number, slots)], segment.base + slots[-1] + 1
        return [], max(start, self.head)

    def first_owed(self) -> int | None:
        """Return the start of the log's backlog: the lowest seq that an attached peer needs above its checkpoint."""
        positions = [
            first_owed
            for peer in self.checkpoints.keys() - self.detached
            if (first_owed := self._first_owed_to(peer)) is not None
        ]
        return min(positions, default=None)

    def _first_owed_to(self, peer: int) -> int | None:
        # The position only advances, so the search resumes where it stopped.
        start = max(self._first_owed.get(peer, 0), self.checkpoints[peer] + 1)
        if not self.holds(peer, start):
            start = next(self.owed(peer, start), self.head)
        self._first_owed[peer] = start
        return start if start < self.head else None

    def take(self) -> PendingChanges:
        """Remove and return the changes to flush."""
        pending, self._pending = self._pending, PendingChanges()
        return pending

    def restore(self, pending: PendingChanges) -> None:
        """Put back changes whose flush failed, for the next flush."""
        later, self._pending = self._pending, pending
        for key, slots in later.releases.items():
            pending.releases[key] += slots
        pending.checkpoints.update(later.checkpoints)
        pending.keys += later.keys

    def _from(self, start: int) -> Iterable[tuple[SegmentBits, int]]:
        """Yield each segment at or after `start`, with the slot to begin at."""
        first, slot = start >> SEGMENT_BITS, start & SLOT_MASK
        for segment in list(self.segments.values()):
            if segment.number >= first:
                yield segment, slot if segment.number == first else 0


def _slot_runs(seqs: Sequence[int]) -> list[tuple[int, list[int]]]:
    """Split sequence numbers into runs that share a segment, and return each segment's number with the slots."""
    if seqs and list(seqs) == list(range(seqs[0], seqs[0] + len(seqs))):
        number, first = divmod(seqs[0], SLOT_MASK + 1)
        if first + len(seqs) <= SLOT_MASK + 1:
            return [(number, list(range(first, first + len(seqs))))]
    return [(number, [seq & SLOT_MASK for seq in run]) for number, run in groupby(seqs, SEGMENT_BITS.__rrshift__)]


def _by_segment(tokens: Sequence[Token]) -> Iterable[tuple[int, Sequence[Token]]]:
    if not tokens:
        return []
    seqs = [token.seq for token in tokens]
    number = min(seqs) >> SEGMENT_BITS
    if max(seqs) >> SEGMENT_BITS == number:
        return [(number, tokens)]
    parts: defaultdict[int, list[Token]] = defaultdict(list)
    for token in tokens:
        parts[token.seq >> SEGMENT_BITS].append(token)
    return parts.items()
