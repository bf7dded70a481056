"""Defines every record of the table `amq.mqtt.sessions`.

A pod of an older release reads these records after a failover. docs/contributing/formats.md says how they may change.

Each prefix, with the rest of the key in parentheses, and the value:

- `session/` (JSON array of virtual host, user, device and client ID). JSON array: the session ID, the expiry interval
  and the time of expiry.
- `progress/` (session ID). JSON array: the cursor, the last packet ID, the messages in flight and the unsent retained
  messages.
- `filter/` (session ID and filter). JSON array: the first position and the options.
- `grants/` (session ID and filter). JSON array of the parts of the filter that the client may read, each with its
  positions.
- `receipt/` (session ID and packet ID). A binary header, then the protobuf `Message` of QoS 2 until its outcome is
  known.
- `will/` (random ID). A binary header, then the protobuf `Message`.
- `interrupted/will/`, `keep-alive/will/` (ID of a will). Number: a position in `amq.mqtt.messages`, or the client's
  keep-alive.
- `presence/` (connection ID). JSON object: the last presence message.
- `host/` (login name). Text: the login's default virtual host.
- `feeds/` (range of positions). Compressed labels and rows: the feeds in which each message waits.
- `loaded/` (positions, message IDs and serial number of a request). Digests of items from another broker, of 8 bytes
  each.
- `loading/` (digest of an unfinished request). Words: the request's publisher, its first number and the refused items.
"""

import json
import zlib
from array import array
from collections.abc import Iterable, Iterator, Sequence
from struct import Struct
from typing import Any, NamedTuple

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.access.scope import Scope
from forebay.store.broker.record_kind import NAME, NUMBER, TEXT, Codec, RecordKind, dump_json, json_fields
from forebay.store.mqtt.wire.messages import ClientKey
from forebay.store.mqtt.wire.packets import Options, shared_options


# Sessions
class StoredSession(NamedTuple):
    """A persistent session."""

    id: str
    """Begins the keys of its other records."""
    expiry: int
    """Seconds for which it outlasts a connection."""
    ends_ms: int = 0
    """The Unix time at which it expires, or 0 while its client is connected."""


SESSION = RecordKind[ClientKey, StoredSession](
    "session/", Codec(json.dumps, lambda key: ClientKey(*json.loads(key))), json_fields(StoredSession)
)


class Progress(NamedTuple):
    """The stored form of an outbox. Its unsent messages are those from `cursor` on that its subscriptions match."""

    cursor: int = 0
    last_id: int = 0
    in_flight: Sequence[tuple[int, int, int, bool, tuple[int, ...]]] = ()
    """The packet identifier, the position or -1 after PUBREC, and the rest of the `Delivery`."""
    snapshots: Sequence[tuple[str, int, int]] = ()
    """Each filter with the first and last position of its unsent retained messages."""


def _decode_progress(value: bytes) -> Progress:
    cursor, last_id, in_flight, snapshots, *_ = json.loads(value)
    return Progress(cursor, last_id, [each[:5] for each in in_flight], [each[:3] for each in snapshots])


PROGRESS = RecordKind("progress/", NAME, Codec(dump_json, _decode_progress))
"""By the ID of the session."""
DEFAULT_HOST = RecordKind("host/", NAME, TEXT)
"""By login name: the virtual host of its clients that name none. `/` needs no record, because it takes precedence."""
PRESENCE = RecordKind[str, dict[str, Any]]("presence/", NAME, Codec(dump_json, json.loads))
"""By the ID of a connection: the last message about it, until its end is published."""


# Subscriptions
class StoredSubscription(NamedTuple):
    """A subscription of a persistent session."""

    since: int
    """The first position of the message log to which it applies."""
    options: Options


class Grant(NamedTuple):
    """A part of a filter that its client may read, between two positions of the message log."""

    scope: Scope
    since: int
    until: int | None = None
    """None while the permission lasts."""


def _split_session_key(key: str) -> tuple[str, str]:
    session_id, _, rest = key.partition("/")
    return session_id, rest


def _decode_subscription(value: bytes) -> StoredSubscription:
    since, *options = json.loads(value)
    return StoredSubscription(since, shared_options(*options[: len(Options._fields)]))


def _decode_grants(value: bytes) -> tuple[Grant, ...]:
    return tuple(
        Grant(Scope(pattern, tuple(denied), tuple(expression)), since, until)
        for (pattern, denied, expression, *_), since, until, *_ in json.loads(value)
    )


SUBSCRIPTION = RecordKind(
    "filter/",
    Codec("/".join, _split_session_key),
    Codec(lambda each: dump_json([each.since, *each.options]), _decode_subscription),
)
"""By the ID of the session and the filter."""
GRANTS = RecordKind("grants/", SUBSCRIPTION.key, Codec(dump_json, _decode_grants))
"""By the same keys, so that a recovery does not depend on the permissions of its moment.

There is no record if the client has always been allowed the whole filter.
"""


