"""Mirrors know which data belongs to which queue."""

import pytest

from forebay.client import LifecycleClient
from support.common.direct import insecure_channel
from support.common.eventually import eventually
from support.store.calls import numbered, publish, take

pytestmark = pytest.mark.slow


async def test_reattached_and_detached_queues_survive_a_failover(pods):
    first = pods.holder
    async with insecure_channel(pods.primary.address) as channel:
        await publish(channel, "orders", numbered(50))
        await publish(channel, "ranked", numbered(5))
    pods.primary.forget("orders")
    pods.primary.forget("ranked")
    pods.queue("sales")
    for server in pods.pods.values():
        await server.applied()
    async with LifecycleClient.connect(pods.primary.address) as client:
        await client.reattach("orders", "sales")
    pods.queue("idle")
    for server in pods.pods.values():
        await server.applied()
    await pods.wait_in_sync()
    await pods.primary.kill()
    server = await pods.wait_for_failover(first)
    async with insecure_channel(server.address) as channel:
        assert await take(channel, "sales", 100) == numbered(50)
    (detached,) = await eventually(lambda: server.logged("data detached"))
    assert (detached["name"], detached["messages"]) == ("ranked", 5)
    assert not server.logged("stored data is missing")
