"""A flood of announces creates jobs faster than they can be written to Redis."""

import asyncio
import socket
from struct import pack

import pytest

from forebay.announcer.forwarding import backpressure
from forebay.announcer.frontends.announce_handler import AnnounceHandler
from forebay.announcer.frontends.grpc_handler import GrpcHandler
from forebay.announcer.frontends.http_handler import HttpHandler
from forebay.announcer.frontends.udp_handler import UdpHandler
from forebay.announcer.frontends.udp_server import UdpServer
from forebay.announcer.persistence import overflow_stream
from forebay.announcer.wire.connection_id import ConnectionIds
from forebay.common.network.address import Address
from forebay.pb.announcer.v1 import announcer_pb2 as pb
from support.announcer.persisted_jobs import loaded, run_incarnation
from support.announcer.swarms import make_announce_handler
from support.common.eventually import eventually

pytestmark = pytest.mark.slow

TORRENTS = [b"%020d" % number for number in range(200)]
FORWARDERS = 5
PEER, LOOPBACK = b"p" * 20, bytes([127, 0, 0, 1])


async def flood_grpc(handler, clock):
    batch = [pb.ClientAnnounce(info_hash=each, peer_id=PEER, port=6881, left=1) for each in TORRENTS]
    await GrpcHandler(handler).announce_all(batch, LOOPBACK, clock.monotonic())


async def flood_http(handler, clock):
    frontend = HttpHandler(handler, {})
    query = b"info_hash=%b&peer_id=%b&port=6881&left=1&uploaded=0&downloaded=0"
    responses = [frontend.announce(query % (each, PEER), LOOPBACK, clock.monotonic()) for each in TORRENTS]
    await asyncio.gather(*filter(asyncio.isfuture, responses))


async def flood_udp(handler, clock):
    ids = ConnectionIds(bytes(32))
    server = UdpServer(UdpHandler(handler, ids), clock)
    port = await server.start(Address("127.0.0.1", 0))
    head = ids.make(LOOPBACK, clock.monotonic()) + pack(">I4s", 1, b"tran")
    counters = server.handler.counters
    try:
        with socket.socket(type=socket.SOCK_DGRAM) as client:
            for each in TORRENTS:
                client.sendto(head + each + PEER + pack(">QQQIIIiH", 0, 1, 0, 2, 0, 0, -1, 6881), ("127.0.0.1", port))
            await eventually(lambda: counters.announces + counters.failures == len(TORRENTS))
    finally:
        server.stop()


@pytest.fixture
async def announcer(valkey, clock, monkeypatch):
    """An announcer with room for one job in its queue, and for two batches of packets in its write buffer."""
    monkeypatch.setattr(overflow_stream, "MAX_UNWRITTEN", 2 * 64 * FORWARDERS)
    async with run_incarnation(valkey.url, clock, overflow=True, forwarders=FORWARDERS, queue_size=1) as instance:
        await eventually(loaded(instance))
        plain = make_announce_handler()
        instance.handler = AnnounceHandler(plain.table, plain.access, plain.settings, instance.core.handle_announce)
        instance.handler.backpressure = instance.store.backpressure
        yield instance


@pytest.mark.parametrize("flood", [flood_grpc, flood_http, flood_udp])
async def test_every_job_of_a_flood_is_stored(announcer, clock, monkeypatch, flood):
    monkeypatch.setattr(backpressure, "MAX_WAIT", 600)
    await flood(announcer.handler, clock)
    counters = announcer.core.jobs.counters
    assert (counters.refused_full, counters.dropped_full) == (0, 0)
    await eventually(lambda: announcer.store.spilled == len(TORRENTS) * FORWARDERS - 1)


async def test_clients_are_answered_while_redis_stalls(announcer, valkey, clock, monkeypatch):
    monkeypatch.setattr(backpressure, "MAX_WAIT", 0.01)
    valkey.freeze()
    try:
        await flood_grpc(announcer.handler, clock)
    finally:
        valkey.thaw()
    assert announcer.core.jobs.counters.refused_full
