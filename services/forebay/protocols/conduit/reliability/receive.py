"""Receiver side of one conduit of one peer: ordering, gap detection and acknowledgements."""

from collections.abc import Sequence
from math import inf
from threading import Lock
from typing import NamedTuple, Protocol

from forebay.protocols.conduit.reliability.discards import RangeSet
from forebay.protocols.conduit.reliability.held_ranges import HeldRanges
from forebay.protocols.conduit.reliability.sequence_space import SequenceSpace
from forebay.protocols.conduit.reliability.settings import DEFAULT_REORDER_SAMPLES, GROWN_WINDOW_BYTES
from forebay.protocols.conduit.wire.messages import (
    MAX_DISCARDED_RANGES,
    MAX_HELD_RANGES,
    AckNack,
    Acknowledgement,
    BatchData,
    Declare,
    DiscardAck,
    SelectiveAck,
)

MASK_BITS = 32
"""Number of bits in the bitmap of a retransmission request.

A request names the first missing sample, and each bit can request one of the samples that follow it.
"""
RESYNC_AFTER_SYNCHS = 5
"""Minimum number of consecutive mismatches before a receiver adopts the sender's sequence numbers.

A mismatch is a status message (SYNCH) from the sender whose numbers contradict what has been received. The mismatches
must also last for `RESYNC_AFTER_SECONDS`.
"""
RESYNC_AFTER_SECONDS = 0.5
"""Minimum seconds of mismatches after which a receiver adopts the sender's sequence numbers.

A mismatch is a status message (SYNCH) from the sender whose numbers contradict what has been received. The wait keeps a
few delayed SYNCH messages from triggering the change.
"""
DECLARE_BYTES = GROWN_WINDOW_BYTES // DEFAULT_REORDER_SAMPLES
"""The size in bytes that is assumed for a DECLARE message in the buffer of out-of-order messages.

It counts against the byte limit of that buffer.
"""


class Numbered(Protocol):
    """A message with a sequence number."""

    @property
    def number(self) -> int:
        """The message's sequence number as it appears on the wire, where it wraps around."""
        ...


class AckReply(NamedTuple):
    """The content of an acknowledgement (ACKNACK), which may also request retransmissions."""

    number: int
    """First sequence number not received."""
    mask: int | None
    """Bitmap of the samples to retransmit, or None if no retransmission is requested.

    Any value other than None requests the sample `number`. Each set bit `i` also requests the sample `number + 1 + i`.
    """


