"""The merge window of a Publish stream. The publisher is a fake."""

import asyncio
from types import SimpleNamespace

from forebay.conduit.streams.outcomes import BatchOutcome
from forebay.conduit.streams.publish_stream import MERGE_WINDOW, PublishStream
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from support.common.fake_clock import settle


async def test_client_has_no_window_while_a_batch_waits():
    arrived, room, responses = asyncio.Event(), asyncio.Event(), []

    async def publish(samples):
        if samples:
            await room.wait()
        return BatchOutcome(len(samples))

    async def requests():
        await arrived.wait()
        yield pb.PublishRequest(samples=[b"1"])

    async def collect():
        stream = PublishStream(SimpleNamespace(publish=publish, handle=SimpleNamespace(lost=0), allows_merging=True))
        async for response in stream.run(pb.PublishRequest(wants_merge_window=True), requests()):
            responses.append((len(response.results), response.merge_window))  # noqa: PERF401

    collecting = asyncio.ensure_future(collect())
    for event in (arrived, room):
        await settle()
        event.set()
    await collecting
    assert responses == [(1, MERGE_WINDOW), (0, 0), (1, MERGE_WINDOW)]
