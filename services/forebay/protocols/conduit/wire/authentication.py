"""Signs and verifies datagrams with a message authentication code (MAC) that is based on a shared key.

Verification rejects datagrams that are forged, modified, replayed, or reflected back to their sender. A signed datagram
has these fields, with their sizes in bytes:

    message ID and flag (1) | key ID (1) | stream ID (8) | timestamp (8) | MAC (16) | original datagram

A sender picks its stream ID at startup, and changes it if its clock is set back by more than a second. The ID consists
of a short hash of the sender's peer ID and a random part. The timestamp is in microseconds since the epoch, and
increases with every datagram that has the same stream ID.

The MAC is a keyed BLAKE2b hash of all other fields, with the receiver's peer ID inserted after the timestamp. That peer
ID is empty for multicast, and for a receiver whose ID is not known yet.

A receiver rejects a timestamp that differs from its own clock by more than a configured tolerance, so the nodes' clocks
must agree that closely. It remembers a stream's recent timestamps until the newest is older than the tolerance. A
replayed datagram is therefore either recognized as a duplicate or rejected as too old.
"""

from collections import deque
from collections.abc import Mapping
from hashlib import blake2b
from hmac import compare_digest
from struct import Struct
from typing import Final, NamedTuple

from forebay.common.misuse import refuse_text
from forebay.protocols.conduit.errors import SettingError
from forebay.protocols.conduit.wire.header import AUTHENTICATED, ID_MASK, O

HASH_SIZE: Final = 16
STREAM_SIZE: Final = 8
_SENDER_SIZE: Final = STREAM_SIZE - 2
"""Number of bytes at the start of a stream ID that identify the sending process.

The stream ID is a field in the header of a signed datagram. These bytes stay the same until the sender restarts.
"""
KEY_IDS: Final = range(256)
KEY_SIZES: Final = range(16, 65)
"""Valid key lengths in bytes."""
_HEAD = Struct(">BB8sQ")
OVERHEAD: Final = _HEAD.size + HASH_SIZE
"""Bytes that authentication adds to a datagram."""
REPLAY_WINDOW: Final = 1024
"""Number of recent timestamps that are remembered for each sender, to detect replayed datagrams.

A datagram that was overtaken by more than this many newer ones can no longer be checked, and is rejected.
"""
MAX_STAMP_LEAD: Final = 1_000_000
"""Maximum microseconds by which a sender's timestamps may be ahead of its clock, after a clock change.

Timestamps must not decrease under one stream ID. If the clock is set back further than this, the sender switches to a
new stream ID.
"""


class Rejection(NamedTuple):
    """The reason a datagram failed authentication."""

    reason: str
    """One of a fixed set of strings, used as a metric label value."""


NOT_AUTHENTICATED: Final = Rejection("not sealed")
UNKNOWN_KEY: Final = Rejection("sealed with an unknown key")
WRONG_HASH: Final = Rejection("its hash is wrong")
OWN: Final = Rejection("this node's own, sent back")
STALE_TIMESTAMP: Final = Rejection("its stamp is too far from this node's time")
REPLAYED: Final = Rejection("repeated, or far too late")
TOO_MANY_STREAMS: Final = Rejection("too many streams")


def check_key(key_id: int, key: bytes) -> None:
    """Raise `SettingError` if the key or its ID is invalid, and `TypeError` if the key is text."""
    if key_id not in KEY_IDS:
        raise SettingError(f"invalid key ID {key_id}: must be between 0 and 255")
    refuse_text(f"key {key_id}", key)
    if len(key) not in KEY_SIZES:
        raise SettingError(f"key {key_id} is {len(key)} bytes long: use 16 to 64 random bytes")


def is_signed(datagram: bytes) -> bool:
    """Return whether a datagram has an authentication header."""
    return len(datagram) >= OVERHEAD and datagram[0] & ID_MASK == AUTHENTICATED


def key_id_of(signed: bytes) -> int:
    """Return the key ID in an authentication header."""
    return signed[1]


def sender_of(signed: bytes) -> bytes:
    """Return the bytes in a signed datagram's header that identify the sending process.

    They are the start of the header's stream ID, and change only when the sender restarts.
    """
    return signed[2 : 2 + _SENDER_SIZE]


class DatagramSigner:
    """Adds a MAC to the datagrams that one node sends. Not thread-safe."""

    __slots__ = ("_key", "_key_id", "_last", "stream")

    def __init__(self, key_id: int, key: bytes, stream: bytes) -> None:
        """Create a signer. `key_id` is 0 to 255, and `stream` is the 8-byte stream ID."""
        self._key_id = key_id
        self._key = key
        self._last = 0
        self.stream = stream

    def change(self, key_id: int, key: bytes) -> None:
        """Switch to another signing key."""
        self._key_id = key_id
        self._key = key

    def sign(self, datagram: bytes, receiver: bytes, now: int, key_id: int = 0, key: bytes = b"") -> bytes:
        """Return the datagram with an authentication header in front of it.

        It is signed with this signer's key, unless `key` and `key_id` give another. `receiver` is the ID of the peer
        that may accept it, or empty for any peer. `now` is in microseconds since the epoch.
        """
        if self._last - now > MAX_STAMP_LEAD:
            # Stamps must not decrease within a stream, and receivers reject those in the future.
            self._last, self.stream = 0, _next_stream(self.stream)
        self._last = stamp = max(now, self._last + 1)
        head = _HEAD.pack(AUTHENTICATED | O * bool(receiver), key_id if key else self._key_id, self.stream, stamp)
        return head + _hash(key or self._key, head, receiver, datagram) + datagram