class ReceiveConduit:
    """The receiving end of one channel from one peer, which orders samples and removes duplicates.

    Reliable samples are delivered once and in order. Those that arrive after a gap are buffered until the gap is
    filled. A sample is acknowledged only after `accept` is called for it, so a sample that a subscriber refuses is
    offered again later. Unreliable samples are delivered at most once, and are dropped if a newer one came first.

    Hold the lock `busy` while processing samples. A thread that cannot get the lock drops its samples, as if the
    network had lost them. Sequence numbers wrap around here, as they do on the wire.
    """

    __slots__ = (
        "_accepted",
        "_answered",
        "_answered_number",
        "_held",
        "_held_bytes",
        "_max_bytes",
        "_max_held",
        "_mismatch_since",
        "_mismatches",
        "_numbers",
        "_ranges",
        "_round_trip",
        "_seen",
        "_started",
        "_unreliable",
        "acknowledged",
        "busy",
        "closed",
        "discarded",
        "expected",
        "has_given_up",
        "known",
        "lost",
        "nack_due",
        "part",
        "refused",
        "resynchronized",
        "synched",
        "taken",
    )

    def __init__(
        self, numbers: SequenceSpace, max_held: int, round_trip: float, max_bytes: int = GROWN_WINDOW_BYTES
    ) -> None:
        """Create the receiving end of a channel.

        At most `max_held` samples and `max_bytes` bytes are buffered while an earlier sample is missing. `round_trip`
        is the minimum number of seconds before `answer` repeats a retransmission request.
        """
        self.busy = Lock()
        self.acknowledged: Acknowledgement | None = None
        """The latest acknowledgement that was sent, rather than withheld."""
        self.synched = False
        """Whether the sender's first sequence number is known, normally from its status message (SYNCH).

        Reliable samples are ignored until then.
        """
        self.expected = 0
        """Sequence number of the next sample to deliver."""
        self.known = 0
        """The sequence number that the sender will use next, as far as this receiver knows.

        Any earlier number that has not arrived is missing.
        """
        self.lost = 0
        """Samples that never arrived and that the sender no longer has."""
        self.resynchronized = 0
        """Number of times that this receiver adopted the sender's sequence numbers after a lasting mismatch."""
        self.refused = False
        """Whether delivery on this channel is stalled because a local subscriber refused the next sample."""
        self.taken: set[int] = set()
        """The numbers of the subscriptions that have already received the next sample to deliver.

        When one subscription refuses a sample, the sample is offered again later. These subscriptions are then skipped.
        """
        self.part = 0
        """Number of samples that were already delivered from a partly delivered batch message.

        If a subscriber refuses a sample in the middle of a batch, delivery later continues at this offset.
        """
        self.closed = False
        """Whether the sender has closed the conduit."""
        self.nack_due = inf
        """Time at which to send a delayed retransmission request."""
        self.discarded: RangeSet | None = None
        """The ranges of samples that arrived on this channel, but that no local subscriber received.

        Acknowledgements list these ranges, to tell the sender. A range is repeated until the sender is known to have
        seen it.
        """
        self.has_given_up = False
        """Whether this node has discarded samples at shutdown that a local subscriber had yet to accept.

        From then on, this channel's acknowledgements tell the sender that the discarded samples are lost.
        """
        self._accepted = 0
        """Total number of samples accepted so far. Unlike a sequence number, it does not wrap."""
        self._numbers = numbers
        self._max_held = max_held
        self._round_trip = round_trip
        self._held: dict[int, Numbered] = {}
        self._held_bytes = 0
        self._max_bytes = max_bytes
        self._ranges = HeldRanges()
        self._answered = -inf
        self._answered_number = -1
        self._mismatches = 0
        self._mismatch_since = 0.0
        self._unreliable: int | None = None
        self._seen: int | None = None
        """The sequence number that this receiver had reached before it last adopted the sender's numbering, or None.

        It is one past the last sample received until then, possibly in the peer's previous session. It is used to skip
        samples that the sender repeats.
        """
        self._started: int | None = None
        """The sequence number at which the channel was last started or resynchronized."""

    @property
    def missing(self) -> bool:
        """Whether some sent samples have not been delivered yet."""
        return self.synched and self.known != self.expected

    @property
    def mask(self) -> int:
        """The largest sequence number before they wrap around to 0. It also serves as the bit mask for wrapping."""
        return self._numbers.mask

    def successor(self) -> ReceiveConduit:
        """Return a new receiver for this channel, to be used in the peer's next session.

        The new receiver remembers the last sequence number received here. If the sender continues its numbering,
        samples that were already delivered are then skipped.
        """
        successor = ReceiveConduit(self._numbers, self._max_held, self._round_trip, self._max_bytes)
        successor._seen = self._reached()
        return successor

    def forget_earlier_session(self) -> None:
        """Forget which sequence number this channel had reached in the peer's previous session.

        This does nothing if the sender has already announced its sequence numbers in the current session.
        """
        if not self.synched:
            self._seen = None

    def has_reached(self, number: int) -> bool:
        """Return whether all samples with sequence numbers before `number` have been delivered.

        The result is also True while the sender's first sequence number is still unknown.
        """
        return not self.synched or self._numbers.distance(number, self.expected) <= 0

    def arrive[T: Numbered](self, samples: Sequence[T]) -> list[T]:
        """Take newly arrived reliable samples, and return the samples that can now be delivered in order.

        Samples after a gap are buffered. Call `accept` after delivering the result.
        """
        if not self.synched:
            return []
        expected, mask = self.expected, self._numbers.mask
        ready = []
        for sample in samples:
            if sample.number == expected:
                ready.append(sample)
                expected = (expected + 1) & mask
            else:
                self._keep(sample, expected)
        held = self._held
        while held and (sample_held := held.get(expected)) is not None:
            ready.append(sample_held)  # type: ignore[arg-type]
            expected = (expected + 1) & mask
        self._reach(expected)
        return ready

    def continues(self, number: int) -> bool:
        """Return whether `number` is the sequence number of the last delivered sample, and no later one is buffered."""
        return self.synched and not self._held and self.expected == (number + 1) & self._numbers.mask

    def arrive_in_order(self, count: int) -> None:
        """Record that the next `count` expected samples have arrived.

        This is a shortcut for `arrive`. Use it only if no earlier sample is missing and no sample is buffered.
        """
        self._reach((self.expected + count) & self._numbers.mask)

    def accept(self, ready: int, accepted: int) -> None:
        """Record that the subscribers were offered the next `ready` samples, and took the first `accepted`.

        The next expected sequence number advances by `accepted`.
        """
        expected, mask = self.expected, self._numbers.mask
        if self._held:
            for number in range(expected, expected + accepted):
                self._held_bytes -= _size(self._held.pop(number & mask, None))
            self._ranges.advance(accepted)
        self.expected = (expected + accepted) & mask
        self._accepted += accepted
        self.refused = accepted < ready

    def discard(self, first: int, stop: int) -> None:
        """Record a range of samples that no subscriber received. Call this before `accept`.

        The range is from `first` up to `stop`. Both are offsets from the next expected sequence number.
        """
        self.discarded = self.discarded or RangeSet()
        self.discarded.add(self._accepted + first, self._accepted + stop)

    def with_discards(self, ack: AckNack | SelectiveAck) -> Acknowledgement:
        """Return an acknowledgement that also tells the sender which samples no subscriber received.

        One message can list only `MAX_DISCARDED_RANGES` ranges of discarded samples. If there are more, the result
        acknowledges only the samples before the first range that is left out.
        """
        # No window reaches further back.
        self._forget_discards(self._numbers.half)
        if self.discarded is None:
            return ack
        end = self._accepted
        ranges = self.discarded.within(0, end)
        if len(ranges) > MAX_DISCARDED_RANGES:
            end = ranges[MAX_DISCARDED_RANGES][0]
            ack = AckNack(ack.conduit, (self.expected + end - self._accepted) & self.mask)
        offsets = tuple((first - end, stop - end) for first, stop in ranges[:MAX_DISCARDED_RANGES])
        return DiscardAck(ack, offsets, self.has_given_up)

    def arrival_report(self, withheld: SelectiveAck) -> Acknowledgement | None:
        """Return a message that reports the samples of a withheld acknowledgement as arrived, but not as delivered.

        Without it, the sender would take the time for which a subscriber stores them for congestion or loss. It repeats
        the latest acknowledgement, including its discards, because that may have been lost.
        """
        if (latest := self.acknowledged) is None:
            return None
        number = (latest.ack if isinstance(latest, DiscardAck) else latest).number
        if (stored := self._numbers.distance(withheld.number, number)) < 0:
            return None
        later = [(stored + first, stored + stop) for first, stop in withheld.held[: MAX_HELD_RANGES - 1]]
        announced = withheld.announced and stored + withheld.announced
        report = withheld._replace(number=number, announced=announced, held=((0, stored), *later))
        return latest._replace(ack=report) if isinstance(latest, DiscardAck) else report

    def _forget_discards(self, unacknowledged: int) -> None:
        """Stop reporting discarded samples whose acknowledgement the sender has already received.

        `unacknowledged` is the number of most recent samples for which the sender still awaits an acknowledgement.
        Discards older than those are forgotten.
        """
        if self.discarded:
            self.discarded.forget_before(self._accepted - unacknowledged)
            if not self.discarded.ranges:
                self.discarded = None

    def hold(self, refused: Sequence[Numbered]) -> None:
        """Buffer samples that a subscriber has refused, to offer them again without a retransmission.

        Samples outside the window or beyond the buffer's byte limit are not buffered.
        """
        for sample in refused:
            self._buffer(sample)

    def fresh[T: Numbered](self, samples: Sequence[T]) -> list[T]:
        """Filter newly arrived unreliable samples, and return the ones to deliver.

        Duplicates and samples that arrive after a later one are left out.
        """
        found = []
        for sample in samples:
            last = self._unreliable
            if last is None or self._numbers.distance(sample.number, last) > 0:
                self._unreliable = sample.number
                found.append(sample)
        return found

    def synch(self, number: int, unacknowledged: int, now: float) -> bool:
        """Process a SYNCH with the sender's next sequence number and its count of unacknowledged samples.

        Return whether it is consistent with what was received. If not, it may be from another sender or session.
        """
        numbers = self._numbers
        if unacknowledged >= numbers.half:
            # No window is this large.
            return False
        base = (number - unacknowledged) & numbers.mask
        ahead = numbers.distance(number, self.expected)
        if not self.synched:
            self._begin(number, base)
            return True
        agrees = ahead >= 0 >= numbers.distance(base, self.expected)
        if agrees:
            self._mismatches = 0
            self._forget_discards(numbers.distance(self.expected, base))
        else:
            self._on_mismatch(number, base, now)
        if ahead > numbers.distance(self.known, self.expected):
            self.known = number
        return agrees

    def answer(
        self, now: float, *, asked: bool = False, synch: bool = False, round_trip: float = 0.0
    ) -> AckReply | None:
        """Return the acknowledgement to send now, including any request for missing samples, or None.

        `asked` means that the sender has requested an acknowledgement. `synch` means that this call answers a SYNCH,
        the sender's status message.

        A sample that a subscriber refused is requested again only in answer to a SYNCH. The sender sends those with
        backoff, which slows down the retries. While the first missing sample stays the same, a request is not repeated
        within one round trip (the longer of the configured one and `round_trip`). It is postponed until `nack_due`.
        """
        if not self.synched:
            return None
        self.nack_due = inf
        if not self.missing or (self.refused and not synch):
            return self._answer(None, now) if asked else None
        again = self._answered + max(self._round_trip, round_trip)
        if now < again and self._answered_number == self.expected:
            self.nack_due = again
            return self._answer(None, self._answered) if asked else None
        return self._answer(self._mask(), now)

    def selective_answer(self, conduit: int, *, asked: bool, synch: bool = False) -> SelectiveAck | None:
        """Return the selective acknowledgement (SACK) to send now, or None if none is needed.

        One is needed if the sender has `asked` for it, or if a sample is missing or was refused by a subscriber. None
        is sent before the sender's first sequence number is known.
        """
        if not self.synched or not (asked or self.missing):
            return None
        announced = max(0, self._numbers.distance(self.known, self.expected)) if synch else 0
        return SelectiveAck(
            conduit, self.expected, self.refused, announced, self._ranges.listed() if self._held else ()
        )

    def _reach(self, number: int) -> None:
        if self._numbers.distance(number, self.known) > 0:
            self.known = number

    def _answer(self, mask: int | None, now: float) -> AckReply:
        if mask is not None:
            self._answered = now
            self._answered_number = self.expected
        return AckReply(self.expected, mask)

    def _mask(self) -> int:
        expected, modulus = self.expected, self._numbers.mask
        count = min(self._numbers.distance(self.known, expected) - 1, MASK_BITS)
        held = self._held
        if not held:
            return (1 << count) - 1
        return sum(1 << bit for bit in range(count) if (expected + 1 + bit) & modulus not in held)

    def _keep(self, sample: Numbered, expected: int) -> None:
        number = sample.number
        numbers = self._numbers
        ahead = numbers.distance(number, expected)
        # No window reaches this far, so the sample is from before the last wraparound.
        if not 0 < ahead < numbers.half - 1:
            return
        self._buffer(sample)
        if ahead >= numbers.distance(self.known, expected):
            self.known = (number + 1) & numbers.mask

    def _buffer(self, sample: Numbered) -> None:
        offset, size = self._numbers.distance(sample.number, self.expected), _size(sample)
        if (
            0 <= offset <= self._max_held
            and sample.number not in self._held
            and self._held_bytes + size <= self._max_bytes
        ):
            self._held[sample.number] = sample
            self._held_bytes += size
            self._ranges.add(offset)

    def _begin(self, number: int, base: int, *, sure: bool = False) -> None:
        """Set the next expected sequence number from the sender's status message (SYNCH).

        `base` is the sender's oldest unacknowledged sample, and `number` is the next one that it will send. Receiving
        starts at `base`, or later if samples after `base` were received before. `sure` means that the message is known
        to be current, so the sender has sent nothing beyond `number`.
        """
        numbers, seen = self._numbers, self._reached()
        if sure and seen is not None and numbers.distance(seen, number) > 0:
            # A sender that continued its numbering cannot be behind the receiver.
            seen = None
        self.expected, self.known = base, number
        # The SYNCH may predate what was received. If the receiver seems very far ahead, the numbers have wrapped.
        if seen is not None and numbers.distance(seen, base) > 0 and numbers.distance(seen, number) < numbers.half // 2:
            self.expected = seen
            if numbers.distance(seen, number) > 0:
                self.known = seen
        self._seen, self._started = seen, self.expected
        self.synched = True

    def _reached(self) -> int | None:
        """Return the sequence number after the last received sample, or None if none was received."""
        return self._seen if not self.synched or self.expected == self._started else self.expected

    def _on_mismatch(self, number: int, base: int, now: float) -> None:
        """Handle a sender status message (SYNCH) whose range excludes the next expected sequence number.

        A single such message may just have been delayed, so it changes nothing. If the mismatch persists, this receiver
        may have taken its numbering from a message of an earlier session. It then restarts from the sender's numbers.
        """
        self._mismatches += 1
        if self._mismatches == 1:
            self._mismatch_since = now
        elif self._mismatches >= RESYNC_AFTER_SYNCHS and now - self._mismatch_since >= RESYNC_AFTER_SECONDS:
            self._mismatches = 0
            self.resynchronized += 1
            reached = self._reached()
            self._begin(number, base, sure=True)
            if reached is not None and (gap := self._numbers.distance(self.expected, reached)) > 0:
                self.lost += gap
            self._held, self._held_bytes, self._ranges = {}, 0, HeldRanges()
            self.taken.clear()
            self.discarded = None
            self.part = 0
            self.refused = False


def _size(message: Numbered | None) -> int:
    """Return the size in bytes that a message counts toward the limit of the reorder buffer."""
    if isinstance(message, BatchData):
        return sum(map(len, message.payloads)) + len(message.payloads)
    if isinstance(message, Declare):
        return DECLARE_BYTES
    content = getattr(message, "chunk", message)
    return len(getattr(content, "payload", b"")) + len(getattr(content, "uri", ""))
