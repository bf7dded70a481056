"""Derive the fixed-size key that identifies an article in message stores and tables."""

from hashlib import blake2b

_EMPTY = blake2b(digest_size=16)
"""A hash object without input, which `message_key` copies because that is faster than creating one."""


def message_key(message_id: bytes) -> bytes:
    """Return the 16-byte hash of a message ID, which is long enough to resist deliberate collisions."""
    hashing = _EMPTY.copy()
    hashing.update(message_id)
    return hashing.digest()
