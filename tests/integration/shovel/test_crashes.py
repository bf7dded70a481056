"""Kills the shovel and each of its ends while messages flow."""

import asyncio

import pytest

from forebay.pb.shovel.v1 import shovel_pb2 as pb
from forebay.shovel.conduit import SubscriptionReader
from integration.shovel.conftest import (
    FROM_QUEUE,
    FROM_SUBSCRIPTION,
    bodies,
    depth,
    numbered,
    publish,
    publish_samples,
    until_depth,
)
from support.conduit.server import ConduitProcess
from support.shovel.server import ShovelProcess
from support.store.pods import StorePods
from support.store.server import StoreServer

pytestmark = pytest.mark.slow

ROUND = 6000


@pytest.mark.parametrize("kind", ["queue", "subscription"])
async def test_messages_are_stored_once_and_in_order_across_shovel_and_endpoint_kills(deployment, kind):
    target = await deployment.store("target", {"out": {}}, StoreServer)
    if kind == "queue":
        source = await deployment.store("source", {"in": {}}, StoreServer)
    else:
        source = await deployment.node(ConduitProcess)
    shovel = await deployment.shovel(FROM_QUEUE if kind == "queue" else FROM_SUBSCRIPTION, kind=ShovelProcess)
    victims = [shovel, target, source, shovel]
    for number, victim in enumerate(victims):
        before, sent = number * ROUND, numbered(number * ROUND, (number + 1) * ROUND)
        if kind == "subscription":
            await publish_samples(source, sent[:1])
            sent = sent[1:]
            before += 1
        await until_depth(target, "out", before)
        # The backlog builds up first, so that the kill finds a batch in flight.
        shovel.freeze()
        await (publish(source, sent) if kind == "queue" else publish_samples(source, sent, batch=100))
        shovel.thaw()
        async with asyncio.timeout(120):
            while await depth(target, "out") == before:
                pass
        await victim.kill()
        await victim.start()
    total = len(victims) * ROUND
    await until_depth(target, "out", total)
    await shovel.until(lambda view: not view.backlog and view.state == pb.SHOVEL_STATE_RUNNING)
    received = []
    async with target.client() as store:
        while deliveries := await store.get("out", 1000):
            received += [each.message.body for each in deliveries]
    assert received == numbered(0, total)


async def test_promoted_mirror_deduplicates_messages_that_the_primary_stored(deployment, monkeypatch):
    async def drop_ack(self, batch):
        """Lose the acknowledgement, as a crash after the confirm does."""

    node, pods = await deployment.node(), StorePods(deployment.directory(), mirrors=1, storage={"freeLimit": "64MiB"})
    pods.queue("out")
    deployment.stack.push_async_callback(pods.close)
    await pods.start()
    await pods.wait_in_sync()
    [mirror], primary = pods.mirrors(), pods.holder
    deployment.ends["target"] = mirror
    with monkeypatch.context() as patch:
        patch.setattr(SubscriptionReader, "ack", drop_ack)
        shovel = await deployment.shovel(FROM_SUBSCRIPTION)
        await publish_samples(node, numbered(0, 20), batch=3)
        await shovel.until(lambda view: view.delivered == 20)
        await shovel.stop()
    await pods.primary.kill()
    await pods.wait_for_failover(primary)
    await publish_samples(node, numbered(20, 30))
    await shovel.start()
    assert (await shovel.until(lambda view: view.delivered == 30)).duplicates == 20
    assert await bodies(mirror, "out", 30) == numbered(0, 30)
