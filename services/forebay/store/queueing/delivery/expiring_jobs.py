"""Decides when messages that are reserved for a disconnected consumer are offered to other consumers.

This applies to the messages that would expire while the queue waits for that consumer to reconnect. No I/O.
"""

from collections import deque
from collections.abc import Iterator
from typing import NamedTuple

from forebay.protocols.store.jobs import MIN_RESERVATION_SECONDS, yield_time
from forebay.store.queueing.delivery.outstanding import OutstandingDeliveries
from forebay.store.queueing.delivery.redelivery import delay_seconds
from forebay.store.queueing.delivery.unowned import delivery_count
from forebay.store.queueing.queue_core import QueueCore


class Offer(NamedTuple):
    """A period in which other consumers may take a message that is reserved for a disconnected consumer.

    `begin` and `end` are monotonic times, and `number` is the message's delivery number.
    """

    begin: float
    end: float
    number: int


class ExpiringJobs:
    """Tracks the messages that are reserved for one disconnected consumer (worker) and will expire soon.

    Their TTL ends before the worker's deadline to reconnect, so they are offered to other consumers early.
    """

    def __init__(self, core: QueueCore, reserved: OutstandingDeliveries, reservation: float) -> None:
        """Plan when to offer a disconnected worker's messages to other consumers, before their TTL ends.

        `reserved` has the deliveries that the queue keeps for the worker. The worker has `reservation` seconds left to
        reconnect.
        """
        self._later = deque(sorted(_plan_offers(core, reserved, reservation)))
        self.offered: list[Offer] = []

    @property
    def due_at(self) -> float | None:
        """The monotonic time at which the next delivery is offered to other consumers, if any."""
        return self._later[0].begin if self._later else None

    def advance(self, now: float) -> bool:
        """Make a disconnected worker's soon-to-expire messages available to other consumers, if it is time.

        Returns whether any more messages have become available.
        """
        before = len(self.offered)
        while self._later and self._later[0].begin <= now:
            self.offered.append(self._later.popleft())
        return len(self.offered) > before

    def take(self, now: float) -> list[int]:
        """Return the delivery numbers of the disconnected worker's messages that other consumers may take now.

        The numbers are ascending, and a later call does not return them again.
        """
        offered, self.offered = self.offered, []
        return sorted(offer.number for offer in offered if now < offer.end)


def _plan_offers(core: QueueCore, reserved: OutstandingDeliveries, reservation: float) -> Iterator[Offer]:
    now, now_ms = core.clock.monotonic(), core.now_ms
    for number, span in reserved.each():
        (message,) = core.backing.held([span])
        remaining = (message.expiries[0] - now_ms) / 1000 if message.expiries else 0
        if not MIN_RESERVATION_SECONDS < remaining <= reservation:
            continue
        delay = 0.0
        if number == reserved.oldest:  # It counts as failed, so no consumer may be able to get it in time.
            if 0 < core.spec.delivery_limit <= delivery_count(message) + 1:
                continue
            delay = delay_seconds(core.spec, delivery_count(message))
        expires_at = now + remaining
        yield Offer(yield_time(now, expires_at), expires_at - delay, number)
