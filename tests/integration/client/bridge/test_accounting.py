"""A bridge forwards or counts each sample that it has taken, also when it ends. Its zenoh session is a fake."""

import asyncio
import threading
from types import SimpleNamespace

import pytest
import zenoh

from forebay.client.bridge import Bridge, BridgeSettings, ZenohSettings
from forebay.client.bridge import bridge as bridge_module
from forebay.client.conduit import ConduitNodeSettings, Node, SamplesLostError
from forebay.protocols.conduit.unmatched import UNREAD
from support.common.eventually import eventually

URI = "/plant/oven"


class FakeSession:
    is_open = True

    def __init__(self, _settings, _tag, handlers, _limit):
        [(_, self._handler)] = handlers
        self.failure = asyncio.get_running_loop().create_future()
        self.is_putting, self.may_put = threading.Event(), threading.Event()
        self.forwarded = []

    async def run(self):
        await self.failure

    def put(self, _key, payloads):
        self.is_putting.set()
        self.may_put.wait()
        self.forwarded += payloads
        return len(payloads)

    async def receive(self, key):
        payload = SimpleNamespace(to_bytes=bytes)
        await self._handler([SimpleNamespace(key_expr=key, payload=payload, kind=zenoh.SampleKind.PUT)])


@pytest.fixture
async def device():
    async with Node(ConduitNodeSettings("udp/127.0.0.1:0")) as device:
        yield device


@pytest.fixture
async def start(monkeypatch):
    """Return a function that runs a bridge, and returns it with its task."""
    monkeypatch.setattr(bridge_module, "ZenohSession", FakeSession)
    monkeypatch.setattr(bridge_module, "CHECK_INTERVAL", 0.01)
    monkeypatch.setattr(bridge_module, "LOG_INTERVAL", 0)
    started = []

    async def start(*devices):
        peers = tuple("udp/{}:{}".format(*each.address) for each in devices)
        node = ConduitNodeSettings("udp/127.0.0.1:0", peers=peers, close_timeout=600, discovery_timeout=0)
        bridge = Bridge(BridgeSettings(), node, ZenohSettings())
        started.append((bridge, asyncio.create_task(bridge.run())))
        await asyncio.sleep(0)
        await eventually(lambda: all(each.peer_id in bridge.node.peers for each in devices))
        return started[-1]

    yield start
    for bridge, running in started:
        bridge.zenoh.may_put.set()
        running.cancel()
        await asyncio.gather(running, return_exceptions=True)


async def fill(bridge, device):
    """Leave one sample in the hands of zenoh, and two in the bridge's queue. Return their publisher."""
    publisher = device.publisher(URI)
    await publisher.deliver([b"1"])
    await eventually(bridge.zenoh.is_putting.is_set)
    await publisher.deliver([b"2", b"3"])
    await bridge.node.drained()
    return publisher


async def write_late(publisher, running):
    await asyncio.wait([running], timeout=0.05)
    await publisher.write([b"late"])
    await asyncio.wait([running], timeout=0.05)  # Time for a wrong acknowledgement.


async def test_stopping_bridge_finishes_its_samples_and_confirms_no_others(start, device):
    bridge, running = await start(device)
    publisher = await fill(bridge, device)
    bridge.stop()
    await write_late(publisher, running)
    bridge.zenoh.may_put.set()
    await running
    with pytest.raises(SamplesLostError):
        await device.drained()
    assert (bridge.zenoh.forwarded, bridge.counters.dropped, publisher.lost_samples) == ([b"1", b"2", b"3"], 0, 1)


async def test_failure_of_zenoh_is_raised_and_the_samples_in_hand_are_counted(start, device, caplog):
    bridge, running = await start(device)
    await fill(bridge, device)
    bridge.zenoh.failure.set_exception(RuntimeError("zenoh has failed"))
    with pytest.raises(RuntimeError, match="zenoh has failed"):
        await running
    assert bridge.counters.away == 3
    assert UNREAD not in caplog.text


async def test_failed_bridge_confirms_nothing_while_it_delivers_its_last_samples(start):
    async with Node(ConduitNodeSettings("udp/127.0.0.1:0", queue_samples=1)) as device:
        commands = device.subscribe("/commands")
        bridge, running = await start(device)
        publisher = await fill(bridge, device)
        await eventually(lambda: bridge.node.participant.is_wanted_by_peers("/commands"))
        for _ in range(2):
            await bridge.zenoh.receive("commands")
        bridge.zenoh.failure.set_exception(RuntimeError("zenoh has failed"))
        await eventually(lambda: bridge.counters.away)
        await write_late(publisher, running)
        await anext(commands)
        await asyncio.wait([running])
        with pytest.raises(SamplesLostError):
            await device.drained()


async def test_sample_from_zenoh_is_unmatched_unless_a_peer_subscribes(start, device, caplog):
    subscription = device.subscribe(URI)
    bridge, _ = await start(device)
    await eventually(lambda: bridge.node.participant.is_wanted_by_peers(URI))
    await bridge.zenoh.receive("plant/oven")
    await bridge.zenoh.receive("plant/press")
    assert (await anext(subscription)).uri == URI
    await asyncio.sleep(3 * bridge_module.CHECK_INTERVAL)
    assert (bridge.counters.inward, bridge.counters.unmatched, caplog.text) == (2, 1, "")


async def test_sample_from_zenoh_without_any_peer_is_logged_once(start, caplog):
    bridge, _ = await start()
    await eventually(lambda: bridge.node._open)
    await bridge.zenoh.receive("plant/oven")
    await eventually(lambda: caplog.text)
    await asyncio.sleep(3 * bridge_module.CHECK_INTERVAL)
    assert caplog.text.count("samples were dropped") == 1