def _next_stream(stream: bytes) -> bytes:
    return stream[:_SENDER_SIZE] + ((int.from_bytes(stream[_SENDER_SIZE:]) + 1) & 0xFFFF).to_bytes(2)


class _Stream:
    """Remembers the timestamps of recent signed datagrams from one sending process, to detect replays."""

    __slots__ = ("_floor", "_order", "_seen", "newest")

    def __init__(self) -> None:
        self._floor = 0
        self._order: deque[int] = deque()
        self._seen: set[int] = set()
        self.newest = 0

    def take(self, stamp: int) -> bool:
        """Record a datagram's timestamp and return True, or return False if it is a replay or too old to check."""
        if stamp <= self._floor or stamp in self._seen:
            return False
        self._seen.add(stamp)
        self._order.append(stamp)
        self.newest = max(self.newest, stamp)
        if len(self._order) > REPLAY_WINDOW:
            forgotten = self._order.popleft()
            self._seen.remove(forgotten)
            self._floor = max(self._floor, forgotten)
        return True


class DatagramVerifier:
    """Checks the MAC and freshness of the datagrams that one node receives."""

    __slots__ = ("_keys", "_limit", "_own_id", "_own_stream", "_streams", "_tolerance")

    def __init__(
        self,
        keys: Mapping[int, bytes],
        own_id: bytes,
        own_stream: bytes,
        tolerance: int = 30_000_000,
        limit: int = 1024,
    ) -> None:
        """Create a verifier that accepts datagrams signed with any of `keys`, which maps key IDs to keys.

        `tolerance` is the maximum clock skew plus network delay, in microseconds. `limit` is the maximum number of
        senders that are tracked to detect replayed datagrams.
        """
        self._keys = keys
        self._own_id = own_id
        self._own_stream = own_stream[:_SENDER_SIZE]
        self._tolerance = tolerance
        self._limit = limit
        self._streams: dict[bytes, _Stream] = {}

    def change(self, keys: Mapping[int, bytes]) -> None:
        """Replace the accepted keys, keeping the replay detection state."""
        self._keys = keys

    def verify(self, signed: bytes, now: int, key: bytes | None = None) -> bytes | Rejection:
        """Check a signed datagram, and return its content or the reason for rejecting it.

        `now` is in microseconds since the epoch. If `key` is given, the MAC is checked with it instead of the
        verifier's own keys, and the key ID in the datagram is ignored.
        """
        if len(signed) < OVERHEAD or signed[0] & ID_MASK != AUTHENTICATED:
            return NOT_AUTHENTICATED
        flags, key_id, stream, stamp = _HEAD.unpack_from(signed)
        key = key or self._keys.get(key_id)
        if key is None:
            return UNKNOWN_KEY
        datagram = signed[OVERHEAD:]
        expected = _hash(key, signed[: _HEAD.size], self._own_id if flags & O else b"", datagram)
        if not compare_digest(expected, signed[_HEAD.size : OVERHEAD]):
            return WRONG_HASH
        return self._refusal(stream, stamp, now) or datagram

    def _refusal(self, stream: bytes, stamp: int, now: int) -> Rejection | None:
        """Return the reason for rejecting a datagram whose MAC is valid, if any."""
        if stream.startswith(self._own_stream):
            return OWN
        if abs(stamp - now) > self._tolerance:
            return STALE_TIMESTAMP
        known = self._streams.get(stream)
        if known is None:
            if len(self._streams) >= self._limit and not self._forget(now):
                return TOO_MANY_STREAMS
            known = self._streams[stream] = _Stream()
        return None if known.take(stamp) else REPLAYED

    def _forget(self, now: int) -> bool:
        """Drop the replay detection state of senders whose newest timestamp is older than the tolerance.

        A replay of their datagrams would be rejected as too old anyway. Return whether any state was dropped.
        """
        stale = [stream for stream, known in self._streams.items() if now - known.newest > self._tolerance]
        for stream in stale:
            del self._streams[stream]
        return bool(stale)


def _hash(key: bytes, head: bytes, receiver: bytes, datagram: bytes) -> bytes:
    digest = blake2b(head, key=key, digest_size=HASH_SIZE, person=b"forebay conduit")
    digest.update(bytes((len(receiver),)) + receiver)
    digest.update(datagram)
    return digest.digest()
