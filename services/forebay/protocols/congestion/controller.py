"""Congestion control and pacing for the network path to one peer.

As in RFC 9002, section 7, the congestion window has a slow start, a gradual increase and a multiplicative decrease, and
the pacing rate is derived from the window.

Unlike in the RFC, a lost datagram alone does not signal congestion, because radio links lose datagrams at random. After
each round trip, the controller estimates the fraction of the window that was waiting in network queues or was lost. If
that fraction is too large to be random loss, the controller shrinks the window by roughly that fraction.
"""

from dataclasses import dataclass
from math import inf

from forebay.protocols.congestion.rtt import GRANULARITY, RttEstimator

INITIAL_DATAGRAMS = 10
MIN_DATAGRAMS = 4
MAX_WINDOW = 64 << 20

SLOWEST_RATE = 4000
"""The assumed speed of a link, in bytes per second, until it has been measured with a large datagram.

It is also the lower limit of the measured speed.
"""
TIMEOUT_MARGIN = 1.25
SLOW_LINK_SECONDS = 0.15
"""The threshold in seconds for classifying a link as slow.

A link is slow if transmitting `MIN_DATAGRAMS` datagrams takes longer than this. A slow link may be limited to one
datagram in flight.
"""

TOLERATED_WASTE = 0.2
"""The fraction of a round trip's data that may be lost or waiting in network queues.

Above this fraction, the congestion window shrinks. `SPARE_DATAGRAMS` and `JITTER_SECONDS` are allowed in addition.
"""
TOLERATED_QUEUE_SECONDS = 0.08
"""The queueing delay in seconds above which the congestion window shrinks.

The relative limit `TOLERATED_WASTE` is not enough on paths with a long round trip, where network buffers may overflow
before that limit is reached.
"""
SPARE_DATAGRAMS = 0.75
"""The number of lost or queued datagrams per round trip that is ignored when detecting congestion.

A fixed number is a larger part of a small window. It therefore favors the flows with small windows, which evens out the
bandwidth of competing flows.
"""
JITTER_SECONDS = 0.02
"""Extra round-trip delay, in seconds, that does not count as congestion if no datagram was lost.

Process scheduling and delayed acknowledgements can cause this much delay.
"""
SLOW_START_RTT_FACTOR = 1.5
"""The factor by which the round-trip time may exceed its value without queueing before slow start pauses.

`JITTER_SECONDS` is allowed in addition.
"""
GROWTH = 0.17
"""Controls how fast the congestion window grows.

In the n-th round trip after a decrease, it grows by this many datagrams times n², up to the limit `MAX_GROWTH`.
"""
MAX_GROWTH = 0.33
"""Maximum growth of the window per round trip after slow start, as a fraction of the window."""
MAX_DECREASE = 0.5
DRAIN_FACTOR = 0.9
"""The fraction of the path's estimated capacity that the congestion window aims for when it shrinks.

Staying below the capacity lets the network queue empty, so that the round-trip time without queueing can be measured.
"""

PACING_GAIN = 1.25
SLOW_START_PACING_GAIN = 2.0
BURST_SECONDS = 0.01
"""The most seconds of unused sending time that a paced sender may make up for with a burst.

This compensates for timers that fire late.
"""

LOCAL_RTT = 2 * GRANULARITY
"""The round-trip time in seconds, without queueing, below which a path can count as local.

Timers are too coarse to pace a local path, so only the congestion window limits the sender. `LOCAL_MAX_DELAY` is the
other condition for a local path.
"""
LOCAL_MAX_DELAY = 0.05
"""A path counts as local, and is not paced, only while its smoothed RTT is below this many seconds.

This limit applies even if the path's minimum RTT is very short.
"""
LOCAL_MIN_DATAGRAMS = 32
"""The size in datagrams below which congestion does not shrink the window on a local path.

A local path has a very short round trip; see `LOCAL_RTT`. Its delays come from process scheduling, and do not indicate
congestion.
"""


@dataclass(slots=True)
class Transmission:
    """One datagram in flight."""

    size: int
    sent_at: float
    serial: int
    """The serial number of this transmission, which counts up with each datagram that is sent."""
    flight: int
    """The total bytes in flight when this datagram was sent, including the datagram itself."""


@dataclass(slots=True)
class _Round:
    """Measurements of one round trip. It ends when a datagram sent after its start is acknowledged."""

    serial: int
    started: float
    acknowledged: int = 0
    lost: int = 0
    min_rtt: float = inf
    min_forward_rtt: float = inf
    """The lowest RTT measured in this round trip, after subtracting the acknowledgement's delay."""


