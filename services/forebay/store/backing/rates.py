"""Measures a queue's message rates, and derives from them how many messages to keep in memory."""

from math import inf

from forebay.common.clock import Clock

HALF_LIFE = 5.0
"""Half-life of the moving averages, in seconds."""

UPDATE_AFTER_PUBLISHES = 100
"""Number of published messages after which the averages are updated, in addition to the periodic updates."""


class QueueRates:
    """A queue's message rates, from which it computes how many messages to keep in memory.

    The rates are exponential moving averages, in messages per second. There are four: those at which messages are
    published and leave the ready state, and those at which they are fetched and acknowledged.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._since = clock.monotonic()
        self._duration = inf
        self.arrived = 0
        """Number of messages published since the last call of `update`.

        `left`, `fetched` and `acknowledged` cover the same period.
        """
        self.left = 0
        self.fetched = 0
        self.acknowledged = 0
        self.ingress = self.egress = self.ack_ingress = self.ack_egress = 0.0
        self.target: float = inf
        """Maximum number of messages to keep in memory."""

    @property
    def total(self) -> float:
        """The sum of the queue's ingress, egress, fetch and acknowledgement rates, in messages per second."""
        return self.ingress + self.egress + self.ack_ingress + self.ack_egress

    @property
    def acks_grow_faster(self) -> bool:
        """Whether the number of unacknowledged messages grows faster than the number of ready messages."""
        return self.ack_ingress - self.ack_egress > self.ingress - self.egress

    def set_duration(self, duration: float) -> None:
        """Set how many seconds of traffic to keep in memory."""
        self._duration = duration
        self._update_target()

    def update(self) -> None:
        """Update the average message rates, and recompute how many messages to keep in memory."""
        now = self._clock.monotonic()
        seconds = now - self._since
        if seconds <= 0:
            return
        weight = 0.5 ** (seconds / HALF_LIFE)
        fresh = (1 - weight) / seconds
        self.ingress = self.ingress * weight + self.arrived * fresh
        self.egress = self.egress * weight + self.left * fresh
        self.ack_ingress = self.ack_ingress * weight + self.fetched * fresh
        self.ack_egress = self.ack_egress * weight + self.acknowledged * fresh
        self.arrived = self.left = self.fetched = self.acknowledged = 0
        self._since = now
        self._update_target()

    def _update_target(self) -> None:
        self.target = inf if self._duration == inf else int(self._duration * self.total)
