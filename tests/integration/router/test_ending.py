"""What a process or a router reports when it cannot finish its work, over real connections."""

import asyncio

import grpc
import pytest

from forebay.client.router import Dropped, OutcomeUnknown, OutcomeUnknownError, Process, ProcessSettings
from forebay.common.ending import UNFINISHED
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.pb.router.v1.router_pb2_grpc import RouterServiceStub
from support.common.direct import insecure_channel
from support.common.eventually import eventually
from support.router.server import RouterServer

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


@pytest.mark.quick
async def test_service_that_stops_waits_for_an_acknowledgement(tmp_path):
    server = RouterServer(tmp_path, "east")
    await server.start()
    try:
        async with server.open_channel() as channel:
            stub = RouterServiceStub(channel)
            stream = stub.Subscribe()
            await stream.write(pb.SubscribeRequest(start=pb.Subscription(name="billing", announce_stop=True)))
            await stream.read()
            call = stub.Send(pb.SendRequest(recipient="billing", messages=[pb.Message(name="charge")]))
            await stream.read()
            assert "forebay_router_messages_total" in (await server.page("metrics"))[1]

            stopping = asyncio.create_task(server.stop())
            assert (await stream.read()).stopping
            await stream.write(pb.SubscribeRequest(acks=[pb.Ack(id=1)], drain=True))

            assert (await call.code(), await stream.code()) == (grpc.StatusCode.OK, grpc.StatusCode.OK)
            await stopping
    finally:
        await server.close()
