"""A peer's connection pool: when it connects, to which host, and how it backs off."""

import asyncio

import pytest

from forebay.common.backoff import BackoffSettings
from forebay.outfeed.peering.connection_pool import ConnectionPool
from forebay.outfeed.peering.connection_scaler import PERIOD, GrowthSettings
from forebay.outfeed.peering.poison import MAX_TRACKED, DisconnectTracker
from forebay.outfeed.sending.close_reason import CloseCause
from forebay.outfeed.sending.connection import ConnectionSettings
from forebay.outfeed.sending.feed import Outcome
from forebay.outfeed.sending.handshake import Login
from forebay.runtime.security.secret import Secret
from support.common.eventually import eventually
from support.common.fake_clock import FakeClock, settle
from support.outfeed.connection_pools import HOSTS, RecordingSource, settings
from support.outfeed.recording_feed import tokens


@pytest.fixture
async def pool(fake_connections):
    return ConnectionPool("peer", RecordingSource(), settings(), FakeClock())


def wait(pool, seconds):
    pool._clock.advance(seconds)


# Opening


async def test_connect_if_needed_dials_the_first_host_immediately(pool, fake_connections):
    pool.connect_if_needed()
    await settle()
    assert fake_connections.last.endpoint == ("one.example", 119)
    assert (pool.dialing, pool.is_up) == (True, False)


async def test_new_pool_dials_until_it_has_connected_once_even_with_an_empty_queue(pool, fake_connections):
    pool.poll(0, 0.0)
    fake_connections.last.end("cannot connect")
    wait(pool, 60)
    pool.poll(0, 0.0)
    fake_connections.last.open()
    fake_connections.last.end("400 idle timeout")
    wait(pool, 60)
    pool.poll(0, 0.0)
    assert len(fake_connections.created) == 2


async def test_pool_dials_one_connection_at_a_time(pool, fake_connections):
    for _ in range(5):
        pool.connect_if_needed()
        pool.poll(100, 0.0)
    assert len(fake_connections.created) == 1
    fake_connections.last.open(capacity=0)
    for _ in range(5):
        pool.poll(100, 0.0)
    assert len(fake_connections.created) == 2


async def test_pool_grows_only_when_all_connections_are_busy_for_two_polls(pool, fake_connections):
    pool.connect_if_needed()
    fake_connections.last.open(capacity=0)
    pool.poll(5, 0.0)
    fake_connections.last.capacity = 1
    pool.poll(5, 0.0)
    fake_connections.last.capacity = 0
    pool.poll(5, 0.0)
    assert len(fake_connections.created) == 1
    pool.poll(5, 0.0)
    assert len(fake_connections.created) == 2


async def test_pool_does_not_grow_while_the_queue_is_empty(pool, fake_connections):
    pool.connect_if_needed()
    fake_connections.last.open(capacity=0)
    for _ in range(5):
        pool.poll(0, 0.0)
    assert len(fake_connections.created) == 1


async def test_pool_never_exceeds_max_connections(pool, fake_connections):
    for _ in range(20):
        pool.poll(100, 0.0)
        if not fake_connections.last.feed.is_up:
            fake_connections.last.open(capacity=0)
    assert len(pool.open) == len(fake_connections.created) == 3


async def test_pool_notifies_its_source_of_the_first_connect_and_last_disconnect(pool, fake_connections):
    pool.connect_if_needed()
    first = fake_connections.last
    first.open(capacity=0)
    pool.poll(5, 0.0)
    pool.poll(5, 0.0)
    fake_connections.last.open()
    assert pool.source.events == ["connected"]
    first.end()
    assert pool.source.events == ["connected"]
    fake_connections.last.end()
    assert pool.source.events == ["connected", "disconnected"]


async def test_failed_dial_is_not_reported_as_a_disconnect(pool, fake_connections):
    pool.connect_if_needed()
    fake_connections.last.end("cannot connect")
    assert pool.source.events == []


async def test_newly_established_connection_is_woken(pool, fake_connections):
    pool.connect_if_needed()
    fake_connections.last.open()
    assert fake_connections.last.wakes == 1


