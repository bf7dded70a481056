"""A reliable message stream over UDP, with selective acknowledgements and congestion control.

Each message is prefixed with its length, and the resulting byte stream is cut into numbered segments. Every datagram
also starts with a counter that is never reused. A replayed datagram can therefore be recognized, and is not taken as
evidence that the peer is alive or has changed its address. This module does no I/O.
"""

import struct
from collections.abc import Iterator
from math import inf

from forebay.protocols.congestion import CongestionController, LossDetector, QueueingDelay
from forebay.router.links.datagrams import FRAGMENT_BYTES, OVERHEAD_BYTES, Kind
from forebay.router.links.window import MAX_CONTENTS_BYTES, LinkProtocolError

_HEADER = struct.Struct("!QQ")
"""The layout of a datagram's header, which has two numbers.

The first counts the datagrams sent. The second is the number of the data segment or, in an acknowledgement, of the
first missing segment.
"""
_TIME = struct.Struct("!Q")
"""The field after an acknowledgement's header: the last segment's arrival time in monotonic microseconds.

A bitmap of the segments that were received early follows it.
"""
_LENGTH = struct.Struct("!I")

SEGMENT_BYTES = FRAGMENT_BYTES - _HEADER.size
MAX_SEGMENTS = 8192
"""Maximum number of segments that may be sent beyond the first unacknowledged one.

An acknowledgement has one bit for each of them, and a bitmap of this size fits into one datagram.
"""
PROMPT_SEGMENTS = 8
"""Number of initial segments that are acknowledged at once, so that the sender measures the true round-trip time."""
ACK_SEGMENTS = 16
MIN_ACK_SECONDS, MAX_ACK_SECONDS = 0.002, 0.02
"""The lower and upper bound, in seconds, on how long an acknowledgement is delayed.

Within these bounds, the delay is normally a quarter of the round-trip time. An acknowledgement is sent earlier if
`ACK_SEGMENTS` segments have arrived.
"""


