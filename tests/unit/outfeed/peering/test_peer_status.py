"""The reported state, statistics and metrics of a peer."""

import pytest

from forebay.outfeed.peering.peer import PAUSED_BY_CALL
from forebay.outfeed.peering.peer_metrics import peer_metrics
from forebay.outfeed.peering.peer_status import backlog_sample, peer_refusals, peer_state, peer_status
from forebay.outfeed.sending.close_reason import CloseCause
from forebay.outfeed.sending.feed import Outcome
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb
from support.common.fake_clock import settle
from support.common.manifests import peer_options
from support.outfeed.peerfeed_harness import IDLE

pytestmark = pytest.mark.slow


@pytest.fixture
async def peer(harness):
    await harness.add("a")
    return harness.peers["a"]


def status(harness, peer):
    return peer_status(peer, harness.clock.wall())


def samples(peers, now=0.0):
    """Return the metric values by name and labels, without the peer label."""
    return {
        (sample.name, *[value for label, value in sample.labels.items() if label != "peer"]): sample.value
        for family in peer_metrics(peers, now)
        for sample in family.samples
    }


async def test_peer_state_is_connecting_while_dialing(peer):
    assert peer_state(peer) == (pb.PEER_STATE_CONNECTING, "")


async def test_peer_state_is_connected_with_an_open_connection(peer, fake_connections):
    fake_connections.last.open()
    assert peer_state(peer) == (pb.PEER_STATE_CONNECTED, "")


async def test_failed_peer_reports_backing_off_with_the_error_and_next_attempt(harness, peer, fake_connections):
    fake_connections.last.end("closed at greeting: 400 full")
    assert peer_state(peer) == (pb.PEER_STATE_BACKING_OFF, "closed at greeting: 400 full")
    reported = status(harness, peer)
    assert (reported.reason, reported.last_error) == ("closed at greeting: 400 full",) * 2
    assert reported.last_error_time.ToMilliseconds() == int(harness.clock.wall() * 1000)
    assert 0 < reported.next_attempt_time.ToMilliseconds() / 1000 - harness.clock.wall() <= 2


async def test_a_peer_that_is_tried_again_still_shows_the_last_error(harness, peer, fake_connections):
    fake_connections.last.end("no route")
    harness.clock.advance(60)
    peer.pool.connect_if_needed()
    assert peer_state(peer) == (pb.PEER_STATE_CONNECTING, "no route")


async def test_failed_login_is_reported_as_auth_failed_until_a_connection_succeeds(harness, peer, fake_connections):
    assert status(harness, peer).error_reason == ""
    fake_connections.last.end("AUTHINFO PASS was answered: 481 no", CloseCause.AUTH_FAILED)
    assert status(harness, peer).error_reason == "AUTH_FAILED"
    assert samples([peer])["forebay_outfeed_peer_error", "AUTH_FAILED"] == 1
    harness.clock.advance(60)
    peer.pool.connect_if_needed()
    fake_connections.last.open()
    assert status(harness, peer).error_reason == ""
    assert ("forebay_outfeed_peer_error", "AUTH_FAILED") not in samples([peer])


async def test_peer_state_is_exported_as_a_metric(peer, fake_connections):
    fake_connections.last.open()
    name = "forebay_outfeed_peer_state"
    states = {labels[0]: value for (found, *labels), value in samples([peer]).items() if found == name}
    assert states == {"paused": 0, "idle": 0, "connecting": 0, "connected": 1, "backing_off": 0}


async def test_a_peer_with_nothing_to_send_is_idle(harness, peer, fake_connections):
    fake_connections.last.end("no route")
    harness.clock.advance(60)
    assert peer_state(peer) == (pb.PEER_STATE_IDLE, "")


async def test_paused_peer_reports_the_reason_for_the_pause(peer):
    peer.pause()
    assert peer_state(peer) == (pb.PEER_STATE_PAUSED, PAUSED_BY_CALL)


