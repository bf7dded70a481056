"""The Shovel example, with real pods and mutual TLS."""

import pytest

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from support.common.eventually import eventually
from support.kube.operator_namespace import EXAMPLES, read_manifests

pytestmark = pytest.mark.slow


async def test_shovel_moves_messages_once_the_destination_grants_access(cluster):
    rules = [{"principal": f"kubectl.{cluster.namespace}.client.forebay"}]
    manifests = read_manifests(EXAMPLES / "shovel")
    next(each for each in manifests if each["metadata"]["name"] == "office")["spec"]["access"] = rules
    await cluster.apply(*manifests)

    async def is_denied():
        return (await cluster.condition("Shovel", "sales"))["reason"] == "AccessDenied"

    await eventually(is_denied, every=0.2)
    for store in ("branch", "office"):
        await cluster.edit("Store", store, access=[{"principal": "@forebay"}])
    await cluster.until_ready(within=240)
    async with cluster.store("branch") as channel:
        request = pb.PublishRequest(messages=[pb.Message(address="sales.north", body=b"\x00\xff")])
        assert [each async for each in StoreServiceStub(channel).Publish(iter([request]))][-1].confirms

    async def is_delivered():
        return (await cluster.client.get("Shovel", cluster.namespace, "sales"))["status"].get("delivered") == 1

    await eventually(is_delivered, every=0.5)
    async with cluster.store("office") as channel:
        [delivery] = (await StoreServiceStub(channel).Get(pb.GetRequest(queue="ledger"))).deliveries
    assert delivery.message.body == b"\x00\xff"
