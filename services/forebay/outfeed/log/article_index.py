"""Finds the records of the feed log that peers still need, by message ID. It is only in memory."""

from array import array
from collections import defaultdict
from collections.abc import Callable
from functools import partial

_SEQ_BITS = 44
_SEQ_MASK = (1 << _SEQ_BITS) - 1
_BUCKETS = 1 << 14
MAX_RECORDS_PER_ARTICLE = 16.0
SLACK = 10_000
"""Margin, in entries, by which the message ID index may exceed twice its expected size before a cleanup.

The cleanup removes the entries of articles that no peer needs any more.
"""


def _place(key: bytes) -> tuple[int, int]:
    """Return the index bucket for the hash of a message ID, and a 20-bit fingerprint of that hash.

    The fingerprint is stored in the bucket, to tell apart the message IDs that share it.
    """
    return int.from_bytes(key[:2]) % _BUCKETS, int.from_bytes(key[2:5]) >> 4


class ArticleIndex:
    """A compact in-memory index from message ID hashes to feed log records, with 8 bytes per record.

    It stores only a part of each hash, so a lookup can return wrong records, and the caller must verify them.
    """

    def __init__(self) -> None:
        self._buckets: defaultdict[int, array[int]] = defaultdict(partial(array, "Q"))
        self._count = 0
        self._unswept: list[int] = []
        self._records_per_article = 1.0
        """Average number of feed log records per article, measured at the last cleanup of the index.

        It can exceed 1, because an article gets a new record each time that it is submitted for explicitly named peers.
        It is limited to the range from 1 to `MAX_RECORDS_PER_ARTICLE`.
        """

    def __len__(self) -> int:
        return self._count

    def add(self, key: bytes, seq: int) -> None:
        """Index the feed log record with the sequence number `seq` under `key`, the hash of its message ID."""
        bucket, bits = _place(key)
        self._buckets[bucket].append(bits << _SEQ_BITS | seq)
        self._count += 1

    def candidates(self, key: bytes) -> list[int]:
        """Return the sequence numbers of the feed log records that may have the message ID hash `key`.

        The index stores only part of each hash, so the result can include other articles.
        """
        bucket, bits = _place(key)
        return [entry & _SEQ_MASK for entry in self._buckets.get(bucket, ()) if entry >> _SEQ_BITS == bits]

    def sweep(self, is_needed: Callable[[int], bool], articles: int, limit: int) -> None:
        """Examine about `limit` index entries, and remove those whose articles no peer needs any more.

        Each call continues the pass that the previous call began. A new pass starts only if the index has far more
        entries than expected for `articles`, the number of stored articles.
        """
        if not self._unswept and self._count > 2 * self._records_per_article * articles + SLACK:
            self._unswept = list(self._buckets)
        while self._unswept and limit > 0:
            bucket = self._unswept.pop()
            entries = self._buckets.pop(bucket)
            if kept := [entry for entry in entries if is_needed(entry & _SEQ_MASK)]:
                self._buckets[bucket] = array("Q", kept)
            self._count -= len(entries) - len(kept)
            limit -= len(entries)
            if not self._unswept:
                self._records_per_article = min(max(1.0, self._count / max(1, articles)), MAX_RECORDS_PER_ARTICLE)
