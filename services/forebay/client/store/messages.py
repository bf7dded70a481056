"""Builds and serializes Store messages, and converts message fields such as delays and MQTT properties."""

import math
from collections.abc import Iterable, Iterator, Mapping
from io import BytesIO
from itertools import chain, islice
from typing import NamedTuple

from forebay.client.chunks import chunks
from forebay.common.arguments import MAX_UINT32, Body, Seconds, as_bytes, as_integer, as_name, as_seconds
from forebay.common.misuse import MisuseError
from forebay.common.qualified_names import qualify, split
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.delays import MAX_DELAY_SECONDS

MAX_TTL_SECONDS = 2**53 // 1000
TOPIC_EXCHANGE = "amq.topic"
_PAYLOAD_FORMAT = b"\x01"
_USER_PROPERTY = b"\x26"


def make_message(
    address: str,
    body: Body,
    *,
    headers: Mapping[str, str] | None = None,
    ttl: Seconds | None = None,
    priority: int = 0,
    transient: bool = False,
    exchange: str | None = None,
    delay: Seconds | None = None,
    content_type: str = "",
    content_encoding: str = "",
    correlation_id: Body = b"",
    reply_to: str = "",
    message_id: str = "",
    retain: bool = False,
) -> pb.Message:
    """Build a message for `Publisher.send` or `Publisher.publish`.

    Args:
        address: The routing key, e.g. `orders.eu.new`.
        body: The payload. Text is encoded as UTF-8.
        headers: Application headers, which headers exchanges match.
        ttl: Time to live in seconds. The queue's TTL also applies, and the shorter one wins.
        priority: Priority; 0 is the lowest.
        transient: If true, the message is lost when the store restarts, unless its queue stores every message.
        exchange: Exchange that routes the message. Default: `amq.topic`. With `""`, the routing key is the name of a
            queue.
        delay: Seconds for which the store holds the message before it routes it; at most 10 years.
        content_type: MIME type of the body.
        content_encoding: MIME content encoding of the body.
        correlation_id: Relates a reply to its request. Text is encoded as UTF-8.
        reply_to: Name of the queue for replies.
        message_id: The application's identifier, which a queue with a `deduplicationWindow` compares.
        retain: If true, MQTT clients that subscribe later receive it too. An empty body deletes the retained one.

    Returns:
        The message.

    Raises:
        TypeError: An argument has the wrong type.
        ArgumentError: The TTL, the delay or the priority is out of range.
    """
    try:
        message = pb.Message(address=address, body=body)  # type: ignore[arg-type]
    except TypeError:
        if not isinstance(address, str):
            raise TypeError(f"address is {address!r}: use a str, such as 'orders.eu.new'") from None
        message = pb.Message(address=address, body=as_bytes("body", body))
    if headers:
        _set_headers(message, headers)
    if ttl is not None and (seconds := as_seconds("ttl", ttl)) != math.inf:
        # 0 has a meaning of its own, so a short TTL must not be rounded to it.
        message.ttl_ms = max(round(min(seconds, MAX_TTL_SECONDS) * 1000), int(seconds > 0))
    if priority:
        message.priority = as_integer("priority", priority, 0, MAX_UINT32)
    if transient or retain:
        message.transient = bool(transient)
        message.retain = bool(retain)
    if exchange is not None:
        message.exchange = as_name("exchange", exchange)
    if delay is not None:
        message.delay_ms = as_delay_ms(delay)
    if content_type or content_encoding or correlation_id or reply_to or message_id:
        message.correlation_id = as_bytes("correlation_id", correlation_id or b"")
        message.content_type = as_name("content_type", content_type or "")
        message.content_encoding = as_name("content_encoding", content_encoding or "")
        message.reply_to = as_name("reply_to", reply_to or "")
        message.message_id = as_name("message_id", message_id or "")
    return message


def _set_headers(message: pb.Message, headers: Mapping[str, str]) -> None:
    for name, value in dict(headers).items():
        try:
            message.headers[name] = value
        except TypeError:
            raise TypeError(
                f"header {name!r} has a value of type {type(value).__name__}: names and values must be str"
            ) from None


def serialize(message: pb.Message) -> bytes:
    """Return a message's bytes. Raises `MisuseError` for anything else, such as a bare body."""
    try:
        return message.SerializeToString()
    except AttributeError:
        raise MisuseError(
            f"a message is of type {type(message).__name__}: build it with make_message(routing_key, body)"
        ) from None


