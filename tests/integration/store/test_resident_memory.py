"""A real process whose memory budget is full keeps serving its publishers."""

import asyncio
from contextlib import AsyncExitStack, suppress
from pathlib import Path

import grpc
import pytest

from forebay.client import make_message
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from support.common.direct import insecure_channel
from support.store.server import run_store

pytestmark = pytest.mark.slow

QUEUES = {"idle": {}, "payments": {"deduplicationWindow": "1h"}, "events": {"orderingKey": "address"}}
PUBLISH = "/forebay.store.v1.StoreService/Publish"
IDS = 30_000
BATCH = 1000


async def consume(stub, queue):
    """Return the stream of a consumer that asks for no message, or None if it is refused."""
    call = stub.Consume()
    try:
        await call.write(pb.ConsumeRequest(start={"queue": queue}))
        await call.read()
    except grpc.RpcError, asyncio.InvalidStateError:
        return None
    return call


async def publish(publisher, queue, count, body):
    for first in range(0, count, BATCH):
        async with asyncio.timeout(60):
            await publisher.send([make_message(queue, body, message_id=str(first + at)) for at in range(BATCH)])
            await publisher.flush()


async def test_full_budget_leaves_room_for_traffic_and_forgets_no_id():
    # A fork would count the memory of the test suite.
    async with run_store(QUEUES, command=True, memory={"limit": "256MiB"}) as server:
        assert await fill_and_publish(server) > 3000


@pytest.mark.long("fills the budget a second time")
async def test_full_budget_raises_no_alarm_on_a_larger_python(tmp_path):
    (tmp_path / "sitecustomize.py").write_text("BALLAST = b'x' * (32 << 20)")
    async with run_store(QUEUES, command=True, memory={"limit": "256MiB"}) as server:
        await server.kill()
        server.environment["PYTHONPATH"] = str(tmp_path)
        await server.start()
        assert 2000 < await fill_and_publish(server) < 3000


async def fill_and_publish(server):
    """Fill a Store's budget with streams, check that it takes traffic, and return their number."""
    # Of all items, streams come closest to their estimate.
    async with (
        server.client() as store,
        store.publisher() as publisher,
        server.open_channel() as channel,
    ):
        await publish(publisher, "idle", BATCH, b"opens the stream")
        stub = StoreServiceStub(channel)
        calls = [await consume(stub, "events")]
        while all(calls):
            calls += await asyncio.gather(*(consume(stub, "idle") for _ in range(100)))

        await publish(publisher, "payments", IDS, b"payment")
        await publish(publisher, "events", 20_000, bytes(1000))

        assert (await store.queue("payments")).status.remembered_ids == IDS
        assert "MemoryAlarm" not in {each.reason for each in await server.degradations()}
        return len(calls)


def peak_bytes(pid):
    return int(Path(f"/proc/{pid}/status").read_text().partition("VmHWM:")[2].split()[0]) << 10


@pytest.mark.long("sends 1.8 GB")
async def test_streams_that_all_switch_to_large_messages_stay_within_the_limit():
    def request(number, size):
        return pb.PublishRequest(first=number, messages=[{"address": "jobs", "body": bytes(size)}]).SerializeToString()

    async def is_confirmed(stream, data):
        with suppress(grpc.RpcError, asyncio.InvalidStateError):
            await stream.write(data)
            while not (await stream.read()).confirms:
                pass
            return True
        # grpc.aio reports INTERNAL if the status arrives during a write.
        assert await stream.code() in (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.INTERNAL)
        return False

    async with run_store({"jobs": {}}, command=True) as server, AsyncExitStack() as channels:
        streams = []
        for _ in range(120):
            own_connection = insecure_channel(server.address, [("grpc.use_local_subchannel_pool", 1)])
            channel = await channels.enter_async_context(own_connection)
            publish = channel.stream_stream(PUBLISH, response_deserializer=pb.PublishResponse.FromString)
            streams.append(publish())
            assert await is_confirmed(streams[-1], request(1, 100))
        large = request(2, 15_000_000)
        confirmed = await asyncio.gather(*(is_confirmed(stream, large) for stream in streams))
        assert peak_bytes(server.pid) < 1 << 30
        async with server.client() as store:
            await store.publish_many([make_message("jobs", bytes(15_000_000))])
            assert (await store.queue("jobs")).status.ready > len(streams) + sum(confirmed)
