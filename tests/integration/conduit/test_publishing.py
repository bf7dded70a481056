"""Delivery guarantees and loss reports for the publishers of an embedded node."""

import asyncio
import time
from contextlib import AsyncExitStack

import pytest

from forebay.client.conduit import (
    ConduitSettings,
    Congestion,
    Durability,
    Node,
    ResourceRefusedError,
    SamplesLostError,
)
from forebay.protocols.conduit.declarations.events import DeclarationKind
from forebay.protocols.conduit.wire.messages import SubscriptionMode
from support.common.eventually import eventually
from support.common.ports import free_port
from support.conduit.loopback_nodes import URI, collect, locator_of, numbered, settings

pytestmark = pytest.mark.slow

SMALL = (ConduitSettings(window_samples=8), ConduitSettings())


@pytest.fixture
async def start():
    async with AsyncExitStack() as stack:

        async def start(*peers, on_loss=None, **options):
            given = settings(*map(locator_of, peers), discovery_timeout=600, **options)
            return await stack.enter_async_context(Node(given, on_loss=on_loss))

        yield start


async def test_the_first_sample_reaches_the_subscribers_of_all_configured_peers(start):
    hubs = [await start(), await start()]
    subscriptions = [hub.subscribe("/field/**") for hub in hubs]
    async with Node(settings(*map(locator_of, hubs), discovery_timeout=600)) as device:
        await device.publisher(URI).write([b"first"])
        await device.drained()
    assert [await collect(each, 1) for each in subscriptions] == [[b"first"]] * 2


async def test_publisher_counts_samples_without_a_matching_subscriber(start):
    hub = await start()
    device = await start(hub)
    publisher = device.publisher(URI)
    assert await publisher.write(numbered(3)) == 3
    assert (publisher.matched, publisher.unmatched) == (False, 3)
    subscription = hub.subscribe(URI)
    await device.until(lambda: publisher.matched)
    await publisher.write([b"heard"])
    assert (await collect(subscription, 1), publisher.unmatched) == ([b"heard"], 3)


@pytest.mark.parametrize(
    ("wait", "options"), [(0.05, {}), (600, {"deadline": 0.05}), (600, {"congestion": Congestion.DROP})]
)
async def test_write_stops_waiting_for_discovery_of_an_unreachable_peer(wait, options):
    async with Node(settings(f"udp/127.0.0.1:{free_port()}", discovery_timeout=wait)) as device:
        publisher = device.publisher(URI, **options)
        await publisher.write([b"alone"])
    assert publisher.unmatched == 1


async def test_drained_raises_once_for_samples_that_were_not_acknowledged(start):
    hub, losses = await start(queue_samples=4), []
    hub.subscribe(URI)
    device = await start(hub, on_loss=losses.append)
    publisher = device.publisher(URI)
    await publisher.write(numbered(4))
    await device.drained()
    await publisher.write(numbered(6))
    draining = asyncio.ensure_future(device.drained())
    hub.close_session("leaving", peer_id=device.peer_id)
    with pytest.raises(SamplesLostError, match="6 samples"):
        await draining
    assert (publisher.lost_samples, device.lost_samples) == (6, 6)
    assert [(each.uri, each.peer_id, each.count) for each in losses] == [(URI, hub.peer_id, 6)]
    await device.drained()


async def test_spilled_samples_wait_for_a_subscriber_to_return(start):
    hub = await start(queue_samples=1)
    subscription = hub.subscribe(URI)
    device = await start(hub, conduits=SMALL)
    publisher = device.publisher(URI, congestion=Congestion.SPILL)
    await device.until(lambda: publisher.matched)
    await publisher.write(numbered(100))
    subscription.close()
    await device.until(lambda: not publisher.matched)
    waiting = publisher.aside
    assert waiting > 50
    reading = asyncio.ensure_future(collect(hub.subscribe(URI), waiting))
    await eventually(lambda: publisher.aside < waiting)
    reading.cancel()


async def test_pull_subscriber_gets_new_samples_and_does_not_use_up_the_spilled_ones(start):
    hub, pulled = await start(queue_samples=1), []
    subscription = hub.subscribe(URI)
    device = await start(hub, conduits=SMALL)
    publisher = device.publisher(URI, congestion=Congestion.SPILL)
    await device.until(lambda: publisher.matched)
    await publisher.write(numbered(100))
    subscription.close()
    await device.until(lambda: not publisher.matched)
    waiting = publisher.aside
    number = hub.participant.declare_subscriber(
        URI, lambda delivery: pulled.extend(delivery.payloads), time.monotonic(), mode=SubscriptionMode.PULL
    )
    hub.advance()
    await device.until(lambda: publisher.matched)
    await publisher.write([b"latest"])
    hub.participant.pull(number, time.monotonic())
    hub.advance()
    await eventually(lambda: pulled)
    assert (pulled, publisher.aside) == ([b"latest"], waiting)