async def test_peer_status_includes_identity_queue_and_connection_details(harness, peer, fake_connections):
    fake_connections.last.open()
    await harness.offer("one", "two")
    fake_connections.last.feed.settle(Outcome.ACCEPTED, fake_connections.last.feed.take(1), "239")
    fake_connections.last.unanswered, fake_connections.last.skips_check = 3, True
    fake_connections.last.is_secured, fake_connections.last.compresses = True, True
    reported = status(harness, peer)
    assert (reported.name, reported.uid, reported.window) == ("a", peer_options("a").uid, 400)
    assert reported.queue_length == 1
    (connection,) = reported.connections
    assert (connection.id, connection.address, connection.in_flight) == (1, "a.example:119", 3)
    assert (connection.no_check, connection.accepted, connection.refused) == (True, 1, 0)
    assert (connection.streaming, connection.tls, connection.compressed) == (True, True, True)
    assert connection.connected_since.ToMilliseconds() == int(peer.pool.open[0].opened * 1000)


async def test_status_counters_account_for_every_offered_article(harness, peer, fake_connections):
    fake_connections.last.open()
    await harness.offer("one", "two", "three", "four")
    feed = fake_connections.last.feed
    feed.settle(Outcome.ACCEPTED, feed.take(1), "239")
    feed.settle(Outcome.DEFERRED, feed.take(1), "431")
    feed.take(1)
    counters = status(harness, peer).counters
    assert (counters.offered, counters.accepted, counters.deferred) == (4, 1, 1)
    assert (counters.in_flight, counters.queued) == (1, 1)
    assert counters.accepted_bytes > 100


async def test_peer_status_reports_the_age_of_the_oldest_queued_article(harness, peer, fake_connections):
    fake_connections.last.open()
    assert not status(harness, peer).HasField("oldest_queued_age")
    await harness.offer("one")
    harness.clock.advance(7)
    assert status(harness, peer).oldest_queued_age.ToMilliseconds() == 7000


async def test_peer_status_reports_backlog_entries_segments_and_bytes(harness, peer):
    await harness.offer("one", "two")
    backlog = status(harness, peer).backlog
    assert (backlog.entries, backlog.segments) == (2, 1)
    assert backlog.bytes > 40


async def test_peer_status_reports_backlog_limits_only_when_set(harness, peer):
    assert (status(harness, peer).backlog.limit_bytes, status(harness, peer).backlog.HasField("limit_age")) == (
        0,
        False,
    )
    peer.change(peer_options("a", backlog={"maxBytes": "5MB", "maxAge": "2h"}))
    backlog = status(harness, peer).backlog
    assert (backlog.limit_bytes, backlog.limit_age.seconds) == (5_000_000, 7200)


async def test_peer_status_reports_dropped_articles_by_reason(harness, peer):
    peer.feed.counters.dropped.update({"limit-bytes": 3, "missing": 1})
    reported = status(harness, peer)
    assert {each.reason: each.articles for each in reported.dropped_by_reason} == {"limit-bytes": 3, "missing": 1}
    assert reported.counters.dropped == 4


async def test_articles_are_counted_by_the_code_of_the_answer(harness, peer, fake_connections):
    fake_connections.last.open()
    await harness.offer("one", "two", "three", "four")
    feed = fake_connections.last.feed
    feed.settle(Outcome.ACCEPTED, feed.take(2), "239")
    feed.settle(Outcome.REJECTED, feed.take(1), "439 too large")
    feed.settle(Outcome.MISSING, feed.take(1), "")
    found = {labels[0]: count for (name, *labels), count in samples([peer]).items() if name.endswith("answers_total")}
    assert found == {"239": 2, "439": 1}


async def test_backlog_sample_has_queued_deferred_and_in_flight_counts(harness, peer, fake_connections):
    fake_connections.last.open()
    await harness.offer("one", "two")
    fake_connections.last.feed.take(1)
    assert backlog_sample(peer) == {"queued": 1, "deferred": 0, "in_flight": 1}


