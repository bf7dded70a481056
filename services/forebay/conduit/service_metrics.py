"""Prometheus metrics of a node, its peers and its clients."""

from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING

from prometheus_client.metrics_core import CounterMetricFamily, GaugeMetricFamily, Metric

from forebay.conduit.statuses import resources, suspended
from forebay.conduit.streams.attachments import Quota
from forebay.protocols.conduit.session.problems import ProblemKind

if TYPE_CHECKING:
    from forebay.conduit.node import ServiceNode

PREFIX = "forebay_conduit"
OUTCOMES = ("accepted", "dropped", "expired", "refused")


def service_metrics(node: ServiceNode) -> Iterable[Metric]:
    """Yield a consistent snapshot of all metrics."""
    clients, counters = node.attachments, node.counters
    yield _gauge("peers", "Peers with an established session.", len(node.runtime.peers))
    yield _gauge("resources", "Known resources, declared by this node or by peers.", resources(node))
    yield _gauge("clients", "Attached gRPC clients.", len(clients))
    yield _gauge("publishers", "Publishers declared by clients.", clients.usage(Quota.PUBLISHERS))
    yield _gauge("subscribers", "Subscribers declared by clients.", clients.usage(Quota.SUBSCRIBERS))
    waiting = node.spill_manager.waiting if node.spill_manager else 0
    yield _gauge("spilled", "Samples waiting in the Spill.", waiting)
    detached = len(node.spill_manager.detached) if node.spill_manager else 0
    yield _gauge("detached_spools", "Spools that stay in the Spill because they cannot be published.", detached)
    published = CounterMetricFamily(
        f"{PREFIX}_published", "Samples published by clients, by outcome.", labels=["outcome"]
    )
    for outcome in OUTCOMES:
        published.add_metric([outcome], getattr(counters, outcome))
    yield published
    yield _counter("delivered", "Samples delivered to client subscribers.", counters.delivered)
    yield _counter("missed", "Samples dropped because a client subscriber read too slowly or left.", counters.missed)
    yield _counter("unmatched", "Accepted samples that no subscriber took.", counters.unmatched)
    yield from _durable(node)
    yield from _sessions(node)
    yield from _network(node)


def _durable(node: ServiceNode) -> Iterator[Metric]:
    yield _gauge("retained_bytes", "Size of the retained samples of persistent resources.", node.retained.nbytes)
    yield _counter("retained_evicted", "Retained samples evicted at the node's limits.", node.retained.evicted)
    name, labels = f"{PREFIX}_subscription", ["subscription"]
    samples = GaugeMetricFamily(f"{name}_samples", "Unacknowledged samples of a durable subscription.", labels=labels)
    size = GaugeMetricFamily(f"{name}_bytes", "Payload size of its unacknowledged samples.", labels=labels)
    blocked = GaugeMetricFamily(f"{name}_blocked", "1 while a durable subscription stores no samples.", labels=labels)
    dropped = CounterMetricFamily(f"{name}_dropped", "Samples that a durable subscription dropped.", labels=labels)
    for label, durable in node.durable or ():
        blocked.add_metric([label], bool(durable.obstacle))
        if durable.log.known:
            samples.add_metric([label], durable.log.samples)
            size.add_metric([label], durable.log.nbytes)
            dropped.add_metric([label], durable.log.state.dropped)
    yield from (samples, size, blocked, dropped)


def _sessions(node: ServiceNode) -> Iterator[Metric]:
    core = node.runtime.core
    lost = "Reliable samples that were unacknowledged when a session ended, or whose subscribers were all closing."
    yield _counter("lost", lost, core.transmission.lost)
    yield _counter("retransmitted", "Samples that were sent again.", core.transmission.retransmitted)
    yield _gauge("suspended_sessions", "Sessions that are waiting for their peer to return.", suspended(node))
    yield _counter("resumed_sessions", "Sessions that resumed after an outage.", core.sessions.resumed)
    yield _counter("address_changes", "Times that a session followed its peer to a new address.", core.sessions.moved)
    yield _counter("malformed_datagrams", "Datagrams that could not be decoded.", core.datagram_receiver.malformed)
    problems = CounterMetricFamily(
        f"{PREFIX}_peer_problems", "Refusals, ended sessions and other problems with peers.", labels=["reason"]
    )
    for kind in ProblemKind:
        problems.add_metric([kind.value], core.sessions.problems.counts[kind])
    yield problems


def _network(node: ServiceNode) -> Iterator[Metric]:
    runtime = node.runtime
    unacknowledged = GaugeMetricFamily(
        f"{PREFIX}_unacknowledged",
        "Samples that peers have not acknowledged, by multicast conduit.",
        labels=["conduit"],
    )
    for number in range(len(runtime.core.settings.multicast)):
        unacknowledged.add_metric([str(number)], runtime.core.transmission.unacknowledged(number))
    yield unacknowledged
    broken = runtime.core.reception.reassembly.broken
    yield _counter("broken", "Fragmented samples that were discarded because they were incomplete.", broken)
    yield _counter("unsent_datagrams", "Datagrams that could not be sent.", runtime.engine.lost)
    oversized = runtime.core.oversized
    yield _counter("untold", "Messages dropped because they were too large for the destination peer.", oversized)
    refused = CounterMetricFamily(
        f"{PREFIX}_refused_datagrams", "Datagrams that failed authentication, by reason.", labels=["reason"]
    )
    for reason, count in (runtime.core.authenticator.refused if runtime.core.authenticator else {}).items():
        refused.add_metric([reason], count)
    yield refused


def _gauge(name: str, documentation: str, value: float) -> GaugeMetricFamily:
    return GaugeMetricFamily(f"{PREFIX}_{name}", documentation, value=value)


def _counter(name: str, documentation: str, value: float) -> CounterMetricFamily:
    return CounterMetricFamily(f"{PREFIX}_{name}", documentation, value=value)
