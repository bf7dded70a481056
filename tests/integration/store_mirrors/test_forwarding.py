"""A mirror's address works for any gRPC client."""

import asyncio

import grpc
import pytest
from grpc.aio import AioRpcError

from forebay.client import LifecycleClient
from forebay.common.grpc.status import from_rpc_error
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from forebay.runtime.grpc.handlers import LOCAL
from support.common.direct import insecure_channel
from support.common.eventually import eventually
from support.store.calls import SECONDS, numbered, publish, queues, take

pytestmark = pytest.mark.slow


async def test_calls_and_their_errors_pass_through_a_mirror(pods):
    mirror = pods.mirrors()[0]
    async with insecure_channel(mirror.address) as channel, LifecycleClient.connect(mirror.address) as lifecycle:
        stub = StoreServiceStub(channel)
        assert await publish(channel, "orders", numbered(3)) == [pb.OUTCOME_CONFIRMED] * 3
        assert await take(channel, "orders") == numbered(3)
        messages = [pb.Message(address="orders", body=b"sent"), pb.Message(exchange="missing")]
        sent = await stub.Send(pb.SendRequest(messages=messages))
        assert [each.outcome for each in sent.results] == [pb.OUTCOME_CONFIRMED, pb.OUTCOME_REFUSED]
        assert await take(channel, "orders") == [b"sent"]
        with pytest.raises(AioRpcError, match="send 1 to 1000"):
            await stub.Send(pb.SendRequest())
        assert await lifecycle.detached() == []
        with pytest.raises(AioRpcError) as missing:
            await take(channel, "ordres")
        assert from_rpc_error(missing.value).resource == ("StoreQueue", "ordres")
        with pytest.raises(AioRpcError) as missing:
            await stub.Consume(iter([pb.ConsumeRequest(start=pb.ConsumeStart(queue="ordres"))])).read()
        assert missing.value.code() is grpc.StatusCode.NOT_FOUND
        with pytest.raises(AioRpcError, match=f"connect to the primary, {pods.holder}"):
            await stub.GetStore(pb.GetStoreRequest(), metadata=((LOCAL, "1"),))


async def test_a_mirror_that_stops_still_returns_the_messages_of_a_get(pods):
    entry, other = pods.mirrors()

    async def forwarded():
        return not (await queues(direct))["orders"].ready

    async with insecure_channel(entry.address) as channel, insecure_channel(pods.primary.address) as direct:
        await publish(channel, "orders", numbered(3))
        other.freeze()  # holds the commit up
        getting = asyncio.ensure_future(take(channel, "orders"))
        await eventually(forwarded)
        entry.terminate()
        await pods.wait_out_of_sync("main-1")
        other.thaw()
        assert await getting == numbered(3)
    assert await entry.ended() == 0


async def test_a_stream_through_a_mirror_ends_when_its_frozen_primary_is_replaced(short_leased):
    pods, old = short_leased, short_leased.primary
    async with insecure_channel(pods.mirrors()[1].address) as channel:
        await publish(channel, "orders", numbered(1))
        call = StoreServiceStub(channel).Consume(timeout=4 * SECONDS)
        await call.write(pb.ConsumeRequest(start=pb.ConsumeStart(queue="orders", credit=1)))
        while not (await call.read()).deliveries:
            pass
        old.freeze()
        with pytest.raises(AioRpcError) as ended:
            await call.read()
        await old.kill()
        assert ended.value.code() is grpc.StatusCode.UNAVAILABLE
        await pods.opened()
        assert await take(channel, "orders") == numbered(1)
