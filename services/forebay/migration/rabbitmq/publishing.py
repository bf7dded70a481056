"""A blocking AMQP connection that declares objects in RabbitMQ, and publishes messages with encoded properties."""

from collections.abc import Sequence
from itertools import count

import amqp

from forebay.migration.rabbitmq.connection import BrokerConnection, QueueError
from forebay.migration.rabbitmq.declarations import Declarations
from forebay.migration.rabbitmq.endpoint import Endpoint, Listener
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.amqp_codec.fields import LONG
from forebay.store.amqp_codec.frames import BODY, HEADER, METHOD, Method, content_frames, decode_method, method_frame
from forebay.util.command_errors import CliError

_ANSWERS = {LONG.pack(each) for each in (Method.BASIC_ACK, Method.BASIC_NACK, Method.BASIC_RETURN)}


class RefusedError(QueueError):
    """RabbitMQ finds a message or a declaration invalid."""


class UnroutedError(QueueError):
    """A message has reached no queue."""


class _Confirms:
    """Collects RabbitMQ's answers to the messages of one channel."""

    def __init__(self) -> None:
        self.waiting: set[int] = set()
        self.refused: set[int] = set()
        self.has_returns = False

    def feed(self, kind: int, payload: bytes) -> bool:
        """Handle a frame, and return whether it belonged to an answer."""
        if kind != METHOD or payload[: LONG.size] not in _ANSWERS:
            return kind in (HEADER, BODY)  # the content of a returned message
        method, (tag, is_multiple, *_) = decode_method(payload)
        if method is Method.BASIC_RETURN:
            self.has_returns = True
            return True
        answered = {each for each in self.waiting if each <= tag} if is_multiple else {tag}
        self.waiting -= answered
        if method is Method.BASIC_NACK:
            self.refused |= answered
        return True


class TargetConnection(BrokerConnection):
    """A connection with publisher confirms."""

    def __init__(self, endpoint: Endpoint, listener: Listener, virtual_host: str) -> None:
        self._confirms = _Confirms()
        self._tags = count(1)
        self._is_confirming = False
        super().__init__(endpoint, listener, virtual_host, self._confirms)

    def declare(self, declarations: Declarations) -> None:
        """Create objects of its virtual host."""
        channel = self._channel
        with self._guarded():
            for each in declarations.exchanges:
                # The library's method has no parameter for an internal exchange.
                flags = False, each.durable, each.auto_delete, each.internal, False
                fields = 0, each.name, each.type, *flags, each.arguments
                channel.send_method(amqp.spec.Exchange.Declare, "BssbbbbbF", fields, wait=amqp.spec.Exchange.DeclareOk)
            for each in declarations.queues:
                channel.queue_declare(
                    each.name, durable=each.durable, auto_delete=each.auto_delete, arguments=each.arguments
                )
            for binding in declarations.bindings:
                bind = channel.queue_bind if binding.destination_type == "queue" else channel.exchange_bind
                bind(binding.destination, binding.source, binding.routing_key, arguments=binding.arguments)

    def publish(self, messages: Sequence[pb.Message]) -> list[bool]:
        """Return whether RabbitMQ has accepted each message. Their `exchange` is a name within the virtual host."""
        confirms = self._confirms
        with self._guarded():
            if not self._is_confirming:
                self._channel.confirm_select()
                self._is_confirming = True
            tags = [next(self._tags) for _ in messages]
            confirms.waiting = set(tags)
            confirms.refused = set()
            confirms.has_returns = False
            self._client.sock.sendall(b"".join(frame for each in messages for frame in self._frames(each)))
            while confirms.waiting:
                self._client.blocking_read()
        if confirms.has_returns:
            self.close()
            raise UnroutedError("the queue or its binding was deleted in RabbitMQ")
        return [tag not in confirms.refused for tag in tags]

    def _frames(self, message: pb.Message) -> list[bytes]:
        channel = self._channel.channel_id
        mandatory, immediate = True, False
        return [
            method_frame(channel, Method.BASIC_PUBLISH, message.exchange, message.address, mandatory, immediate),
            *content_frames(channel, message.amqp_properties, message.body, self._client.frame_max),
        ]

    def _explain(self, error: Exception) -> CliError:
        if isinstance(error, amqp.PreconditionFailed | amqp.InvalidCommand):
            remedy = ": give the user the tag impersonator" * ("user_id" in error.reply_text)
            return RefusedError(f"RabbitMQ reports {error.reply_text}{remedy}")
        if isinstance(error, amqp.NotFound) and "no exchange" in error.reply_text:
            return UnroutedError(f"RabbitMQ reports {error.reply_text}")
        return super()._explain(error)
