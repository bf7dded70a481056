"""Gathered writes behave like single ones, and the limits of an embedded node hold."""

import asyncio
import time
from math import inf

import pytest

from forebay.client.conduit import ConduitNodeSettings, ConduitSettings, Congestion, Node, WindowFullError, gatherer
from forebay.protocols.conduit.reliability.waiters import Obstacle, Waiters
from forebay.protocols.conduit.transport import socket_engine, tcp
from support.common.eventually import eventually
from support.conduit.simulated_network import numbered

pytestmark = pytest.mark.slow
LOCAL = "udp/127.0.0.1:0"


def node(*peers, **settings):
    return Node(ConduitNodeSettings(listen=LOCAL, peers=peers, lease=60, discovery_timeout=60, **settings))


@pytest.fixture
async def pair(request, monkeypatch):
    """A writer, and the subscription of another node."""
    monkeypatch.setattr(gatherer, "MAX_SECONDS", inf)
    settings = getattr(request, "param", {})
    async with node(**settings) as reader, node(f"udp/127.0.0.1:{reader.address[1]}", **settings) as writer:
        subscription = reader.subscribe("/*")
        await writer.publisher("/a").write([b"ready"])
        await asyncio.wait_for(anext(subscription), 60)
        yield writer, subscription


async def read(subscription, count):
    found = []
    async with asyncio.timeout(60):
        while len(found) < count:
            found += (await anext(subscription)).payloads
    return found


def count_core_writes(writer, monkeypatch):
    core, calls = writer.participant.node, []
    write = core.write
    monkeypatch.setattr(core, "write", lambda *call: calls.append(call) or write(*call))
    return calls


@pytest.mark.quick
async def test_consecutive_writes_reach_the_core_in_few_calls(pair, monkeypatch):
    writer, subscription = pair
    publisher, samples, calls = writer.publisher("/a"), numbered(2000, 64), count_core_writes(writer, monkeypatch)
    assert [await publisher.write([sample]) for sample in samples] == [1] * 2000
    assert await read(subscription, 2000) == samples
    assert len(calls) < 200


@pytest.mark.parametrize(
    ("pair", "count"), [({}, 1), ({"conduits": (ConduitSettings(latency_budget=0),)}, 5)], indirect=["pair"]
)
async def test_a_lone_write_and_writes_without_a_latency_budget_are_not_gathered(pair, count, monkeypatch):
    publisher, calls = pair[0].publisher("/a"), count_core_writes(pair[0], monkeypatch)
    for sample in numbered(count):
        await publisher.write([sample])
    assert len(calls) == count


async def test_large_writes_give_other_tasks_a_turn_although_they_need_not_wait(pair):
    publisher, turns = pair[0].publisher("/without/subscriber"), []
    await publisher.write([b"declared"])
    asyncio.get_running_loop().call_soon(turns.append, "other task")
    for _ in range(5):
        await publisher.write([bytes(64_000)])
    assert turns


async def test_burst_pauses_for_a_lagging_peer_but_not_forever(pair, monkeypatch):
    writer, subscription = pair
    publisher, samples, fake_lags = writer.publisher("/a"), numbered(70, 1000), []
    monkeypatch.setattr(socket_engine, "MAX_PAUSE", 0.001)
    monkeypatch.setattr(writer.participant.node, "lag", lambda number: fake_lags.append(number) or Obstacle(Waiters()))
    for sample in samples:
        await publisher.write([sample])
        await writer.drained()
    assert len(fake_lags) > 1
    assert await read(subscription, 70) == samples


async def test_order_holds_across_publishers_large_samples_reused_buffers_and_closing(pair):
    writer, subscription = pair
    first, second, buffer, expected = writer.publisher("/a"), writer.publisher("/a"), bytearray(1), []
    for turn in range(4):
        buffer[0] = turn
        for sample in (*numbered(4), buffer, *numbered(4), bytes(1000), *numbered(4)):
            await (first, second)[turn % 2].write([sample])
            expected.append(bytes(sample))
    second.close()
    assert await read(subscription, len(expected)) == expected


async def test_calls_to_a_participant_that_was_obtained_earlier_follow_the_gathered_writes(pair):
    writer, subscription = pair
    participant, publisher, samples = writer.participant, writer.publisher("/a"), numbered(15)
    for sample in samples[:5]:
        await publisher.write([sample])
    participant.write_uri("/a", samples[5:10], time.monotonic())
    for sample in samples[10:]:
        await publisher.write([sample])
    participant.forget_publisher(publisher.number, time.monotonic())
    writer.advance()
    assert await read(subscription, 15) == samples


@pytest.mark.parametrize(
    "pair", [{"conduits": (ConduitSettings(window_bytes=1000),), "queue_samples": 1}], indirect=True
)
async def test_every_accepted_sample_arrives_although_the_window_fills(pair):
    writer, subscription = pair
    publisher, accepted = writer.publisher("/a", congestion=Congestion.ERROR), []

    async def fill():
        for sample in numbered(100, 100):
            await publisher.write([sample])
            accepted.append(sample)

    with pytest.raises(WindowFullError):
        await fill()
    assert await read(subscription, len(accepted)) == accepted


@pytest.mark.parametrize("pair", [{"queue_bytes": 5000}], indirect=True)
async def test_subscription_queue_is_limited_by_bytes(pair):
    writer, subscription = pair
    samples, reception = numbered(10, 1000), subscription._forget.__self__.participant.node.reception
    await writer.publisher("/a").write(samples)
    await eventually(lambda: reception.refused)
    assert subscription.unread <= 6
    assert await read(subscription, 10) == samples


async def test_silent_tcp_connection_is_evicted_for_a_new_peer(monkeypatch):
    monkeypatch.setattr(tcp, "OPENING_SECONDS", 0.0)
    async with node(streams="tcp/127.0.0.1:0", max_peers=1) as hub:
        _, silent = await asyncio.open_connection(*hub.stream_address)
        async with node(f"tcp/127.0.0.1:{hub.stream_address[1]}", scout_interval=0.1):
            await eventually(lambda: hub.peers)
        silent.close()
