"""Delivers the messages of MQTT shared subscriptions (`$share/...`) to one connection.

Each shared subscription has a queue, from which the connection consumes.
"""

from collections import deque
from collections.abc import Callable, Sequence
from functools import partial
from typing import NamedTuple

from forebay.common.errors import ServiceError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.queue import Queue
from forebay.store.broker.shared_limits import SharedLimits
from forebay.store.broker.subscription import Subscription, SubscriptionFactory
from forebay.store.mqtt.connections.link import Link
from forebay.store.mqtt.wire.errors import MqttError
from forebay.store.mqtt.wire.messages import Publication
from forebay.store.queueing.delivery.consumers import Consumer


class SharedDelivery(NamedTuple):
    """A message delivered through an MQTT shared subscription.

    It returns to the subscription's queue unless it is acknowledged or otherwise settled.
    """

    source: Subscription
    number: int

    def settle(self, disposition: int = pb.DISPOSITION_ACK) -> None:
        """Settle the delivery in its queue, by default with an acknowledgement."""
        self.source.settle([(range(self.number, self.number + 1), disposition, 0)])


class SharedConsumer:
    """Consumes from the queues of one MQTT connection's shared subscriptions.

    It appends the messages to `unsent`, and then calls the `send` callback so that the connection sends them.
    """

    def __init__(
        self, link: Link, subscribe: SubscriptionFactory, limits: SharedLimits, prefetch: int, send: Callable[[], None]
    ) -> None:
        self.unsent: deque[tuple[SharedDelivery, Publication]] = deque()
        self.may_overtake = False
        """Whether `unsent` may contain a QoS 0 message, which can be sent even if the send window is full."""
        self._link = link
        self._subscribe = subscribe
        self._limits = limits
        self._prefetch = prefetch
        self._send = send
        self._active: dict[str, Subscription] = {}
        self._cancelled: list[Subscription] = []
        """The queue consumers that have been stopped, but whose deliveries are not all acknowledged yet."""

    def start(self, name: str, queue: Queue) -> None:
        """Start consuming from `queue`, the queue of the shared subscription with the topic filter `name`.

        The consumer is named after the topic filter. Raises `ServiceError`.
        """
        if name not in self._active:
            consumer = partial(Consumer, name, self._link.client.peer, prefetch=self._prefetch)
            subscription = self._subscribe(queue, consumer, self)
            self._limits.members_change(queue, 1)
            subscription.start()
            self._active[name] = subscription

    def stop(self, name: str) -> None:
        """Stop consuming from the queue of the shared subscription with the topic filter `name`.

        Its unacknowledged messages can still be acknowledged.
        """
        if subscription := self._active.pop(name, None):
            self._limits.members_change(subscription.queue, -1)
            subscription.cancel()
            self._cancelled.append(subscription)
        for finished in [sub for sub in self._cancelled if not sub.consumer.outstanding.count]:
            finished.close()
            self._cancelled.remove(finished)

    def wake(self) -> None:
        """Ask the queues of all of the connection's shared subscriptions for more messages."""
        for subscription in self._active.values():
            subscription.wake()

    def close(self) -> None:
        """Stop consuming, and requeue the unacknowledged messages of this connection's shared subscriptions.

        Other subscribers in the same groups can then receive them.
        """
        self.unsent.clear()
        for subscription in self._active.values():
            if subscription.started:
                self._limits.members_change(subscription.queue, -1)
        for subscription in (*self._active.values(), *self._cancelled):
            subscription.close()

    @property
    def writable(self) -> bool:
        """Whether the shared subscriptions' queues may deliver another batch, which is so when `unsent` is empty.

        See `Receiver`.
        """
        return not self.unsent

    def deliver(
        self, subscription: Subscription, contents: Sequence[bytes], earlier: Sequence[int], first: int
    ) -> None:
        """Accept messages from a shared subscription's queue, and have them sent to the client.

        The deliveries are numbered consecutively from `first`. See `Receiver`.
        """
        for number, content in enumerate(contents, first):
            self.unsent.append((SharedDelivery(subscription, number), Publication(content)))
        self.may_overtake = True
        self._send()

    def cancelled(self, subscription: Subscription, error: ServiceError) -> None:
        """Close the MQTT connection, because the consumer of a shared subscription's queue has failed or was cancelled.

        The client starts consuming from the queue again when it reconnects. Nothing happens if the connection had
        already stopped that consumer.
        """
        if subscription.started:
            self._link.fail(MqttError.of(error))
