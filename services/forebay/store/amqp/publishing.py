"""The publishing side of a channel: assembles messages from frames, routes them, and sends confirms and returns."""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass
from struct import Struct
from typing import Any

from forebay.common.errors import PermissionDeniedError
from forebay.common.grpc.proto_wire import field_header
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.copy_keys import MAX_COPIES, record_copies
from forebay.protocols.store.reply_queues import DIRECT_REPLY_TO
from forebay.store.amqp.link import Link
from forebay.store.amqp.routes import Route, Routes
from forebay.store.amqp_codec import frames
from forebay.store.amqp_codec.errors import AmqpError, Code
from forebay.store.amqp_codec.fields import short_string
from forebay.store.amqp_codec.frames import BASIC, BODY, BODY_START, CONTENT, END, FRAME, HEADER, HEADER_START, Method
from forebay.store.amqp_codec.properties import Properties, exchange_of, milliseconds
from forebay.store.amqp_codec.stored_fields import DELAY_HEADER, RETAIN_HEADER, translate
from forebay.store.broker.arguments import short_text
from forebay.store.broker.broker import Broker

MAX_METHOD_BYTES = 519
"""Size of `basic.publish` with the longest exchange and routing key."""
_DIRECT_REPLY_TO = short_string(DIRECT_REPLY_TO)
_BODY = pb.Message.BODY_FIELD_NUMBER
_CONFIRM = Struct(">BHIIQ?c")


@dataclass(slots=True)
class Envelope:
    """The route, properties and flags of a published AMQP message: everything except its body."""

    route: Route
    serialized: bytes
    attributes: pb.Message
    """A protobuf `Message` without a body, with the fields that queues need at publish time, such as priority.

    It saves the queues from parsing the serialized message. See `SharedPublisher.publish`.
    """
    copies: Sequence[str] = ()
    """Additional routing keys, from the `CC` and `BCC` headers."""
    delayed: bool = False
    retained: bool = False


