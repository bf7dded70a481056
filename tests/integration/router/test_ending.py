"""What a process or a router reports when it cannot finish its work. `integration/endings` has the usual cases."""

import asyncio
import math

import grpc
import pytest

from forebay.client.router import Dropped, DroppedError, OutcomeUnknown, OutcomeUnknownError, Process, ProcessSettings
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.pb.router.v1.router_pb2_grpc import RouterServiceStub
from forebay.protocols.router.endpoint import host
from forebay.protocols.router.endpoint.balancer import GATHER_SECONDS
from forebay.runtime.ending import HANDOVER_SECONDS, UNFINISHED, hand_over
from support.common.direct import insecure_channel
from support.common.eventually import eventually

pytestmark = pytest.mark.slow


def connect(router, name, **settings):
    return Process.connect(router.address, name, settings=ProcessSettings(**settings))


def entries(caplog, event):
    return [message for message in caplog.messages if message.startswith(event)]


async def ignore(thread, message):
    pass


@pytest.mark.quick
async def test_jobs_that_outlast_the_shutdown_are_logged_and_reach_on_event(router, caplog):
    def retry(thread, event):
        events.append(event)
        thread.send("pool", "job", balanced=True)  # fails, because the thread has ended

    events = []
    async with connect(router, "workers") as workers:
        worker = await workers.thread("worker", ignore, manual_ack=True)
        worker.join("pool")
        async with connect(router, "shop", shutdown_timeout=0.01) as process:
            shop = await process.thread("shop", on_event=retry)
            markers = [shop.send("pool", "job", balanced=True) for _ in range(3)]
            await eventually(lambda: worker.load)

    assert [event.original_marker for event in events] == markers
    assert list(map(type, events)) == [OutcomeUnknown, Dropped, Dropped]
    [warning] = entries(caplog, UNFINISHED)
    assert "messages=3" in warning
    assert "process.flush()" in warning


async def test_flush_waits_beyond_the_shutdown_timeout(router, caplog):
    async def work(thread, job):
        await asyncio.sleep(0.02)
        handled.append(job)

    handled = []
    async with connect(router, "workers") as workers, connect(router, "shop", shutdown_timeout=0) as process:
        worker = await workers.thread("worker", work)
        worker.join("pool")
        shop = await process.thread("shop")
        for _ in range(5):
            shop.send("pool", "job", balanced=True)
        await process.flush()

    assert len(handled) == 5
    assert not entries(caplog, UNFINISHED)


async def test_threads_that_keep_each_other_busy_do_not_delay_the_end(router):
    async def bounce(thread, message):
        thread.send(message.sender, "ball")

    async with asyncio.timeout(60), connect(router, "game", shutdown_timeout=math.inf) as process:
        ping = await process.thread("ping", bounce)
        await process.thread("pong", bounce)
        ping.send("pong", "ball")
        ping.send("ping", "ball")


async def test_queue_that_outlasts_the_shutdown_is_logged(router, caplog):
    async def hang(thread, message):
        await asyncio.Future()

    async with connect(router, "shop") as shops, connect(router, "billing", shutdown_timeout=0.05) as process:
        await process.thread("billing", hang)
        shop = await shops.thread("shop")
        for _ in range(4):
            shop.send("billing", "charge")
        await shops.flush()

    assert "client='process billing' messages=4" in entries(caplog, UNFINISHED)[0]


async def test_end_waits_for_two_shutdown_timeouts_in_all(router, monkeypatch):
    async def work(thread, message):
        await (eventually(lambda: thread.ending) if message.name == "first" else asyncio.Future())
        await asyncio.sleep(0.1)

    async def note_limit(work, seconds=HANDOVER_SECONDS):
        limits[work.__name__] = seconds
        await hand_over(work, seconds)

    limits = {}
    monkeypatch.setattr(host, "hand_over", note_limit)
    async with connect(router, "billing", shutdown_timeout=0.5) as process:
        billing = await process.thread("billing", work)
        billing.send("billing", "first")
        billing.send("billing", "second")

    assert limits["_flush_to_leave"] < 0.5


async def test_ending_worker_finishes_the_jobs_that_were_retransmitted(router):
    async def work(thread, job):
        if job.body == b"slow":
            await eventually(lambda: thread.ending)

    async with connect(router, "shop") as process:
        shop = await process.thread("shop")
        async with connect(router, "workers") as workers:
            worker = await workers.thread("worker", work)
            worker.join("pool")
            await workers.synchronize(worker)
            for _ in range(3):
                await shop.send_confirmed("pool", "job", balanced=True)
            await asyncio.sleep(GATHER_SECONDS)
            jobs = [shop.send_confirmed("pool", "job", b"slow", balanced=True) for _ in range(3)]
            process.outgoing.take(process.clock.monotonic())  # as if a router had lost them
            process.outboxes.rewind(process.clock.monotonic())
            await eventually(lambda: worker.load == 3)

        await asyncio.gather(*jobs)


async def test_job_that_crosses_the_end_of_its_worker_is_dropped_conclusively(router):
    def route_a_job_first(request):
        if request.deaths or request.leaving:
            del to_worker.handle
            outcomes.append(shop.send_confirmed("pool", "job", balanced=True))
            to_shop.handle(process.outgoing.take(process.clock.monotonic()))
        type(to_worker).handle(to_worker, request)

    outcomes = []
    async with connect(router, "shop") as process:
        shop = await process.thread("shop")
        async with connect(router, "workers") as workers:
            worker = await workers.thread("worker", ignore)
            worker.join("pool")
            await workers.synchronize(worker)
            await shop.send_confirmed("pool", "job", balanced=True)
            to_shop, to_worker = sorted(router.node.processes, key=lambda each: each.process)
            to_worker.handle = route_a_job_first

        with pytest.raises(DroppedError, match="no-members"):
            await outcomes[0]


async def test_failed_sends_without_on_event_share_a_log_entry(router, caplog):
    async with connect(router, "shop") as process:
        deaf = await process.thread("deaf")
        listener = await process.thread("listener", on_event=ignore)
        for _ in range(50):
            deaf.send("nobody", "job")
            listener.send("nobody", "job")

        [warning] = await eventually(lambda: entries(caplog, "sent messages have failed"))

    assert "messages=50 sender='deaf@local' recipient='nobody@local' problem='skal-drop-no-recipient" in warning
    assert "on_event" in warning


async def test_crash_of_a_thread_names_the_remedy(router, caplog):
    async def fail(thread, message):
        raise ValueError

    async with connect(router, "shop") as process:
        thread = await process.thread("billing", fail)
        thread.send("billing", "charge")
        with pytest.raises(ValueError):  # noqa: PT011 - the handler's own
            await thread.wait()

    assert 'on_error="reject"' in entries(caplog, "thread crashed")[0]


async def test_stopping_router_reports_the_delivery_that_a_subscriber_never_acknowledges(router):
    async with insecure_channel(router.address) as channel, connect(router, "shop") as process:
        stream = RouterServiceStub(channel).Subscribe()
        await stream.write(pb.SubscribeRequest(start=pb.Subscription(name="billing")))
        await stream.read()
        shop = await process.thread("shop")
        outcome = shop.send_confirmed("billing", "charge")
        await stream.read()

        router.service.quiesce()

        with pytest.raises(OutcomeUnknownError, match="the router stopped"):
            await outcome
        assert await stream.code() is grpc.StatusCode.UNAVAILABLE
