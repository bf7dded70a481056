"""Traces of calls, sent to a collector."""

import asyncio
from unittest.mock import Mock

import pytest
from grpc_health.v1.health_pb2 import HealthCheckRequest
from grpc_health.v1.health_pb2_grpc import HealthStub
from opentelemetry.instrumentation.grpc import aio_client_interceptors

from forebay.common.errors import TracingUnavailableError
from forebay.common.grpc.channel import ClientChannel
from forebay.runtime import HostSettings
from forebay.runtime.monitoring.tracing import make_tracing
from integration.runtime.echo import NAME, connected, hosted
from support.peers.otlp_collector import collector

pytestmark = pytest.mark.slow


async def test_calls_make_spans_and_health_checks_do_not(service):
    async with collector() as (endpoint, spans):
        async with hosted(service, HostSettings(traces=endpoint)) as host, connected(host) as client:
            await HealthStub(client.channel.get()).Check(HealthCheckRequest())
            await client.call(b"hello")
            await asyncio.gather(client.call(b"crash"), return_exceptions=True)
        assert [span.name for span in spans] == [f"{NAME}/Unary"] * 2
        assert [span.status.code for span in spans] == [0, 2]
        assert "hunter2" not in str(spans)


async def test_server_span_continues_the_trace_of_the_caller(service):
    trace = "0af7651916cd43dd8448eb211c80319c"
    async with collector() as (endpoint, spans):
        async with hosted(service, HostSettings(traces=endpoint)) as host, connected(host) as client:
            await client.call(b"hello", metadata=(("traceparent", f"00-{trace}-b7ad6b7169203331-01"),))
        assert spans[0].trace_id.hex() == trace


async def test_traced_client_propagates_its_trace_id_to_the_server(service):
    async with collector() as (endpoint, spans):
        tracing = make_tracing(endpoint, "client")
        async with hosted(service, HostSettings(traces=endpoint)) as host:
            channel = ClientChannel(
                f"localhost:{host.grpc_port}", interceptors=aio_client_interceptors(tracing._provider)
            )
            await channel.get().unary_unary(f"/{NAME}/Unary")(b"hello")
            await channel.close()
        await asyncio.to_thread(tracing.close)
        ours, theirs = spans
        assert ours.trace_id == theirs.trace_id


def test_missing_tracing_extra_error_explains_how_to_install_it(monkeypatch):
    monkeypatch.setattr("forebay.runtime.monitoring.tracing.OTLPSpanExporter", Mock(side_effect=ModuleNotFoundError))
    with pytest.raises(TracingUnavailableError, match=r"pip install .*opentelemetry-sdk"):
        make_tracing("http://collector:4317", "echo")
