"""A service's Prometheus registry. Metrics are collected on the event loop, so each scrape is a consistent snapshot."""

from collections.abc import Callable, Iterable

from prometheus_client import CollectorRegistry, ProcessCollector
from prometheus_client.exposition import choose_encoder
from prometheus_client.metrics_core import Metric
from prometheus_client.registry import Collector


class LoopCollector(Collector):
    """A collector that calls a function on every scrape."""

    def __init__(self, collect: Callable[[], Iterable[Metric]]) -> None:
        self._collect = collect

    def collect(self) -> Iterable[Metric]:
        """Return the current metrics."""
        return self._collect()

    def describe(self) -> Iterable[Metric]:
        """Return nothing, so that registration does not collect from a service that has not started."""
        return ()


def make_registry() -> CollectorRegistry:
    """Create a registry with the standard process metrics."""
    registry = CollectorRegistry()
    ProcessCollector(registry=registry)
    return registry


def rendered(registry: CollectorRegistry, accept: str) -> tuple[bytes, str]:
    """Return a scrape's body and content type for an Accept header. Must be called on the event loop."""
    encode, content_type = choose_encoder(accept)
    return encode(registry), content_type
