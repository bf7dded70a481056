"""The wire format of UDP links between routers: authenticated datagrams, and protocol version 1.

The connecting router sends an INIT datagram and receives a COOKIE datagram. It must include that cookie in all later
datagrams, so an attacker cannot open a session by replaying recorded traffic.

INIT and COOKIE each state their sender's protocol version. If both routers support version 2, the session uses the
module `segments`. In version 1, messages are numbered per session and direction and split into fragments, and the
receiver requests missing fragments with a NACK.
"""

import hashlib
import hmac
import struct
from collections import OrderedDict
from dataclasses import dataclass, field
from enum import IntEnum
from typing import NamedTuple

MAGIC = b"FR1"
MAC_BYTES = 16
VERSION = 2
"""The version of the UDP link protocol.

The handshake datagrams INIT and COOKIE carry it in their `sequence` field. Routers with version 1 send 0 in that field,
and ignore it.
"""
FRAGMENT_BYTES = 1200
"""Payload per datagram, small enough for common path MTUs."""
MAX_FRAGMENTS = 20_000
"""Maximum number of datagrams per message in protocol version 1. This limits a message to 24 MB."""
RETAINED_MESSAGES = 64
"""Recent messages that are retained for retransmission."""
NACK_SECONDS = 0.05
"""Seconds without a new fragment of an incomplete message after which its missing fragments are requested.

The request (NACK) is repeated at the same interval.
"""
SKIP_SECONDS = 3.0
"""Seconds after which the receiver gives up on a message whose fragments have not all arrived.

The sending router later retransmits the contents, because they stay unacknowledged.
"""
MAX_NACKED = 500
"""Maximum number of missing fragments that one negative acknowledgement (NACK) asks for."""

_HEADER = struct.Struct("!3sBBQQIHH")
HEADER, PAYLOAD = slice(_HEADER.size), slice(_HEADER.size, -MAC_BYTES)
"""The slices that select the header and the payload from a serialized datagram."""
OVERHEAD_BYTES = _HEADER.size + MAC_BYTES


class Kind(IntEnum):
    """The type of a datagram."""

    INIT = 1
    """Request to open a session."""
    COOKIE = 2
    """Reply to INIT, with the cookie for all later datagrams."""
    DATA = 3
    """A fragment of a message."""
    NACK = 4
    """List of a message's missing fragments; an empty list means all."""
    SEGMENT = 5
    """A datagram that carries a piece (segment) of the message stream, in protocol version 2."""
    ACK = 6
    """A datagram that acknowledges the stream segments that have arrived, in protocol version 2."""


_KINDS = {kind.value: kind for kind in Kind}


class Datagram(NamedTuple):
    """A datagram without its MAC."""

    kind: Kind
    caller: bool
    """Whether the datagram was sent by the router that opened the session.

    This flag keeps an attacker from reflecting a datagram back to its own sender.
    """
    session: int
    """The session ID, chosen by the router that opened the session."""
    cookie: int
    sequence: int = 0
    """Message number within the session and direction, from 1."""
    position: int = 0
    """Fragment number, from 0."""
    total: int = 0
    """Number of fragments in the message."""
    payload: bytes = b""


class DatagramCodec:
    """Encodes and verifies datagrams with a keyed BLAKE2b MAC. It does not encrypt them."""

    def __init__(self, key: bytes) -> None:
        """Create a codec for `key`, a shared secret of 1 to 64 bytes."""
        self._keyed = hashlib.blake2b(key=key, digest_size=MAC_BYTES)

    @staticmethod
    def header(datagram: Datagram) -> bytes:
        """Serialize everything but the payload."""
        return _HEADER.pack(MAGIC, *datagram[:-1])

    def seal(self, content: bytes) -> bytes:
        """Append the MAC to a header and payload."""
        mac = self._keyed.copy()
        mac.update(content)
        return content + mac.digest()

    def verify(self, data: bytes) -> bool:
        """Return whether a datagram ends with the right MAC."""
        mac = self._keyed.copy()
        mac.update(data[:-MAC_BYTES])
        return hmac.compare_digest(mac.digest(), data[-MAC_BYTES:])

    def decode(self, data: bytes) -> Datagram | None:
        """Parse a datagram. Return None if it is malformed or its MAC is wrong."""
        if len(data) < OVERHEAD_BYTES or not self.verify(data):
            return None
        magic, kind, caller, session, cookie, sequence, position, total = _HEADER.unpack_from(data)
        if magic != MAGIC or kind not in _KINDS:
            return None
        return Datagram(_KINDS[kind], bool(caller), session, cookie, sequence, position, total, data[PAYLOAD])


