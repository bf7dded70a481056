"""Withdrawing articles by message ID, with real storage."""

from unittest.mock import patch

import pytest

from forebay.common.errors import InvalidArgumentError, ResourceExhaustedError
from forebay.msgstore import DiskFullError
from forebay.outfeed import withdrawal
from forebay.outfeed.article_ref import message_key
from forebay.outfeed.log import article_index
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb
from support.outfeed.article_storage import content, message_id
from support.outfeed.component_harness import open_component_harness

WAITING, FINISHED, UNKNOWN = pb.ARTICLE_STATE_WAITING, pb.ARTICLE_STATE_FINISHED, pb.ARTICLE_STATE_UNKNOWN


@pytest.fixture
async def outfeed(tmp_path):
    async with open_component_harness(tmp_path) as harness:
        await harness.add("east", "west")
        yield harness


async def withdraw(outfeed, *names):
    results = await withdrawal.withdraw(outfeed.components, [message_id(name).decode() for name in names])
    await withdrawal.record(outfeed.components)
    return [(each.state, each.peers) for each in results]


async def test_answer_tells_waiting_finished_and_unknown_articles_apart(outfeed):
    await outfeed.offer("a", "b")
    assert await withdraw(outfeed, "a", "c", "a") == [(WAITING, 2), (UNKNOWN, 0), (WAITING, 2)]
    assert await withdraw(outfeed, "a") == [(FINISHED, 0)]
    assert [peer.feed.counters.dropped for peer in outfeed.peers] == [{"withdrawn": 1}] * 2
    assert outfeed.storage.store.stats.messages == 1


async def test_every_copy_is_withdrawn_also_from_a_detached_peer(outfeed):
    for name in "east", "west", "west":
        await outfeed.masterfeed.offer([content("a")], wire=False, recipients={0: [name]})
    await outfeed.add("east")
    assert await withdraw(outfeed, "a") == [(WAITING, 2)]
    assert [outfeed.peers.count(each) for each in outfeed.peers.stored()] == [0, 0]


async def test_article_of_an_earlier_process_is_found(tmp_path):
    async with open_component_harness(tmp_path) as outfeed:
        await outfeed.add("east")
        await outfeed.offer("a", "b")
        await withdraw(outfeed, "a")
    async with open_component_harness(tmp_path) as outfeed:
        await outfeed.add("east")
        assert await withdraw(outfeed, "a", "b") == [(FINISHED, 0), (WAITING, 1)]


@pytest.mark.slow
async def test_lookup_reads_only_the_record_of_its_article(outfeed):
    await outfeed.offer(*map(str, range(600)))
    for _ in range(2):
        await outfeed.storage.finder.maintain(600)
    files = outfeed.storage.feedlog._files
    with patch.object(files, "tokens", wraps=files.tokens) as read:
        assert await withdraw(outfeed, "500", "absent") == [(WAITING, 2), (UNKNOWN, 0)]
    assert [len(slots) for call in read.call_args_list for _, slots in call.args[0]] == [1]


@pytest.mark.slow
async def test_neighboring_articles_share_a_read_in_any_order(outfeed, monkeypatch):
    monkeypatch.setattr(withdrawal, "BATCH", 4)
    await outfeed.offer(*map(str, range(600)))
    await outfeed.storage.finder.catch_up(outfeed.storage.feedlog.head)
    files = outfeed.storage.feedlog._files
    with patch.object(files, "_tokens", wraps=files._tokens) as read:
        assert await withdraw(outfeed, "590", "10", "300", "592", "12", "302") == [(WAITING, 2)] * 6
    assert read.call_count == 3
    assert outfeed.storage.store.stats.messages == 594


async def test_article_with_a_similar_key_is_not_withdrawn(outfeed, monkeypatch):
    monkeypatch.setattr(article_index, "_place", lambda _: (0, 0))
    await outfeed.offer("a", "b")
    await withdraw(outfeed, "a")
    assert await withdraw(outfeed, "b") == [(WAITING, 2)]


async def test_index_forgets_only_finished_articles(outfeed, monkeypatch):
    monkeypatch.setattr(article_index, "SLACK", 0)
    finder = outfeed.storage.finder
    await outfeed.offer(*"abcd")
    await withdraw(outfeed, *"abc")
    await finder.maintain(1)
    assert len(finder.index) == 1
    assert finder.index.candidates(message_key(message_id("d")))


async def test_withdrawal_that_cannot_be_recorded_is_an_error_until_it_is_repeated(outfeed):
    await outfeed.offer("a")
    with (
        patch.object(outfeed.storage.feedlog, "_write_changes", side_effect=DiskFullError("full")),
        pytest.raises(ResourceExhaustedError, match="free disk space"),
    ):
        await withdraw(outfeed, "a")
    assert await withdraw(outfeed, "a") == [(FINISHED, 0)]
    assert outfeed.storage.store.stats.messages == 0


@pytest.mark.parametrize(("message_ids", "problem"), [(["a@b"], "'a@b' is not"), (["<a@b>"] * 1001, "limit of 1000")])
def test_invalid_request_is_refused(message_ids, problem):
    withdrawal.check_message_ids(["<a@b>"] * 1000)
    with pytest.raises(InvalidArgumentError, match=problem):
        withdrawal.check_message_ids(message_ids)
