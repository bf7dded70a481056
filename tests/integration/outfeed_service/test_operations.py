"""Inspecting and administering a running outfeed."""

import json

import aiohttp
import pytest
from grpc.aio import AioRpcError

from forebay.client import OutfeedClient
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb
from integration.cli.command import forebay
from integration.outfeed_service.waiting import wait_for_dead_letters
from support.common.eventually import eventually
from support.outfeed.corpus import synthetic

pytestmark = pytest.mark.slow


async def page(outfeed, query=""):
    async with aiohttp.ClientSession() as session, session.get(outfeed.page_url(f"status{query}")) as response:
        return response.status, response.headers, await response.text()


async def dead_letters(outfeed, **filters):
    return list((await outfeed.stub.ListDeadLetters(pb.ListDeadLettersRequest(peer="west", **filters))).dead_letters)


async def test_refusals_of_a_real_connection_are_counted_by_text(outfeed, peer):
    peer.check_reply = b"438"
    outfeed.peer("west", peer.port)
    await outfeed.start()
    await outfeed.offer(synthetic(20, 500))
    assert (await outfeed.drained("west")).refused == 20
    (found,) = (await outfeed.stub.ListRefusals(pb.ListRefusalsRequest(peers=["west"]))).peers
    assert sum(each.articles for each in found.refusals) == 20
    assert {(each.outcome, each.text[:3]) for each in found.refusals} == {(pb.REFUSED_UNWANTED, "438")}
    with pytest.raises(AioRpcError, match="NOT_FOUND"):
        await outfeed.stub.ListRefusals(pb.ListRefusalsRequest(peers=["north"]))


async def test_status_page_serves_peer_stats_as_json_and_html(outfeed, peer):
    outfeed.peer("west", peer.port)
    outfeed.peer("gone", 1)
    await outfeed.start()
    await outfeed.offer(synthetic(20, 500))
    counters = await outfeed.drained("west")
    status, headers, text = await page(outfeed, "?format=json&peer=west")
    assert (status, headers["Content-Type"]) == (200, "application/json; charset=utf-8")
    (shown,) = json.loads(text)["peers"]
    assert (shown["offered"], shown["accepted_bytes"]) == (20, counters.accepted_bytes)
    assert shown["offered_bytes"] == shown["accepted_bytes"]
    status, headers, text = await page(outfeed)
    assert (status, headers["Content-Type"]) == (200, "text/html; charset=utf-8")
    assert "gone" in text
    assert "<script" not in text
    assert (await page(outfeed, "?peer=north"))[0] == 404
    assert (await page(outfeed, "?format=xml"))[0] == 400


async def test_oldest_queued_age_grows_while_a_peer_is_down(outfeed):
    outfeed.peer("gone", 1)
    await outfeed.start()
    await outfeed.offer(synthetic(5, 500))

    async def age():
        status = (await outfeed.peers())["gone"]
        places = {each.place for each in status.waiting_ages}
        return status.oldest_queued_age.ToMilliseconds() if places == {pb.WAITING_PLACE_BACKLOG} else 0

    first = await eventually(age)
    assert await eventually(lambda: exceeds(age, first))


async def exceeds(get_value, threshold):
    return await get_value() > threshold


async def test_explain_looks_up_a_queued_article_by_message_id(outfeed, peer):
    outfeed.peer("gone", 1)
    outfeed.peer("paused", 1, pause=True)
    outfeed.peer("small", 1, maxSize=10)
    await outfeed.start()
    (article,) = synthetic(1, 500)
    await outfeed.offer([article])
    message_id = article.message_id.decode()
    response = await outfeed.stub.Explain(pb.ExplainRequest(message_id=message_id))
    assert (response.message_id, response.outcome) == (message_id, pb.OUTCOME_DUPLICATE)
    rules = {each.peer: (each.wanted, each.rule) for each in response.peers}
    assert rules == {"gone": (True, ""), "paused": (True, "pause"), "small": (False, "maxSize")}
    with pytest.raises(AioRpcError, match="pass the article's headers instead"):
        await outfeed.stub.Explain(pb.ExplainRequest(message_id="<unknown@example.org>"))


async def test_dead_letters_can_be_filtered_and_replayed_by_reason(outfeed, peer):
    peer.check_reply = b"501"
    outfeed.peer("west", peer.port, deadLetter={"maxTries": 1})
    await outfeed.start()
    articles = list(synthetic(5, 500))
    await outfeed.offer(articles)
    await wait_for_dead_letters(outfeed, "west", 5)
    assert not await dead_letters(outfeed, reason="quota")
    (letter,) = await dead_letters(outfeed, reason="501", message_ids=[articles[2].message_id.decode()])
    assert letter.message_id == articles[2].message_id.decode()
    peer.check_reply = b""
    replay = outfeed.stub.ReplayDeadLetters
    assert (await replay(pb.ReplayDeadLettersRequest(peer="west", reason="quota"))).entries == 0
    assert (await replay(pb.ReplayDeadLettersRequest(peer="west", reason="501"))).entries == 5
    assert (await outfeed.drained("west")).accepted == 5
    await outfeed.emptied()


async def test_purged_dead_letters_free_their_bodies_and_stay_purged_after_a_crash(outfeed, peer):
    peer.check_reply = b"431"
    outfeed.peer("west", peer.port, deferral={"maxTries": 1})
    await outfeed.start()
    await outfeed.offer(synthetic(5, 500))
    letters = await wait_for_dead_letters(outfeed, "west", 5)
    async with OutfeedClient.connect(outfeed.address) as client:
        unconfirmed = await forebay("outfeed", "purge-dead-letters", "west", "--address", outfeed.address)
        assert "To delete 5 dead letters of west, add --yes." in unconfirmed.err
        assert await client.purge_dead_letters("west", reason="another") == 0
        assert await client.purge_dead_letters("west", letters[0].message_id) == 1
        assert await dead_letters(outfeed) == letters[1:]
        assert await client.purge_dead_letters("west") == 4
    await outfeed.kill()
    await outfeed.start()
    assert (await outfeed.counters("west")).offered == 0
    await outfeed.emptied()


async def test_peer_gets_articles_with_the_path_identity_of_the_outfeed(outfeed, peer):
    outfeed.spec["pathIdentity"] = "hub.example"
    outfeed.peer("west", peer.port)
    await outfeed.start()
    (article,) = synthetic(1, 500)
    await outfeed.offer([article])
    await outfeed.drained("west")
    assert peer.articles[article.message_id] == article.content.replace(b"Path: ", b"Path: hub.example!") + b".\r\n"
