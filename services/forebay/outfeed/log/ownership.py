"""Tracks in memory which peers still need which articles of the feed log.

It also keeps each peer's checkpoint, and the changes that have not been written to disk yet.
"""

from array import array
from bisect import bisect_left, bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import groupby, islice
from typing import NamedTuple

from forebay.feed_log_format.log_segment import SEGMENT_BITS, SLOT_MASK
from forebay.feed_log_format.segment_bits import SegmentBits
from forebay.outfeed.article_ref import ArticleRef, total_size
from forebay.outfeed.log.segment_index import INDEX_STEP

READ_SPAN = 4096
"""Maximum number of records scanned in one read."""


class DurableRecords(NamedTuple):
    """Feed log records of one segment that just reached the disk: their peer bitmaps, groups and sizes."""

    number: int
    bits: bytes
    width: int
    groups: list[bytes]
    sizes: list[int]


@dataclass(slots=True)
class PendingChanges:
    """The peers' progress through the feed log that has not been saved to disk yet."""

    releases: defaultdict[tuple[int, int], list[int]] = field(default_factory=lambda: defaultdict(list))
    """The log records that peers have finished since the last flush.

    Each key is a segment number and a peer number. Its value lists the indexes of the records in that segment.
    """
    checkpoints: dict[int, int] = field(default_factory=dict)
    """The unsaved checkpoint of each peer, by peer number.

    A checkpoint is the sequence number up to which the peer's articles are finished or stored in Redis.
    """
    keys: list[bytes] = field(default_factory=list)
    """The message store keys of the articles that peers have finished.

    Once these changes are on disk, one reference to the article's body is released for each item.
    """

    def __bool__(self) -> bool:
        return bool(self.releases or self.checkpoints or self.keys)


class GroupNames:
    """Maps newsgroup names to 16-bit numbers, which take less memory than the names.

    The number 0 means that there is no name. It is also used for new names once the table is full.
    """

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
        """Return the newsgroup name that each of these numbers stands for."""
        return map(self._names.__getitem__, numbers)

    def _add(self, name: bytes) -> int:
        if len(self._names) > 0xFFFF:
            return 0
        self._names.append(name)
        self._numbers[name] = len(self._names) - 1
        return len(self._names) - 1


