"""Reports the articles that a peer will never receive, in the log and as a degradation."""

import structlog

from forebay.outfeed.peering.peer_counters import PeerCounters

log = structlog.stdlib.get_logger(__name__)

LOG_SECONDS = 60.0
"""Minimum time between two warnings about one peer."""
REPORT_SECONDS = 300.0
"""Time after the last loss for which it is reported."""


class LossReporter:
    """Watches one peer's counters of dropped and expired articles."""

    def __init__(self, peer: str, counters: PeerCounters) -> None:
        self.reasons: set[str] = set()
        """The reasons for recent losses; empty if there were none."""
        self._peer = peer
        self._counters = counters
        self._seen: dict[str, int] = {}
        self._unlogged = 0
        self._lost_at = self._logged_at = float("-inf")

    def poll(self, now: float) -> None:
        """Look for new losses. `now` is in monotonic seconds."""
        totals = {**self._counters.dropped, "limit-age": self._counters.expired}
        totals.pop("duplicate", None)  # another entry remains
        for reason, total in totals.items():
            if new := total - self._seen.get(reason, 0):
                self.reasons.add(reason)
                self._unlogged += new
                self._lost_at = now
        self._seen = totals
        if self._unlogged and now - self._logged_at >= LOG_SECONDS:
            log.warning("articles were dropped", peer=self._peer, articles=self._unlogged, reasons=sorted(self.reasons))
            self._unlogged, self._logged_at = 0, now
        if now - self._lost_at >= REPORT_SECONDS:
            self.reasons.clear()
