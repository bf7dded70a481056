"""The metrics that every service exports about its Spill."""

from collections.abc import Iterable, Iterator

from prometheus_client.metrics_core import CounterMetricFamily, GaugeMetricFamily, Metric

from forebay.runtime.service import Degradation
from forebay.spill.client import Spill


def spill_metrics(spill: Spill, warnings: Iterable[Degradation]) -> Iterator[Metric]:
    """Yield the current metrics of a Spill client and its warnings."""
    totals = spill.metrics
    yield GaugeMetricFamily("forebay_spill_available", "1 if Redis is available.", int(spill.available))
    yield GaugeMetricFamily("forebay_spill_full", "1 if Redis is refusing new entries.", int(spill.refusing))
    yield CounterMetricFamily("forebay_spill_appended", "Entries appended to Redis.", totals.appended)
    yield CounterMetricFamily("forebay_spill_read", "Entries read from Redis for resending.", totals.read)
    yield CounterMetricFamily("forebay_spill_reconnects", "Reconnections to Redis.", totals.reconnects)
    yield CounterMetricFamily(
        "forebay_spill_script_seconds", "Time spent in Redis script batches.", totals.script_seconds
    )
    yield from spill.losses.collect()
    active = GaugeMetricFamily("forebay_spill_warning", "1 for each warning about the Spill.", labels=["reason"])
    for reason in sorted({warning.reason for warning in warnings}):
        active.add_metric([reason], 1)
    yield active