class Ownership:
    """Tracks which peers still need which articles, with bitmaps for each segment of the feed log.

    It is used only on the event loop, so it needs no locks.
    """

    def __init__(self) -> None:
        self.segments: dict[int, SegmentBits] = {}
        """For each feed log segment, the bitmaps of which peers need its articles, in order of segment number."""
        self.checkpoints: dict[int, int] = {}
        """The checkpoint of each peer, by peer number.

        Every article up to this sequence number is either finished for the peer or queued for it in Redis.
        """
        self.detached: frozenset[int] = frozenset()
        """The numbers of the peers that no longer run, but whose unsent articles are still stored.

        These peers make no progress, so their articles do not count against the feed log's size limit.
        """
        self.owed_bytes: Counter[int] = Counter()
        """Total size of the articles that each peer needs."""
        self.groups = GroupNames()
        self.touched: set[int] = set()
        """Numbers of the log segments that the next compaction should examine.

        A segment is added whenever a peer stops needing one of its articles.
        """
        self._pending = PendingChanges()
        self._first_owed: dict[int, int] = {}

    @property
    def head(self) -> int:
        """The highest sequence number that the feed log has ever used, plus one.

        It can be derived from the newest segment, because that segment is never deleted.
        """
        newest = next(reversed(self.segments.values()), None)
        if newest is None:
            return 0
        return newest.base + (newest.slots[-1] + 1 if newest.slots else 0)

    def admit(self, written: DurableRecords) -> None:
        """Add newly written feed log records to the bitmaps that say which peers need which articles."""
        segment = self.segments.get(written.number)
        if segment is None:
            segment = SegmentBits(written.number, range(0), b"", written.width, array("H"))
            self.segments[written.number] = segment
        numbers = {name: self.groups.number(name) for name in dict.fromkeys(written.groups)}
        segment.extend(written.bits, written.width, [numbers[name] for name in written.groups])
        for peer, size in segment.owed_bytes(written.sizes).items():
            self.owed_bytes[peer] += size

    def release(self, peer: int, tokens: Sequence[ArticleRef]) -> list[ArticleRef]:
        """Mark articles as no longer needed by a peer.

        Return the articles that this changed, leaving out those that were already marked.
        """
        released: list[ArticleRef] = []
        for number, some in _by_segment(tokens):
            released += self._release(peer, number, some)
        self._pending.keys += [token.key for token in released]
        self.owed_bytes[peer] -= total_size(released)
        return released

    def _release(self, peer: int, number: int, tokens: Sequence[ArticleRef]) -> Sequence[ArticleRef]:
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
        """Record that a peer that is being removed no longer needs any of its remaining articles.

        The caller has already handled all articles whose log records can be read. The keys of the remaining ones are
        therefore unknown, and their bodies stay in the message store until it recounts its references at the next
        start.
        """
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
        """Record that a peer's articles up to the sequence number `seq` are finished or stored in Redis.

        If the peer's checkpoint is already higher, it stays unchanged.
        """
        if seq > self.checkpoints.get(peer, -1):
            self.checkpoints[peer] = self._pending.checkpoints[peer] = seq

    def drop(self, peer: int) -> None:
        """Forget the progress and byte count of a removed peer. The peer must not need any more articles."""
        for checkpoints in (self.checkpoints, self._pending.checkpoints, self._first_owed, self.owed_bytes):
            checkpoints.pop(peer, None)

    def holds(self, peer: int, seq: int) -> bool:
        """Return whether a peer still needs the article with the sequence number `seq`."""
        segment = self.segments.get(seq >> SEGMENT_BITS)
        return segment is not None and segment.holds(peer, seq & SLOT_MASK)

    def is_needed(self, seq: int) -> bool:
        """Return whether any peer still needs the article."""
        segment = self.segments.get(seq >> SEGMENT_BITS)
        return segment is not None and segment.is_needed(seq & SLOT_MASK)

    def holds_all(self, peer: int, seqs: Sequence[int]) -> bool:
        """Return whether a peer still needs every article with one of the sequence numbers `seqs`."""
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
        """Yield the sequence numbers of the articles that a peer still needs, beginning at the number `start`.

        Changes made during the iteration may or may not show in the result.
        """
        for segment, slot in self._from(start):
            for owed in segment.owed(peer, slot):
                yield segment.base + owed

    def count_owed(self, peer: int, start: int) -> int:
        """Count the articles that a peer still needs, beginning at the sequence number `start`."""
        return sum(segment.count_owed(peer, slot) for segment, slot in self._from(start))

    def wanted(self, peer: int, start: int, limit: int) -> tuple[list[tuple[int, list[int]]], int]:
        """Find up to `limit` feed log records that a peer needs, beginning at the sequence number `start`.

        The search stops early if the records are too far apart for one disk read.

        Return a list of (segment number, record indexes) pairs, and the sequence number at which to continue.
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
        """Locate in the feed log those articles of `seqs` that the peer still needs.

        Return (segment number, record indexes) pairs. The records of one pair are close enough together for one disk
        read. `seqs` must be in ascending order.
        """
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
        """Find up to `limit` feed log records that some peer still needs, from sequence number `start` on.

        Return them as (segment number, record indexes) pairs, together with the sequence number at which to continue.
        """
        for segment, slot in self._from(start):
            live = segment.live()
            if slots := live[bisect_left(live, slot) :][:limit]:
                return [(segment.number, slots)], segment.base + slots[-1] + 1
        return [], max(start, self.head)

    def first_owed(self) -> int | None:
        """Return the sequence number of the oldest article that a running peer needs but has not put in Redis.

        Return None if there is no such article.
        """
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
        """Remove and return the changes that are not on disk yet: finished articles and new checkpoints."""
        pending, self._pending = self._pending, PendingChanges()
        return pending

    def restore(self, pending: PendingChanges) -> None:
        """Add `pending` back to the changes that await writing, because writing them to disk has failed."""
        later, self._pending = self._pending, pending
        for key, slots in later.releases.items():
            pending.releases[key] += slots
        pending.checkpoints.update(later.checkpoints)
        pending.keys += later.keys

    def _from(self, start: int) -> Iterable[tuple[SegmentBits, int]]:
        """Yield the log segments that cover the sequence numbers from `start` onward.

        Each comes with the index of its first record in that range.
        """
        first, slot = start >> SEGMENT_BITS, start & SLOT_MASK
        for segment in list(self.segments.values()):
            if segment.number >= first:
                yield segment, slot if segment.number == first else 0


def _slot_runs(seqs: Sequence[int]) -> list[tuple[int, list[int]]]:
    """Convert sequence numbers to a list of (log segment number, record indexes) pairs.

    Neighboring items of `seqs` share a pair if they are in the same segment.
    """
    if seqs and list(seqs) == list(range(seqs[0], seqs[0] + len(seqs))):
        number, first = divmod(seqs[0], SLOT_MASK + 1)
        if first + len(seqs) <= SLOT_MASK + 1:
            return [(number, list(range(first, first + len(seqs))))]
    return [(number, [seq & SLOT_MASK for seq in run]) for number, run in groupby(seqs, SEGMENT_BITS.__rrshift__)]


def _by_segment(tokens: Sequence[ArticleRef]) -> Iterable[tuple[int, Sequence[ArticleRef]]]:
    if not tokens:
        return []
    seqs = [token.seq for token in tokens]
    number = min(seqs) >> SEGMENT_BITS
    if max(seqs) >> SEGMENT_BITS == number:
        return [(number, tokens)]
    parts: defaultdict[int, list[ArticleRef]] = defaultdict(list)
    for token in tokens:
        parts[token.seq >> SEGMENT_BITS].append(token)
    return parts.items()
