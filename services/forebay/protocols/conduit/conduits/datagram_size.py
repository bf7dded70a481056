"""Detects a path that drops large datagrams and passes small ones, as a tunnel does that hides its MTU."""

from __future__ import annotations

from math import inf

from forebay.protocols.conduit.conduits.settings import SAFE_DATAGRAM_BYTES

FALLBACK_SIZES = (SAFE_DATAGRAM_BYTES, 500)
"""Sizes to fall back to. With all headers, they fit into the minimum MTUs of IPv6 and IPv4."""
FAILURES = 12
FAILURE_SECONDS = 3.0
"""A datagram must fail `FAILURES` times and for this long, while the peer answers, for its size to be blamed."""
RETRY_SECONDS = 600.0
"""Time after which the configured size is tried again, in case the path has changed or the loss was random."""


class DatagramSize:
    """The size of the datagrams of one conduit."""

    __slots__ = ("_answered", "_failures", "_maximum", "_retry_at", "_since", "dropped", "is_blocked", "limit")

    def __init__(self, maximum: int) -> None:
        self.limit = maximum
        """Size to fill datagrams to. A single sample or fragment may exceed it."""
        self.dropped = 0
        """Size of a datagram that the path drops, until that is reported; otherwise 0."""
        self.is_blocked = False
        """Whether the oldest datagram is too large for the path, and cannot be split."""
        self._maximum = maximum
        self._answered = False
        self._failures = 0
        self._since = 0.0
        self._retry_at = inf

    def answered(self, now: float, *, stuck: bool) -> None:
        """Record an acknowledgement. `stuck` means that the peer still lacks the oldest datagram."""
        self._answered = stuck
        if not stuck:
            self.is_blocked = False
            self._failures = 0
            if now >= self._retry_at:
                self.limit, self._retry_at = self._maximum, inf

    def resent(self, size: int, now: float) -> None:
        """Record a retransmission of the oldest datagram. Without an answer since the last, it may be an outage."""
        if not self._answered or size <= FALLBACK_SIZES[-1]:
            return
        self._answered = False
        indivisible = size > self.limit
        self._failures += 1
        if self._failures == 1:
            self._since = now
        elif self._failures >= FAILURES and now - self._since >= FAILURE_SECONDS:
            self._failures, self.dropped, self._retry_at = 0, size, now + RETRY_SECONDS
            self.limit = min(self.limit, next(each for each in FALLBACK_SIZES if each < size))
        self.is_blocked = indivisible and self._retry_at < inf
