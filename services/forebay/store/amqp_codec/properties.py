"""Edits the AMQP properties of a message, and encodes them for delivering a stored message. No I/O."""

from collections.abc import Collection, Sequence
from typing import Any

from forebay.api.queue_settings import MAX_DELAY_MS, TOPIC_EXCHANGE
from forebay.common.qualified_names import split
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.octets_pb2 import AmqpOctets
from forebay.store.amqp_codec import fields
from forebay.store.amqp_codec.errors import AmqpError, Code
from forebay.store.amqp_codec.fields import BYTE, SHORT, Reader, Timestamp, short_string

NAMES = (
    *("content_type", "content_encoding", "headers", "delivery_mode", "priority", "correlation_id", "reply_to"),
    *("expiration", "message_id", "timestamp", "type", "user_id", "app_id", "cluster_id"),
)
FLAGS = {name: 0x8000 >> index for index, name in enumerate(NAMES)}
SIZES = {"delivery_mode": 1, "priority": 1, "timestamp": 8}
_TEXTS = ("content_type", "content_encoding", "reply_to", "message_id")
"""The AMQP properties that map to text fields of the same name in the protobuf `Message`."""
SENDER_PREFIX = b"x-forebay-mqtt-"
_SENDER_HEADERS = {
    SENDER_PREFIX.decode() + name.replace("_", "-"): name for name in ("user", "device", "client_id", "forwarded")
}
"""Maps each AMQP header that identifies a message's MQTT sender to the `MqttOrigin` field with its value.

Only the Store sets these headers.
"""
_TRANSIENT = b"\1"
PERSISTENT = b"\2"
_NO_HEADERS = fields.table({})
_REASONS = {number: name.removeprefix("DEATH_REASON_").lower() for name, number in pb.DeathReason.items()}


class Properties(dict[str, bytes]):
    """The AMQP properties of a message, as a dictionary from property name to its encoded bytes."""

    @classmethod
    def decode(cls, data: bytes) -> Properties:
        """Split the flags and properties of a content header. Raises `AmqpError`."""
        reader, found = Reader(data), cls()
        if (flags := reader.number(SHORT)) & 3:
            raise AmqpError(Code.FRAME_ERROR, f"the property flags {flags:#06x} name an unknown property")
        for name, flag in FLAGS.items():
            if flags & flag:
                start = reader.at
                reader.take(SIZES.get(name) or int.from_bytes(reader.take(4 if name == "headers" else 1)))
                found[name] = data[start : reader.at]
        reader.finish()
        return found

    @classmethod
    def of(cls, message: pb.Message) -> Properties:
        """Return the properties of a stored message, whichever protocol has published it."""
        if message.amqp_properties:
            return cls.decode(message.amqp_properties)
        found = cls(
            {name: short_string(text) for name in (*_TEXTS, "correlation_id") if (text := getattr(message, name))}
        )
        found["delivery_mode"] = _TRANSIENT if message.transient else PERSISTENT
        if message.headers:
            found["headers"] = fields.table(dict(sorted(message.headers.items())))
        if message.priority:
            found["priority"] = BYTE.pack(min(message.priority, 255))
        if message.HasField("ttl_ms"):
            found["expiration"] = short_string(str(message.ttl_ms))
        return found

    def encode(self) -> bytes:
        """Encode the property flags and properties for a content header."""
        return SHORT.pack(sum(FLAGS[name] for name in self)) + b"".join(self.get(name, b"") for name in NAMES)

    def text(self, name: str) -> str | None:
        """Return a short string property as text, or None if it is absent."""
        return self[name][1:].decode(errors="replace") if name in self else None

    def headers(self) -> dict[str, Any]:
        """Decode the headers. Raises `AmqpError`."""
        return Reader(self["headers"]).table() if "headers" in self else {}

    def change_headers(self, added: dict[str, Any], removed: Collection[str] = ()) -> None:
        """Set the headers in `added`, and delete those named in `removed`.

        All other headers keep their exact encoding.
        """
        replaced = {name.encode() for name in (*added, *removed)}
        kept = (entry for name, entry in Reader(self.get("headers", _NO_HEADERS)).entries() if name not in replaced)
        self["headers"] = fields.table(added, b"".join(kept))


