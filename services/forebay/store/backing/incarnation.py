"""A queue's incarnation: a random value that changes whenever its positions may be used for other messages."""

from collections.abc import Callable, Mapping, Sequence
from secrets import randbits
from struct import pack, unpack

from forebay.msgstore.queue_index.marks import PINNED, REMOVED

NOT_A_GAP = PINNED + bytes(16)
"""Prefix of the pinned marks that are no gaps in a publisher's numbers. It would name an empty gap."""
OWNER_MARK = NOT_A_GAP + b"owner:"
"""Followed by the owner's name. The value is the claim's token."""
RESERVED_MARK = NOT_A_GAP + b"reserved:"
"""Followed by one byte, the priority. The value is the sequence number below which none may be assigned again."""
INCARNATION_MARK = NOT_A_GAP + b"incarnation"
NAMED_MARK = NOT_A_GAP + b"named"
"""The sum of the reservations while every reader has named the incarnation. An older primary does not update it."""
UNNAMED_MARK = NOT_A_GAP + b"unnamed"
"""Present once a reader has reserved positions of this incarnation without naming it."""
PERIOD_MARK = NOT_A_GAP + b"period:"
"""Followed by big-endian 64-bit numbers: a period, and each level's reservation at its beginning. The value is 1."""
MAX_PERIODS = 16

Mark = Callable[[bytes, int], None]


class Incarnation:
    """The incarnation of one queue. It is stored as marks, which older replicas keep without knowing their meaning."""

    def __init__(self, mark: Mark, marks: Mapping[bytes, int]) -> None:
        self._mark = mark
        self._value = marks.get(INCARNATION_MARK)
        self._reserved = sum(value for name, value in marks.items() if name.startswith(RESERVED_MARK))
        self.has_unnamed = UNNAMED_MARK in marks or self._reserved != marks.get(NAMED_MARK, 0)
        """Whether a reader's record without an incarnation can belong to this one."""

    def get(self) -> str:
        """Return the incarnation. It is created on first use, and durable after the next commit."""
        if self._value is None:
            self._assign()
        return f"{self._value:016x}"

    def note_reserved(self, count: int, *, named: bool) -> None:
        """Record that the queue's reservations have grown by `count`."""
        self._reserved += count
        if not named and not self.has_unnamed:
            self.has_unnamed = True
            self._mark(UNNAMED_MARK, 1)
        elif not self.has_unnamed:
            self._mark(NAMED_MARK, self._reserved)

    def renew(self) -> None:
        """Begin another incarnation, which no earlier record of a reader belongs to."""
        self._assign()
        self._mark(NAMED_MARK, self._reserved)
        self._mark(UNNAMED_MARK, REMOVED)
        self.has_unnamed = False

    def _assign(self) -> None:
        self._value = randbits(63)
        self._mark(INCARNATION_MARK, self._value)


class Periods:
    """The reservations with which a queue began after each of its last starts.

    A volume snapshot looks like a crash. But a reader from an earlier period that has a position above the
    reservations with which the next one began has seen a history that the queue has lost.
    """

    def __init__(self, mark: Mark, marks: Mapping[bytes, int]) -> None:
        self._mark = mark
        stored = (name.removeprefix(PERIOD_MARK) for name in marks if name.startswith(PERIOD_MARK))
        self._periods = sorted(unpack(f">{len(each) // 8}Q", each) for each in stored)
        self._current = 0

    def current(self, reserved: Sequence[int], now_ms: int) -> int:
        """Return the number of this start's period. The first call begins it, and must precede any reservation."""
        if not self._current:
            # The time makes it higher than the numbers that a snapshot has forgotten.
            self._current = max(now_ms, 1, *(period[0] + 1 for period in self._periods))
            self._periods.append((self._current, *reserved))
            self._mark(_period_mark(self._periods[-1]), 1)
            while len(self._periods) > MAX_PERIODS:
                self._mark(_period_mark(self._periods.pop(0)), REMOVED)
        return self._current

    def reserved_after(self, period: int, reserved: Sequence[int]) -> Sequence[int]:
        """Return the reservations at the end of a period, or the present ones, `reserved`, if it has not ended."""
        later = (levels for number, *levels in self._periods if number > period and len(levels) == len(reserved))
        return next(later, reserved) if period else reserved


def _period_mark(period: Sequence[int]) -> bytes:
    return PERIOD_MARK + pack(f">{len(period)}Q", *period)


def renew_after_restore(mark: Mark, marks: Mapping[bytes, int]) -> None:
    """Give a restored queue another incarnation, and its claim another token, which stops readers that name none."""
    if any(name.startswith((INCARNATION_MARK, OWNER_MARK, RESERVED_MARK)) for name in marks):
        Incarnation(mark, marks).renew()
    for name in marks:
        if name.startswith(OWNER_MARK):
            mark(name, randbits(63))
