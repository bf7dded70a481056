"""Announcer shutdown with in-flight requests and spilled jobs."""

import asyncio
import signal

import pytest

from support.announcer.announce_requests import announce
from support.announcer.trackers import HttpTracker
from support.common.eventually import eventually

pytestmark = pytest.mark.slow


async def degradation_reasons(server):
    return [each.reason for each in await server.degradations()]


async def is_persisting(server):
    """Return whether jobs are being persisted in Redis."""
    return not await degradation_reasons(server)


@pytest.fixture
async def server(valkey, make_announcer, tracker):
    """Start an announcer with one worker and a queue of ten jobs that overflows to Redis."""
    forwarding = {"workers": 1, "maxWorkers": 1, "queueSize": 10, "overflow": "spill", "throttleTop": 0}
    server = make_announcer(valkey.url, forwarding=forwarding)
    server.forwarder("one", tracker.url())
    await server.start()
    await eventually(lambda: is_persisting(server))
    return server


async def queue(server):
    async with server.client() as client:
        return await client.queue()


async def wait_for_exit(server):
    """Wait for the process to exit and return its status."""
    await eventually(lambda: not server.running.running)
    return server.running.status


async def test_in_flight_request_finishes_at_shutdown_and_is_not_resent(server, tracker):
    tracker.gate.clear()
    await announce(server)
    await eventually(lambda: tracker.requests)
    server.running.send(signal.SIGTERM)
    await eventually(lambda: refuses_connections(server))
    tracker.gate.set()
    assert await wait_for_exit(server) == 0
    await server.start()
    await eventually(lambda: is_persisting(server))
    assert (await queue(server)).pending == 0
    assert len(tracker.requests) == 1


async def refuses_connections(server):
    """Return whether the HTTP listener is closed."""
    try:
        _, writer = await asyncio.open_connection("127.0.0.1", server.port)
    except OSError:
        return True
    writer.close()
    return False


async def test_request_that_outlasts_the_shutdown_grace_is_resent_after_restart(server, tracker):
    tracker.gate.clear()
    await announce(server)
    await eventually(lambda: tracker.requests)
    server.running.send(signal.SIGTERM)
    assert await wait_for_exit(server) == 0
    tracker.gate.set()
    tracker.requests.clear()
    await server.start()
    await eventually(lambda: tracker.requests)


async def test_spilled_jobs_survive_a_restart_and_are_sent_in_order(server, tracker):
    tracker.gate.clear()
    torrents = [f"torrent-{number:02}" for number in range(30)]
    for torrent in torrents:
        await announce(server, torrent)
    await eventually(lambda: tracker.requests)
    status = await queue(server)
    assert (status.depth, status.spilled, status.refused_full, status.dropped_full) == (10, 19, 0, 0)
    metrics = await server.metrics()
    assert metrics["forebay_announcer_queue_spilled",] == 19
    server.running.send(signal.SIGTERM)
    await eventually(lambda: refuses_connections(server))
    tracker.gate.set()
    assert await wait_for_exit(server) == 0
    await server.start()
    await eventually(lambda: len(tracker.requests) == 30)
    assert [request.raw_bytes("info_hash").rstrip(b".").decode() for request in tracker.requests] == torrents
    await eventually(lambda: idle(server))


async def idle(server):
    status = await queue(server)
    return (status.pending, status.spilled) == (0, 0)


async def test_redis_url_change_requires_a_restart_but_other_changes_apply(server, tracker):
    other = HttpTracker()
    await other.start()
    server.spill["url"] = "redis://127.0.0.1:1/0"
    server.forwarder("two", other.url())
    results = await server.apply()
    (violation,) = results["Spill/spill"].violations
    assert violation.description == "the URL changed: restart the service to use the new Redis server"
    assert results["Forwarder/two"].applied
    await announce(server)
    await eventually(lambda: other.requests)
    assert await is_persisting(server)
    await other.stop()