class CongestionController:
    """Decides when the next datagram may be sent to one peer, using a congestion window and pacing.

    A `LossDetector` tells this controller whether each datagram was acknowledged or lost.
    """

    def __init__(self, datagram_bytes: int = 1200, max_ack_delay: float = 0.025) -> None:
        """Create a controller for datagrams of `datagram_bytes`.

        The peer may delay acknowledgements by `max_ack_delay`.
        """
        self.rtt = RttEstimator(max_ack_delay)
        self.in_flight = 0
        """Bytes that were sent and are neither acknowledged nor lost."""
        self._datagram = datagram_bytes
        self._serial = 0
        self._byte_time = 1 / SLOWEST_RATE
        """The estimated time in seconds that the link needs to transmit one byte.

        It is measured on the latest large datagram: its RTT minus the minimum RTT, divided by the bytes that were in
        flight when it was sent.
        """
        self._timed = False
        """Whether the link's speed has been measured yet, which takes an RTT sample from a large datagram."""
        self.restart()

    def reset(self) -> None:
        """Forget all measurements, because the peer is now reached over another path."""
        self.rtt = RttEstimator(self.rtt.max_ack_delay)
        self._byte_time, self._timed = 1 / SLOWEST_RATE, False
        self.restart()

    def restart(self) -> None:
        """Return to slow start, as is necessary after an outage."""
        self.window = INITIAL_DATAGRAMS * self._datagram
        """The congestion window: the maximum bytes in flight."""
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
        """The RTT at the time that the congestion window last shrank.

        It is reset to infinity after a round trip without congestion.
        """
        self._ineffective = 0
        self._rounds = 0
        """The number of round trips since the congestion window last shrank.

        Only round trips in which the window was more than half full are counted.
        """
        self._recovery = self._serial
        """Serial number of the last datagram that was sent before the congestion window last shrank.

        Datagrams up to that one cause no further decrease.
        """
        self._round = _Round(self._serial, -inf)
        self._limited_at = -inf
        """The last time at which the bytes in flight filled more than half of the congestion window."""

    # Sending.

    def can_send(self, now: float) -> bool:
        """Return whether the window and pacing allow another datagram, of any size."""
        return self.in_flight < self.window and now >= self._release_at

    def allowance(self, now: float) -> int:
        """Return how many bytes the congestion window and pacing allow sending now.

        The last datagram that the caller sends may go beyond this number.
        """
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
        """Return how long it may take until `size` bytes are acknowledged, including their transmission time.

        The result is 0 until the round-trip time has been measured.
        """
        return self.rtt.minimum + TIMEOUT_MARGIN * size * self._byte_time if self.rtt.measured else 0.0

    @property
    def is_slow(self) -> bool:
        """Whether the link needs more than `SLOW_LINK_SECONDS` to transmit `MIN_DATAGRAMS` datagrams.

        A link whose speed has not been measured yet is assumed to be slow.
        """
        return MIN_DATAGRAMS * self._datagram * self._byte_time > SLOW_LINK_SECONDS

    def sent_unreliable(self, size: int, now: float) -> None:
        """Count an unreliable datagram against the pacing rate, but not against the congestion window."""
        if self._rate != inf:
            self._release_at = max(self._release_at, now - BURST_SECONDS) + size / self._rate

    # Reports of the loss detectors.

    def sent(self, size: int, now: float) -> Transmission:
        """Count a datagram that was just sent as in flight, and return its `Transmission` record.

        The caller must later report it with `acknowledged`, `lost` or `discarded`.
        """
        self.in_flight += size
        self._serial += 1
        if 2 * self.in_flight > self.window:
            self._limited_at = now
        if self._rate != inf:
            self.sent_unreliable(size, now)
        return Transmission(size, now, self._serial, self.in_flight)

    def discarded(self, size: int) -> None:
        """Stop counting bytes as in flight, without treating them as delivered or lost.

        This is for bytes whose fate says nothing about the network path.
        """
        self.in_flight -= size

    def lost(self, transmission: Transmission) -> None:
        """Stop counting a datagram as in flight, and record it as lost."""
        self.in_flight -= transmission.size
        if transmission.serial > self._recovery:
            self._round.lost += transmission.size
            if self._slow_start and self._timed and self.is_slow:
                # The end of the round trip is seconds away, and a whole window of retransmissions would be lost too.
                carried = int((self.rtt.minimum + SLOW_LINK_SECONDS) / self._byte_time)
                self.window = min(self.window, max(carried, self._datagram // 2))
                self._recover()

    def measured(self, sample: float, ack_delay: float, timed: Transmission) -> None:
        """Update the estimates of the RTT and of the link's speed from one RTT measurement, `sample`.

        `timed` is the datagram that was measured, and `ack_delay` is the time by which its acknowledgement was delayed.
        """
        self.rtt.update(sample, ack_delay)
        if 4 * timed.size >= self._datagram:
            self._byte_time = min((sample - self.rtt.minimum) / timed.flight, 1 / SLOWEST_RATE)
            self._timed = True
        current, forward = self._round, max(sample - ack_delay, GRANULARITY)
        self._base_rtt, self._latest_forward_rtt = min(self._base_rtt, forward), forward
        current.min_rtt = min(current.min_rtt, sample)
        current.min_forward_rtt = min(current.min_forward_rtt, forward)

    def acknowledged(self, size: int, newest: Transmission, now: float) -> None:
        """Record that `size` bytes were acknowledged, and adjust the congestion window and the pacing rate.

        `newest` is the most recently sent of the acknowledged datagrams.
        """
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
        """Whether a queue is building on the path, so that slow start must not double the window again yet."""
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
