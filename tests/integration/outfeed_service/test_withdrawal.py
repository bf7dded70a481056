"""A withdrawn article does not reach a peer that returns."""

import asyncio
import json
import os

import pytest

from forebay.client import ArticleState, OutfeedClient
from forebay.client.sync import SyncOutfeedClient
from integration.outfeed_service.waiting import has_spilled, ids, wait_for_dead_letters
from support.common.commands import run_command
from support.common.eventually import eventually
from support.outfeed.corpus import synthetic
from support.outfeed.packed_backlog import COUNT, pack_backlog

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("event", ["nothing", "crash", "loss of Redis"])
async def test_article_in_a_packed_backlog_is_not_offered(outfeed, peer, redis, event):
    await pack_backlog(outfeed, peer, redis)
    names = list(ids(synthetic(COUNT, 100)))
    async with OutfeedClient.connect(outfeed.address) as client:
        results = await client.withdraw(*(name.decode() for name in names[::2]))
    assert [each.state for each in results] == [ArticleState.ARTICLE_STATE_WAITING] * (COUNT // 2)
    assert await outfeed.samples("forebay_outfeed_dropped_total", "reason", "away") == {"withdrawn": COUNT // 2}
    if event != "nothing":
        await outfeed.kill()
        if event == "loss of Redis":
            await redis.command("FLUSHALL")
        await outfeed.start()
    await peer.start()
    assert (await outfeed.drained("away")).accepted == COUNT // 2
    assert set(peer.offered) | peer.articles.keys() == set(names[1::2])
    await outfeed.emptied()


async def test_dead_letter_is_withdrawn_by_the_blocking_client(outfeed, peer):
    def withdraw(message_id):
        with SyncOutfeedClient(outfeed.address) as client:
            client.withdraw(message_id)
            return [letter.message_id for letter in client.dead_letters("west")]

    peer.check_reply = b"431"
    outfeed.peer("west", peer.port, deferral={"maxTries": 1})
    await outfeed.start()
    await outfeed.offer(synthetic(3, 500))
    first, *others = [letter.message_id for letter in await wait_for_dead_letters(outfeed, "west", 3)]
    assert await asyncio.to_thread(withdraw, first) == others


async def test_command_reads_a_list_and_names_the_state_of_each_article(outfeed, peer):
    await peer.stop()
    outfeed.peer("away", peer.port)
    await outfeed.start()
    await outfeed.offer(synthetic(2, 100))
    await eventually(lambda: has_spilled(outfeed, "away", 2))
    first, second = (name.decode() for name in ids(synthetic(2, 100)))
    words = ["forebay", "outfeed", "withdraw", "--address", outfeed.address]
    table = await run_command([*words, first], dict(os.environ))
    assert table.out.splitlines()[1].split() == [first, "waiting", "1"]
    listed = await run_command([*words, "-o", "json"], dict(os.environ), f"{first}\n{second}\n<no@x>\n".encode())
    assert [each["state"] for each in json.loads(listed.out)] == ["finished", "waiting", "unknown"]
