"""Receiver side of one conduit of one peer: ordering, gap detection and acknowledgements."""

from __future__ import annotations

from math import inf
from threading import Lock
from typing import TYPE_CHECKING, NamedTuple, Protocol, TypeVar

from forebay.protocols.conduit.conduits.discards import RangeSet
from forebay.protocols.conduit.conduits.held_ranges import HeldRanges
from forebay.protocols.conduit.conduits.settings import DEFAULT_REORDER_SAMPLES, GROWN_WINDOW_BYTES
from forebay.protocols.conduit.wire.messages import (
    MAX_DISCARDED_RANGES,
    AckNack,
    BatchData,
    Declare,
    DiscardAck,
    SelectiveAck,
)

if TYPE_CHECKING:
    from collections.abc import Sequence

    from forebay.protocols.conduit.conduits.sequence_space import SequenceSpace
    from forebay.protocols.conduit.wire.messages import Acknowledgement

MASK_BITS = 32
"""Maximum samples that one retransmission request names in addition to the first."""
RESYNC_AFTER_SYNCHS = 5
"""Consecutive SYNCHs that must contradict the receiver's state before it resynchronizes."""
RESYNC_AFTER_SECONDS = 0.5
"""Minimum time that those SYNCHs must span: longer than any datagram stays in the network."""
DECLARE_BYTES = GROWN_WINDOW_BYTES // DEFAULT_REORDER_SAMPLES
"""Size that a DECLARE counts as in the reorder buffer."""


class Numbered(Protocol):
    """A message with a sequence number."""

    @property
    def number(self) -> int:
        """The wrapped sequence number."""
        ...


T = TypeVar("T", bound=Numbered)


class AckReply(NamedTuple):
    """Content of an ACKNACK."""

    number: int
    """First sequence number not received."""
    mask: int | None
    """Requests `number`, and number + 1 + i for each set bit i. None requests nothing."""


class ReceiveConduit:
    """Delivers reliable samples once and in order, and unreliable samples at most once and never out of order.

    Samples that arrive after a gap are buffered. A sample counts as received only after `accept`, so one that a
    subscriber refuses is retransmitted. Hold `busy` while processing samples; a thread that finds it held treats its
    samples as lost. Sequence numbers are wrapped, as on the wire.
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
        """`max_held` and `max_bytes` limit the reorder buffer; `round_trip` is in seconds."""
        self.busy = Lock()
        self.synched = False
        """Whether a SYNCH has announced the first sequence number. Samples are ignored until then."""
        self.expected = 0
        """Sequence number of the next sample to deliver."""
        self.known = 0
        """Sequence number after the last one that the sender is known to have sent."""
        self.lost = 0
        """Samples that never arrived and that the sender no longer has."""
        self.resynchronized = 0
        """Number of resynchronizations."""
        self.refused = False
        """Whether a subscriber refused the expected sample."""
        self.taken: set[int] = set()
        """Subscriptions that already received the expected sample before another one refused it."""
        self.part = 0
        """Samples of the expected batch that were delivered before a subscriber refused one."""
        self.closed = False
        """Whether the sender has closed the conduit."""
        self.nack_due = inf
        """Time at which to send a delayed retransmission request."""
        self.discarded: RangeSet | None = None
        """The samples that no subscriber took, numbered like `_accepted`, until the sender is known to have heard."""
        self.has_given_up = False
        """Whether the closing node has discarded samples that were for a subscriber. All then have flag L."""
        self._accepted = 0
        """Number of samples before the expected one. It does not wrap."""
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
        """Sequence number reached before the latest (re)start."""
        self._started: int | None = None
        """Sequence number at the latest (re)start."""

    @property
    def missing(self) -> bool:
        """Whether some sent samples have not been delivered yet."""
        return self.synched and self.known != self.expected

    @property
    def mask(self) -> int:
        """The largest sequence number."""
        return self._numbers.mask

    def successor(self) -> ReceiveConduit:
        """Return the state for a new session in which the sender continues its numbering, to avoid duplicates."""
        successor = ReceiveConduit(self._numbers, self._max_held, self._round_trip, self._max_bytes)
        successor._seen = self._reached()
        return successor

    def forget_earlier_session(self) -> None:
        """Undo the effect of `successor`, unless the conduit is already synchronized."""
        if not self.synched:
            self._seen = None

    def has_reached(self, number: int) -> bool:
        """Return whether everything before `number` was received, or the conduit is not synchronized yet."""
        return not self.synched or self._numbers.distance(number, self.expected) <= 0

    def arrive(self, samples: Sequence[T]) -> list[T]:
        """Return the new and buffered samples that are now in order. Call `accept` after delivering them."""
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
        """Return whether the expected sample is the one after `number`, and none is buffered."""
        return self.synched and not self._held and self.expected == (number + 1) & self._numbers.mask

    def arrive_in_order(self, count: int) -> None:
        """Like `arrive`, for the next `count` samples of a conduit that `continues`."""
        self._reach((self.expected + count) & self._numbers.mask)

    def accept(self, ready: int, accepted: int) -> None:
        """Record that the first `accepted` of `ready` samples were delivered."""
        expected, mask = self.expected, self._numbers.mask
        if self._held:
            for number in range(expected, expected + accepted):
                self._held_bytes -= _size(self._held.pop(number & mask, None))
            self._ranges.advance(accepted)
        self.expected = (expected + accepted) & mask
        self._accepted += accepted
        self.refused = accepted < ready

    def discard(self, first: int, stop: int) -> None:
        """Before `accept`, record samples that no subscriber took, as offsets from the expected one."""
        self.discarded = self.discarded or RangeSet()
        self.discarded.add(self._accepted + first, self._accepted + stop)

    def with_discards(self, ack: AckNack | SelectiveAck) -> Acknowledgement:
        """Add the discarded samples to an acknowledgement. If not all fit, it ends before the first that does not."""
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

    def _forget_discards(self, unacknowledged: int) -> None:
        """Keep only those among this many samples before the expected one."""
        if self.discarded:
            self.discarded.forget_before(self._accepted - unacknowledged)
            if not self.discarded.ranges:
                self.discarded = None

    def hold(self, refused: Sequence[Numbered]) -> None:
        """Buffer the samples from the expected one onwards, so that they can be offered again without a resend."""
        for sample in refused:
            self._buffer(sample)

    def fresh(self, samples: Sequence[T]) -> list[T]:
        """Return the unreliable samples that are newer than any delivered so far."""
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
        """Return the ACKNACK to send now, if any.

        `asked` means that the sender requested one, and `synch` that a SYNCH triggered this call. A refused sample is
        requested again only after a SYNCH, so that the sender's backoff paces the retries. A request within one round
        trip, configured or measured, of the previous one is delayed until `nack_due`.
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
        """Return the SACK to send now: on request, or while samples are missing or refused."""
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
        """Start at the sender's `base`, skipping anything already received.

        `sure` means that the sender is known not to be beyond `number`.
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
        """Handle a SYNCH whose window does not contain the expected number, and resynchronize if that persists.

        A single mismatch may be a delayed SYNCH. A lasting one may mean that the receiver synchronized on a SYNCH from
        an earlier session.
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
    """Return the bytes that a message counts as in the reorder buffer."""
    if isinstance(message, BatchData):
        return sum(map(len, message.payloads)) + len(message.payloads)
    if isinstance(message, Declare):
        return DECLARE_BYTES
    content = getattr(message, "chunk", message)
    return len(getattr(content, "payload", b"")) + len(getattr(content, "uri", ""))
