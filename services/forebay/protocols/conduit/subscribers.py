"""Local subscriptions, and the delivery of samples to their handlers."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from typing import NamedTuple, Protocol, runtime_checkable

from forebay.protocols.conduit.wire.messages import Period, SubscriptionMode

Guard = tuple[tuple[int, int], ...]
"""The samples that a subscriber's handler will publish, as pairs of publisher number and payload size.

The handler is called only when the transmit windows have space for all of them.
"""


class Delivery(NamedTuple):
    """Consecutive samples of one resource from one peer."""

    peer_id: bytes
    rid: int
    """The numeric ID of the URI or pattern that the samples were published under.

    It is 0 if they carried a URI instead, or if they came from a device whose ID means another URI on this node.
    """
    uri: str
    """The resource's URI; empty if it is undefined."""
    payloads: list[bytes]


class Handler(Protocol):
    """A subscriber callback."""

    def __call__(self, delivery: Delivery) -> int | None:
        """Receive a batch of samples, and return how many of them, from the first, were accepted.

        None means that all were accepted. The remaining samples are offered again later, unless the subscription has
        ended. However, a refused unreliable sample is skipped.
        """
        ...


@runtime_checkable
class CountsMissed(Protocol):
    """A subscriber's handler that learns how many unreliable samples it has missed by refusing them."""

    def record_missed(self, count: int) -> None:
        """Count samples that this subscriber has refused, and that will not be offered to it again."""
        ...


class BufferedHandler(ABC):
    """A subscriber's handler that can tell in advance how many samples it will accept.

    If all subscribers have such handlers, samples can be passed to them in batches instead of one at a time.
    """

    @property
    def may_overflow(self) -> bool:
        """Whether the handler currently drops samples when its buffer is full, instead of refusing them.

        Such a handler does not slow down the sender.
        """
        return False

    @abstractmethod
    def capacity(self, payloads: list[bytes]) -> int:
        """Return how many of these samples, from the first, the handler is certain to accept in its next call.

        The guarantee does not hold while `may_overflow` is True.
        """


class DurableHandler:
    """Base class that marks a handler as a durable subscription.

    Such a handler stores samples before they are acknowledged. Publishers learn that the subscription is durable.
    """


class Subscription(NamedTuple):
    """A local subscriber."""

    number: int
    rid: int
    handler: Handler
    guard: Guard = ()
    """The writes that this subscriber's handler will make, as pairs of publisher number and payload size.

    The handler is called only when all of them would fit into the transmit windows.
    """
    mode: SubscriptionMode = SubscriptionMode.PUSH
    period: Period | None = None
    """The schedule of a subscription in a periodic mode; otherwise None."""
    history: int = 0
    """Number of recent samples per resource to request on subscribing."""

    @property
    def durable(self) -> bool:
        """Whether it is a durable subscription."""
        return isinstance(self.handler, DurableHandler)

    @property
    def has_ended(self) -> bool:
        """Whether the subscriber's handler has stopped accepting samples for good. Senders do not wait for it then."""
        return getattr(self.handler, "has_ended", False)


class Recipients(NamedTuple):
    """The local subscriptions that a sample must be delivered to, with the sample's resource ID and URI."""

    subscriptions: Sequence[Subscription]
    rid: int
    """The numeric ID of the resource that the sample was published under.

    It is 0 if the sample carried a URI instead, or if it came from a device whose ID means another URI on this node.
    """
    uri: str
    """The resource's URI; empty if it is undefined."""


def take_or_discard(
    delivery: Delivery, subscriptions: Sequence[Subscription], admits: Callable[[Guard], bool], taken: set[int]
) -> tuple[int, int]:
    """Deliver reliable samples to subscribers, and return the numbers of accepted and discarded samples.

    Samples that were not accepted are discarded if all subscriptions have ended. Otherwise none is discarded, and the
    caller must offer them again later. `taken` is updated with the subscriptions that already have the first of those
    samples, so that they do not get it twice.
    """
    count = len(delivery.payloads)
    accepted = deliver(delivery, subscriptions, admits, taken)
    if accepted < count and all(subscription.has_ended for subscription in subscriptions):
        return accepted, count - accepted
    return accepted, 0


