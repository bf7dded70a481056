"""A worker's jobs outlast its streams, against a real Store."""

import asyncio
import threading
import time
from collections import Counter
from contextlib import AsyncExitStack, contextmanager
from math import inf
from random import Random

import pytest

from forebay.client import Store
from forebay.client.store import jobs as jobs_module
from support.client.job_queues import fill, remaining, until_empty
from support.client.long_jobs import SETTINGS, LongJobs, cut_and_reconnect
from support.common.eventually import eventually
from support.common.link_model import duplex
from support.common.lossy_proxy import TcpProxy
from support.common.ports import free_port
from support.store.long_reservations import LongReservationServer
from support.store.pods import StorePods

pytestmark = pytest.mark.slow


@pytest.fixture
async def stack():
    async with AsyncExitStack() as stack:
        yield stack


@pytest.fixture
async def server(tmp_path, stack):
    server = LongReservationServer(tmp_path)
    server.queue("jobs")
    server.queue("limited", deliveryLimit=2)
    server.queue("ordered", orderingKey="header:account")
    stack.push_async_callback(server.close)
    await server.start()
    return server


@pytest.fixture
async def direct(server, stack):
    return await stack.enter_async_context(Store.connect(server.address))


@pytest.fixture
async def proxy(server, stack):
    forward, backward = duplex()
    return await stack.enter_async_context(
        TcpProxy(("127.0.0.1", server.grpc_port), forward=forward, backward=backward)
    )


@pytest.fixture
async def proxied(proxy, stack):
    return await stack.enter_async_context(Store.connect(proxy.address))


@pytest.fixture
def lost_at_once(monkeypatch):
    monkeypatch.setattr(jobs_module, "LOST_MARGIN_SECONDS", inf)


async def test_job_outlasts_more_cuts_than_the_delivery_limit_allows(direct, proxy, proxied):
    handler = LongJobs()
    await fill(direct, 1, "limited")
    async with proxied.worker("limited", handler, concurrency=4, settings=SETTINGS):
        await eventually(lambda: handler.jobs)
        for _ in range(4):
            stream = handler.jobs[0]._job.buffer
            proxy.cut()
            await eventually(lambda stream=stream: handler.jobs[0]._job.buffer is not stream)
        assert await remaining(direct, "limited")
        handler.finish.set()
        await until_empty(direct, "limited")
    assert len(handler.jobs) == 1


@contextmanager
def outage(proxy):
    target, proxy.target = proxy.target, ("127.0.0.1", free_port())
    proxy.cut()
    yield
    proxy.target = target


@pytest.mark.parametrize("delay", [None, 0.01])
async def test_run_that_fails_after_a_cut_uses_one_attempt(direct, proxy, proxied, delay):
    deliveries, fail = [], asyncio.Event()

    async def handle(job):
        deliveries.append(job.deliveries)
        await fail.wait()
        job.requeue(delay=delay)

    await fill(direct, 1, "limited")
    async with proxied.worker("limited", handle, strict_order=True, settings=SETTINGS) as worker:
        await eventually(lambda: deliveries)
        await cut_and_reconnect(proxy, worker)
        fail.set()
        await eventually(lambda: len(deliveries) == 2)
        await until_empty(direct, "limited")
    assert deliveries == [0, 1]


async def test_job_that_waits_for_an_acknowledged_one_outlasts_cuts(direct, proxy, proxied):
    bodies, finish = [], asyncio.Event()

    async def handle(job):
        bodies.append(job.body)
        job.ack()
        await finish.wait()

    await fill(direct, 2, "limited")
    async with proxied.worker("limited", handle, shutdown_timeout=1, settings=SETTINGS) as worker:
        await eventually(lambda: worker._consumer._deliveries)
        assert await worker._consumer.flush()
        for _ in range(3):
            await cut_and_reconnect(proxy, worker)
        finish.set()
        await eventually(lambda: len(bodies) == 2)
    assert bodies == [b"0", b"1"]


