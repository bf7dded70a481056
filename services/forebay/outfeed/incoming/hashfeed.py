"""Hash feeds: split a feed between peers by a hash of the message ID."""

from dataclasses import dataclass
from hashlib import md5


@dataclass(frozen=True, slots=True)
class HashShare:
    """The part of a news feed that one peer receives, selected by a hash of each article's message ID.

    An article belongs to it if `hash % modulus + 1` is from `first` to `last`, inclusive. Unless `sums` is set, the
    hash is the four bytes of the message ID's MD5 digest that precede its last `offset` bytes. This matches INN's Q
    flag and Diablo's hashfeed.
    """

    first: int
    last: int
    modulus: int
    offset: int = 0
    sums: bool = False
    """Whether the hash is the sum of the message ID's bytes, as with INN's `Q@` and Diablo before 5.1."""

    def position(self, message_id: bytes) -> int:
        """Return an article's bucket, from 1 to `modulus`."""
        value = sum(message_id) if self.sums else hash_value(message_digest(message_id), self.offset)
        return value % self.modulus + 1

    def takes(self, message_id: bytes) -> bool:
        """Return whether an article belongs to this share."""
        return self.first <= self.position(message_id) <= self.last


def message_digest(message_id: bytes) -> bytes:
    """Return the MD5 digest of a message ID."""
    return md5(message_id, usedforsecurity=False).digest()


def hash_value(digest: bytes, offset: int) -> int:
    """Return four bytes of `digest` as a big-endian integer: those that precede its last `offset` bytes."""
    end = len(digest) - offset
    return int.from_bytes(digest[end - 4 : end], "big")