# Received messages of QoS 2
class StoredReceipt(NamedTuple):
    """A packet identifier between PUBLISH and PUBREL."""

    run: bytes
    number: int
    checksum: int
    is_refused: bool
    content: bytes
    """The serialized message, until its outcome is known."""


_RECEIPT_HEADER = Struct(">8sQI?")


def _decode_receipt_key(key: str) -> tuple[str, int]:
    session_id, packet_id = _split_session_key(key)
    return session_id, int(packet_id)


def _decode_receipt(value: bytes) -> StoredReceipt:
    return StoredReceipt._make((*_RECEIPT_HEADER.unpack_from(value), value[_RECEIPT_HEADER.size :]))


RECEIPT = RecordKind(
    "receipt/",
    Codec(lambda key: f"{key[0]}/{key[1]}", _decode_receipt_key),
    Codec(lambda receipt: _RECEIPT_HEADER.pack(*receipt[:-1]) + receipt.content, _decode_receipt),
)
"""By the ID of the session and the packet identifier."""


# Wills
class StoredWill(NamedTuple):
    """The will of a connection."""

    delay: int
    """In seconds."""
    due_ms: int
    """The Unix time at which it is published, or 0 while its client is connected."""
    content: bytes

    @property
    def message(self) -> pb.Message:
        """The parsed content."""
        return pb.Message.FromString(self.content)


_WILL_HEADER = Struct(">IQ")


def _decode_will(value: bytes) -> StoredWill:
    return StoredWill._make((*_WILL_HEADER.unpack_from(value), value[_WILL_HEADER.size :]))


WILL = RecordKind("will/", NAME, Codec(lambda will: _WILL_HEADER.pack(*will[:-1]) + will.content, _decode_will))
"""By a random ID."""
WILL_INTERRUPTED = RecordKind("interrupted/will/", NAME, NUMBER)
"""By the ID of a will: the position of the log from which messages are newer."""
WILL_KEEP_ALIVE = RecordKind("keep-alive/will/", NAME, NUMBER)
"""By the ID of a will: the keep-alive of a client that may sleep for longer than the default grace period."""


# Feeds
Row = tuple[int, str, int, int]
"""The position, a label, the size, and the details as in a `Feed`. The row of a sender has no size and no details."""
_ROW = Struct(">QIIQ")
"""A `Row` with the number of its label."""


class FeedRecord(NamedTuple):
    """Lists the feeds in which some messages of the log wait."""

    labels: list[str]
    packed_rows: bytes

    @classmethod
    def of(cls, rows: Iterable[Row]) -> "FeedRecord":
        """Return the record with these rows."""
        numbers: dict[str, int] = {}
        packed = [
            _ROW.pack(position, numbers.setdefault(label, len(numbers)), size, details)
            for position, label, size, details in rows
        ]
        return cls(list(numbers), b"".join(packed))

    @property
    def row_count(self) -> int:
        """The number of rows."""
        return len(self.packed_rows) // _ROW.size

    def rows(self) -> Iterator[tuple[int, int, int, int]]:
        """Return the rows by position, each with the number of its label."""
        return _ROW.iter_unpack(self.packed_rows)


def _encode_feeds(record: FeedRecord) -> bytes:
    return zlib.compress(dump_json(record.labels) + b"\n" + record.packed_rows, 1)


def _decode_feeds(value: bytes) -> FeedRecord:
    labels, _, rows = zlib.decompress(value).partition(b"\n")
    return FeedRecord(json.loads(labels), rows)


FEEDS = RecordKind[range, FeedRecord](
    "feeds/",
    Codec(lambda span: f"{span.start}-{span.stop}", lambda key: range(*map(int, key.split("-")))),
    Codec(_encode_feeds, _decode_feeds),
)
"""By the positions that the record covers."""


# State that was loaded from another broker
class LoadedRequest(NamedTuple):
    """Identifies a finished request."""

    start: int
    end: int
    """With `start`, the positions of the log that the request has filled."""
    first_id: int
    last_id: int
    """With `first_id`, the lowest and highest ID of its messages; 0 for sessions."""
    serial: int


class PendingLoad(NamedTuple):
    """An unfinished request."""

    publisher: str
    first_number: int
    refused: Sequence[int]
    """The indexes of the refused items."""


def _encode_pending(load: PendingLoad) -> bytes:
    return " ".join(map(str, (load.publisher, load.first_number, *load.refused))).encode()


def _decode_pending(value: bytes) -> PendingLoad:
    publisher, first_number, *refused = value.decode().split()
    return PendingLoad(publisher, int(first_number), list(map(int, refused)))


LOADED = RecordKind[LoadedRequest, Iterable[int]](
    "loaded/",
    Codec(lambda key: "/".join(map(str, key)), lambda key: LoadedRequest(*map(int, key.split("/")))),
    Codec(lambda digests: array("Q", digests).tobytes(), lambda value: memoryview(value).cast("Q")),
)
"""The digests of the request's items."""
LOADING = RecordKind[int, PendingLoad]("loading/", Codec(str, int), Codec(_encode_pending, _decode_pending))
"""By the digest of the request."""