@pytest.mark.parametrize(("then", "runs"), [("returns", 2), ("acknowledges", 1), ("waits for the message", 1)])
@pytest.mark.usefixtures("lost_at_once")
async def test_job_is_retried_if_its_handler_gives_up_on_a_lost_message(direct, proxy, proxied, then, runs):
    jobs = []

    async def handle(job):
        jobs.append(job)
        if len(jobs) > 1:
            return
        proxy.cut()
        while not job.lost:  # noqa: ASYNC110 - The next look must come before the reconnection.
            await asyncio.sleep(0)
        if then == "acknowledges":
            job.ack()
        elif then == "waits for the message":
            await eventually(lambda: not job.lost)

    await fill(direct, 1)
    async with proxied.worker("jobs", handle, strict_order=True, settings=SETTINGS):
        await until_empty(direct)
    assert len(jobs) == runs


@pytest.mark.usefixtures("lost_at_once")
async def test_thread_that_gives_up_on_a_lost_message_does_not_acknowledge_it(direct, proxy, proxied):
    jobs, is_lost = [], threading.Event()

    def handle(job):
        jobs.append(job)
        is_lost.wait(30)
        return job.lost

    await fill(direct, 1)
    async with proxied.worker("jobs", handle, strict_order=True, settings=SETTINGS) as worker:
        await eventually(lambda: jobs)
        with outage(proxy):
            await eventually(lambda: jobs[0]._original._job.lost)
            is_lost.set()
            await eventually(lambda: not worker._jobs)
        await until_empty(direct)
    assert len(jobs) == 2


@pytest.mark.parametrize("kind", ["plain", "async"])
async def test_each_of_1000_jobs_of_mixed_length_runs_once_although_the_stream_keeps_breaking(
    direct, proxy, proxied, kind
):
    random, runs, cuts = Random(1), Counter(), 0
    lengths = [random.choices([0, 0.01, 0.3, 2.5], [70, 24, 5, 1])[0] for _ in range(1000)]

    def block(job):
        runs[int(job.body)] += 1
        time.sleep(lengths[int(job.body)])

    async def wait(job):
        runs[int(job.body)] += 1
        await asyncio.sleep(lengths[int(job.body)])

    await fill(direct, len(lengths))
    async with proxied.worker(
        "jobs", block if kind == "plain" else wait, concurrency=8, prefetch=32, settings=SETTINGS
    ):
        while await remaining(direct):
            await asyncio.sleep(0.7)
            proxy.cut()
            cuts += 1
    assert runs == Counter(range(len(lengths)))
    assert cuts > 3


@pytest.mark.parametrize("end", ["stop", "kill"])
@pytest.mark.usefixtures("lost_at_once")
async def test_job_outlasts_a_restart_of_the_store(server, direct, end):
    handler = LongJobs()
    await fill(direct, 3)
    async with direct.worker("jobs", handler, concurrency=3, settings=SETTINGS):
        await eventually(lambda: len(handler.jobs) == 3)
        await getattr(server, end)()
        await eventually(lambda: all(job._job.lost for job in handler.jobs))
        handler.finish.set()
        await server.start()
        async with Store.connect(server.address) as observer:
            await until_empty(observer)
    assert len(handler.jobs) == 3


@pytest.mark.usefixtures("lost_at_once")
async def test_job_outlasts_a_failover(tmp_path, stack):
    pods, handler = StorePods(tmp_path), LongJobs()
    pods.queue("jobs")
    stack.push_async_callback(pods.close)
    await pods.start()
    await pods.wait_in_sync()
    store = await stack.enter_async_context(Store.connect(pods.mirrors()[0].address))
    await fill(store, 3)
    async with store.worker("jobs", handler, concurrency=3, settings=SETTINGS):
        await eventually(lambda: len(handler.jobs) == 3)
        first = pods.holder
        await pods.primary.kill()
        await eventually(lambda: handler.jobs[0].lost)
        await pods.wait_for_failover(first)
        await eventually(lambda: not any(job.lost for job in handler.jobs))
        handler.finish.set()
        async with Store.connect(pods.primary.address) as observer:
            await until_empty(observer)
    assert len(handler.jobs) == 3


