"""Encoding of dead letters: undeliverable entries, stored with the reason in the dead-letter stream."""

from struct import Struct
from typing import NamedTuple

_HEAD = Struct(">QHH")
MAX_TRIES = 0xFFFF
MAX_REASON = 1024


class DeadLetter(NamedTuple):
    """An entry that could not be delivered."""

    data: bytes
    """The original entry."""
    reason: str
    """The cause of the failure, truncated to 1,024 bytes when stored."""
    tries: int
    time: int
    """Time of dead-lettering, in milliseconds since the epoch."""
    id: bytes = b""
    """The Redis stream ID of the entry.

    When storing a dead letter, it is the ID in the stream being delivered, from which the entry is moved. When listing
    dead letters, it is the ID in the dead-letter stream.
    """

    def encode(self) -> bytes:
        """Serialize as time, tries and reason length (>QHH), followed by the reason and the entry."""
        reason = self.reason.encode()[:MAX_REASON].decode(errors="ignore").encode()
        return _HEAD.pack(self.time, min(self.tries, MAX_TRIES), len(reason)) + reason + self.data


def decode(entry_id: bytes, data: bytes) -> DeadLetter:
    """Parse an entry of a queue's dead-letter stream.

    An entry that is too short to parse gives a `DeadLetter` without data, so that it can still be listed and deleted.
    """
    if len(data) < _HEAD.size:
        return DeadLetter(b"", f"damaged: {len(data)} bytes are too few for a dead letter", 0, 0, entry_id)
    time, tries, length = _HEAD.unpack_from(data)
    end = _HEAD.size + length
    return DeadLetter(data[end:], data[_HEAD.size : end].decode(errors="replace"), tries, time, entry_id)
