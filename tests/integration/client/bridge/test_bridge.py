"""A bridge between conduit nodes and zenoh programs, on loopback."""

import asyncio
import json
import time
from contextlib import AsyncExitStack, asynccontextmanager, suppress

import psutil
import pytest
import zenoh

from forebay.client.bridge import Bridge, BridgeSettings, ZenohSettings
from forebay.client.conduit import ConduitNodeSettings, Node
from support.common.eventually import eventually
from support.common.ports import free_port
from support.conduit.zenoh_program import NO_SCOUTING, program

pytestmark = pytest.mark.slow

TIMEOUT = 20.0


@asynccontextmanager
async def running(bridge):
    task = asyncio.create_task(bridge.run())
    try:
        yield bridge
    finally:
        task.cancel()
        with suppress(asyncio.CancelledError):
            await task


def node_settings(*peers, **options):
    return ConduitNodeSettings("udp/127.0.0.1:0", peers=peers, scout_interval=0.1, **options)


def address_of(node):
    return "udp/{}:{}".format(*node.address)


async def take(queue):
    async with asyncio.timeout(TIMEOUT):
        return await queue.get()


@pytest.fixture
async def stack():
    async with AsyncExitStack() as exits:
        yield exits


@pytest.fixture
def endpoint():
    return f"tcp/127.0.0.1:{free_port()}"


@pytest.fixture
def session(tmp_path, endpoint):
    """Return settings for a zenoh session that connects only to the test's endpoint."""
    file = tmp_path / "zenoh.json5"
    file.write_text(json.dumps({"scouting": NO_SCOUTING, "transport": {"shared_memory": {"enabled": False}}}))
    return ZenohSettings(file, "client", connect=(endpoint,))


@pytest.fixture
async def device(stack):
    """Start a conduit node."""
    return await stack.enter_async_context(Node(node_settings()))


async def start_bridge(stack, session, *nodes, **settings):
    bridge = Bridge(BridgeSettings(**settings), node_settings(*map(address_of, nodes)), session)
    await stack.enter_async_context(running(bridge))
    await eventually(lambda: bridge.zenoh.is_open and all(bridge.node.peer_id in node.peers for node in nodes))
    return bridge


async def collect_samples(device, pattern="/**"):
    """Subscribe, wait until the peers have accepted the subscription, and return a queue of received samples."""
    received = asyncio.Queue()

    async def note(delivery):
        for payload in delivery.payloads:
            received.put_nowait((delivery.uri, payload))

    device.subscribe(pattern, note)
    directory = device.participant.node.declarations.routing
    async with asyncio.timeout(TIMEOUT):
        await device.until(lambda: directory.targets_for_uri(pattern.replace("**", "x").replace("*", "x")).own)
    return received


async def wait_for_subscribers(device, uri, count=1):
    """Wait until `count` peers have a subscription that matches a URI."""
    directory = device.participant.node.declarations.routing
    async with asyncio.timeout(TIMEOUT):
        await device.until(lambda: len(directory.targets_for_uri(uri).peers) >= count)


async def wait_for_inbound_route(other, bridge, key):
    """Wait until there is a route from the zenoh program to a conduit subscriber."""
    publisher = other.session.declare_publisher(key, allowed_destination=zenoh.Locality.REMOTE)
    await eventually(lambda: publisher.matching_status.matching)
    await wait_for_subscribers(bridge.node, "/any")


async def test_bridge_forwards_samples_in_both_directions_in_order(stack, device, session, endpoint):
    other = await stack.enter_async_context(program(endpoint))
    bridge = await start_bridge(stack, session, device)
    received = await collect_samples(device)
    await wait_for_subscribers(device, "/plant/oven")
    publisher = device.publisher("/plant/oven")
    await publisher.write([b"%d" % number for number in range(500)])
    assert [await take(other.received) for _ in range(500)] == [("plant/oven", b"%d" % each) for each in range(500)]
    # The publishing node's own subscriber receives each sample exactly once.
    assert [await take(received) for _ in range(500)] == [("/plant/oven", b"%d" % each) for each in range(500)]
    await wait_for_inbound_route(other, bridge, "lab/lamp")
    for number in range(500):
        other.session.put("lab/lamp", b"%d" % number)
    assert [await take(received) for _ in range(500)] == [("/lab/lamp", b"%d" % each) for each in range(500)]
    await eventually(lambda: (bridge.counters.outward, bridge.counters.inward) == (500, 500))
    assert bridge.counters.unmatched == 0
    assert received.empty()


