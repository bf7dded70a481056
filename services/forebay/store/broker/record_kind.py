"""Defines `RecordKind`, which gives typed access to one kind of record in a key-value `Table`.

Each kind has a key prefix, and codecs for its keys and values.
"""

import json
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from forebay.store.broker.table import Table


@dataclass(frozen=True)
class Codec[V, Stored: (str, bytes)]:
    """Converts a key or a value to its stored form, and back."""

    encode: Callable[[V], Stored]
    decode: Callable[[Stored], V]


def dump_json(value: object) -> bytes:
    """Return a value as JSON, in which a tuple is an array."""
    return json.dumps(value).encode()


def json_fields(record: Any) -> Codec[Any, bytes]:
    """Return a codec that stores instances of the named tuple class `record` as JSON arrays.

    Decoding ignores any array elements beyond the tuple's fields.
    """
    return Codec(dump_json, lambda value: record(*json.loads(value)[: len(record._fields)]))


NAME: Codec[str, str] = Codec(str, str)
TEXT: Codec[str, bytes] = Codec(str.encode, bytes.decode)
BYTES: Codec[bytes, bytes] = Codec(bytes, bytes)
NUMBER: Codec[int, bytes] = Codec(lambda number: b"%d" % number, lambda value: int(value.split()[0]))
"""Converts an integer to decimal text for storage, and back.

Decoding ignores anything after the first word of the text.
"""


@dataclass(frozen=True)
class RecordKind[K, V]:
    """Typed access to the records of a key-value table that share one key prefix.

    Every change to a table goes through a `RecordKind`, so that each record has a defined format.
    """

    prefix: str
    key: Codec[K, str]
    value: Codec[V, bytes]

    def put(self, table: Table, key: K, value: V) -> None:
        """Set a record."""
        table.put(self._stored_key(key), self.value.encode(value))

    def put_later(self, table: Table, key: K, value: Callable[[], V]) -> None:
        """Set a record whose value is computed later.

        The function `value` is called when the table starts its next write to disk.
        """
        table.put_later(self._stored_key(key), lambda: self.value.encode(value()))

    def delete(self, table: Table, key: K) -> None:
        """Remove a record, if it exists."""
        table.delete(self._stored_key(key))

    def has(self, table: Table, key: K) -> bool:
        """Return whether a record exists."""
        return self._stored_key(key) in table.values

    def read(self, table: Table, key: K) -> V:
        """Return the value of a record that exists."""
        return self.value.decode(table.values[self._stored_key(key)])

    def get(self, table: Table, key: K) -> V | None:
        """Return the value of a record, or None."""
        stored = table.values.get(self._stored_key(key))
        return None if stored is None else self.value.decode(stored)

    def size(self, table: Table, key: K) -> int:
        """Return the size in bytes of the value that `table` stores under `key`, or 0 if there is none."""
        return len(table.values.get(self._stored_key(key), b""))

    def keys(self, table: Table) -> Iterator[K]:
        """Yield the keys that exist now. The caller may change the table meanwhile."""
        return map(self._decode_key, self._stored_keys(table))

    def items(self, table: Table) -> Iterator[tuple[K, V]]:
        """Yield the key and value of each record of this kind in `table`.

        While iterating, the caller must not delete a record that has not been yielded yet.
        """
        for stored in self._stored_keys(table):
            yield self._decode_key(stored), self.value.decode(table.values[stored])

    def _stored_keys(self, table: Table) -> list[str]:
        prefix = self.prefix
        return [stored for stored in table.values if stored.startswith(prefix)]

    def _stored_key(self, key: K) -> str:
        return self.prefix + self.key.encode(key)

    def _decode_key(self, stored: str) -> K:
        return self.key.decode(stored.removeprefix(self.prefix))
