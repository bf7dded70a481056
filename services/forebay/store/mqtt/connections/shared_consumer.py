"""Consumes from the queues of a connection's shared subscriptions."""

from collections import deque
from collections.abc import Callable, Sequence
from functools import partial
from typing import NamedTuple

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.errors import ServiceError
from forebay.store.broker.queue import Queue
from forebay.store.broker.shared_limits import SharedLimits
from forebay.store.broker.subscription import Subscription, SubscriptionFactory
from forebay.store.mqtt.connections.link import Link
from forebay.store.mqtt.wire.errors import MqttError
from forebay.store.mqtt.wire.messages import Publication
from forebay.store.queueing.delivery.consumers import Consumer


class SharedDelivery(NamedTuple):
    """A message that returns to its queue unless it is settled."""

    source: Subscription
    number: int

    def settle(self, disposition: int = pb.DISPOSITION_ACK) -> None:
        """Remove it from its queue."""
        self.source.settle([(range(self.number, self.number + 1), disposition, 0)])


class SharedConsumer:
    """A `Receiver`. It calls `send` when it has added to `unsent`."""

    def __init__(
        self, link: Link, subscribe: SubscriptionFactory, limits: SharedLimits, prefetch: int, send: Callable[[], None]
    ) -> None:
        self.unsent: deque[tuple[SharedDelivery, Publication]] = deque()
        self.may_overtake = False
        """Whether `unsent` may have a message with QoS 0, which a full window does not hold up."""
        self._link = link
        self._subscribe = subscribe
        self._limits = limits
        self._prefetch = prefetch
        self._send = send
        self._active: dict[str, Subscription] = {}
        self._cancelled: list[Subscription] = []
        """Those that still wait for acknowledgements."""

    def start(self, name: str, queue: Queue) -> None:
        """Consume for a filter, which becomes the consumer's name. Raises `ServiceError`."""
        if name not in self._active:
            consumer = partial(Consumer, name, self._link.client.peer, prefetch=self._prefetch)
            subscription = self._subscribe(queue, consumer, self)
            self._limits.members_change(queue, 1)
            subscription.start()
            self._active[name] = subscription

    def stop(self, name: str) -> None:
        """Stop consuming for a filter."""
        if subscription := self._active.pop(name, None):
            self._limits.members_change(subscription.queue, -1)
            subscription.cancel()
            self._cancelled.append(subscription)
        for finished in [each for each in self._cancelled if not each.consumer.outstanding.count]:
            finished.close()
            self._cancelled.remove(finished)

    def wake(self) -> None:
        """Ask for more messages."""
        for subscription in self._active.values():
            subscription.wake()

    def close(self) -> None:
        """Return the unacknowledged messages, for the other members of their groups."""
        self.unsent.clear()
        for subscription in self._active.values():
            if subscription.started:
                self._limits.members_change(subscription.queue, -1)
        for subscription in (*self._active.values(), *self._cancelled):
            subscription.close()

    @property
    def writable(self) -> bool:
        """See `Receiver`."""
        return not self.unsent

    def deliver(
        self, subscription: Subscription, contents: Sequence[bytes], earlier: Sequence[int], first: int
    ) -> None:
        """See `Receiver`."""
        for number, content in enumerate(contents, first):
            self.unsent.append((SharedDelivery(subscription, number), Publication(content)))
        self.may_overtake = True
        self._send()

    def cancelled(self, subscription: Subscription, error: ServiceError) -> None:
        """See `Receiver`. The client's next connection opens the queue again."""
        if subscription.started:
            self._link.fail(MqttError.of(error))
