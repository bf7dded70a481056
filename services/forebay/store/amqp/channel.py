"""An AMQP channel: dispatches its frames, and implements the classes `basic`, `confirm` and `tx`."""

import asyncio
import secrets
from collections.abc import Callable, Coroutine
from dataclasses import dataclass, field
from struct import Struct
from typing import Any

from forebay.api.setting_values import Boolean, Count
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.reply_queues import DIRECT_REPLY_TO
from forebay.store.amqp.consuming import Consuming, Delivery
from forebay.store.amqp.declarations import Declarations, Reply, Table
from forebay.store.amqp.link import Link
from forebay.store.amqp.publishing import Envelope, Publishing
from forebay.store.amqp.routes import Routes
from forebay.store.amqp_codec import frames
from forebay.store.amqp_codec.errors import AmqpError, Code
from forebay.store.amqp_codec.fields import LONG
from forebay.store.amqp_codec.frames import Method
from forebay.store.broker.arguments import checked
from forebay.store.broker.broker import Broker
from forebay.store.broker.subscription import Subscription
from forebay.store.queueing.delivery.consumers import RETURN
from forebay.store.queueing.loop_pass import INPUT

PUBLISH, _ACK = LONG.pack(Method.BASIC_PUBLISH), LONG.pack(Method.BASIC_ACK)
_ACK_FIELDS = Struct(">4xQB")
LARGE_BYTES = 256 << 10
"""Body size in bytes at or above which a publish must wait for the memory budget before its body is read."""
TRANSACTION_OVERHEAD = 1000
"""Estimated memory of each message in a transaction, besides its bytes."""

Pending = Coroutine[Any, Any, None] | None
"""The result of handling a frame: a coroutine to await before the connection's next frame, or None."""


@dataclass(slots=True)
class Transaction:
    """The uncommitted work of a channel."""

    messages: list[tuple[Envelope, bytes]] = field(default_factory=list)
    settlements: list[tuple[list[Delivery], int]] = field(default_factory=list)
    size_bytes: int = 0


