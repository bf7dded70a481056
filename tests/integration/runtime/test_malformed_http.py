"""Malformed HTTP requests get an answer, and at most one line in the log."""

import asyncio
from unittest.mock import Mock

import pytest
from aiohttp import web
from prometheus_client import CollectorRegistry
from structlog.testing import capture_logs
from yarl import URL

from forebay.common.network.address import Address
from forebay.console.server import ConsoleServer
from forebay.runtime.monitoring.server import MonitoringServer
from forebay.runtime.monitoring.throttled_log import SUMMARY, ThrottledLog
from forebay_operator.health import HealthServer
from support.common.fake_clock import FakeClock
from support.common.ports import free_port

pytestmark = pytest.mark.slow

LOOPBACK = "127.0.0.1"
REQUESTS = [
    b"GET /healthz?token=secret HTTP/9\r\n\r\n",
    b"GET /" + b"a" * 9000 + b" HTTP/1.1\r\n\r\n",
    b"GET http://xn--/ HTTP/1.1\r\nHost: localhost\r\n\r\n",
    b"GET /healthz HTTP/1.1\r\nHost: localhost\r\nExpect: \xff\r\n\r\n",
    b"GET /metrics HTTP/1.1\r\nHost: localhost\r\nAccept: application/openmetrics-text;version=x\r\n\r\n",
    b"POST /healthz HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n",
]


@pytest.fixture(params=["service", "operator", "console"])
async def port(request):
    address = Address(LOOPBACK, free_port())
    if request.param == "console":
        console = ConsoleServer(address, Mock())
        yield URL(await console.start()).port
        await console.close()
        return
    registry = CollectorRegistry()
    server = MonitoringServer(Mock(), registry, {}) if request.param == "service" else HealthServer({}, registry)
    await server.start(address)
    yield address.port
    await server.stop()


@pytest.fixture(autouse=True)
def stopped_log_clock(monkeypatch):
    monkeypatch.setattr(ThrottledLog.__init__, "__defaults__", (FakeClock().monotonic, SUMMARY))


async def status_line(port, request):
    reader, writer = await asyncio.open_connection(LOOPBACK, port)
    writer.write(request)
    try:
        return await asyncio.wait_for(reader.readline(), 60)
    finally:
        writer.close()


async def test_malformed_requests_are_answered_and_logged_in_one_line(port, caplog):
    with capture_logs() as logs:
        for request in REQUESTS:
            assert (await status_line(port, request)).startswith(b"HTTP/1.")
    assert [each["event"] for each in logs] == ["malformed HTTP request"]
    assert "secret" not in str(logs)
    assert "Traceback" not in caplog.text


async def test_failing_handler_keeps_its_traceback(caplog):
    async def fail(request: web.Request):
        raise RuntimeError("a fault")

    server = MonitoringServer(Mock(), CollectorRegistry(), {"/page": fail})
    port = await server.start(Address(LOOPBACK, 0))
    answer = await status_line(port, b"GET /page HTTP/1.1\r\nHost: localhost\r\n\r\n")
    await server.stop()
    assert b" 500 " in answer
    assert "RuntimeError: a fault" in caplog.text