async def test_pull_subscriber_gets_the_samples_that_are_spilled_for_a_local_subscriber(start):
    hub, pulled = await start(), []
    number = hub.participant.declare_subscriber(
        URI, lambda delivery: pulled.extend(delivery.payloads), time.monotonic(), mode=SubscriptionMode.PULL
    )
    hub.advance()
    device = await start(hub, queue_samples=1)
    publisher = device.publisher(URI, congestion=Congestion.SPILL)
    await device.until(lambda: publisher.matched)
    subscription = device.subscribe(URI)
    await publisher.write(numbered(5000))
    await publisher.write([b"latest"])
    assert publisher.aside == 1
    hub.participant.pull(number, time.monotonic())
    hub.advance()
    await eventually(lambda: b"latest" in pulled)
    publisher.close()
    subscription.close()


async def test_closing_a_publisher_reports_its_spilled_samples(start):
    hub = await start(queue_samples=1)
    subscription = hub.subscribe(URI)
    device = await start(hub, conduits=SMALL)
    publisher = device.publisher(URI, congestion=Congestion.SPILL)
    await device.until(lambda: publisher.matched)
    await publisher.write(numbered(100))
    waiting = publisher.aside
    publisher.close()
    subscription.close()
    with pytest.raises(SamplesLostError, match=f"{waiting} samples .* spill buffer"):
        await device.drained()


async def test_a_guarded_handler_never_finds_the_window_full(start):
    hub = await start(queue_samples=4)
    responses, requests = hub.subscribe("/responses"), hub.publisher("/requests")
    device = await start(hub, conduits=SMALL)
    responder = device.publisher("/responses", congestion=Congestion.ERROR)

    async def respond(delivery):
        await responder.write(delivery.payloads)

    device.subscribe("/requests", respond, guard=[(responder, 4)])
    await device.discovered()
    await hub.until(lambda: requests.matched)
    await requests.write(numbered(40))
    assert await collect(responses, 40) == numbered(40)


async def test_embedded_node_declares_resources_selections_bindings_and_tokens(start):
    hub = await start()
    subscription = hub.subscribe(hub.selection("/field/*").rid, history=1)
    device = await start(hub)
    resource = await device.resource(URI, rid=7, durability=Durability.TRANSIENT)
    await device.publisher(device.binding(resource.rid).rid).write([b"bound"])
    assert (resource.rid, await collect(subscription, 1)) == (7, [b"bound"])
    with pytest.raises(ResourceRefusedError, match="/other"):
        await hub.resource("/other", rid=7)
    token = device.token("/alive")

    def alive():
        return any(each.uri == "/alive" for each in hub.participant.known())

    await hub.until(alive)
    token.close()
    await hub.until(lambda: not alive())


async def test_drained_does_not_wait_for_later_samples(start):
    hub = await start(queue_samples=1)
    hub.subscribe(URI)
    hub.subscribe("/unread")
    device = await start(hub)
    early, unread = device.publisher(URI), device.publisher("/unread", conduit=1)
    await device.until(lambda: early.matched and unread.matched)
    await early.write([b"1"])
    draining = asyncio.ensure_future(device.drained())
    await asyncio.sleep(0)
    await unread.write(numbered(3))
    await asyncio.wait_for(draining, 120)


async def test_drained_raises_samples_lost_when_the_node_closes(start):
    hub = await start(queue_samples=1)
    hub.subscribe(URI)
    async with Node(settings(locator_of(hub), discovery_timeout=600)) as device:
        await device.publisher(URI).write(numbered(3))
        draining = asyncio.ensure_future(device.drained())
        await asyncio.sleep(0)
    with pytest.raises(SamplesLostError):
        await asyncio.wait_for(draining, 120)


async def test_a_spilled_sample_that_is_too_large_for_the_next_subscriber_is_reported(start):
    first, second = await start(queue_samples=1), await start(largest_sample=0)
    subscription = first.subscribe(URI)
    device = await start(first, second, conduits=SMALL)
    publisher = device.publisher(URI, congestion=Congestion.SPILL)
    await publisher.write([*numbered(20), bytes(5000), b"last"])
    second.subscribe(URI)
    await device.until(lambda: sum(each.kind is DeclarationKind.SUBSCRIBER for each in device.participant.known()) == 2)
    assert await collect(subscription, 21) == [*numbered(20), b"last"]
    with pytest.raises(SamplesLostError, match="too large"):
        await device.drained()
    assert publisher.lost_samples == 1


@pytest.mark.parametrize(("congestion", "count"), [(Congestion.BLOCK, 5), (Congestion.SPILL, 100)])
async def test_closing_a_node_first_delivers_what_was_written(start, congestion, count):
    hub = await start()
    subscription = hub.subscribe(URI)
    async with Node(settings(locator_of(hub), conduits=SMALL, discovery_timeout=600, close_timeout=600)) as device:
        await device.publisher(URI, congestion=congestion).write(numbered(count))
    assert device.lost_samples == 0
    assert await collect(subscription, count) == numbered(count)


async def test_closing_a_node_reports_what_it_cannot_deliver_in_time(start):
    hub = await start(queue_samples=4)
    hub.subscribe(URI)
    async with Node(settings(locator_of(hub), discovery_timeout=600)) as device:
        publisher = device.publisher(URI)
        await publisher.write(numbered(4))
        await device.drained()
        await publisher.write(numbered(6))
    assert device.lost_samples == 6
