"""Records which MQTT sessions and messages have been imported from other brokers.

This prevents importing an item twice, even after it has been delivered or deleted. An import request leaves at most one
record, with a hash of each item that it imported or found superseded. Items are recognized by that hash and not by
their source. One Store can therefore import from several brokers, or from the same broker several times.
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
"""Estimated bytes of memory for the stored record of one MQTT import request, excluding its item hashes."""
_NUMBERS_PER_REQUEST = 1 << 20


def digest(*parts: object, content: bytes = b"") -> int:
    """Return a 64-bit hash that identifies an imported session, subscription or message.

    When stored in an `array`, it has the same bytes on little-endian and big-endian processors.
    """
    hashed = blake2b(repr(parts).encode(), digest_size=8)
    hashed.update(content)
    return int.from_bytes(hashed.digest(), sys.byteorder)


class Ledger:
    """Remembers which sessions, subscriptions and messages have been imported from other brokers.

    Changes are written to disk at the next flush of the session table.
    """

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
        """Estimated bytes of memory for the records of imported items. The session table must be loaded."""
        return sum(RECORD_BYTES + LOADED.size(self._table, record) for record in self._records)

    def known(self, digests: Collection[int], ids: Collection[int] = (0,)) -> set[int]:
        """Return those of the item hashes in `digests` that an earlier import has recorded.

        `ids` are the message IDs of these items. Only the records that overlap their range are searched.
        """
        wanted = set(digests)
        found = set[int]()
        first_id = min(ids)
        last_id = max(ids)
        for record in self._records:
            if record.first_id <= last_id and first_id <= record.last_id:
                found |= wanted.intersection(LOADED.read(self._table, record))
        return found

    def add(self, digests: Collection[int], ids: Collection[int] = (0,), positions: range = range(0)) -> None:
        """Record sessions, subscriptions or messages as imported, given the hashes that identify them.

        `positions` is where the imported messages are stored in the MQTT message log.
        """
        if digests:
            start, end = (positions.start, positions.stop) if positions else (0, 0)
            record = LoadedRequest(start, end, min(ids), max(ids), len(self._records))
            LOADED.put(self._table, record, digests)
            self.memory_bytes += RECORD_BYTES + LOADED.size(self._table, record)
            insort(self._records, record)

    def precedes(self, message_id: int, is_at_least: Callable[[int], bool]) -> bool:
        """Return whether a given message in the MQTT message log was imported before the message ID `message_id`.

        The caller describes the given message through `is_at_least(n)`, which must return whether its log position is n
        or higher. The result is True if that message was stored by an import request whose message IDs are all lower
        than `message_id`.
        """
        at = bisect_left(self._records, True, key=lambda record: not is_at_least(record.end))
        return any(is_at_least(r.start) and r.last_id < message_id for r in self._records[at : at + 1])

    def refused(self, request: int) -> set[int] | None:
        """Return which items were refused by an earlier, interrupted attempt at this import request.

        The items are given by their indexes in the request. Return None if there was no such attempt.
        """
        earlier = LOADING.get(self._table, request)
        return set(earlier.refused) if earlier else None

    def begin(self, request: int, refused: Collection[int]) -> Origin:
        """Record that an import request has begun, and return the origin for publishing its first message.

        The origin is a publisher name and a sequence number, by which queues detect duplicates. A retry of the request
        gets the same origin until `finish` is called, even after a crash. Messages that were stored just before the
        crash, but not yet recorded as imported, are thus not stored twice.
        """
        if earlier := LOADING.get(self._table, request):
            return Origin(earlier.publisher, earlier.first_number, ordered=False)
        origin = Origin(self._publisher, next(self._first_numbers), ordered=False)
        LOADING.put(self._table, request, PendingLoad(origin.publisher, origin.number, list(refused)))
        return origin

    def finish(self, request: int) -> None:
        """Delete the note that an import request is in progress.

        Call it after `add` has recorded what the request imported.
        """
        LOADING.delete(self._table, request)
