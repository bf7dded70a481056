"""Messages over UDP: sealed by a key, in fragments, of which those that are lost are asked for again.

A caller knocks, and gets a cookie that it has to show from then on, so that nobody who has recorded datagrams can open
a session by sending them once more. Messages are numbered within a session and handed out in their order.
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
FRAGMENT_BYTES = 1200
"""Of a message in one datagram, which then fits into every network's packets."""
MAX_FRAGMENTS = 20_000
"""Of one message: 24 MB."""
RETAINED_MESSAGES = 64
"""Messages whose fragments may be asked for again."""
NACK_SECONDS = 0.05
"""Silence after which lacking fragments are asked for, and asked for again."""
SKIP_SECONDS = 3.0
"""After which a message that lacks fragments is passed over; whoever sent it sends what it said anew."""
MAX_NACKED = 500
"""Fragments that are asked for at once."""

_HEADER = struct.Struct("!3sBBQQIHH")


class Kind(IntEnum):
    """What a datagram is."""

    INIT = 1
    """Somebody wants to open a session."""
    COOKIE = 2
    """The answer: what has to be shown from now on."""
    DATA = 3
    """A fragment of a message."""
    NACK = 4
    """Fragments of that message have not come; an empty list: none has."""


class Datagram(NamedTuple):
    """One datagram, without its seal."""

    kind: Kind
    caller: bool
    """It is from the one who has opened the session, so that none can be sent back."""
    session: int
    """Number that the caller chose."""
    cookie: int
    sequence: int = 0
    """Number of the message within the session and its direction, from 1."""
    position: int = 0
    """Number of the fragment, from 0."""
    total: int = 0
    """Fragments of the message."""
    payload: bytes = b""


class DatagramCodec:
    """Seals datagrams by a key that both ends have, and opens them."""

    def __init__(self, key: bytes) -> None:
        """`key` is 1 to 64 octets of a secret."""
        self._key = key

    def encode(self, datagram: Datagram) -> bytes:
        """As it is sent."""
        kind, caller, *numbers, payload = datagram
        content = _HEADER.pack(MAGIC, kind, caller, *numbers) + payload
        return content + self._mac(content)

    def decode(self, data: bytes) -> Datagram | None:
        """What has come; None when it is not sealed by our key."""
        content, mac = data[:-MAC_BYTES], data[-MAC_BYTES:]
        if len(content) < _HEADER.size or not hmac.compare_digest(self._mac(content), mac):
            return None
        magic, kind, caller, *numbers = _HEADER.unpack_from(content)
        if magic != MAGIC or kind not in Kind._value2member_map_:
            return None
        session, cookie, sequence, position, total = numbers
        return Datagram(Kind(kind), bool(caller), session, cookie, sequence, position, total, content[_HEADER.size :])

    def _mac(self, content: bytes) -> bytes:
        return hashlib.blake2b(content, key=self._key, digest_size=MAC_BYTES).digest()


class Fragmenter:
    """One direction of a session, as its sender sees it."""

    def __init__(self, caller: bool, session: int, cookie: int) -> None:
        self._blank = Datagram(Kind.DATA, caller, session, cookie)
        self._next = 1
        self._retained: OrderedDict[int, list[Datagram]] = OrderedDict()

    def split(self, message: bytes) -> list[Datagram]:
        """The fragments of a message."""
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
        """Fragments that the other side has asked for, as far as they are still here."""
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
    """One direction of a session, as its receiver sees it."""

    def __init__(self, caller: bool, session: int, cookie: int) -> None:
        """`caller` tells whether the other side is the caller."""
        self._blank = Datagram(Kind.NACK, not caller, session, cookie)
        self._expected = 1
        self._highest = 0
        self._partial: dict[int, _Partial] = {}
        self._complete: dict[int, bytes] = {}

    def take(self, fragment: Datagram, now: float) -> list[bytes]:
        """A fragment has come: the messages whose turn it is then."""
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
        """What has to be asked for now."""
        found = []
        for sequence, partial in self._partial.items():
            if now - partial.touched >= NACK_SECONDS:
                partial.touched = now
                indexes = partial.missing()
                payload = struct.pack(f"!{len(indexes)}H", *indexes)
                found.append(self._blank._replace(sequence=sequence, payload=payload))
        return found

    def skip(self, now: float) -> list[bytes]:
        """Pass over what has lacked something for too long: the messages whose turn it is then."""
        partial = self._partial.get(self._expected)
        if partial is None or now - partial.since < SKIP_SECONDS:
            return []
        del self._partial[self._expected]
        self._expected += 1
        return self._in_order()
