"""State that an announcer restores after kill -9, with its jobs in Redis."""

import pytest

from forebay.pb.announcer.v1 import announcer_pb2 as pb
from support.announcer.announce_requests import announce
from support.announcer.trackers import GOOD, V4, Reply, failure_reply
from support.common.eventually import eventually

pytestmark = pytest.mark.slow


async def scheduled(server):
    async with server.client() as client:
        return (await client.queue()).scheduled


@pytest.fixture
async def server(valkey, make_announcer, tracker):
    server = make_announcer(valkey.url, forwarding={"retryBase": "4s"})
    server.forwarder("one", tracker.url())
    await server.start()
    await eventually(server.is_healthy)
    return server


async def test_a_scheduled_job_runs_at_its_time_after_kill_9(server, tracker, valkey):
    tracker.replies["/announce"] = Reply(status=503)
    await announce(server)
    await eventually(lambda: scheduled(server))
    await eventually(lambda: persisted_job_count(valkey))
    server.running.kill()
    tracker.replies["/announce"] = GOOD
    tracker.requests.clear()
    await server.start()
    await eventually(lambda: tracker.requests, within=60)
    async with server.client() as client:
        await eventually(lambda: nothing_pending(client))
    assert len(tracker.requests) == 1


async def test_client_gets_upstream_peers_after_a_job_has_outlasted_its_swarm(server, tracker, valkey):
    tracker.replies["/announce"] = Reply(status=503)
    await announce(server)
    await eventually(lambda: scheduled(server))
    await eventually(lambda: persisted_job_count(valkey))
    server.running.kill()
    tracker.replies["/announce"] = GOOD
    tracker.requests.clear()
    await server.start()
    await eventually(lambda: tracker.requests)
    async with server.client() as client:
        await eventually(lambda: nothing_pending(client))
        await announce(server)
        await eventually(lambda: nothing_pending(client))
    assert (await announce(server))[b"peers"] == V4


async def test_every_job_that_the_queue_shows_is_in_redis(server, tracker, valkey):
    tracker.replies["/announce"] = failure_reply(retry_in=5)
    async with server.client() as client:
        for number in range(100):
            await announce(server, torrent=f"torrent {number}")
            shown = (await client.queue()).pending
            assert shown == number + 1
            assert await persisted_job_count(valkey) >= shown


async def persisted_job_count(valkey):
    keys = await valkey.command("KEYS", "*/jobs}:T")
    return sum([await valkey.command("ZCARD", key) for key in keys])


async def nothing_pending(client):
    return (await client.queue()).pending == 0


async def test_disabled_forwarder_stays_disabled_after_a_kill_until_enabled(server, tracker):
    tracker.replies["/announce"] = failure_reply(retry_in="never")
    await announce(server)
    async with server.client() as client:
        await eventually(lambda: is_disabled(client))
    await eventually(lambda: list((server.directory / "data").rglob("forwarders.json")))
    server.running.kill()
    await server.start()
    async with server.client() as client:
        assert await is_disabled(client)
        await client.enable("one")
    tracker.requests.clear()
    await announce(server, torrent="other")
    await eventually(lambda: tracker.requests)


async def is_disabled(client):
    (one,) = await client.forwarders()
    return one.condition == pb.FORWARDER_CONDITION_DISABLED


async def test_announcer_serves_without_redis_and_reports_spill_unavailable(server, valkey):
    await valkey.stop()
    server.running.kill()
    await server.start()
    assert b"interval" in await announce(server)
    degradation = await eventually(lambda: spill_degradation(server))
    assert degradation.reason == "SpillUnavailable"
    await valkey.start()
    await eventually(server.is_healthy, within=60)


async def spill_degradation(server):
    return next((each for each in await server.degradations() if each.kind == "Spill"), None)
