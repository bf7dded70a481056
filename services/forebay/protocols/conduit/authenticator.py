"""Signs outgoing and verifies incoming datagrams with keys that all peers share.

A node with keys accepts unsigned datagrams only from devices that are listed by their source address. Nobody else can
open, renew or close a session without a key. A datagram for one peer is bound to that peer's ID. To rotate a key, add
the new one on all nodes, make all nodes sign with it, and then remove the old one.
"""

from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import partial
from hashlib import blake2b
from random import Random
from threading import Lock

from forebay.protocols.conduit.errors import SettingError
from forebay.protocols.conduit.wire.authentication import (
    OWN,
    STREAM_SIZE,
    WRONG_HASH,
    DatagramSigner,
    DatagramVerifier,
    Rejection,
    check_key,
)

MICROSECONDS = 1_000_000
MAX_KEYS = 16
MIN_SENDERS = 1024
SENDERS_PER_PEER = 4
TAG_SIZE = 3
"""Number of bytes at the start of a stream ID that are a hash of the sender's peer ID.

The stream ID is the 8-byte field that identifies the sender in a signed datagram's header. Its other bytes are chosen
at random.
"""


@dataclass(frozen=True)
class Authentication:
    """Authentication settings of a node. The keys are excluded from `repr`."""

    keys: Mapping[int, bytes] = field(repr=False)
    """Accepted keys by ID (0 to 255), each 16 to 64 random bytes."""
    key_id: int
    """ID of the signing key."""
    wall_clock: Callable[[], float] = field(repr=False)
    """Returns seconds since the epoch, like `time.time`. Timestamps protect against replay."""
    tolerance: float = 30.0
    """Maximum clock skew plus network delay, in seconds."""
    max_senders: int = MIN_SENDERS
    """Maximum number of senders whose recent timestamps are remembered to detect replayed datagrams.

    A peer that restarts counts as a new sender. Its old entry also counts until it is older than `tolerance`.
    """

    def __post_init__(self) -> None:
        check_keys(self.keys, self.key_id)
        if not 0 < self.tolerance <= 3600:
            raise SettingError(f"tolerance is {self.tolerance}: must be greater than 0 and at most 3600 seconds")
        if not 1 <= self.max_senders <= 1 << 20:
            raise SettingError(f"max_senders is {self.max_senders}: must be between 1 and {1 << 20}")


def max_senders(max_peers: int) -> int:
    """Return how many senders replay detection must track on a node with up to `max_peers` peers.

    The result, a value for `Authentication.max_senders`, allows for restarts, because a restarted peer counts as a new
    sender.
    """
    return min(max(MIN_SENDERS, SENDERS_PER_PEER * max_peers), 1 << 20)


def sender_tag(peer_id: bytes) -> bytes:
    """Return a short hash of a peer ID.

    The header of each datagram that the peer signs contains this hash, so that the receiver can look up which device's
    key to verify it with.
    """
    return blake2b(peer_id, digest_size=TAG_SIZE).digest()


def check_keys(keys: Mapping[int, bytes], key_id: int) -> None:
    """Raise `SettingError` unless all keys are valid and `key_id` is one of them."""
    for number, key in keys.items():
        check_key(number, key)
    if len(keys) > MAX_KEYS:
        raise SettingError(f"{len(keys)} keys are configured: at most {MAX_KEYS} are allowed")
    if key_id not in keys:
        raise SettingError(f"key_id is {key_id}: must be one of {sorted(keys)}")


class Authenticator:
    """Thread-safe signing and verification for one node."""

    def __init__(self, settings: Authentication, own_id: bytes, random: Random) -> None:
        self.refused: Counter[str] = Counter()
        """Number of datagrams that failed authentication, by reason.

        This node's own datagrams are not counted when multicast loops them back.
        """
        self._clock = settings.wall_clock
        self._lock = Lock()
        stream = sender_tag(own_id) + random.randbytes(STREAM_SIZE)[TAG_SIZE:]
        self._signer = DatagramSigner(settings.key_id, settings.keys[settings.key_id], stream)
        tolerance = int(settings.tolerance * MICROSECONDS)
        self._verifier = DatagramVerifier(dict(settings.keys), own_id, stream, tolerance, settings.max_senders)
        self.new_verifier: Callable[[int], DatagramVerifier] = partial(DatagramVerifier, {}, own_id, stream, tolerance)
        """A function that creates the replay detection state for one device, to be passed to `verify_with`.

        Its argument is how many of the sender's stream IDs to remember.
        """

    def sign(self, datagram: bytes, receiver: bytes) -> bytes:
        """Sign a datagram for the peer with ID `receiver`, or for any peer if that is empty."""
        now = self._now()
        with self._lock:
            return self._signer.sign(datagram, receiver, now)

    def verify(self, datagram: bytes) -> bytes | Rejection:
        """Check a signed datagram, and return its content without the authentication header.

        If the check fails, return the reason.
        """
        now = self._now()
        with self._lock:
            opened = self._verifier.verify(datagram, now)
            if isinstance(opened, Rejection) and opened is not OWN:
                self.refused[opened.reason] += 1
        return opened

    def sign_with(self, key_id: int, key: bytes, datagram: bytes, receiver: bytes) -> bytes:
        """Sign a datagram for the peer with ID `receiver`, using a device's key."""
        now = self._now()
        with self._lock:
            return self._signer.sign(datagram, receiver, now, key_id, key)

    def verify_with(self, verifier: DatagramVerifier, key: bytes, datagram: bytes) -> bytes | Rejection | None:
        """Check a datagram against one device's key, and return its content or the reason for rejecting it.

        `verifier` remembers the device's earlier datagrams, to detect replays. Return None if the datagram was not
        signed with `key`.
        """
        now = self._now()
        with self._lock:
            opened = verifier.verify(datagram, now, key)
            if opened is WRONG_HASH:
                return None
            if isinstance(opened, Rejection):
                self.refused[opened.reason] += 1
        return opened

    def rotate(self, keys: Mapping[int, bytes], key_id: int) -> None:
        """Replace the keys. Raises `SettingError`."""
        check_keys(keys, key_id)
        with self._lock:
            self._signer.change(key_id, keys[key_id])
            self._verifier.change(dict(keys))

    def _now(self) -> int:
        return int(self._clock() * MICROSECONDS)
