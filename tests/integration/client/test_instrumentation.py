"""The clients in a program that has turned on OpenTelemetry's instrumentation of gRPC."""

import asyncio
import gc
import logging

import grpc
import pytest
from opentelemetry import propagate
from opentelemetry.instrumentation.grpc import GrpcAioInstrumentorClient
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

from forebay.client import Store, UnavailableError
from forebay.client.router import Process, ProcessSettings
from forebay.common.grpc.channel import ClientChannel
from integration.client.five_services import APPLICATIONS, run_service
from support.common.fake_clock import run_ready_tasks
from support.common.forwarder import forwarder
from support.common.ports import free_port

pytestmark = pytest.mark.slow


@pytest.fixture
def provider():
    provider, instrumentor = TracerProvider(shutdown_on_exit=False), GrpcAioInstrumentorClient()
    instrumentor.instrument(tracer_provider=provider)
    yield provider
    instrumentor.uninstrument()


@pytest.mark.parametrize("name", APPLICATIONS)
async def test_client_outlasts_restarts_without_an_error(name, provider, tmp_path, caplog):
    spans = InMemorySpanExporter()
    provider.add_span_processor(SimpleSpanProcessor(spans))
    gc.collect()
    caplog.clear()
    # The proxy keeps a router's processes on gRPC.
    async with (
        run_service(name, tmp_path) as server,
        forwarder(server.address) as proxy,
        APPLICATIONS[name](proxy.address) as exchange,
    ):
        await exchange()
        for end in server.stop, server.kill:
            await end()
            await server.start()
            await exchange()
    gc.collect()
    await run_ready_tasks()
    assert [each.getMessage() for each in caplog.records if each.levelno >= logging.ERROR] == []
    assert not [task for task in asyncio.all_tasks() if "request_iterator" in repr(task)]
    assert any(span.name.startswith(f"/forebay.{name}.") for span in spans.get_finished_spans())


async def test_failed_stream_still_names_its_cause(provider):
    settings = ProcessSettings(retry_timeout=0)
    with pytest.raises(UnavailableError, match="connection refused"):
        async with Process.connect(f"127.0.0.1:{free_port()}", "one", settings=settings):
            pass


async def test_closing_a_stream_that_cannot_connect_does_not_hide_its_error(provider):
    channel = ClientChannel(f"127.0.0.1:{free_port()}")
    try:
        for _ in range(20):  # The later calls fail at once.
            call = channel.get().stream_stream("/service/Method")()
            await call.done_writing()
            assert await call.code() is grpc.StatusCode.UNAVAILABLE
    finally:
        await channel.close()


async def test_trace_continues_in_a_handler_through_the_headers(provider, tmp_path):
    tracer, handled = provider.get_tracer("shop"), asyncio.Queue()

    async def handle(order):
        with tracer.start_as_current_span("ship", propagate.extract(order.headers)) as span:
            handled.put_nowait(span.parent.span_id)

    async with run_service("store", tmp_path) as server, Store.connect(server.address) as store:
        with tracer.start_as_current_span("order") as span:
            headers = {}
            propagate.inject(headers)
            await store.publish("jobs", "one boat hook", exchange="", headers=headers)
        async with store.worker("jobs", handle):
            assert await handled.get() == span.get_span_context().span_id
