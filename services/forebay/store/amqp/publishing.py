"""The publishing side of a channel: assembles messages from frames, routes them, and sends confirms and returns."""

import asyncio
from struct import Struct
from typing import Any, NamedTuple

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.errors import PermissionDeniedError
from forebay.runtime.grpc.proto_wire import field_header
from forebay.store.amqp.link import Link
from forebay.store.amqp_codec import frames
from forebay.store.amqp_codec.errors import AmqpError, Code
from forebay.store.amqp_codec.fields import LONG_LONG, short_string
from forebay.store.amqp_codec.frames import Method
from forebay.store.amqp_codec.properties import Properties, exchange_of, milliseconds
from forebay.store.broker.arguments import short_text
from forebay.store.broker.broker import Broker
from forebay.store.queueing.publishing.topology import ExchangeSpec

DIRECT_REPLY_TO = "amq.rabbitmq.reply-to"
DELAY_HEADER = "x-forebay-delay"
MAX_COPIES = 100
"""Maximum number of routing keys in `CC` and in `BCC`."""
MAX_CACHED_BYTES = 1024
"""Larger properties are not kept for the next message, since an idle channel would hold them."""
_BODY = pb.Message.BODY_FIELD_NUMBER
_BODY_FRAME = Struct(">cBHI")
"""The end of a content header, and the start of a body frame."""
_CONFIRM = Struct(">BHIIQ?c")


class Envelope(NamedTuple):
    """Everything about a message but its body. Consecutive messages often share one."""

    attributes: pb.Message
    serialized: bytes
    exchange: ExchangeSpec
    mandatory: bool
    copies: list[str]
    """Further routing keys."""


