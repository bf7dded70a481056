"""Decides when a sender asks its receivers for acknowledgements.

A receiver normally acknowledges samples only when it is asked to, or when it notices that some are missing.
"""

from math import inf

from forebay.protocols.conduit.reliability.settings import ConduitSettings
from forebay.protocols.congestion import CongestionController

REQUESTS_PER_WINDOW = 4
"""How often the sender asks for an acknowledgement per transmit window (`window_bytes`) of data."""
MAX_REQUEST_DELAY = 0.010
"""Seconds after a request for an acknowledgement from which the next data datagram carries a new request.

The value is below the retransmission timeout.
"""
ROUND_TRIPS = 1.5
"""Number of round trips that the sender waits for a requested acknowledgement before it asks again.

It asks with a SYNCH message. The wait is at least `synch_interval`, and grows with each unanswered request.
"""
MAX_DOUBLINGS = 20


class AckPoller:
    """Decides when a sender asks its receivers for an acknowledgement.

    Normally the request is a flag on a data datagram. If no answer arrives, the sender sends separate request messages
    (SYNCH) at growing intervals.
    """

    __slots__ = (
        "_asked_at",
        "_doublings",
        "_first_request",
        "_path",
        "_quiet_since",
        "_sent_at",
        "_settings",
        "_unasked",
    )

    def __init__(self, settings: ConduitSettings, path: CongestionController) -> None:
        self._settings = settings
        self._path = path
        self._unasked = 0
        """Bytes sent since an acknowledgement was last requested."""
        self._asked_at = self._sent_at = self._first_request = -inf
        self._quiet_since = inf
        """Time from which the wait for the next SYNCH (a request for an acknowledgement) is measured.

        It is reset by a SYNCH, by progress of the slowest receiver, and when an idle channel starts sending.
        """
        self._doublings = 0

    @property
    def due(self) -> float:
        """Time at which to request an acknowledgement with a SYNCH, if samples are still unacknowledged then."""
        settings, rtt = self._settings, self._path.rtt
        # Not the smoothed time: it includes this wait whenever an acknowledgement was lost, and would escalate.
        first = max(settings.synch_interval, ROUND_TRIPS * rtt.minimum if rtt.measured else 0.0)
        due = self._quiet_since + max(first, min(first * 2.0**self._doublings, settings.max_synch_interval))
        return min(due, self._sent_at + settings.synch_interval) if self._unasked else due

    def sent(self, size: int, now: float, *, last: bool, urgent: bool) -> bool:
        """Record that a new datagram is being sent, and return whether it should request an acknowledgement.

        `last` means that no further datagram is ready. `urgent` means that the next datagram may have to wait for the
        acknowledgement.
        """
        settings = self._settings
        self._unasked += size
        self._sent_at = now
        if (
            urgent
            or (self._path.is_slow and size * REQUESTS_PER_WINDOW >= settings.mtu)
            or self._unasked * REQUESTS_PER_WINDOW >= settings.window_bytes
            or now - self._asked_at >= MAX_REQUEST_DELAY
            or (last and settings.synch_interval > MAX_REQUEST_DELAY)
        ):
            self._unasked, self._asked_at = 0, now
        return not self._unasked

    def started(self, now: float) -> None:
        """Record the time of the first request for an acknowledgement, to a new receiver or after an idle period."""
        if now - self._first_request > self._path.rtt.smoothed:
            self._first_request = now

    def answered(self, now: float) -> None:
        """Estimate the round-trip time from an incoming acknowledgement, if it has not been measured yet.

        The estimate is the time since the first request for an acknowledgement, and is used only if it is shorter than
        the assumed round-trip time. This fallback is needed under heavy loss. Every acknowledgement then covers a
        retransmitted datagram, from which no round trip can be measured.
        """
        rtt = self._path.rtt
        if not rtt.measured and 0 < now - self._first_request < rtt.smoothed:
            rtt.update(now - self._first_request)

    def progressed(self, now: float) -> None:
        """Reset the backoff of acknowledgement requests.

        Call it after the slowest receiver has acknowledged new samples, or when an idle channel starts sending.
        """
        self._quiet_since, self._doublings = now, 0

    def polled(self, now: float) -> None:
        """Record that an explicit request for an acknowledgement (SYNCH) was sent.

        The interval between requests doubles, unless this was the first request for the latest data.
        """
        if not self._unasked:
            self._doublings = min(self._doublings + 1, MAX_DOUBLINGS)
        self._unasked, self._asked_at, self._quiet_since = 0, now, now

    def poll_now(self) -> None:
        """Schedule a request for an acknowledgement (SYNCH) immediately."""
        self._quiet_since, self._doublings = -inf, 0
