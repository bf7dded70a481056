"""Prometheus metrics that the runtime reports for every service."""

from collections.abc import Iterable

from prometheus_client.metrics_core import GaugeMetricFamily, InfoMetricFamily, Metric

from forebay.runtime.config.revisions import Revisions
from forebay.runtime.release import VERSION
from forebay.runtime.state import ServiceState


def host_metrics(state: ServiceState, revisions: Revisions, stream_limit: int) -> Iterable[Metric]:
    """Yield the Prometheus metrics that are common to all services.

    They cover the version, readiness, status problems, applied configuration, limit on gRPC streams, memory use of the
    Spill (Redis), and certificate expiry.
    """
    yield InfoMetricFamily("forebay", "Service name and version.", {"service": state.name, "version": VERSION})
    yield GaugeMetricFamily("forebay_ready", "1 if the service is ready for requests.", value=float(state.ready))
    degraded = GaugeMetricFamily(
        "forebay_degraded", "1 for each reason that the service is degraded.", labels=["reason"]
    )
    for reason in sorted({problem.reason for problem in state.degradations()}):
        degraded.add_metric([reason], 1.0)
    yield degraded
    yield GaugeMetricFamily("forebay_config_revision", "Applied configuration revision.", value=revisions.current)
    refused = sum(not result.applied for result in revisions.results)
    yield GaugeMetricFamily("forebay_config_refused_resources", "Resources that could not be applied.", value=refused)
    yield GaugeMetricFamily("forebay_grpc_stream_limit", "Maximum number of clients' streams.", value=stream_limit)
    yield from _spill_metrics(state)
    if state.certificates is not None:
        expires = state.certificates.expires.timestamp()
        yield GaugeMetricFamily(
            "forebay_certificate_expiry_timestamp_seconds",
            "Expiry of the service's certificate, in Unix time.",
            value=expires,
        )


def _spill_metrics(state: ServiceState) -> Iterable[Metric]:
    usage = state.spill_usage()
    if usage is None:
        return
    fill = GaugeMetricFamily("forebay_spill_fill_ratio", "Used part of the Spill's memory, from 0 to 1.", labels=[])
    if usage.percent is not None:
        fill.add_metric([], usage.percent / 100)
    yield fill
    largest = GaugeMetricFamily(
        "forebay_spill_backlog_bytes", "Memory of the service's largest backlogs in Redis.", labels=["backlog"]
    )
    for backlog in state.spill_backlogs():
        largest.add_metric([backlog.name], backlog.memory_bytes)
    yield largest
