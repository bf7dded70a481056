"""The record formats of a queue index, which are the same in journals and segment files.

They use the framing in `record`. The stamp is the sequence number, or the first of a range. The bodies are:

    publish      flags 1 | zero 3 | message size 4 | expiry 8 | the message, if it is embedded
    deliver      range length 4 | delivery count 4
    acknowledge  range length 4
    mark         the mark's name; the stamp is its value (journals only)
    horizon      empty; the stamp is the first unused sequence number, and the ID is the total size of the
                 segment files, or 0 if unknown (journals only)
    copy         like a mark, but of another priority level; the ID is its generation (journals only)
    generation   empty; the stamp is the generation of the marks that all priority levels share (journals only)
    boundary     empty; the marks of all earlier entries have been written (journals only)
    logged       empty; the stamp is the last section of the write-ahead log that the files include (journals only)

Readers skip records of unknown kinds.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import count, repeat
from struct import Struct
from typing import NamedTuple

from google_crc32c import extend

from forebay.msgstore.record import VERSION, Codec

PUBLISH = 1
DELIVER = 2
ACKNOWLEDGE = 3
MARK = 4
HORIZON = 5
COPY = 6
GENERATION = 7
BOUNDARY = 8
LOGGED = 9

EMBED_BELOW = 4096
"""Messages of this size or larger go to the message store even if only one queue receives them."""

PUBLISH_HEAD = Struct(">BxxxIQ")
"""The fixed part of a publish record's body: flags, size and expiry."""
_PUBLISH_SUMMED = Struct(">BBxxIQ16sBxxxIQ")
"""The fields of a publish record between the checksum and the embedded message."""
_PUBLISH_RECORD = Struct(f">8sI{_PUBLISH_SUMMED.size}s")
"""A publish record up to the embedded message: marker, checksum and those fields."""
_DELIVER = Struct(">II")
_ACKNOWLEDGE = Struct(">I")
PERSISTENT = 1
EMBEDDED = 2
"""Flags of a publish record."""
_NO_ID = bytes(16)


class QueueEntry(NamedTuple):
    """One message in one queue."""

    seq: int
    """Position in the queue; increases by one per message."""
    id: bytes
    """The 16-byte ID used by the message store."""
    size: int
    """Message size in bytes."""
    expiry: int = 0
    """Milliseconds since the epoch; 0 for never."""
    persistent: bool = True
    """If false, the entry is dropped on restart."""
    body: bytes | None = None
    """The message if it is embedded, or None if it is in the message store."""
    deliveries: int = 0
    """Number of deliveries to consumers so far."""


class MarkCopy(NamedTuple):
    """A mark in the journal of another priority level than its own; see `shared_marks`."""

    generation: int
    name: bytes
    value: int


def embeds(size: int, queues: int) -> bool:
    """Return whether a message of this size, routed to this many queues, is embedded in the queue index."""
    return queues == 1 and size < EMBED_BELOW


def encode_heads(
    codec: Codec,
    first: int,
    ids: Sequence[bytes],
    sizes: Sequence[int],
    expiries: Sequence[int] | None,
    bodies: Sequence[bytes | None] | None,
    *,
    persistent: bool,
) -> list[bytes]:
    """Encode publish records for consecutive sequence numbers, without their trailing embedded messages."""
    embedded: Sequence[bytes] = [body or b"" for body in bodies] if bodies else [b""] * len(ids)
    lengths = [PUBLISH_HEAD.size + len(body) for body in embedded]
    columns = lengths, count(first), ids, _flags(bodies, persistent), sizes, expiries or repeat(0)
    tails = list(map(_PUBLISH_SUMMED.pack, repeat(VERSION), repeat(PUBLISH), *columns))
    sums = map(extend, map(extend, repeat(codec.start), tails), embedded)
    return list(map(_PUBLISH_RECORD.pack, repeat(codec.marker), sums, tails))


def _flags(bodies: Sequence[bytes | None] | None, persistent: bool) -> Iterable[int]:
    kept = PERSISTENT * persistent
    if not bodies:
        return repeat(kept)
    if None not in bodies:
        return repeat(kept | EMBEDDED)
    return [kept | EMBEDDED * (body is not None) for body in bodies]


def interleave_bodies(heads: list[bytes], bodies: Sequence[bytes | None] | None) -> list[bytes]:
    """Interleave record heads with their embedded messages, in write order."""
    if not bodies:
        return heads
    buffers: list[bytes] = [b""] * (2 * len(heads))
    buffers[::2] = heads
    buffers[1::2] = [body or b"" for body in bodies]
    return buffers


def decode_publish(seq: int, id: bytes, payload: bytes) -> QueueEntry:
    """Decode the body of a publish record."""
    flags, size, expiry = PUBLISH_HEAD.unpack_from(payload)
    body = payload[PUBLISH_HEAD.size :] if flags & EMBEDDED else None
    return QueueEntry(seq, id, size, expiry, bool(flags & PERSISTENT), body)


def encode_deliver(codec: Codec, seqs: range, deliveries: int) -> bytes:
    """Encode a deliver record. It holds an absolute count, so replay is idempotent."""
    payload = _DELIVER.pack(len(seqs), deliveries)
    return codec.head(_NO_ID, (payload,), len(payload), seqs.start, DELIVER) + payload


def decode_deliver(first: int, payload: bytes) -> tuple[range, int]:
    """Decode the body of a deliver record into sequence numbers and a delivery count."""
    count, deliveries = _DELIVER.unpack(payload)
    return range(first, first + count), deliveries


def encode_acknowledge(codec: Codec, seqs: range) -> bytes:
    """Encode an acknowledge record."""
    payload = _ACKNOWLEDGE.pack(len(seqs))
    return codec.head(_NO_ID, (payload,), len(payload), seqs.start, ACKNOWLEDGE) + payload


def decode_acknowledge(first: int, payload: bytes) -> range:
    """Decode the body of an acknowledge record."""
    (count,) = _ACKNOWLEDGE.unpack(payload)
    return range(first, first + count)


def encode_mark(codec: Codec, name: bytes, value: int) -> bytes:
    """Encode a mark record."""
    return codec.head(_NO_ID, (name,), len(name), value, MARK) + name


def encode_copy(codec: Codec, copy: MarkCopy) -> bytes:
    """Encode a copy record."""
    return codec.head(copy.generation.to_bytes(len(_NO_ID)), (copy.name,), len(copy.name), copy.value, COPY) + copy.name


def encode_empty(codec: Codec, kind: int, stamp: int = 0) -> bytes:
    """Encode a record without a body."""
    return codec.head(_NO_ID, (), 0, stamp, kind)


def encode_horizon(codec: Codec, next_seq: int, segment_bytes: int = 0) -> bytes:
    """Encode a horizon record, which preserves `next_seq` even after all entries have been deleted."""
    return codec.head(segment_bytes.to_bytes(len(_NO_ID)), (), 0, next_seq, HORIZON)


def ranges(seqs: Iterable[int]) -> Iterator[range]:
    """Group ascending numbers into contiguous ranges."""
    start = stop = None
    for seq in seqs:
        if start is None or seq != stop:
            if start is not None and stop is not None:
                yield range(start, stop)
            start = seq
        stop = seq + 1
    if start is not None and stop is not None:
        yield range(start, stop)
