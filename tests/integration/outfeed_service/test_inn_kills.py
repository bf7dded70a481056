"""The service or a real innd is killed in the middle of a feed."""

import pytest

from integration.outfeed_service.waiting import has_spilled, ids
from support.common.eventually import eventually
from support.outfeed.corpus import synthetic

pytestmark = pytest.mark.slow

COUNT = 1000
RATE = 50
"""Articles per second before the kill, which leaves 20 s for it."""


@pytest.fixture
def articles():
    return list(synthetic(COUNT, 2_000))


async def is_midway(outfeed, counter_name):
    """Return whether the feed has started but not finished."""
    counters = await outfeed.counters("inn")
    assert counters.accepted < COUNT, "all was sent before anything could happen"
    return getattr(counters, counter_name) >= 50


async def assert_received_once(inn, articles):
    """Assert that innd received each article once. A duplicate would add a line to its log."""
    assert inn.stored().keys() == set(ids(articles))
    lines = await inn.log()
    assert sorted(line.message_id for line in lines) == sorted(ids(articles))
    assert {line.sign for line in lines} == {"+"}


async def test_killed_outfeed_loses_no_article_and_check_prevents_duplicates(outfeed, inn, articles):
    # Slow enough for the kill to come midway. Without CHECK, a duplicate would be sent in full.
    options = {"noCheck": {"enabled": False}, "window": 10}
    outfeed.peer("inn", inn.port, maxRate=RATE, **options)
    await outfeed.start()
    offered = await outfeed.offer(articles)
    assert offered.confirmed == ids(articles)
    await eventually(lambda: is_midway(outfeed, "accepted"))
    await outfeed.kill()
    outfeed.peer("inn", inn.port, **options)
    await outfeed.start()
    counters = await outfeed.drained("inn")
    assert counters.accepted + counters.refused == counters.offered
    assert counters.rejected == 0
    await assert_received_once(inn, articles)
    await outfeed.emptied()


@pytest.mark.parametrize("from_backlog", [False, True], ids=["live", "from the backlog"])
async def test_unanswered_articles_are_resent_after_innd_is_killed(outfeed, inn, articles, from_backlog):
    outfeed.peer("inn", inn.port, maxRate=RATE, queue={"size": 100})
    if from_backlog:
        inn.kill()
    await outfeed.start()
    await outfeed.offer(articles)
    if from_backlog:
        await eventually(lambda: has_spilled(outfeed, "inn", COUNT))
        await inn.start()
    await eventually(lambda: is_midway(outfeed, "accepted"))
    inn.kill()
    await eventually(lambda: is_disconnected(outfeed))
    del outfeed.peer_options["inn"]["maxRate"]
    await outfeed.applied()
    await inn.start()
    counters = await outfeed.drained("inn")
    assert counters.accepted + counters.refused + counters.rejected == counters.offered == COUNT
    assert inn.stored().keys() == set(ids(articles))
    await outfeed.emptied()


async def is_disconnected(outfeed):
    status = (await outfeed.peers())["inn"]
    return not status.connections and status.last_error