class Channel:
    """One open AMQP channel.

    Its methods raise `AmqpError` or `ServiceError`. An error that occurs outside a method call is passed to the `fail`
    callback.
    """

    def __init__(
        self, link: Link, broker: Broker, routes: Routes, number: int, fail: Callable[[AmqpError], None]
    ) -> None:
        self.publishing = Publishing(link, broker, routes, number)
        self.consuming = Consuming(link, number, broker.subscription, fail)
        self.transaction: Transaction | None = None
        self.closed = False
        self._link = link
        self._number = number
        self._fail = fail
        self._broker = broker
        self._declarations = Declarations(link, broker)
        self._acknowledged: list[Delivery] = []
        self._reply_tag: str | None = None

    @property
    def buffered_bytes(self) -> int:
        """Bytes buffered for the partly received message and for the uncommitted transaction."""
        return self.publishing.received + (self.transaction.size_bytes if self.transaction else 0)

    def close(self) -> None:
        """Stop the channel's consumers, and discard its uncommitted transaction, if any."""
        self.consuming.stop()
        self.flush()
        self.closed = True
        self.transaction = None
        self.publishing.close()
        self.consuming.close()
        self._broker.intake.end_read(self, 0)

    async def finish(self) -> None:
        """Close the channel once all messages published so far have been stored or refused."""
        self.consuming.stop()
        self.flush()
        self.consuming.close(is_orderly=True)
        await self.publishing.drain()
        self.close()

    def flush(self) -> None:
        """Apply the acknowledgements that have been batched since the last flush."""
        if self._acknowledged:
            deliveries = self._acknowledged
            self._acknowledged = []
            self._settle(deliveries, pb.DISPOSITION_ACK)

    def frame(self, kind: int, payload: bytes) -> Pending:
        """Handle one frame that the client sent on this channel.

        Publishes and acknowledgements bypass the general method decoder, for speed.
        """
        if kind != self.publishing.expected:
            problem = f"expected a frame of type {self.publishing.expected}, but got one of type {kind}"
            raise AmqpError(Code.UNEXPECTED_FRAME, problem)
        if kind == frames.BODY:
            self._body(payload)
        elif kind == frames.HEADER:
            return self._header(payload)
        elif payload.startswith(PUBLISH):
            self.publishing.begin(payload)
        elif payload.startswith(_ACK) and len(payload) == _ACK_FIELDS.size:
            tag, flags = _ACK_FIELDS.unpack(payload)
            if not self._acknowledged:
                self._broker.loop_pass.add(INPUT, self.flush)
            self._acknowledged += self.consuming.take(tag, multiple=flags & 1)
        else:
            return self._method(*frames.decode_method(payload))
        return None

    def _method(self, method: Method, values: list[Any]) -> Pending:
        self.flush()
        self._broker.publisher.flush()
        name = method.name.lower()
        if not (handler := getattr(self, f"_{name}", None) or getattr(self._declarations, name, None)):
            raise AmqpError(Code.COMMAND_INVALID, f"a client cannot send {method.label} on channel {self._number}")
        reply = handler(*values)
        if asyncio.iscoroutine(reply):
            return self._send_later(reply)
        self._send(reply)
        return None

    async def _send_later(self, reply: Coroutine[Any, Any, Reply]) -> None:
        try:
            with self._link.answering():
                self._send(await reply)
        finally:
            if self.closed:  # The method may have started a consumer since.
                self.close()

    def _send(self, reply: Reply) -> None:
        if reply and not self.closed:
            self._link.send(self._number, *reply)

    # Publishing
    def _header(self, payload: bytes) -> Pending:
        envelope = self.publishing.header(payload)
        if self.publishing.size >= LARGE_BYTES or self.publishing.must_wait(envelope):
            return self._send_later(self._prepare(envelope))
        if not self.publishing.size:
            self._body(b"")
        return None

    async def _prepare(self, envelope: Envelope) -> None:
        if envelope.delayed:
            await self._link.session.prepare_delay()
        if envelope.retained:
            await self._broker.mqtt.open()
        if self.publishing.size >= LARGE_BYTES:
            await self._broker.intake.begin_read(self, self.publishing.size, self._out_of_memory)
        elif not (self.publishing.size or self.closed):
            self._body(b"")

    def _out_of_memory(self) -> None:
        problem = "the store is out of memory and has not confirmed all messages: raise its spec.memory.limit"
        self._fail(AmqpError(Code.CONNECTION_FORCED, problem, "MEMORY_EXHAUSTED"))

    def _body(self, payload: bytes) -> None:
        if (message := self.publishing.body(payload)) is None:
            return
        envelope, body = message
        if len(body) >= LARGE_BYTES:
            self._broker.intake.end_read(self, 0)
        if self.transaction is None:
            self.publishing.publish(envelope, [body])
            return
        self.transaction.messages.append(message)
        self.transaction.size_bytes += len(body) + 2 * len(envelope.serialized) + TRANSACTION_OVERHEAD
        if self.transaction.size_bytes > (limit := self._broker.shares.largest_message):
            raise AmqpError(Code.PRECONDITION_FAILED, f"the transaction exceeds {limit} bytes: commit more often")

    def _confirm_select(self, no_wait: bool) -> Reply:
        if self.transaction:
            raise AmqpError(Code.PRECONDITION_FAILED, "a transactional channel cannot use confirms: open another")
        self.publishing.start_confirms()
        return None if no_wait else (Method.CONFIRM_SELECT_OK,)

    # Consuming
    def _basic_qos(self, size: int, count: int, whole_channel: bool) -> None:
        if size:
            raise AmqpError(Code.NOT_IMPLEMENTED, f"prefetch_size is {size}: use 0, and limit the count")
        self._send((Method.BASIC_QOS_OK,))  # before the deliveries that it allows
        if whole_channel:
            self.consuming.limit_channel(count)
        else:
            self.consuming.limit_consumers(count)

    async def _basic_consume(
        self, name: str, tag: str, no_local: bool, no_ack: bool, exclusive: bool, no_wait: bool, arguments: Table
    ) -> Reply:
        tag = tag or f"amq.ctag-{secrets.token_urlsafe(16)}"
        self.consuming.check_tag(tag)
        priority = checked("x-priority", arguments.get("x-priority", 0), Count(-(2**31), 2**31 - 1))
        whole_prefetch = checked("x-whole-prefetch", arguments.get("x-whole-prefetch", False), Boolean())
        if name != DIRECT_REPLY_TO:
            queue = self._link.session.queue(self._declarations.queue_name(name))
        elif not no_ack or self.publishing.reply_queue:
            raise AmqpError(Code.PRECONDITION_FAILED, f"consume from {name} with no-ack, and once per channel")
        else:
            self._set_reply_queue(tag, f"{name}.{secrets.token_urlsafe(16)}")
            queue = await self._link.session.create_private_queue(self._link.qualify(self.publishing.reply_queue))
        self.consuming.consume(
            queue, tag, no_ack=no_ack, exclusive=exclusive, priority=priority, whole_prefetch=whole_prefetch
        )
        return None if no_wait else (Method.BASIC_CONSUME_OK, tag)

    def _basic_cancel(self, tag: str, no_wait: bool) -> Reply:
        self.consuming.cancel(tag)
        if tag == self._reply_tag:
            self._set_reply_queue(None, "")
        return None if no_wait else (Method.BASIC_CANCEL_OK, tag)

    def _basic_cancel_ok(self, tag: str) -> None:
        """Ignore `basic.cancel-ok`. Some clients send it after the server has cancelled their consumer."""

    def _set_reply_queue(self, tag: str | None, name: str) -> None:
        self._reply_tag = tag
        self.publishing.reply_queue = name

    async def _basic_get(self, name: str, no_ack: bool) -> Reply:
        queue = self._link.session.queue(self._declarations.queue_name(name))
        await queue.catch_up()
        return None if self.closed or await self.consuming.get(queue, no_ack=no_ack) else (Method.BASIC_GET_EMPTY, "")

    def _basic_nack(self, tag: int, multiple: bool, requeue: bool) -> None:
        self._settle(self.consuming.take(tag, multiple=multiple), RETURN if requeue else pb.DISPOSITION_REJECT)

    def _basic_reject(self, tag: int, requeue: bool) -> None:
        disposition = pb.DISPOSITION_REQUEUE if requeue else pb.DISPOSITION_REJECT
        self._settle(self.consuming.take(tag, multiple=False), disposition)

    def _basic_recover_async(self, requeue: bool) -> None:
        if not requeue:
            raise AmqpError(Code.NOT_IMPLEMENTED, "requeue=false: recover with requeue=true")
        self.consuming.settle(self.consuming.take(0, multiple=True), RETURN)

    def _basic_recover(self, requeue: bool) -> None:
        if requeue:  # A client may discard whatever precedes the reply.
            self._send((Method.BASIC_RECOVER_OK,))
        self._basic_recover_async(requeue)

    def _settle(self, deliveries: list[Delivery], disposition: int) -> None:
        if self.transaction is None:
            self.consuming.settle(deliveries, disposition)
        elif deliveries:
            self.transaction.settlements.append((deliveries, disposition))

    def _channel_flow(self, active: bool) -> Reply:
        if not active:
            raise AmqpError(Code.NOT_IMPLEMENTED, "active=false: use basic.qos, or cancel the consumers")
        return Method.CHANNEL_FLOW_OK, True

    def _access_request(self, *_: object) -> Reply:
        return Method.ACCESS_REQUEST_OK, 1

    # Transactions
    def _tx_select(self) -> Reply:
        if self.publishing.confirming:
            raise AmqpError(Code.PRECONDITION_FAILED, "a channel with confirms cannot use transactions: open another")
        self.transaction = self.transaction or Transaction()
        return (Method.TX_SELECT_OK,)

    async def _tx_commit(self) -> Reply:
        """Commit the transaction's messages and acknowledgements, then apply its rejections and requeues.

        The messages and acknowledgements are committed atomically where the queues support that. Otherwise, the
        acknowledgements are applied after the messages have been stored.
        """
        messages = self.transaction.messages if self.transaction else []
        routes = await self.publishing.route_all([envelope for envelope, _ in messages])
        transaction = self._end_transaction()  # It fails if the channel has closed meanwhile.
        for subscription in _subscriptions(transaction.settlements):
            subscription.check()
        self.publishing.refusal = None
        later = transaction.settlements
        with self._broker.publisher.in_one_move() as move:
            for (envelope, body), targets in zip(messages, routes, strict=True):
                self.publishing.publish(envelope, [body], targets)
            self._broker.publisher.flush()
            if move.atomic:
                acknowledged = (item for deliveries, how in later if how == pb.DISPOSITION_ACK for item in deliveries)
                self.consuming.settle(acknowledged, pb.DISPOSITION_ACK)
                later = [(deliveries, how) for deliveries, how in later if how != pb.DISPOSITION_ACK]
        await self.publishing.drain()
        if self.publishing.refusal is not None:
            raise AmqpError(Code.PRECONDITION_FAILED, f"the commit is incomplete: {self.publishing.refusal}")
        if self.closed:
            return None
        await move.committed()
        for settlement in later:
            self.consuming.settle(*settlement)
        for queue in {
            source.queue for source in _subscriptions(later if move.stores_removals else transaction.settlements)
        }:
            await queue.flush_settlements()
        return (Method.TX_COMMIT_OK,)

    def _tx_rollback(self) -> Reply:
        self.consuming.restore(item for deliveries, _ in self._end_transaction().settlements for item in deliveries)
        return (Method.TX_ROLLBACK_OK,)

    def _end_transaction(self) -> Transaction:
        if self.transaction is None:
            raise AmqpError(Code.PRECONDITION_FAILED, "the channel is not transactional: send tx.select first")
        transaction = self.transaction
        self.transaction = Transaction()
        return transaction


def _subscriptions(settlements: list[tuple[list[Delivery], int]]) -> set[Subscription]:
    return {subscription for deliveries, _ in settlements for _, (subscription, _) in deliveries}
