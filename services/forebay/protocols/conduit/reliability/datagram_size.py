"""Detects a network path that drops large datagrams but passes small ones, such as a tunnel with a hidden MTU."""

from math import inf

from forebay.protocols.conduit.reliability.settings import SAFE_DATAGRAM_BYTES

FALLBACK_SIZES = (SAFE_DATAGRAM_BYTES, 500)
"""Smaller datagram sizes to try. With all headers, they fit into the minimum MTUs of IPv6 and IPv4."""
FAILURES = 12
FAILURE_SECONDS = 3.0
"""Seconds for which a datagram must keep getting lost before it counts as too large for the path.

The peer must keep answering during that time. The datagram must also be lost at least `FAILURES` times.
"""
RETRY_SECONDS = 600.0
"""Seconds after lowering the datagram size at which the sender tries the configured size again.

The network path may have changed, or the losses may have been random.
"""


class DatagramSize:
    """Tracks the datagram size that the path of one channel can carry, and lowers it if large ones get lost."""

    __slots__ = ("_answered", "_failures", "_maximum", "_retry_at", "_since", "dropped", "is_blocked", "limit")

    def __init__(self, maximum: int) -> None:
        self.limit = maximum
        """The current target size of a datagram in bytes.

        The sender packs samples into a datagram up to this size. A single sample or fragment may exceed it.
        """
        self.dropped = 0
        """The size of a datagram that proved too large for the network path, or 0 if there is none to report."""
        self.is_blocked = False
        """Whether the oldest datagram is too large for the path, and cannot be split."""
        self._maximum = maximum
        self._answered = False
        self._failures = 0
        self._since = 0.0
        self._retry_at = inf

    def answered(self, now: float, *, stuck: bool) -> None:
        """Record that the peer has sent an acknowledgement.

        `stuck` means that the peer still lacks the oldest unacknowledged datagram. If it is False, the count of failed
        retransmissions is reset, and the configured datagram size is restored if it is time to try that again.
        """
        self._answered = stuck
        if not stuck:
            self.is_blocked = False
            self._failures = 0
            if now >= self._retry_at:
                self.limit, self._retry_at = self._maximum, inf

    def resent(self, size: int, now: float) -> None:
        """Record that the oldest unacknowledged datagram, of `size` bytes, was retransmitted.

        Repeated retransmissions lower the size limit, because the path may be dropping large datagrams. A
        retransmission counts only if the peer has answered since the previous one, which shows that small datagrams get
        through.
        """
        if not self._answered or size <= FALLBACK_SIZES[-1]:
            return
        self._answered = False
        indivisible = size > self.limit
        self._failures += 1
        if self._failures == 1:
            self._since = now
        elif self._failures >= FAILURES and now - self._since >= FAILURE_SECONDS:
            self._failures, self.dropped, self._retry_at = 0, size, now + RETRY_SECONDS
            self.limit = min(self.limit, next(fallback for fallback in FALLBACK_SIZES if fallback < size))
        self.is_blocked = indivisible and self._retry_at < inf