def deliver(
    delivery: Delivery, subscriptions: Sequence[Subscription], admits: Callable[[Guard], bool], taken: set[int]
) -> int:
    """Deliver samples in order to all subscribers, and return how many samples were fully delivered.

    A sample is fully delivered when every subscription that has not ended has accepted it, and at least one has.
    Delivery stops at the first sample that a subscriber refuses. `taken` is updated with the subscriptions that already
    have that sample, so that they are skipped when it is offered again. A subscriber is therefore never more than one
    sample ahead of the others.
    """
    if len(subscriptions) == 1 and not subscriptions[0].guard and not taken:
        accepted = subscriptions[0].handler(delivery)
        return len(delivery.payloads) if accepted is None else accepted
    buffers = _holding_buffers(subscriptions)
    payloads, position = delivery.payloads, 0
    while position < len(payloads):
        count = 1
        if buffers and not taken:
            rest = payloads[position:]
            count = max(1, min(buffer.capacity(rest) for buffer in buffers))
        part = payloads[position : position + count]
        given = _give(delivery._replace(payloads=part), subscriptions, admits, taken)
        if not given:
            break
        taken.clear()
        position += given
    return position


def offer(delivery: Delivery, subscriptions: Sequence[Subscription], admits: Callable[[Guard], bool]) -> int:
    """Offer each unreliable sample once to each subscriber, and return the total number of refusals.

    A subscriber that refuses a sample misses it. The other subscribers are not affected.
    """
    refusals = 0
    for subscription in subscriptions:
        if subscription.has_ended:
            continue
        alone = (subscription,)
        accepted = deliver(delivery._replace(payloads=delivery.payloads[:]), alone, admits, set())
        missed = int(accepted < len(delivery.payloads))
        # Offering the whole rest again after each refusal would take quadratic time.
        for payload in delivery.payloads[accepted + 1 :]:
            if subscription.has_ended:
                break
            missed += not deliver(delivery._replace(payloads=[payload]), alone, admits, set())
        if missed and isinstance(subscription.handler, CountsMissed) and not subscription.has_ended:
            subscription.handler.record_missed(missed)
        refusals += missed
    return refusals


def may_overflow(subscriptions: Sequence[Subscription]) -> bool:
    """Return whether any of these subscribers drops samples, instead of refusing them, when it is full."""
    return any(isinstance(sub.handler, BufferedHandler) and sub.handler.may_overflow for sub in subscriptions)


def _holding_buffers(subscriptions: Sequence[Subscription]) -> list[BufferedHandler]:
    """Return the handlers of these subscriptions, provided that each is a buffer with backpressure.

    Such a handler can report its free capacity, and makes senders wait rather than overflow. Return an empty list if
    any handler is of another kind, or if any subscription has a `guard`.
    """
    handlers: list[object] = [subscription.handler for subscription in subscriptions if not subscription.guard]
    buffers = [handler for handler in handlers if isinstance(handler, BufferedHandler)]
    return buffers if len(buffers) == len(subscriptions) and not may_overflow(subscriptions) else []


def _give(
    delivery: Delivery, subscriptions: Sequence[Subscription], admits: Callable[[Guard], bool], taken: set[int]
) -> int:
    """Pass a batch of samples to each subscription that is not in `taken`, and add those that accept it.

    Return the largest number of samples that any subscription has accepted. Stop and return 0 if a subscription that
    has not ended refuses the batch, or if the writes in a subscription's `guard` would not fit.
    """
    count = len(delivery.payloads)
    most = 1 if taken else 0
    for subscription in subscriptions:
        if subscription.number in taken:
            continue
        if subscription.guard and not admits(subscription.guard):
            return 0
        accepted = subscription.handler(delivery)
        if accepted != 0:
            taken.add(subscription.number)
            most = max(most, min(accepted or count, count))
        elif not subscription.has_ended:
            return 0
    return most
