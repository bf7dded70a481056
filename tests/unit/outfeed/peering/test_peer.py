"""The lifecycle of a peer: start, pause, change, flush, stop and detach."""

import asyncio
from types import SimpleNamespace

import pytest

from forebay.outfeed.log.feed_log import FeedLog
from forebay.outfeed.masterfeed import FanOutPosition
from forebay.outfeed.peering.flow import PeerContext
from forebay.outfeed.peering.peer import CLOSE_GRACE, PAUSED_BY_CALL, PAUSED_BY_SPEC, Peer
from forebay.outfeed.peering.poison import DeadLetterPolicy
from forebay.outfeed.sending.feed import Outcome
from forebay.runtime.tasks import Supervisor
from forebay.spill import Kind, SpillFullError, SpillUnavailableError
from support.common.fake_clock import FakeClock, settle
from support.common.manifests import peer_options
from support.common.power_loss import PowerLossDisk
from support.outfeed.feed_logs import SETTINGS, close_log, record
from support.outfeed.peerfeed_harness import IDLE, MemoryOutcomeLog
from support.spill.memory_spool import MemoryRedis, MemorySpill


@pytest.fixture
async def env(fake_connections):
    """The dependencies of a peer."""
    clock = FakeClock()
    log = FeedLog.open(PowerLossDisk(), SETTINGS)
    harness = SimpleNamespace(
        clock=clock,
        log=log,
        number=await log.add_peer(peer_options().uid),
        front=FanOutPosition(0),
        outcomes=MemoryOutcomeLog(),
        spill=MemorySpill(MemoryRedis(clock)),
        tasks=Supervisor(clock),
    )
    harness.shared = PeerContext(log, harness.front, None, harness.outcomes, lambda: int(clock.wall() * 1000))
    yield harness
    await harness.tasks.close()
    await close_log(log)


def new_peer(env, **spec):
    return Peer(peer_options(**spec), env.number, env.shared, env.spill, env.clock)


@pytest.fixture
async def peer(env):
    peer = new_peer(env)
    peer.start(env.tasks)
    await settle(IDLE)
    peer.feed.poll()
    await settle(IDLE)
    return peer


async def offer(env, peer, count):
    first = await env.log.append([record(number, 1 << env.number) for number in range(count)])
    env.front.head = env.log.head
    peer.feed.offer(env.log.read(first, count, env.number)[0])
    await settle(IDLE)


def spilled(env, *kinds):
    (streams,) = env.spill.redis.owners.values()
    return sum(len(entries) for kind, entries in streams.seen() if not kinds or kind in kinds)


async def test_started_peer_dials_its_host_and_audits_its_spool(peer, fake_connections):
    assert fake_connections.last.endpoint == ("peer.example", 119)
    assert peer.supervisor.audited
    assert peer.backlog.writable


async def test_articles_go_from_the_log_to_a_connection(env, peer, fake_connections):
    fake_connections.last.open()
    await offer(env, peer, 3)
    tokens = fake_connections.last.feed.take(10)
    assert [token.seq for token in tokens] == [0, 1, 2]
    fake_connections.last.feed.settle(Outcome.ACCEPTED, tokens, "239")
    assert peer.feed.checkpoint == 2


async def test_pause_closes_the_connections_and_resume_reopens_them(env, peer, fake_connections):
    fake_connections.last.open()
    peer.pause()
    assert (fake_connections.last.ended, fake_connections.last.grace) == (PAUSED_BY_CALL, CLOSE_GRACE)
    await offer(env, peer, 1)
    peer.feed.poll()
    assert len(fake_connections.created) == 1
    assert spilled(env) == 1
    peer.resume()
    peer.feed.poll()
    assert len(fake_connections.created) == 2


async def test_peer_paused_in_its_spec_is_never_dialed(env, fake_connections):
    peer = new_peer(env, pause=True)
    peer.start(env.tasks)
    await settle(IDLE)
    assert peer.pool.held == PAUSED_BY_SPEC
    assert not fake_connections.created


async def test_resume_does_not_override_a_pause_in_the_spec(env, peer):
    peer.pause()
    peer.change(peer_options(pause=True))
    assert peer.pool.held == PAUSED_BY_SPEC
    peer.resume()
    assert peer.pool.held == PAUSED_BY_SPEC
    peer.change(peer_options())
    assert not peer.pool.held


async def test_spec_change_does_not_clear_an_api_pause(peer):
    peer.pause()
    peer.change(peer_options(window=5))
    assert peer.pool.held == PAUSED_BY_CALL


async def test_changed_options_reach_the_queue_backlog_spool_and_pool(peer, fake_connections):
    fake_connections.last.open()
    changed = peer_options(
        window=5,
        queue={"size": 30, "spillFraction": 0.2},
        deadLetter={"maxTries": 9},
        deferral={"maxTries": 8, "minAge": "50s"},
        backlog={"rotateBytes": "1MB"},
    )
    peer.change(changed)
    assert (peer.feed.queue.size, peer.feed.queue.spill_fraction) == (30, 0.2)
    assert peer.feed.settler.poison.limits == DeadLetterPolicy(9, 8)
    assert peer.backlog.deferral_backoff.first == 50
    assert peer.spool.settings.rotate_bytes == 1_000_000
    assert peer.pool.settings.connection.window == 5
    assert fake_connections.last.ended


