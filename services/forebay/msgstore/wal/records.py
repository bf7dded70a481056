"""The content of a record in the write-ahead log, version 1.

A record has the header that `msgstore.record` defines, whose stamp field is the record's serial number. The record
holds one commit as a list of items. The message bodies come first. Then, for each queue index, a section item is
followed by the changes of that index.

Every item starts with four fields, with sizes in bytes: `kind 1 | number 8 | length 4 | argument 4`. They mean:

    kind         number                 length        argument         followed by
    body         0                      body size     0                ID 16 | body
    section      serial no. in index    name size     0                the name of the index's directory
    publish      first sequence no.     entry count   1 if expiries    the arrays described below
    deliver      first sequence no.     entry count   delivery count
    acknowledge  first sequence no.     entry count   0
    mark         counter's value        name size     0                the name of a counter stored with the queue
    horizon      next sequence no.      0             0
    erasure      0                      0             0

A publish item is followed by arrays with one value per entry: message sizes (4 bytes each), lengths of the bodies that
are stored in the index (4 bytes, or -1 for other bodies), expiry times (8 bytes, if any), and IDs (16 bytes). The
bodies that are stored in the index come last. An erasure item records that the index was deleted.
"""

from array import array
from collections.abc import Sequence
from struct import Struct, pack, unpack_from
from typing import Any, NamedTuple

from forebay.msgstore.bodies.flying_writes import Put
from forebay.msgstore.queue_index.entry_batch import EntryBatch
from forebay.msgstore.queue_index.records import MARK, PUBLISH
from forebay.msgstore.record import ID_SIZE

BODY = 16
SECTION = 17
ERASED = 18
"""`BODY`, `SECTION` and `ERASED` are the codes of the item kinds that occur only in the write-ahead log.

All other item kinds use the codes of a queue index's records. `ERASED` records that a queue index was deleted.
"""

_ITEM = Struct(">BQII")
_LONE_ENTRY = Struct(f"{_ITEM.format}Ii{ID_SIZE}s")
_NOT_EMBEDDED = -1

Change = tuple[int, int, int, Any]
"""One change of a queue index in the write-ahead log, as (kind, number, length, detail).

The module docstring gives their meaning for each kind. The detail is an `EntryBatch` for a publish, the counter's name
for a counter update, and otherwise an integer, such as a delivery count.
"""
ERASURE: Change = (ERASED, 0, 0, 0)
"""The change that records the deletion of an index.

It is the index's only change in its commit, and cancels all changes that were logged earlier for that directory.
"""


class Section(NamedTuple):
    """The changes that one queue index contributes to one commit in the write-ahead log."""

    directory: str
    number: int
    changes: list[Change]


class Commit(NamedTuple):
    """One record of the write-ahead log: new message bodies, and the changes of each queue index."""

    bodies: list[Put]
    sections: list[Section]


def encode_commit(bodies: Sequence[Put], sections: Sequence[tuple[str, int, list[Change]]]) -> list[bytes]:
    """Encode message bodies and queue index changes as the content of one write-ahead log record.

    Return buffers to concatenate.
    """
    buffers: list[bytes] = []
    item = _ITEM.pack
    for put in bodies:
        body = b"".join(put.parts)
        buffers += item(BODY, 0, len(body), 0), put.id, body
    for directory, section, changes in sections:
        name = directory.encode()
        buffers.append(item(SECTION, section, len(name), 0) + name)
        for kind, number, length, value in changes:
            if kind == PUBLISH:
                buffers += _encode_entries(value)
            elif kind == MARK:
                buffers.append(item(kind, number, length, 0) + value)
            else:
                buffers.append(item(kind, number, length, value))
    return buffers


def _encode_entries(batch: EntryBatch) -> list[bytes]:
    first, ids, sizes, expiries, bodies, _, _ = batch
    count = len(ids)
    if count == 1 and bodies and (body := bodies[0]) and not expiries:
        return [_LONE_ENTRY.pack(PUBLISH, first, 1, 0, sizes[0], len(body), ids[0]), body]
    embedded = [*filter(None, bodies)] if bodies else []
    if len(embedded) == count:
        lengths = [*map(len, embedded)]
    else:
        lengths = [_NOT_EMBEDDED if body is None else len(body) for body in bodies or [None] * count]
    head = pack(f">BQII{count}I{count}i", PUBLISH, first, count, bool(expiries), *sizes, *lengths)
    if expiries:
        head += pack(f">{count}Q", *expiries)
    return [head + b"".join(ids), *embedded]


def decode_commit(data: bytes) -> Commit:
    """Decode the content of a record whose checksum is valid."""
    commit = Commit([], [])
    changes: list[Change] = []
    at = 0
    while at < len(data):
        kind, number, length, value = _ITEM.unpack_from(data, at)
        at += _ITEM.size
        if kind == BODY:
            start = at + ID_SIZE
            commit.bodies.append(Put(data[at:start], (data[start : start + length],)))
            at = start + length
        elif kind == SECTION:
            changes = []
            commit.sections.append(Section(data[at : at + length].decode(), number, changes))
            at += length
        else:
            if kind == PUBLISH:
                value, at = _decode_entries(data, at, number, length, has_expiries=bool(value))
            elif kind == MARK:
                value = data[at : at + length]
                at += length
            changes.append((kind, number, length, value))
    return commit


def _decode_entries(data: bytes, at: int, first: int, count: int, *, has_expiries: bool) -> tuple[EntryBatch, int]:
    """Decode `count` queue entries at offset `at` of `data`. Return them and the offset that follows them."""
    columns = unpack_from(f">{count}I{count}i", data, at)
    at += 8 * count
    expiries = None
    if has_expiries:
        expiries = array("Q", unpack_from(f">{count}Q", data, at))
        at += 8 * count
    ids = [data[start : start + ID_SIZE] for start in range(at, at + ID_SIZE * count, ID_SIZE)]
    at += ID_SIZE * count
    bodies: list[bytes | None] = []
    for length in columns[count:]:
        if length == _NOT_EMBEDDED:
            bodies.append(None)
        else:
            bodies.append(data[at : at + length])
            at += length
    return EntryBatch(first, ids, array("I", columns[:count]), expiries, bodies), at
