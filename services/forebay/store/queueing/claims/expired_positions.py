"""Records the queue positions (offsets) of messages that have expired.

A reader that finds no message at a position can then tell an expired message from a lost one.
"""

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
"""Name prefix of the counters in the queue's index that record where messages have expired.

Each counter covers a range of positions, whose start and end follow the prefix in its name. Its value is the number of
expired messages in that range.
"""
MAX_BLOCKS = 1000
_BOUNDS = Struct(">QQ")
_START, _STOP = attrgetter("start"), attrgetter("stop")


class _Block(NamedTuple):
    """A range of queue positions in one priority level, with the number of its messages that have expired."""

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
    """Records the positions of a queue's expired messages, as sorted, disjoint ranges (blocks).

    Each block is stored in the queue's index with its number of expired messages. The `occupied` argument is a function
    that returns the positions in a range that still have a message.

    If there are more than `MAX_BLOCKS` blocks, neighbors are merged, so a block can include messages that have not
    expired. The empty positions in such a block are reported as expired only if there are no more of them than the
    block's count. Otherwise a message was lost, and none of them is reported. A loss goes unnoticed only if a crash has
    caused an expired message in the same block to be counted twice.
    """

    def __init__(self, mark: Callable[[bytes, int], None], occupied: Callable[[range], list[range]]) -> None:
        self._mark = mark
        self._occupied = occupied
        self._blocks: list[_Block] = []
        self._floors: dict[int, int] = {}
        """For each priority level, the queue position up to which the reader has finished with the messages.

        Expiries before it are not recorded. The key is the level's rank, which is in the high bits of a position.
        """

    def restore(self, marks: Mapping[bytes, int]) -> None:
        """Load the ranges of expired positions from the counters in the queue's index, and repair them.

        After a crash, ranges may overlap. A range may also count an expired message that is still in the queue, because
        its removal was not written.
        """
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
            corrected += [b._replace(expired=min(b.expired, _count(_within(empty, b)))) for b in blocks]
        self._replace(slice(None), corrected)

    def add(self, positions: Iterable[range]) -> None:
        """Record that the messages in these ranges of queue positions (offsets) have expired."""
        kept = (range(max(span.start, self._floors.get(span.start >> RANK, 0)), span.stop) for span in positions)
        if not (new := [_Block(span.start, span.stop, len(span)) for span in kept if span]):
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
        """Return the parts of a range of queue positions whose messages are known to have expired.

        The range must lie within one priority level.
        """
        blocks = self._blocks[self._overlapping(positions)]
        empty = self._empty([block for block in blocks if not block.is_exact])
        found: list[range] = []
        for block in blocks:
            parts = [range(block.start, block.stop)] if block.is_exact else _within(empty, block)
            if _count(parts) <= block.expired:
                found += parts
        return intersect(found, [positions])

    def end_of_level(self, base: int) -> int:
        """Return the position after the last recorded range of expired messages in one priority level.

        `base` is the level's first position, and is the result if the level has no such range.
        """
        return max(map(_STOP, self._blocks[self._overlapping(range(base, base + (1 << RANK)))]), default=base)

    def forget_before(self, position: int) -> None:
        """Forget which messages have expired before `position`, within that position's priority level.

        Call it before the messages before that position are removed.
        """
        rank = position >> RANK
        self._floors[rank] = max(position, self._floors.get(rank, 0))
        where = self._overlapping(range(rank << RANK, position))
        rest = [range(position, block.stop) for block in self._blocks[where] if block.stop > position]
        self._replace(where, [_Block(part.start, part.stop, _count(self.find(part))) for part in rest])

    def _overlapping(self, positions: range) -> slice:
        blocks = self._blocks
        return slice(bisect_right(blocks, positions.start, key=_STOP), bisect_left(blocks, positions.stop, key=_START))

    def _empty(self, blocks: Sequence[_Block]) -> list[range]:
        """Return the positions without a message, between the start of the first block and the end of the last.

        `blocks` are sorted ranges of queue positions, which must all be in one priority level.
        """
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
    return [range(max(part.start, block.start), min(part.stop, block.stop)) for part in ranges[where]]


def _union(blocks: Sequence[_Block]) -> _Block:
    start, stop = blocks[0].start, max(map(_STOP, blocks))
    return _Block(start, stop, min(sum(block.expired for block in blocks), stop - start))


def _join(blocks: Iterable[_Block]) -> list[_Block]:
    """Merge overlapping ranges of queue positions in `blocks`, which must be sorted.

    Ranges that only touch are merged too, if every message in both has expired.
    """
    joined: list[_Block] = []
    for block in blocks:
        if joined and block.start < joined[-1].stop + (block.is_exact and joined[-1].is_exact):
            joined[-1] = _union([joined[-1], block])
        else:
            joined.append(block)
    return joined


def _coarsen(blocks: list[_Block]) -> list[_Block]:
    """Merge recorded ranges of expired positions until at most half of `MAX_BLOCKS` are left.

    The merged ranges get similar widths, so that a lost message makes only nearby positions uncertain.
    """
    shift = 1
    while len({block.start >> shift for block in blocks}) > MAX_BLOCKS // 2:
        shift += 1
    return [_union(list(group)) for _, group in groupby(blocks, key=lambda block: block.start >> shift)]
