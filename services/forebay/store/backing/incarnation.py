"""Detects when a queue position that a reader such as Spark has saved may refer to another message.

Each queue has a random incarnation ID, which changes whenever the queue's positions may be reused.
"""

from collections.abc import Callable, Mapping, Sequence
from secrets import randbits
from struct import pack, unpack

from forebay.msgstore.queue_index.marks import PINNED, REMOVED

NOT_A_GAP = PINNED + bytes(16)
"""Name prefix of the stored counters that describe a queue's readers, such as which one owns it.

The prefix begins with `PINNED`, which exempts a counter from eviction. Other pinned counters have names that encode a
range of missing publisher sequence numbers (a gap). The zero bytes of this prefix encode an empty range, so these
counters are never mistaken for gaps.
"""
OWNER_MARK = NOT_A_GAP + b"owner:"
"""Name prefix of the stored counter that records which reader has claimed exclusive use of a queue.

The reader's name follows the prefix. The counter's value is a number (token) that identifies the claim.
"""
RESERVED_MARK = NOT_A_GAP + b"reserved:"
"""Name prefix of the stored counters that stop a queue from reusing numbers a reader may have seen.

Each priority level has one counter, whose name ends with a byte that holds the priority. Sequence numbers below the
counter's value are never assigned again.
"""
INCARNATION_MARK = NOT_A_GAP + b"incarnation"
NAMED_MARK = NOT_A_GAP + b"named"
"""Name of a stored counter that reveals whether a reader reserved sequence numbers without the incarnation ID.

Readers reserve sequence numbers so that the queue does not reuse them. The queue's incarnation ID changes whenever its
positions may be reused.

The counter holds the total reserved over all priority levels. It is updated only while every reader sends the ID with
its reservations. Data of early releases lacks it. So if the counter differs from the real total, some reader may not
have sent the ID. Renewing the ID sets the counter to the real total again.
"""
UNNAMED_MARK = NOT_A_GAP + b"unnamed"
"""Name of a stored flag that says that a reader has used the queue without its incarnation ID.

The ID tells a reader whether the queue's positions have been reused. The flag is set when such a reader reserves
positions.
"""
PERIOD_MARK = NOT_A_GAP + b"period:"
"""Name prefix of the stored counters that record a queue's recent starts, one counter for each start.

The rest of the name holds the data, as big-endian 64-bit numbers. The first number identifies the start. The others say
how far each priority level's sequence numbers had been reserved for readers at that time. The counter's value is always
1.
"""
MAX_PERIODS = 16

Mark = Callable[[bytes, int], None]


class Incarnation:
    """A queue's random ID, which changes whenever the queue may reuse its positions for other messages.

    A reader saves the ID with its position, to detect that the position is no longer valid. The ID is stored as one of
    the queue's named counters.
    """

    def __init__(self, mark: Mark, marks: Mapping[bytes, int]) -> None:
        self._mark = mark
        self._value = marks.get(INCARNATION_MARK)
        self._reserved = sum(value for name, value in marks.items() if name.startswith(RESERVED_MARK))
        self.has_unnamed = UNNAMED_MARK in marks or self._reserved != marks.get(NAMED_MARK, 0)
        """Whether some reader may have reserved queue positions without sending the queue's incarnation ID.

        Only the time since that ID last changed counts. If this is true, a position that was saved without an ID may
        still be valid.
        """

    def get(self) -> str:
        """Return the queue's incarnation ID, which changes whenever its positions may be reused.

        It is created on first use, and durable after the next commit.
        """
        if self._value is None:
            self._assign()
        return f"{self._value:016x}"

    def note_reserved(self, count: int, *, named: bool) -> None:
        """Record that a reader has reserved `count` more sequence numbers, so the queue will not reuse them.

        `named` says whether the reader's request included the queue's incarnation ID.
        """
        self._reserved += count
        if not named and not self.has_unnamed:
            self.has_unnamed = True
            self._mark(UNNAMED_MARK, 1)
        elif not self.has_unnamed:
            self._mark(NAMED_MARK, self._reserved)

    def renew(self) -> None:
        """Give the queue a new incarnation ID, which tells readers that their saved positions are invalid."""
        self._assign()
        self._mark(NAMED_MARK, self._reserved)
        self._mark(UNNAMED_MARK, REMOVED)
        self.has_unnamed = False

    def _assign(self) -> None:
        self._value = randbits(63)
        self._mark(INCARNATION_MARK, self._value)


class Periods:
    """Detects that a queue has been rolled back, for example by restoring a volume snapshot.

    Readers reserve sequence numbers before they read them. At each of the queue's recent starts, this class records how
    far the numbers were reserved. The time from one start to the next is called a period.

    To the queue itself, a restored snapshot looks like a crash. A reader reveals it by presenting a position that is
    higher than anything recorded as reserved when the position's period ended. That reader has seen messages that the
    queue has lost.
    """

    def __init__(self, mark: Mark, marks: Mapping[bytes, int]) -> None:
        self._mark = mark
        stored = (name.removeprefix(PERIOD_MARK) for name in marks if name.startswith(PERIOD_MARK))
        self._periods = sorted(unpack(f">{len(name) // 8}Q", name) for name in stored)
        self._current = 0

    def current(self, reserved: Sequence[int], now_ms: int) -> int:
        """Return the ID of the queue's current period, which lasts from its latest start until its next restart.

        The first call assigns the ID, and stores it together with `reserved`: how far readers have reserved the
        sequence numbers of each priority level. Make that call before any more numbers are reserved.
        """
        if not self._current:
            # The time makes it higher than the numbers that a snapshot has forgotten.
            self._current = max(now_ms, 1, *(period[0] + 1 for period in self._periods))
            self._periods.append((self._current, *reserved))
            self._mark(_period_mark(self._periods[-1]), 1)
            while len(self._periods) > MAX_PERIODS:
                self._mark(_period_mark(self._periods.pop(0)), REMOVED)
        return self._current

    def reserved_after(self, period: int, reserved: Sequence[int]) -> Sequence[int]:
        """Return how far readers had reserved each priority level's sequence numbers at the end of `period`.

        A period is the time from one start of the queue to the next. If `period` is 0 or has not ended yet, return
        `reserved`, which has the current values.
        """
        later = (levels for number, *levels in self._periods if number > period and len(levels) == len(reserved))
        return next(later, reserved) if period else reserved


def _period_mark(period: Sequence[int]) -> bytes:
    return PERIOD_MARK + pack(f">{len(period)}Q", *period)


def renew_after_restore(mark: Mark, marks: Mapping[bytes, int]) -> None:
    """Invalidate the positions that readers have saved for a queue, after it was restored from a backup.

    The queue gets a new incarnation ID, which stops the readers that send the old ID. Some readers send no ID, so the
    number that identifies a reader's claim on the queue (its token) is replaced too.
    """
    if any(name.startswith((INCARNATION_MARK, OWNER_MARK, RESERVED_MARK)) for name in marks):
        Incarnation(mark, marks).renew()
    for name in marks:
        if name.startswith(OWNER_MARK):
            mark(name, randbits(63))