class Fragmenter:
    """Splits outgoing messages into datagrams and resends missing ones, in version 1 of the UDP link protocol."""

    def __init__(self, caller: bool, session: int, cookie: int) -> None:
        self._blank = Datagram(Kind.DATA, caller, session, cookie)
        self._next = 1
        self._retained: OrderedDict[int, list[Datagram]] = OrderedDict()

    def split(self, message: bytes) -> list[Datagram]:
        """Split a message into fragments, and retain them for retransmission."""
        payloads = [
            message[position : position + FRAGMENT_BYTES] for position in range(0, len(message), FRAGMENT_BYTES)
        ] or [b""]
        fragments = [
            self._blank._replace(sequence=self._next, position=position, total=len(payloads), payload=payload)
            for position, payload in enumerate(payloads)
        ]
        self._retained[self._next] = fragments
        self._next += 1
        if len(self._retained) > RETAINED_MESSAGES:
            self._retained.popitem(last=False)
        return fragments

    def retransmit(self, nack: Datagram) -> list[Datagram]:
        """Return the fragments that a NACK requests, if they are still retained."""
        retained = self._retained.get(nack.sequence, [])
        indexes = struct.unpack(f"!{len(nack.payload) // 2}H", nack.payload[: len(nack.payload) // 2 * 2])
        return (
            [retained[position] for position in indexes if position < len(retained)]
            if indexes
            else retained[:MAX_NACKED]
        )


@dataclass
class _Partial:
    touched: float
    since: float
    total: int = 0
    payloads: dict[int, bytes] = field(default_factory=dict)

    def missing(self) -> list[int]:
        return [position for position in range(self.total) if position not in self.payloads][:MAX_NACKED]


class Reassembler:
    """Joins received datagrams into messages and requests missing ones, in version 1 of the UDP link protocol."""

    def __init__(self, caller: bool, session: int, cookie: int) -> None:
        """Create the receiving half. `caller` is whether the other side initiated the session."""
        self._blank = Datagram(Kind.NACK, not caller, session, cookie)
        self._expected = 1
        self._highest = 0
        self._partial: dict[int, _Partial] = {}
        self._complete: dict[int, bytes] = {}

    def take(self, fragment: Datagram, now: float) -> list[bytes]:
        """Add a fragment, and return the messages that can now be delivered in order."""
        sequence = fragment.sequence
        if not self._fits(fragment) or sequence in self._complete:
            return []
        for number in range(max(self._highest + 1, self._expected), sequence + 1):
            self._partial[number] = _Partial(now, now)
        self._highest = max(self._highest, sequence)
        partial = self._partial[sequence]
        partial.touched, partial.total = now, fragment.total
        partial.payloads[fragment.position] = fragment.payload
        if len(partial.payloads) < partial.total:
            return []
        self._complete[sequence] = b"".join(partial.payloads[position] for position in range(partial.total))
        del self._partial[sequence]
        return self._in_order()

    def _fits(self, fragment: Datagram) -> bool:
        ahead = fragment.sequence - self._expected
        return 0 <= ahead < RETAINED_MESSAGES and fragment.position < fragment.total <= MAX_FRAGMENTS

    def _in_order(self) -> list[bytes]:
        found = []
        while (message := self._complete.pop(self._expected, None)) is not None:
            found.append(message)
            self._expected += 1
        return found

    def missing(self, now: float) -> list[Datagram]:
        """Return the NACKs that are due."""
        found = []
        for sequence, partial in self._partial.items():
            if now - partial.touched >= NACK_SECONDS:
                partial.touched = now
                indexes = partial.missing()
                payload = struct.pack(f"!{len(indexes)}H", *indexes)
                found.append(self._blank._replace(sequence=sequence, payload=payload))
        return found

    def skip(self, now: float) -> list[bytes]:
        """Give up on the next expected message if its fragments have been incomplete for `SKIP_SECONDS`.

        Return the complete later messages that were waiting for it.
        """
        partial = self._partial.get(self._expected)
        if partial is None or now - partial.since < SKIP_SECONDS:
            return []
        del self._partial[self._expected]
        self._expected += 1
        return self._in_order()