async def test_stopped_bridge_forwards_what_it_has_acknowledged(stack, device, session, endpoint, monkeypatch):
    other = await stack.enter_async_context(program(endpoint))
    bridge = Bridge(BridgeSettings(), node_settings(address_of(device)), session)
    put = bridge.zenoh.put
    monkeypatch.setattr(bridge.zenoh, "put", lambda *arguments: time.sleep(0.05) or put(*arguments))
    forwarding = asyncio.create_task(bridge.run())
    await eventually(lambda: bridge.zenoh.is_open)
    publisher = device.publisher("/plant/oven")
    for number in range(10):
        await publisher.deliver([b"%d" % number])
    bridge.stop()
    await forwarding
    assert [await take(other.received) for _ in range(10)] == [("plant/oven", b"%d" % each) for each in range(10)]
    assert bridge.counters.dropped == 0


async def test_two_bridges_do_not_loop_samples_back_to_their_origin(stack, device, session, endpoint):
    other = await stack.enter_async_context(program(endpoint))
    one = await start_bridge(stack, session, device, inward=())
    two = await start_bridge(stack, session, device, one.node, outward=("/out/**",))
    received = await collect_samples(device)
    await wait_for_subscribers(device, "/out/x", 2)
    await wait_for_inbound_route(other, two, "in/x")
    for number in range(100):
        await device.publisher("/out/x").write([b"%d" % number])
        other.session.put("in/x", b"%d" % number)
    sent = [*(("out/x", b"%d" % number) for number in range(100))] * 2
    assert sorted([await take(other.received) for _ in sent]) == sorted(sent)
    assert len([await take(received) for _ in sent]) == len(sent)
    # By now each bridge has seen, on both sides, the samples that the other forwarded.
    await device.publisher("/out/x").write([b"last"])
    assert [await take(other.received) for _ in range(2)] == [("out/x", b"last")] * 2
    other.session.put("in/x", b"last")
    assert [await take(received) for _ in range(2)] == [("/out/x", b"last"), ("/in/x", b"last")]
    await eventually(lambda: (one.counters.outward, two.counters.outward, two.counters.inward) == (101, 101, 101))


async def test_differently_named_networks_exchange_samples_through_zenoh(stack, device, session, endpoint):
    await stack.enter_async_context(program(endpoint))
    far = await stack.enter_async_context(Node(node_settings()))
    await start_bridge(stack, session, device, network="east")
    await start_bridge(stack, session, far, network="west")
    received = await collect_samples(far, "/east/*")
    await wait_for_subscribers(device, "/east/lamp")
    publisher = device.publisher("/east/lamp")
    async with asyncio.timeout(TIMEOUT):
        while received.empty():
            await publisher.write([b"on"])
            await asyncio.sleep(0.05)
    assert await take(received) == ("/east/lamp", b"on")


async def test_bridge_forwards_only_matching_samples_and_applies_the_prefix(stack, device, session, endpoint):
    other = await stack.enter_async_context(program(endpoint))
    bridge = await start_bridge(stack, session, device, outward=("/open/*",), inward=("/b?",), prefix="site/one")
    received = await collect_samples(device)
    await wait_for_subscribers(device, "/open/x")
    await device.publisher("/shut/x").write([b"no"])
    await device.publisher("/open/x").write([b"yes"])
    assert await take(other.received) == ("site/one/open/x", b"yes")
    await take(received), await take(received)
    await wait_for_inbound_route(other, bridge, "site/one/b1")
    for key in ("b1", "site/one/c1", "site/one/b", "site/one/b12", "site/one/b1"):
        other.session.put(key, key.encode())
    assert await take(received) == ("/b1", b"site/one/b1")
    assert received.empty()
    assert bridge.counters.unnamed == 0


async def test_bridge_drops_and_counts_invalid_keys_deletes_and_oversized_samples(stack, device, session, endpoint):
    other = await stack.enter_async_context(program(endpoint))
    bridge = await start_bridge(stack, session, device)
    received = await collect_samples(device)
    await wait_for_inbound_route(other, bridge, "a/b")
    other.session.put("a/b.c", b"no such URI")
    other.session.delete("a/b")
    other.session.put("a/b", bytes(20 << 20), congestion_control=zenoh.CongestionControl.BLOCK)
    # The large sample may still fill zenoh's queue, and by default zenoh then drops.
    other.session.put("a/b", b"taken", congestion_control=zenoh.CongestionControl.BLOCK)
    assert await take(received) == ("/a/b", b"taken")
    await eventually(lambda: bridge.counters.inward)
    assert (bridge.counters.unnamed, bridge.counters.deleted, bridge.counters.refused, bridge.counters.inward) == (
        1,
        1,
        1,
        1,
    )


