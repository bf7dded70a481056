"""Congestion control and pacing for the path to one peer.

The structure is that of RFC 9002, section 7: a window with slow start, gradual increase and multiplicative decrease,
and pacing derived from it. The congestion signal differs, because radio links lose datagrams without being congested.
After each round trip, the controller works out which part of the window was wasted, either waiting in a queue or lost.
It shrinks the window, by that part, only if the waste is too large to be random loss.
"""

from dataclasses import dataclass
from math import inf

from forebay.protocols.congestion.rtt import GRANULARITY, RttEstimator

INITIAL_DATAGRAMS = 10
MIN_DATAGRAMS = 4
MAX_WINDOW = 64 << 20

SLOWEST_RATE = 4000
"""Bytes per second that a link is assumed to carry until a large datagram has been timed."""
TIMEOUT_MARGIN = 1.25
SLOW_LINK_SECONDS = 0.15
"""A link that takes longer than this for `MIN_DATAGRAMS` is slow. It may be limited to one in flight."""

TOLERATED_WASTE = 0.2
"""Fraction of the window that may be queued or lost in a round trip."""
TOLERATED_QUEUE_SECONDS = 0.08
"""A further limit for long paths, whose buffers may overflow before they hold that fraction."""
SPARE_DATAGRAMS = 0.75
"""Waste that is tolerated in addition. It favors small windows, so that flows converge to equal shares."""
JITTER_SECONDS = 0.02
"""Delay that, without loss, is attributed to scheduling and delayed acknowledgements."""
SLOW_START_RTT_FACTOR = 1.5
"""Multiple of the base RTT above which slow start pauses."""
GROWTH = 0.17
"""In the n-th round trip after a decrease, the window grows by this many datagrams times n squared."""
MAX_GROWTH = 0.33
"""Limit of that growth, as a fraction of the window."""
MAX_DECREASE = 0.5
DRAIN_FACTOR = 0.9
"""A decrease goes slightly below the capacity, so that the queue empties and every flow sees the base RTT."""

PACING_GAIN = 1.25
SLOW_START_PACING_GAIN = 2.0
BURST_SECONDS = 0.01
"""Unused sending time that may be made up for at once, because timers fire late."""

LOCAL_RTT = 2 * GRANULARITY
"""Below this round-trip time, timers are too coarse for pacing, and the window alone limits the sender."""
LOCAL_MAX_DELAY = 0.05
"""Smoothed round-trip time from which a path is not local after all: a traffic shaper passes light traffic at once."""
LOCAL_MIN_DATAGRAMS = 32
"""Minimum window of such a path, whose delays come from scheduling rather than from queues."""


@dataclass(slots=True)
class Transmission:
    """One datagram in flight."""

    size: int
    sent_at: float
    serial: int
    """Position in the order of sending."""
    flight: int
    """Bytes that were in flight when it was sent, including its own."""


@dataclass(slots=True)
class _Round:
    """Measurements of one round trip. It ends when a datagram sent after its start is acknowledged."""

    serial: int
    started: float
    acknowledged: int = 0
    lost: int = 0
    min_rtt: float = inf
    min_forward_rtt: float = inf
    """Without the time by which acknowledgements were delayed."""


