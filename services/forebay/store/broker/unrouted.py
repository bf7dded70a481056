"""Counts the published messages that no queue or subscriber takes, and remembers their latest routing keys."""

from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from math import inf

from prometheus_client.metrics_core import CounterMetricFamily, Metric

from forebay.common.clock import Clock
from forebay.common.qualified_names import split
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.service import Degradation
from forebay.store.queueing.publishing.topology import TOPIC_EXCHANGE

RECENT_SECONDS = 900.0
"""Time after a virtual host's last unrouted message for which the status warns of them."""
MAX_ROUTES = 3


@dataclass(slots=True)
class _Series:
    """The unrouted messages of one virtual host, since it last had none for `RECENT_SECONDS`."""

    last: float = -inf
    counts: Counter[str] = field(default_factory=Counter)
    routes: dict[tuple[str, str], None] = field(default_factory=dict)
    """The latest exchanges and routing keys, oldest first."""


class UnroutedMessages:
    """The unrouted messages of all protocols. They are normal for topics, so they cause only a warning."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._totals: Counter[tuple[str, str]] = Counter()
        self._series: defaultdict[str, _Series] = defaultdict(_Series)

    def add(self, protocol: str, message: pb.Message, count: int = 1) -> None:
        """Count messages like this one, unless it is a reply whose requester has gone."""
        host, exchange = split(message.exchange if message.HasField("exchange") else TOPIC_EXCHANGE)
        is_reply = message.address.startswith("amq.") or (message.correlation_id and not message.reply_to)
        if is_reply and not exchange:
            return
        now = self._clock.monotonic()
        if now - self._series[host].last >= RECENT_SECONDS:
            del self._series[host]
        series = self._series[host]
        series.last = now
        series.counts[protocol] += count
        self._totals[host, protocol] += count
        series.routes.pop((exchange, message.address), None)
        series.routes[exchange, message.address] = None
        if len(series.routes) > MAX_ROUTES:
            del series.routes[next(iter(series.routes))]

    def warnings(self) -> Iterator[Degradation]:
        """Yield a warning for each virtual host that has recently had unrouted messages."""
        for host, series in self._series.items():
            if self._clock.monotonic() - series.last < RECENT_SECONDS:
                counts = ", ".join(f"{count:,} over {protocol}" for protocol, count in sorted(series.counts.items()))
                routes = ", ".join(f"{key!r} on {exchange!r}" for exchange, key in reversed(series.routes))
                problem = f"messages in the virtual host {host!r} were dropped because nothing is bound to them"
                remedy = "to keep such messages, bind a queue"
                yield Degradation("MessagesUnrouted", f"{problem} ({counts}); latest routing keys: {routes}; {remedy}")

    def collect(self) -> Metric:
        """Return the Prometheus metric of the counts."""
        documentation = "Published messages that no queue or subscriber took."
        metric = CounterMetricFamily(
            "forebay_store_unrouted_messages", documentation, labels=["virtual_host", "protocol"]
        )
        for labels, count in self._totals.items():
            metric.add_metric(labels, count)
        return metric