async def test_bridge_drops_samples_without_blocking_until_zenoh_is_available(stack, device, session, endpoint):
    bridge = Bridge(BridgeSettings(), node_settings(address_of(device)), session)
    await stack.enter_async_context(running(bridge))
    await wait_for_subscribers(device, "/plant/oven")
    publisher = device.publisher("/plant/oven")
    for _ in range(50):
        await publisher.write([b"lost"] * 200)
    await device.drained()
    await eventually(lambda: bridge.counters.away == 10_000)
    other = await stack.enter_async_context(program(endpoint))
    await eventually(lambda: bridge.zenoh.is_open)
    await publisher.write([b"heard"])
    assert await take(other.received) == ("plant/oven", b"heard")


async def test_samples_are_counted_as_dropped_while_an_open_session_has_no_connection(stack, device, session, endpoint):
    async with program(endpoint):
        bridge = await start_bridge(stack, session, device)
        await wait_for_subscribers(device, "/plant/oven")
    await eventually(lambda: not bridge.zenoh.put("probe", [b""]))
    await device.publisher("/plant/oven").write([b"x"] * 100)
    await eventually(lambda: bridge.counters.away == 100)
    assert (bridge.zenoh.is_open, bridge.counters.outward) == (True, 0)


async def test_bridge_resumes_forwarding_after_zenoh_restarts(stack, device, session, endpoint):
    received = await collect_samples(device)
    async with program(endpoint) as first:
        bridge = await start_bridge(stack, session, device)
        await wait_for_inbound_route(first, bridge, "a/b")
        first.session.put("a/b", b"before")
        assert await take(received) == ("/a/b", b"before")
    async with program(endpoint) as second:
        await wait_for_inbound_route(second, bridge, "a/b")
        second.session.put("a/b", b"after")
        assert await take(received) == ("/a/b", b"after")
        await device.publisher("/back").write([b"out"])
        assert await take(second.received) == ("back", b"out")


async def test_bridge_reconnects_to_a_restarted_conduit_node(stack, session, endpoint):
    other = await stack.enter_async_context(program(endpoint))
    port = free_port()
    async with Node(ConduitNodeSettings(f"udp/127.0.0.1:{port}", scout_interval=0.1)) as device:
        bridge = await start_bridge(stack, session, device)
    async with Node(ConduitNodeSettings(f"udp/127.0.0.1:{port}")) as again:
        await eventually(lambda: bridge.node.peer_id in again.peers)
        await wait_for_subscribers(again, "/again")
        await again.publisher("/again").write([b"here"])
        assert await take(other.received) == ("again", b"here")


async def test_bridge_with_small_buffers_loses_no_samples_from_zenoh(stack, session, endpoint):
    """Backpressure makes zenoh wait for a slow subscriber."""
    other = await stack.enter_async_context(program(endpoint))
    device = await stack.enter_async_context(Node(node_settings(queue_samples=16)))
    bridge = await start_bridge(stack, session, device, waiting_samples=64)
    received = await collect_samples(device)
    await wait_for_inbound_route(other, bridge, "a/b")
    count = 2000
    put = asyncio.create_task(
        asyncio.to_thread(
            lambda: [
                other.session.put("a/b", b"%d" % each, congestion_control=zenoh.CongestionControl.BLOCK)
                for each in range(count)
            ]
        )
    )
    assert [await take(received) for _ in range(count)] == [("/a/b", b"%d" % each) for each in range(count)]
    await put
    await eventually(lambda: bridge.counters.inward == count)


async def test_samples_from_zenoh_are_logged_while_no_conduit_peer_is_connected(
    stack, session, endpoint, caplog, monkeypatch
):
    monkeypatch.setattr("forebay.client.bridge.bridge.CHECK_INTERVAL", 0.01)
    router = await stack.enter_async_context(program(endpoint))
    bridge = await start_bridge(stack, session)

    def is_logged():
        router.session.put("a", b"1")
        return "samples were dropped" in caplog.text

    await eventually(is_logged)
    assert bridge.counters.unmatched == bridge.counters.inward


async def test_bridge_that_only_connects_forwards_without_opening_a_port(stack, device, endpoint):
    def listening():
        return {each.laddr for each in psutil.Process().net_connections("tcp") if each.status == psutil.CONN_LISTEN}

    router = await stack.enter_async_context(program(endpoint))
    before = listening()
    await start_bridge(stack, ZenohSettings(connect=(endpoint,)), device)
    await wait_for_subscribers(device, "/plant/oven")
    publisher = device.publisher("/plant/oven")

    async def has_arrived():
        await publisher.deliver([b"180"])
        return not router.received.empty()

    await eventually(has_arrived)
    assert listening() == before
