"""Round-trip time estimation and the timeouts derived from it (RFC 6298; RFC 9002, sections 5 and 6)."""

from math import inf

INITIAL_RTT = 1 / 3
"""The round-trip time that is assumed until the first measurement. It gives an initial timeout of one second."""
GRANULARITY = 0.001
"""Resolution of the callers' timers."""
REORDERING_FACTOR = 9 / 8
"""The age, in round-trip times, at which a datagram counts as lost if a later one was acknowledged."""
CLOCK_DRIFT = 1e-4
"""Seconds per second by which the clocks of two hosts may diverge."""


class RttEstimator:
    """The round-trip time to one peer, in seconds."""

    def __init__(self, max_ack_delay: float = 0.0) -> None:
        """Create an estimator. `max_ack_delay` is how long the peer may hold back an acknowledgement."""
        self.max_ack_delay = max_ack_delay
        self.measured = False
        """Whether the round-trip time has been measured at least once."""
        self.latest = INITIAL_RTT
        self.smoothed = INITIAL_RTT
        self.variation = INITIAL_RTT / 2
        self.minimum = inf

    def update(self, sample: float, ack_delay: float = 0.0) -> None:
        """Update the estimate with a measured round-trip time, `sample`.

        `ack_delay` is how long the peer says that it waited before it sent the acknowledgement.
        """
        self.latest = sample
        self.minimum = min(self.minimum, sample)
        if not self.measured:
            self.measured, self.smoothed, self.variation = True, sample, sample / 2
            return
        adjusted = sample - min(ack_delay, self.max_ack_delay)
        if adjusted >= self.minimum:
            sample = adjusted
        self.variation += (abs(self.smoothed - sample) - self.variation) / 4
        self.smoothed += (sample - self.smoothed) / 8

    @property
    def timeout(self) -> float:
        """The retransmission timeout, before backoff."""
        ack_delay = self.max_ack_delay if self.measured else 0.0
        return self.smoothed + max(4 * self.variation, GRANULARITY) + ack_delay

    @property
    def loss_delay(self) -> float:
        """The age at which an unacknowledged datagram counts as lost, if a later one was acknowledged."""
        return max(REORDERING_FACTOR * max(self.smoothed, self.latest), GRANULARITY)


class QueueingDelay:
    """Estimates how long incoming messages wait in network queues, from the timestamps of their sender.

    The peer's acknowledgements wait in the same queues. That part of the RTT is caused by incoming traffic, so sending
    less would not reduce it. The clocks of the two hosts do not have to be synchronized.
    """

    def __init__(self) -> None:
        self.seconds = 0.0
        """The estimated seconds that the latest incoming message waited in network queues."""
        self._offset = inf
        self._updated = 0.0

    def update(self, sent: float, now: float) -> None:
        """Update the queueing delay from a message that has just arrived.

        `sent` is its send time on the peer's monotonic clock, and `now` is its arrival time on the local clock.
        """
        self._offset = min(now - sent, self._offset + CLOCK_DRIFT * (now - self._updated))
        self._updated = now
        self.seconds = now - sent - self._offset
