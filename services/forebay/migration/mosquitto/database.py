"""Parses mosquitto.db, the file in which Mosquitto saves its retained messages and persistent sessions. No I/O."""

import struct
from dataclasses import dataclass, field, replace
from struct import Struct
from typing import Literal, NamedTuple

from forebay.store.mqtt.wire.errors import MqttError
from forebay.store.mqtt.wire.fields import P, Reader, read_varint

MAGIC = b"\x00\xb5\x00mosquitto db"
VERSION = 6
HEADER = Struct(f">{len(MAGIC)}s4xI")

# The fixed part of each record. Message IDs and times are in the byte order of the machine that wrote them.
_RECORD = Struct(">II")
_SETTINGS = Struct(">8s?B")
_MESSAGE = Struct(">8s8sI2xHHH2xB?")
_QUEUED = Struct(">8sHHBBBB")
_RETAINED = Struct(">8s")
_SUBSCRIPTION = Struct(">IHHBB2x")
_CLIENT = Struct(">8sI2xH2xH")
_CLIENT_PADDING = (0, 4)
"""The possible sizes in bytes of the padding in a client record, which depends on the processor."""
_MAX_TIME = 1 << 40
_AWAITS_ANSWER = (3, 5)
"""Mosquitto's state codes for a message that was sent with QoS 1 or 2, and has not been acknowledged."""
_AWAITS_COMPLETION = (6, 9)
"""Mosquitto's state codes for a QoS 2 message that the subscriber has answered with PUBREC."""
_LAST_STATE = 11
_RESTORE = "Copy it again, in binary mode and after Mosquitto has stopped, or use a backup."


class DatabaseError(Exception):
    """A mosquitto.db file cannot be used.

    The error text has no subject, because it is meant to be shown after the file's name.
    """

    def __init__(self, problem: str, remedy: str = _RESTORE) -> None:
        super().__init__(problem)
        self.remedy = remedy


class Message(NamedTuple):
    """A message in mosquitto.db. The file stores it once, however many sessions or retained topics refer to it."""

    id: int
    """The message's ID in the file. Later messages have higher IDs."""
    topic: str
    payload: memoryview
    qos: int
    retain: bool
    expires: int
    """The time at which the message expires, in Unix seconds, or 0 for never."""
    client_id: str
    username: str
    properties: bytes
    """The MQTT properties, encoded as in a PUBLISH packet but without their length."""


class Queued(NamedTuple):
    """A message that is queued for delivery to one MQTT session, with the QoS and other options of that delivery."""

    message: Message
    qos: int
    retain: bool
    identifiers: tuple[int, ...]
    packet_id: int
    """The packet identifier under which the message was sent, or 0 if it has not been sent."""


class Subscription(NamedTuple):
    """A session's subscription."""

    filter: str
    qos: int
    no_local: bool
    retain_as_published: bool
    identifier: int


@dataclass(slots=True, eq=False)
class Session:
    """A client's persistent MQTT session in mosquitto.db, with its subscriptions and queued messages."""

    client_id: str
    username: str = ""
    expiry: int = 0
    """Seconds for which the session outlasts its connection."""
    ends: int = 0
    """The time at which the session expires, in Unix seconds, or 0 if Mosquitto has not set one."""
    subscriptions: dict[str, Subscription] = field(default_factory=dict)
    queued: dict[int, Queued] = field(default_factory=dict)
    """The messages that the session is to receive, by message ID."""
    uncompleted: list[int] = field(default_factory=list)
    """The packet identifiers of QoS 2 messages that the client has received but not completed.

    Only PUBREL and PUBCOMP remain to be exchanged.
    """
    unreleased: dict[int, Message] = field(default_factory=dict)
    """The QoS 2 messages that the client has published but not yet released with PUBREL, by packet identifier.

    Mosquitto has not forwarded them to subscribers yet.
    """


@dataclass
class Database:
    """The parsed content of a mosquitto.db file."""

    is_final: bool = False
    """Whether Mosquitto wrote the file at shutdown, rather than as a periodic snapshot."""
    retained: list[Message] = field(default_factory=list)
    sessions: list[Session] = field(default_factory=list)
    doubtful: int = 0
    """Number of sessions for which the file does not show reliably whether the client had a user name.

    Each of them appears twice in `sessions`: once with the user name, and once without it.
    """
    unused: int = 0
    """Number of messages in the file that belong to no session and no retained topic."""


