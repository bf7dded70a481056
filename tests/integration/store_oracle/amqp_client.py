"""Applies random operations to one broker, and records what it answers and delivers."""

from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

import pika
from pika.adapters.blocking_connection import BlockingChannel
from pika.exceptions import AMQPError, ChannelClosedByBroker, NackError, UnroutableError

from integration.store_oracle.amqp_operations import HAS_BCC, LIMITED, QUORUM
from integration.store_oracle.differences import Difference, unless

Message = dict[str, Any]
PHRASES = ("no queue", "no exchange", "inequivalent arg", "in use", "not empty", "unknown delivery tag")
"""What frameworks look for in the text of an error."""


@dataclass
class Reader:
    """A consumer of one queue, or a channel that receives from it with `basic.get`."""

    channel: BlockingChannel
    queue: str
    unsettled: list[Message] = field(default_factory=list)
    is_shared: bool = False
    """Whether its channel has had another consumer, so that nothing may affect the whole channel."""


class Client:
    """One connection. What it does depends only on what it has received, so it does the same on equal brokers."""

    def __init__(self, url: str) -> None:
        self.deliveries: dict[str, list[Message]] = {}
        """By consumer tag, since it was last cleared."""
        self._connection = pika.BlockingConnection(pika.URLParameters(f"{url}?heartbeat=0"))
        self._sender: BlockingChannel | None = None
        self._readers: dict[str, Reader] = {}
        self._arguments: dict[str, dict[str, Any]] = {}
        self._returned: dict[str, int] = {}
        """The number of requeued messages that each queue may still have."""
        self._has_restarted = False

    def close(self) -> None:
        with suppress(AMQPError):
            self._connection.close()

    @property
    def _channel(self) -> BlockingChannel:
        """The channel for operations that may fail."""
        if not self._sender or self._sender.is_closed:
            self._sender = self._connection.channel()
            self._sender.confirm_delivery()
        return self._sender

    def apply(self, name: str, arguments: dict[str, Any]) -> object:
        """Return the broker's answer, with only the `PHRASES` of an error."""
        try:
            if hasattr(self, name):
                return getattr(self, name)(**arguments)
            reply = getattr(self._channel, name)(**arguments).method
        except ChannelClosedByBroker as error:
            return "closed", error.reply_code, [each for each in PHRASES if each in error.reply_text]
        if name == "queue_declare":
            return reply.NAME, reply.queue, comparable_counts(reply.queue, reply.message_count, reply.consumer_count)
        return reply.NAME, vars(reply)

    def note_declaration(self, queue: str, arguments: dict[str, Any]) -> None:
        self._arguments[queue] = arguments

    def resume(self, earlier: Client) -> None:
        """Continue the work of an earlier client after a restart."""
        self._has_restarted = True
        self._returned = earlier._returned

    # Observation
    def receive(self) -> None:
        """Take the deliveries that have arrived."""
        with suppress(ChannelClosedByBroker):  # pika raises it again, after `apply` has reported it.
            self._connection.process_data_events(0)

    def counts(self, queue: str) -> tuple[int, int] | None:
        """Return the number of ready messages and of consumers, or None if the queue is missing."""
        with suppress(ChannelClosedByBroker):
            reply = self._channel.queue_declare(queue, passive=True).method
            return comparable_counts(queue, reply.message_count, reply.consumer_count)
        return None

    def count_unsettled(self, queue: str) -> int:
        return sum(len(each.unsettled) for each in self._readers.values() if each.queue == queue)

    def forget(self, queue: str) -> None:
        """Close the channels of a queue that has been deleted."""
        for name in [name for name, reader in self._readers.items() if reader.queue == queue]:
            reader = self._readers.pop(name)
            if not reader.is_shared:
                reader.channel.close()
        self._returned.pop(queue, None)

    # Operations
    def publish(self, exchange: str, key: str, body: bytes, mandatory: bool, **properties: Any) -> object:
        if properties.get("expiration") == "0" and not unless(Difference.EXPIRY, (self.counts(key) or [0])[0] > 0):
            del properties["expiration"]
        try:
            self._channel.basic_publish(exchange, key, body, pika.BasicProperties(**properties), mandatory)
        except UnroutableError as error:
            return [_describe(each.method, each.properties, each.body) for each in error.messages]
        except NackError:
            return "nack"
        return "ack"

    def get(self, queue: str, auto_ack: bool) -> Message | None:
        is_single = QUORUM in queue and self._arguments.get(queue, {}).get("x-single-active-consumer", False)
        if not unless(Difference.LENIENT, is_single):
            return None
        reader = None if auto_ack or self.counts(queue) is None else self._reader(queue, queue)
        method, properties, body = (reader.channel if reader else self._channel).basic_get(queue, auto_ack)
        if not method:
            self._returned.pop(queue, None)
            return None
        message = self._received(queue, _describe(method, properties, body))
        if reader:
            reader.unsettled.append(message)
        return message

    def drain(self, queue: str) -> list[Message]:
        return list(iter(lambda: self.get(queue, auto_ack=True), None))

    def empty(self, queue: str) -> list[Message]:
        """Acknowledge what is held of a queue without consumers, and take the rest."""
        for reader in self._readers.values():
            while reader.queue == queue and reader.unsettled:
                self._settle(reader, reader.unsettled[:1], "ack", multiple=False)
        return self.drain(queue)

    def consume(self, queue: str, prefetch: int, priority: int, beside: int | None = None) -> None:
        """Start a consumer, on the channel of the one that `beside` selects if it is given.

        The priority is also the tag, and so differs from all others: see `Difference.TURNS`.
        """
        if self.counts(queue) is None:
            return
        tag = str(priority)
        consumers = [each for name, each in self._readers.items() if name != each.queue]
        if beside is not None and consumers:
            other = consumers[beside % len(consumers)]
            other.is_shared = True
            self._readers[tag] = Reader(other.channel, queue, is_shared=True)
        reader = self._reader(tag, queue)

        def on_message(_: BlockingChannel, *parts: Any) -> None:
            reader.unsettled.append(self._received(queue, _describe(*parts)))
            # Two queues may deliver to one channel in either order.
            hidden = {"delivery_tag": 0} if reader.is_shared else {}
            self.deliveries.setdefault(tag, []).append(reader.unsettled[-1] | hidden)

        reader.channel.basic_qos(prefetch_count=prefetch)
        reader.channel.basic_consume(queue, on_message, consumer_tag=tag, arguments={"x-priority": priority})

    def settle(self, index: int, how: str, multiple: bool) -> object:
        readers = [each for each in self._readers.values() if each.unsettled]
        if not readers:
            self._channel.basic_ack(1 << 40, multiple)
            return self._channel.basic_qos()
        reader = readers[index % len(readers)]
        multiple = multiple and not reader.is_shared
        stop = index // 10 % len(reader.unsettled) + 1
        chosen = reader.unsettled[0 if multiple else stop - 1 : stop]
        if how == "requeue" and not self._may_requeue(reader.queue, chosen):
            how = "reject"
        has_levels = len({each.get("priority", 0) for each in chosen}) > 1
        if not unless(Difference.REJECTION_ORDER, how == "reject" and has_levels):
            chosen = chosen[:1]
        self._settle(reader, chosen, how, multiple)
        return reader.queue, how, [each["body"] for each in chosen]

    def leave(self, index: int, how: str) -> object:
        """End a consumer, or return all that a channel holds."""
        if not self._readers:
            return None
        name = list(self._readers)[index % len(self._readers)]
        reader = self._readers[name]
        if how == "cancel" or reader.is_shared:
            reader.channel.basic_cancel(name)
        elif not self._may_requeue(reader.queue, reader.unsettled, closing=True):
            return None
        else:
            self._note_returned(reader.queue, len(reader.unsettled))
            reader.unsettled.clear()
            if how == "recover":
                reader.channel.basic_recover(requeue=True)
            else:
                _close_with_consumers(self._readers.pop(name).channel)
        return reader.queue, name, how

    def finish(self) -> bool:
        """Take a step towards a state that a restart may interrupt, and return whether there was one to take."""
        for reader in self._readers.values():
            for tag in reader.channel.consumer_tags:
                reader.channel.basic_cancel(tag)
                return True
        for reader in self._readers.values():
            # RabbitMQ can lose the dead letter of a delivery that reaches its limit through the restart.
            may_stay = unless(Difference.SET_ASIDE, QUORUM in reader.queue)
            if reader.unsettled and not (may_stay and self._may_requeue(reader.queue, reader.unsettled)):
                self._settle(reader, reader.unsettled[:1], "ack", multiple=False)
                return True
        return False

    def _may_requeue(self, queue: str, messages: list[Message], *, closing: bool = False) -> bool:
        is_instant = self._arguments.get(queue, {}).get("x-message-ttl") == 0
        if not unless(Difference.ZERO_TTL, any(is_instant or each.get("expiration") == "0" for each in messages)):
            return False
        if not messages:
            return True
        if QUORUM not in queue:
            is_consumed = any(
                each.queue == queue and name in each.channel.consumer_tags for name, each in self._readers.items()
            )
            return unless(Difference.FULL_REQUEUE, LIMITED in queue and is_consumed)
        is_mixed = len(messages) > 1 and any(each["redelivered"] or each.get("priority", 0) > 4 for each in messages)
        is_ordered = unless(Difference.QUORUM_REQUEUE, is_mixed or self._returned.get(queue, 0) > 0)
        return is_ordered and unless(Difference.DELIVERY_LIMIT, closing and len(messages) > 1)

    def _settle(self, reader: Reader, messages: list[Message], how: str, multiple: bool) -> None:
        reader.unsettled[:] = [each for each in reader.unsettled if each not in messages]
        if how == "requeue":
            self._note_returned(reader.queue, len(messages))
        if how == "ack":
            reader.channel.basic_ack(messages[-1]["delivery_tag"], multiple)
        else:
            reader.channel.basic_nack(messages[-1]["delivery_tag"], multiple, requeue=how == "requeue")
        reader.channel.queue_declare(reader.queue, passive=True)  # A round trip, since settlements have no reply.

    def _note_returned(self, queue: str, count: int) -> None:
        self._returned[queue] = self._returned.get(queue, 0) + count

    def _received(self, queue: str, message: Message) -> Message:
        self._returned[queue] = max(0, self._returned.get(queue, 0) - 1)
        if not unless(Difference.REDELIVERED, self._has_restarted and QUORUM not in queue):
            message["redelivered"] = True
        return message

    def _reader(self, name: str, queue: str) -> Reader:
        if name not in self._readers:
            self._readers[name] = Reader(self._connection.channel(), queue)
        return self._readers[name]


def comparable_counts(queue: str, ready: int, consumers: int) -> tuple[int, int]:
    return ready, consumers if unless(Difference.QUORUM_CONSUMERS, QUORUM in queue) else 0


def _close_with_consumers(channel: BlockingChannel) -> None:
    """Close a channel as a crash would. pika cancels its consumers first, which has effects of its own."""
    channel._consumer_infos.clear()
    channel._impl._consumers.clear()
    channel.close()


def _describe(method: object, properties: pika.BasicProperties, body: bytes) -> Message:
    fields = {name: value for name, value in vars(properties).items() if value is not None}
    deaths = fields.get("headers", {}).get("x-death", ())
    for death in deaths:
        del death["time"]
    for death in deaths[:-1]:
        if not unless(Difference.BLIND_COPIES, HAS_BCC in fields["headers"]):
            del death["routing-keys"]
    if not unless(Difference.QUORUM_LETTERS, any(QUORUM in death["queue"] for death in deaths)):
        fields["headers"].pop("x-delivery-count", None)
        fields["redelivered"] = True
    return vars(method) | fields | {"body": (body[:5], len(body), hash(body))}
