"""A service's Prometheus registry. Metrics are collected on the event loop, so each scrape is a consistent snapshot."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cached_property

from prometheus_client import CollectorRegistry, ProcessCollector
from prometheus_client.exposition import choose_encoder
from prometheus_client.metrics_core import Metric
from prometheus_client.registry import Collector
from prometheus_client.samples import Sample
from prometheus_client.utils import floatToGoString


class LoopCollector(Collector):
    """A collector that calls a function on every scrape."""

    def __init__(self, collect: Callable[[], Iterable[Metric]]) -> None:
        self._collect = collect

    def collect(self) -> Iterable[Metric]:
        """Return the current metrics."""
        return self._collect()

    def describe(self) -> Iterable[Metric]:
        """Return no metric descriptions, which keeps Prometheus from calling `collect` at registration.

        The service may not have started at that time.
        """
        return ()


class LabelSets:
    """The labels of many series, which several `ColumnMetric`s can share."""

    def __init__(self, labels: Iterable[Mapping[str, str]]) -> None:
        self.labels = list(labels)

    @cached_property
    def texts(self) -> list[str]:
        """The labels of each series in Prometheus text format, such as `queue="orders",state="ready"`."""
        return [",".join(f'{name}="{_escape(labels[name])}"' for name in sorted(labels)) for labels in self.labels]


def _escape(value: str) -> str:
    return value.replace("\\", r"\\").replace("\n", r"\n").replace('"', r"\"")


class ColumnMetric(Metric):
    """A Prometheus gauge or counter that is fast to encode even with thousands of series.

    It formats its own text for a scrape, because the encoder of prometheus_client would take seconds.
    """

    def __init__(self, name: str, documentation: str, kind: str, series: LabelSets, values: Sequence[float]) -> None:
        """Create a metric with one of `values` for each label set in `series`.

        `kind` is `gauge` or `counter`. Pass a counter's `name` without `_total`, which is appended.
        """
        super().__init__(name, documentation, kind)
        del self.samples
        self._sample_name = f"{name}_total" if kind == "counter" else name
        self._series = series
        self._values = values

    @cached_property
    def samples(self) -> list[Sample]:  # type: ignore[override]
        """The metric's values as Prometheus `Sample` objects.

        They are built on demand, because a scrape uses `lines` instead.
        """
        pairs = zip(self._series.labels, self._values, strict=True)
        return [Sample(self._sample_name, dict(labels), value) for labels, value in pairs]

    def lines(self) -> bytes:
        """Return the metric's samples as lines of Prometheus text, which are the same in all exposition formats."""
        name, numbers = self._sample_name, {value: floatToGoString(value) for value in set(self._values)}  # type: ignore[no-untyped-call]
        pairs = zip(self._series.texts, self._values, strict=True)
        return "".join([f"{name}{{{labels}}} {numbers[value]}\n" for labels, value in pairs]).encode()


def make_registry() -> CollectorRegistry:
    """Create a registry with the standard process metrics."""
    registry = CollectorRegistry()
    ProcessCollector(registry=registry)
    return registry


def rendered(registry: CollectorRegistry, accept: str) -> tuple[bytes, str]:
    """Return the body and content type of the response to a Prometheus scrape.

    `accept` is the request's Accept header, which selects the format. This must be called on the event loop.
    """
    try:
        encode, content_type = choose_encoder(accept)
    except TypeError:  # The header has a version that is not a number.
        encode, content_type = choose_encoder("")

    def encoded(*metrics: Metric) -> bytes:
        return encode(LoopCollector(lambda: metrics))

    parts: list[bytes] = []
    end = encoded()  # OpenMetrics has a closing line
    for metric in registry.collect():
        if isinstance(metric, ColumnMetric):
            parts += encoded(Metric(metric.name, metric.documentation, metric.type)).removesuffix(end), metric.lines()
        else:
            parts.append(encoded(metric).removesuffix(end))
    return b"".join([*parts, end]), content_type
