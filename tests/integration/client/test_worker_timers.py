"""The times that the manual states for a worker's outages, with default settings and in real time."""

import asyncio
from time import monotonic

import pytest

from forebay.client import Store
from forebay.client.channels import FastReconnectSettings
from support.client.job_queues import fill, remaining
from support.client.long_jobs import LongJobs
from support.common.eventually import eventually
from support.common.forwarder import forwarder
from support.common.ports import free_port
from support.store.server import StoreServer

pytestmark = pytest.mark.slow


@pytest.fixture
async def proxy(shared_store):
    async with forwarder(shared_store.address) as proxy:
        yield proxy


@pytest.fixture
def patient_dialing(monkeypatch):
    """Keep gRPC from ever giving up an attempt, and the worker from ending its own on a busy machine."""
    options = FastReconnectSettings.options
    patience = {"grpc.min_reconnect_backoff_ms": 600_000}
    monkeypatch.setattr(FastReconnectSettings, "options", lambda self: [*(dict(options(self)) | patience).items()])
    monkeypatch.setattr("forebay.client.store.worker_jobs.REDIAL_SECONDS", 60)


@pytest.fixture
async def job(broker, proxy):
    """The running job of a worker behind the proxy. It must return to that worker, and run only once."""
    handler, target = LongJobs(), proxy.target
    broker.publish("jobs", "report")
    async with Store.connect(proxy.address) as store, store.worker("jobs", handler):
        try:
            [job] = await eventually(lambda: handler.jobs)
            yield job
            proxy.target = target
            proxy.flowing.set()
            await eventually(lambda: not job.lost)
        finally:
            handler.finish.set()
    assert (len(handler.jobs), broker.queue("jobs").status.messages) == (1, 0)


async def test_job_is_lost_after_four_seconds_while_its_worker_keeps_dialing(proxy, job):
    began, before = monotonic(), proxy.connections
    proxy.target = f"127.0.0.1:{free_port()}"
    proxy.abort()
    await eventually(lambda: job.lost)
    assert monotonic() - began >= 4
    assert proxy.connections > before


async def test_worker_dials_again_while_an_attempt_has_no_answer(patient_dialing, proxy, job):
    target, before = proxy.target, proxy.connections
    proxy.target = ""
    proxy.abort()
    await eventually(lambda: proxy.connections >= before + 3)
    proxy.target = target


@pytest.mark.long("an outage in real time")
async def test_worker_dials_rarely_once_its_reservation_is_over(proxy, job):
    began, before = monotonic(), proxy.connections
    proxy.target = f"127.0.0.1:{free_port()}"
    proxy.abort()
    await asyncio.sleep(40)
    assert proxy.connections - before < monotonic() - began


@pytest.mark.long("waits for the real keepalive")
async def test_job_is_lost_after_44_seconds_of_silence(proxy, job):
    # gRPC also pings right after it has received data. Losing that ping would reveal the silence 30 seconds sooner.
    await asyncio.sleep(3)
    began = monotonic()
    proxy.flowing.clear()
    await eventually(lambda: job.lost)
    assert 30 < monotonic() - began < 55  # with room for a busy machine


@pytest.fixture
async def server(tmp_path):
    server = StoreServer(tmp_path)
    server.queue("jobs", orderingKey="address", deliveryLimit=2)
    await server.start()
    yield server
    await server.close()


async def test_short_shutdown_timeout_keeps_a_result_that_a_restarted_store_accepts_late(server, caplog):
    handler = LongJobs()
    async with Store.connect(server.address) as store:
        await fill(store, 1)
        async with store.worker("jobs", handler, shutdown_timeout=0.5) as worker:
            await eventually(lambda: handler.jobs)
            await server.stop()
            await eventually(lambda: worker._consumer.connected_seconds is None)
            handler.finish.set()
            await server.start()
            await eventually(lambda: (worker._consumer.connected_seconds or 0) > 2)
        assert not await remaining(store)
    assert len(handler.jobs) == 1
    assert "ended with unfinished work" not in caplog.text
