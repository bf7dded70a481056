"""Parses the entries of an Outfeed's Redis backlog, and their stream IDs, with NumPy.

Each entry, also called a token, refers to a stored article. It consists of a big-endian header and the article's
message ID. The header has the sequence number, arrival time, size and number of delivery attempts.

An entry that was compressed may have zeros in place of the message ID. The Outfeed then restores the ID from its feed
log.
"""

from collections.abc import Sequence
from typing import Any

import numpy as np
from numpy.typing import NDArray

HEADER = np.dtype([("seq", ">u8"), ("arrival", ">u8"), ("size", ">u4"), ("tries", ">u2")])
ARRIVAL_MASK = np.uint64(2**48 - 1)
"""The bits of the field `arrival` that hold the time. The others count the article's failed attempts."""
OMITTED = b"\0"
SEQ = slice(0, 8)
TRIES = slice(20, 22)
"""The bytes of an Outfeed's backlog entry that hold the article's number of delivery attempts."""
MAX_INT64 = np.uint64(2**63 - 1)


def parse_headers(entries: Sequence[bytes]) -> NDArray[Any]:
    """Return the entries' headers as an array of `HEADER`. Entries that are too short are padded with zeros."""
    size = HEADER.itemsize
    joined = b"".join([entry[:size] if len(entry) >= size else entry.ljust(size, b"\0") for entry in entries])
    headers = np.frombuffer(joined, HEADER).copy()
    headers["arrival"] &= ARRIVAL_MASK
    return headers


def clamp_to_int64(numbers: NDArray[np.uint64]) -> NDArray[np.int64]:
    """Convert to the signed integers that Spark supports, clamping values that do not fit."""
    return np.minimum(numbers, MAX_INT64).astype(np.int64)


def message_id(entry: bytes) -> bytes:
    """Return an entry's message ID, or empty bytes if it was omitted or the entry is corrupt."""
    name = entry[HEADER.itemsize :]
    return b"" if name.startswith(OMITTED) else name


def identity(entry: bytes) -> bytes:
    """Return the key by which duplicate backlog entries are recognized.

    It is the article's message ID or, if the entry omits that, the article's sequence number.
    """
    name = entry[HEADER.itemsize :]
    return OMITTED + entry[SEQ] if name.startswith(OMITTED) else name


def without_message_ids(entries: Sequence[bytes]) -> list[bytes]:
    """Return an Outfeed's backlog entries with each article's message ID overwritten by zeros.

    An entry that contains no message ID is returned unchanged.
    """
    size = HEADER.itemsize
    return [entry[:size].ljust(len(entry), OMITTED) if entry.startswith(b"<", size) else entry for entry in entries]


def with_tries(entry: bytes, tries: int) -> bytes:
    """Return a copy of an Outfeed's backlog entry, with its article's count of delivery attempts set to `tries`."""
    return entry[: TRIES.start] + tries.to_bytes(2, "big") + entry[TRIES.stop :]


def append_times(ids: Sequence[bytes]) -> NDArray[np.int64]:
    """Return the timestamp part of each stream entry ID, in milliseconds since the epoch."""
    numbers = np.fromstring(b"-".join(ids), np.int64, sep="-") if ids else np.empty(0, np.int64)
    return numbers[::2]