class SegmentStream:
    """The sending and receiving state of one UDP session."""

    def __init__(self) -> None:
        self.path = CongestionController(FRAGMENT_BYTES + OVERHEAD_BYTES)
        self.highest_counter = 0
        """The highest datagram counter received so far."""
        self._counter = 0
        self._flight: LossDetector[int] = LossDetector(self.path)
        self._ack_delay = QueueingDelay()
        self._unsent = bytearray()
        self._retained: dict[int, bytearray] = {}
        self._next = 0
        self._acknowledged = 0
        """The first segment that the other side is missing."""
        self._acknowledged_mask = 0
        """Bitmap of acknowledged segments: bit n is set if the other side has segment `_acknowledged + n`."""
        self._expected = 0
        self._early: dict[int, bytes] = {}
        self._early_mask = 0
        """Bitmap of segments received early: bit n is set if `_early` has segment `_expected + n`."""
        self._received = bytearray()
        self._needed = _LENGTH.size
        """The number of bytes that the receive buffer must contain before the next message can be parsed."""
        self._unacknowledged = 0
        self._arrived_at = 0.0
        self.ack_at = inf
        """When the next acknowledgement is due."""

    # Sending.

    def write(self, message: bytes) -> None:
        """Queue a message. The caller limits how much it queues."""
        self._unsent += _LENGTH.pack(len(message))
        self._unsent += message

    @property
    def wake_at(self) -> float:
        """When `outgoing` next has something to send, unless a datagram arrives first."""
        has_new = self._unsent and self._next < self._acknowledged + MAX_SEGMENTS
        return min(self.ack_at, self._flight.wake_at, self.path.send_at if has_new else inf)

    def outgoing(self, now: float) -> Iterator[tuple[Kind, bytes]]:
        """Yield the type and payload of each datagram that is due."""
        if now >= self.ack_at:
            self.ack_at, self._unacknowledged = inf, 0
            bitmap = self._early_mask.to_bytes((self._early_mask.bit_length() + 7) // 8, "little")
            self._counter += 1
            yield (
                Kind.ACK,
                _HEADER.pack(self._counter, self._expected) + _TIME.pack(int(self._arrived_at * 1e6)) + bitmap,
            )
        while (lost := self._flight.next_lost(now)) is not None:
            yield Kind.SEGMENT, self._segment(lost, now)
        allowance, unsent, end = self.path.allowance(now), self._unsent, self._acknowledged + MAX_SEGMENTS
        while unsent and allowance > 0 and (number := self._next) < end:
            self._next += 1
            self._retained[number] = unsent[:SEGMENT_BYTES]
            del unsent[:SEGMENT_BYTES]
            payload = self._segment(number, now)
            allowance -= len(payload) + OVERHEAD_BYTES
            yield Kind.SEGMENT, payload

    def _segment(self, number: int, now: float) -> bytes:
        self._counter += 1
        payload = _HEADER.pack(self._counter, number) + self._retained[number]
        self._flight.sent(number, len(payload) + OVERHEAD_BYTES, now)
        return payload

    # Receiving.

    def receive(self, kind: Kind, payload: bytes, now: float) -> list[bytes]:
        """Handle a datagram, and return the messages that it completes. Raises `LinkProtocolError`."""
        if len(payload) < _HEADER.size:
            return []
        counter, number = _HEADER.unpack_from(payload)
        if counter > self.highest_counter:
            self.highest_counter = counter
        if kind is Kind.ACK:
            self._take_ack(number, payload[_HEADER.size :], now)
            return []
        # Acknowledge duplicates too, because the earlier acknowledgement may have been lost.
        self._unacknowledged += 1
        self._arrived_at = now
        if self._unacknowledged >= ACK_SEGMENTS or number < PROMPT_SEGMENTS:
            self.ack_at = now
        elif len(payload) < FRAGMENT_BYTES:
            # The sender has run out of data, so it is not waiting.
            self.ack_at = min(self.ack_at, now + MAX_ACK_SECONDS)
        elif self.ack_at > now + MIN_ACK_SECONDS:
            self.ack_at = min(self.ack_at, now + min(max(self.path.rtt.minimum / 4, MIN_ACK_SECONDS), MAX_ACK_SECONDS))
        ahead = number - self._expected
        if ahead == 0:
            return self._advance(payload[_HEADER.size :])
        if 0 < ahead < MAX_SEGMENTS:
            self._early[number] = payload[_HEADER.size :]
            self._early_mask |= 1 << ahead
        return []

    def _take_ack(self, missing: int, rest: bytes, now: float) -> None:
        if not self._acknowledged <= missing <= self._next or len(rest) < _TIME.size:
            return
        self._ack_delay.update(_TIME.unpack_from(rest)[0] / 1e6, now)
        mask = int.from_bytes(rest[_TIME.size :], "little")
        numbers = list(range(self._acknowledged, missing))
        for number in numbers:
            del self._retained[number]
        known = self._acknowledged_mask >> len(numbers)
        self._acknowledged, self._acknowledged_mask = missing, known | mask
        new = mask & ~known
        while new:
            bit = new.bit_length() - 1
            numbers.append(missing + bit)
            new ^= 1 << bit
        self._flight.acknowledged(numbers, now, self._ack_delay.seconds)

    def _advance(self, data: bytes) -> list[bytes]:
        received = self._received
        received += data
        self._expected += 1
        self._early_mask >>= 1
        while self._early_mask & 1:
            received += self._early.pop(self._expected)
            self._expected += 1
            self._early_mask >>= 1
        return self._complete_messages() if len(received) >= self._needed else []

    def _complete_messages(self) -> list[bytes]:
        received, messages = self._received, []
        self._needed = _LENGTH.size
        while len(received) >= _LENGTH.size:
            (length,) = _LENGTH.unpack_from(received)
            if length > MAX_CONTENTS_BYTES:
                raise LinkProtocolError(f"a message of {length} bytes exceeds the limit of {MAX_CONTENTS_BYTES}")
            if len(received) < (end := _LENGTH.size + length):
                self._needed = end
                break
            messages.append(bytes(received[_LENGTH.size : end]))
            del received[:end]
        return messages
