"""Each service drains the backlog that its release left in Redis, also once it is packed: whole, once, and in order."""

import asyncio
from itertools import product

import pytest

from compat import backlogs
from compat.backlogs import BACKLOG_RELEASES, PACKED, BacklogServices
from compat.fixtures import by_tier, extract, unpack
from compat.router_backlog import join_viewers
from forebay.client import OutfeedClient
from integration.conduit.service.waiting import collect, wait_for_recovery
from support.announcer.trackers import HttpTracker
from support.common.eventually import eventually
from support.common.releases import releases_since
from support.peers.recording_peer import RecordingPeer
from support.peers.valkey import new_valkey
from support.router.threads import Inbox

FIXTURES = [
    *product(BACKLOG_RELEASES, ["backlogs"]),
    *product(releases_since("0.7.0"), ["packed-backlogs"]),
]


@pytest.fixture(
    params=[*by_tier(FIXTURES, slow={"backlogs"}), pytest.param(None, id="first-blocks", marks=pytest.mark.slow)],
    ids="-".join,
)
async def services(request):
    async with new_valkey() as valkey:
        facts = extract(*request.param, valkey.directory) if request.param else unpack(PACKED, valkey.directory)
        await valkey.start()
        services = BacklogServices(valkey.directory, valkey.url)
        services.resume(facts)
        services.waiting = facts["waiting"]
        try:
            yield services
        finally:
            for service in services.all:
                await service.close()


@pytest.fixture
async def peers(services):
    peers = {"absent": RecordingPeer(), "failing": RecordingPeer()}
    for name, peer in peers.items():
        await peer.start()
        services.outfeed.peer(name, peer.port)
    yield peers
    for peer in peers.values():
        await peer.stop()


def wire_forms(articles):
    return {article.message_id: article.wire for article in articles}


@pytest.mark.slow
async def test_outfeed_sends_its_backlog_and_replays_its_dead_letters(services, peers):
    absent, failing = peers["absent"], peers["failing"]
    await services.outfeed.start()
    await eventually(lambda: len(absent.articles) == backlogs.COUNT)
    assert list(absent.articles.items()) == list(wire_forms(backlogs.ARTICLES).items())
    async with OutfeedClient.connect(services.outfeed.address) as client:
        assert await client.replay("failing") == len(backlogs.DEAD_LETTERS)
    await services.outfeed.emptied()
    assert failing.articles == wire_forms(backlogs.DEAD_LETTERS)
    assert absent.repeats == []


@pytest.mark.slow
async def test_announcer_forwards_its_queued_and_spilled_jobs(services):
    services.announcer.spec["forwarding"]["queueSize"] = 500  # The job that was in flight needs a place too.
    tracker = HttpTracker()
    await tracker.start(**backlogs.TRACKER)
    try:
        await services.announcer.start()
        await eventually(lambda: len(tracker.requests) >= backlogs.COUNT)
    finally:
        await tracker.stop()
    assert [each.raw_bytes("info_hash") for each in tracker.requests] == backlogs.TORRENTS


@pytest.mark.slow
async def test_router_delivers_the_broadcasts_of_a_returning_thread(services):
    async def has_found_backlog():
        return (await services.router.view()).spilled_octets

    inbox, waiting = Inbox(), services.waiting["broadcasts"]
    await services.router.start()
    await eventually(has_found_backlog)
    async with services.router.process("viewer") as viewer:
        await join_viewers(viewer, inbox)
        await inbox.wait_for_messages(waiting)
    assert inbox.bodies == backlogs.READINGS[-waiting:]


@pytest.mark.slow
async def test_conduit_node_delivers_its_spilled_samples(services):
    received = []
    await services.conduit.start()
    async with services.edge() as edge, asyncio.timeout(60):
        async for delivery in edge.subscribe(backlogs.SPILLED_URI):
            received += delivery.payloads
            if received[-1] == backlogs.READINGS[-1]:
                break
    assert len(received) >= services.waiting["samples"]
    assert received == backlogs.READINGS[-len(received) :]


async def test_durable_subscription_holds_exactly_its_unacknowledged_samples(services):
    expected = backlogs.READINGS[backlogs.ACKNOWLEDGED :]
    await services.conduit.start()
    async with services.conduit.client() as client:
        await wait_for_recovery(client)
        async with client.consume("archive") as consumer:
            assert await collect(consumer, len(expected)) == expected
            assert (await client.subscription("archive")).samples == len(expected)
