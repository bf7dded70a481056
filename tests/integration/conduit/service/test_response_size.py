"""A sample that a gRPC client cannot receive stays queued."""

import grpc
import pytest

from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.pb.conduit.v1.conduit_pb2_grpc import ConduitServiceStub
from support.common.direct import insecure_channel
from support.conduit.calls import Reading, attached

pytestmark = pytest.mark.slow

LIMIT = 4 << 20


async def test_sample_above_max_response_bytes_stays_queued_until_the_limit_is_raised(make_node, stack):
    node = make_node()
    await node.start()
    plain = await stack.enter_async_context(insecure_channel(node.address))
    client = await stack.enter_async_context(attached(plain))
    declared = await client.stub.DeclareSubscriber(pb.DeclareSubscriberRequest(client=client.client, uri="/large"))
    samples = [bytes(size) for size in (500_000, LIMIT - 1000, LIMIT)]
    await client.publish("/large", samples)
    request = pb.SubscribeRequest(client=client.client, subscriber=declared.declaration)
    reading = Reading(client.stub.Subscribe(request))
    assert await reading.take(2) == samples[:2]
    with pytest.raises(grpc.aio.AioRpcError, match="max_response_bytes"):
        await reading.take(1)
    request.max_response_bytes = 2 * LIMIT
    async with insecure_channel(node.address, [("grpc.max_receive_message_length", 2 * LIMIT)]) as raised:
        assert await Reading(ConduitServiceStub(raised).Subscribe(request)).take(1) == samples[2:]
