"""Duplicate and gap detection at the recipient, so that each message is delivered once and in order."""

import math
from collections import OrderedDict
from enum import Enum
from typing import NamedTuple

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.flags import OUT_OF_ORDER_OK, RETRANSMITTED

MAX_SOURCES = 65_536
"""Sender streams to track. The least recently active is evicted first."""
MAX_EARLY_RUNS = 1024
"""Runs of out-of-order messages to track per sender."""


class Disposition(Enum):
    """The action to take for a parcel."""

    TAKE = "take"
    """Deliver its messages, except the first `skip`."""
    DUPLICATE = "repeat"
    """All messages were delivered before; acknowledge them again."""
    GAP = "gap"
    """Earlier messages are missing; the sender must retransmit from `expected`."""


class Decision(NamedTuple):
    """The result of checking a parcel's sequence numbers."""

    disposition: Disposition
    skip: int = 0
    """Number of leading duplicates."""
    expected: int = 0
    """With GAP: the first missing sequence number."""


_TAKE_ALL = Decision(Disposition.TAKE)
_DUPLICATE = Decision(Disposition.DUPLICATE)


class SenderSequence:
    """The sequence numbers that one recipient has received from one incarnation of a sender."""

    __slots__ = ("_early", "expected", "first_original", "start")

    def __init__(self, expected: int) -> None:
        self.start = expected
        self.expected = expected
        """Lowest sequence number that is still outstanding."""
        self.first_original = 0
        """The number of the first message that arrived as a first transmission, or 0."""
        self._early: dict[int, int] = {}
        """Runs accepted out of order, from first sequence number to exclusive end."""

    def check(self, first: int, count: int, floor: int, *, any_order: bool) -> Decision:
        """Classify a run of messages, and record it if it is accepted.

        `floor` is the lowest sequence number that the sender may still send. With `any_order`, a gap is allowed.
        """
        end = first + count
        if (floor := min(floor, first)) > self.expected:
            self._reach(floor)
        if end <= self.expected or self._early.get(first) == end:
            return _DUPLICATE
        if first <= self.expected:
            skip = self.expected - first
            self._reach(end)
            return Decision(Disposition.TAKE, skip) if skip else _TAKE_ALL
        if any_order and len(self._early) < MAX_EARLY_RUNS:
            self._early[first] = end
            return _TAKE_ALL
        return Decision(Disposition.GAP, expected=self.expected)

    def follow(self, first: int, count: int) -> bool:
        """Accept a run if it is the next one and none was accepted out of order. This is the fast path."""
        if first != self.expected or self._early:
            return False
        self.expected = first + count
        return True

    def _reach(self, sequence: int) -> None:
        """Advance to a sequence number, and past any early runs that follow it."""
        self.expected = sequence
        early = self._early
        while early and (first := min(early)) <= self.expected:
            self.expected = max(self.expected, early.pop(first))


class SequenceTracker:
    """Tracks the sequence numbers of all messages that one process receives."""

    def __init__(self) -> None:
        self._sources: OrderedDict[tuple[str, int, str], SenderSequence] = OrderedDict()
        self._keys: dict[str, set[tuple[str, int, str]]] = {}
        """The keys of `_sources` by recipient, so that ending many threads takes linear time."""

    def __len__(self) -> int:
        return len(self._sources)

    def check(self, parcel: pb.Parcel, member: str = "") -> Decision:
        """Classify a parcel, and record it if it is accepted. Broadcasts for one `member` are tracked separately."""
        key = (parcel.sender, parcel.incarnation, member or parcel.recipient)
        first, floor = parcel.first, parcel.floor
        if source := self._sources.get(key):
            self._sources.move_to_end(key)
        else:
            # Lower numbers were dropped, or received by an earlier thread of the same name.
            source = self._open(key, min(floor, first))
        if not source.first_original and parcel.count and not parcel.flags & RETRANSMITTED:
            source.first_original = first
        if source.follow(first, parcel.count):
            return _TAKE_ALL
        if 0 < parcel.settled_from <= max(source.expected, floor):
            floor = first
        return source.check(first, parcel.count, floor, any_order=parcel.flags & OUT_OF_ORDER_OK != 0)

    def may_have_reached_predecessor(self, copy: pb.Parcel) -> bool:
        """Return whether a checked retransmission was first sent before anything that the present recipient has got."""
        source = self._sources[copy.sender, copy.incarnation, copy.recipient]
        return copy.first < (source.first_original or math.inf)

    def first_received(self, probe: pb.Parcel) -> int:
        """Return the number from which the present recipient has received the messages of a probe's sender."""
        key = (probe.sender, probe.incarnation, probe.recipient)
        if key not in self._sources:
            return probe.floor
        self._sources.move_to_end(key)
        return self._sources[key].start

    def _open(self, key: tuple[str, int, str], expected: int) -> SenderSequence:
        source = self._sources[key] = SenderSequence(expected)
        self._keys.setdefault(key[2], set()).add(key)
        if len(self._sources) > MAX_SOURCES:
            oldest, _ = self._sources.popitem(last=False)
            keys = self._keys[oldest[2]]
            keys.remove(oldest)
            if not keys:
                del self._keys[oldest[2]]
        return source

    def forget_recipient(self, recipient: str) -> None:
        """Discard the state of a thread that has ended, so that a successor of the same name starts clean."""
        for key in self._keys.pop(recipient, ()):
            del self._sources[key]