class Publishing:
    """A `Sender`. Methods raise `AmqpError` or `ServiceError`."""

    def __init__(self, link: Link, broker: Broker, channel: int) -> None:
        self.expected = frames.METHOD
        """The type of the channel's next frame."""
        self.confirming = False
        self.reply_queue = ""
        """The name that stands for `DIRECT_REPLY_TO`, while the channel consumes from that."""
        self.size = self.received = 0
        """Bytes of the body that is arriving."""
        self.envelope: Envelope | None = None
        self._link = link
        self._channel = channel
        self._broker = broker
        self._method = self._properties = b""
        self._fields: list[Any] = []
        self._parts = bytearray()
        self._confirmed = 0
        """The last delivery tag that was confirmed. Messages from before `confirm.select` make it negative."""
        self._unconfirmed = 0
        self.refusal: str | None = None
        """The reason for the latest refusal."""
        self._drained: asyncio.Event | None = None

    def begin(self, method: bytes) -> None:
        """Handle `basic.publish`."""
        if method != self._method:
            self._fields = frames.decode_method(method)[1]
            self._method = method
            self.envelope = None
        self.expected = frames.HEADER

    def header(self, payload: bytes) -> Envelope:
        """Handle a content header."""
        if len(payload) < frames.CONTENT.size:
            raise AmqpError(Code.FRAME_ERROR, f"a content header of {len(payload)} bytes is too short")
        class_id, _, self.size = frames.CONTENT.unpack_from(payload)
        if class_id != frames.BASIC:
            raise AmqpError(Code.UNEXPECTED_FRAME, f"the content header is of class {class_id}, not {frames.BASIC}")
        envelope = self.envelope
        properties = payload[frames.CONTENT.size :]
        if (
            envelope is None
            or properties != self._properties
            or self._broker.topology.exchanges.get(envelope.exchange.name) is not envelope.exchange
        ):
            self.envelope = envelope = self._read_envelope(Properties.decode(properties))
            self._properties = properties
        self.expected = frames.BODY
        return envelope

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
        envelope = self.envelope
        self.expected = frames.METHOD
        self.received = 0
        if len(self._properties) > MAX_CACHED_BYTES:
            self.envelope = None
            self._properties = b""
        return (envelope, payload) if envelope else None

    def _read_envelope(self, properties: Properties) -> Envelope:
        link = self._link
        session = self._link.session
        exchange, key, mandatory, immediate = self._fields
        if immediate:
            raise AmqpError(Code.NOT_IMPLEMENTED, "immediate=true")  # py-amqp compares the whole text
        spec = session.check_publish(link.qualify(exchange), key)
        headers = properties.headers()
        try:
            session.check_user_id(properties.text("user_id"))
        except PermissionDeniedError as error:
            raise AmqpError(Code.PRECONDITION_FAILED, error.message) from None
        if properties.text("reply_to") == DIRECT_REPLY_TO:
            if not self.reply_queue:
                raise AmqpError(Code.PRECONDITION_FAILED, f"consume from {DIRECT_REPLY_TO} on this channel first")
            properties["reply_to"] = short_string(self.reply_queue)
        copies = [*_keys(headers, "CC"), *_keys(headers, "BCC")]
        for copy in copies:
            session.check_publish(spec.name, copy)
        if headers.pop("BCC", None) is not None:
            properties.change_headers({}, ["BCC"])
        message = properties.message(headers)
        message.address = key
        message.exchange = spec.name
        message.delay_ms = _delay(headers, spec)
        if copies and message.delay_ms:
            raise AmqpError(Code.PRECONDITION_FAILED, "a delayed message cannot have CC or BCC: publish each copy")
        return Envelope(message, message.SerializeToString(), spec, mandatory, copies)

    def publish(self, envelope: Envelope, body: bytes) -> None:
        """Route a message, and pass it on for the next commit."""
        broker = self._broker
        link = self._link
        message, serialized, exchange, mandatory, copies = envelope
        targets = broker.route(message)
        if copies:
            further = (name for key in copies for name in broker.topology.route(exchange.name, key, message.headers))
            targets = tuple(dict.fromkeys((*targets, *further)))
        if mandatory and not targets:
            code = Code.NO_ROUTE
            link.send(self._channel, Method.BASIC_RETURN, code, code.name, exchange_of(message), message.address)
            link.reply(b"".join(frames.content_frames(self._channel, message.amqp_properties, body, link.frame_max)))
        link.published += 1
        self._unconfirmed += 1
        broker.publisher.publish(self, message, serialized + field_header(_BODY, len(body)) + body, targets)

    def publish_similar(self, data: bytes, at: int) -> int:
        """Publish the messages at an offset that differ from the last one only in their body, which is one frame.

        Returns the offset after them. This is the same as handling their frames, but faster.
        """
        envelope = self.envelope
        broker = self._broker
        channel = self._channel
        properties = self._properties
        if not envelope or envelope.copies or not data.startswith(self._method, at + frames.FRAME.size):
            return at
        message = envelope.attributes
        serialized = envelope.serialized
        if broker.topology.exchanges.get(envelope.exchange.name) is not envelope.exchange or not (
            targets := broker.route(message)
        ):
            return at
        prefix = frames.FRAME.pack(frames.METHOD, channel, len(self._method)) + self._method + frames.END
        prefix += frames.content_header(channel, properties, 0)[: frames.FRAME.size + 4]
        skip = len(prefix) + LONG_LONG.size + len(properties) + _BODY_FRAME.size
        limit = min(self._link.frame_max, broker.max_message_bytes - len(serialized))
        contents = []
        size = 0
        before_body = b""
        fields = b""
        while at + skip < len(data):
            if not (size and data.startswith(before_body, at)):
                if not 0 < (size := LONG_LONG.unpack_from(data, at + len(prefix))[0]) <= limit:
                    break
                before_body = (
                    prefix
                    + LONG_LONG.pack(size)
                    + properties
                    + _BODY_FRAME.pack(frames.END, frames.BODY, channel, size)
                )
                if not data.startswith(before_body, at):
                    break
                fields = serialized + field_header(_BODY, size)
            if not data.startswith(frames.END, end := at + skip + size):
                break
            contents.append(fields + data[at + skip : end])
            at = end + 1
        self._link.published += len(contents)
        self._unconfirmed += len(contents)
        for content in contents:
            broker.publisher.publish(self, message, content, targets)
        return at

    def start_confirms(self) -> None:
        """Confirm the messages that follow."""
        if not self.confirming:
            self.confirming = True
            self._confirmed = -self._unconfirmed

    def confirm(self, count: int, refusal: str | None) -> None:
        """See `Sender`."""
        self._unconfirmed -= count
        self._confirmed += count
        if refusal is not None:
            self.refusal = refusal
            self._link.client.refused("MESSAGE_REFUSED", refusal)
        if self.confirming and self._confirmed > 0:
            method = Method.BASIC_ACK if refusal is None else Method.BASIC_NACK
            fields = method, self._confirmed, count > 1, frames.END
            self._link.reply(_CONFIRM.pack(frames.METHOD, self._channel, _CONFIRM.size - frames.OVERHEAD, *fields))
        if self._drained and not self._unconfirmed:
            self._drained.set()

    async def drain(self) -> None:
        """Wait for the outcomes of all messages so far, or until `close`."""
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


def _delay(headers: dict[str, Any], exchange: ExchangeSpec) -> int:
    name = "x-delay" if exchange.delayed and "x-delay" in headers else DELAY_HEADER
    value = headers.get(name)
    return 0 if value is None or str(value).startswith("-") else milliseconds(name, value)
