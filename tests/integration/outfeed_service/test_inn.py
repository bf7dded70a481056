"""The service between real INNs: fed by innxmit and innfeed, feeding innd."""

import pytest

from forebay.pb.outfeed.v1 import outfeed_pb2 as pb
from integration.outfeed_service.waiting import has_deferred, has_spilled, ids
from support.common.eventually import eventually
from support.outfeed import corpus
from support.outfeed.articles import Article, without_path
from support.outfeed.corpus import synthetic
from support.outfeed.examples import example_articles

pytestmark = pytest.mark.slow


@pytest.fixture
def articles():
    return [*example_articles(), *corpus.articles(300)]


async def assert_stored(inn, articles):
    """Assert that innd has every article byte for byte, except for Path and Xref, which it rewrites."""
    stored = inn.stored()
    assert stored.keys() == set(ids(articles))
    for article in articles:
        assert without_path(stored[article.message_id]) == without_path(article.wire), article.message_id


async def test_every_article_reaches_innd_unchanged_and_exactly_once(outfeed, inn, articles):
    outfeed.peer("inn", inn.port)
    await outfeed.start()
    assert len((await outfeed.offer(articles)).confirmed) == len(articles)
    counters = await outfeed.drained("inn")
    assert (counters.accepted, counters.offered) == (len(articles), len(articles))
    await assert_stored(inn, articles)
    again = await outfeed.offer(articles)
    assert again.duplicates == ids(articles)
    assert (await outfeed.counters("inn")).offered == len(articles)
    assert [line.sign for line in await inn.log()] == ["+"] * len(articles)
    await outfeed.emptied()


@pytest.mark.parametrize("sender", ["innxmit", "innfeed"])
async def test_articles_from_innxmit_and_innfeed_are_relayed_to_innd(outfeed, inn, inn_sender, articles, sender):
    outfeed.peer("inn", inn.port)
    await outfeed.start()
    inn_sender.spool(articles)
    await getattr(inn_sender, sender)(outfeed.nntp_port)
    assert (await outfeed.drained("inn")).accepted == len(articles)
    await assert_stored(inn, articles)


async def test_articles_deferred_by_a_paused_innd_are_offered_again_in_order(outfeed, inn):
    # On a switch to no-check mode, new articles would overtake those just checked.
    outfeed.peer("inn", inn.port, noCheck={"enabled": False}, deferral={"minAge": "1h"})
    await inn.pause()
    await outfeed.start()
    await outfeed.connected("inn")
    articles = list(corpus.articles(300))
    await outfeed.offer(articles)
    await eventually(lambda: has_deferred(outfeed, "inn", 300))
    await eventually(lambda: has_spilled(outfeed, "inn", 300))
    await inn.go()
    # Not earlier: innd would resume in the middle of a round of offers, and take its end first.
    outfeed.peer("inn", inn.port, noCheck={"enabled": False})
    await outfeed.applied()
    assert (await outfeed.drained("inn")).accepted == 300
    assert [line.message_id for line in await inn.log()] == ids(articles)
    await outfeed.emptied()


async def test_restart_while_innd_defers_everything_loses_no_article(outfeed, inn):
    outfeed.peer("inn", inn.port)
    await inn.pause()
    await outfeed.start()
    articles = list(corpus.articles(300))
    await outfeed.offer(articles)
    await eventually(lambda: has_deferred(outfeed, "inn", 300))
    await outfeed.stop()
    await inn.go()
    await outfeed.start()
    assert (await outfeed.drained("inn")).accepted == 300
    await assert_stored(inn, articles)


async def test_innd_gets_all_articles_once_it_is_no_longer_throttled(outfeed, inn):
    await inn.throttle()
    outfeed.peer("inn", inn.port)
    await outfeed.start()
    articles = list(corpus.articles(100))
    await outfeed.offer(articles)
    await eventually(lambda: reports_error(outfeed, "400"))
    await inn.go()
    assert (await outfeed.drained("inn")).accepted == 100
    await assert_stored(inn, articles)


async def reports_error(outfeed, text):
    return text in (await outfeed.peers())["inn"].last_error


async def test_innd_refusals_and_rejections_are_counted_by_reply(outfeed, inn):
    outfeed.peer("inn", inn.port, noCheck={"enabled": False})
    outfeed.peer("again", inn.port, noCheck={"enabled": False}, pause=True)
    await outfeed.start()
    articles = list(corpus.articles(20))
    await outfeed.offer([*articles, *unknown_group_articles(5)])
    counters = await outfeed.drained("inn")
    assert (counters.accepted, counters.rejected) == (20, 5)
    outfeed.peer("again", inn.port, noCheck={"enabled": False})
    await outfeed.apply()
    # innd remembers what it rejected, too.
    assert (await outfeed.drained("again")).refused == 25
    found = (await outfeed.stub.ListRefusals(pb.ListRefusalsRequest())).peers
    reported = {each.peer: [(refusal.text[:3], refusal.articles) for refusal in each.refusals] for each in found}
    assert reported == {"again": [("438", 25)], "inn": [("439", 5)]}


def unknown_group_articles(count):
    """Articles of a group that innd does not have."""
    for article in synthetic(count, 500):
        yield Article(article.message_id, article.content.replace(b"test.feed", b"no.such.group"))


async def test_no_check_mode_starts_after_as_many_articles_as_with_innfeed(outfeed, fake_peer):
    peer = await fake_peer("ok")
    outfeed.peer("takes-all", peer.port, window=20)
    await outfeed.start()
    await outfeed.connected("takes-all")
    await outfeed.offer(corpus.articles(400))
    assert (await outfeed.drained("takes-all")).accepted == 400
    await eventually(lambda: len(peer.replies("TAKETHIS")) >= 400)
    # The 149th acceptance ends CHECK. innfeed with this window was seen to send 172 and 400.
    assert 149 <= len(peer.replies("CHECK")) <= 189
    assert len(peer.replies("TAKETHIS")) == 400
