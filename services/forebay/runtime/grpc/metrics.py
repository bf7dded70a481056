"""Prometheus metrics for gRPC calls."""

import time
from collections.abc import Callable
from functools import cache, partial

from grpc import StatusCode
from prometheus_client import CollectorRegistry, Counter, Gauge, Histogram

from forebay.runtime.grpc.handlers import Context

BUCKETS = (0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 60.0)
CODES = {code.value[0]: code.name for code in StatusCode}
CANCELLED = StatusCode.CANCELLED.name


class MethodMetrics:
    """The Prometheus metrics of one gRPC method. Their label values are looked up once, instead of for each call."""

    def __init__(self, calls: Callable[[str], Counter], seconds: Histogram, open_calls: Gauge) -> None:
        """Create the metrics of one gRPC method.

        `calls` returns the call counter for a status code's name. `seconds` records call durations, and `open_calls`
        shows the calls in progress.
        """
        self._calls = calls
        self._seconds = seconds
        self._open = 0
        open_calls.set_function(lambda: self._open)

    def begin(self) -> float:
        """Count a call as open, and return the time to pass to `end`."""
        self._open += 1
        return time.perf_counter()

    def end(self, began: float, code: str) -> None:
        """Record the duration and status code of a finished gRPC call. `began` is the time that `begin` returned."""
        self._open -= 1
        self._seconds.observe(time.perf_counter() - began)
        self._calls(code).inc()


class RpcMetrics:
    """Counts calls by method and status code, and tracks their duration and concurrency.

    Only existing methods are counted, so callers cannot create arbitrary label values.
    """

    def __init__(self, registry: CollectorRegistry) -> None:
        self._calls = Counter("forebay_grpc_calls", "Completed gRPC calls.", ["method", "code"], registry=registry)
        self._seconds = Histogram(
            "forebay_grpc_call_seconds", "Duration of gRPC calls.", ["method"], registry=registry, buckets=BUCKETS
        )
        self._open = Gauge("forebay_grpc_open_calls", "gRPC calls in progress.", ["method"], registry=registry)
        self._methods: dict[str, MethodMetrics] = {}

    def of(self, method: str) -> MethodMetrics:
        """Return the Prometheus metrics of one gRPC method, creating them on first use."""
        if method not in self._methods:
            calls = cache(partial(self._calls.labels, method))
            self._methods[method] = MethodMetrics(calls, self._seconds.labels(method), self._open.labels(method))
        return self._methods[method]


def status_name(context: Context) -> str:
    """Return the name of a call's status code, which grpc.aio stores as an enum, an integer or None."""
    code = context.code()
    if isinstance(code, StatusCode):
        return code.name
    return CODES.get(code or 0, StatusCode.UNKNOWN.name)
