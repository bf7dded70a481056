"""Invalid articles over gRPC and NNTP are rejected with a reason, without affecting valid ones."""

import asyncio

import pytest

from forebay.pb.outfeed.v1 import outfeed_pb2 as pb
from integration.outfeed_service.waiting import ids
from support.common.eventually import eventually
from support.outfeed.articles import stuff
from support.outfeed.corpus import synthetic
from support.outfeed.nntp import NntpSender

pytestmark = pytest.mark.slow

GOOD = next(synthetic(1, 500))
LIMIT = 20_000
LONG_ID = b"<" + b"x" * 240 + b"@example.com>"

BAD = {
    "no message-id": (GOOD.content.replace(b"Message-ID:", b"X-Id:"), "Message-ID"),
    "long message-id": (GOOD.content.replace(GOOD.message_id, LONG_ID), "Message-ID"),
    "NUL in the header": (GOOD.content.replace(b"Subject: ", b"Subject: \0"), "NUL"),
    "NUL in the body": (GOOD.content + b"\0\r\n", "NUL"),
    "bare LF": (GOOD.content + b"a\n.\nb\r\n", "bare LF"),
    "header without a colon": (GOOD.content.replace(b"Subject: ", b"Subject "), "without a colon"),
    "too large": (next(synthetic(1, LIMIT + 1)).content, f"limit of {LIMIT}"),
    "no body": (GOOD.content.partition(b"\r\n\r\n")[0] + b"\r\n", "no body"),
}


@pytest.fixture
async def limited_outfeed(make_outfeed, redis, peer):
    """A running outfeed that takes articles of up to 20 KB, with one peer."""
    outfeed = make_outfeed(redis, outfeed={"articles": {"maxSize": LIMIT, "maxHeaderSize": 5000}})
    outfeed.peer("east", peer.port)
    await outfeed.start()
    return outfeed


async def assert_received_only(outfeed, peer, articles):
    await outfeed.drained("east")
    assert set(peer.articles) == set(ids(articles))


async def test_grpc_offer_rejects_invalid_articles_with_a_reason_and_accepts_the_rest(limited_outfeed, peer):
    good = list(synthetic(2, 600))
    contents = [good[0].content, *(content for content, _ in BAD.values()), good[1].content]

    async def requests():
        yield pb.OfferRequest(first=10, articles=[pb.Article(content=content) for content in contents])

    (response,) = [response async for response in limited_outfeed.stub.Offer(requests())]
    first, *rejections, last = response.verdicts
    assert (first.first, first.outcome) == (10, pb.OUTCOME_ACCEPTED)
    assert (last.first, last.outcome) == (10 + len(BAD) + 1, pb.OUTCOME_ACCEPTED)
    assert [(verdict.outcome, verdict.count) for verdict in rejections] == [(pb.OUTCOME_REJECTED, 1)] * len(BAD)
    for verdict, (name, (_, reason)) in zip(rejections, BAD.items(), strict=True):
        assert reason in verdict.reason, name
    await assert_received_only(limited_outfeed, peer, good)


async def test_nntp_rejects_invalid_articles_with_a_reason_and_keeps_the_connection(limited_outfeed, peer):
    good = next(synthetic(1, 600))
    async with NntpSender(limited_outfeed.nntp_port) as sender:
        for number, (name, (content, reason)) in enumerate(BAD.items()):
            message_id = b"<%d@bad.example>" % number
            content = content.replace(GOOD.message_id, message_id)
            reply = await sender.command(b"TAKETHIS " + message_id + b"\r\n" + stuff(content)[:-2])
            assert reply.startswith(b"439 " + message_id), name
            assert reason in reply.decode(), name
        assert await sender.take_this([good]) == [b"239 " + good.message_id]
    await assert_received_only(limited_outfeed, peer, [good])


@pytest.mark.parametrize("ending", ["close", "reset"])
async def test_truncated_article_is_not_stored_and_other_connections_still_work(limited_outfeed, peer, ending):
    good = next(synthetic(1, 600))
    async with NntpSender(limited_outfeed.nntp_port) as other:
        _, writer = await asyncio.open_connection("127.0.0.1", limited_outfeed.nntp_port)
        writer.write(b"TAKETHIS " + GOOD.message_id + b"\r\n" + GOOD.wire[:-10])
        await writer.drain()
        if ending == "close":
            writer.close()
            await writer.wait_closed()
        else:
            writer.transport.abort()
        await eventually(
            lambda: any(entry["within_article"] for entry in limited_outfeed.logged("feeder disconnected"))
        )
        assert await limited_outfeed.metric("forebay_outfeed_store_messages") == 0
        assert await other.take_this([good]) == [b"239 " + good.message_id]
    # It was not kept, so it can be offered again.
    assert (await limited_outfeed.offer([GOOD])).confirmed == [GOOD.message_id]
    await assert_received_only(limited_outfeed, peer, [good, GOOD])


async def test_canceled_offer_delivers_only_intact_articles(limited_outfeed, peer):
    articles = list(synthetic(1000, 600))
    offering = asyncio.create_task(limited_outfeed.offer(articles, batch=50))
    await eventually(lambda: len(peer.articles) > 50, every=0.001)
    offering.cancel()
    await asyncio.gather(offering, return_exceptions=True)

    async def all_arrived():
        # Batches that were being written at the cancellation are still fed after it.
        return (await limited_outfeed.drained("east")).accepted == len(peer.articles)

    await eventually(all_arrived)
    assert all(
        peer.articles[article.message_id] == article.wire for article in articles if article.message_id in peer.articles
    )
    await limited_outfeed.emptied()
