"""Reports on a service's stored data in the log, in metrics and as degraded conditions.

This covers data whose queue or peer was removed, data that was then deleted, and data that is missing from the disk.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from datetime import timedelta
from itertools import takewhile
from typing import NamedTuple

import structlog
from prometheus_client.metrics_core import CounterMetricFamily, GaugeMetricFamily, Metric

from forebay.api.quantities import format_duration
from forebay.common.clock import Clock
from forebay.common.plurals import Count
from forebay.lifecycle import losses
from forebay.lifecycle.catalog import CatalogEntry
from forebay.lifecycle.losses import DATA_MISSING, Loss
from forebay.runtime.service import Degradation

EXPIRY_SHOWN_SECONDS = 24 * 3600
NAMES_SHOWN = 5

log = structlog.stdlib.get_logger(__name__)


class DetachedData(NamedTuple):
    """The retained data of a queue or peer that was removed: its catalog entry and its number of messages."""

    entry: CatalogEntry
    messages: int
    error: str = ""
    """Reason that the messages could not be counted."""
    claimed: bool = False
    """Whether a reader, such as a Spark job, has reserved this queue for its exclusive use.

    Such data is kept even if it has no messages, because the reader relies on the queue's message positions.
    """

    @property
    def empty(self) -> bool:
        """Whether this data of a removed queue or peer can be deleted without loss.

        It must have no messages, must be readable, and must not be reserved by a reader such as a Spark job.
        """
        return not (self.messages or self.error or self.claimed)

    def __str__(self) -> str:
        content = (
            "unreadable" if self.error else f"{Count(self.messages, 'message')}{', claimed' if self.claimed else ''}"
        )
        return f"{self.entry.name or self.entry.id} ({content})"


class DetachedDataReport:
    """Tracks a service's retained data of removed queues or peers, and its data losses.

    It reports them in the log, in metrics and as degraded conditions.
    """

    def __init__(self, kind: str, clock: Clock) -> None:
        self.kind = kind
        self.retention = 0.0
        """Seconds for which the data of a removed queue or peer is kept before it is deleted."""
        self.detached: dict[str, DetachedData] = {}
        """The retained data of removed queues or peers, by data ID, oldest first."""
        self.claimants: dict[str, str] = {}
        """Maps the ID of a removed resource's retained data to the name of a configured resource that could use it.

        The configured resource defines the same queue or peer as the removed one did.
        """
        self.aged_at = clock.monotonic()
        """Monotonic time at which the ages (`detached_seconds`) of removed queues' or peers' data were last updated."""
        self.save_error = ""
        """The error from the last attempt to save the catalog, if it failed."""
        self.losses: Sequence[Loss] = ()
        """The data losses in the service's catalog, as of the last attempt to save it."""
        self.unrecorded: list[Loss] = []
        """Losses that are still to be added to the catalog when it is next saved."""
        self.missing_ids: set[str] = set()
        """IDs of the data that has been reported as missing since the service started."""
        self._clock = clock
        self._purged = Counter(command=0, retention=0)
        self._expiries: list[tuple[float, DetachedData]] = []

    def missing(self, entry: CatalogEntry, kind: str | None = None) -> None:
        """Record and log that a queue's or peer's data was missing from the disk when the service started.

        An empty `kind` means that the queue has no resource.
        """
        kind = self.kind if kind is None else kind
        self.missing_ids.add(entry.id)
        self.unrecorded.append(Loss(DATA_MISSING, entry.name, kind))
        log.error("stored data is missing", kind=kind, name=entry.name, id=entry.id)

    def add(self, data: DetachedData) -> None:
        """Record and log that a queue or peer was removed, and that its data is now kept for the retention time."""
        self.detached[data.entry.id] = data
        left = format_duration(timedelta(seconds=round(self.retention_left(data))))
        self._logger(data)("data detached", **self._fields(data), purged_in=left, see="forebay detached list")

    def update(self, entries: Iterable[CatalogEntry]) -> None:
        """Update the name, state and age of removed queues' or peers' retained data from the catalog's entries."""
        known = self.detached
        self.detached = {entry.id: known[entry.id]._replace(entry=entry) for entry in entries if entry.id in known}

    def purged(self, data: DetachedData, reason: str) -> None:
        """Record that the retained data of a removed queue or peer was deleted.

        Unless it was empty, log and count that.
        """
        self.detached.pop(data.entry.id, None)
        if data.empty:
            return
        self._purged[reason] += data.messages
        self._logger(data)("detached data purged", **self._fields(data), reason=reason)
        if reason == "retention" and not data.entry.is_undo_copy:
            self._expiries.append((self._clock.monotonic(), data))

    def age(self, data: DetachedData) -> float:
        """Return the seconds of service uptime since the queue or peer that owned this data was removed."""
        return data.entry.detached_seconds + self._clock.monotonic() - self.aged_at

    def retention_left(self, data: DetachedData) -> float:
        """Return the seconds of service uptime that remain until a removed queue's or peer's data is deleted."""
        return max(0.0, self.retention - self.age(data))

    def expired(self) -> list[DetachedData]:
        """Return the data of removed queues or peers that has been kept for the full retention time."""
        return list(takewhile(lambda data: not self.retention_left(data), self.detached.values()))

    def degradations(self) -> Iterator[Degradation]:
        """Yield degraded conditions for data losses, an unsaved catalog, and retained or expired ownerless data.

        Data is ownerless once its queue or peer has left the configuration.
        """
        since = self._clock.monotonic() - EXPIRY_SHOWN_SECONDS
        self._expiries = [(when, data) for when, data in self._expiries if when > since]
        yield from losses.degradations(self.losses)
        if self.save_error:
            yield Degradation("CatalogUnsaved", f"catalog.json cannot be written: {self.save_error}")
        if self._expiries:
            names = _summarize([data for _, data in self._expiries])
            yield Degradation("DetachedDataExpired", f"purged after spec.storage.detachedRetention: {names}")
        if unexpected := self._unexpected():
            names = _summarize(unexpected)
            remedy = "reattach or purge it with `forebay detached`"
            yield Degradation("DetachedData", f"data without a {self.kind} is retained: {names}; {remedy}")
        for data in unexpected:
            # A team cannot read the conditions of a shared Store.
            if name := self.claimants.get(data.entry.id):
                problem = f"the data of the earlier {self.kind} {data} is retained, but not delivered"
                remedy = f"the service's owner can reattach or purge {data.entry.id} with `forebay detached`"
                yield Degradation("DetachedData", f"{problem}; {remedy}", self.kind, name)

    def collect(self) -> Iterator[Metric]:
        """Yield the metrics."""
        labels = ["name", "id"]
        messages = GaugeMetricFamily(
            "forebay_detached_messages", "Messages of a detached queue or peer.", labels=labels
        )
        left = GaugeMetricFamily(
            "forebay_detached_retention_seconds", "Uptime left until detached data is purged.", labels=labels
        )
        for data in self._unexpected():
            messages.add_metric([data.entry.name, data.entry.id], data.messages)
            left.add_metric([data.entry.name, data.entry.id], self.retention_left(data))
        purged = CounterMetricFamily(
            "forebay_detached_purged_messages", "Detached messages deleted.", labels=["reason"]
        )
        for reason, count in self._purged.items():
            purged.add_metric([reason], count)
        yield from (messages, left, purged)
        yield from losses.collect(self.losses)

    def _unexpected(self) -> list[DetachedData]:
        """Return the retained data without a queue or peer that an administrator should look at.

        Queues that clients have deleted are omitted, since deleting a queue is routine.
        """
        return [data for data in self.detached.values() if not data.entry.is_undo_copy]

    def _logger(self, data: DetachedData) -> Callable[..., None]:
        return log.info if data.entry.is_undo_copy else log.warning

    def _fields(self, data: DetachedData) -> dict[str, object]:
        content: dict[str, object] = {"problem": data.error} if data.error else {"messages": data.messages}
        return {"kind": self.kind, "name": data.entry.name, "id": data.entry.id, **content}


def _summarize(found: Sequence[DetachedData]) -> str:
    more = f" and {len(found) - NAMES_SHOWN} more" if len(found) > NAMES_SHOWN else ""
    return ", ".join(map(str, found[:NAMES_SHOWN])) + more