async def test_peer_metrics_account_for_every_offered_article(harness, peer, fake_connections):
    fake_connections.last.open()
    await harness.offer("one", "two", "three", "four")
    feed = fake_connections.last.feed
    feed.settle(Outcome.ACCEPTED, feed.take(1), "239")
    feed.settle(Outcome.MISSING, feed.take(1), "")
    feed.settle(Outcome.DEFERRED, feed.take(1), "431")
    await settle(IDLE)
    found = samples([peer])
    prefix = "forebay_outfeed_"
    assert found[prefix + "offered_total",] == 4
    assert found[prefix + "dropped_total", "missing"] == 1
    columns = [(name + "_total",) for name in ("accepted", "refused", "rejected", "expired", "dead_lettered")]
    columns += [("dropped_total", "missing"), ("queued",), ("deferred",), ("in_flight",)]
    assert sum(found[prefix + name, *labels] for name, *labels in columns) == 4
    assert found[prefix + "connections",] == 1
    assert found[prefix + "backlog_bytes", "deferred"] > 20
    assert found[prefix + "backlog_entries", "deferred"] == 1
    assert found[prefix + "backlog_entries", "dead"] == 0


async def test_metrics_are_exported_for_every_peer(harness):
    await harness.add("a", "b")
    named = {sample.labels["peer"] for family in peer_metrics(harness.peers, 0) for sample in family.samples}
    assert named == {"a", "b"}


async def test_article_bytes_are_counted_by_outcome(harness, peer, fake_connections):
    fake_connections.last.open()
    await harness.offer("one", "two", "three", "four")
    feed, sizes = fake_connections.last.feed, []
    for outcome in (Outcome.ACCEPTED, Outcome.REFUSED, Outcome.REJECTED, Outcome.DEFERRED):
        (token,) = feed.take(1)
        sizes.append(token.size)
        feed.settle(outcome, [token], "")
    counters = status(harness, peer).counters
    reported = [counters.accepted_bytes, counters.refused_bytes, counters.rejected_bytes, counters.put_off_bytes]
    assert reported == sizes
    assert (counters.offered_bytes, counters.put_offs) == (sum(sizes), 1)
    names = ("accepted", "refused", "rejected", "deferred")
    assert [samples([peer])[f"forebay_outfeed_{name}_bytes_total",] for name in names] == sizes


async def test_byte_counters_stay_exact_beyond_float_precision(harness, peer):
    peer.feed.counters.bytes_accepted = 2**53 + 1
    assert status(harness, peer).counters.accepted_bytes == 2**53 + 1


async def test_spooled_articles_are_counted_by_reason(harness, peer, fake_connections):
    await harness.offer("one", "two")
    await settle(IDLE)
    fake_connections.last.open()
    await settle(IDLE)
    await harness.offer("three")
    fake_connections.last.end("lost")
    counters = status(harness, peer).counters
    assert (counters.spooled_sleeping, counters.spooled_on_close, counters.spooled_overflow) == (2, 1, 0)
    assert counters.unspooled == 2
    assert samples([peer])["forebay_outfeed_spooled_total", "on-close"] == 1


async def test_oldest_article_age_is_exported_by_waiting_location(harness, peer, fake_connections):
    fake_connections.last.open()
    await harness.offer("one")
    harness.clock.advance(7)
    found = samples([peer], harness.clock.wall())
    assert found["forebay_outfeed_oldest_age_seconds", "queue"] == 7
    assert found["forebay_outfeed_oldest_age_seconds", "deferred"] == 0
    (age,) = status(harness, peer).waiting_ages
    assert (age.place, age.age.ToMilliseconds()) == (pb.WAITING_PLACE_QUEUE, 7000)


async def test_peer_status_reports_queue_occupancy(harness, peer, fake_connections):
    fake_connections.last.open()
    await harness.offer("one", "two")
    peer.poll()
    fullness = status(harness, peer).queue_fullness
    assert (fullness.size, fullness.longest, fullness.looks[1]) == (peer.feed.queue.size, 2, 1)


async def test_refusals_are_reported_with_the_normalized_reply_text(harness, peer, fake_connections):
    fake_connections.last.open()
    await harness.offer("one", "two", "three")
    feed = fake_connections.last.feed
    feed.settle(Outcome.REJECTED, feed.take(1), "439 7 lines are too many")
    feed.settle(Outcome.REFUSED, feed.take(2), "438 seen")
    found = peer_refusals(peer)
    assert [(each.outcome, each.text, each.articles) for each in found.refusals] == [
        (pb.REFUSED_UNWANTED, "438 seen", 2),
        (pb.REFUSED_REJECTED, "439 # lines are too many", 1),
    ]
