"""What time may remove on a primary that cannot tell whether it has been replaced. On the simulation."""

import asyncio
import json

import pytest

from forebay.common.errors import UnavailableError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.queueing.delivery.consumers import Consumer
from forebay.store.queueing.publishing.topology import TOPIC_EXCHANGE, Binding
from support.store.simulation.network import API
from support.store.simulation.world import simulate

pytestmark = pytest.mark.slow


async def alone(world, **settings):
    """Return a primary without mirrors, whose queue `source` has its dead letters sent to `plain`."""
    world.queues["source"] = {"bindings": ["source"], "deadLetter": {"address": "plain"}, **settings}
    await world.start()
    for node in world.mirrors():
        node.kill()
    assert await world.publish("source", 3)
    return world.primary


async def cut_off(world, primary):
    world.network.cut.add((primary.name, API))
    await asyncio.sleep(90)


async def reconnect(world, seconds):
    world.network.cut.clear()
    await asyncio.sleep(seconds)


def test_get_returns_no_message_that_has_expired_meanwhile():
    async def run(world):
        primary = await alone(world, ttl="30s")
        await cut_off(world, primary)
        source = primary.hub.queue("source")

        async def get():
            with pytest.raises(UnavailableError, match="may no longer be the primary"):
                await source.get(10)

        await asyncio.wait_for(world.on(primary, get()), 1)
        await reconnect(world, 10)
        assert not (await world.on(primary, source.get(10))).deliveries
        assert len(await world.contents("plain")) == 3

    simulate(run, mirrors=1)


def test_polling_client_stops_waiting_when_its_queue_dismisses_it():
    async def run(world):
        primary = await alone(world)
        await cut_off(world, primary)
        source, holder = primary.hub.queue("source"), Consumer("polling")
        polling = asyncio.ensure_future(world.on(primary, source.deliver_one(holder)))
        await asyncio.sleep(1)
        assert not polling.done()
        primary.context.run(source.live.dispatcher.dismiss_all, UnavailableError("dismissed"))
        await asyncio.wait_for(polling, 1)
        assert not holder.batch

    simulate(run, mirrors=1)


@pytest.mark.parametrize("name", ["source", "declared"])
def test_unused_queue_expires_only_once_the_primary_is_certain_again(name):
    """A successor may be using the queue, and may need this copy of its messages for a repair."""

    async def run(world):
        primary = await alone(world, expires="60s")

        async def declare():
            declaration = pb.QueueDeclaration(
                name="declared", durable=True, arguments=json.dumps({"x-expires": 60_000})
            )
            await primary.service._serving.broker.queues.create(declaration)
            primary.hub.router.topology.rebind([], [Binding(TOPIC_EXCHANGE, "declared", "declared")])

        await world.on(primary, declare())
        assert await world.publish("declared", 3)
        queue = primary.hub.queue(name)
        await cut_off(world, primary)
        await reconnect(world, 5)
        assert queue.live
        assert len(queue.live.core.backing) == 3
        await asyncio.sleep(120)
        assert not (queue.live and len(queue.live.core.backing))

    simulate(run, mirrors=1)
