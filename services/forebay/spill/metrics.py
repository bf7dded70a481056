"""Counters of a spill client."""

import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass

import structlog
from prometheus_client.metrics_core import CounterMetricFamily, Metric

from forebay.runtime.service import Degradation
from forebay.util.plurals import Count


@dataclass(slots=True)
class SpillMetrics:
    """Totals since the client started. The service exports them as metrics."""

    appended: int = 0
    """Entries appended to the backlog, the deferred queue or the dead letters."""
    appended_bytes: int = 0
    read: int = 0
    """Entries read from the resend stream, including rereads."""
    acked: int = 0
    """Entries that the checkpoint has passed."""
    deferred: int = 0
    """Entries moved from the resend stream to the deferred queue."""
    dead_lettered: int = 0
    """Entries moved from the resend stream to the dead letters."""
    replayed: int = 0
    """Dead letters moved back into a backlog."""
    dropped_bytes: int = 0
    """Entries dropped because of the size limit."""
    dropped_age: int = 0
    """Entries dropped because of the age limit."""
    batches: int = 0
    """Pipelines sent."""
    script_seconds: float = 0.0
    """Time spent waiting for the replies to those pipelines."""
    reconnects: int = 0
    """Connections made after the first."""
    leases_lost: int = 0


REPORT_SECONDS = 900.0
"""Seconds for which a loss stays in the service's status."""

log = structlog.stdlib.get_logger(__name__)


class LossTracker:
    """The losses that one client has detected since it started."""

    def __init__(self, now: Callable[[], float] = time.monotonic) -> None:
        self.events = 0
        self.entries = 0
        """A lower bound: a rollback can hide missing entries behind those that it brings back."""
        self._now = now
        self._until = float("-inf")

    def record(self, owner: str, entries: int) -> None:
        """Count and log a loss in the keys of one owner."""
        self.events += 1
        self.entries += entries
        self._until = self._now() + REPORT_SECONDS
        log.warning("Redis lost data", owner=owner, missing_entries=entries)

    def degradations(self, consequence: str) -> list[Degradation]:
        """Return a degradation if there was a recent loss. `consequence` says what it means for the service."""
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
