"""Assembles RabbitMQ's deliveries from frames, with their properties still encoded. No I/O.

AMQP clients decode headers to Python values, from which the original types and bytes cannot be restored.
"""

from struct import Struct
from typing import NamedTuple

from forebay.common.grpc.proto_wire import field_header
from forebay.common.qualified_names import qualify
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.amqp_codec.errors import AmqpError
from forebay.store.amqp_codec.fields import LONG, Reader
from forebay.store.amqp_codec.frames import BODY, CONTENT, HEADER, METHOD, Method
from forebay.store.amqp_codec.properties import Properties

COUNT_HEADERS = ("x-delivery-count", "x-acquired-count")
"""The headers in which a quorum queue reports how often a message has been delivered.

They are removed from messages that are migrated out of a quorum queue or a Store. The publisher did not set them, and
their counts include the migration's own delivery attempts.
"""
_DELIVER = LONG.pack(Method.BASIC_DELIVER)
_GET_OK = LONG.pack(Method.BASIC_GET_OK)
_GET_EMPTY = LONG.pack(Method.BASIC_GET_EMPTY)
_TAG = Struct(">Q?")
_PROPERTIES = pb.Message.AMQP_PROPERTIES_FIELD_NUMBER
_BODY = pb.Message.BODY_FIELD_NUMBER


class Delivery(NamedTuple):
    """A message that the migration has consumed from the source broker, with the tag needed to acknowledge it."""

    tag: int
    redelivered: bool
    content: bytes
    """The delivered message, serialized as Forebay's protobuf `Message`."""
    failures: int = 0
    """Number of failed deliveries of this message that count against its queue's delivery limit."""


class DeliveryAssembler:
    """Assembles the AMQP frames of one channel into complete delivered messages, and buffers those."""

    def __init__(self, virtual_host: str) -> None:
        self.received = 0
        """Number of deliveries so far."""
        self.found_empty = False
        """Whether `basic.get` has reported an empty queue."""
        self.strips_counts = False
        self.size_bytes = 0
        """Total bytes of the fully received messages that `take` has not returned yet."""
        self._virtual_host = virtual_host
        self._deliveries: list[Delivery] = []
        self._tag = 0
        self._redelivered = False
        self._failures = 0
        self._encoded_route = b""
        self._route = b""
        self._parts: list[bytes] = []
        self._missing_bytes = 0

    def take(self) -> list[Delivery]:
        """Remove and return the complete deliveries."""
        deliveries = self._deliveries
        self._deliveries = []
        self.size_bytes = 0
        return deliveries

    def feed(self, kind: int, payload: bytes) -> bool:
        """Handle a frame, and return whether it belonged to a delivery."""
        if kind == METHOD:
            return self._begin(payload)
        if kind == HEADER:
            self._missing_bytes = size = CONTENT.unpack_from(payload)[2]
            properties = payload[CONTENT.size :]
            self._failures = 0
            if self.strips_counts and b"-count" in properties:
                properties, self._failures = _split_counts(properties)
            length = len(properties)
            self._parts = [self._route, field_header(_PROPERTIES, length), properties, field_header(_BODY, size)]
        elif kind == BODY:
            self._parts.append(payload)
            self._missing_bytes -= len(payload)
        else:
            return False
        if self._missing_bytes <= 0:
            content = b"".join(self._parts)
            self._parts = []
            self._deliveries.append(Delivery(self._tag, self._redelivered, content, self._failures))
            self.size_bytes += len(content)
            self.received += 1
        return True

    def _begin(self, payload: bytes) -> bool:
        method = payload[: LONG.size]
        if method == _DELIVER:
            tag_at = LONG.size + 1 + payload[LONG.size]  # after the consumer tag
            route = payload[tag_at + _TAG.size :]
        elif method == _GET_OK:
            tag_at = LONG.size
            route = payload[tag_at + _TAG.size : -LONG.size]  # before the message count
        else:
            self.found_empty |= method == _GET_EMPTY
            return method == _GET_EMPTY
        self._tag, self._redelivered = _TAG.unpack_from(payload, tag_at)
        if route != self._encoded_route:
            self._encoded_route = route
            self._route = self._serialize_route(route)
        return True

    def _serialize_route(self, route: bytes) -> bytes:
        """Encode the exchange and routing key of an AMQP delivery as fields of a protobuf `Message`.

        Their bytes are copied even if they are not valid UTF-8. The Store then refuses that message.
        """
        reader = Reader(route)
        exchange = qualify(self._virtual_host, reader.short_bytes().decode(errors="surrogateescape"))
        values = {
            pb.Message.EXCHANGE_FIELD_NUMBER: exchange.encode(errors="surrogateescape"),
            pb.Message.ADDRESS_FIELD_NUMBER: reader.short_bytes(),
        }
        return b"".join(field_header(number, len(value)) + value for number, value in values.items())


def _split_counts(encoded: bytes) -> tuple[bytes, int]:
    """Remove a quorum queue's delivery count headers from a message's encoded AMQP properties.

    Return the remaining properties, and the number of failed deliveries.
    """
    try:
        properties = Properties.decode(encoded)
        if properties.headers().keys().isdisjoint(COUNT_HEADERS):
            return encoded, 0
        failures = properties.headers().get("x-delivery-count")
        properties.change_headers({}, COUNT_HEADERS)
    except AmqpError:
        return encoded, 0  # The Store refuses it, and says why.
    if not properties.headers():
        del properties["headers"]
    return properties.encode(), failures if isinstance(failures, int) else 0
