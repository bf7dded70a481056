"""Buffers the messages that one Spark task publishes in a temporary file.

It also hashes them, so that a retry of the task can be recognized even if its rows arrive in a different order.
"""

import mmap
from array import array
from collections.abc import Iterator, Sequence
from hashlib import blake2b
from typing import IO

import numpy as np
from numpy.typing import NDArray

MAX_BATCH_MESSAGES, MAX_BATCH_BYTES = 10_000, 16 << 20
_HASH_WORDS = 2
_NUMBER_BITS = 52

Indexes = NDArray[np.int64]


class MessageSpool:
    """A temporary file that buffers serialized messages, which can be read back by their index.

    Only 32 bytes per message are kept in memory. Methods raise `OSError`.
    """

    def __init__(self, file: IO[bytes]) -> None:
        self._file = file
        self._sizes = array("q")
        self._hashes = bytearray()
        self._ranks = array("q")

    def __len__(self) -> int:
        return len(self._sizes)

    def extend(self, contents: Sequence[bytes], ranks: Indexes) -> None:
        """Append serialized messages to the file.

        `ranks` has one integer per message, by which `canonical_order` later sorts them.
        """
        self._ranks.frombytes(ranks.tobytes())
        self._file.writelines(contents)
        self._sizes.extend(map(len, contents))
        self._hashes += b"".join([blake2b(content, digest_size=8 * _HASH_WORDS).digest() for content in contents])

    def digest(self) -> bytes:
        """Return a hash of all messages in the file that does not depend on their order."""
        return b"%d/%b" % (len(self), self._words().sum(axis=0, dtype=np.uint64).astype("<u8").tobytes())

    def numbers(self) -> Indexes:
        """Return a positive integer for each message, derived from a hash of its content."""
        return (self._words()[:, 0] >> np.uint64(64 - _NUMBER_BITS)).astype(np.int64) + 1

    def canonical_order(self) -> Indexes:
        """Return the message indexes in an order that does not depend on the order of appending.

        They are sorted by the ranks given to `extend`, and then by a hash of the content.
        """
        return np.lexsort((*self._words().T, np.array(self._ranks, np.int64))).astype(np.int64)

    def batches(self, indexes: Indexes) -> Iterator[list[bytes]]:
        """Yield the messages at these indexes, in batches.

        A batch ends with the message at which it reaches `MAX_BATCH_MESSAGES` or `MAX_BATCH_BYTES`.
        """
        self._file.flush()
        sizes = np.array(self._sizes, np.int64)
        ends = sizes.cumsum()
        with mmap.mmap(self._file.fileno(), 0, access=mmap.ACCESS_READ) as data:
            while len(indexes):
                totals = sizes[indexes[:MAX_BATCH_MESSAGES]].cumsum()
                count = min(int(totals.searchsorted(MAX_BATCH_BYTES)) + 1, len(totals))
                batch, indexes = indexes[:count], indexes[count:]
                extents = zip((ends[batch] - sizes[batch]).tolist(), ends[batch].tolist(), strict=True)
                yield [data[start:end] for start, end in extents]

    def _words(self) -> NDArray[np.uint64]:
        return np.frombuffer(self._hashes, "<u8").reshape(-1, _HASH_WORDS)
