"""Publishers of both clients know whether a durable subscription has stored their samples."""

import asyncio
from functools import partial
from inspect import isawaitable
from types import SimpleNamespace

import pytest

from forebay.api.v1alpha1.shovel import ConduitDestination
from forebay.client.conduitservice import SamplesLostError
from forebay.common.errors import ResourceExhaustedError
from forebay.protocols.conduit.audience import NO_DURABLE, NO_PEER, NO_SUBSCRIBER, describe_absence
from forebay.protocols.conduit.deliver_call import NOT_STORED
from forebay.shovel.conduit import DURABLE_REMEDY, open_uri
from forebay.shovel.endpoints import Outcome
from integration.conduit.service.waiting import numbered, wait_for_recovery
from support.common.eventually import eventually
from support.conduit.devices import key_of, with_devices

URI = "/plant/press/force"
pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("long_redis_timeouts")]


@pytest.fixture
async def gateway(make_node, valkey):
    gateway = make_node("gateway", redis=valkey.url)
    await gateway.start()
    return gateway


@pytest.fixture(params=["embedded", "grpc"])
async def device(request, gateway, make_node, attach, outside, stack):
    """A publisher on a peer of the gateway, with the calls that differ between the clients."""
    if request.param == "embedded":
        node = await outside(gateway.locator)
        publisher = node.publisher(URI)
        return SimpleNamespace(
            publisher=publisher,
            write=publisher.write,
            drained=node.drained,
            node=node,
            close_session=partial(node.close_session, "retired"),
            locator="udp/{}:{}".format(*node.address),
        )
    press = make_node(peers=[gateway.locator])
    await press.start()
    attachment = await attach(press)
    publisher = await attachment.publisher(URI)
    client = await stack.enter_async_context(press.client())
    return SimpleNamespace(
        publisher=publisher,
        write=publisher.publish,
        drained=publisher.drained,
        node=attachment,
        close_session=client.close_session,
        locator=press.locator,
        server=press,
    )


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


async def delete(gateway):
    async with gateway.client() as client:
        await client.delete_subscription("archive")


async def identify(gateway):
    async with gateway.client() as client:
        return (await client.node()).peer_id


async def stop(gateway, device):
    """Stop a gateway, wait until the device misses its subscription, and return its ID."""
    peer_id = await identify(gateway)
    await gateway.stop()
    await until_obstacle(device, describe_absence(peer_id))
    return peer_id


async def stored(gateway):
    async with gateway.client() as client:
        return (await client.subscription("archive")).samples


@pytest.mark.parametrize("bystander", [False, True])
async def test_restart_of_the_gateway_fails_drained_and_delays_deliver(gateway, device, bystander):
    await create(gateway)
    if bystander:
        await result(device.node.subscribe(URI))
    assert await device.publisher.deliver(numbered(2), durable=True) == 1
    await stop(gateway, device)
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


async def test_obstacle_is_the_missing_peer_while_none_is_connected(gateway, device):
    await until_obstacle(device, NO_DURABLE, durable=True)
    await gateway.stop()
    await until_obstacle(device, NO_PEER.format("durable subscription"), durable=True)
    await until_obstacle(device, NO_PEER.format("subscriber"))


async def test_node_that_expects_no_peer_lacks_only_a_subscriber(gateway, attach):
    publisher = await (await attach(gateway)).publisher(URI)
    assert await publisher.obstacle() == NO_SUBSCRIBER


async def test_deleted_subscription_is_not_missed(gateway, device):
    await create(gateway)
    await until_obstacle(device, "", durable=True)
    await delete(gateway)
    await until_obstacle(device, NO_SUBSCRIBER)
    await device.write(numbered(3))
    await device.drained()


async def test_closing_a_retired_gateway_ends_the_wait_for_it(gateway, device):
    await create(gateway)
    await result(device.node.subscribe(URI))
    await until_obstacle(device, "", durable=True)
    peer_id = await stop(gateway, device)
    delivering = asyncio.ensure_future(device.publisher.deliver(numbered(5)))
    await result(device.close_session(peer_id=peer_id))
    assert await delivering == 1
    await device.drained()


async def test_closing_a_running_gateway_does_not_retire_it(gateway, device):
    await create(gateway)
    await until_obstacle(device, "", durable=True)
    await result(device.close_session(peer_id=await identify(gateway)))
    await stop(gateway, device)


@pytest.mark.parametrize("device", ["grpc"], indirect=True)
async def test_publishing_node_reports_the_wait_and_its_remedy(gateway, device):
    await create(gateway)
    await until_obstacle(device, "", durable=True)
    peer_id = await stop(gateway, device)

    def reported():
        # On a slow machine, the retired gateway is reported as an entry of spec.peers.
        return [each for each in device.server.service.degradations() if each.reason != "PeerUnreachable"]

    [found] = reported()
    assert found.reason == "SubscriptionUnreachable"
    assert f"forebay conduit close {peer_id.hex()}" in found.message
    await device.close_session(peer_id=peer_id)
    assert not reported()


