"""Loss detection and the retransmission timer for one sequence of datagrams (RFC 9002, section 6)."""

from collections import OrderedDict
from collections.abc import Hashable, Iterable, Mapping, Sequence
from dataclasses import replace
from math import inf

from forebay.protocols.congestion.controller import TIMEOUT_MARGIN, CongestionController, Transmission

MAX_PROBE_SECONDS = 2.0
"""The maximum seconds to which exponential backoff raises the retransmission timeout.

The limit ensures that the end of an outage is noticed soon.
"""
MAX_DOUBT_SECONDS = 1.0
"""The maximum seconds to which the retransmission timeout is raised after an ambiguous acknowledgement.

If a datagram is acknowledged only after a timeout retransmission, the link may just be slow. The timeout is then
raised, so that the other datagrams in flight have time to be acknowledged before they are declared lost.
"""
UNDERESTIMATE = 2.0
"""A round trip longer than this multiple of the smoothed RTT shows that the estimate is too low.

Such a round trip updates the estimate even if its datagram was retransmitted.
"""
OUTAGE_PROBES = 3
"""The number of consecutive retransmission timeouts that indicates an outage of the path.

If there has also been no progress for `MAX_PROBE_SECONDS`, the congestion controller discards its bandwidth estimate
and returns to slow start.
"""


