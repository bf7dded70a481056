"""Publishers of both clients know whether a durable subscription has stored their samples."""

import asyncio
from inspect import isawaitable
from types import SimpleNamespace

import pytest

from forebay.client.conduitservice import SamplesLostError
from forebay.protocols.conduit.audience import DURABLE_ABSENT, NO_DURABLE, NO_SUBSCRIBER
from integration.conduit.service.waiting import numbered, wait_for_recovery
from support.common.eventually import eventually

URI = "/plant/press/force"
pytestmark = pytest.mark.usefixtures("long_redis_timeouts")


@pytest.fixture
async def gateway(make_node, valkey):
    gateway = make_node("gateway", redis=valkey.url)
    await gateway.start()
    return gateway


@pytest.fixture(params=["embedded", "grpc"])
async def device(request, gateway, make_node, attach, outside):
    """A publisher on a peer of the gateway, with the calls that differ between the clients."""
    if request.param == "embedded":
        node = await outside(gateway.locator)
        publisher = node.publisher(URI)
        return SimpleNamespace(publisher=publisher, write=publisher.write, drained=node.drained, node=node)
    press = make_node(peers=[gateway.locator])
    await press.start()
    attachment = await attach(press)
    publisher = await attachment.publisher(URI)
    return SimpleNamespace(publisher=publisher, write=publisher.publish, drained=publisher.drained, node=attachment)


async def result(value):
    return await value if isawaitable(value) else value


async def until_obstacle(device, expected, **options):
    async def reached():
        return await result(device.publisher.obstacle(**options)) == expected

    await eventually(reached)


async def create(gateway):
    async with gateway.client() as client:
        await wait_for_recovery(client)
        await client.create_subscription("archive", "/plant/**")


async def stored(gateway):
    async with gateway.client() as client:
        return (await client.subscription("archive")).samples


@pytest.mark.parametrize("bystander", [False, True])
async def test_restart_of_the_gateway_fails_drained_and_delays_deliver(gateway, device, bystander):
    await create(gateway)
    if bystander:
        await result(device.node.subscribe(URI))
    assert await device.publisher.deliver(numbered(2), durable=True) == 1
    await gateway.stop()
    await until_obstacle(device, DURABLE_ABSENT)
    await device.write(numbered(3))
    with pytest.raises(SamplesLostError, match="3 samples"):
        await device.drained()
    delivering = asyncio.ensure_future(device.publisher.deliver(numbered(5)))
    await gateway.start()
    assert (await delivering, await stored(gateway)) == (1, 7)


async def test_durable_delivery_is_not_satisfied_by_an_ordinary_subscriber(gateway, device, attach):
    await (await attach(gateway)).subscribe("/plant/**")
    await until_obstacle(device, "")
    await until_obstacle(device, NO_DURABLE, durable=True)
    delivering = asyncio.ensure_future(device.publisher.deliver(numbered(5), durable=True))
    await create(gateway)
    assert (await delivering, await stored(gateway)) == (1, 5)


async def test_deleted_subscription_is_not_missed(gateway, device):
    await create(gateway)
    await until_obstacle(device, "", durable=True)
    async with gateway.client() as client:
        await client.delete_subscription("archive")
    await until_obstacle(device, NO_SUBSCRIBER)
    await device.write(numbered(3))
    await device.drained()


async def test_deliver_repeats_samples_whose_outcome_is_unknown(outside):
    hub = await outside(queue_samples=1)
    subscription = hub.subscribe(URI)
    publisher = (await outside("udp/{}:{}".format(*hub.address))).publisher(URI)
    delivering = asyncio.ensure_future(publisher.deliver(numbered(50)))
    await anext(subscription)
    hub.close_session("leaving", peer_id=next(iter(hub.peers)))

    async def read():
        async for _ in subscription:
            pass

    reading = asyncio.ensure_future(read())
    assert await delivering == 2
    reading.cancel()


async def test_unreliable_publisher_cannot_deliver(device):
    publisher = await result(device.node.publisher("/other", reliable=False))
    with pytest.raises(ValueError, match="reliable=True"):
        await publisher.deliver([b"sample"])