async def test_pool_wakes_the_oldest_connection_with_capacity(pool, fake_connections):
    pool.connect_if_needed()
    fake_connections.last.open(capacity=0)
    pool.poll(5, 0.0)
    pool.poll(5, 0.0)
    fake_connections.last.open()
    pool.wake()
    assert [connection.wakes for connection in fake_connections.created] == [1, 2]
    fake_connections.created[0].capacity = 1
    pool.wake()
    assert [connection.wakes for connection in fake_connections.created] == [2, 2]


async def test_polling_the_pool_polls_its_connections(pool, fake_connections):
    pool.connect_if_needed()
    pool.poll(0, 0.0)
    pool.poll(0, 0.0)
    assert fake_connections.last.polls == 2


# Failing


async def test_after_a_failure_the_next_host_is_tried(pool, fake_connections):
    for _ in range(4):
        pool.connect_if_needed()
        await settle()
        fake_connections.last.end("cannot connect")
        wait(pool, 60)
    assert [connection.endpoint for connection in fake_connections.created] == [*HOSTS, HOSTS[0]]


async def test_addresses_are_shown_with_their_port(pool, fake_connections):
    shown = []
    for _ in HOSTS:
        pool.connect_if_needed()
        shown.append(fake_connections.last.feed.address)
        fake_connections.last.end()
        wait(pool, 60)
    assert shown == ["one.example:119", "two.example:119", "[2001:db8::3]:433"]


async def test_consecutive_failures_double_the_backoff_up_to_the_maximum(pool, fake_connections):
    waits = []
    for _ in range(5):
        pool.connect_if_needed()
        fake_connections.last.end("cannot connect")
        waits.append(pool.next_try_in)
        wait(pool, waits[-1])
    assert waits == [2, 4, 8, 16, 16]


async def test_pool_does_not_dial_until_the_backoff_has_elapsed(pool, fake_connections):
    pool.connect_if_needed()
    fake_connections.last.end("cannot connect")
    wait(pool, 1.9)
    pool.connect_if_needed()
    pool.poll(5, 0.0)
    pool.poll(5, 0.0)
    assert len(fake_connections.created) == 1
    wait(pool, 0.1)
    pool.poll(5, 0.0)
    assert len(fake_connections.created) == 2


async def test_greeting_alone_does_not_reset_the_backoff(pool, fake_connections):
    for expected in (2, 4, 8):
        pool.connect_if_needed()
        fake_connections.last.open()
        fake_connections.last.end("closed at greeting")
        assert pool.next_try_in == expected
        wait(pool, expected)


@pytest.mark.parametrize("outcome", [Outcome.ACCEPTED, Outcome.REFUSED, Outcome.REJECTED, Outcome.DEFERRED])
async def test_first_reply_to_an_article_resets_the_backoff(pool, fake_connections, outcome):
    for expected in (2, 4):
        pool.connect_if_needed()
        fake_connections.last.end("cannot connect")
        wait(pool, expected)
    pool.connect_if_needed()
    fake_connections.last.open()
    fake_connections.last.answer(outcome)
    fake_connections.last.end()
    assert pool.next_try_in == 2


async def test_missing_body_does_not_reset_the_backoff(pool, fake_connections):
    pool.connect_if_needed()
    fake_connections.last.end("cannot connect")
    wait(pool, 2)
    pool.connect_if_needed()
    fake_connections.last.open()
    fake_connections.last.answer(Outcome.MISSING)
    fake_connections.last.end()
    assert pool.next_try_in == 4


async def test_pool_records_the_reason_and_time_of_the_last_failure(pool, fake_connections):
    pool.connect_if_needed()
    fake_connections.last.end("cannot connect to one.example port 119")
    assert pool.last_error == "cannot connect to one.example port 119"
    assert pool.last_error_at == pool._clock.wall()


