"""The consuming side of a channel: its consumers, delivery tags and acknowledgements."""

from collections import OrderedDict
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from itertools import takewhile

from forebay.common.errors import NotFoundError, ServiceError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.amqp.link import Link
from forebay.store.amqp.unused_prefetch import UnusedPrefetch
from forebay.store.amqp_codec import frames
from forebay.store.amqp_codec.deliveries import DeliveryEncoder
from forebay.store.amqp_codec.errors import AmqpError, Code
from forebay.store.amqp_codec.frames import Method
from forebay.store.broker.queue import Queue
from forebay.store.broker.subscription import UNLIMITED, Subscription, SubscriptionFactory
from forebay.store.listeners.output import CHUNK_BYTES
from forebay.store.queueing.delivery.consumers import RETURN, Consumer
from forebay.store.queueing.delivery.shared_prefetch import SharedPrefetch

MAX_CONSUMERS = 1000
"""Maximum number of consumers on one channel."""

Delivery = tuple[int, tuple[Subscription, int]]
"""An unacknowledged delivery, as the tuple (delivery tag, (subscription, offset)).

The AMQP channel and the subscription number their deliveries separately. Adding the offset to the channel's delivery
tag gives the number under which the subscription knows the delivery.
"""


class Consuming:
    """Tracks the consumers and unacknowledged deliveries of one AMQP channel, and sends their messages.

    It implements `Receiver`. The `fail` callback closes the channel.
    """

    def __init__(
        self, link: Link, channel: int, subscribe: SubscriptionFactory, fail: Callable[[AmqpError], None]
    ) -> None:
        self.consumers: dict[str, Subscription] = {}
        """The channel's active subscriptions, by consumer tag."""
        self.unacked: OrderedDict[int, tuple[Subscription, int]] = OrderedDict()
        self.prefetch = 0
        """The prefetch limit that each new consumer gets; 0 for no limit."""
        self._link = link
        self._channel = channel
        self._subscribe = subscribe
        self._fail = fail
        self._shared = SharedPrefetch()
        self._unused_prefetch = UnusedPrefetch()
        self._has_priorities = False
        self._holders: dict[Subscription, None] = {}
        """The subscriptions that belong to no active consumer, but are kept until their deliveries are settled.

        They come from cancelled consumers or from `basic.get` calls.
        """
        self._getters: dict[Queue, Subscription] = {}
        self._encoders: dict[Subscription, DeliveryEncoder] = {}
        self._first_prefetches: dict[Subscription, int] = {}
        self._next_tag = 1
        self._counted = 0
        """The number of this channel's consumers that count against the connection's limits."""

    # Consumers
    def check_tag(self, tag: str) -> None:
        """Raise `AmqpError` unless the channel can have a new consumer with this tag."""
        if tag in self.consumers:
            raise AmqpError(Code.NOT_ALLOWED, f"the consumer tag '{tag}' is in use on this channel: choose another")
        if len(self.consumers) >= MAX_CONSUMERS:
            raise AmqpError(Code.NOT_ALLOWED, f"a channel may have {MAX_CONSUMERS} consumers: open another")

    def consume(
        self, queue: Queue, tag: str, *, no_ack: bool, exclusive: bool, priority: int, whole_prefetch: bool
    ) -> None:
        """Start a consumer. Its deliveries begin in the next iteration of the event loop."""
        self._count(len(self.consumers) + 1)
        self._unused_prefetch.reset()
        peer = self._link.client.peer
        prefetch = (not no_ack and self.prefetch) or UNLIMITED
        consumer = partial(
            Consumer,
            tag,
            peer,
            prefetch=prefetch,
            exclusive=exclusive,
            no_ack=no_ack,
            priority=priority,
            shared=None if no_ack else self._shared,
            whole_prefetch=whole_prefetch,
            is_amqp=True,
        )
        subscription = self._subscribe(queue, consumer, self)
        try:
            subscription.start(immediate=True)
        except ServiceError as error:
            if error.reason == "EXCLUSIVE":
                raise AmqpError.in_exclusive_use(queue.spec.name, error) from None
            raise
        self.consumers[tag] = subscription
        self._first_prefetches[subscription] = prefetch
        self._has_priorities |= priority != 0
        self._encoders[subscription] = DeliveryEncoder(self._channel, self._link.frame_max, tag)

    async def get(self, queue: Queue, *, no_ack: bool) -> bool:
        """Send the first message of a queue, and return whether it had one."""
        getter = None if no_ack else self._getters.get(queue)
        if getter is None or getter.consumer.left:
            getter = self._subscribe(
                queue, partial(Consumer, "", self._link.client.peer, no_ack=no_ack, is_amqp=True), self
            )
            self._holders[getter] = None
            if not no_ack:
                self._getters[queue] = getter
        try:
            return await getter.get()
        finally:
            self._close_if_done(getter)

    def cancel(self, tag: str) -> None:
        """Stop a consumer, if it exists."""
        if subscription := self.consumers.pop(tag, None):
            self._count(len(self.consumers))
            subscription.cancel()
            self._shared.waiting.pop(tag, None)
            self._holders[subscription] = None
            self._close_if_done(subscription)

    def cancelled(self, subscription: Subscription, error: ServiceError) -> None:
        """Handle a subscription that its queue has cancelled. See `Receiver`."""
        tag = subscription.consumer.name
        consuming = self.consumers.get(tag) is subscription
        if consuming:
            del self.consumers[tag]
            self._count(len(self.consumers))
        self._close(subscription)
        self._shared.take_turns(self._request)
        if error.reason == "ACK_TIMEOUT":
            self._fail(AmqpError.acknowledgement_timeout(self._channel, subscription.queue.spec.ack_timeout_ms, error))
        elif not isinstance(error, NotFoundError):
            self._fail(AmqpError.of(error))
        elif consuming and "consumer_cancel_notify" in self._link.capabilities:
            self._link.notify(frames.method_frame(self._channel, Method.BASIC_CANCEL, tag, True))

    def limit_consumers(self, prefetch: int) -> None:
        """Limit the unacknowledged deliveries of each new consumer."""
        self.prefetch = prefetch
        if self.consumers:
            self._unused_prefetch.note(self._raise_prefetches)

    def _raise_prefetches(self) -> None:
        """Apply the channel's prefetch limit to its consumers of quorum queues.

        No consumer gets less than the limit that it started with.
        """
        for subscription, first in self._first_prefetches.items():
            if subscription.started and subscription.queue.spec.is_quorum:
                subscription.consumer.prefetch = max(first, self.prefetch)
                subscription.wake()

    def limit_channel(self, prefetch: int) -> None:
        """Limit the unacknowledged deliveries of all consumers together."""
        self._shared.limit = prefetch
        self._shared.take_turns(self._request)

    def _request(self, tag: str) -> None:
        if subscription := self.consumers.get(tag):
            for preferred in self._higher_priority_consumers(subscription) if self._has_priorities else ():
                preferred.request()
            subscription.request()

    def _higher_priority_consumers(self, subscription: Subscription) -> list[Subscription]:
        """Return the channel's consumers of the same queue that have a higher priority, highest first."""
        rivals = (other for other in self.consumers.values() if other.queue is subscription.queue)
        higher = (other for other in rivals if other.consumer.priority > subscription.consumer.priority)
        return sorted(higher, key=lambda other: -other.consumer.priority)

    def wake(self) -> None:
        """Let every consumer request more messages from its queue."""
        for subscription in self.consumers.values():
            subscription.wake()

    def stop(self) -> None:
        """Stop sending messages to all of this channel's consumers.

        Do this before closing them. Otherwise, the messages that one consumer requeues would go to the next consumer,
        and count as delivered again.
        """
        for subscription in self.consumers.values():
            subscription.consumer.credit = 0

    def close(self, *, is_orderly: bool = False) -> None:
        """Stop all consumers, and requeue the unacknowledged deliveries.

        `is_orderly` says that the client has asked for this, so that no message is suspected of having killed it.
        """
        self.stop()
        self._unused_prefetch.reset()
        for subscription in (*self.consumers.values(), *self._holders):
            subscription.consumer.can_run_alone &= not is_orderly
            self._close(subscription)
        self.consumers.clear()
        self._count(0)
        self.unacked.clear()

    def _count(self, consumers: int) -> None:
        try:
            self._link.client.add_consumers(consumers - self._counted)
        except ServiceError as error:
            raise AmqpError(Code.NOT_ALLOWED, error.message, error.reason) from None
        self._counted = consumers

    def _close_if_done(self, subscription: Subscription) -> None:
        if not (subscription.started or subscription.consumer.outstanding.count):
            self._close(subscription)

    def _close(self, subscription: Subscription) -> None:
        subscription.close()
        self._encoders.pop(subscription, None)
        self._first_prefetches.pop(subscription, None)
        self._holders.pop(subscription, None)
        if self._getters.get(subscription.queue) is subscription:
            del self._getters[subscription.queue]

    # Deliveries
    @property
    def writable(self) -> bool:
        """Whether the receiver can accept another batch. See `Receiver`."""
        return self._link.output.ready

    def deliver(
        self, subscription: Subscription, contents: Sequence[bytes], earlier: Sequence[int], first: int
    ) -> None:
        """Send stored messages to the client, with delivery numbers that start at `first`. See `Receiver`."""
        tag = self._next_tag
        self._next_tag += len(contents)
        if not subscription.consumer.no_ack:
            origin = subscription, first - tag
            for new_tag in range(tag, self._next_tag):
                self.unacked[new_tag] = origin
        self._link.delivered += len(contents)
        queue = subscription.queue
        encoder = self._encoders.get(subscription)
        if encoder is None:
            encoder = DeliveryEncoder(self._channel, self._link.frame_max, "", queue.ready_messages)
        counted = bool(queue.spec.is_quorum or queue.spec.delivery_limit)
        for encoded, large_body in encoder.encode(contents, earlier, tag, CHUNK_BYTES, counted=counted):
            self._link.gather(encoded)
            if large_body:
                self._link.write_body(self._channel, large_body)

    # Settlements
    def take(self, tag: int, *, multiple: bool) -> list[Delivery]:
        """Remove and return the deliveries that an ack, nack or reject refers to.

        Raises `AmqpError` for an unknown tag.
        """
        unacked = self.unacked
        if tag not in unacked and (tag or not multiple):
            raise AmqpError(Code.PRECONDITION_FAILED, f"unknown delivery tag {tag}: settle each once, on its channel")
        if not multiple:
            return [(tag, unacked.pop(tag))]
        return [(key, unacked.pop(key)) for key in list(takewhile((tag or self._next_tag).__ge__, unacked))]

    def restore(self, deliveries: Iterable[Delivery]) -> None:
        """Mark deliveries as unacknowledged again, after `take` has removed them."""
        self.unacked = OrderedDict(sorted([*self.unacked.items(), *deliveries]))

    def settle(self, deliveries: Iterable[Delivery], disposition: int) -> None:
        """Acknowledge, reject or requeue deliveries that `take` has returned, as `disposition` says.

        Consecutive deliveries are passed to their queue as a single range.
        """
        ranges: dict[Subscription, list[list[int]]] = {}
        for tag, (subscription, offset) in deliveries:
            own = ranges.setdefault(subscription, [])
            number = tag + offset
            if own and own[-1][1] == number:
                own[-1][1] += 1
            else:
                own.append([number, number + 1])
        for subscription, own in ranges.items():
            is_counted = disposition == RETURN and self._link.session.broker.policies.counts_nacks(
                subscription.queue.spec
            )
            effective = pb.DISPOSITION_REQUEUE if is_counted else disposition
            subscription.settle([(range(start, stop), effective, 0) for start, stop in own])
            if not subscription.started:
                self._close_if_done(subscription)
        if self._shared.waiting:
            self._shared.take_turns(self._request)
