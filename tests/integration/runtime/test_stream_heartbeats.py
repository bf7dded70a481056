"""How a caller on plain stubs turns heartbeats on and off, and stays connected without them."""

import asyncio

import pytest

from forebay.common.grpc.limits import keepalive_options
from forebay.pb.conduit.v1 import conduit_pb2
from forebay.pb.conduit.v1.conduit_pb2_grpc import ConduitServiceStub
from forebay.pb.outfeed.v1 import outfeed_pb2
from forebay.pb.outfeed.v1.outfeed_pb2_grpc import OutfeedServiceStub
from forebay.pb.store.v1 import store_pb2
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from forebay.runtime.grpc import server
from support.common.direct import insecure_channel
from support.common.idle_streams import URI, LocalOutfeed, LocalStore, flush, let_time_pass, opened, running
from support.conduit.server import ConduitServer
from support.peers.valkey import run_valkey


@pytest.fixture
def store(tmp_path):
    store = LocalStore(tmp_path / "store")
    store.queue("jobs")
    return store


async def while_idle(channel, call):
    """Return what a call receives in over a minute."""
    await flush([channel])
    await let_time_pass([channel])
    summary = call.summary()
    call.reading.cancel()
    return summary


@pytest.mark.quick("fields1-nothing")
@pytest.mark.parametrize(("fields", "expected"), [({}, "empty responses"), ({"first": 1}, "nothing")])
async def test_only_an_empty_request_asks_a_store_for_heartbeats(store, fields, expected):
    async with running(store) as channel:
        requests = store_pb2.PublishRequest(), store_pb2.PublishRequest(**fields)
        assert await while_idle(channel, await opened(StoreServiceStub(channel).Publish(), *requests)) == expected


@pytest.mark.slow
@pytest.mark.parametrize(
    ("metadata", "expected"), [((), "empty responses"), ([("forebay-heartbeats", "off")], "nothing")]
)
async def test_metadata_turns_off_the_heartbeats_of_deliveries(store, metadata, expected):
    async with running(store) as channel:
        start = store_pb2.ConsumeRequest(start=store_pb2.ConsumeStart(queue="jobs", auto_credit=True))
        call = await opened(StoreServiceStub(channel).Consume(metadata=metadata), start)
        assert await while_idle(channel, call) == expected


async def test_outfeed_answers_an_empty_batch_exactly_once(tmp_path):
    async with run_valkey() as valkey, running(LocalOutfeed(tmp_path / "outfeed", valkey.url, watch=False)) as channel:
        call = await opened(OutfeedServiceStub(channel).Offer(), outfeed_pb2.OfferRequest())
        assert await while_idle(channel, call) == "nothing"


@pytest.mark.slow
async def test_conduit_node_answers_an_empty_batch_exactly_once(tmp_path):
    async with running(ConduitServer(tmp_path / "conduit", "press")) as channel:
        stub = ConduitServiceStub(channel)
        attachment = stub.Attach(conduit_pb2.AttachRequest(program="idle"))
        client = (await attachment.read()).client
        publisher = await stub.DeclarePublisher(conduit_pb2.DeclarePublisherRequest(client=client, uri=URI))
        stream = stub.Publish()
        await stream.write(conduit_pb2.PublishRequest(client=client, publisher=publisher.declaration))
        await stream.read()
        assert await while_idle(channel, await opened(stream, conduit_pb2.PublishRequest())) == "nothing"


@pytest.mark.slow
async def test_silent_stream_with_a_keepalive_of_10_seconds_stays_connected(store, monkeypatch):
    speed = 100  # gRPC has its own clock, so both intervals are scaled instead.
    monkeypatch.setattr(server, "ALLOWED_PING_SECONDS", server.ALLOWED_PING_SECONDS / speed)
    async with running(store), insecure_channel(store.address, keepalive_options(10 / speed, 60)) as channel:
        call = await opened(StoreServiceStub(channel).Publish(), store_pb2.PublishRequest())
        await asyncio.wait([call.reading], timeout=120 / speed)
        assert call.summary() == "nothing"
        call.reading.cancel()
