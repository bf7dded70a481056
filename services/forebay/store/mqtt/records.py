"""Defines the records in `amq.mqtt.sessions`, the durable key-value table for MQTT session state.

During a rolling upgrade, a pod of the last release may read these records. docs/contributing/formats.md says how their
format may change.

Each item below gives a key prefix, the rest of the key in parentheses, and then the value. A position is a sequence
number in `amq.mqtt.messages`, the queue that stores the MQTT messages.

- `session/` (JSON array of virtual host, user, device and client ID). A JSON array of the session ID, the expiry
  interval and the time of expiry.
- `progress/` (session ID). A JSON array of the position at which the unsent messages begin, the last packet ID, the
  unacknowledged messages and the unsent retained messages.
- `filter/` (session ID and topic filter). A JSON array of the position at which the subscription began, and its
  options.
- `grants/` (session ID and topic filter). A JSON array of the parts of the filter that the client is permitted to read,
  each with the positions between which that applies.
- `receipt/` (session ID and packet ID). A binary header for a received QoS 2 message. The protobuf `Message` follows,
  until it has been stored or refused.
- `will/` (random ID). A binary header, then the will as a protobuf `Message`.
- `interrupted/will/` (ID of a will). The position at which the client's connection was interrupted.
- `keep-alive/will/` (ID of a will). The client's keep-alive interval.
- `presence/` (connection ID). The last presence message about the connection, as a JSON object.
- `host/` (login name). The login's default virtual host, as text.
- `feeds/` (range of positions). A compressed list of the topic filters that each undelivered message matches.
- `loaded/` (positions, message IDs and serial number of an import request). An 8-byte hash of each item that was
  imported from another broker.
- `loading/` (hash of an unfinished import request). The request's publisher name, its first sequence number and the
  indexes of its refused items, separated by spaces.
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
    """The session's ID, which begins the keys of its other records."""
    expiry: int
    """The session expiry interval: seconds for which the session is kept after its client disconnects."""
    ends_ms: int = 0
    """Unix time in milliseconds at which the session expires, or 0 while its client is connected."""


SESSION = RecordKind[ClientKey, StoredSession](
    "session/", Codec(json.dumps, lambda key: ClientKey(*json.loads(key))), json_fields(StoredSession)
)


class Progress(NamedTuple):
    """The stored record of how far an MQTT session's messages have been delivered.

    `cursor` is a position in the message log. The messages from there on that match the session's subscriptions have
    not been sent yet.
    """

    cursor: int = 0
    last_id: int = 0
    in_flight: Sequence[tuple[int, int, int, bool, tuple[int, ...]]] = ()
    """The unacknowledged deliveries.

    Each has the packet identifier, log position (-1 after PUBREC), QoS, retain flag and subscription identifiers.
    """
    snapshots: Sequence[tuple[str, int, int]] = ()
    """The retained messages that the session's subscriptions have yet to receive.

    Each item has a topic filter, and the first and last message log position of its unsent retained messages.
    """


def _decode_progress(value: bytes) -> Progress:
    cursor, last_id, in_flight, snapshots, *_ = json.loads(value)
    return Progress(cursor, last_id, [item[:5] for item in in_flight], [item[:3] for item in snapshots])


PROGRESS = RecordKind("progress/", NAME, Codec(dump_json, _decode_progress))
"""Records of each session's delivery progress, by session ID."""
DEFAULT_HOST = RecordKind("host/", NAME, TEXT)
"""Records of each user's default virtual host, by login name. It applies to clients that specify none.

The host `/` needs no record, because a user without a record gets that host if it has access to it.
"""
PRESENCE = RecordKind[str, dict[str, Any]]("presence/", NAME, Codec(dump_json, json.loads))
"""Stored records of each connection's last presence (connect or disconnect) message, by connection ID.

A record is deleted once the disconnect message has been published.
"""


# Subscriptions
class StoredSubscription(NamedTuple):
    """A subscription of a persistent session."""

    since: int
    """The position in the MQTT message log from which this subscription receives messages."""
    options: Options


class Grant(NamedTuple):
    """A client's permission to receive some of the topics that one of its subscriptions matches.

    `scope` describes these topics. The permission covers the messages between the message log positions `since` and
    `until`.
    """

    scope: Scope
    since: int
    until: int | None = None
    """The position in the MQTT message log at which the client lost this permission.

    It is None while the client still has it.
    """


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
    Codec(lambda sub: dump_json([sub.since, *sub.options]), _decode_subscription),
)
"""Records of the subscriptions of persistent sessions, by session ID and filter."""
GRANTS = RecordKind("grants/", SUBSCRIPTION.key, Codec(dump_json, _decode_grants))
"""Records of which topics of a subscription its client may read, by session ID and topic filter.

After a restart, pending messages are restored from these records, so the result does not depend on the permissions at
that moment. A subscription has no record if its client has always been allowed all of its topics.
"""


