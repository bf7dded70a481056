"""Prepares the messages that an administrator moves from another broker into one queue."""

from collections.abc import Callable, Iterable
from functools import lru_cache

from google.protobuf.message import DecodeError

from forebay.common.errors import InvalidArgumentError
from forebay.common.grpc.proto_wire import VARINT, field_header, tag
from forebay.common.qualified_names import qualify, split
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.octets_pb2 import AmqpOctets
from forebay.protocols.store.copy_keys import MAX_COPIES, record_copies
from forebay.store.amqp_codec.death_history import DEATH_HEADER, HISTORY_HEADERS, read_deaths
from forebay.store.amqp_codec.errors import AmqpError
from forebay.store.amqp_codec.frames import CONTENT, FRAME_MAX
from forebay.store.amqp_codec.properties import Properties
from forebay.store.amqp_codec.stored_fields import translate
from forebay.store.broker.arguments import invalid, short_text
from forebay.store.queueing.publishing.messages import Messages, malformed_messages
from forebay.store.queueing.publishing.pending_confirm import Fault
from forebay.store.queueing.publishing.publishers import MIGRATION

_NO_PROPERTIES = Properties().encode()
_BODY = pb.Message.BODY_FIELD_NUMBER
_DURABLE = tag(pb.Message.TRANSIENT_FIELD_NUMBER, VARINT) + b"\0"
"""Serialized `transient=false` field, which is appended to each migrated message to make it persistent.

The source broker deletes its copy once the message is confirmed, so the Store's copy must survive a restart.
"""
_DEATH_HEADER = DEATH_HEADER.encode()

DeadLetterTarget = Callable[[str], tuple[str | None, str | None]]
"""Function that returns a queue's dead-letter exchange and routing key. Each is None unless it is known and set."""


def prepare_migrated(messages: Iterable[bytes], queue: str, target_of: DeadLetterTarget) -> Messages:
    """Convert messages from another broker to a batch that is routed only to `queue`.

    An invalid message is refused by itself, and does not affect the rest.
    """
    virtual_host = split(queue)[0]
    contents = []
    attributes = []
    faults = {}
    for position, content in enumerate(messages):
        try:
            prepared, fields = _prepare(content, virtual_host, target_of)
        except InvalidArgumentError as error:
            prepared, fields = b"", pb.Message()
            faults[position] = Fault(error.message)
            faults[position].code = error.code.value[0]
        contents.append(prepared)
        attributes.append(fields)
    batch = Messages.routed(contents, attributes, [(queue,)] * len(contents), MIGRATION)
    batch.faults = faults
    return batch


def _prepare(content: bytes, virtual_host: str, target_of: DeadLetterTarget) -> tuple[bytes, pb.Message]:
    """Convert one message from another broker to its stored form.

    Return the bytes to store, and a small message with only its priority and TTL.
    """
    try:
        message = AmqpOctets.FromString(content)
    except DecodeError:
        raise malformed_messages() from None
    route = _route(virtual_host, message.exchange, message.address)
    properties = message.amqp_properties or _NO_PROPERTIES
    if len(properties) > FRAME_MAX - CONTENT.size:
        raise invalid("messages.amqp_properties", properties[:20], f"at most {FRAME_MAX - CONTENT.size} bytes")
    try:
        fields, attributes, _, has_routing_headers = translate(properties)
        if has_routing_headers or _DEATH_HEADER in properties:
            head = _with_history(route, Properties.decode(properties), virtual_host, target_of)
        else:
            head = route + fields
    except AmqpError as error:
        raise invalid("messages.amqp_properties", properties[:20], f"valid properties ({error})") from None
    body = message.body
    ttl_ms = attributes.ttl_ms if attributes.HasField("ttl_ms") else None
    return b"".join((head, _DURABLE, field_header(_BODY, len(body)), body)), _attributes(attributes.priority, ttl_ms)


@lru_cache(maxsize=256)
def _route(virtual_host: str, exchange: str, address: str) -> bytes:
    """Validate and serialize a message's exchange and address. The exchange may be internal or deleted."""
    name = short_text("messages.exchange", split(exchange)[1])
    if exchange != qualify(virtual_host, name):
        raise invalid("messages.exchange", exchange, f"an exchange of the queue's virtual host {virtual_host!r}")
    return pb.Message(exchange=exchange, address=short_text("messages.address", address)).SerializeToString()


@lru_cache(maxsize=256)
def _attributes(priority: int, ttl_ms: int | None) -> pb.Message:
    return pb.Message(priority=priority, ttl_ms=ttl_ms)


def _with_history(route: bytes, properties: Properties, virtual_host: str, target_of: DeadLetterTarget) -> bytes:
    """Serialize a migrated message's fields, converting its `x-death` and `CC` headers to native ones.

    If the message is dead-lettered later, its history then continues from the other broker's. The history is not
    converted if an application seems to have republished the message; see `_was_republished`.
    """
    headers = properties.headers()
    deaths = read_deaths(headers, virtual_host)
    if deaths and _was_republished(pb.Message.FromString(route), deaths[0], target_of):
        deaths = []
    if deaths:
        properties.change_headers({}, HISTORY_HEADERS)
    message = pb.Message.FromString(route + translate(properties.encode())[0])
    message.deaths.extend(deaths)
    copies = headers.get("CC")
    record_copies(message, [key for key in copies[:MAX_COPIES] if isinstance(key, str)] if type(copies) is list else ())
    return message.SerializeToString()


def _was_republished(message: pb.Message, last: pb.Death, target_of: DeadLetterTarget) -> bool:
    """Return whether an application seems to have republished a message together with its old dead-letter history.

    Such a history could be mistaken for a dead-letter cycle, which would drop the message. The result is always False
    if the message was last dead-lettered because a consumer rejected it.
    """
    exchange, key = target_of(last.queue)
    came_from_there = exchange in (None, message.exchange) and key in (None, message.address)
    return not came_from_there and last.reason != pb.DEATH_REASON_REJECTED
