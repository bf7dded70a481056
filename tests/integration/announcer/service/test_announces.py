"""HTTP, UDP and gRPC announces share one swarm table."""

import asyncio
import socket
import struct

import pytest

from forebay.common.errors import InvalidArgumentError, UnavailableError
from support.announcer import announce_client
from support.announcer.announce_requests import announce, client_announce, get, padded_id
from support.announcer.trackers import V4
from support.common.eventually import eventually

pytestmark = pytest.mark.slow


@pytest.fixture
async def server(make_announcer):
    server = make_announcer()
    await server.start()
    return server


async def udp_announce(port, torrent, peer, own_port, ip=bytes(4)):
    """Announce over UDP from 127.0.0.1 and return the compact peer list."""
    loop = asyncio.get_running_loop()
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        sock.setblocking(False)
        sock.connect(("127.0.0.1", port))
        await loop.sock_sendall(sock, struct.pack(">QII", 0x41727101980, 0, 7))
        async with asyncio.timeout(30):
            answer = await loop.sock_recv(sock, 2048)
        packet = answer[8:16] + struct.pack(">II", 1, 8) + padded_id(torrent) + padded_id(peer)
        packet += struct.pack(">QQQI4sIiH", 0, 100, 0, 0, ip, 0, -1, own_port)
        await loop.sock_sendall(sock, packet)
        async with asyncio.timeout(30):
            return (await loop.sock_recv(sock, 2048))[20:]


async def test_http_udp_and_grpc_clients_find_each_other(server):
    await announce(server, peer="over-http", port=1001)
    assert await udp_announce(server.port, "torrent", "over-udp", 1002) == bytes([127, 0, 0, 1, 3, 233])
    async with server.client() as client:
        (answer,) = await client.announce([client_announce(peer="over-grpc", port=1003)])
    assert {(peer.ip, peer.port) for peer in answer.peers} == {("127.0.0.1", 1001), ("127.0.0.1", 1002)}
    assert (answer.complete, answer.incomplete, answer.interval, answer.min_interval) == (0, 3, 1800, 900)
    peers = (await announce(server, peer="late", port=1004))[b"peers"]
    assert bytes([10, 0, 0, 1, 3, 235]) in [peers[at : at + 6] for at in range(0, len(peers), 6)]


async def test_scrape_and_swarm_list_report_seeder_and_leecher_counts(server):
    await announce(server, peer="seeder", left=0)
    await announce(server, peer="leecher", port=1001)
    async with server.client() as client:
        seen, unknown = await client.scrape(padded_id("torrent"), padded_id("other"))
        listed = [swarm async for swarm in client.swarms()]
    assert (seen.complete, seen.incomplete, seen.downloaders) == (1, 1, 1)
    assert (unknown.info_hash, unknown.complete, unknown.incomplete) == (padded_id("other"), 0, 0)
    assert listed == [seen]
    answer = await get(server, "/scrape", info_hash=padded_id("torrent"))
    assert answer[b"files"][padded_id("torrent")][b"complete"] == 1


async def test_swarms_are_listed_in_pages(server):
    torrents = sorted(f"torrent-{number:03}" for number in range(2005))
    async with server.client() as client:
        for start in range(0, len(torrents), 1000):
            await client.announce([client_announce(torrent) for torrent in torrents[start : start + 1000]])
        listed = [swarm.info_hash async for swarm in client.swarms()]
    assert listed == [padded_id(torrent) for torrent in torrents]


@pytest.mark.parametrize(
    ("fields", "failure"),
    [
        pytest.param({"info_hash": b"short"}, "info_hash must be 20 bytes, not 5", id="info hash"),
        pytest.param({"peer_id": b""}, "peer_id must be 20 bytes, not 0", id="peer id"),
        pytest.param({"port": 0}, "invalid port 0: must be between 1 and 65535", id="port 0"),
        pytest.param({"port": 70_000}, "invalid port 70000: must be between 1 and 65535", id="port too large"),
        pytest.param({"ip": "10.0.0"}, "invalid ip '10.0.0': must be an IPv4 or IPv6 address", id="ip"),
        pytest.param({"key": bytes(33)}, "key must be at most 32 bytes, not 33", id="key"),
        pytest.param({"event": 9}, "unknown event 9", id="event"),
    ],
)
async def test_invalid_announce_does_not_fail_the_rest_of_its_batch(server, fields, failure):
    async with server.client() as client:
        invalid, valid = await client.announce([client_announce(**fields), client_announce(peer="other")])
    assert invalid.failure == failure
    assert valid.failure == ""
    assert valid.incomplete == 1


