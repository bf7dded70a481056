"""A real innd that is down until its backlog exceeds the limit."""

import pytest

from integration.outfeed_service.waiting import ids
from support.common.eventually import eventually
from support.outfeed.corpus import synthetic

pytestmark = pytest.mark.slow

LIMIT = 16 * 1024
"""The backlog limit in bytes."""
COUNT = 2_000


async def test_full_backlog_keeps_the_newest_articles_and_counts_the_rest_as_dropped(outfeed, inn):
    await inn.stop()
    backlog = {"maxBytes": LIMIT, "rotateBytes": "2KB", "rotateAge": "1s"}
    outfeed.peer("inn", inn.port, backlog=backlog, noCheck={"enabled": False})
    await outfeed.start()
    articles = list(synthetic(COUNT, 500))
    for first in range(0, COUNT, 100):
        await outfeed.offer(articles[first : first + 100])
        await eventually(lambda: is_bounded(outfeed))
    counters = await eventually(lambda: is_bounded(outfeed))
    assert counters.dropped > COUNT // 2
    assert counters.dropped + counters.queued == COUNT
    reasons = await outfeed.samples("forebay_outfeed_dropped_total", "reason", peer="inn")
    assert reasons == {"limit-bytes": counters.dropped}
    await inn.start()
    counters = await outfeed.drained("inn")
    assert counters.accepted == COUNT - counters.dropped
    assert [line.message_id for line in await inn.log()] == ids(articles)[-counters.accepted :]
    await outfeed.emptied()


async def is_bounded(outfeed):
    """Return the counters once all articles are on Redis and the backlog is within its limit."""
    status = (await outfeed.peers())["inn"]
    assert status.backlog.bytes <= LIMIT
    assert status.queue_length == 0
    assert status.backlog.entries == status.counters.queued, "a batch is on its way to Redis"
    return status.counters
