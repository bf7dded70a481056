"""A real announcer is killed by `kill -9`, or stopped, and started again."""

import asyncio
import time
from collections import Counter
from contextlib import suppress

import pytest

from support.announcer.fast_timers import FastAnnouncer
from support.announcer.trackers import GOOD, HttpTracker, Reply, failure_reply
from support.common.eventually import eventually
from support.peers.valkey import Valkey

pytestmark = pytest.mark.slow

WORKERS = 4
NO_LIMITS = {"rateLimitThreshold": 100, "rateLimitBurst": 1_000_000, "throttleTop": 0}


class Upstream(HttpTracker):
    """A tracker that delays each response and records the announced torrents in order."""

    delay = 0.02

    async def answer_all(self, reader, writer, connection):
        while True:
            request = self.request(await reader.readuntil(b"\r\n\r\n"), connection)
            await self.gate.wait()
            with suppress(asyncio.CancelledError):
                await asyncio.sleep(self.delay)
            writer.write(self.replies.get(request.path, Reply(status=404)).raw_bytes())

    def torrents(self):
        return [int(request.raw_bytes("info_hash").rstrip(b".")) for request in self.requests]


@pytest.fixture
async def upstream():
    tracker = Upstream()
    await tracker.start()
    yield tracker
    await tracker.stop()


@pytest.fixture
async def make_announcer(tmp_path):
    """Return a factory for announcers that are not started yet."""
    announcers = []

    def create(redis="", **forwarding):
        announcers.append(FastAnnouncer(tmp_path, redis, forwarding={"workers": WORKERS, **NO_LIMITS, **forwarding}))
        return announcers[-1]

    yield create
    for announcer in announcers:
        await announcer.close()


def torrent(number):
    return b"%d" % number


async def announce_all(announcer, numbers):
    for number in numbers:
        assert b"failure" not in await announcer.announce(torrent(number))


async def start_with_backlog(announcer, upstream, jobs):
    """Queue jobs while the tracker holds its answers, so that they remain however long the announces take."""
    upstream.gate.clear()
    announcer.forwarder("one", upstream.url(), timeout="2m")
    await announcer.start()
    await eventually(lambda: has_redis(announcer))
    await announce_all(announcer, range(jobs))


async def kill_after(announcer, upstream, requests):
    """Answer `requests` more requests, then kill and restart the announcer with responses held."""
    seen = len(upstream.requests)
    upstream.gate.set()
    await eventually(lambda: len(upstream.requests) >= seen + requests)
    await announcer.kill()
    upstream.gate.clear()
    await announcer.start()


async def persisted_job_count(valkey: Valkey):
    """Count the persisted jobs that are queued, scheduled or in flight."""
    names = await valkey.command("KEYS", "*/jobs}:T")
    return await valkey.command("ZCARD", names[0]) if names else 0


async def test_killed_announcer_loses_no_jobs_and_resends_only_those_in_flight(make_announcer, valkey, upstream):
    announcer = make_announcer(valkey.url, maxWorkers=WORKERS)
    await start_with_backlog(announcer, upstream, 400)
    for _ in range(3):
        await kill_after(announcer, upstream, 40)
    upstream.gate.set()
    await eventually(lambda: len(set(upstream.torrents())) == 400)
    await eventually(lambda: has_no_persisted_jobs(valkey))
    announced = Counter(upstream.torrents())
    assert sum(announced.values()) - 400 <= 3 * WORKERS
    assert max(announced.values()) <= 4


async def has_no_persisted_jobs(valkey):
    return await persisted_job_count(valkey) == 0


async def test_graceful_restart_sends_each_job_exactly_once(make_announcer, valkey, upstream):
    announcer = make_announcer(valkey.url)
    await start_with_backlog(announcer, upstream, 200)
    upstream.gate.set()
    await eventually(lambda: len(upstream.requests) >= 50)
    await announcer.stop()
    assert len(upstream.requests) < 200
    await announcer.start()
    await eventually(lambda: has_no_persisted_jobs(valkey))
    assert sorted(upstream.torrents()) == list(range(200))


