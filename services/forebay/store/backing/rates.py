"""Message rates of a queue, and the memory target derived from them."""

from math import inf

from forebay.runtime.clock import Clock

HALF_LIFE = 5.0
"""Half-life of the moving averages, in seconds."""

UPDATE_AFTER_PUBLISHES = 100
"""The averages are also updated after this many published messages."""


class QueueRates:
    """Exponential moving averages of four rates, in messages per second."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._since = clock.monotonic()
        self._duration = inf
        self.arrived = 0
        """Messages published since the last update. The next three counters cover the same period."""
        self.left = 0
        self.fetched = 0
        self.acknowledged = 0
        self.ingress = self.egress = self.ack_ingress = self.ack_egress = 0.0
        self.target: float = inf
        """Maximum number of messages to keep in memory."""

    @property
    def total(self) -> float:
        """Sum of the four rates."""
        return self.ingress + self.egress + self.ack_ingress + self.ack_egress

    @property
    def acks_grow_faster(self) -> bool:
        """Whether the number of held messages grows faster than that of ready ones."""
        return self.ack_ingress - self.ack_egress > self.ingress - self.egress

    def set_duration(self, duration: float) -> None:
        """Set how many seconds of traffic to keep in memory."""
        self._duration = duration
        self._update_target()

    def update(self) -> None:
        """Update the averages and the target."""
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
