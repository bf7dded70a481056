"""Flow control for a peer: delay, feed hours, rate limit, ordering, connections and dead-lettering."""

from datetime import UTC, datetime, timedelta

import pytest

from forebay.pb.outfeed.v1 import outfeed_pb2 as pb
from integration.outfeed_service.waiting import has_spilled, ids, wait_for_dead_letters
from support.common.eventually import eventually
from support.outfeed.corpus import synthetic

pytestmark = pytest.mark.slow


@pytest.fixture
async def start_and_offer(outfeed, peer):
    """Start an outfeed whose peer has these options, and offer it articles."""

    async def fed(count=20, **options):
        outfeed.peer("east", peer.port, **options)
        await outfeed.start()
        articles = list(synthetic(count, 300))
        await outfeed.offer(articles)
        return articles

    return fed


async def update_peer(outfeed, **options):
    """Apply changed options to the peer."""
    outfeed.peer_options["east"] |= options
    assert not [each for each in (await outfeed.apply()).values() if each.violations]


async def has_connections(outfeed, count):
    return len((await outfeed.peers())["east"].connections) == count


async def test_delayed_articles_are_sent_once_the_delay_is_removed(outfeed, peer, start_and_offer):
    articles = await start_and_offer(delay="1h")
    await outfeed.connected("east")
    (age,) = (await outfeed.peers())["east"].waiting_ages
    assert age.place == pb.WAITING_PLACE_LOG
    assert not peer.offered
    await update_peer(outfeed, delay="0s")
    await outfeed.drained("east")
    assert peer.offered == ids(articles)


async def test_articles_are_spilled_instead_of_sent_outside_the_feed_hours(outfeed, peer, start_and_offer):
    start = datetime.now(UTC) + timedelta(hours=12)
    window = {"start": f"{start:%H:%M}", "end": f"{start + timedelta(minutes=1):%H:%M}"}
    articles = await start_and_offer(hours={"windows": [window]})
    status = (await outfeed.peers())["east"]
    assert (status.state, status.reason) == (pb.PEER_STATE_PAUSED, "outside spec.hours")
    await eventually(lambda: has_spilled(outfeed, "east", len(articles)))
    assert peer.opened == 0
    del outfeed.peer_options["east"]["hours"]
    await update_peer(outfeed)
    await outfeed.drained("east")
    assert peer.offered == ids(articles)


async def test_max_rate_holds_back_articles_until_it_is_raised(outfeed, peer, start_and_offer):
    articles = await start_and_offer(maxRate=0.001)
    await outfeed.connected("east")
    counters = await outfeed.counters("east")
    assert (counters.offered, counters.accepted, counters.in_flight) == (len(articles), 0, 0)
    await update_peer(outfeed, maxRate=100_000)
    await outfeed.drained("east")
    assert set(peer.articles) == set(ids(articles))


async def test_backlog_first_sends_new_articles_after_the_backlog(outfeed, peer, start_and_offer):
    await peer.stop()
    articles = await start_and_offer(300, backlog={"first": True}, window=10, queue={"size": 50})
    await eventually(lambda: has_spilled(outfeed, "east", len(articles)))
    await peer.start()
    await eventually(lambda: peer.articles)
    later = list(synthetic(600, 300))[300:]
    await outfeed.offer(later)
    await outfeed.drained("east")
    # The first articles sent without CHECK may arrive before those that were just checked.
    assert peer.offered == ids([*articles, *later])
    assert peer.articles.keys() == set(peer.offered)


async def test_backlog_first_preserves_order_when_the_queue_overflows(outfeed, peer, start_and_offer):
    articles = await start_and_offer(1, backlog={"first": True}, window=10, queue={"size": 50})
    await outfeed.drained("east")
    burst = list(synthetic(200, 300))[1:]
    await outfeed.offer(burst)
    await outfeed.drained("east")
    assert peer.offered == ids([*articles, *burst])


async def test_more_connections_are_opened_while_all_are_busy(outfeed, peer, start_and_offer):
    peer.silent = True
    await start_and_offer(400, connections={"max": 3}, window=10)
    await eventually(lambda: has_connections(outfeed, 3))
    peer.silent = False
    peer.cut()
    await outfeed.drained("east")
    assert len(peer.articles) == 400


async def test_configured_number_of_initial_connections_is_opened_at_startup(outfeed, peer, start_and_offer):
    await start_and_offer(0, connections={"max": 5, "initial": 2})
    await eventually(lambda: has_connections(outfeed, 2))
    assert peer.opened == 2


async def test_article_deferred_too_often_is_dead_lettered_with_the_peer_reply(outfeed, peer, start_and_offer):
    peer.check_reply = b"431"
    articles = await start_and_offer(5, deferral={"minAge": "1s", "maxTries": 2})

    async def is_settled():
        counters = await outfeed.counters("east")
        return (counters.put_offs, counters.dead_lettered) == (5, 5)

    await eventually(is_settled)
    letters = await wait_for_dead_letters(outfeed, "east", 5)
    assert [(letter.message_id.encode(), letter.reason) for letter in letters] == [
        (message_id, "431") for message_id in ids(articles)
    ]


async def test_connections_originate_from_the_configured_bind_address(outfeed, peer, start_and_offer):
    articles = await start_and_offer(5, network={"bind": ["127.0.0.7"]})
    await outfeed.drained("east")
    assert set(peer.articles) == set(ids(articles))
    (connection,) = peer.connections
    assert connection.transport.get_extra_info("peername")[0] == "127.0.0.7"


@pytest.mark.parametrize("restart", [False, True])
async def test_backlog_first_preserves_order_on_a_full_redis(outfeed, peer, redis, restart):
    articles = list(synthetic(1200, 100))
    await peer.stop()
    outfeed.peer("away", peer.port, backlog={"first": True}, connections={"max": 1}, queue={"size": 100})
    await outfeed.start()
    await outfeed.offer(articles[:600])
    await eventually(lambda: has_spilled(outfeed, "away", 600))
    await redis.command("CONFIG", "SET", "maxmemory", 1)
    await outfeed.offer(articles[600:])
    if restart:
        await outfeed.stop()
    await peer.start()
    if restart:
        await outfeed.start()
    await outfeed.drained("away")
    assert list(peer.articles) == ids(articles)
