"""Records which positions of a queue have expired, so that a reader can tell them from lost messages."""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterable, Mapping, Sequence
from itertools import groupby
from operator import attrgetter
from struct import Struct
from typing import NamedTuple

from forebay.msgstore.queue_index.marks import REMOVED
from forebay.store.backing.incarnation import NOT_A_GAP
from forebay.store.backing.priority_queue import RANK
from forebay.store.backing.ranges import intersect, subtract

EXPIRED_MARK = NOT_A_GAP + b"expired:"
"""Followed by the bounds of a block. The value is its count."""
MAX_BLOCKS = 1000
_BOUNDS = Struct(">QQ")
_START, _STOP = attrgetter("start"), attrgetter("stop")


class _Block(NamedTuple):
    """Consecutive positions of one priority level, and the number of them that have expired."""

    start: int
    stop: int
    expired: int

    @property
    def is_exact(self) -> bool:
        return self.expired == self.stop - self.start

    @property
    def mark(self) -> bytes:
        return EXPIRED_MARK + _BOUNDS.pack(self.start, self.stop)


class ExpiredPositions:
    """Sorted, disjoint blocks, stored as marks. `occupied` returns the positions of a range that have a message.

    Beyond `MAX_BLOCKS`, neighbors are joined across the messages between them. The empty positions of such a block
    have expired if its count accounts for all of them. Otherwise none is reported as expired. A loss can hide only
    behind a message of the same block that a crash has caused to be counted twice.
    """

    def __init__(self, mark: Callable[[bytes, int], None], occupied: Callable[[range], list[range]]) -> None:
        self._mark = mark
        self._occupied = occupied
        self._blocks: list[_Block] = []
        self._floors: dict[int, int] = {}
        """The position of the last commit, by the rank of its level."""

    def restore(self, marks: Mapping[bytes, int]) -> None:
        """Load the stored blocks. After a crash, some may overlap, or count a message whose removal was not written."""
        stored = [
            _Block._make((*_BOUNDS.unpack_from(name, len(EXPIRED_MARK)), value))
            for name, value in marks.items()
            if name.startswith(EXPIRED_MARK)
        ]
        widest: list[_Block] = []
        for block in sorted(stored, key=lambda block: (block.start, -block.stop)):
            if not widest or block.start >= widest[-1].stop:
                widest.append(block)
        self._blocks, corrected = stored, []
        for _, level in groupby(widest, key=lambda block: block.start >> RANK):
            blocks = list(level)
            empty = self._empty(blocks)
            corrected += [each._replace(expired=min(each.expired, _count(_within(empty, each)))) for each in blocks]
        self._replace(slice(None), corrected)

    def add(self, positions: Iterable[range]) -> None:
        """Record that the messages at these positions have expired."""
        kept = (range(max(each.start, self._floors.get(each.start >> RANK, 0)), each.stop) for each in positions)
        if not (new := [_Block(each.start, each.stop, len(each)) for each in kept if each]):
            return
        blocks = self._blocks
        where = slice(
            bisect_left(blocks, min(map(_START, new)), key=_STOP),
            bisect_right(blocks, max(map(_STOP, new)), key=_START),
        )
        joined = _join(sorted([*blocks[where], *new]))
        if len(blocks) - len(blocks[where]) + len(joined) > MAX_BLOCKS:
            where, joined = slice(None), _coarsen([*blocks[: where.start], *joined, *blocks[where.stop :]])
        self._replace(where, joined)

    def find(self, positions: range) -> list[range]:
        """Return the expired positions in a range of one priority level."""
        blocks = self._blocks[self._overlapping(positions)]
        empty = self._empty([block for block in blocks if not block.is_exact])
        found: list[range] = []
        for block in blocks:
            parts = [range(block.start, block.stop)] if block.is_exact else _within(empty, block)
            if _count(parts) <= block.expired:
                found += parts
        return intersect(found, [positions])

    def end_of_level(self, base: int) -> int:
        """Return the position after the last block of the level that begins at `base`, or `base` if it has none."""
        return max(map(_STOP, self._blocks[self._overlapping(range(base, base + (1 << RANK)))]), default=base)

    def forget_before(self, position: int) -> None:
        """Forget the positions before this one in its level. Call it before their messages are removed."""
        rank = position >> RANK
        self._floors[rank] = max(position, self._floors.get(rank, 0))
        where = self._overlapping(range(rank << RANK, position))
        rest = [range(position, block.stop) for block in self._blocks[where] if block.stop > position]
        self._replace(where, [_Block(each.start, each.stop, _count(self.find(each))) for each in rest])

    def _overlapping(self, positions: range) -> slice:
        blocks = self._blocks
        return slice(bisect_right(blocks, positions.start, key=_STOP), bisect_left(blocks, positions.stop, key=_START))

    def _empty(self, blocks: Sequence[_Block]) -> list[range]:
        """Return the empty positions from the first to the last of these blocks, which are in one level."""
        if not blocks:
            return []
        positions = range(blocks[0].start, blocks[-1].stop)
        return subtract([positions], self._occupied(positions))

    def _replace(self, where: slice, blocks: Sequence[_Block]) -> None:
        new = [block for block in blocks if block.expired]
        old = {block.mark: block.expired for block in self._blocks[where]}
        for block in new:  # first, so that a crash between the marks forgets nothing
            if old.pop(block.mark, None) != block.expired:
                self._mark(block.mark, block.expired)
        for name in old:
            self._mark(name, REMOVED)
        self._blocks[where] = new


def _count(ranges: Iterable[range]) -> int:
    return sum(map(len, ranges))


def _within(ranges: Sequence[range], block: _Block) -> list[range]:
    where = slice(bisect_right(ranges, block.start, key=_STOP), bisect_left(ranges, block.stop, key=_START))
    return [range(max(each.start, block.start), min(each.stop, block.stop)) for each in ranges[where]]


def _union(blocks: Sequence[_Block]) -> _Block:
    start, stop = blocks[0].start, max(map(_STOP, blocks))
    return _Block(start, stop, min(sum(block.expired for block in blocks), stop - start))


def _join(blocks: Iterable[_Block]) -> list[_Block]:
    """Join sorted blocks that overlap, and exact ones that touch."""
    joined: list[_Block] = []
    for block in blocks:
        if joined and block.start < joined[-1].stop + (block.is_exact and joined[-1].is_exact):
            joined[-1] = _union([joined[-1], block])
        else:
            joined.append(block)
    return joined


def _coarsen(blocks: list[_Block]) -> list[_Block]:
    """Reduce blocks to half the limit. They get similar widths, so that a loss obscures only its surroundings."""
    shift = 1
    while len({block.start >> shift for block in blocks}) > MAX_BLOCKS // 2:
        shift += 1
    return [_union(list(group)) for _, group in groupby(blocks, key=lambda block: block.start >> shift)]
