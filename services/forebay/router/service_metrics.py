"""Prometheus metrics of a router, its processes and its links."""

from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING

from prometheus_client.metrics_core import CounterMetricFamily, GaugeMetricFamily, Metric

from forebay.protocols.router.skal import NOTICES

if TYPE_CHECKING:
    from forebay.router.node import RouterNode

PREFIX = "forebay_router"


def service_metrics(node: RouterNode) -> Iterable[Metric]:
    """Yield a snapshot of all metrics."""
    switch = node.switch
    yield _gauge("processes", "Processes attached to this router.", len(node.processes))
    yield _gauge("threads", "Threads registered in the domain.", len(switch.registry))
    yield _gauge("alarms", "Active alarms.", len(switch.alarms.raised()))
    yield _gauge("routes", "Other domains that are reachable.", len(switch.routes))
    yield _gauge(
        "stalled", "Processes and routers whose output queue is full, so that their senders are paused.", switch.stalled
    )
    waiting = sum(queue.nbytes for queue in switch.output_queues | switch.links | switch.held_broadcasts.queues())
    yield _gauge("waiting_bytes", "Bytes of messages queued in memory.", waiting)
    spilled = node.spilled_bytes
    yield _gauge("spilled_bytes", "Bytes of messages queued in the Spill.", spilled)
    yield CounterMetricFamily(
        f"{PREFIX}_spill_discarded",
        "Parcels deleted from the Spill because their connection, or the router, had ended.",
        value=node.overflow_pump.discarded if node.overflow_pump else 0,
    )
    yield CounterMetricFamily(f"{PREFIX}_messages", "Messages forwarded.", value=switch.messages)
    dropped = CounterMetricFamily(f"{PREFIX}_dropped", "Messages dropped, by notice.", labels=["notice"])
    for notice in NOTICES:
        dropped.add_metric([notice], switch.dropped[notice])
    yield dropped
    yield switch.refusals.metric(
        f"{PREFIX}_refusals", "Processes, thread names and links that were refused or revoked."
    )
    yield from _links(node)


def _links(node: RouterNode) -> Iterator[Metric]:
    up = GaugeMetricFamily(f"{PREFIX}_link_up", "1 if an outgoing link is up, otherwise 0.", labels=["link"])
    for dialer in node.dialers:
        up.add_metric([dialer.settings.name], float(dialer.up))
    yield up


def _gauge(name: str, documentation: str, value: float) -> GaugeMetricFamily:
    return GaugeMetricFamily(f"{PREFIX}_{name}", documentation, value=value)
