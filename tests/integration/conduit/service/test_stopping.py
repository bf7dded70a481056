"""A node that stops finishes its running queries, and hands over the samples that it holds for its subscribers."""

import asyncio

import pytest

from forebay.conduit import servicer
from forebay.conduit.streams.publisher import Publisher
from forebay.conduit.streams.subscribe_stream import SubscribeStream
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from integration.conduit.service.waiting import numbered, wait_for_peers
from support.common.direct import insecure_channel
from support.conduit.calls import attached
from support.conduit.queries import run_query

URI = "/plant/press/force"
PATIENCE = 120
"""Seconds that outlast a busy machine."""


@pytest.fixture
async def press(make_node):
    press = make_node("press")
    press.drain_seconds = PATIENCE
    await press.start()
    return press


async def begin_stop(node, monkeypatch):
    """Return the task that stops a node, once its service has begun to end its calls."""
    quiesce, told = node.service.quiesce, asyncio.Event()
    monkeypatch.setattr(node.service, "quiesce", lambda: quiesce() or told.set())
    stopping = asyncio.create_task(node.stop())
    await told.wait()
    return stopping


@pytest.mark.quick("responder")
@pytest.mark.parametrize("stopped", ["responder", "caller"])
async def test_running_query_is_answered_before_a_node_stops(press, make_node, attach, monkeypatch, stopped):
    monkeypatch.setattr("forebay.common.ending.hand_over.__defaults__", (PATIENCE,))
    oven = make_node("oven", peers=[press.locator])
    oven.drain_seconds = PATIENCE
    await oven.start()
    await wait_for_peers(press, 1)
    asked, released = asyncio.Event(), asyncio.Event()

    async def answer(query):
        asked.set()
        await released.wait()
        return [(query.uri, b"flour")]

    await (await attach(press)).answer("/recipe", answer)
    asking = asyncio.create_task(run_query(oven, "/recipe", PATIENCE))
    await asked.wait()
    peer_id = press.service.node.peer_id
    stopping = await begin_stop(press if stopped == "responder" else oven, monkeypatch)
    if stopped == "responder":
        assert await run_query(oven, "/recipe", PATIENCE) == ([], [peer_id])
    released.set()
    assert await asking == ([("/recipe", b"flour")], [])
    await stopping


@pytest.mark.slow
async def test_subscriber_that_is_behind_gets_all_samples_before_its_connection_closes(press, attach, monkeypatch):
    run, flush, is_behind = SubscribeStream.run, press.service.flush_streams, asyncio.Event()

    async def stall(stream):
        async for response in run(stream):
            yield response
            await is_behind.wait()

    async def flush_and_resume(deadline):
        await flush(deadline)
        is_behind.set()

    monkeypatch.setattr(SubscribeStream, "run", stall)
    monkeypatch.setattr(press.service, "flush_streams", flush_and_resume)
    monkeypatch.setattr(servicer, "FLUSH_SHARE", 0)
    async with insecure_channel(press.address) as channel, attached(channel) as client:
        request = pb.DeclareSubscriberRequest(client=client.client, uri=URI, slow=pb.SLOW_HOLD, queued_samples=2)
        number = (await client.stub.DeclareSubscriber(request)).declaration
        call = client.stub.Subscribe(pb.SubscribeRequest(client=client.client, subscriber=number))
        await call.read()
        publisher = await (await attach(press)).publisher(URI)
        assert (await publisher.publish(numbered(10))).accepted == 10
        stopping, samples = asyncio.create_task(press.stop()), []
        while not (response := await call.read()).last:
            samples += [sample for delivery in response.deliveries for sample in delivery.samples]
        call.cancel()
    await stopping
    assert samples == numbered(10)


@pytest.mark.slow
async def test_sample_that_arrives_after_the_streams_have_ended_is_not_taken(press, attach):
    attachment, node = await attach(press), press.service.node
    await attachment.subscribe(URI)
    await (await attachment.publisher(URI)).deliver([b"in time"])
    [publisher] = [
        each for client in node.attachments for each in client.declared.values() if isinstance(each, Publisher)
    ]
    press.service.quiesce()
    assert node.runtime.write(publisher.handle.number, [b"late"]).unmatched == 1