async def test_error_cause_is_reported_until_a_connection_succeeds(pool, fake_connections):
    pool.connect_if_needed()
    fake_connections.last.end("AUTHINFO PASS was answered: 481 no", CloseCause.AUTH_FAILED)
    assert pool.error_cause is CloseCause.AUTH_FAILED
    wait(pool, 60)
    pool.connect_if_needed()
    assert pool.error_cause is CloseCause.AUTH_FAILED
    fake_connections.last.open()
    assert pool.error_cause is None
    assert pool.last_error
    fake_connections.last.close("nothing to send")
    assert pool.error_cause is None


async def test_failed_dial_sets_no_error_cause_while_another_connection_is_up(pool, fake_connections):
    pool.connect_if_needed()
    fake_connections.last.open(capacity=0)
    pool.poll(10, 0.0)
    pool.poll(10, 0.0)
    fake_connections.last.end("502 too many connections", CloseCause.REFUSED)
    assert (pool.error_cause, pool.last_error) == (None, "502 too many connections")


async def test_failing_the_pool_sets_the_cause_articles_failed(pool, fake_connections):
    pool.connect_if_needed()
    fake_connections.last.open()
    pool.fail("the peer replies only with errors")
    assert pool.error_cause is CloseCause.ARTICLES_FAILED


async def test_requested_close_causes_no_error_or_backoff(pool, fake_connections):
    pool.connect_if_needed()
    fake_connections.last.open()
    fake_connections.last.close("nothing to send")
    assert (pool.last_error, pool.next_try_in) == ("", 0)
    pool.connect_if_needed()
    await settle()
    assert fake_connections.last.endpoint == HOSTS[0]


async def test_failing_the_pool_closes_its_connections_and_starts_the_backoff(pool, fake_connections):
    pool.connect_if_needed()
    fake_connections.last.open()
    pool.fail("the peer replies only with errors")
    assert not pool.open
    assert (pool.last_error, pool.next_try_in) == ("the peer replies only with errors", 2)


async def test_backoff_grows_while_the_peer_replies_only_with_errors(pool, fake_connections):
    waits = []
    for _ in range(3):
        pool.connect_if_needed()
        fake_connections.last.open()
        fake_connections.last.answer(Outcome.FAILED, "502 go away")
        pool.fail("the peer replies only with errors")
        waits.append(pool.next_try_in)
        wait(pool, waits[-1])
    assert waits == [2, 4, 8]


async def test_failure_lasts_across_retries_until_the_peer_is_connected(pool, fake_connections):
    pool.poll(0, 0.0)
    fake_connections.last.end("cannot connect")
    wait(pool, 9)
    pool.poll(0, 0.0)
    assert pool.lasting_failure(10) is None
    wait(pool, 1)
    assert pool.lasting_failure(10).reason == "cannot connect"
    fake_connections.last.open()
    pool.poll(0, 0.0)
    assert pool.lasting_failure(0) is None


async def test_failure_with_articles_in_flight_lasts_until_the_peer_answers_one(pool, fake_connections):
    pool.source.waiting = tokens(1)
    pool.poll(1, 0.0)
    fake_connections.last.open()
    fake_connections.last.end("480 login required", CloseCause.AUTH_FAILED)
    wait(pool, 10)
    pool.poll(1, 0.0)
    fake_connections.last.open()
    sent = fake_connections.last.feed.take(1)
    pool.poll(0, 0.0)
    assert pool.lasting_failure(10).cause is CloseCause.AUTH_FAILED
    fake_connections.last.feed.settle(Outcome.ACCEPTED, sent, "239")
    assert pool.lasting_failure(0) is None


async def test_peer_that_closes_an_idle_connection_is_not_failing(pool, fake_connections):
    pool.poll(0, 0.0)
    fake_connections.last.open()
    fake_connections.last.end("400 idle timeout")
    pool.poll(0, 0.0)
    assert (pool.lasting_failure(0), pool.error_cause) == (None, None)


@pytest.mark.parametrize("cause", [CloseCause.AUTH_FAILED, CloseCause.REFUSED])
async def test_idle_pool_repeats_a_refused_attempt_only_after_the_longest_delay(pool, fake_connections, cause):
    pool.poll(0, 0.0)
    fake_connections.last.end("refused", cause)
    wait(pool, 15)
    pool.poll(0, 0.0)
    assert (len(fake_connections.created), pool.lasting_failure(10).cause) == (1, cause)
    wait(pool, 1)
    pool.poll(0, 0.0)
    assert len(fake_connections.created) == 2


