"""Counters of a spill client."""

import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass

import structlog
from prometheus_client.metrics_core import CounterMetricFamily, Metric

from forebay.common.plurals import Count
from forebay.runtime.service import Degradation


@dataclass(slots=True)
class SpillMetrics:
    """Totals since the client started. The service exports them as metrics."""

    appended: int = 0
    """Number of entries appended to Redis, whether as backlog, for a later retry, or as dead letters."""
    appended_bytes: int = 0
    read: int = 0
    """Number of entries read from Redis for delivery, including rereads."""
    acked: int = 0
    """Number of queue entries that were acknowledged.

    An entry is counted once the read position saved in Redis has passed it.
    """
    deferred: int = 0
    """Number of entries that were read for delivery and then moved to the deferred (retry) queue."""
    dead_lettered: int = 0
    """Number of entries that were read for delivery and then moved to the dead letters."""
    replayed: int = 0
    """Dead letters moved back into a backlog."""
    dropped_bytes: int = 0
    """Number of entries (not bytes) that were dropped because their queue exceeded its size limit."""
    dropped_age: int = 0
    """Number of entries that were dropped because they exceeded their queue's age limit."""
    batches: int = 0
    """Number of command pipelines sent to Redis."""
    script_seconds: float = 0.0
    """Seconds spent waiting for the replies to command pipelines."""
    reconnects: int = 0
    """Number of times that the client has connected again to a Redis server that it had used before."""
    leases_lost: int = 0


REPORT_SECONDS = 900.0
"""Seconds for which the service's status keeps reporting that Redis has lost data."""

log = structlog.stdlib.get_logger(__name__)


class LossTracker:
    """Counts how often Redis has lost backlog data since this client started, and how many entries.

    It reports the losses in the log, the metrics and the service's status.
    """

    def __init__(self, now: Callable[[], float] = time.monotonic) -> None:
        self.events = 0
        self.entries = 0
        """Number of entries that Redis is known to have lost.

        The true number may be higher. When Redis returns to an earlier state, entries that were already deleted
        reappear, and hide the same number of lost ones.
        """
        self._now = now
        self._until = float("-inf")

    def record(self, owner: str, entries: int) -> None:
        """Count and log that Redis has lost `entries` entries of one backlog."""
        self.events += 1
        self.entries += entries
        self._until = self._now() + REPORT_SECONDS
        log.warning("Redis lost data", owner=owner, missing_entries=entries)

    def degradations(self, consequence: str) -> list[Degradation]:
        """Return a status entry that reports a recent data loss in Redis, or an empty list.

        `consequence` is the text that says what the loss means for the service.
        """
        if self._now() >= self._until:
            return []
        loss = f"Redis lost data (at least {Count(self.entries, 'entry', 'entries')} since the service started)"
        return [Degradation("SpillDataLost", f"{loss}: {consequence}; check Redis for a flush, restore or failover")]

    def collect(self) -> Iterator[Metric]:
        """Yield the counters."""
        yield CounterMetricFamily(
            "forebay_spill_losses", "Times that a spill queue was found to have lost data in Redis.", value=self.events
        )
        yield CounterMetricFamily(
            "forebay_spill_lost_entries",
            "Entries found missing in Redis, including those that the service then recovered.",
            value=self.entries,
        )