def check_messages[T](messages: T) -> T:
    """Return `messages` unchanged, after checking that the caller has not passed a single message or body.

    Raises `TypeError` in that case.
    """
    if isinstance(messages, pb.Message):
        raise TypeError("messages is a single message: put it into a list, or call `publish`")
    if isinstance(messages, str | bytes) and messages:
        raise MisuseError(f"messages is a single {type(messages).__name__}: use [make_message(routing_key, body)]")
    return messages


def serialized_chunks(messages: Iterable[pb.Message]) -> Iterator[list[bytes]]:
    """Serialize messages, and yield them in lists that are small enough for one call each.

    Each message is serialized as soon as it is read, because a generator may reuse one message object.
    """
    rest = iter(check_messages(messages))
    first = map(serialize, islice(rest, 1))  # It shows a wrong type. The others take the faster way.
    return chunks(chain(first, map(pb.Message.SerializeToString, rest)), len)


def make_reply(
    request: pb.Message, body: Body, headers: Mapping[str, str] | None, content_type: str, content_encoding: str
) -> pb.Message:
    """Build the reply to a message that has `reply_to`, in the same virtual host."""
    exchange = exchange_of(request)
    if not request.HasField("mqtt"):  # The response topic of an MQTT request is an address, and not a queue.
        exchange = qualify(split(exchange)[0], "")
    return make_message(
        request.reply_to,
        body,
        exchange=exchange,
        correlation_id=request.correlation_id,
        headers=headers,
        content_type=content_type,
        content_encoding=content_encoding,
    )


class MqttProperties(NamedTuple):
    """The MQTT 5 properties of a message that its ordinary fields, such as the headers, cannot fully represent."""

    payload_is_text: bool
    """Whether the payload is marked as UTF-8 text by the MQTT 5 Payload Format Indicator."""
    user_properties: list[tuple[str, str]]
    """The User Properties as pairs of name and value, in order. A name can repeat."""


def read_mqtt_properties(encoded: bytes) -> MqttProperties:
    """Decode `MqttOrigin.properties`, which the Store has validated."""
    stream = BytesIO(encoded)

    def read_value() -> bytes:
        return stream.read(int.from_bytes(stream.read(2)))

    is_text = False
    pairs = []
    while kind := stream.read(1):
        if kind == _PAYLOAD_FORMAT:
            is_text = any(stream.read(1))
        elif kind == _USER_PROPERTY:
            pairs.append((read_value().decode(), read_value().decode()))
        else:
            read_value()
    return MqttProperties(is_text, pairs)


def mark_forwarded(message: pb.Message) -> None:
    """Modify a received message so that it can be published again.

    The MQTT `retain` flag is cleared. If an MQTT client sent the message, the details of that client are kept, and are
    marked as forwarded.
    """
    message.retain = False
    if message.HasField("mqtt"):
        message.mqtt.forwarded = True


def as_delay_ms(delay: Seconds | None) -> int:
    """Convert a delay in seconds to milliseconds. None gives 0, and any positive delay gives at least 1.

    Raises `TypeError` or `ArgumentError`.
    """
    seconds = 0 if delay is None else as_seconds("delay", delay, 0, MAX_DELAY_SECONDS)
    return max(round(seconds * 1000), int(seconds > 0))


def exchange_of(message: pb.Message | pb.Death) -> str:
    """Return the name of the exchange that routed a message."""
    return message.exchange if message.HasField("exchange") else TOPIC_EXCHANGE


def original_message(letter: pb.Message, to: str) -> pb.Message:
    """Return a copy of a dead letter, with the exchange, routing key and TTL from before its last dead-lettering.

    The copy is ready to be published again, and has no dead-letter history. If `to` is given, the copy has that routing
    key on `amq.topic` instead.
    """
    message = pb.Message()
    message.CopyFrom(letter)
    for name in ("exchange", "delay_ms", "ttl_ms", "deaths", "taken_ms", "publisher", "number"):
        message.ClearField(name)
    mark_forwarded(message)
    message.address = to
    if letter.deaths:
        death = letter.deaths[0]
        message.address = to or death.address
        if not to and death.HasField("exchange"):
            message.exchange = death.exchange
        if death.HasField("original_ttl_ms"):
            message.ttl_ms = death.original_ttl_ms
    return message
