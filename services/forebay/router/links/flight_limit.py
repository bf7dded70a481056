"""Limits the unacknowledged bytes of a link to what it delivers in a short time.

The transport does the congestion control, but it buffers megabytes. On a slow link, heartbeats, receipts and the
messages of other senders would wait behind them for minutes.
"""

from forebay.protocols.congestion import QueueingDelay, RttEstimator

INITIAL_BYTES = 32 * 1024
MIN_BYTES = 16 * 1024
MAX_BYTES = 32 * 1024 * 1024
TARGET_SECONDS = 0.5
TARGET_ROUND_TRIPS = 4
"""Number of round trips that are added to `TARGET_SECONDS` when sizing a link's limit on bytes in flight.

The limit adapts to roughly the amount that the link delivers in that total time. The extra round trips keep the link
busy while it recovers from a lost packet.
"""
FRAMES_PER_LIMIT = 8
MIN_FRAME_BYTES = 4096
MAX_FRAME_BYTES = 1024 * 1024


class FlightLimit:
    """An adaptive limit on the unacknowledged bytes of one connection between routers."""

    def __init__(self) -> None:
        self.rtt = RttEstimator()
        """Time from sending a frame to its acknowledgement, including the transport's queues."""
        self.nbytes = INITIAL_BYTES
        self.incoming_delay = QueueingDelay()

    @property
    def frame_bytes(self) -> int:
        """The target size in bytes of one frame on the link.

        It is small enough for a frame to arrive well within a heartbeat interval.
        """
        return min(max(self.nbytes // FRAMES_PER_LIMIT, MIN_FRAME_BYTES), MAX_FRAME_BYTES)

    def acknowledged(self, size: int, elapsed: float, *, limited: bool) -> None:
        """Adjust the limit on bytes in flight after `size` bytes were acknowledged in `elapsed` seconds.

        The limit grows only if it had restricted sending (`limited`).
        """
        self.rtt.update(elapsed)
        target = TARGET_SECONDS + TARGET_ROUND_TRIPS * self.rtt.minimum + self.incoming_delay.seconds
        change = 1.0 if 2 * elapsed <= target else target / elapsed - 1
        if limited or change < 0:
            self.nbytes = min(max(self.nbytes + int(size * change), MIN_BYTES), MAX_BYTES)
