"""Local subscriptions, and the delivery of samples to their handlers."""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import TYPE_CHECKING, NamedTuple, Protocol, runtime_checkable

from forebay.protocols.conduit.wire.messages import SubscriptionMode

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from forebay.protocols.conduit.wire.messages import Period

Guard = tuple[tuple[int, int], ...]
"""Pairs of publisher number and payload size that must fit into the transmit windows."""


class Delivery(NamedTuple):
    """Consecutive samples of one resource from one peer."""

    peer_id: bytes
    rid: int
    """The resource or selection that was written; 0 if the peer wrote by URI."""
    uri: str
    """The resource's URI; empty if it is undefined."""
    payloads: list[bytes]


class Handler(Protocol):
    """A subscriber callback."""

    def __call__(self, delivery: Delivery) -> int | None:
        """Return how many leading samples were accepted, or None for all. The rest are offered again later."""
        ...


@runtime_checkable
class CountsMissed(Protocol):
    """A handler that accounts for the unreliable samples that it has refused."""

    def record_missed(self, count: int) -> None:
        """Record refused samples that will not be offered again."""
        ...


class BufferedHandler(ABC):
    """A handler that knows beforehand what it accepts, so that it can get whole batches beside other subscribers."""

    @property
    def may_overflow(self) -> bool:
        """Whether it could now lose samples rather than refuse them, so that only the cost of delivering paces them."""
        return False

    @abstractmethod
    def capacity(self, payloads: list[bytes]) -> int:
        """Return a number of leading samples that the next call is certain to accept, unless it `may_overflow`."""


class DurableHandler:
    """Marks a handler whose samples are stored before they are acknowledged. Publishers are notified."""


class Subscription(NamedTuple):
    """A local subscriber."""

    number: int
    rid: int
    handler: Handler
    guard: Guard = ()
    """The handler runs only when all of these writes would fit at the same time."""
    mode: SubscriptionMode = SubscriptionMode.PUSH
    period: Period | None = None
    """Only for the periodic modes."""
    history: int = 0
    """Number of recent samples per resource to request on subscribing."""

    @property
    def durable(self) -> bool:
        """Whether it is a durable subscription."""
        return isinstance(self.handler, DurableHandler)

    @property
    def has_ended(self) -> bool:
        """Whether the handler says that it will never accept a sample again, so that nothing waits for it."""
        return getattr(self.handler, "has_ended", False)


class Recipients(NamedTuple):
    """The local subscriptions that match a sample, and its resource."""

    subscriptions: Sequence[Subscription]
    rid: int
    """The resource that was written; 0 for a write by URI."""
    uri: str
    """The resource's URI; empty if it is undefined."""


def take_or_discard(
    delivery: Delivery, subscriptions: Sequence[Subscription], admits: Callable[[Guard], bool], taken: set[int]
) -> tuple[int, int]:
    """Deliver reliable samples. Return how many leading ones a subscription took, and how many after those none will.

    Any others wait for a subscriber that has refused them. For `taken`, see `deliver`.
    """
    count = len(delivery.payloads)
    accepted = deliver(delivery, subscriptions, admits, taken)
    if accepted < count and all(each.has_ended for each in subscriptions):
        return accepted, count - accepted
    return accepted, 0


def deliver(
    delivery: Delivery, subscriptions: Sequence[Subscription], admits: Callable[[Guard], bool], taken: set[int]
) -> int:
    """Deliver samples and return how many leading ones were accepted: by all subscribers that remain, and at least one.

    `taken` records who already has the next sample, so that nobody gets it twice because another subscriber refused it.
    No subscriber gets further ahead than that.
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
            count = max(1, min(each.capacity(rest) for each in buffers))
        part = payloads[position : position + count]
        given = _give(delivery._replace(payloads=part), subscriptions, admits, taken)
        if not given:
            break
        taken.clear()
        position += given
    return position


def offer(delivery: Delivery, subscriptions: Sequence[Subscription], admits: Callable[[Guard], bool]) -> int:
    """Offer unreliable samples once to each subscriber, whatever the others do, and return the number of refusals."""
    refusals = 0
    for subscription in subscriptions:
        missed, rest = 0, delivery.payloads[:]
        while (count := len(rest)) and not subscription.has_ended:
            accepted = deliver(delivery._replace(payloads=rest), (subscription,), admits, set())
            missed += accepted < count
            rest = rest[accepted + 1 :]
        if missed and isinstance(subscription.handler, CountsMissed):
            subscription.handler.record_missed(missed)
        refusals += missed
    return refusals


def may_overflow(subscriptions: Sequence[Subscription]) -> bool:
    """Return whether faster deliveries could overrun a subscriber."""
    return any(isinstance(each.handler, BufferedHandler) and each.handler.may_overflow for each in subscriptions)


def _holding_buffers(subscriptions: Sequence[Subscription]) -> list[BufferedHandler]:
    """Return the handlers if they can all share batches, and otherwise none."""
    handlers: list[object] = [each.handler for each in subscriptions if not each.guard]
    buffers = [each for each in handlers if isinstance(each, BufferedHandler)]
    return buffers if len(buffers) == len(subscriptions) and not may_overflow(subscriptions) else []


def _give(
    delivery: Delivery, subscriptions: Sequence[Subscription], admits: Callable[[Guard], bool], taken: set[int]
) -> int:
    """Return the most samples that any subscriber took, or 0 if one has refused them."""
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
