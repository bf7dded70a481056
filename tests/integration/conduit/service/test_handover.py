"""A stopping node keeps a subscriber's connection open while its last samples are in transit."""

import asyncio
from contextlib import suppress

import pytest
from grpc.aio import AioRpcError
from structlog.testing import capture_logs

from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.runtime.host import DrainSettings
from integration.conduit.service.waiting import numbered, wait_for_peers
from support.common.direct import insecure_channel
from support.common.link_model import Link
from support.common.lossy_proxy import HOST, TcpProxy
from support.conduit.calls import attached

pytestmark = pytest.mark.slow

URI = "/plant/press/force"
SAMPLES = [each.ljust(10_000) for each in numbered(1600)]
"""More than gRPC sends to a client that does not read."""


async def subscribe(stack, node, link, metadata=()):
    """Return the open Subscribe call of a stub that receives through `link`."""
    proxy = await stack.enter_async_context(TcpProxy((HOST, node.grpc_port), forward=Link(), backward=link))
    channel = await stack.enter_async_context(insecure_channel(proxy.address))
    client = await stack.enter_async_context(attached(channel))
    declared = await client.stub.DeclareSubscriber(pb.DeclareSubscriberRequest(client=client.client, uri=URI))
    request = pb.SubscribeRequest(client=client.client, subscriber=declared.declaration)
    call = client.stub.Subscribe(request, metadata=metadata)
    await call.read()
    return call


async def read_rest(call):
    responses = []
    with suppress(AioRpcError):
        while True:
            responses.append(await call.read())
    return responses


@pytest.mark.parametrize(
    ("lag", "cancels"),
    [(0, True), (1, True), pytest.param(1, False, marks=pytest.mark.long("the grace period, in real time"))],
)
async def test_stub_behind_a_slow_link_gets_its_whole_queue(make_node, attach, stack, lag, cancels):
    node = make_node()
    node.drain_seconds = DrainSettings.calls
    await node.start()
    call = await subscribe(stack, node, Link(bandwidth=100e6))
    publisher = await (await attach(node)).publisher(URI)
    await publisher.deliver(SAMPLES)

    stopping = asyncio.create_task(node.stop())
    await asyncio.sleep(lag)
    handled = []
    with suppress(AioRpcError):
        while True:
            response = await call.read()
            handled += [sample for delivery in response.deliveries for sample in delivery.samples]
            if cancels and response.last:
                call.cancel()
                break
    await stopping
    assert len(handled) == len(SAMPLES)


async def test_stub_that_turns_heartbeats_off_gets_no_empty_response(make_node, attach, stack):
    node = make_node()
    node.drain_seconds = 4
    await node.start()
    call = await subscribe(stack, node, Link(), [("forebay-heartbeats", "off")])
    publisher = await (await attach(node)).publisher(URI)
    await publisher.deliver(SAMPLES)

    stopping = asyncio.create_task(node.stop())
    await asyncio.sleep(0.5)
    responses = await read_rest(call)
    await stopping
    assert all(response.deliveries for response in responses)


async def test_running_query_does_not_make_a_stub_count_as_behind(make_node, attach, stack):
    node = make_node()
    node.drain_seconds = DrainSettings.calls
    await node.start()
    peer = make_node("oven", peers=[node.locator])
    await peer.start()
    await wait_for_peers(node, 1)
    call = await subscribe(stack, node, Link())
    attachment, asked = await attach(peer), asyncio.Event()
    publisher = await attachment.publisher(URI)
    await publisher.deliver([b"before the stop"])

    async def answer(_):
        asked.set()
        await asyncio.sleep(1)
        await publisher.deliver([b"during the stop"])
        return []

    async def ask():
        async with node.client() as client:
            return [response async for response in client.query("/recipe", deadline=60)]

    await attachment.answer("/recipe", answer)
    asking = asyncio.create_task(ask())
    await asked.wait()
    responses, _ = await asyncio.gather(read_rest(call), node.stop())
    await asyncio.gather(asking, return_exceptions=True)
    assert not any(response.last for response in responses)


async def test_node_warns_if_written_samples_are_still_in_transit_at_the_end(make_node, attach, stack):
    node, link = make_node(), Link()
    await node.start()
    await subscribe(stack, node, link)
    publisher = await (await attach(node)).publisher(URI)
    link.down = True
    await publisher.deliver([b"in transit"])
    with capture_logs() as logs:
        await node.stop()
    assert any("miss their last responses" in each["event"] for each in logs)
