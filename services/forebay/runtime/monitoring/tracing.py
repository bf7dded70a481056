"""Optional OpenTelemetry tracing of gRPC calls. It needs an endpoint and the `tracing` extra."""

from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from typing import Any

lazy from opentelemetry.exporter.otlp.proto.grpc.trace_exporter import OTLPSpanExporter
lazy from opentelemetry.propagate import extract
lazy from opentelemetry.sdk.resources import Resource
lazy from opentelemetry.sdk.trace import TracerProvider
lazy from opentelemetry.sdk.trace.export import BatchSpanProcessor
lazy from opentelemetry.trace import SpanKind

from forebay.common.errors import TracingUnavailableError
from forebay.common.extras import install_hint
from forebay.common.network.proxy import grpc_proxy_options
from forebay.runtime.grpc.handlers import Context
from forebay.runtime.security.access import HEALTH


class Tracing:
    """The interface for tracing gRPC calls. This base class records nothing, and is used when tracing is off."""

    def call(self, method: str, context: Context) -> AbstractContextManager[None]:
        """Return a context manager for the span of one incoming call."""
        return nullcontext()

    def close(self) -> None:
        """Flush pending spans. May block for several seconds."""


class OtelTracing(Tracing):
    """Records spans with an OpenTelemetry provider. Health checks are not traced."""

    def __init__(self, provider: TracerProvider) -> None:
        self._provider = provider
        self._tracer = provider.get_tracer("forebay")
        self._extract = extract  # imports it now, and not during the first call

    def call(self, method: str, context: Context) -> AbstractContextManager[None]:  # noqa: D102
        return nullcontext() if method.startswith(HEALTH) else self._span(method, context)

    @contextmanager
    def _span(self, method: str, context: Context) -> Iterator[None]:
        service, _, name = method.rpartition("/")
        metadata = {key: value for key, value in context.invocation_metadata() or () if isinstance(value, str)}
        attributes = {"rpc.system": "grpc", "rpc.service": service, "rpc.method": name}
        with self._tracer.start_as_current_span(
            method, context=self._extract(metadata), kind=SpanKind.SERVER, attributes=attributes, record_exception=False
        ):
            yield

    def close(self) -> None:  # noqa: D102
        self._provider.shutdown()


def make_tracing(endpoint: str, service: str) -> Tracing:
    """Create the tracing for an OTLP endpoint such as `http://collector:4317`. An empty endpoint disables it.

    Raises `TracingUnavailableError` if the `tracing` extra is not installed.
    """
    if not endpoint:
        return Tracing()
    try:
        return OtelTracing(otlp_provider(endpoint, service))
    except ImportError as error:
        raise TracingUnavailableError(
            f"sending traces to {endpoint} requires OpenTelemetry. {install_hint('tracing')}"
        ) from error


def otlp_provider(endpoint: str, service: str) -> TracerProvider:
    """Create a provider that exports spans in batches from a background thread."""
    attributes: dict[str, Any] = {"service.name": f"forebay-{service}", "service.namespace": "forebay"}
    provider = TracerProvider(resource=Resource.create(attributes))
    options: Any = tuple(grpc_proxy_options(endpoint))
    provider.add_span_processor(BatchSpanProcessor(OTLPSpanExporter(endpoint=endpoint, channel_options=options)))
    return provider