async def test_message_at_the_same_position_of_a_recreated_queue_runs(server, direct):
    handler = LongJobs()
    await fill(direct, 1)
    async with direct.worker("jobs", handler, concurrency=2, settings=SETTINGS):
        await eventually(lambda: handler.jobs)
        await server.kill()
        server.data.rename(server.data.with_name("lost"))
        await server.start()
        async with Store.connect(server.address) as publisher:
            await fill(publisher, 1)
        await eventually(lambda: len(handler.jobs) == 2)
        handler.finish.set()
    first, second = handler.jobs
    assert (first.position, first.body) == (second.position, second.body)


async def test_handlers_of_one_key_never_overlap_although_they_acknowledge_early(direct):
    events = []

    def handle(job):
        events.append(("start", job.body))
        job.ack()
        time.sleep(0.05)
        events.append(("end", job.body))

    bodies = [b"0", b"1", b"2"]
    for body in bodies:
        await direct.publish("ordered", body, headers={"account": "ann"})
    async with direct.worker("ordered", handle, concurrency=3, prefetch=10):
        await eventually(lambda: len(events) == 6)
    assert events == [(event, body) for body in bodies for event in ("start", "end")]


@pytest.mark.quick("reject")
@pytest.mark.parametrize("action", ["ack", "reject"])
async def test_handler_can_wait_for_the_next_job_of_its_key_with_ack_frees_key(direct, caplog, action):
    both, finished = threading.Barrier(2, timeout=60), []

    def handle(job):
        getattr(job, action)()
        finished.append(both.wait())

    for body in ("first", "second"):
        await direct.publish("ordered", body, headers={"account": "ann"})
    async with direct.worker("ordered", handle, concurrency=2, ack_frees_key=True):
        await eventually(lambda: len(finished) == 2)
    assert "ack_frees_key=True" not in caplog.text


async def test_stopping_worker_returns_unstarted_jobs_uncounted_and_takes_no_new_ones(direct):
    handler, received = LongJobs(), []
    await fill(direct, 3)
    async with direct.worker("jobs", handler, prefetch=10, shutdown_timeout=60) as worker:
        await eventually(lambda: handler.jobs and len(worker._consumer._deliveries) == 2)
        worker.stop()
        async with direct.worker("jobs", received.append):
            await eventually(lambda: len(received) == 2)
            await fill(direct, 4)
            await eventually(lambda: len(received) == 6)
        assert worker._consumer._deliveries.last_number == 3
        handler.finish.set()
    assert [each.deliveries for each in received] == [0] * 6


async def test_stopping_worker_settles_a_job_that_ends_during_an_outage(direct, proxy, proxied):
    handler = LongJobs()
    await fill(direct, 1)
    async with proxied.worker("jobs", handler, settings=SETTINGS) as worker:
        await eventually(lambda: handler.jobs)
        worker.stop()
        with outage(proxy):
            await eventually(lambda: worker._consumer.connected_seconds is None)
            handler.finish.set()
            await eventually(lambda: not worker._jobs)
    assert not await remaining(direct)


async def test_worker_that_ends_during_an_outage_counts_its_unreported_results(direct, proxy, proxied, caplog):
    handler = LongJobs()
    await fill(direct, 3)
    async with proxied.worker("jobs", handler, concurrency=3, shutdown_timeout=0.1) as worker:
        await eventually(lambda: len(handler.jobs) == 3)
        proxy.target = ("127.0.0.1", free_port())
        proxy.cut()
        await eventually(lambda: worker._consumer.connected_seconds is None)
        handler.finish.set()
        await eventually(lambda: not worker.running_jobs)
    [warning] = [line for line in caplog.messages if "ended with unfinished work" in line]
    assert "messages=3" in warning
