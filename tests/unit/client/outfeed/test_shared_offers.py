"""The lifetime of the streams that offers share. The service is a fake."""

import asyncio
import weakref

from forebay.client.outfeed.shared_offers import SharedOffers
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb
from support.common.fake_clock import settle


async def test_streams_that_have_ended_do_not_accumulate():
    async def judge(articles):
        streams.append(weakref.ref(asyncio.current_task()))
        async for _ in articles:
            yield pb.Verdict(count=1)

    streams, offers = [], SharedOffers(judge)
    for _ in range(3):
        await offers.offer([b"article"])
        await settle()

    assert [stream() for stream in streams[:-1]] == [None, None]
