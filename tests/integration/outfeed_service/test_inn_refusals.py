"""Articles that innd does not accept are counted by reply text and do not block the others."""

import pytest

from forebay.pb.outfeed.v1 import outfeed_pb2 as pb
from integration.outfeed_service.waiting import has_deferred, ids
from support.common.eventually import eventually
from support.outfeed.articles import Article
from support.outfeed.corpus import synthetic

pytestmark = pytest.mark.slow


async def refusals(outfeed, peer):
    """Return the article counts by reply text."""
    (found,) = (await outfeed.stub.ListRefusals(pb.ListRefusalsRequest(peers=[peer]))).peers
    return {refusal.text: refusal.articles for refusal in found.refusals}


def changed(article, old, new):
    assert old in article.content
    return Article(article.message_id, article.content.replace(old, new))


@pytest.fixture
def unwanted():
    """Articles that innd rejects, keyed by its reason."""
    source = synthetic(12, 500, start=1000)
    groups = b"Newsgroups: test.feed"
    date = b"Date: Wed, 1 Jan 2025 00:00:00 +0000"
    return {
        'Unwanted newsgroup "..."': [changed(next(source), groups, b"Newsgroups: no.such.group") for _ in range(5)],
        "Article injected or posted in the future": [
            changed(next(source), date, b"Date: Fri, 1 Jan 2100 00:00:00 +0000") for _ in range(4)
        ],
        'Bad "Date" header field': [changed(next(source), date, b"Date: some day") for _ in range(2)],
        "Article of # bytes exceeds local limit of # bytes": list(synthetic(1, 1_100_000)),
    }


@pytest.fixture
def outfeed(make_outfeed, redis):
    """An outfeed with a higher size limit than innd's."""
    return make_outfeed(redis, outfeed={"articles": {"maxSize": "2MB"}})


@pytest.fixture
def good():
    return list(synthetic(40, 500))


def mixed(good, unwanted):
    bad = [article for articles in unwanted.values() for article in articles]
    both = good.copy()
    for index, article in enumerate(bad):
        both.insert(3 * index, article)
    return both


async def test_ihave_rejections_are_counted_by_innd_reply_text(outfeed, inn, good, unwanted):
    outfeed.peer("inn", inn.port, streaming=False)
    await outfeed.start()
    offered = await outfeed.offer(mixed(good, unwanted))
    assert not offered.reasons
    counters = await outfeed.drained("inn")
    assert (counters.accepted, counters.rejected) == (len(good), 12)
    found = await refusals(outfeed, "inn")
    for words, articles in unwanted.items():
        (text,) = [text for text in found if text.startswith(f"437 {words}")]
        assert found.pop(text) == len(articles)
    assert not found
    assert await inn.has(ids(good)) == set(ids(good))


async def test_takethis_rejections_by_innd_are_counted_without_a_reason(outfeed, inn, good, unwanted):
    outfeed.peer("inn", inn.port, noCheck={"enabled": False})
    await outfeed.start()
    await outfeed.offer(mixed(good, unwanted))
    assert (await outfeed.drained("inn")).accepted == len(good)
    assert await refusals(outfeed, "inn") == {"439": 12}
    logged = [line.detail for line in await inn.log() if line.sign == "-"]
    assert len(logged) == 12, "the reasons are in its log"


async def test_innd_duplicates_and_deferrals_are_counted_separately(outfeed, inn, good):
    outfeed.peer("first", inn.port, noCheck={"enabled": False})
    outfeed.peer("second", inn.port, noCheck={"enabled": False}, pause=True)
    await outfeed.start()
    await outfeed.offer(good)
    assert (await outfeed.drained("first")).accepted == len(good)
    outfeed.peer("second", inn.port, noCheck={"enabled": False})
    await outfeed.apply()
    assert (await outfeed.drained("second")).refused == len(good)
    assert await refusals(outfeed, "second") == {"438 Duplicate": len(good)}
    await inn.pause()
    later = list(synthetic(15, 500, start=500))
    outfeed.peer("second", inn.port, groups=["none.at.all"])
    await outfeed.apply()
    await outfeed.offer(later)
    await eventually(lambda: has_deferred(outfeed, "first", len(later)))
    (text,) = await refusals(outfeed, "first")
    assert text.startswith("431 ")
    assert (await refusals(outfeed, "first"))[text] >= len(later)


@pytest.mark.parametrize("streaming", [True, False], ids=["check", "ihave"])
async def test_message_ids_that_innd_finds_bad_are_refused_and_all_others_arrive(outfeed, inn, good, streaming):
    """INN's own feeder is reported to stall on a single such message-id."""
    bad_ids = [b"<a..b@bad.example>", b"<a.@bad.example>", b"<a:b@bad.example>", b"<a@bad..example>", b"<a(b)@c.d>"]
    bad = [changed(article, article.message_id, bad_id) for article, bad_id in zip(good, bad_ids, strict=False)]
    bad = [article._replace(message_id=bad_id) for article, bad_id in zip(bad, bad_ids, strict=True)]
    articles = [*bad, *good[len(bad) :]]
    outfeed.peer("inn", inn.port, streaming=streaming, noCheck={"enabled": False})
    await outfeed.start()
    assert (await outfeed.offer(articles)).confirmed == ids(articles)
    counters = await outfeed.drained("inn")
    assert (counters.accepted, counters.refused, counters.offered) == (35, 5, 40)
    code = "438" if streaming else "435"
    assert await refusals(outfeed, "inn") == {f"{code} Syntax error in message-ID": 5}
    assert (await outfeed.peers())["inn"].last_error == ""
    assert await inn.has(ids(good)) == set(ids(good)[5:])
    await outfeed.emptied()
