"""Remembers what has been loaded, also after it was delivered or deleted, so that nothing is loaded twice.

Each request leaves one record with a digest of each of its items. Digests need no name for the source, so the states
of several brokers, or of one broker at several times, can be loaded into one Store.
"""

import secrets
import sys
from bisect import bisect_left, insort
from collections.abc import Callable, Collection
from functools import cached_property
from hashlib import blake2b
from itertools import count

from forebay.store.broker.shared_publisher import Origin
from forebay.store.mqtt.context import Context
from forebay.store.mqtt.records import LOADED, LOADING, LoadedRequest, PendingLoad

RECORD_BYTES = 600
"""Estimated memory of a record, without its value."""
_NUMBERS_PER_REQUEST = 1 << 20


def digest(*parts: object, content: bytes = b"") -> int:
    """Identify an item. In an `array`, the result has the same bytes on every processor."""
    hashed = blake2b(repr(parts).encode(), digest_size=8)
    hashed.update(content)
    return int.from_bytes(hashed.digest(), sys.byteorder)


class Ledger:
    """Changes are stored by the next flush of the table."""

    def __init__(self, context: Context) -> None:
        self._table = context.table
        # No StoreUser can have this publisher name.
        self._publisher = f"mqtt:{secrets.token_hex(8)}"
        self._first_numbers = count(0, _NUMBERS_PER_REQUEST)

    @cached_property
    def _records(self) -> list[LoadedRequest]:
        return sorted(LOADED.keys(self._table))

    @cached_property
    def memory_bytes(self) -> int:
        """The memory of the records. The table must be loaded."""
        return sum(RECORD_BYTES + LOADED.size(self._table, each) for each in self._records)

    def known(self, digests: Collection[int], ids: Collection[int] = (0,)) -> set[int]:
        """Return those of the digests that are recorded. `ids` are those of their messages."""
        wanted = set(digests)
        found = set[int]()
        first_id = min(ids)
        last_id = max(ids)
        for record in self._records:
            if record.first_id <= last_id and first_id <= record.last_id:
                found |= wanted.intersection(LOADED.read(self._table, record))
        return found

    def add(self, digests: Collection[int], ids: Collection[int] = (0,), positions: range = range(0)) -> None:
        """Record items, and the positions of the log that hold their messages."""
        if digests:
            start, end = (positions.start, positions.stop) if positions else (0, 0)
            record = LoadedRequest(start, end, min(ids), max(ids), len(self._records))
            LOADED.put(self._table, record, digests)
            self.memory_bytes += RECORD_BYTES + LOADED.size(self._table, record)
            insort(self._records, record)

    def precedes(self, message_id: int, is_at_least: Callable[[int], bool]) -> bool:
        """Return whether a position holds a loaded message with a lower ID. `is_at_least` compares that position."""
        at = bisect_left(self._records, True, key=lambda each: not is_at_least(each.end))
        return any(is_at_least(each.start) and each.last_id < message_id for each in self._records[at : at + 1])

    def refused(self, request: int) -> set[int] | None:
        """Return the items that an unfinished attempt has refused; None if there was no such attempt."""
        earlier = LOADING.get(self._table, request)
        return set(earlier.refused) if earlier else None

    def begin(self, request: int, refused: Collection[int]) -> Origin:
        """Return the origin of a request's first message. It stays the same until `finish`, also across a crash.

        The queues thus recognize the messages that they stored just before a crash, which no record has yet.
        """
        if earlier := LOADING.get(self._table, request):
            return Origin(earlier.publisher, earlier.first_number, ordered=False)
        origin = Origin(self._publisher, next(self._first_numbers), ordered=False)
        LOADING.put(self._table, request, PendingLoad(origin.publisher, origin.number, list(refused)))
        return origin

    def finish(self, request: int) -> None:
        """End a request, after `add`."""
        LOADING.delete(self._table, request)