@pytest.mark.parametrize("stop_method", ["kill", "stop"])
async def test_scheduled_retries_run_when_due_after_a_process_restart(make_announcer, valkey, upstream, stop_method):
    announcer = make_announcer(valkey.url, retryBase="1m", attempts=2)
    upstream.replies["/refusing"] = failure_reply()
    announcer.forwarder("one", upstream.url("/refusing"))
    await announcer.start()
    await eventually(lambda: has_redis(announcer))
    earliest = time.time() + 120  # the first retry waits twice `retryBase`
    await announce_all(announcer, range(20))
    await eventually(lambda: due_after(valkey, earliest, 20))
    await getattr(announcer, stop_method)()
    upstream.replies["/refusing"] = GOOD
    await announcer.start()
    await eventually(lambda: scheduled(announcer, 20))
    assert len(upstream.requests) == 20
    await getattr(announcer, stop_method)()
    announcer.ahead = earliest - time.time() - 2  # skip all but 2 s of the wait
    await announcer.start()
    await eventually(lambda: len(upstream.requests) > 20)
    assert time.time() + announcer.ahead >= earliest
    await eventually(lambda: has_no_persisted_jobs(valkey))
    assert sorted(upstream.torrents()[20:]) == list(range(20))


async def due_after(valkey, moment, number):
    """Return whether Redis holds `number` jobs that are due after `moment`."""
    names = await valkey.command("KEYS", "*/jobs}:T")
    return names and await valkey.command("ZCOUNT", names[0], int(moment * 1e6), "+inf") == number


async def scheduled(announcer, number):
    return (await announcer.queue()).scheduled == number


async def test_spilled_jobs_are_sent_in_order_across_kills(make_announcer, valkey, upstream):
    announcer = make_announcer(valkey.url, workers=1, maxWorkers=1, queueSize=10, overflow="spill")
    upstream.delay = 0.01
    await start_with_backlog(announcer, upstream, 300)
    assert (await announcer.queue()).spilled > 0
    for _ in range(2):
        await kill_after(announcer, upstream, 50)
    upstream.gate.set()
    await eventually(lambda: len(set(upstream.torrents())) == 300)
    announced = upstream.torrents()
    assert list(dict.fromkeys(announced)) == list(range(300))
    assert len(announced) - 300 <= 2
    queue = await announcer.queue()
    assert (queue.refused_full, queue.dropped_full) == (0, 0)


async def has_redis(announcer):
    return not await announcer.degradations()


async def test_swarms_are_restored_after_a_kill(make_announcer):
    announcer = make_announcer()
    await announcer.start()
    for number in range(30):
        await announcer.announce(b"torrent", torrent(number), port=1000 + number)
    before = snapshot_mtime(announcer)
    await eventually(lambda: snapshot_mtime(announcer) != before)
    before = snapshot_mtime(announcer)
    await eventually(lambda: snapshot_mtime(announcer) != before)
    await announcer.kill()
    await announcer.start()
    assert (await announcer.queue()).peers == 30
    assert b"10:incompletei30e" in await announcer.announce(b"torrent", torrent(0), port=1000)


def snapshot_mtime(announcer):
    """Return the modification time of the snapshot, or 0 if there is none."""
    file = announcer.data / "swarms"
    return file.stat().st_mtime_ns if file.exists() else 0


async def test_swarms_are_restored_after_a_graceful_stop(make_announcer):
    announcer = make_announcer()
    await announcer.start()
    await announcer.announce(b"torrent")
    await announcer.stop()
    await announcer.start()
    assert (await announcer.queue()).peers == 1


async def test_retry_never_disables_a_forwarder_across_kills_until_it_is_enabled(make_announcer, upstream):
    upstream.replies["/never"] = failure_reply(retry_in="never")
    announcer = make_announcer()
    announcer.forwarder("one", upstream.url("/never"))
    await announcer.start()
    await announcer.announce(torrent(1))
    await eventually(lambda: (announcer.data / "forwarders.json").exists())
    for _ in range(2):
        await announcer.kill()
        await announcer.start()
        assert await announcer.conditions() == {"one": "DISABLED"}
        await announcer.announce(torrent(2))
    assert upstream.torrents() == [1]
    async with announcer.client() as client:
        await client.enable("one")
    await announcer.stop()
    await announcer.start()
    assert await announcer.conditions() == {"one": "ENABLED"}


async def test_spec_change_during_downtime_clears_retry_never(make_announcer, upstream):
    announcer = make_announcer()
    announcer.forwarder("one", upstream.url("/never"))
    await announcer.start()
    await announcer.announce(torrent(1))
    await eventually(lambda: (announcer.data / "forwarders.json").exists())
    await announcer.stop()
    announcer.forwarder("one", upstream.url("/announce"))
    await announcer.start()
    await announcer.announce(torrent(2))
    await eventually(lambda: upstream.torrents() == [1, 2])
