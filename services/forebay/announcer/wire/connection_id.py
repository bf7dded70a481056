"""Stateless UDP connection ids (BEP 15), which prove that a client can receive packets at its source address.

An id consists of its creation time and a keyed hash of that time and the address. The port is excluded, because clients
share one id among their sockets.
"""

from collections.abc import Mapping
from hashlib import blake2s
from hmac import compare_digest

TTL = 120
"""Default seconds for which a UDP connection ID is accepted. Clients use an ID for only 60 seconds."""

_TIME = 2
_HASH = 6
_TIME_MODULUS = 1 << (8 * _TIME)


class ConnectionIds:
    """Issues and verifies connection ids. Times are monotonic seconds."""

    def __init__(self, secret: bytes) -> None:
        """Create an issuer whose `secret` is 16 to 32 random bytes. Changing it invalidates all ids."""
        self.lifetime = TTL
        """Seconds for which a UDP connection ID is accepted after it was issued. It must be less than 65,536."""
        self._hash = blake2s(key=secret, digest_size=_HASH)
        self._second = 0
        self._verified: dict[bytes, bytes] = {}

    def make(self, address: bytes, now: float) -> bytes:
        """Return an 8-byte id for an address."""
        second = int(now)
        return (second % _TIME_MODULUS).to_bytes(_TIME) + self._sign(address, second)

    def verified(self, now: float) -> Mapping[bytes, bytes]:
        """Return the connection IDs that `is_valid` has accepted in the current second, mapped to their addresses.

        A caller can look an ID up here to avoid verifying it again. The mapping also shows IDs that are accepted later.
        """
        if (second := int(now)) != self._second:
            self._second = second
            self._verified.clear()
        return self._verified

    def is_valid(self, connection_id: bytes, address: bytes, now: float) -> bool:
        """Return whether the id was issued for this address within the last `lifetime` seconds."""
        # Cached, because a client with many torrents presents the same id many times in a row.
        if self.verified(now).get(connection_id) == address:
            return True
        second = self._second
        age = (second - int.from_bytes(connection_id[:_TIME])) % _TIME_MODULUS
        if age > self.lifetime or not compare_digest(connection_id[_TIME:], self._sign(address, second - age)):
            return False
        self._verified[connection_id] = address
        return True

    def _sign(self, address: bytes, second: int) -> bytes:
        signing = self._hash.copy()
        signing.update(second.to_bytes(8, signed=True) + address)
        return signing.digest()
