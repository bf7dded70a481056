"""Small references to articles, or tokens, which queues, Redis streams and connections hold in place of the body."""

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from itertools import repeat
from struct import Struct
from typing import NamedTuple

import structlog

from forebay.feed_log_format.message_key import message_key as message_key

_HEADER = Struct(">QQIH")
"""The sequence number, the failures (upper 16 bits) with the arrival time (lower 48 bits), the size and the tries."""
_ARRIVAL_BITS = 48
_ARRIVAL_MASK = (1 << _ARRIVAL_BITS) - 1
HEADER_BYTES = _HEADER.size
"""Size of an encoded token without its message ID."""
MAX_TRIES = 0xFFFF
log = structlog.stdlib.get_logger(__name__)


class ArticleRef(NamedTuple):
    """A reference to an article in one peer's queue."""

    message_id: bytes
    """The article's Message-ID, with its angle brackets."""
    key: bytes
    """16-byte hash of the message ID; identifies the article in the message store and the history."""
    seq: int
    """Position in the feed log."""
    arrival: int
    """Arrival time in milliseconds since the epoch."""
    size: int
    """Size in bytes in wire form (dot-stuffed, with the terminating dot)."""
    tries: int
    """Number of times that the peer has deferred the article or failed on it."""
    failures: int = 0
    """Number of those tries that failed. The others were deferrals."""

    def encode(self) -> bytes:
        """Serialize this article reference for storage in a Redis stream.

        The `key` field is left out, because it is a hash of the message ID and can be computed again.
        """
        stamp = min(self.failures, MAX_TRIES) << _ARRIVAL_BITS | self.arrival
        return _HEADER.pack(self.seq, stamp, self.size, min(self.tries, MAX_TRIES)) + self.message_id

    def deferred(self) -> ArticleRef:
        """Return a copy of the article reference that counts one more deferral."""
        return self._replace(tries=self.tries + 1)

    def failed(self) -> ArticleRef:
        """Return a copy of the article reference that counts one more failure."""
        return self._replace(tries=self.tries + 1, failures=self.failures + 1)


_token: Callable[[Iterable[object]], ArticleRef] = partial(tuple.__new__, ArticleRef)
"""A fast constructor for `ArticleRef`. A named tuple's own is Python code and takes three times as long."""


def make_tokens(*columns: Iterable[object]) -> list[ArticleRef]:
    """Build `ArticleRef` objects from parallel sequences, one for each field of `ArticleRef`.

    Like `zip`, it stops at the end of the shortest sequence.
    """
    return list(map(_token, zip(*columns, strict=False)))


def decode(entry: bytes) -> ArticleRef:
    """Parse a Redis stream entry. Raises `ValueError` if it is too short."""
    if len(entry) <= _HEADER.size:
        raise ValueError(
            f"spill entry of {len(entry)} bytes is too short for a token: expected more than {_HEADER.size}"
        )
    seq, stamp, size, tries = _HEADER.unpack_from(entry)
    message_id = entry[_HEADER.size :]
    return ArticleRef(
        message_id, message_key(message_id), seq, stamp & _ARRIVAL_MASK, size, tries, stamp >> _ARRIVAL_BITS
    )


def decode_all(entries: Sequence[bytes]) -> list[ArticleRef]:
    """Parse many Redis stream entries into article references.

    This is three times as fast as calling `decode` for each. Raises `ValueError` if an entry is too short.
    """
    if not entries:
        return []
    if min(map(len, entries)) <= _HEADER.size:
        raise ValueError(f"a spill entry is too short for a token: expected more than {_HEADER.size} bytes")
    message_ids = [entry[_HEADER.size :] for entry in entries]
    seqs, stamps, sizes, tries = zip(*map(_HEADER.unpack_from, entries), strict=True)
    if max(stamps) > _ARRIVAL_MASK:
        return list(map(decode, entries))
    return make_tokens(message_ids, map(message_key, message_ids), seqs, stamps, sizes, tries, repeat(0))


def read_token(data: bytes) -> ArticleRef | None:
    """Parse a Redis backlog entry into an article reference. If it is invalid, log an error and return None."""
    try:
        return decode(data)
    except ValueError as error:
        log.error("skipping an unreadable backlog entry", reason=str(error))
        return None


def total_size(tokens: Iterable[ArticleRef]) -> int:
    """Return the sum of the articles' sizes in bytes."""
    return sum([token.size for token in tokens])