class Publishing:
    """Receives the messages that a client publishes on one AMQP channel, and passes them to the queues.

    It implements `Sender`. Methods raise `AmqpError` or `ServiceError`.
    """

    independent = True

    def __init__(self, link: Link, broker: Broker, routes: Routes, channel: int) -> None:
        self.expected = frames.METHOD
        """The type of frame that the client must send next on this channel: method, content header or body."""
        self.confirming = False
        self.reply_queue = ""
        """Name of the private queue behind `DIRECT_REPLY_TO`; empty unless the channel consumes from it."""
        self.size = self.received = 0
        """Total size of the body that is arriving, and the number of its bytes received so far."""
        self._envelope: Envelope | None = None
        self._link = link
        self._channel = channel
        self._broker = broker
        self._routes = routes
        self._method = b""
        self._parts = bytearray()
        self._confirmed = 0
        """The last delivery tag that was confirmed.

        It is negative while messages published before `confirm.select` are outstanding.
        """
        self._unconfirmed = 0
        self.refusal: str | None = None
        """The reason why a message was most recently refused, or None."""
        self._drained: asyncio.Event | None = None

    @property
    def unconfirmed(self) -> int:
        """The number of messages whose confirm the client is waiting for."""
        return self._unconfirmed if self.confirming else 0

    def publish_complete(self, data: bytes, at: int, method_end: int) -> int:
        """Fast path: publish a message whose method, header and single body frame are all in `data`.

        The method frame starts at the offset `at`. Returns the offset after the consumed frames, or 0 if they must be
        handled one by one.
        """
        properties_at = method_end + HEADER_START.size
        if properties_at > len(data) or self.expected != frames.METHOD:
            return 0
        _, kind, channel, length, class_id, size = HEADER_START.unpack_from(data, method_end)
        properties_end = properties_at + length - CONTENT.size
        body_at = properties_end + BODY_START.size
        end: int = body_at + size
        frame_max = self._link.frame_max
        if not (
            (kind, channel, class_id) == (HEADER, self._channel, BASIC)
            and CONTENT.size <= length <= frame_max
            and 0 < size <= frame_max
            and data[end : end + 1] == END
            and BODY_START.unpack_from(data, properties_end) == (END, BODY, channel, size)
        ):
            return 0
        envelope = self._read_envelope(data[at + FRAME.size : method_end], data[properties_at:properties_end], size)
        if (envelope.delayed or envelope.retained) and self.must_wait(envelope):
            return 0
        bodies = [data[body_at:end]]
        # Messages that repeat every byte up to the body need no further checks.
        before_body = data[at:body_at]
        step = end + 1 - at
        while data.startswith(before_body, end + 1) and data.startswith(END, end + step):
            end += step
            bodies.append(data[end - size : end])
        self.publish(envelope, bodies)
        return end + 1

    def must_wait(self, envelope: Envelope) -> bool:
        """Return whether a message must wait until the internal queue for retained or delayed messages is open."""
        if envelope.retained:
            return not self._broker.mqtt.is_open
        return envelope.delayed and not self._link.session.can_delay

    def begin(self, method: bytes) -> None:
        """Handle `basic.publish`."""
        if len(method) > MAX_METHOD_BYTES:
            raise AmqpError(Code.FRAME_ERROR, f"basic.publish has {len(method)} bytes, more than its fields can take")
        self._method = method
        self.expected = HEADER

    def header(self, payload: bytes) -> Envelope:
        """Handle a content header."""
        if len(payload) < CONTENT.size:
            raise AmqpError(Code.FRAME_ERROR, f"a content header of {len(payload)} bytes is too short")
        class_id, _, self.size = CONTENT.unpack_from(payload)
        if class_id != BASIC:
            raise AmqpError(Code.UNEXPECTED_FRAME, f"the content header is of class {class_id}, not {BASIC}")
        self._envelope = self._read_envelope(self._method, payload[CONTENT.size :], self.size)
        self.expected = BODY
        return self._envelope

    def body(self, payload: bytes) -> tuple[Envelope, bytes] | None:
        """Handle a body frame, and return the message if it is complete."""
        self.received += len(payload)
        if self.received > self.size:
            raise AmqpError(Code.FRAME_ERROR, f"the body exceeds the {self.size} bytes that its header announced")
        if self.received < self.size or self._parts:
            self._parts += payload
            if self.received < self.size:
                return None
            payload = bytes(self._parts)
            self._parts = bytearray()
        envelope = self._envelope
        self.expected = frames.METHOD
        self.received = 0
        self._envelope = None
        return (envelope, payload) if envelope else None

    def _read_envelope(self, method: bytes, properties: bytes, body_size: int) -> Envelope:
        link = self._link
        route = self._routes.find(method, link.session, link.virtual_host)
        fields, attributes, found, has_routing_headers = translate(properties)
        if "user_id" in found:
            try:
                link.session.check_user_id(Properties(found).text("user_id"))
            except PermissionDeniedError as error:
                raise AmqpError(Code.PRECONDITION_FAILED, error.message) from None
        if found.get("reply_to") == _DIRECT_REPLY_TO:
            if not self.reply_queue:
                raise AmqpError(Code.PRECONDITION_FAILED, f"consume from {DIRECT_REPLY_TO} on this channel first")
            found["reply_to"] = short_string(self.reply_queue)
            fields = translate(b"".join((properties[:2], *found.values())))[0]
        if has_routing_headers:
            envelope = self._apply_routing_headers(route, fields, Properties(found))
        else:
            envelope = Envelope(route, route.fields + fields, attributes)
        if problem := self._broker.size_problem(len(envelope.serialized) + body_size):
            raise AmqpError(Code.PRECONDITION_FAILED, f"the message is too large: {problem}")
        return envelope

    def _apply_routing_headers(self, route: Route, fields: bytes, properties: Properties) -> Envelope:
        headers = properties.headers()
        copies = [*_keys(headers, "CC"), *_keys(headers, "BCC")]
        for copy in copies:
            self._link.session.check_publish(route.exchange.name, copy)
        if "BCC" in headers or RETAIN_HEADER in headers:
            properties.change_headers({}, ["BCC", RETAIN_HEADER])
            fields = translate(properties.encode())[0]
        message = pb.Message.FromString(route.fields + fields)
        record_copies(message, copies)
        message.delay_ms = _delay(headers)
        message.retain = _is_retained(headers)
        if message.retain:
            self._broker.mqtt.check_retained(message)
        return Envelope(route, message.SerializeToString(), message, copies, message.delay_ms > 0, message.retain)

    async def route_all(self, envelopes: Sequence[Envelope]) -> Sequence[tuple[str, ...] | None]:
        """Route the messages of a transaction in turns. The result is valid until the caller awaits anything else."""
        cached = list(map(self._cached_targets, envelopes))
        if None not in cached:
            return cached
        return await self._broker.route_all([pb.Message.FromString(envelope.serialized) for envelope in envelopes])

    def _cached_targets(self, envelope: Envelope) -> tuple[str, ...] | None:
        is_plain = not (envelope.copies or envelope.delayed or envelope.retained)
        return envelope.route.targets if is_plain and envelope.route.version == self._broker.topology.version else None

    def publish(self, envelope: Envelope, bodies: Sequence[bytes], targets: tuple[str, ...] | None = None) -> None:
        """Submit messages that share one envelope (route and properties) for the next commit.

        They are routed first, unless `targets` names their queues.
        """
        broker = self._broker
        route = envelope.route
        if targets is None and (targets := self._cached_targets(envelope)) is None:
            targets = broker.route(pb.Message.FromString(envelope.serialized))
        if not targets:
            broker.unrouted.add("AMQP", pb.Message.FromString(envelope.serialized), len(bodies))
        self._link.published += len(bodies)
        self._unconfirmed += len(bodies)
        for body in bodies:
            if not targets and route.mandatory:
                self._return(envelope, body)
            content = envelope.serialized + field_header(_BODY, len(body)) + body
            broker.publisher.publish(self, envelope.attributes, content, targets)

    def _return(self, envelope: Envelope, body: bytes) -> None:
        link = self._link
        message = pb.Message.FromString(envelope.serialized)
        code = Code.NO_ROUTE
        link.send(self._channel, Method.BASIC_RETURN, code, code.name, exchange_of(message), message.address)
        link.reply(b"".join(frames.content_frames(self._channel, message.amqp_properties, body, link.frame_max)))

    def start_confirms(self) -> None:
        """Turn on publisher confirms for the messages that follow."""
        if not self.confirming:
            self.confirming = True
            self._confirmed = -self._unconfirmed

    def confirm(self, count: int, refusal: str | None) -> None:
        """Report the outcome of the next `count` published messages to the client, if it uses confirms.

        `refusal` is None if every target queue has stored them, or else the reason why not.
        """
        self._unconfirmed -= count
        self._confirmed += count
        if refusal is not None:
            self.refusal = refusal
            self._link.client.refused("MESSAGE_REFUSED", refusal)
        if self.confirming and self._confirmed > 0:
            method = Method.BASIC_ACK if refusal is None else Method.BASIC_NACK
            fields = method, self._confirmed, count > 1, END
            self._link.reply(_CONFIRM.pack(frames.METHOD, self._channel, _CONFIRM.size - frames.OVERHEAD, *fields))
        if self._drained and not self._unconfirmed:
            self._drained.set()

    async def drain(self) -> None:
        """Wait until every message published so far has been stored or refused, or until the channel closes."""
        if self._unconfirmed:
            self._drained = asyncio.Event()
            await self._drained.wait()

    def close(self) -> None:
        """Drop an incomplete message, and send no more confirms."""
        self.confirming = False
        self._parts = bytearray()
        self.received = 0
        if self._drained:
            self._drained.set()


def _keys(headers: dict[str, Any], name: str) -> list[str]:
    keys = headers.get(name, [])
    if not isinstance(keys, list) or len(keys) > MAX_COPIES:
        raise AmqpError(Code.PRECONDITION_FAILED, f"the header {name} must be an array of at most {MAX_COPIES} strings")
    return [short_text(name, key) for key in keys if isinstance(key, str)]


def _is_retained(headers: dict[str, Any]) -> bool:
    value = str(headers.get(RETAIN_HEADER, False)).lower()
    if value not in ("true", "false", "1", "0"):
        raise AmqpError(Code.PRECONDITION_FAILED, f"the header {RETAIN_HEADER} is {value!r:.40}: use true or false")
    return value in ("true", "1")


def _delay(headers: dict[str, Any]) -> int:
    value = headers.get(DELAY_HEADER)
    return 0 if value is None or str(value).startswith("-") else milliseconds(DELAY_HEADER, value)
