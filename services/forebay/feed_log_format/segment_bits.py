"""In-memory bitmaps that record which peers still need each article of a feed log segment."""

from array import array
from bisect import bisect_left
from collections.abc import Iterable, Iterator, Sequence
from functools import reduce
from itertools import compress
from operator import or_
from re import compile as pattern

from forebay.feed_log_format.log_segment import SEGMENT_BITS

_TEST = [bytes(value >> bit & 1 for value in range(256)) for bit in range(8)]
_CLEAR = [bytes(value & ~(1 << bit) for value in range(256)) for bit in range(8)]
_COUNT = bytes(value.bit_count() for value in range(256))
_CLEAR_RUN = pattern(rb"\0+")


class SegmentBits:
    """Records which peers still need each article of one feed log segment, and each article's newsgroup number.

    Each article has a bitmap with one bit per peer. An article is identified by its index in the segment (its slot),
    which is the low 14 bits of its sequence number. `slots` lists the indexes that are present. It is a `range` until
    compaction removes articles.

    All bitmaps are in one byte array. Bulk operations for a peer use a strided slice of that array, so that the loop
    runs in C.
    """

    def __init__(
        self, number: int, slots: Sequence[int], bits: bytes | bytearray, width: int, groups: array[int]
    ) -> None:
        """Create the bitmaps that say which peers need each article of log segment `number`.

        `slots` has the articles' indexes in the segment, in ascending order. `bits` has a little-endian bitmap of
        `width` bytes for each article.
        """
        self.number = number
        self.slots = slots
        self.width = width
        self.groups = groups
        self._bits = bytearray(bits)

    def __len__(self) -> int:
        """Return the number of articles in the segment, including those that no peer needs any more."""
        return len(self.slots)

    @property
    def base(self) -> int:
        """The first article sequence number that this log segment covers."""
        return self.number << SEGMENT_BITS

    @property
    def peers(self) -> range:
        """The range of peer numbers for which each article's bitmap has a bit."""
        return range(self.width * 8)

    @property
    def dead(self) -> bool:
        """Whether no peer needs any article of this log segment any more."""
        return self._bits.count(0) == len(self._bits)

    def extend(self, bits: bytes, width: int, groups: Iterable[int]) -> None:
        """Add new articles to the end of the segment, which must not have been compacted.

        For each article, `bits` has a bitmap of the peers that need it, and `groups` has its newsgroup number.
        """
        if width > self.width:
            self._bits = bytearray(_widen(self._bits, self.width, width))
            self.width = width
        self._bits += _widen(bits, width, self.width)
        self.groups.extend(groups)
        self.slots = range(len(self._bits) // self.width)

    def holds(self, peer: int, slot: int) -> bool:
        """Return whether the peer still needs the article."""
        ordinal = self._ordinal(slot)
        return (
            ordinal >= 0 and peer in self.peers and bool(self._bits[self._byte_offset(peer, ordinal)] >> (peer & 7) & 1)
        )

    def is_needed(self, slot: int) -> bool:
        """Return whether any peer still needs the article."""
        ordinal = self._ordinal(slot)
        return ordinal >= 0 and any(self._bits[ordinal * self.width : (ordinal + 1) * self.width])

    def holds_all(self, peer: int, slots: list[int]) -> bool:
        """Return whether the peer still needs all of the articles."""
        if peer not in self.peers:
            return not slots
        return self._holds_run(peer, slots) or all(self.holds(peer, slot) for slot in slots)

    def group(self, slot: int) -> int:
        """Return the newsgroup number of the article at this index in the segment, or 0 if it is unknown."""
        ordinal = self._ordinal(slot)
        return self.groups[ordinal] if ordinal >= 0 else 0

    def groups_of(self, slots: Sequence[int]) -> Iterable[int]:
        """Return the newsgroup number of the article at each of these indexes in the segment."""
        if isinstance(self.slots, range) and max(slots, default=0) < len(self.slots):
            return map(self.groups.__getitem__, slots)
        return map(self.group, slots)

    def clear(self, peer: int, slots: list[int]) -> list[int]:
        """Mark the articles at these indexes as no longer needed by a peer.

        Return the distinct indexes of those that it still needed.
        """
        if peer not in self.peers:
            return []
        if self._holds_run(peer, slots):
            self.clear_run(peer, slots[0], slots[-1] + 1)
            return slots
        bits, width, byte_index, mask = self._bits, self.width, peer >> 3, 1 << (peer & 7)
        cleared: list[int] = []
        for slot, ordinal in self._ordinals(slots):
            at = ordinal * width + byte_index
            if bits[at] & mask:
                bits[at] ^= mask
                cleared.append(slot)
        return cleared

    def _holds_run(self, peer: int, slots: list[int]) -> bool:
        """Return whether a quick check shows that the peer needs all articles at the indexes `slots`.

        The check applies only to consecutive indexes in a segment that has not been compacted, and is faster than
        checking each article. In any other case the result is False.
        """
        count = len(slots)
        if not count or not isinstance(self.slots, range) or slots != list(range(slots[0], slots[0] + count)):
            return False
        column = self._bits[self._byte_offset(peer, slots[0]) : (slots[0] + count) * self.width : self.width]
        return column.translate(_TEST[peer & 7]).count(1) == count

    def clear_run(self, peer: int, start: int, stop: int) -> None:
        """Mark the articles at the indexes from `start` up to but excluding `stop` as no longer needed by a peer."""
        if peer not in self.peers:
            return
        first, last = bisect_left(self.slots, start), bisect_left(self.slots, stop)
        column = slice(self._byte_offset(peer, first), last * self.width, self.width)
        self._bits[column] = self._bits[column].translate(_CLEAR[peer & 7])

    def owed(self, peer: int, start: int = 0) -> Iterator[int]:
        """Yield the indexes in the segment, from `start` onward, of the articles that the peer still needs."""
        first = bisect_left(self.slots, start)
        return compress(self.slots[first:], self._column(peer, first))

    def count_owed(self, peer: int, start: int = 0) -> int:
        """Count the articles that the peer still needs, from index `start` of the segment onward."""
        return self._column(peer, bisect_left(self.slots, start)).count(1)

    def owed_bytes(self, sizes: Sequence[int]) -> dict[int, int]:
        """Return, by peer number, the total size of the newest articles that the peer still needs.

        `sizes` has the sizes of those newest articles.
        """
        first, totals = len(self) - len(sizes), {}
        for byte_index in range(self.width):
            column = self._bits[first * self.width + byte_index :: self.width]
            union = reduce(or_, set(column), 0)
            for bit in range(union.bit_length()):
                if union >> bit & 1:
                    totals[byte_index * 8 + bit] = sum(compress(sizes, column.translate(_TEST[bit])))
        return totals

    def clear_runs(self, peer: int) -> list[tuple[int, int]]:
        """Return the (start, stop) index ranges of the articles that a peer does not need.

        A range may span articles that compaction has removed.
        """
        spans = (match.span() for match in _CLEAR_RUN.finditer(self._column(peer, 0)))
        return [(self.slots[start], self.slots[stop - 1] + 1) for start, stop in spans]

    def counts(self) -> Iterator[tuple[int, int]]:
        """Yield each article's index in the segment, with the number of peers that still need the article."""
        columns = [self._bits[byte_index :: self.width].translate(_COUNT) for byte_index in range(self.width)]
        counts = columns[0] if len(columns) == 1 else map(sum, zip(*columns, strict=True))
        return zip(self.slots, counts, strict=True)

    def live(self) -> list[int]:
        """Return the indexes in the segment of the articles that any peer still needs."""
        columns = (int.from_bytes(self._bits[byte_index :: self.width], "little") for byte_index in range(self.width))
        return list(compress(self.slots, reduce(or_, columns).to_bytes(len(self), "little")))

    def copy(self) -> SegmentBits:
        """Return a snapshot of the bitmaps."""
        return SegmentBits(self.number, self.slots, self._bits, self.width, self.groups)

    def keep(self, slots: Sequence[int]) -> SegmentBits:
        """Return a copy that contains only the articles at the given indexes of the segment."""
        width = self.width
        ordinals = [ordinal for _, ordinal in self._ordinals(slots)]
        bits = b"".join(self._bits[ordinal * width : (ordinal + 1) * width] for ordinal in ordinals)
        groups = array("H", map(self.groups.__getitem__, ordinals))
        return SegmentBits(self.number, array("H", slots), bits, width, groups)

    def _column(self, peer: int, first: int) -> bytes:
        """Return one byte for each article: 1 if the peer still needs the article, and otherwise 0.

        The first `first` articles that are present in the segment are skipped.
        """
        if peer not in self.peers:
            return bytes(len(self) - first)
        return bytes(self._bits[self._byte_offset(peer, first) :: self.width]).translate(_TEST[peer & 7])

    def _byte_offset(self, peer: int, ordinal: int) -> int:
        return ordinal * self.width + (peer >> 3)

    def _ordinal(self, slot: int) -> int:
        if isinstance(self.slots, range):
            return slot if slot < len(self.slots) else -1
        ordinal = bisect_left(self.slots, slot)
        return ordinal if ordinal < len(self.slots) and self.slots[ordinal] == slot else -1

    def _ordinals(self, slots: Iterable[int]) -> Iterator[tuple[int, int]]:
        """Yield (article index, position of its bitmap in the array) for each of these article indexes.

        Articles that are not present, for example after a compaction, are skipped.
        """
        if isinstance(self.slots, range):
            known = [slot for slot in slots if slot < len(self.slots)]
            return zip(known, known, strict=True)
        return ((slot, ordinal) for slot in slots if (ordinal := self._ordinal(slot)) >= 0)


def _widen(bits: bytes | bytearray, width: int, wider: int) -> bytes | bytearray:
    if width == wider:
        return bits
    wide = bytearray(len(bits) // width * wider)
    for byte_index in range(width):
        wide[byte_index::wider] = bits[byte_index::width]
    return wide
