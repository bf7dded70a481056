"""A stopping node keeps a subscriber's connection open while its last samples are in transit."""

import asyncio
from contextlib import suppress

import pytest
from grpc.aio import AioRpcError

from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.runtime.host import DrainSettings
from integration.conduit.service.waiting import numbered
from support.common.direct import insecure_channel
from support.common.link_model import Link
from support.common.lossy_proxy import TcpProxy
from support.conduit.calls import attached

pytestmark = pytest.mark.slow

URI = "/plant/press/force"
SAMPLES = [each.ljust(10_000) for each in numbered(1600)]
"""More than gRPC sends to a client that does not read."""


@pytest.mark.parametrize(
    ("lag", "cancels"),
    [(0, True), (1, True), pytest.param(1, False, marks=pytest.mark.long("the grace period, in real time"))],
)
async def test_stub_behind_a_slow_link_gets_its_whole_queue(make_node, attach, stack, lag, cancels):
    node = make_node()
    node.drain_seconds = DrainSettings.calls
    await node.start()
    host, port = node.address.rsplit(":", 1)
    proxy = TcpProxy((host, int(port)), forward=Link(), backward=Link(bandwidth=100e6))
    await stack.enter_async_context(proxy)
    channel = await stack.enter_async_context(insecure_channel(proxy.address))
    client = await stack.enter_async_context(attached(channel))
    declared = await client.stub.DeclareSubscriber(pb.DeclareSubscriberRequest(client=client.client, uri=URI))
    call = client.stub.Subscribe(pb.SubscribeRequest(client=client.client, subscriber=declared.declaration))
    await call.read()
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
