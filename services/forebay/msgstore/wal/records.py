"""The content of a record in the write-ahead log, version 1.

A record uses the framing in `record`, and its stamp counts the records. It holds one commit: bodies, then a section
for each index with the changes of that index. Every item starts with `kind 1 | number 8 | length 4 | argument 4`.

    kind         number            length       argument        followed by
    body         0                 of the body  0               ID 16 | body
    section      counts per index  of the name  0               the name of the index's directory
    publish      first sequence    entries      1 if expiries   sizes 4 | embedded lengths 4, or -1 | expiries 8 |
                                                                IDs 16 | embedded messages; each for all entries
    deliver      first sequence    entries      delivery count
    acknowledge  first sequence    entries      0
    mark         value             of the name  0               name
    horizon      next sequence     0            0
    erasure      0                 0            0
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
"""The other kinds are those of a queue index."""

_ITEM = Struct(">BQII")
_LONE_ENTRY = Struct(f"{_ITEM.format}Ii{ID_SIZE}s")
_NOT_EMBEDDED = -1

Change = tuple[int, int, int, Any]
"""Kind, number, length, and then the `EntryBatch` of a publish, the name of a mark, or the argument."""
ERASURE: Change = (ERASED, 0, 0, 0)
"""The only change of its section. It voids the earlier sections of that directory."""


class Section(NamedTuple):
    """The changes of one index in one commit."""

    directory: str
    number: int
    changes: list[Change]


class Commit(NamedTuple):
    """A decoded record."""

    bodies: list[Put]
    sections: list[Section]


def encode_commit(bodies: Sequence[Put], sections: Sequence[tuple[str, int, list[Change]]]) -> list[bytes]:
    """Return the content of a record, as buffers to concatenate."""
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
    """Return the entries at an offset, and the offset after them."""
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
