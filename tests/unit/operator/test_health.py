import asyncio
from unittest.mock import AsyncMock

import aiohttp
import pytest
from kubernetes.aio.client import ApiClient, Configuration
from kubernetes.aio.client.exceptions import ApiException
from prometheus_client import CollectorRegistry, Counter
from structlog.testing import capture_logs

from forebay.common.errors import AddressError
from forebay.common.network.address import parse_address
from forebay_operator import health
from forebay_operator.errors import UnavailableError
from forebay_operator.health import MAX_SILENCE_SECONDS, HealthServer, Heartbeat, warn_until_answered
from forebay_operator.kube import KubeClient
from support.common.eventually import eventually
from support.common.fake_clock import FakeClock
from support.common.ports import free_port


@pytest.fixture
def clock():
    return FakeClock()


@pytest.fixture
def heartbeat(clock):
    return Heartbeat(clock)


@pytest.fixture
async def get(heartbeat):
    registry = CollectorRegistry()
    Counter("turns", "Turns.", registry=registry).inc()
    pages, port = HealthServer({"API server": heartbeat}, registry), free_port()
    await pages.start(parse_address(f"127.0.0.1:{port}"))

    async def get(path):
        async with aiohttp.ClientSession() as session, session.get(f"http://127.0.0.1:{port}{path}") as response:
            return response.status, await response.text()

    yield get
    await pages.stop()


async def test_healthz_fails_only_while_the_api_server_has_been_silent_too_long(get, heartbeat, clock):
    clock.advance(MAX_SILENCE_SECONDS)
    assert (await get("/healthz"))[0] == 200
    clock.advance(1)
    assert (await get("/healthz"))[0] == 503
    heartbeat.beat()
    assert (await get("/healthz"))[0] == 200


async def test_readyz_fails_only_until_the_first_answer_of_the_api_server(get, heartbeat, clock):
    assert (await get("/readyz"))[0] == 503
    heartbeat.beat()
    clock.advance(2 * MAX_SILENCE_SECONDS)
    assert (await get("/readyz"))[0] == 200


async def test_health_server_serves_prometheus_metrics(get):
    status, text = await get("/metrics")
    assert status == 200
    assert "turns_total 1.0" in text


async def test_health_server_reports_a_port_that_is_already_in_use(get, heartbeat):
    port = free_port()
    first, second = HealthServer({}, CollectorRegistry()), HealthServer({}, CollectorRegistry())
    await first.start(parse_address(f"127.0.0.1:{port}"))
    try:
        with pytest.raises(AddressError, match="choose another address with --http"):
            await second.start(parse_address(f"127.0.0.1:{port}"))
    finally:
        await first.stop()
        await second.stop()


@pytest.mark.parametrize(
    ("failure", "remedy"),
    [
        (None, "networkPolicy.apiServerPorts"),
        (TimeoutError(), "networkPolicy.apiServerPorts"),
        (ApiException(401), "refuses the operator's token"),
        (ApiException(503), "overloaded"),
    ],
)
async def test_cause_is_logged_with_the_address_until_the_first_answer(monkeypatch, failure, remedy):
    monkeypatch.setattr(health, "WARNING_SECONDS", 0.001)
    monkeypatch.setattr("kubernetes.aio.dynamic.DynamicClient.request", AsyncMock(side_effect=failure))
    heartbeat = Heartbeat(FakeClock())
    kube = KubeClient(ApiClient(Configuration(host="https://192.0.2.1:443")), heartbeat.beat)
    if failure:
        with pytest.raises(UnavailableError):
            await kube.call("GET", "/version")
    await kube.close()
    with capture_logs() as logs:
        warning = asyncio.create_task(warn_until_answered(heartbeat, kube))
        await eventually(lambda: len(logs) > 1)
        heartbeat.beat()
        await warning
    assert logs[0]["address"] == "https://192.0.2.1:443"
    assert remedy in logs[0]["remedy"]
    assert ("NetworkPolicy" in logs[0]["remedy"]) == ("networkPolicy" in remedy)