# Received messages of QoS 2
class StoredReceipt(NamedTuple):
    """The stored state of a received QoS 2 message, between PUBLISH and PUBREL."""

    run: bytes
    number: int
    checksum: int
    is_refused: bool
    content: bytes
    """The serialized QoS 2 message. It is kept only until the queues have stored or refused the message."""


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
"""Records of received QoS 2 messages that await PUBREL, by session ID and packet identifier."""


# Wills
class StoredWill(NamedTuple):
    """The stored will message of one MQTT connection, with its delay and the time at which it is due."""

    delay: int
    """The will delay in seconds."""
    due_ms: int
    """Unix time in milliseconds at which the will is due to be published.

    It is 0 while the client is connected, and while it is expected to reconnect after an interrupted connection.
    """
    content: bytes

    @property
    def message(self) -> pb.Message:
        """The will message, parsed from the stored bytes."""
        return pb.Message.FromString(self.content)


_WILL_HEADER = Struct(">IQ")


def _decode_will(value: bytes) -> StoredWill:
    return StoredWill._make((*_WILL_HEADER.unpack_from(value), value[_WILL_HEADER.size :]))


WILL = RecordKind("will/", NAME, Codec(lambda will: _WILL_HEADER.pack(*will[:-1]) + will.content, _decode_will))
"""Stored records of the connections' will messages. Each is keyed by a random ID."""
WILL_INTERRUPTED = RecordKind("interrupted/will/", NAME, NUMBER)
"""Records of when the connection of a client with a retained will message was interrupted, by will ID.

The value is a position in the MQTT message log. Messages at or after that position count as newer than the will.
"""
WILL_KEEP_ALIVE = RecordKind("keep-alive/will/", NAME, NUMBER)
"""Records of the keep-alive interval of clients that have a will message, by will ID.

A record is stored only if the interval is so long that the client may miss the default time for reconnecting after a
restart. The will is then delayed for longer.
"""


# Feeds
Row = tuple[int, str, int, int]
"""One row of a `FeedRecord`, which says that a stored MQTT message is pending for a topic filter.

Its fields are the message's log position, a label for the filter, the message's size, and its expiry, QoS and retain
flag packed by `pack_details`. In a row whose last two fields are 0, the label instead names the message's sender, for
MQTT's No Local option.
"""
_ROW = Struct(">QIIQ")
"""Binary layout of a `Row`, with the index of its label in place of the label."""


class FeedRecord(NamedTuple):
    """A saved list of undelivered MQTT messages, with the topic filters that each one is pending for.

    One record covers a range of positions in the message log.
    """

    labels: list[str]
    packed_rows: bytes

    @classmethod
    def of(cls, rows: Iterable[Row]) -> FeedRecord:
        """Pack rows into one record. Each row says that a stored message is pending for a topic filter."""
        numbers: dict[str, int] = {}
        packed = [
            _ROW.pack(position, numbers.setdefault(label, len(numbers)), size, details)
            for position, label, size, details in rows
        ]
        return cls(list(numbers), b"".join(packed))

    @property
    def row_count(self) -> int:
        """The number of rows in this record. A row pairs a stored message with a topic filter or its sender."""
        return len(self.packed_rows) // _ROW.size

    def rows(self) -> Iterator[tuple[int, int, int, int]]:
        """Return the record's rows in log order, as (log position, label index, message size, details).

        The label index selects an entry of `labels`, which names a topic filter or the message's sender. `details` is
        the message's expiry, QoS and retain flag, packed into one integer by `pack_details`. See `Row`.
        """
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
"""Stored records of which topic filters each undelivered MQTT message matches.

The key is the range of message log positions that the record covers.
"""


# State that was loaded from another broker
class LoadedRequest(NamedTuple):
    """Identifies a finished request to load MQTT state from another broker."""

    start: int
    end: int
    """The message log position after the messages that this import request stored. They begin at `start`."""
    first_id: int
    last_id: int
    """The highest ID among the messages in this import request; 0 if the request imported sessions."""
    serial: int


class PendingLoad(NamedTuple):
    """An unfinished request to load MQTT state from another broker."""

    publisher: str
    first_number: int
    refused: Sequence[int]
    """The indexes of the items in this import request that were refused."""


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
"""Records of the finished requests to import MQTT state from another broker.

Each has a hash of every imported item, so that the item is not imported again.
"""
LOADING = RecordKind[int, PendingLoad]("loading/", Codec(str, int), Codec(_encode_pending, _decode_pending))
"""Records of the unfinished requests to import MQTT state from another broker, by request hash."""