async def test_replacement_takes_over_from_a_gateway(gateway, device, make_node, valkey):
    await create(gateway)
    await until_obstacle(device, "", durable=True)
    await stop(gateway, device)
    delivering = asyncio.ensure_future(device.publisher.deliver(numbered(5)))
    replacement = make_node("replacement", redis=valkey.url, peers=[device.locator])
    await replacement.start()
    await create(replacement)
    assert (await delivering, await stored(replacement)) == (1, 5)
    await delete(replacement)
    await until_obstacle(device, NO_SUBSCRIBER)


async def test_deletion_at_the_old_gateway_keeps_the_wait_for_its_replacement(gateway, device, make_node, valkey):
    await create(gateway)
    await until_obstacle(device, "", durable=True)
    replacement = make_node("replacement", redis=valkey.url, peers=[device.locator])
    await replacement.start()
    await create(replacement)

    async def reaches_replacement():
        await device.publisher.deliver(numbered(1))
        return await stored(replacement)

    await eventually(reaches_replacement)
    peer_id = await identify(replacement)
    await replacement.stop()
    await delete(gateway)
    await until_obstacle(device, describe_absence(peer_id))


async def test_drained_warns_once_of_samples_that_nobody_received(device, caplog):
    for _ in range(2):
        await device.write(numbered(3))
        await device.drained()
    [warning] = [each for each in caplog.messages if "had no subscriber" in each]
    assert "samples=3" in warning
    assert "durable=True" in warning


async def test_first_write_warns_of_a_gateway_that_has_never_answered(gateway, outside, caplog):
    await gateway.stop()
    node = await outside(gateway.locator, discovery_timeout=0.05)
    node.subscribe(URI)
    await node.publisher(URI).write(numbered(3))
    assert "peers that have not answered: connected=0 configured=1" in caplog.text


@pytest.mark.parametrize("device", ["grpc"], indirect=True)
async def test_durable_shovel_is_not_satisfied_by_an_ordinary_subscriber(gateway, device):
    await device.node.subscribe(URI)
    spec = ConduitDestination(name="press", uri=URI, durable=True)
    batch = [SimpleNamespace(message=SimpleNamespace(body=b"sample"))]
    async with open_uri(spec, (device.server.address, None), "mover") as writer:
        assert await writer.send(batch, print) == Outcome(batch, NO_DURABLE + DURABLE_REMEDY)
        await create(gateway)
        await until_obstacle(device, "", durable=True)
        assert not (await writer.send(batch, print)).retry
    assert await stored(gateway) == 1


async def test_deliver_does_not_wait_for_the_subscribers_of_other_publishers(outside):
    stuck, healthy = await outside(queue_samples=1), await outside()
    stuck.subscribe("/other")
    healthy.subscribe(URI)
    node = await outside(*("udp/{}:{}".format(*each.address) for each in (stuck, healthy)), close_timeout=0)
    other = node.publisher("/other")
    await node.until(lambda: other.matched)
    await other.write(numbered(50))
    async with asyncio.timeout(60):
        assert await node.publisher(URI).deliver(numbered(5)) == 1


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


async def test_sample_outside_the_rights_of_a_device_is_not_confirmed_as_stored(make_node, valkey, outside, caplog):
    plant = with_devices(make_node("plant", valkey.url), "oven")
    await plant.start()
    async with plant.client() as client:
        await client.create_subscription("archive", "/plant/**")
        oven = await outside(plant.locator, peer_id=b"oven", keys={1: key_of("oven").encode()})
        display = oven.subscribe(URI)
        delivering = asyncio.create_task(oven.publisher(URI).deliver([b"17"], durable=True))
        await eventually(lambda: delivering.done() or NOT_STORED in caplog.text)
        assert (delivering.done(), display.unread > 0) == (False, True)
        assert (await client.subscription("archive")).samples == 0
        delivering.cancel()


async def test_batch_above_the_size_limit_of_grpc_disturbs_no_other_call(make_node, attach):
    press = make_node()
    await press.start()
    attachment = await attach(press)
    subscription = await attachment.subscribe(URI)
    publisher = await attachment.publisher(URI)
    calls = publisher.deliver([b"first"]), publisher.publish([bytes(66 << 20)]), publisher.deliver([b"last"])
    first, oversized, last = await asyncio.gather(*calls, return_exceptions=True)
    assert (first, type(oversized), last, subscription.interruptions) == (1, ResourceExhaustedError, 1, 0)


async def test_batch_that_is_sent_in_parts_is_stored_in_order_or_refused_whole(gateway, attach, stack):
    client = await stack.enter_async_context(gateway.client())
    await client.create_subscription("archive", URI)
    publisher = await (await attach(gateway)).publisher(URI)
    samples = [bytes([number]) * 600_000 for number in range(4)]
    with pytest.raises(ValueError, match="5000000"):
        await publisher.deliver([*samples, bytes(5_000_000)], durable=True)
    assert await publisher.deliver(samples, durable=True) == 1
    assert (await client.subscription("archive")).samples == 4
    received = []
    async with client.consume("archive") as consumer:
        while len(received) < 4:
            deliveries = await consumer.read()
            received += [sample for delivery in deliveries for sample in delivery.samples]
            await consumer.ack(deliveries[-1])
    assert received == samples
