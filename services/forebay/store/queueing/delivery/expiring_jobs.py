"""Finds the reserved messages that would expire before their reservation ends, and when to offer them. No I/O."""

from collections import deque
from collections.abc import Iterator
from typing import NamedTuple

from forebay.protocols.jobs import MIN_RESERVATION_SECONDS, yield_time
from forebay.store.queueing.delivery.outstanding import OutstandingDeliveries
from forebay.store.queueing.delivery.redelivery import delay_seconds
from forebay.store.queueing.delivery.unowned import delivery_count
from forebay.store.queueing.queue_core import QueueCore


class Offer(NamedTuple):
    """The monotonic times between which another consumer may take a reserved delivery."""

    begin: float
    end: float
    number: int


class ExpiringJobs:
    """Those of one broken stream."""

    def __init__(self, core: QueueCore, reserved: OutstandingDeliveries, reservation: float) -> None:
        """`reservation` is in seconds from now."""
        self._later = deque(sorted(_plan_offers(core, reserved, reservation)))
        self.offered: list[Offer] = []

    @property
    def due_at(self) -> float | None:
        """When the next offer begins, if any."""
        return self._later[0].begin if self._later else None

    def advance(self, now: float) -> bool:
        """Begin the offers that are due, and return whether there were any."""
        before = len(self.offered)
        while self._later and self._later[0].begin <= now:
            self.offered.append(self._later.popleft())
        return len(self.offered) > before

    def take(self, now: float) -> list[int]:
        """End the offers, and return the delivery numbers of those that were still open, ascending."""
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