def parse_database(data: bytes) -> Database:
    """Parse the bytes of a mosquitto.db file. Raises `DatabaseError`."""
    _check_header(data)
    parser = _Parser()
    view = memoryview(data)
    at = HEADER.size
    while at < len(data) or at == HEADER.size:
        start = at + _RECORD.size
        kind, size = _RECORD.unpack_from(data, at) if start <= len(data) else (0, 0)
        if start + size > len(data):
            raise DatabaseError(f"is cut off or damaged: the record at byte {at:,} extends beyond its end")
        try:
            parser.add(kind, view[start : start + size])
        except (_RecordError, struct.error, UnicodeDecodeError, MqttError) as error:
            causes = {struct.error: "is too short", UnicodeDecodeError: "has a name that is not UTF-8"}
            cause = error if isinstance(error, _RecordError) else causes.get(type(error), "has invalid properties")
            raise DatabaseError(f"is damaged: the record at byte {at:,} {cause}") from None
        at = start + size
    return parser.finish()


def _check_header(data: bytes) -> None:
    if not data:
        raise DatabaseError("is empty")
    if not data.startswith(MAGIC) or len(data) < HEADER.size:
        remedy = (
            "Specify mosquitto.db, unpacked, from the persistence_location; mosquitto.conf is for `forebay import`."
        )
        raise DatabaseError("is not a persistence file of Mosquitto", remedy)
    _, version = HEADER.unpack_from(data)
    if version < VERSION:
        remedy = "Upgrade to Mosquitto 2, and let the clients connect to it once."
        raise DatabaseError(f"has the format version {version}, which lacks the user names of sessions", remedy)
    if version > VERSION:
        raise DatabaseError(f"has the unknown format version {version}", f"Use a file of version {VERSION}.")


class _RecordError(Exception):
    """A record in mosquitto.db is invalid. The error text is meant to be shown after the words "the record"."""


