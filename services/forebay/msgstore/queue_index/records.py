"""The record formats of a queue index, which are the same in journals and segment files.

Each record has the header that `msgstore.record` defines, which includes a number (the stamp) and an ID field. For the
first three kinds, the stamp is the message's sequence number, or the first of a range. Their bodies are as follows,
with sizes in bytes:

    publish      flags 1 | zero 3 | message size 4 | expiry 8 | the message, if it is stored in the index
    deliver      range length 4 | delivery count 4
    acknowledge  range length 4

The other kinds occur only in journals, and have no body unless noted:

    mark         Sets one of the queue's named counters. The body is the name, and the stamp is the value.
    horizon      The stamp is the first unused sequence number. The ID is the total size of the segment files, or 0
                 if that is unknown.
    copy         Like a mark record, but for a counter that another priority level owns. The ID is the generation.
    generation   The stamp is the generation (version number) of the counters that all priority levels share.
    boundary     States that the counter updates for all earlier messages have been written.
    logged       The stamp numbers the last set of changes in the write-ahead log that the index files include.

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
"""Messages smaller than this many bytes are stored inside the queue index, if only one queue receives them.

Temporary queues and the queue of delayed messages store them there even if several queues receive them. In all other
cases, messages go to the shared message store.
"""

PUBLISH_HEAD = Struct(">BxxxIQ")
"""The fixed part of a publish record's body: flags, size and expiry."""
_PUBLISH_SUMMED = Struct(">BBxxIQ16sBxxxIQ")
"""Binary layout of the fixed-size fields that follow the checksum in a message's index record.

The checksum covers them. They are followed by the message body, if that is stored in the index.
"""
_PUBLISH_RECORD = Struct(f">8sI{_PUBLISH_SUMMED.size}s")
"""Binary layout of a message's index record, without the message body.

It has the marker that starts each record, the checksum, and the fields packed by `_PUBLISH_SUMMED`.
"""
_DELIVER = Struct(">II")
_ACKNOWLEDGE = Struct(">I")
PERSISTENT = 1
EMBEDDED = 2
"""Flag in a message's index record: the body is in that record, not in the shared message store."""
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
    """Expiry time in milliseconds since the epoch, or 0 for never."""
    persistent: bool = True
    """Whether the entry survives a restart."""
    body: bytes | None = None
    """The message body if it is stored in the queue index itself, or None if it is in the message store."""
    deliveries: int = 0
    """Number of deliveries to consumers so far."""


class MarkCopy(NamedTuple):
    """A copy of a queue's named counter (mark) in the journal of a priority level above 0; see `shared_marks`."""

    generation: int
    name: bytes
    value: int


def embeds(size: int, queues: int) -> bool:
    """Return whether a message's body is stored in the queue index instead of the shared message store.

    That is so for a small message that is routed to only one queue.
    """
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
    sums = map(extend, map(extend, repeat(codec.start), tails), embedded, strict=False)
    return list(map(_PUBLISH_RECORD.pack, repeat(codec.marker), sums, tails))


def _flags(bodies: Sequence[bytes | None] | None, persistent: bool) -> Iterable[int]:
    kept = PERSISTENT * persistent
    if not bodies:
        return repeat(kept)
    if None not in bodies:
        return repeat(kept | EMBEDDED)
    return [kept | EMBEDDED * (body is not None) for body in bodies]


def interleave_bodies(heads: list[bytes], bodies: Sequence[bytes | None] | None) -> list[bytes]:
    """Return the buffers to write for a batch of messages: each record header, followed by its body.

    Only the bodies that are stored in the queue index are included.
    """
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
    """Decode an index record that sets the delivery count of consecutive messages.

    Return their sequence numbers, which start at `first`, and the count.
    """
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
    """Encode a record that sets a named counter (mark)."""
    return codec.head(_NO_ID, (name,), len(name), value, MARK) + name


def encode_copy(codec: Codec, copy: MarkCopy) -> bytes:
    """Encode a journal record that holds a copy of one of a queue's named counters.

    The counters belong to priority level 0. Other levels write such copies so that level 0 need not be synced too.
    """
    return codec.head(copy.generation.to_bytes(len(_NO_ID)), (copy.name,), len(copy.name), copy.value, COPY) + copy.name


def encode_empty(codec: Codec, kind: int, stamp: int = 0) -> bytes:
    """Encode a record without a body."""
    return codec.head(_NO_ID, (), 0, stamp, kind)


def encode_horizon(codec: Codec, next_seq: int, segment_bytes: int = 0) -> bytes:
    """Encode a journal record that stores the queue's next sequence number (a horizon record).

    It preserves that number even after all messages have been deleted.
    """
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
