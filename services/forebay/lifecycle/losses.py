"""Records of the data that a service has lost through disk damage. No I/O.

They are saved in the service's catalog file, so replicas and backups contain them too.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from typing import Annotated

from prometheus_client.metrics_core import GaugeMetricFamily, Metric
from pydantic import Field

from forebay.common.plurals import Count
from forebay.runtime.service import Degradation

MESSAGES_LOST = "MessagesLost"
DATA_MISSING = "DataMissing"
DAMAGE = "Damage"
MAX_NAMED = 100
"""Maximum number of entries in the list of data losses that name a queue or peer.

Further losses share one entry without a name for each reason.
"""
REMEDY = "check the disk, restore a backup or publish again if necessary, then run `forebay losses clear`"


@dataclass(frozen=True)
class Loss:
    """A record of the data that one queue or peer, or the service as a whole, has lost on disk for one reason."""

    reason: str
    """The machine-readable cause of the data loss, which is used as the reason of the Degraded condition."""
    name: str = ""
    """Name of the queue or peer; empty if it is unknown."""
    kind: str = ""
    """Kind of the resource with that name; empty for a queue that is not a resource."""
    messages: int = 0
    """Number of messages that could not be read."""
    records: int = 0
    """Number of damaged or missing records and files, each of which may have held any number of messages."""
    time: Annotated[int, Field(ge=0, lt=1 << 37)] = 0
    """Unix time at which the most recent of these losses was found."""

    def describe(self) -> str:
        """Describe what data was lost and when that was found, without naming the queue or peer."""
        problems = []
        if self.reason == DATA_MISSING:
            problems.append("its data was not on disk at a start, so any messages in it are lost")
        if self.messages:
            problems.append(f"{Count(self.messages, 'message')} could not be read from disk")
        if self.records:
            subject = Count(self.records, "record or file on disk was", "records or files on disk were")
            problems.append(f"{subject} damaged, so messages may be missing")
        return f"{'; '.join(problems)} (found {datetime.fromtimestamp(self.time, UTC):%Y-%m-%dT%H:%M:%SZ})"

    def __str__(self) -> str:
        return f"{self.kind or 'queue'} {self.name!r}: {self.describe()}" if self.name else self.describe()


def merged(known: Sequence[Loss], new: Iterable[Loss], now: float) -> tuple[Loss, ...]:
    """Return the list of data losses with the `new` ones added.

    Losses with the same reason and the same queue or peer are summed into one entry.
    """
    entries = {(loss.reason, loss.name, loss.kind): loss for loss in known}
    for loss in new:
        key = (loss.reason, loss.name, loss.kind)
        if key not in entries and len(entries) >= MAX_NAMED:
            key = (loss.reason, "", "")
        old = entries.get(key) or Loss(*key)
        messages = old.messages + loss.messages
        entries[key] = replace(old, messages=messages, records=old.records + loss.records, time=int(now))
    return tuple(entries.values())


def degradations(losses: Iterable[Loss]) -> Iterator[Degradation]:
    """Yield a degraded condition for each recorded data loss.

    A loss in a queue that has no resource is reported on the service itself.
    """
    for loss in losses:
        if loss.kind:
            yield Degradation(loss.reason, f"{loss.describe()}: {REMEDY}", loss.kind, loss.name)
        else:
            yield Degradation(loss.reason, f"{loss}: {REMEDY}")


def collect(losses: Iterable[Loss]) -> Iterator[Metric]:
    """Yield the Prometheus metrics for the recorded data losses."""
    labels = ["reason", "kind", "name"]
    messages = GaugeMetricFamily("forebay_lost_messages", "Unreadable messages, until cleared.", labels=labels)
    records = GaugeMetricFamily("forebay_lost_records", "Damaged or missing records, until cleared.", labels=labels)
    missing = GaugeMetricFamily(
        "forebay_data_missing", "1 for a queue or peer whose data was not on disk at a start.", labels=["name"]
    )
    for loss in losses:
        if loss.reason == DATA_MISSING:
            missing.add_metric([loss.name], 1)
        else:
            messages.add_metric([loss.reason, loss.kind, loss.name], loss.messages)
            records.add_metric([loss.reason, loss.kind, loss.name], loss.records)
    yield from (messages, records, missing)