async def test_resumed_pool_repeats_a_refused_attempt_at_once(pool, fake_connections):
    pool.poll(0, 0.0)
    fake_connections.last.end("refused", CloseCause.AUTH_FAILED)
    pool.hold("paused", 0)
    pool.release()
    pool.poll(0, 0.0)
    assert len(fake_connections.created) == 2


async def test_paused_peer_is_not_failing(pool, fake_connections):
    pool.poll(1, 0.0)
    fake_connections.last.end("cannot connect")
    pool.hold("paused", 0)
    assert pool.lasting_failure(0) is None


# Pool size and start delay


async def test_pool_opens_the_configured_number_of_initial_connections(fake_connections):
    pool = ConnectionPool("peer", RecordingSource(), settings(initial=2), FakeClock())
    for _ in range(4):
        pool.poll(0, 0.0)
        if fake_connections.last.capacity == 0:
            fake_connections.last.open()
    assert len(fake_connections.created) == 2


async def test_pool_with_no_initial_connections_dials_only_when_articles_are_queued(fake_connections):
    pool = ConnectionPool("peer", RecordingSource(), settings(initial=0), FakeClock())
    pool.poll(0, 0.0)
    assert not fake_connections.created
    pool.poll(1, 0.0)
    assert len(fake_connections.created) == 1


async def test_first_connection_waits_for_the_start_delay(fake_connections):
    pool = ConnectionPool("peer", RecordingSource(), settings(start_delay=20.0), FakeClock())
    pool.connect_if_needed()
    pool.poll(5, 0.0)
    wait(pool, 19.9)
    pool.poll(5, 0.0)
    assert not fake_connections.created
    assert pool.next_try_in == 0, "it is no failure"
    wait(pool, 0.2)
    pool.poll(5, 0.0)
    assert len(fake_connections.created) == 1


async def test_queue_based_growth_scales_connections_with_queue_fullness(fake_connections):
    growth = GrowthSettings(by_queue=True, filter=0.0)
    pool = ConnectionPool("peer", RecordingSource(), settings(growth=growth), FakeClock())
    pool.connect_if_needed()
    fake_connections.last.open(capacity=0)
    for _ in range(5):
        pool.poll(100, 0.1)
    assert len(fake_connections.created) == 1
    pool.poll(100, 0.9)
    fake_connections.last.open(capacity=0)
    assert len(pool.open) == 2
    pool.poll(100, 0.0)
    assert [connection.ended for connection in fake_connections.created] == ["", "scaling down connections"]
    pool.renew(settings(), 10.0)
    pool.poll(100, 0.0)
    pool.poll(100, 0.0)
    assert len(fake_connections.created) == 3


async def test_initial_connections_over_the_scaler_limit_are_not_opened_later(fake_connections):
    growth = GrowthSettings(by_queue=True)
    pool = ConnectionPool("peer", RecordingSource(), settings(initial=3, growth=growth), FakeClock())
    for _ in range(3):
        pool.poll(0, 0.0)
        if fake_connections.last.capacity == 0:
            fake_connections.last.open()
    fake_connections.last.close("nothing to send")
    for _ in range(3):
        pool.poll(0, 0.0)
    assert len(fake_connections.created) == 1


