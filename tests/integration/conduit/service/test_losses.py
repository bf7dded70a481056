"""A client of the service learns whether its samples arrived."""

import asyncio

import pytest
from grpc.aio import AioRpcError

from forebay.client.conduitservice import NotFoundError, SamplesLostError
from forebay.common.grpc.cancellation import failed
from forebay.common.grpc.status import from_rpc_error
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.runtime.grpc.interceptor import CallGuard
from integration.conduit.service.waiting import collect, numbered
from support.common.eventually import eventually

pytestmark = pytest.mark.slow

URI = "/plant/press/force"


@pytest.fixture
async def press(make_node):
    press = make_node(conduits=[{"window": {"samples": 16}}, {}])
    await press.start()
    return press


async def test_publisher_counts_samples_without_a_matching_subscriber(press, attach):
    attachment = await attach(press)
    publisher = await attachment.publisher(URI)
    await publisher.publish(numbered(3))
    assert (await publisher.matched(), publisher.unmatched) == (False, 3)
    await attachment.subscribe("/plant/**")
    await publisher.publish(numbered(3))
    await publisher.drained()
    assert (await publisher.matched(), publisher.unmatched) == (True, 3)
    assert await press.metric("forebay_conduit_unmatched_total") == 3


async def test_samples_that_a_departed_peer_did_not_acknowledge_are_reported(press, attach, outside):
    edge = await outside(press.locator, queue_samples=4)
    edge.subscribe(URI)
    publisher = await (await attach(press)).publisher(URI)
    await eventually(publisher.matched)
    await publisher.publish(numbered(4))
    await publisher.drained()
    await publisher.publish(numbered(6, 4))
    edge.close_session("leaving", peer_id=next(iter(edge.peers)))
    await eventually(lambda: publisher.lost_samples == 6)
    with pytest.raises(SamplesLostError, match="6 samples"):
        await publisher.drained()
    await publisher.drained()
    assert await press.metric("forebay_conduit_lost_total") == 6
    [degradation] = await press.degradations()
    assert (degradation.reason, URI in degradation.message) == ("SamplesLost", True)


async def test_drained_fails_if_the_service_was_lost_with_unconfirmed_samples(press, attach, outside, monkeypatch):
    monkeypatch.setattr("forebay.conduit.node.DRAIN_TIMEOUT", 0.05)
    (await outside(press.locator, queue_samples=1)).subscribe(URI)
    publisher = await (await attach(press)).publisher(URI)
    await eventually(publisher.matched)
    await publisher.publish(numbered(5))
    draining = asyncio.ensure_future(publisher.drained())
    await press.stop()
    await press.start()
    with pytest.raises(SamplesLostError):
        await draining


async def test_spilled_samples_are_sent_again_when_their_only_subscriber_returns(make_node, valkey, attach, outside):
    press = make_node(redis=valkey.url, conduits=[{"window": {"samples": 8}}])
    await press.start()
    first = await outside(press.locator, queue_samples=20)
    subscription = first.subscribe(URI)
    publisher = await (await attach(press)).publisher(URI, congestion=pb.CONGESTION_SPILL)
    await eventually(publisher.matched)
    await publisher.publish(numbered(100))
    await eventually(lambda: subscription.unread == 20)
    first.close_session("leaving", peer_id=next(iter(first.peers)))
    subscription.close()
    second = (await outside(press.locator)).subscribe("/plant/**")
    found = []
    async for delivery in second:
        found += delivery.payloads
        if found[-1] == numbered(1, 99)[0]:
            break
    assert found[-80:] == numbered(80, 20)


async def test_a_guarded_subscriber_takes_samples_only_while_its_responses_fit(press, attach, outside):
    attachment, edge = await attach(press), await outside(press.locator, queue_samples=1)
    responses = edge.subscribe("/responses")
    responder = await attachment.publisher("/responses", congestion=pb.CONGESTION_DROP)
    await eventually(responder.matched)
    requests = await attachment.subscribe("/requests", guard=[(responder, 4)])
    await responder.publish(numbered(1))
    await responder.drained()
    accepted = (await responder.publish(numbered(1000))).accepted
    await (await attachment.publisher("/requests", conduit=1)).publish([b"request"])
    reading = asyncio.ensure_future(collect(requests, 1))
    assert not (await asyncio.wait([reading], timeout=0.1))[0]
    await collect(responses, 1 + accepted)
    assert await reading == [b"request"]


async def test_sample_published_to_a_binding_id_arrives_under_the_resource_uri(press, attach, outside):
    attachment, edge = await attach(press), await outside(press.locator)
    subscription = edge.subscribe("/plant/**")
    binding = await attachment.binding((await attachment.resource(URI)).rid)
    publisher = await attachment.publisher(binding.rid)
    await eventually(publisher.matched)
    await publisher.publish([b"17"])
    delivery = await anext(subscription)
    assert (delivery.uri, delivery.payloads) == (URI, [b"17"])
    with pytest.raises(NotFoundError, match="ID 9999 is not defined"):
        await attachment.binding(9999)


async def test_drained_outlasts_the_deadline_of_a_call(press, attach, outside, monkeypatch):
    subscription = (await outside(press.locator, queue_samples=1)).subscribe(URI)
    publisher = await (await attach(press)).publisher(URI)
    await eventually(publisher.matched)
    await publisher.publish(numbered(5))
    deadlines = [0.01, 0.01]
    monkeypatch.setattr(CallGuard, "deadline_seconds", lambda *_: deadlines.pop() if deadlines else 30)
    draining = asyncio.ensure_future(publisher.drained())
    await eventually(lambda: not deadlines)
    subscription.close()
    await draining


async def test_a_drain_whose_attachment_ends_says_so(press, outside):
    (await outside(press.locator, queue_samples=1)).subscribe(URI)
    async with press.client() as client, client.attach() as attachment:
        publisher = await attachment.publisher(URI)
        await eventually(publisher.matched)
        await publisher.publish(numbered(5))
        request = pb.DrainPublisherRequest(client=publisher.client, publisher=publisher.number)
        draining = publisher._stub.DrainPublisher(request)
        await publisher.matched()
        publisher._on_stream_lost(publisher.client, failed("cut"))
        with pytest.raises(AioRpcError) as raised:
            await draining
    assert from_rpc_error(raised.value).reason == "NOT_ATTACHED"
