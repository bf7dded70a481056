"""Duplicate and gap detection at the recipient, so that each message is delivered once and in order."""

import math
from collections import OrderedDict
from enum import Enum
from typing import NamedTuple

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.flags import OUT_OF_ORDER_OK, RETRANSMITTED

MAX_SOURCES = 65_536
"""The maximum number of (sender, recipient) message streams whose sequence numbers are tracked.

Above it, the stream that has been inactive for longest is forgotten.
"""
MAX_EARLY_RUNS = 1024
"""Maximum number of sequence number ranges to remember per sender for messages that arrived out of order."""


class Disposition(Enum):
    """The action to take for a received batch of messages, given its sequence numbers."""

    TAKE = "take"
    """Deliver the batch's messages. The first `Decision.skip` of them are duplicates, and are left out."""
    DUPLICATE = "repeat"
    """The whole batch was delivered before. Do not deliver it, but acknowledge it again."""
    GAP = "gap"
    """Messages before this batch are missing. The sender must retransmit from `Decision.expected` on."""


class Decision(NamedTuple):
    """The result of checking the sequence numbers of a received batch of messages."""

    disposition: Disposition
    skip: int = 0
    """The number of messages at the start of the batch that are duplicates and must not be delivered."""
    expected: int = 0
    """The first missing sequence number, if the batch arrived after a gap (`Disposition.GAP`)."""


_TAKE_ALL = Decision(Disposition.TAKE)
_DUPLICATE = Decision(Disposition.DUPLICATE)


class SenderSequence:
    """Tracks which sequence numbers a recipient has received on one message stream from one sender."""

    __slots__ = ("_early", "expected", "first_original", "start")

    def __init__(self, expected: int) -> None:
        self.start = expected
        self.expected = expected
        """The lowest sequence number that the recipient is still waiting for from this sender."""
        self.first_original = 0
        """The sequence number of the first message received from this sender that was not a retransmission.

        It is 0 until such a message arrives.
        """
        self._early: dict[int, int] = {}
        """The ranges of messages accepted out of order, as a map from first sequence number to exclusive end."""

    def check(self, first: int, count: int, floor: int, *, any_order: bool) -> Decision:
        """Classify `count` messages from `first` as new, duplicate or after a gap, and record new ones.

        `floor` is the lowest sequence number that the sender may still send. With `any_order`, messages after a gap are
        accepted too, unless `MAX_EARLY_RUNS` such ranges are already recorded.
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
        """Try to record `count` messages starting at sequence number `first`, and return whether that worked.

        This is the fast path for in-order delivery. It works only if `first` is the expected number and no later
        message has arrived early.
        """
        if first != self.expected or self._early:
            return False
        self.expected = first + count
        return True

    def _reach(self, sequence: int) -> None:
        """Set the next expected sequence number to `sequence`.

        If the messages from there on have already arrived out of order, advance past them too.
        """
        self.expected = sequence
        early = self._early
        while early and (first := min(early)) <= self.expected:
            self.expected = max(self.expected, early.pop(first))


class SequenceTracker:
    """Detects duplicate and missing messages for one client process.

    It tracks the received sequence numbers for each pair of sender and recipient.
    """

    def __init__(self) -> None:
        self._sources: OrderedDict[tuple[str, int, str], SenderSequence] = OrderedDict()
        self._keys: dict[str, set[tuple[str, int, str]]] = {}
        """For each recipient, the keys of its message streams in `_sources`.

        This index avoids a scan of all streams whenever a Router thread ends.
        """

    def __len__(self) -> int:
        return len(self._sources)

    def check(self, parcel: pb.Parcel, member: str = "") -> Decision:
        """Decide from its sequence numbers whether a received batch is new, a duplicate, or follows a gap.

        The numbers of an accepted batch are recorded. If `member` names a group member, they are recorded for that
        member alone.
        """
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
        """Return whether an earlier endpoint of the same name may have received a retransmitted batch.

        That is possible unless the current endpoint has received the first transmission of this batch, or of an earlier
        batch from the same sender.
        """
        source = self._sources[copy.sender, copy.incarnation, copy.recipient]
        return copy.first < (source.first_original or math.inf)

    def first_received(self, probe: pb.Parcel) -> int:
        """Return the first sequence number that the recipient of `probe` has tracked from the probe's sender.

        If it has tracked none, return `probe.floor`. Messages with lower numbers may have gone to a previous endpoint
        that had the recipient's name.
        """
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
        """Forget the sequence numbers that an ended Router thread has received.

        A new thread with the same name then starts without them.
        """
        for key in self._keys.pop(recipient, ()):
            del self._sources[key]
