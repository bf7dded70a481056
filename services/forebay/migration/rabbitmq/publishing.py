"""A blocking AMQP connection that declares queues, exchanges and bindings in RabbitMQ, and publishes to it.

The AMQP properties of the messages are already encoded, and are sent unchanged.
"""

from collections.abc import Sequence
from itertools import count

import amqp

from forebay.common.command_errors import CliError
from forebay.migration.rabbitmq.connection import BrokerConnection, QueueError
from forebay.migration.rabbitmq.declarations import Declarations
from forebay.migration.rabbitmq.endpoint import Endpoint, Listener
from forebay.migration.rabbitmq.refusals import DECLARE_DURABLE, DECLARE_IT, TRANSIENT_QUEUES
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.amqp_codec.fields import LONG
from forebay.store.amqp_codec.frames import BODY, HEADER, METHOD, Method, content_frames, decode_method, method_frame

_ANSWERS = {LONG.pack(method) for method in (Method.BASIC_ACK, Method.BASIC_NACK, Method.BASIC_RETURN)}


class RefusedError(QueueError):
    """RabbitMQ has refused a published message or a declaration as invalid."""


class UnroutedError(QueueError):
    """A message has reached no queue."""


class _Confirms:
    """Collects RabbitMQ's publisher confirms and returns for one channel."""

    def __init__(self) -> None:
        self.waiting: set[int] = set()
        self.refused: set[int] = set()
        self.has_returns = False

    def feed(self, kind: int, payload: bytes) -> bool:
        """Handle an AMQP frame, and return whether it was part of a publisher confirm or returned message."""
        if kind != METHOD or payload[: LONG.size] not in _ANSWERS:
            return kind in (HEADER, BODY)  # the content of a returned message
        method, (tag, is_multiple, *_) = decode_method(payload)
        if method is Method.BASIC_RETURN:
            self.has_returns = True
            return True
        answered = {sent for sent in self.waiting if sent <= tag} if is_multiple else {tag}
        self.waiting -= answered
        if method is Method.BASIC_NACK:
            self.refused |= answered
        return True


class TargetConnection(BrokerConnection):
    """An AMQP connection that publishes migrated messages to RabbitMQ, and waits for publisher confirms."""

    def __init__(self, endpoint: Endpoint, listener: Listener, virtual_host: str) -> None:
        self._confirms = _Confirms()
        self._tags = count(1)
        self._is_confirming = False
        super().__init__(endpoint, listener, virtual_host, self._confirms)

    def declare(self, declarations: Declarations) -> None:
        """Declare exchanges, queues and bindings in the connection's virtual host."""
        channel = self._channel
        with self._guarded():
            for exchange in declarations.exchanges:
                # The library's method has no parameter for an internal exchange.
                flags = False, exchange.durable, exchange.auto_delete, exchange.internal, False
                fields = 0, exchange.name, exchange.type, *flags, exchange.arguments
                channel.send_method(amqp.spec.Exchange.Declare, "BssbbbbbF", fields, wait=amqp.spec.Exchange.DeclareOk)
            for queue in declarations.queues:
                channel.queue_declare(
                    queue.name, durable=queue.durable, auto_delete=queue.auto_delete, arguments=queue.arguments
                )
            for binding in declarations.bindings:
                bind = channel.queue_bind if binding.destination_type == "queue" else channel.exchange_bind
                bind(binding.destination, binding.source, binding.routing_key, arguments=binding.arguments)

    def publish(self, messages: Sequence[pb.Message]) -> list[bool]:
        """Publish messages to RabbitMQ, wait for its confirms, and return for each message whether it was accepted.

        The `exchange` field of each message must be a plain exchange name, without a virtual host prefix.
        """
        confirms = self._confirms
        with self._guarded():
            if not self._is_confirming:
                self._channel.confirm_select()
                self._is_confirming = True
            tags = [next(self._tags) for _ in messages]
            confirms.waiting = set(tags)
            confirms.refused = set()
            confirms.has_returns = False
            self._client.sock.sendall(b"".join(frame for message in messages for frame in self._frames(message)))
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
        # RabbitMQ closes the whole connection for this refusal, as it does for a failure of its own.
        if isinstance(error, amqp.InternalError) and "is deprecated" in error.reply_text:
            remedy = DECLARE_DURABLE if TRANSIENT_QUEUES in error.reply_text else DECLARE_IT
            return RefusedError(f"RabbitMQ reports {error.reply_text.splitlines()[0].rstrip('.')}: {remedy}")
        if isinstance(error, amqp.NotFound) and "no exchange" in error.reply_text:
            return UnroutedError(f"RabbitMQ reports {error.reply_text}")
        return super()._explain(error)