async def test_changing_only_the_queue_size_keeps_connections_open(peer, fake_connections):
    fake_connections.last.open()
    peer.change(peer_options(queue={"size": 30}))
    assert not fake_connections.last.ended


async def test_redis_available_event_clears_a_spill_full_error(peer):
    peer.backlog.error = SpillFullError("full")
    peer.on_redis_available()
    assert peer.backlog.error is None


async def test_redis_available_event_alone_does_not_clear_an_unavailable_error(peer):
    peer.backlog.error = SpillUnavailableError("away")
    peer.on_redis_available()
    assert peer.backlog.error


async def test_flush_moves_queued_articles_to_redis(env, peer, fake_connections):
    fake_connections.last.open(capacity=0)
    await offer(env, peer, 3)
    assert spilled(env) == 0
    assert await peer.flush() == 3
    assert spilled(env) == 3


async def test_flush_returns_only_after_redis_has_synced(env, peer, fake_connections):
    env.spill.redis.lazy = True
    fake_connections.last.open(capacity=0)
    await offer(env, peer, 3)
    flush = asyncio.ensure_future(peer.flush())
    await settle(IDLE)
    assert not flush.done()
    env.spill.redis.sync()
    peer.feed.poll()
    assert await flush == 3


async def test_stop_waits_for_in_flight_articles_and_spills_the_rest(env, peer, fake_connections):
    fake_connections.last.open()
    await offer(env, peer, 5)
    tokens = fake_connections.last.feed.take(2)
    fake_connections.last.unanswered = 2
    stop = asyncio.ensure_future(peer.stop(5.0))
    await settle(IDLE)
    assert not stop.done()
    fake_connections.last.feed.settle(Outcome.ACCEPTED, tokens, "239")
    fake_connections.last.end("the service is shutting down")
    await stop
    assert spilled(env) == 3
    assert peer.feed.checkpoint == 4
    (streams,) = env.spill.redis.owners.values()
    assert streams.lease is None


async def test_stop_writes_deferred_articles_to_redis(env, peer, fake_connections):
    fake_connections.last.open()
    await offer(env, peer, 3)
    fake_connections.last.feed.settle(Outcome.DEFERRED, fake_connections.last.feed.take(3), "431")
    await peer.stop(5.0)
    assert spilled(env, Kind.DEFERRED) == 3
    assert peer.feed.checkpoint == 2


async def test_stop_without_redis_leaves_articles_pending_in_the_feed_log(env, peer):
    env.spill.redis.unavailable = True
    await offer(env, peer, 3)
    await peer.stop(5.0)
    assert peer.feed.checkpoint == -1
    assert list(env.log.owed(env.number)) == [0, 1, 2]


async def test_stop_times_out_when_redis_is_full(env, peer, fake_connections):
    fake_connections.last.open(capacity=0)
    await offer(env, peer, 3)
    env.spill.redis.room = 0
    await peer.stop(0.01)
    assert peer.feed.checkpoint == -1


async def test_detaching_a_peer_closes_its_connections_and_keeps_its_streams(env, peer, fake_connections):
    await offer(env, peer, 3)
    fake_connections.last.open()
    await peer.detach(1)
    assert (fake_connections.last.ended, fake_connections.last.grace) == ("the peer was detached", 1)
    assert env.spill.redis.owners


async def test_a_peer_can_be_detached_without_redis(env, peer):
    env.spill.redis.unavailable = True
    await peer.detach(1)
    assert env.spill.redis.owners


async def test_flush_does_nothing_when_the_backlog_is_disabled(env):
    peer = new_peer(env, backlog={"enabled": False})
    peer.start(env.tasks)
    await settle(IDLE)
    await offer(env, peer, 3)
    assert await peer.flush() == 0
    assert len(peer.feed.queue) == 3


async def test_peer_is_connected_only_during_its_feed_hours(env, fake_connections):
    # The clock begins on 14 November 2023, a Tuesday, at 22:13:20 UTC.
    peer = new_peer(env, hours={"windows": [{"days": ["Tue"], "start": "23:00", "end": "01:00"}]})
    peer.start(env.tasks)
    await settle(IDLE)
    assert peer.pool.held == "outside spec.hours"
    assert not fake_connections.created
    env.clock.advance(3600)
    peer.poll()
    await offer(env, peer, 1)
    await settle(IDLE)
    assert peer.pool.held == ""
    assert len(fake_connections.created) == 1
    fake_connections.last.open()
    env.clock.advance(2 * 3600)
    peer.poll()
    assert fake_connections.last.ended == "outside spec.hours"


async def test_pause_takes_precedence_over_feed_hours(env, fake_connections):
    peer = new_peer(env, pause=True, hours={"windows": [{"start": "22:00", "end": "23:00"}]})
    peer.start(env.tasks)
    assert peer.pool.held == "spec.pause is set"
    peer.poll()
    assert peer.pool.held == "spec.pause is set"


async def test_polling_a_stopping_peer_does_not_reconnect_it(env, fake_connections):
    peer = new_peer(env)
    peer.start(env.tasks)
    await settle(IDLE)
    fake_connections.last.open()
    fake_connections.last.unanswered = 1
    stopping = env.tasks.spawn("stop", lambda: peer.stop(5))
    await settle()
    peer.poll()
    assert peer.pool.held == "the service is shutting down"
    fake_connections.last.unanswered = 0
    fake_connections.last.end("the service is shutting down")
    await stopping
    assert len(fake_connections.created) == 1
