"""`spec.minInSyncReplicas`, through gRPC."""

import pytest

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from support.common.direct import insecure_channel
from support.store.calls import SECONDS, numbered, publish, take
from support.store.pods import StorePods
from support.store.server import run_store

pytestmark = pytest.mark.slow


@pytest.fixture
async def pair(tmp_path):
    pods = StorePods(tmp_path, mirrors=1, minInSyncReplicas=2)
    pods.queue("orders")
    try:
        await pods.start()
        await pods.wait_in_sync()
        yield pods
    finally:
        await pods.close()


async def test_a_publisher_gets_the_reason_and_is_confirmed_when_the_mirror_returns(pair):
    (mirror,) = pair.mirrors()
    async with insecure_channel(pair.primary.address) as channel:
        stub = StoreServiceStub(channel)
        await publish(channel, "orders", numbered(3))
        await mirror.kill()
        call = stub.Publish(timeout=4 * SECONDS)
        await call.write(pb.PublishRequest(first=1, messages=[pb.Message(address="orders", body=b"x")]))
        while not (response := await call.read()).blocked:
            assert not response.confirms
        assert response.blocked.startswith("REPLICAS: only 1 of the 2")
        assert [alarm.kind for alarm in (await stub.GetStore(pb.GetStoreRequest())).alarms] == ["REPLICAS"]
        assert (await take(channel, "orders"))[:3] == numbered(3)
        await pair.ensure_running(mirror)
        while not (response := await call.read()).confirms:
            pass
        assert response.confirms[0].outcome == pb.OUTCOME_CONFIRMED


async def test_the_manifest_of_a_mirrored_store_works_outside_kubernetes():
    async with run_store({"orders": {}}, mirrors=2, minInSyncReplicas=2, command=True) as server:
        async with insecure_channel(server.address) as channel:
            assert await publish(channel, "orders", numbered(1)) == [pb.OUTCOME_CONFIRMED]
        assert "minInSyncReplicas is ignored" in server.log_text()
