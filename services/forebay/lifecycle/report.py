"""Reports detached, purged and missing data in the log, in metrics and as degradations."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from datetime import timedelta
from itertools import takewhile
from typing import NamedTuple

import structlog
from prometheus_client.metrics_core import CounterMetricFamily, GaugeMetricFamily, Metric

from forebay.api.quantities import format_duration
from forebay.lifecycle import losses
from forebay.lifecycle.catalog import CatalogEntry
from forebay.lifecycle.losses import DATA_MISSING, Loss
from forebay.runtime.clock import Clock
from forebay.runtime.service import Degradation
from forebay.util.plurals import Count

EXPIRY_SHOWN_SECONDS = 24 * 3600
NAMES_SHOWN = 5

log = structlog.stdlib.get_logger(__name__)


class DetachedData(NamedTuple):
    """A catalog entry with its message count."""

    entry: CatalogEntry
    messages: int
    error: str = ""
    """Reason that the messages could not be counted."""
    claimed: bool = False
    """Whether a reader relies on its positions, although it holds no message."""

    @property
    def empty(self) -> bool:
        """Whether it is known to hold nothing worth retaining."""
        return not (self.messages or self.error or self.claimed)

    def __str__(self) -> str:
        content = (
            "unreadable" if self.error else f"{Count(self.messages, 'message')}{', claimed' if self.claimed else ''}"
        )
        return f"{self.entry.name or self.entry.id} ({content})"


class DetachedDataReport:
    """Tracks the detached, purged and missing data of one service."""

    def __init__(self, kind: str, clock: Clock) -> None:
        self.kind = kind
        self.retention = 0.0
        """Seconds."""
        self.detached: dict[str, DetachedData] = {}
        """By ID, oldest first."""
        self.claimants: dict[str, str] = {}
        """By the ID of detached data, the resource that now has its queue or peer."""
        self.aged_at = clock.monotonic()
        """The time up to which the entries count their `detached_seconds`."""
        self.save_error = ""
        """The error from the last attempt to save the catalog, if it failed."""
        self.losses: Sequence[Loss] = ()
        """The catalog's record, as it was last saved."""
        self.unrecorded: list[Loss] = []
        """Losses for the next save of the catalog."""
        self.missing_ids: set[str] = set()
        """The data that has been reported as missing since the start."""
        self._clock = clock
        self._purged = Counter(command=0, retention=0)
        self._expiries: list[tuple[float, DetachedData]] = []

    def missing(self, entry: CatalogEntry, kind: str | None = None) -> None:
        """Record that the data of an entry was not on disk at the start. An empty `kind` means it has no resource."""
        kind = self.kind if kind is None else kind
        self.missing_ids.add(entry.id)
        self.unrecorded.append(Loss(DATA_MISSING, entry.name, kind))
        log.error("stored data is missing", kind=kind, name=entry.name, id=entry.id)

    def add(self, data: DetachedData) -> None:
        """Record newly detached data."""
        self.detached[data.entry.id] = data
        left = format_duration(timedelta(seconds=round(self.retention_left(data))))
        self._logger(data)("data detached", **self._fields(data), purged_in=left, see="forebay detached list")

    def update(self, entries: Iterable[CatalogEntry]) -> None:
        """Refresh the name, state and age of detached data from the catalog's entries."""
        known = self.detached
        self.detached = {entry.id: known[entry.id]._replace(entry=entry) for entry in entries if entry.id in known}

    def purged(self, data: DetachedData, reason: str) -> None:
        """Record that data was deleted."""
        self.detached.pop(data.entry.id, None)
        if data.empty:
            return
        self._purged[reason] += data.messages
        self._logger(data)("detached data purged", **self._fields(data), reason=reason)
        if reason == "retention" and not data.entry.is_undo_copy:
            self._expiries.append((self._clock.monotonic(), data))

    def age(self, data: DetachedData) -> float:
        """Return the seconds of uptime since data was detached."""
        return data.entry.detached_seconds + self._clock.monotonic() - self.aged_at

    def retention_left(self, data: DetachedData) -> float:
        """Return the seconds of uptime until data is purged."""
        return max(0.0, self.retention - self.age(data))

    def expired(self) -> list[DetachedData]:
        """Return the data whose retention has ended."""
        return list(takewhile(lambda data: not self.retention_left(data), self.detached.values()))

    def degradations(self) -> Iterator[Degradation]:
        """Yield the conditions that need an administrator's attention."""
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
        """Return the data that needs a decision. Deleting a queue is routine, so its undo copy needs none."""
        return [data for data in self.detached.values() if not data.entry.is_undo_copy]

    def _logger(self, data: DetachedData) -> Callable[..., None]:
        return log.info if data.entry.is_undo_copy else log.warning

    def _fields(self, data: DetachedData) -> dict[str, object]:
        content: dict[str, object] = {"problem": data.error} if data.error else {"messages": data.messages}
        return {"kind": self.kind, "name": data.entry.name, "id": data.entry.id, **content}


def _summarize(found: Sequence[DetachedData]) -> str:
    more = f" and {len(found) - NAMES_SHOWN} more" if len(found) > NAMES_SHOWN else ""
    return ", ".join(map(str, found[:NAMES_SHOWN])) + more
