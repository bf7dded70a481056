"""A torrent's first client gets upstream peers. The tracker runs in process; its upstream is a fake."""

import asyncio
import socket
import struct
from types import SimpleNamespace

import pytest

from forebay.announcer.forwarding.outcome import FailureCause, UpstreamResponse
from forebay.announcer.tracker import Tracker
from forebay.api.v1alpha1 import AnnouncerSpec
from forebay.common.clock import SystemClock
from forebay.runtime import Supervisor
from support.announcer import announce_client
from support.announcer.announce_requests import announce, client_announce, padded_id
from support.announcer.dispatcher_harness import failure, spec
from support.announcer.trackers import V4
from support.common.eventually import eventually
from support.common.fake_clock import FakeClock
from support.common.ports import free_port

pytestmark = pytest.mark.slow
PEERS = UpstreamResponse(1800.0, V4)
QUERY = b"info_hash=" + padded_id("torrent") + b"&peer_id=" + padded_id("peer") + b"&port=1&left=1"


@pytest.fixture
async def announcer(tmp_path):
    """A tracker with two forwarders, whose requests wait in `pending` for the test to answer them."""
    port, pending, tasks = free_port(), {}, Supervisor(SystemClock())
    listeners = {"http": {"port": port}, "udp": {"port": port}}
    tracker = Tracker(AnnouncerSpec(listeners=listeners, announces={"upstreamWait": "10s"}), tmp_path, FakeClock())

    async def send(forwarder, _):
        pending[forwarder.name] = asyncio.get_running_loop().create_future()
        return await pending[forwarder.name]

    async def answer(**outcomes):
        await eventually(lambda: len(pending) == 2)
        for name, outcome in outcomes.items():
            pending[name].set_result(outcome)

    tracker.pool._send = send
    await tracker.open([spec("a"), spec("b")], [])
    tracker.start(tasks)
    await tracker.listen("127.0.0.1")
    yield SimpleNamespace(port=port, tracker=tracker, answer=answer)
    await tracker.listeners.stop()
    await tasks.close()
    await tracker.upstreams.close()


async def test_http_is_answered_as_soon_as_one_forwarder_has_peers(announcer):
    async with asyncio.timeout(8):
        response, _ = await asyncio.gather(announce(announcer), announcer.answer(a=PEERS))
    assert (response[b"peers"], response[b"interval"]) == (V4, 1800)


async def test_a_forwarder_without_peers_does_not_end_the_wait_for_another(announcer):
    response, _ = await asyncio.gather(announce(announcer), announcer.answer(a=UpstreamResponse(1800.0), b=PEERS))
    assert response[b"peers"] == V4


async def test_first_udp_announce_returns_upstream_peers(announcer):
    call = asyncio.to_thread(
        announce_client.announce, f"udp://127.0.0.1:{announcer.port}", padded_id("torrent"), "peer", 1
    )
    response, _ = await asyncio.gather(call, announcer.answer(b=PEERS))
    assert (len(response["peers"]), response["interval"]) == (1, 1800)


async def test_first_grpc_announce_returns_upstream_peers(announcer):
    call = announcer.tracker.grpc_handler.announce_all([client_announce(), client_announce(port=0)], bytes(4), 1000.0)
    (first, invalid), _ = await asyncio.gather(call, announcer.answer(a=PEERS))
    assert ([peer.ip for peer in first.peers], bool(invalid.failure)) == (["192.0.2.1"], True)


async def test_short_interval_is_returned_once_when_all_forwarders_fail(announcer):
    refused = failure(FailureCause.CONNECTION_REFUSED)
    async with asyncio.timeout(8):
        response, _ = await asyncio.gather(announce(announcer), announcer.answer(a=refused, b=refused))
    assert (response[b"peers"], response[b"interval"], response[b"min interval"]) == (b"", 60, 30)
    assert (await announce(announcer))[b"interval"] == 1800


@pytest.mark.parametrize("wait", ["0s", "50ms"])
async def test_first_announce_gets_a_short_interval_when_upstream_wait_expires(announcer, wait):
    announcer.tracker.configure(AnnouncerSpec(announces={"upstreamWait": wait}), [spec("a"), spec("b")], [])
    assert (await announce(announcer))[b"interval"] == 60


async def test_pipelined_requests_keep_their_order_after_a_half_close(announcer):
    reader, writer = await asyncio.open_connection("127.0.0.1", announcer.port)
    writer.write(b"GET /announce?%b HTTP/1.1\r\n\r\nGET /scrape?%b HTTP/1.1\r\n\r\n" % (QUERY, QUERY))
    writer.write_eof()
    await announcer.answer(a=PEERS)
    responses = await reader.read()
    writer.close()
    assert responses.index(V4) < responses.index(b"5:files")


async def test_waiting_clients_are_answered_at_shutdown(announcer):
    call = asyncio.create_task(announce(announcer))
    await announcer.answer()
    await announcer.tracker.upstream_wait.close()
    await announcer.tracker.listeners.stop()
    assert (await call)[b"interval"] == 60


@pytest.mark.parametrize("address", ["0.0.0.0", pytest.param("::", marks=pytest.mark.slow)])
async def test_udp_response_is_sent_from_the_request_destination_address(announcer, address):
    await announcer.tracker.listen(address)
    loop = asyncio.get_running_loop()
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.setblocking(False)
        client.bind(("127.0.0.1", 0))
        client.connect(("127.0.0.2", announcer.port))  # a connected socket drops packets from any other address
        client.send(struct.pack(">QII", announce_client.MAGIC, 0, 7))
        async with asyncio.timeout(20):
            connection = (await loop.sock_recv(client, 100))[8:]
            fields = struct.pack(">II20s20s3QIIIiH", 1, 8, padded_id("t"), padded_id("p"), 0, 1, 0, 2, 0, 0, -1, 1)
            client.send(connection + fields)
            await announcer.answer(a=PEERS)
            assert (await loop.sock_recv(client, 100)).endswith(V4)