async def test_rate_based_growth_closes_a_connection_that_adds_no_throughput(fake_connections):
    pool = ConnectionPool("peer", RecordingSource(), settings(growth=GrowthSettings(by_rate=True)), FakeClock())
    pool.connect_if_needed()
    fake_connections.last.open(capacity=0)
    for _ in range(3 * PERIOD):
        for pooled in pool.open:
            # The peer accepts five per second, regardless of the number of connections.
            pooled.settle(Outcome.ACCEPTED, tokens(5 // len(pool.open)), "239")
        pool.poll(100, 1.0)
        if pool.dialing:
            fake_connections.last.open(capacity=0)
    assert [connection.ended for connection in fake_connections.created] == ["", "scaling down connections"]


# Holding, changing


async def test_changed_login_applies_only_to_new_connections(pool, fake_connections):
    pool.renew(settings(login=Login("feeder", Secret("old"))), 10.0)
    pool.connect_if_needed()
    fake_connections.last.open()
    pool.renew(settings(login=Login("feeder", Secret("new"))), 10.0)
    assert (len(pool.open), fake_connections.last.ended) == (1, "")
    assert fake_connections.last.login.password == Secret("old")
    fake_connections.last.end()
    wait(pool, 60)
    pool.connect_if_needed()
    assert fake_connections.last.login.password == Secret("new")


async def test_changed_login_is_tried_immediately_even_with_an_empty_queue(pool, fake_connections):
    pool.renew(settings(login=Login("feeder", Secret("old"))), 10.0)
    pool.connect_if_needed()
    fake_connections.last.end("481 no", CloseCause.AUTH_FAILED)
    pool.poll(0, 0.0)
    assert len(fake_connections.created) == 1
    pool.renew(settings(login=Login("feeder", Secret("new"))), 10.0)
    pool.poll(0, 0.0)
    assert len(fake_connections.created) == 2


async def test_held_pool_closes_its_connections_and_opens_none(pool, fake_connections):
    pool.connect_if_needed()
    fake_connections.last.open()
    pool.hold("paused", 10.0)
    assert (fake_connections.last.ended, fake_connections.last.grace) == ("paused", 10.0)
    pool.connect_if_needed()
    pool.poll(100, 0.0)
    pool.poll(100, 0.0)
    assert len(fake_connections.created) == 1


async def test_holding_the_pool_waits_for_in_flight_replies(pool, fake_connections):
    pool.connect_if_needed()
    fake_connections.last.open()
    fake_connections.last.unanswered = 3
    pool.hold("paused", 10.0)
    wait_closed = asyncio.ensure_future(pool.wait_closed())
    await settle()
    assert pool.is_up
    assert not wait_closed.done()
    fake_connections.last.end("paused")
    await wait_closed
    assert not pool.is_up


async def test_wait_closed_returns_immediately_without_connections(pool):
    await pool.wait_closed()


async def test_released_pool_dials_without_waiting_for_the_backoff(pool, fake_connections):
    pool.connect_if_needed()
    fake_connections.last.end("cannot connect")
    pool.hold("paused", 0)
    pool.release()
    pool.connect_if_needed()
    assert len(fake_connections.created) == 2


async def test_changed_hosts_replace_the_open_connections(pool, fake_connections):
    pool.connect_if_needed()
    fake_connections.last.open()
    pool.renew(settings(hosts=(("new.example", 119),)), 10.0)
    assert (fake_connections.last.ended, fake_connections.last.grace) == ("the settings changed", 10.0)
    pool.connect_if_needed()
    await settle()
    assert fake_connections.last.endpoint == ("new.example", 119)


async def test_changed_connection_settings_replace_the_open_connections(pool, fake_connections):
    pool.connect_if_needed()
    fake_connections.last.open()
    pool.renew(settings(connection=ConnectionSettings(window=5)), 10.0)
    pool.connect_if_needed()
    assert fake_connections.last.settings.window == 5
    assert len(fake_connections.created) == 2


async def test_lowering_max_connections_closes_the_surplus_connections(pool, fake_connections):
    pool.connect_if_needed()
    fake_connections.last.open(capacity=0)
    pool.poll(5, 0.0)
    pool.poll(5, 0.0)
    fake_connections.last.open(capacity=0)
    pool.renew(settings(max_connections=1), 10.0)
    assert [connection.ended for connection in fake_connections.created] == ["", "the settings changed"]
    pool.poll(5, 0.0)
    pool.poll(5, 0.0)
    assert len(fake_connections.created) == 2


async def test_changed_backoff_settings_leave_connections_open(pool, fake_connections):
    pool.connect_if_needed()
    fake_connections.last.open()
    pool.renew(settings(reconnect=BackoffSettings(first=7.0, jitter=0.0)), 10.0)
    assert not fake_connections.last.ended
    fake_connections.last.end()
    assert pool.next_try_in == 7


async def test_pooled_connection_forwards_feed_calls_to_the_source(pool, fake_connections):
    pool.connect_if_needed()
    feed = fake_connections.last.feed
    pool.source.waiting = tokens(3)
    assert feed.take(2) == tokens(2)
    feed.suspect(tokens(1))
    assert pool.source.suspects == [b"<0@t>"]
    feed.requeue(tokens(1))
    assert pool.source.requeued == tokens(1)
    fake_connections.last.answer(Outcome.REFUSED)
    assert feed.outcomes == {Outcome.REFUSED: 1}
    assert len(feed.load([], print)) == 0


async def test_invalid_host_name_is_reported_as_a_connection_failure():
    pool = ConnectionPool("peer", RecordingSource(), settings(hosts=(("news..example", 119),)), FakeClock())
    pool.connect_if_needed()
    await eventually(lambda: not pool.dialing)
    assert not pool.dialing
    assert pool.last_error


# Articles at which the peer breaks the connection


def reopen(pool, fake_connections):
    wait(pool, 60)
    pool.connect_if_needed()
    fake_connections.last.open()
    return fake_connections.last


def break_with(connection, articles):
    connection.feed.requeue(articles)
    connection.end()


@pytest.fixture
async def isolating(pool, fake_connections):
    """A pool in which three connections broke with the same five articles in flight."""
    pool.source.waiting = tokens(5)
    for _ in range(3):
        connection = reopen(pool, fake_connections)
        articles = connection.feed.take(10)
        assert len(articles) == 5
        break_with(connection, articles)
        pool.source.waiting = tokens(5)
    return pool


async def test_articles_in_flight_at_repeated_disconnects_are_sent_one_at_a_time(isolating, fake_connections):
    connection = reopen(isolating, fake_connections)
    for _ in range(5):
        article = connection.feed.take(10)
        assert len(article) == 1
        assert connection.feed.take(10) == []
        connection.feed.settle(Outcome.ACCEPTED, article, "239")
    isolating.source.waiting = tokens(9)
    assert len(connection.feed.take(10)) == 9


async def test_isolated_article_that_breaks_the_connection_is_reported_not_requeued(isolating, fake_connections):
    connection = reopen(isolating, fake_connections)
    connection.feed.settle(Outcome.ACCEPTED, connection.feed.take(10), "239")
    (article,) = connection.feed.take(10)
    before = len(isolating.source.requeued)
    break_with(connection, [article])
    assert f"broke at {article.seq}" in isolating.source.events
    assert len(isolating.source.requeued) == before
    assert len(reopen(isolating, fake_connections).feed.take(10)) == 3, "the others go together again"


@pytest.mark.parametrize("why", ["close_requested", "failed_internally"])
async def test_locally_closed_connection_does_not_make_its_articles_suspect(pool, fake_connections, why):
    for _ in range(5):
        connection = reopen(pool, fake_connections)
        setattr(connection, why, True)
        break_with(connection, tokens(1))
    assert not pool.disconnects.isolating
    assert not [event for event in pool.source.events if event.startswith("broke")]


async def test_disconnects_with_different_articles_do_not_trigger_isolation(pool, fake_connections):
    for article in tokens(300):
        break_with(reopen(pool, fake_connections), [article])
    assert not pool.disconnects.isolating


def test_disconnect_tracker_forgets_answered_articles():
    disconnects = DisconnectTracker()
    for _ in range(2):
        disconnects.broke(tokens(5))
    disconnects.answered(tokens(5))
    assert not disconnects.broke(tokens(5))
    assert not disconnects.isolating


@pytest.mark.slow
def test_disconnect_tracker_size_is_bounded():
    disconnects = DisconnectTracker()
    many = tokens(2 * MAX_TRACKED)
    for first in range(0, len(many), 1000):
        assert not disconnects.broke(many[first : first + 1000])
        assert len(disconnects._counts) <= MAX_TRACKED