class LossDetector[Key: Hashable]:
    """Tracks unacknowledged datagrams by key, and decides which to retransmit and when.

    A retransmission has the key of the original. Several detectors may share the controller of one peer.
    """

    def __init__(self, path: CongestionController, *, is_cumulative: bool = False) -> None:
        """`is_cumulative` means that a datagram is acknowledged only after all earlier ones."""
        self.path = path
        self._is_cumulative = is_cumulative
        self._held_up = 0
        """The serial number up to which acknowledgements may have waited for a retransmission, and show no RTT."""
        self._flight: OrderedDict[Key, Transmission] = OrderedDict()
        """The transmissions that are neither acknowledged nor declared lost, by key, in the order of sending."""
        self._lost: dict[Key, None] = {}
        """The keys of the datagrams that were declared lost and have not been retransmitted yet."""
        self._repeated: set[Key] = set()
        """The keys of the datagrams that were declared lost or retransmitted.

        An acknowledgement of such a key does not show which transmission of the datagram arrived.
        """
        self._probed: dict[Key, Transmission] = {}
        """The earlier transmission of each datagram that was resent only because a timer expired.

        Nothing has shown that this transmission was lost, so it may still arrive.
        """
        self._doubted = 0
        """The serial number of a timeout retransmission whose acknowledgement was ambiguous, or 0 if none.

        The acknowledgement may be for the original datagram or for the retransmission. If no further acknowledgements
        follow, the retransmission is assumed to have arrived, and the unacknowledged datagrams sent before it are
        declared lost.
        """
        self._min_timeout = 0.0
        """A temporary lower bound on the retransmission timeout, in seconds.

        It is set when a datagram is acknowledged only after a timeout, because the link may be slower than estimated.
        It is reset when the RTT is measured again.
        """
        self._overtaken = 0
        """Serial number of the most recently sent datagram that is known to have arrived.

        Unacknowledged datagrams with lower numbers have been overtaken, and may be lost.
        """
        self._probes = 0
        self._timer_from = 0.0
        self._progress_at = 0.0

    def __len__(self) -> int:
        return len(self._flight) + len(self._lost)

    def __contains__(self, key: Key) -> bool:
        return key in self._flight or key in self._lost

    def sent(self, key: Key, size: int, now: float) -> None:
        """Record a transmission or retransmission."""
        if key in self._lost:
            del self._lost[key]
        elif key in self._flight:
            earlier = self._flight.pop(key)
            self.path.discarded(earlier.size)
            self._probed.setdefault(key, earlier)
            self._repeated.add(key)
        elif not (self._flight or self._lost):
            self._progress_at = now
        self._flight[key] = self.path.sent(size, now)
        if self._is_cumulative and key in self._repeated:
            self._held_up = self._flight[key].serial
        self._timer_from = now

    def acknowledged(self, keys: Iterable[Key], now: float, ack_delay: float = 0.0) -> bool:
        """Process one acknowledgement, ignoring unknown keys. Return whether any key was outstanding."""
        outstanding, size = len(self), 0
        original: Transmission | None = None
        repeat: Transmission | None = None
        probed: Transmission | None = None
        for key in keys:
            transmission = self._flight.pop(key, None)
            if key in self._repeated:
                self._repeated.remove(key)
                self._lost.pop(key, None)
                if transmission and (repeat is None or transmission.serial > repeat.serial):
                    repeat, probed = transmission, self._probed.get(key)
                self._probed.pop(key, None)
            elif transmission and (original is None or transmission.serial > original.serial):
                original = transmission
            if transmission:
                size += transmission.size
        if len(self) == outstanding:
            return False
        self._progress_at = self._timer_from = now
        self._probes = self._doubted = 0
        if repeat and repeat.serial >= self._held_up and (original is None or original.serial < repeat.serial):
            self._measure_repeat(repeat, now, ack_delay)
        if repeat and probed and original is None:
            # The link may only be slow. Crediting the probe would declare all that was sent before it lost.
            self._doubted = repeat.serial
            self._min_timeout = min(TIMEOUT_MARGIN * (now - probed.sent_at), MAX_DOUBT_SECONDS)
            repeat = probed
        self._delivered(size, original, repeat, now, ack_delay)
        return True

    def _measure_repeat(self, repeat: Transmission, now: float, ack_delay: float) -> None:
        """Raise the RTT estimate if the acknowledgement of a retransmission shows that it is far too low.

        It is unknown whether the original or the retransmission was acknowledged. In both cases, the round trip took at
        least the time since the retransmission was sent.
        """
        if now - repeat.sent_at - ack_delay > UNDERESTIMATE * self.path.rtt.smoothed:
            self.path.measured(now - repeat.sent_at, ack_delay, repeat)

    def _delivered(
        self, size: int, original: Transmission | None, repeat: Transmission | None, now: float, ack_delay: float
    ) -> None:
        """Update the RTT, the loss state and the congestion controller from an acknowledgement."""
        path = self.path
        if original:
            self._overtaken = max(self._overtaken, original.serial)
            # Karn's rule: an acknowledgement that a retransmission may have caused is no sample.
            if original.serial > max(self._held_up, repeat.serial if repeat else 0):
                path.measured(now - original.sent_at, ack_delay, original)
                self._min_timeout = 0.0
            path.acknowledged(size, original, now)
        elif repeat and (now - repeat.sent_at >= path.rtt.minimum or not path.rtt.measured):
            self._overtaken = max(self._overtaken, repeat.serial)
            path.acknowledged(size, repeat, now)
        else:
            path.discarded(size)

    def split(self, parts: Mapping[Key, Sequence[Key]]) -> None:
        """Track each given datagram in flight as several equal parts, which can be retransmitted separately.

        `parts` maps the key of each such datagram to the keys of its parts. These datagrams must not have been
        retransmitted.
        """
        before, self._flight = self._flight, OrderedDict()
        for key, whole in before.items():
            *leading, last = parts.get(key, [key])
            size = whole.size // (len(leading) + 1)
            for position, part in enumerate(leading, 1):
                self._flight[part] = replace(whole, size=size, flight=whole.flight - whole.size + position * size)
            whole.size -= size * len(leading)
            self._flight[last] = whole

    def declare_lost(self, keys: Iterable[Key], now: float) -> None:
        """Mark datagrams as lost, because the peer has reported them missing.

        A datagram is skipped if it was sent so recently that it may still be on its way.
        """
        rtt = self.path.rtt
        for key in keys:
            if transmission := self._flight.get(key):
                # A first transmission is reported only once a later one has arrived.
                age = rtt.minimum if rtt.measured else 0.0
                if key in self._repeated:
                    age = max(rtt.loss_delay, min(self.path.transit_time(transmission.flight), MAX_PROBE_SECONDS))
                if now - transmission.sent_at >= age:
                    self._lose(key)

    def _lose(self, key: Key) -> None:
        self.path.lost(self._flight.pop(key))
        self._probed.pop(key, None)
        self._lost[key] = None
        self._repeated.add(key)

    def next_lost(self, now: float, oldest: Key | None = None) -> Key | None:
        """Return the key of a datagram to retransmit now, or None.

        Call this before sending new data, and record the retransmission with `sent`. If acknowledgements are
        cumulative, `oldest` must be the first unacknowledged datagram.
        """
        if self._doubted and now >= self._probe_at:
            self._overtaken, self._doubted = max(self._overtaken, self._doubted), 0
        while now >= self._loss_at:
            self._lose(next(iter(self._flight)))
        # The later datagrams fill the congestion window, but none can be acknowledged before this one has arrived.
        if self._is_cumulative and oldest in self._lost:
            return oldest
        if self._lost and self.path.can_send(now):
            return next(iter(self._lost))
        if now < self._probe_at:
            return None
        # Silence does not show what was lost. Send one datagram, whose acknowledgement will.
        self._probes += 1
        self._timer_from = now
        if self._probes >= OUTAGE_PROBES and now - self._progress_at > MAX_PROBE_SECONDS:
            self.path.restart()
        return next(iter(self._lost or self._flight))

    @property
    def _loss_at(self) -> float:
        for oldest in self._flight.values():
            return oldest.sent_at + self.path.rtt.loss_delay if oldest.serial < self._overtaken else inf
        return inf

    @property
    def _probe_at(self) -> float:
        if not (self._flight or self._lost):
            return inf
        timeout = max(self.path.rtt.timeout, self._min_timeout)
        for oldest in self._flight.values():
            timeout = max(timeout, self.path.transit_time(oldest.size))
            break
        if self._probes:
            timeout = max(timeout, min(timeout * 2 ** min(self._probes, 16), MAX_PROBE_SECONDS))
        return self._timer_from + timeout

    @property
    def wake_at(self) -> float:
        """When to call `next_lost` again, possibly in the past; infinite if nothing is outstanding."""
        return min(self._loss_at, self._probe_at, self.path.send_at if self._lost else inf)

    def stalled_for(self, now: float) -> float:
        """Return for how many seconds data has been outstanding without any of it being acknowledged."""
        return now - self._progress_at if len(self) else 0.0

    def discard(self, keys: Iterable[Key]) -> None:
        """Stop tracking datagrams that need not arrive any more."""
        for key in keys:
            if transmission := self._flight.pop(key, None):
                self.path.discarded(transmission.size)
            self._lost.pop(key, None)
            self._probed.pop(key, None)
            self._repeated.discard(key)

    def clear(self) -> None:
        """Discard all datagrams."""
        self.discard([*self._flight, *self._lost])
        self._probes = 0
