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
"""Entries of finished articles that are not worth a sweep."""


def _place(key: bytes) -> tuple[int, int]:
    """Return the bucket of a key, and the further bits of it that an entry has."""
    return int.from_bytes(key[:2]) % _BUCKETS, int.from_bytes(key[2:5]) >> 4


class ArticleIndex:
    """A hash table with 8 bytes for each record. It has only a part of each key, so a match must be verified."""

    def __init__(self) -> None:
        self._buckets: defaultdict[int, array[int]] = defaultdict(partial(array, "Q"))
        self._count = 0
        self._unswept: list[int] = []
        self._records_per_article = 1.0
        """As of the last sweep. An article that was addressed to its peers one by one has several."""

    def __len__(self) -> int:
        return self._count

    def add(self, key: bytes, seq: int) -> None:
        """Add a record."""
        bucket, bits = _place(key)
        self._buckets[bucket].append(bits << _SEQ_BITS | seq)
        self._count += 1

    def candidates(self, key: bytes) -> list[int]:
        """Return the sequence numbers of all records that may have a key."""
        bucket, bits = _place(key)
        return [entry & _SEQ_MASK for entry in self._buckets.get(bucket, ()) if entry >> _SEQ_BITS == bits]

    def sweep(self, is_needed: Callable[[int], bool], articles: int, limit: int) -> None:
        """Examine about `limit` entries, if many more are kept than this number of stored articles explains."""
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