def milliseconds(name: str, value: object) -> int:
    """Convert an AMQP duration, given as a number or as text, to whole milliseconds. Raises `AmqpError`."""
    text = str(value).removesuffix(".0") if isinstance(value, float) else str(value)
    if not (text.isascii() and text.isdigit() and len(text) < 20 and int(text) <= MAX_DELAY_MS):
        problem = f"invalid {name} {value!r:.40}: use whole milliseconds from 0 to {MAX_DELAY_MS}"
        raise AmqpError(Code.PRECONDITION_FAILED, problem)
    return int(text)


def exchange_of(source: pb.Message | pb.Death | AmqpOctets) -> str:
    """Return the name of a message's exchange within its virtual host."""
    return split(source.exchange)[1] if source.HasField("exchange") else TOPIC_EXCHANGE


def for_delivery(message: pb.Message, delivery_count: int, max_bytes: int) -> bytes:
    """Encode the AMQP properties with which a stored message is delivered.

    Headers are added for its dead-letter history, its MQTT sender, and its delivery count if that is not 0. If the
    result would exceed `max_bytes`, the history loses its errors. If that is not enough and the message has no
    `amqp_properties`, all headers but those for the sender are replaced by `x-forebay-headers-omitted`.
    """
    found = Properties.of(message)
    added: dict[str, Any] = {"x-delivery-count": delivery_count} if delivery_count else {}
    sender = _sender_headers(message.mqtt) if message.HasField("mqtt") else {}
    added |= sender
    if SENDER_PREFIX in found.get("headers", b""):
        found.change_headers({}, _SENDER_HEADERS)
    if message.deaths:
        if not message.HasField("ttl_ms"):  # A migrated message can have both a history and a TTL.
            found.pop("expiration", None)
        added |= _death_headers(message.deaths)
    if added:
        found.change_headers(added)
    encoded = found.encode()
    if len(encoded) > max_bytes and any(death.error for death in message.deaths):
        for entry in added["x-death"]:
            entry.pop("error", None)
            entry.pop("consumer", None)
        found.change_headers(added)
        encoded = found.encode()
    if len(encoded) > max_bytes and not message.amqp_properties:
        # gRPC allows headers that no frame holds, and the client would close its connection at each delivery.
        found["headers"] = fields.table({"x-forebay-headers-omitted": True} | sender)
        return found.encode()
    return encoded


def _sender_headers(origin: pb.MqttOrigin) -> dict[str, Any]:
    return {header: value for header, field in _SENDER_HEADERS.items() if (value := getattr(origin, field))}


def _death_headers(deaths: Sequence[pb.Death]) -> dict[str, Any]:
    entries = list(map(_death, deaths))
    earliest = min(reversed(range(len(deaths))), key=lambda at: deaths[at].first_ms)
    headers: dict[str, Any] = {"x-death": entries}
    for which, death in (("first", entries[earliest]), ("last", entries[0] | {"exchange": exchange_of(deaths[0])})):
        headers |= {f"x-{which}-death-{key}": death[key] for key in ("exchange", "queue", "reason")}
    return headers


def _death(death: pb.Death) -> dict[str, Any]:
    """Convert one record of a message's dead-letter history to an entry of the `x-death` header.

    As in RabbitMQ, the entry describes the first time that the message was dead-lettered for this queue and reason.
    Its error, which RabbitMQ does not have, is the latest.
    """
    first = death.first if death.HasField("first") else death
    entry = {
        "count": death.count,
        "reason": _REASONS[death.reason],
        "queue": split(death.queue)[1],
        "time": Timestamp(death.first_ms // 1000),
        "exchange": exchange_of(first),
        "routing-keys": [first.address, *first.copies],
    }
    if first.HasField("original_ttl_ms"):
        entry["original-expiration"] = str(first.original_ttl_ms)
    if death.error:
        entry |= {"error": death.error, "consumer": death.consumer}
    return entry
