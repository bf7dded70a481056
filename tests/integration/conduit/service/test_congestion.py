"""Congestion policies of publishers, and policies for slow subscribers."""

import asyncio

import pytest

from forebay.client.conduitservice import PublishResult
from forebay.common.errors import ResourceExhaustedError
from forebay.conduit.streams.attachments import Quota
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.protocols.conduit.reliability.settings import ConduitSettings
from integration.conduit.service.waiting import collect, has_remote_subscriber, numbered, wait_for_declaration
from support.common.eventually import eventually

pytestmark = pytest.mark.slow

URI = "/plant/press/force"
SMALL = [{"window": {"samples": 8}}]


class Stalled:
    """A service whose window fills up because an edge node's subscription is not read."""

    def __init__(self, press, attached, edge, subscription):
        self.press = press
        self.attached = attached
        self.edge = edge
        self.subscription = subscription


@pytest.fixture
async def stalled(make_node, outside, attach):
    press = make_node(conduits=SMALL)
    await press.start()
    edge = await outside(press.locator, queue_samples=4, conduits=(ConduitSettings(window_samples=8),))
    subscription = edge.subscribe(URI)
    await wait_for_declaration(press, pb.DECLARATION_KIND_SUBSCRIBER, URI)
    return Stalled(press, await attach(press), edge, subscription)


async def test_blocking_publisher_waits_and_loses_no_samples(stalled):
    publisher = await stalled.attached.publisher(URI)
    publishing = asyncio.ensure_future(publisher.publish(numbered(100)))
    assert await collect(stalled.subscription, 100) == numbered(100)
    assert await publishing == PublishResult(100)


async def test_blocked_publisher_does_not_delay_incoming_samples(stalled, attach):
    publisher = await stalled.attached.publisher(URI)
    publishing = asyncio.ensure_future(publisher.publish(numbered(100)))
    coming = await stalled.attached.subscribe("/plant/edge")
    await stalled.edge.until(lambda: has_remote_subscriber(stalled.edge))
    await stalled.edge.publisher("/plant/edge").write(numbered(1000))
    assert await collect(coming, 1000) == numbered(1000)
    assert not publishing.done()
    assert await collect(stalled.subscription, 100) == numbered(100)
    await publishing


async def test_a_batch_expires_at_its_deadline(stalled):
    publisher = await stalled.attached.publisher(URI, deadline=1.0)
    # The deadline also runs while the resource has no ID yet.
    [attachment] = stalled.press.service.node.attachments
    await eventually(lambda: attachment.declared[publisher.number].handle.has_subscribers)
    outcome = await publisher.publish(numbered(100))
    assert 0 < outcome.accepted < 100
    assert outcome.accepted + outcome.expired == 100
    assert await collect(stalled.subscription, outcome.accepted) == numbered(outcome.accepted)
    async with stalled.press.client() as client:
        assert (await client.node()).undelivered == outcome.expired


async def test_publisher_defaults_to_the_congestion_policy_of_the_node(stalled):
    stalled.press.spec["congestion"] = {"policy": "drop"}
    await stalled.press.applied()
    publisher = await stalled.attached.publisher(URI)
    outcome = await publish_partially(publisher)
    assert outcome.dropped == 100 - outcome.accepted
    metrics = await stalled.press.metrics()
    assert metrics["forebay_conduit_published_total", "dropped"] == outcome.dropped
    assert metrics["forebay_conduit_published_total", "accepted"] == outcome.accepted


async def test_error_policy_reports_window_full_for_refused_samples(stalled):
    publisher = await stalled.attached.publisher(URI, congestion=pb.CONGESTION_ERROR)
    outcome = await publish_partially(publisher)
    assert outcome.refused == 100 - outcome.accepted
    assert outcome.reason == "WINDOW_FULL"
    assert "the window of conduit 0 is full" in outcome.problem


async def publish_partially(publisher):
    outcome = await publisher.publish(numbered(100))
    assert 0 < outcome.accepted < 100
    return outcome


async def test_each_pipelined_batch_gets_its_own_accepted_result(make_node, attach):
    press = make_node()
    await press.start()
    publisher = await (await attach(press)).publisher(URI)
    settlements = [await publisher.send(numbered(3)) for _ in range(50)]
    assert await asyncio.gather(*settlements) == [PublishResult(3)] * 50


@pytest.fixture
async def subscribe_pair(make_node, outside, attach):
    """Return a function that creates an unread subscriber, a normal subscriber and an edge publisher."""
    press = make_node()
    await press.start()
    edge = await outside(press.locator)
    attached = await attach(press)

    async def subscribe(slow):
        lazy = await attached.subscribe(URI, slow=slow, queued_samples=50)
        lazy._call.cancel()
        eager = await attached.subscribe(URI)
        await edge.until(lambda: has_remote_subscriber(edge))
        [client] = press.service.node.attachments
        await eventually(lambda: not client.declared[lazy.number].read)
        return lazy, eager, edge.publisher(URI)

    subscribe.attached = attached
    subscribe.press = press
    return subscribe


def reopened(subscribe_pair, subscription):
    request = pb.SubscribeRequest(client=subscription.client, subscriber=subscription.number)
    subscription._call = subscribe_pair.attached._stub.Subscribe(request)
    return subscription


async def test_slow_drop_policy_discards_the_oldest_samples_of_that_subscriber_only(subscribe_pair):
    lazy, eager, publisher = await subscribe_pair(pb.SLOW_DROP)
    await publisher.write(numbered(1000))
    assert await collect(eager, 1000) == numbered(1000)
    assert await collect(reopened(subscribe_pair, lazy), 50) == numbered(50, 950)
    assert lazy.missed == 950
    assert (await subscribe_pair.press.metrics())["forebay_conduit_missed_total",] == 950


async def test_slow_end_policy_closes_the_subscriber_without_affecting_others(subscribe_pair):
    lazy, eager, publisher = await subscribe_pair(pb.SLOW_END)
    await publisher.write(numbered(1000))
    assert await collect(eager, 1000) == numbered(1000)
    reopened(subscribe_pair, lazy)
    found = []

    async def read():
        async for delivery in lazy:
            found.extend(delivery.samples)

    with pytest.raises(ResourceExhaustedError, match="queue overflowed") as raised:
        await read()
    assert raised.value.reason == "TOO_SLOW"
    assert found == numbered(len(found))
    assert len(found) <= 50
    assert subscribe_pair.press.service.node.attachments.usage(Quota.SUBSCRIBERS) == 1


async def test_slow_hold_policy_loses_no_samples(subscribe_pair):
    lazy, eager, publisher = await subscribe_pair(pb.SLOW_HOLD)
    writing = asyncio.ensure_future(publisher.write(numbered(5000)))
    reopened(subscribe_pair, lazy)
    both = await asyncio.gather(collect(eager, 5000), collect(lazy, 5000))
    assert both == [numbered(5000)] * 2
    await writing