class _Parser:
    """Parses the records of mosquitto.db in file order, in which messages precede the records that refer to them."""

    def __init__(self) -> None:
        self._database = Database()
        self._messages: dict[int, Message] = {}
        self._sessions: dict[str, Session] = {}
        self._stale_name: bytes | None = None
        self._doubtful: list[Session] = []
        self._used: set[int] = set()
        self._has_settings = False
        self._byte_order: Literal["little", "big"] = "little"
        self._readers = {
            1: self._settings,
            2: self._message,
            3: self._queued,
            4: self._retained,
            5: self._subscription,
            6: self._client,
        }

    def add(self, kind: int, record: memoryview) -> None:
        if kind not in self._readers or self._has_settings == (kind == 1):
            raise _RecordError(f"has the unexpected type {kind}")
        self._readers[kind](record)

    def finish(self) -> Database:
        self._database.unused = len(self._messages) - len(self._used)
        self._database.sessions = [*self._sessions.values(), *(replace(one, username="") for one in self._doubtful)]
        self._database.doubtful = len(self._doubtful)
        self._database.retained.sort(key=lambda message: message.id)
        return self._database

    def _settings(self, record: memoryview) -> None:
        last_id, self._database.is_final, id_size = _SETTINGS.unpack_from(record)
        _check("ID size", id_size, 8, 8)
        self._has_settings = True
        if any(last_id) and not any(last_id[:3]):
            self._byte_order = "big"

    def _message(self, record: memoryview) -> None:
        number, expires, size, id_size, name_size, topic_size, qos, retain = _MESSAGE.unpack_from(record)
        client_id, username, topic, payload, rest = _split(record, _MESSAGE.size, id_size, name_size, topic_size, size)
        number = int.from_bytes(number, self._byte_order)
        if number in self._messages:
            raise _RecordError(f"repeats the message {number}")
        length, start = read_varint(bytes(rest[:4]), 0) if rest else (0, 0)
        if start + length != len(rest):
            raise _RecordError("has invalid properties")
        self._messages[number] = Message(
            id=number,
            topic=str(topic, "utf-8"),
            payload=payload,
            qos=_check("QoS", qos, 0, 2),
            retain=retain,
            expires=self._time(expires),
            client_id=str(client_id, "utf-8"),
            username=str(username, "utf-8"),
            properties=bytes(rest[start:]),
        )

    def _retained(self, record: memoryview) -> None:
        _check("size", len(record), _RETAINED.size, _RETAINED.size)
        self._database.retained.append(self._use(*_RETAINED.unpack(record)))

    def _client(self, record: memoryview) -> None:
        ends, expiry, id_size, name_size = _CLIENT.unpack_from(record)
        start = len(record) - id_size - name_size
        if start - _CLIENT.size not in _CLIENT_PADDING:
            raise _RecordError("has lengths that do not add up")
        client_id, username, _ = _split(record, start, id_size, name_size)
        session = self._session(client_id)
        self._set_username(session, bytes(username))
        session.expiry = expiry
        session.ends = self._time(ends)

    def _set_username(self, session: Session, stored: bytes) -> None:
        """Set a session's user name from the bytes in mosquitto.db, working around a bug in Mosquitto.

        Version 2.0.11 and similar versions save an anonymous client with the user name of the previous client. They
        also swap the two bytes of the name's length for each such client.

        The first anonymous client thus has a length that is too large, and its name is followed by unrelated memory.
        This is detected, and the client stays anonymous. For the second one, the length is swapped back, so it looks
        like a real client of that user. Its session is recorded as ambiguous.
        """
        name, terminator, _ = stored.partition(b"\0")
        if terminator and not len(stored) % 256:
            self._stale_name = name
            return
        session.username = stored.decode()
        if stored == self._stale_name:
            self._doubtful.append(session)
        self._stale_name = None

    def _subscription(self, record: memoryview) -> None:
        identifier, id_size, filter_size, qos, options = _SUBSCRIPTION.unpack_from(record)
        client_id, text, rest = _split(record, _SUBSCRIPTION.size, id_size, filter_size)
        if rest:
            raise _RecordError("has lengths that do not add up")
        name = str(text, "utf-8")
        subscription = Subscription(name, _check("QoS", qos, 0, 2), bool(options & 4), bool(options & 8), identifier)
        self._session(client_id).subscriptions[name] = subscription

    def _queued(self, record: memoryview) -> None:
        number, packet_id, id_size, qos, state, flags, is_outgoing = _QUEUED.unpack_from(record)
        client_id, rest = _split(record, _QUEUED.size, id_size)
        _check("QoS", qos, 0, 2)
        _check("state", state, 0, _LAST_STATE)
        session = self._session(client_id)
        message = self._use(number)
        if not _check("direction", is_outgoing, 0, 1):
            session.unreleased[_check("packet identifier", packet_id, 1, 0xFFFF)] = message
        elif state in _AWAITS_COMPLETION:
            session.uncompleted.append(_check("packet identifier", packet_id, 1, 0xFFFF))
        else:
            properties = Reader(bytes(rest)).properties([P.SUBSCRIPTION_ID]) if rest else {}
            identifiers = (properties[P.SUBSCRIPTION_ID],) if P.SUBSCRIPTION_ID in properties else ()
            was_sent = qos and (state in _AWAITS_ANSWER or flags & 0x0F)
            queued = Queued(message, qos, flags > 0x0F, identifiers, packet_id if was_sent else 0)
            earlier = session.queued.get(message.id)
            session.queued[message.id] = _merge(earlier, queued) if earlier else queued

    def _session(self, client_id: memoryview) -> Session:
        """Return the session with this client ID, and create it if the file has not mentioned it before.

        A Mosquitto bridge can have subscription records without a client record. Its session is then created here, and
        counts as already expired.
        """
        name = str(client_id, "utf-8")
        if name not in self._sessions:
            self._sessions[name] = Session(name)
        return self._sessions[name]

    def _use(self, stored: bytes) -> Message:
        number = int.from_bytes(stored, self._byte_order)
        if number not in self._messages:
            raise _RecordError(f"refers to the missing message {number}")
        self._used.add(number)
        return self._messages[number]

    def _time(self, stored: bytes) -> int:
        # With a 32-bit clock, a distant time overflows.
        return max(0, _check("time", int.from_bytes(stored, self._byte_order, signed=True), -_MAX_TIME, _MAX_TIME))


def _merge(first: Queued, second: Queued) -> Queued:
    """Combine two copies of one message that are queued for the same session into a single delivery.

    Mosquitto queues such copies when several of a session's subscriptions match. A Store delivers the message only once
    in that case.
    """
    identifiers = tuple(dict.fromkeys(first.identifiers + second.identifiers))
    return max(first, second, key=lambda item: (bool(item.packet_id), item.qos))._replace(identifiers=identifiers)


def _split(record: memoryview, start: int, *sizes: int) -> list[memoryview]:
    """Cut fields of the given sizes out of a record, beginning at offset `start`.

    Return those fields, followed by the rest of the record.
    """
    if start + sum(sizes) > len(record):
        raise _RecordError("has lengths that do not add up")
    fields = []
    for size in sizes:
        fields.append(record[start : start + size])
        start += size
    return [*fields, record[start:]]


def _check(name: str, value: int, low: int, high: int) -> int:
    if not low <= value <= high:
        raise _RecordError(f"has the invalid {name} {value}")
    return value
