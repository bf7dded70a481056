"""Remembers what has been loaded, also after it was delivered or deleted, so that nothing is loaded twice.

Each request leaves one record with a digest of each of its items. Digests need no name for the source, so the states
of several brokers, or of one broker at several times, can be loaded into one Store.
"""

import secrets
import sys
from array import array
from bisect import bisect_left, insort
from collections.abc import Callable, Collection
from functools import cached_property
from hashlib import blake2b
from itertools import count
from typing import NamedTuple

from forebay.store.broker.shared_publisher import Origin
from forebay.store.mqtt.context import Context

PREFIX = "loaded/"
"""A key continues with the fields of a `_Record`. Its value is the digests, of 8 bytes each."""
PENDING = "loading/"
"""A key continues with the digest of an unfinished request. Its value is the publisher, the first number and
the indexes of the refused items."""
RECORD_BYTES = 600
"""Estimated memory of a record, without its value."""
_NUMBERS_PER_REQUEST = 1 << 20


class _Record(NamedTuple):
    start: int
    end: int
    """With `start`, the positions of the log that the request has filled."""
    first_id: int
    last_id: int
    """With `first_id`, the lowest and highest ID of its messages; 0 for sessions."""
    serial: int

    @property
    def key(self) -> str:
        return PREFIX + "/".join(map(str, self))


def digest(*parts: object, content: bytes = b"") -> int:
    """Identify an item. In an `array`, the result has the same bytes on every processor."""
    hashed = blake2b(repr(parts).encode(), digest_size=8)
    hashed.update(content)
    return int.from_bytes(hashed.digest(), sys.byteorder)


class Ledger:
    """Changes are stored by the next flush of the table."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._table = context.table
        # No StoreUser can have this publisher name.
        self._publisher = f"mqtt:{secrets.token_hex(8)}"
        self._first_numbers = count(0, _NUMBERS_PER_REQUEST)

    @cached_property
    def _records(self) -> list[_Record]:
        return sorted(_Record(*map(int, key.split("/"))) for key, _ in self._context.records(PREFIX))

    @cached_property
    def memory_bytes(self) -> int:
        """The memory of the records. The table must be loaded."""
        return sum(RECORD_BYTES + len(self._table.values[each.key]) for each in self._records)

    def known(self, digests: Collection[int], ids: Collection[int] = (0,)) -> set[int]:
        """Return those of the digests that are recorded. `ids` are those of their messages."""
        wanted = set(digests)
        found = set[int]()
        first_id = min(ids)
        last_id = max(ids)
        for record in self._records:
            if record.first_id <= last_id and first_id <= record.last_id:
                found |= wanted.intersection(memoryview(self._table.values[record.key]).cast("Q"))
        return found

    def add(self, digests: Collection[int], ids: Collection[int] = (0,), positions: range = range(0)) -> None:
        """Record items, and the positions of the log that hold their messages."""
        if digests:
            start, end = (positions.start, positions.stop) if positions else (0, 0)
            record = _Record(start, end, min(ids), max(ids), len(self._records))
            value = array("Q", digests).tobytes()
            self.memory_bytes += RECORD_BYTES + len(value)
            insort(self._records, record)
            self._table.put(record.key, value)

    def precedes(self, message_id: int, is_at_least: Callable[[int], bool]) -> bool:
        """Return whether a position holds a loaded message with a lower ID. `is_at_least` compares that position."""
        at = bisect_left(self._records, True, key=lambda each: not is_at_least(each.end))
        return any(is_at_least(each.start) and each.last_id < message_id for each in self._records[at : at + 1])

    def refused(self, request: int) -> set[int] | None:
        """Return the items that an unfinished attempt has refused; None if there was no such attempt."""
        earlier = self._table.values.get(f"{PENDING}{request}")
        return set(map(int, earlier.split()[2:])) if earlier else None

    def begin(self, request: int, refused: Collection[int]) -> Origin:
        """Return the origin of a request's first message. It stays the same until `finish`, also across a crash.

        The queues thus recognize the messages that they stored just before a crash, which no record has yet.
        """
        key = f"{PENDING}{request}"
        if earlier := self._table.values.get(key):
            publisher, number, *_ = earlier.decode().split()
            return Origin(publisher, int(number), ordered=False)
        origin = Origin(self._publisher, next(self._first_numbers), ordered=False)
        self._table.put(key, " ".join(map(str, (origin.publisher, origin.number, *refused))).encode())
        return origin

    def finish(self, request: int) -> None:
        """End a request, after `add`."""
        self._table.delete(f"{PENDING}{request}")
