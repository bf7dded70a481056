"""A queue's incarnation: a random value that changes whenever its positions may be used for other messages."""

from collections.abc import Callable, Mapping
from secrets import randbits

from forebay.msgstore.queuemarks import REMOVED
from forebay.store.queueing.gaps import NOT_A_GAP

OWNER_MARK = NOT_A_GAP + b"owner:"
"""Followed by the owner's name. The value is the claim's token."""
RESERVED_MARK = NOT_A_GAP + b"reserved:"
"""Followed by one byte, the priority. The value is the sequence number below which none may be assigned again."""
INCARNATION_MARK = NOT_A_GAP + b"incarnation"
NAMED_MARK = NOT_A_GAP + b"named"
"""The sum of the reservations while every reader has named the incarnation. An older primary does not update it."""
UNNAMED_MARK = NOT_A_GAP + b"unnamed"
"""Present once a reader has reserved positions of this incarnation without naming it."""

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


def renew_after_restore(mark: Mark, marks: Mapping[bytes, int]) -> None:
    """Give a restored queue another incarnation, and its claim another token, which stops readers that name none."""
    if any(name.startswith((INCARNATION_MARK, OWNER_MARK, RESERVED_MARK)) for name in marks):
        Incarnation(mark, marks).renew()
    for name in marks:
        if name.startswith(OWNER_MARK):
            mark(name, randbits(63))
