"""Announces that come back: through a forwarding loop, or as a peer in a tracker's response."""

import asyncio
from contextlib import AsyncExitStack, closing
from socket import inet_aton

import pytest

from forebay.announcer import messages
from forebay.announcer.announce import Announce, Event
from forebay.announcer.errors import TableFullError
from forebay.announcer.forwarding.forwarder_spec import ForwarderSpec
from forebay.announcer.swarms.swarm_table import SwarmLimits
from forebay.announcer.tracker import Tracker
from forebay.api.v1alpha1 import AnnouncerSpec
from forebay.common.clock import SystemClock
from forebay.runtime import Supervisor
from forebay.runtime.memory import PROCESS, Pressure
from support.announcer.trackers import HttpTracker, bencoded_reply
from support.common.eventually import eventually
from support.common.ports import free_port

pytestmark = pytest.mark.slow

TORRENT, CLIENT = b"t" * 20, inet_aton("192.0.2.5")
PORT = (6881).to_bytes(2)
REAL = inet_aton("192.0.2.9") + PORT


@pytest.fixture
async def start(tmp_path):
    """Start a tracker in this process, with one forwarder."""
    async with AsyncExitStack() as stack:

        async def start(url, port=0, ip="", **spec):
            listener, tasks = {"port": port or free_port()}, Supervisor(SystemClock())
            (directory := tmp_path / str(listener["port"])).mkdir()
            tracker = Tracker(
                AnnouncerSpec(listeners={"http": listener, "udp": listener}, **spec), directory, SystemClock()
            )
            await tracker.open([ForwarderSpec(name="up", url=url, ip=ip)], [])
            tracker.start(tasks)
            stack.push_async_callback(tracker.close, tasks)
            assert not await tracker.listen("127.0.0.1")
            return tracker

        yield start


@pytest.fixture
async def upstream():
    tracker = HttpTracker()
    await tracker.start()
    yield tracker
    await tracker.stop()


def seed(tracker, event=Event.STARTED, torrent=TORRENT):
    announce = Announce(torrent, b"p" * 20, 6881, 0, 0, 0, event, None, b"key1", CLIENT)
    tracker.handler.register(announce, asyncio.get_running_loop().time())


def peers(tracker, torrent=TORRENT):
    return tracker.table.get(torrent).compact(4, -1, False, 50, lambda: 0.0)


@pytest.mark.parametrize("scheme", ["http", "udp"])
async def test_forwarder_to_the_announcer_itself_reports_a_forwarding_loop(start, scheme):
    port = free_port()
    tracker = await start(f"{scheme}://127.0.0.1:{port}/announce", port)
    seed(tracker)
    await eventually(lambda: "forwarding loop" in tracker.forwarders()[0].last_error)
    assert peers(tracker) == CLIENT + PORT


async def test_forwarding_ring_terminates_and_preserves_the_client_address(start):
    ports = [free_port() for _ in range(3)]
    urls = [f"{scheme}://127.0.0.1:{port}/announce" for scheme, port in zip(("udp", "http", "udp"), ports, strict=True)]
    ring = [await start(urls[(at + 1) % 3], ports[at], announces={"upstreamWait": "0s"}) for at in range(3)]
    for count, event in enumerate((Event.STARTED, Event.COMPLETED), 1):
        seed(ring[0], event)
        await eventually(lambda count=count: all(each.forwarders()[0].samples == count for each in ring))
        assert (ring[0].handler.returned, ring[0].queue().pending) == (count, 0)
    assert peers(ring[0]) == CLIENT + PORT


@pytest.mark.parametrize(
    ("address", "ip", "fields"),
    [("127.0.0.1", "", {}), ("192.0.2.1", "192.0.2.1", {}), ("192.0.2.1", "", {"external_ip": inet_aton("192.0.2.1")})],
    ids=["source address", "externalIp", "external ip in the response"],
)
async def test_own_address_is_filtered_from_upstream_peers(start, upstream, address, ip, fields):
    neighbor = inet_aton(address) + (7000).to_bytes(2)
    upstream.replies["/echo"] = bencoded_reply(
        interval=900, peers=inet_aton(address) + PORT + REAL + neighbor, **fields
    )
    tracker = await start(upstream.url("/echo"), ip=ip)
    seed(tracker)
    await eventually(lambda: tracker.forwarders()[0].samples)
    assert peers(tracker) == CLIENT + PORT + REAL + neighbor


async def test_nat_address_is_learned_from_a_single_peer_swarm(start, upstream):
    echo, tracker = inet_aton("192.0.2.1") + PORT, await start(upstream.url("/echo"))
    for count, (torrent, others) in enumerate(((TORRENT, b""), (b"u" * 20, REAL)), 1):
        upstream.replies["/echo"] = bencoded_reply(interval=900, peers=echo + others, complete=count, incomplete=0)
        seed(tracker, torrent=torrent)
        await eventually(lambda count=count: tracker.forwarders()[0].samples == count)
        assert peers(tracker, torrent) == CLIENT + PORT + others


async def test_a_warning_is_shown_without_the_passkey(start, upstream):
    upstream.replies["/s3cr3tkey/announce"] = bencoded_reply(interval=900, warning_message="s3cr3tkey expires soon")
    tracker = await start(upstream.url("/s3cr3tkey/announce"))
    seed(tracker)
    await eventually(lambda: tracker.forwarders()[0].samples)
    assert messages.forwarder(tracker.forwarders()[0], 0.0).warning == "… expires soon"


async def test_an_open_connection_loses_its_trust_when_its_proxy_is_removed(start, upstream):
    tracker = await start(upstream.url(), announces={"trustedProxies": ["127.0.0.1"], "upstreamWait": "0s"})
    reader, writer = await asyncio.open_connection("127.0.0.1", tracker.listeners.http_port)
    with closing(writer):
        for torrent, address in ((TORRENT, CLIENT), (b"u" * 20, inet_aton("127.0.0.1"))):
            target = b"/announce?info_hash=%b&peer_id=%b&port=6881" % (torrent, b"p" * 20)
            writer.write(b"GET %b HTTP/1.1\r\nX-Forwarded-For: 192.0.2.5\r\n\r\n" % target)
            await reader.readuntil(b"\r\n\r\n")
            assert peers(tracker, torrent).startswith(address + PORT)
            tracker.configure(AnnouncerSpec(listeners=tracker.spec.listeners), [], [])
            await tracker.listen("127.0.0.1")


async def test_the_lifetime_of_connection_ids_is_configurable(start, upstream):
    ids = (await start(upstream.url(), announces={"connectionIdLifetime": "12h"})).listeners.connection_ids
    issued = ids.make(CLIENT, 100.0)
    assert [ids.is_valid(issued, CLIENT, 100.0 + age) for age in (12 * 3600, 12 * 3600 + 1)] == [True, False]


@pytest.mark.parametrize("limit", ["swarms", "memory"])
async def test_a_full_tracker_is_reported_and_does_not_forward_what_it_refuses(start, upstream, monkeypatch, limit):
    tracker = await start(upstream.url())
    seed(tracker)
    if limit == "memory":
        monkeypatch.setattr(PROCESS, "pressure", lambda: Pressure.CRITICAL)
        await eventually(lambda: tracker.table.is_out_of_memory)
    else:
        tracker.table.limits = SwarmLimits(max_swarms=1)
    with pytest.raises(TableFullError):
        seed(tracker, torrent=b"u" * 20)
    assert not tracker.dispatcher.jobs.pending.forwarders(b"u" * 20, b"p" * 20)
    seed(tracker)
    assert [each.reason for each in tracker.refusals.degradations()] == ["TrackerFull"]
