"""A fake OTLP collector that records the spans that it receives."""

from contextlib import asynccontextmanager

import grpc
import pytest

trace_service = pytest.importorskip(
    "opentelemetry.proto.collector.trace.v1.trace_service_pb2", reason="needs the extra `tracing`"
)


@asynccontextmanager
async def collector():
    """Run an OTLP collector, and yield its address and the spans that it receives."""
    spans = []

    async def export(request, context):
        sent = trace_service.ExportTraceServiceRequest.FromString(request)
        spans.extend(span for resource in sent.resource_spans for scope in resource.scope_spans for span in scope.spans)
        return trace_service.ExportTraceServiceResponse().SerializeToString()

    handlers = {"Export": grpc.unary_unary_rpc_method_handler(export)}
    server = grpc.aio.server()
    name = "opentelemetry.proto.collector.trace.v1.TraceService"
    server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler(name, handlers)])
    port = server.add_insecure_port("127.0.0.1:0")
    await server.start()
    try:
        yield f"http://127.0.0.1:{port}", spans
    finally:
        await server.stop(0)
