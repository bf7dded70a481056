"""Reports a peer's dropped and expired articles, as log warnings and as a problem in the service's status."""

from collections.abc import Callable

from forebay.outfeed.peering.drop_reasons import EXPIRED, PURGED, WITHDRAWN
from forebay.outfeed.peering.peer_counters import PeerCounters
from forebay.runtime.monitoring.throttled_log import LogRate, ThrottledLog

LOG_RATE = LogRate(1, 60.0)
REPORT_SECONDS = 300.0
"""Seconds for which the status keeps reporting dropped or expired articles after the last such loss."""


class LossReporter:
    """Watches one peer's counters of dropped and expired articles."""

    def __init__(self, peer: str, counters: PeerCounters, now: Callable[[], float]) -> None:
        self.reasons: set[str] = set()
        """The reasons for which the peer's articles were recently dropped or expired.

        Purges, withdrawals and duplicate entries do not count.
        """
        self._peer = peer
        self._counters = counters
        self._seen: dict[str, int] = {}
        self._unlogged = 0
        self._now = now
        self._log = ThrottledLog("articles were dropped", now, LOG_RATE)
        self._lost_at = float("-inf")

    def poll(self) -> None:
        """Check the peer's counters for newly dropped or expired articles, log a warning, and update `reasons`.

        The warnings are rate limited.
        """
        now = self._now()
        totals = {**self._counters.dropped, EXPIRED: self._counters.expired}
        totals.pop("duplicate", None)  # another entry remains
        totals.pop(PURGED, None)
        totals.pop(WITHDRAWN, None)
        for reason, total in totals.items():
            if new := total - self._seen.get(reason, 0):
                self.reasons.add(reason)
                self._unlogged += new
                self._lost_at = now
        self._seen = totals
        if self._unlogged and self._log.warn(peer=self._peer, articles=self._unlogged, reasons=sorted(self.reasons)):
            self._unlogged = 0
        if now - self._lost_at >= REPORT_SECONDS:
            self.reasons.clear()
