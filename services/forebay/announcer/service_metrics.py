"""Prometheus metrics for an announcer's requests, job queue and forwarders."""

from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING

from prometheus_client.metrics_core import CounterMetricFamily, GaugeMetricFamily, Metric

from forebay.announcer.forwarding.forwarders import ForwarderCondition
from forebay.announcer.forwarding.status import ForwarderStatus, QueueStatus

if TYPE_CHECKING:
    from forebay.announcer.tracker import Tracker

PREFIX = "forebay_announcer"
_REQUESTS = {
    "announces": "Announces handled successfully.",
    "scrapes": "Scrapes handled successfully.",
    "failures": "Requests answered with a failure.",
    "ignored": "UDP responses that could not be sent, and HTTP connections that were not accepted.",
}
_COUNTERS = {
    "dropped_full": "Jobs dropped because the queue or the retry schedule was full.",
    "refused_full": "First announces refused because the queue was full.",
    "rate_limited": "First announces refused by the rate limit.",
    "throttled_forwarders": "Forwarders skipped because of throttling, summed over announces.",
    "parked": "Times a scheduled job was deferred because the queue was full.",
    "duplicates": "Retries dropped because one was already scheduled for the same torrent and forwarder.",
    "discarded": "Waiting jobs discarded as expired, no longer due, for a blocked forwarder, or over capacity.",
    "cancelled": "Jobs cancelled because their client stopped before they ran.",
}


def service_metrics(tracker: Tracker) -> Iterable[Metric]:
    """Yield a consistent snapshot of all metrics."""
    yield from _requests(tracker)
    yield tracker.refusals.metric(f"{PREFIX}_refusals", "Announces refused for a cause that needs an administrator.")
    yield CounterMetricFamily(
        f"{PREFIX}_loops", "Announces that came back through other announcers.", value=tracker.handler.returned
    )
    yield _gauge("peers", "Peers in all swarms.", tracker.table.peers)
    yield _gauge("swarms", "Number of swarms.", len(tracker.table))
    yield _gauge("http_connections", "Open HTTP connections.", tracker.listeners.connections)
    yield from _queue(tracker.queue())
    yield _gauge("queue_spilled", "Overflow jobs waiting in Redis.", tracker.spilled)
    yield _gauge(
        "jobs_detached", "Jobs retained for absent or paused forwarders.", len(tracker.dispatcher.jobs.detached)
    )
    yield from _forwarders(tracker.forwarders())


def _requests(tracker: Tracker) -> Iterator[Metric]:
    for name, documentation in _REQUESTS.items():
        counter = CounterMetricFamily(f"{PREFIX}_{name}", documentation, labels=["protocol"])
        for protocol, counters in tracker.request_counters.items():
            counter.add_metric([protocol], getattr(counters, name))
        yield counter


def _queue(queue: QueueStatus) -> Iterator[Metric]:
    yield _gauge("queue_depth", "Jobs waiting for a worker.", queue.depth)
    yield _gauge("queue_capacity", "Maximum number of queued jobs.", queue.capacity)
    yield _gauge("queue_fill_pct", "Queue depth as a percentage of capacity.", queue.fill)
    yield _gauge("queue_throttling", "1 while throttling limits the forwarders per announce.", float(queue.throttling))
    yield _gauge("workers", "Running workers.", queue.workers)
    yield _gauge("max_workers", "Maximum number of workers.", queue.max_workers)
    yield _gauge("jobs_pending", "Jobs that are queued, held, scheduled or in flight.", queue.pending)
    yield _gauge("jobs_scheduled", "Jobs scheduled for later.", queue.scheduled)
    counters = queue.counters
    for name, documentation in _COUNTERS.items():
        value = getattr(counters, name.removesuffix("_forwarders"))
        yield CounterMetricFamily(f"{PREFIX}_queue_{name}", documentation, value=value)


def _forwarders(forwarders: Iterable[ForwarderStatus]) -> Iterator[Metric]:
    status = GaugeMetricFamily(
        f"{PREFIX}_forwarder_status", "1 for the forwarder's current status.", labels=["forwarder", "status"]
    )
    answers = CounterMetricFamily(
        f"{PREFIX}_forwarder_answers", "Successful responses from the forwarder.", labels=["forwarder"]
    )
    seconds = GaugeMetricFamily(
        f"{PREFIX}_forwarder_response_seconds", "Moving average of the response time in seconds.", labels=["forwarder"]
    )
    errors = CounterMetricFamily(
        f"{PREFIX}_forwarder_errors", "Attempts that failed or that the forwarder refused.", labels=["forwarder"]
    )
    held = GaugeMetricFamily(
        f"{PREFIX}_forwarder_held_jobs", "Jobs that wait for an isolated or suspended forwarder.", labels=["forwarder"]
    )
    for forwarder in forwarders:
        errors.add_metric([forwarder.name], forwarder.errors)
        held.add_metric([forwarder.name], forwarder.held)
        for condition in ForwarderCondition:
            status.add_metric([forwarder.name, condition.lower()], float(forwarder.condition is condition))
        answers.add_metric([forwarder.name], forwarder.samples)
        if forwarder.mean_response is not None:
            seconds.add_metric([forwarder.name], forwarder.mean_response)
    yield from (status, answers, seconds, errors, held)


def _gauge(name: str, documentation: str, value: float) -> Metric:
    return GaugeMetricFamily(f"{PREFIX}_{name}", documentation, value=value)