class CongestionController:
    """Decides when the next datagram may be sent to one peer. A `LossDetector` reports what became of each."""

    def __init__(self, datagram_bytes: int = 1200, max_ack_delay: float = 0.025) -> None:
        """`datagram_bytes` is the size of a full datagram; the peer delays acknowledgements by `max_ack_delay`."""
        self.rtt = RttEstimator(max_ack_delay)
        self.in_flight = 0
        """Bytes that were sent and are neither acknowledged nor lost."""
        self._datagram = datagram_bytes
        self._serial = 0
        self._byte_time = 1 / SLOWEST_RATE
        """Seconds per byte in flight that the latest large datagram took beyond the minimum round trip."""
        self._timed = False
        """Whether that has been measured."""
        self.restart()

    def reset(self) -> None:
        """Forget all measurements, because the peer is now reached over another path."""
        self.rtt = RttEstimator(self.rtt.max_ack_delay)
        self._byte_time, self._timed = 1 / SLOWEST_RATE, False
        self.restart()

    def restart(self) -> None:
        """Return to slow start, as is necessary after an outage."""
        self.window = INITIAL_DATAGRAMS * self._datagram
        """Limit of `in_flight`."""
        self.bandwidth = 0.0
        """Bytes per second that were delivered in the last round trip."""
        self._slow_start = True
        self._growth = 1.0
        """Bytes by which the window grows for each acknowledged byte."""
        self._rate = inf
        self._release_at = -inf
        self._base_rtt = inf
        """The round-trip time without queueing."""
        self._latest_forward_rtt = 0.0
        self._congested_rtt = inf
        """The round-trip time at the last decrease, if the window has not grown since."""
        self._ineffective = 0
        self._rounds = 0
        """Round trips since the last decrease in which the window was used."""
        self._recovery = self._serial
        """Transmissions up to this one predate the last decrease, and cause no other."""
        self._round = _Round(self._serial, -inf)
        self._limited_at = -inf
        """When the window was last more than half full."""

    # Sending.

    def can_send(self, now: float) -> bool:
        """Return whether the window and pacing allow another datagram, of any size."""
        return self.in_flight < self.window and now >= self._release_at

    def allowance(self, now: float) -> int:
        """Return how many bytes may be sent now. The last datagram may exceed this."""
        if not self.can_send(now):
            return 0
        available = self.window - self.in_flight
        if self._rate == inf:
            return available
        return min(available, int(min(now - self._release_at, BURST_SECONDS) * self._rate) + 1)

    @property
    def send_at(self) -> float:
        """The time from which `can_send` is true, possibly in the past; infinite while the window is full."""
        return self._release_at if self.in_flight < self.window else inf

    def transit_time(self, size: int) -> float:
        """Return how long the acknowledgement of `size` bytes may take. Light traffic does not show that."""
        return self.rtt.minimum + TIMEOUT_MARGIN * size * self._byte_time if self.rtt.measured else 0.0

    @property
    def is_slow(self) -> bool:
        """Whether a few datagrams occupy the link for long, or may, because it has not been measured."""
        return MIN_DATAGRAMS * self._datagram * self._byte_time > SLOW_LINK_SECONDS

    def sent_unreliable(self, size: int, now: float) -> None:
        """Charge a datagram that will not be acknowledged to pacing."""
        if self._rate != inf:
            self._release_at = max(self._release_at, now - BURST_SECONDS) + size / self._rate

    # Reports of the loss detectors.

    def sent(self, size: int, now: float) -> Transmission:
        """Record a datagram. It must later be acknowledged, lost or discarded."""
        self.in_flight += size
        self._serial += 1
        if 2 * self.in_flight > self.window:
            self._limited_at = now
        if self._rate != inf:
            self.sent_unreliable(size, now)
        return Transmission(size, now, self._serial, self.in_flight)

    def discarded(self, size: int) -> None:
        """Remove bytes from the flight that say nothing about the path."""
        self.in_flight -= size

    def lost(self, transmission: Transmission) -> None:
        """Remove a lost datagram from the flight."""
        self.in_flight -= transmission.size
        if transmission.serial > self._recovery:
            self._round.lost += transmission.size
            if self._slow_start and self._timed and self.is_slow:
                # The end of the round trip is seconds away, and a whole window of retransmissions would be lost too.
                carried = int((self.rtt.minimum + SLOW_LINK_SECONDS) / self._byte_time)
                self.window = min(self.window, max(carried, self._datagram // 2))
                self._recover()

    def measured(self, sample: float, ack_delay: float, timed: Transmission) -> None:
        """Add a sample of the round-trip time."""
        self.rtt.update(sample, ack_delay)
        if 4 * timed.size >= self._datagram:
            self._byte_time = min((sample - self.rtt.minimum) / timed.flight, 1 / SLOWEST_RATE)
            self._timed = True
        current, forward = self._round, max(sample - ack_delay, GRANULARITY)
        self._base_rtt, self._latest_forward_rtt = min(self._base_rtt, forward), forward
        current.min_rtt = min(current.min_rtt, sample)
        current.min_forward_rtt = min(current.min_forward_rtt, forward)

    def acknowledged(self, size: int, newest: Transmission, now: float) -> None:
        """Remove delivered bytes from the flight, of which `newest` was sent last, and adjust the window and rate."""
        self.in_flight -= size
        if newest.serial <= self._recovery:
            return
        current = self._round
        current.acknowledged += size
        # A window that the sender does not use has not been tested, and must not grow.
        if self._limited_at >= newest.sent_at and not (self._slow_start and self._queue_builds):
            self.window = min(self.window + int(size * self._growth), MAX_WINDOW)
        if newest.serial > current.serial:
            self._round = _Round(self._serial, now)
            if current.lost and current.min_rtt == inf and self.is_slow and self.rtt.measured:
                # Only retransmissions have arrived.
                current.min_rtt = current.min_forward_rtt = self.rtt.latest
            if current.serial > self._recovery and current.min_rtt < inf and now > current.started:
                self.bandwidth = current.acknowledged / (now - current.started)
                self._end_round(current)
        self._pace()

    def _pace(self) -> None:
        if self._is_local:
            self._rate, self._release_at = inf, -inf
        elif self._timed and self.is_slow and not self._slow_start:
            # The smoothed round trip follows by an eighth per sample, which takes many seconds here.
            self._rate = PACING_GAIN * self.window / (self.rtt.minimum + self.window * self._byte_time)
        elif self.rtt.measured:
            gain = SLOW_START_PACING_GAIN if self._slow_start else PACING_GAIN
            self._rate = gain * self.window / self.rtt.smoothed

    @property
    def _is_local(self) -> bool:
        return self._base_rtt < LOCAL_RTT and self.rtt.smoothed < LOCAL_MAX_DELAY

    @property
    def _queue_builds(self) -> bool:
        """Whether slow start must pause, rather than double the window again before the round trip is evaluated."""
        return self._latest_forward_rtt > SLOW_START_RTT_FACTOR * self._base_rtt + JITTER_SECONDS

    def _end_round(self, ended: _Round) -> None:
        """Decrease the window if the round trip shows congestion, or else choose how fast it grows."""
        total = ended.acknowledged + ended.lost
        spare = SPARE_DATAGRAMS * self._datagram / total
        rtt = max(ended.min_rtt, GRANULARITY)
        queued = (ended.min_forward_rtt - self._base_rtt) / rtt
        loss = ended.lost / total
        waste = 1 - (1 - queued) * (1 - loss)
        allowance = spare + (0.0 if loss else JITTER_SECONDS / rtt)
        if waste - allowance > TOLERATED_WASTE or (queued - spare) * rtt > TOLERATED_QUEUE_SECONDS:
            # All flows see the same queue, whereas a few losses are a large part of a small window by chance.
            self._decrease(max(queued, loss - 2 * spare, TOLERATED_WASTE), ended.min_forward_rtt)
            return
        self._congested_rtt, self._ineffective = inf, 0
        if not self._slow_start and self._limited_at >= ended.started:
            # The increase is the same for all flows on a path, so their windows converge. It accelerates because
            # one datagram per round trip would take minutes to fill a long link.
            self._rounds += 1
            self._growth = min(GROWTH * self._rounds**2 * self._datagram / self.window, MAX_GROWTH)

    def _decrease(self, waste: float, rtt: float) -> None:
        # Delay that decreases do not reduce is not this sender's queue: the route has changed, or others fill it.
        self._ineffective = self._ineffective + 1 if rtt > 0.9 * self._congested_rtt else 0
        if self._ineffective >= 2:
            self._base_rtt = rtt
        self._congested_rtt = rtt
        window = self.window * max(DRAIN_FACTOR * (1 - waste), MAX_DECREASE)
        if self._slow_start:
            # The window may have doubled again since the measured datagrams were sent.
            window = min(window, max(self.bandwidth * self._base_rtt, window / 2))
        self.window = min(self.window, max(int(window), self._min_window(rtt)))
        self._recover()

    def _recover(self) -> None:
        self._slow_start, self._recovery = False, self._serial
        self._growth, self._rounds = 0.0, 0
        self._pace()

    def _min_window(self, rtt: float) -> int:
        if self._is_local:
            return LOCAL_MIN_DATAGRAMS * self._datagram
        minimum = MIN_DATAGRAMS * self._datagram
        # Random loss lowers the bandwidth too, but adds no delay.
        if rtt - self.rtt.minimum > TOLERATED_QUEUE_SECONDS:
            carried = int(self.bandwidth * (self.rtt.minimum + SLOW_LINK_SECONDS))
            return min(minimum, max(carried, self._datagram // 2))
        return minimum