async def test_invalid_batch_size_or_info_hash_length_is_rejected(server):
    async with server.client() as client:
        with pytest.raises(InvalidArgumentError, match="announces must have 1 to 1000 entries, not 1001"):
            await client.announce([client_announce()] * 1001)
        with pytest.raises(InvalidArgumentError, match="info_hashes must have 1 to 1000 entries, not 0"):
            await client.scrape()
        with pytest.raises(InvalidArgumentError, match="info_hashes\\[1\\] must be 20 bytes, not 3"):
            await client.scrape(padded_id("torrent"), b"abc")


async def test_metrics_count_announces_and_failures_per_frontend(server):
    await announce(server)
    await announce(server, port=0)
    await udp_announce(server.port, "torrent", "over-udp", 1002)
    async with server.client() as client:
        queue = await client.queue()
    assert (queue.peers, queue.swarms, queue.capacity, queue.max_workers) == (2, 1, 10_000, 20)
    metrics = await eventually(lambda: server.metrics())
    assert metrics["forebay_announcer_announces_total", "http"] == 1
    assert metrics["forebay_announcer_failures_total", "http"] == 1
    assert metrics["forebay_announcer_announces_total", "udp"] == 1


async def test_peers_are_restored_after_a_restart(server):
    await announce(server, peer="before", port=1001)
    assert server.running.stop() == 0
    await server.start()
    assert (await announce(server, peer="after", port=1002))[b"peers"] == bytes([127, 0, 0, 1, 3, 233])


async def test_invalid_configuration_is_reported_and_the_announcer_keeps_serving(make_announcer):
    server = make_announcer()
    await server.start()
    server.spec = {"announces": {"interval": "1s"}}
    results = await server.apply()
    assert results["Announcer/lan"].violations[0].field == "spec.announces.interval"
    assert b"interval" in await announce(server)
    with pytest.raises(UnavailableError):
        async with make_announcer().client() as unreachable:
            await unreachable.queue()


@pytest.mark.parametrize(("network", "advertised"), [("127.0.0.0/8", "192.0.2.7"), ("10.0.0.0/8", "127.0.0.1")])
async def test_only_trusted_clients_may_state_their_address(make_announcer, network, advertised):
    server = make_announcer(announces={"trustedClients": [network]})
    await server.start()
    await announce(server, peer="http", port=1, ip="192.0.2.7")
    await announce(server, peer="unspecified", port=2, ip="::")
    await udp_announce(server.port, "torrent", "udp", 3, socket.inet_aton("192.0.2.7"))
    async with server.client() as client:
        (answer,) = await client.announce([client_announce()])
    assert {peer.port: peer.ip for peer in answer.peers} == {1: advertised, 2: "127.0.0.1", 3: advertised}
    assert (await announce(server, ip="seeder.example"))[b"external ip"] == socket.inet_aton("127.0.0.1")


async def test_client_gets_upstream_peers_after_one_that_wanted_none_and_after_a_restart(make_announcer, tracker):
    server = make_announcer(announces={"upstreamWait": "10s"})
    server.forwarder("public", tracker.url())
    await server.start()
    await announce(server, port=1, numwant=0)
    (request,) = await eventually(lambda: tracker.requests)
    assert request.parameters["numwant"] == "50"
    await server.stop()
    await server.start()
    assert (await announce(server, port=1))[b"peers"] == V4


async def test_udp_refresh_gets_a_short_interval_while_a_retry_waits(make_announcer, tracker):
    server = make_announcer(announces={"upstreamWait": "10s"})
    server.forwarder("public", tracker.url("/503"))
    await server.start()
    client = (server.url("udp"), padded_id("torrent"), padded_id("peer"), 6881, 1)
    for event in ("started", "", ""):
        response = await asyncio.to_thread(announce_client.udp_announce, *client, event)
        assert response["interval"] == 60
