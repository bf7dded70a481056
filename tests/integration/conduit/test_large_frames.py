"""Over TCP, the fragments of a sample share large frames. A session survives what it survives with small ones."""

import asyncio
from contextlib import AsyncExitStack
from random import Random

import pytest

from forebay.client.conduit import ConduitNodeSettings, Node
from forebay.client.conduit import node as node_module
from forebay.protocols.conduit.reliability.settings import SAFE_DATAGRAM_BYTES
from forebay.protocols.conduit.session import silence
from forebay.protocols.conduit.session.problems import ProblemKind
from forebay.protocols.conduit.transport.tcp import TcpStreams
from forebay.protocols.conduit.transport.udp import UdpSocket
from forebay.protocols.conduit.wire.extras import Extra
from forebay.protocols.conduit.wire.framing import MAX_FRAME
from forebay.protocols.congestion import CongestionController
from integration.conduit.service.waiting import collect
from support.common.eventually import eventually
from support.common.link_model import Link
from support.common.lossy_proxy import HOST, LossyProxy, TcpProxy
from support.common.ports import free_port

pytestmark = pytest.mark.slow

URI = "/camera/image"
IMAGE = Random(0).randbytes(64_000)
LARGE_FRAME = 40_000


def record_sizes(monkeypatch, transport):
    sizes, send_all = [0], transport.send_all

    def record(self, datagrams, address):
        sizes.extend(map(len, datagrams))
        send_all(self, datagrams, address)

    monkeypatch.setattr(transport, "send_all", record)
    return sizes


class Pair:
    """A writer and a reader, connected over TCP. A lossy UDP path between them is down at first."""

    def __init__(self, stack, monkeypatch):
        self._stack = stack
        self.frames = record_sizes(monkeypatch, TcpStreams)
        self.datagrams = record_sizes(monkeypatch, UdpSocket)

    async def start(self, **options):
        enter, port = self._stack.enter_async_context, free_port()
        settings = ConduitNodeSettings(listen=f"udp/{HOST}:{port}", streams=f"tcp/{HOST}:{port}", **options)
        self.subscription = (await enter(Node(settings))).subscribe(URI)
        self.tcp = await enter(TcpProxy((HOST, port), forward=Link(), backward=Link()))
        self.udp = await enter(LossyProxy((HOST, port), forward=Link(down=True, loss=0.05)))
        peers = f"tcp/{self.tcp.address}", self.udp.locator
        writer = await enter(
            Node(ConduitNodeSettings(listen=f"udp/{HOST}:0", peers=peers, discovery_timeout=0, **options))
        )
        self.publisher = writer.publisher(URI)
        await self.transfer([b"first"])

    async def transfer(self, samples):
        _, handled = await asyncio.gather(self.publisher.deliver(samples), collect(self.subscription, len(samples)))
        assert handled == samples


@pytest.fixture
async def pair(monkeypatch):
    # A busy machine looks like a slow link, on which frames stay small.
    monkeypatch.setattr(CongestionController, "is_slow", False)
    monkeypatch.setattr(CongestionController, "allowance", lambda *_: MAX_FRAME)
    async with AsyncExitStack() as stack:
        yield Pair(stack, monkeypatch)


@pytest.mark.parametrize(
    "options", [{}, {"keys": {1: bytes(range(32))}}, {"queue_samples": 1}], ids=lambda each: str(*each)
)
async def test_samples_of_all_sizes_arrive_in_order(pair, options):
    await pair.start(**options)
    random = Random(1)
    sizes = [0, 10, *range(1130, 1210), *range(2280, 2380), 64_000, 65_536, 300_000]
    random.shuffle(sizes)
    await pair.transfer([random.randbytes(size) for size in sizes])
    assert max(pair.frames) > LARGE_FRAME


async def test_samples_arrive_with_real_congestion_control(monkeypatch):
    async with AsyncExitStack() as stack:
        pair = Pair(stack, monkeypatch)
        await pair.start()
        await pair.transfer([IMAGE] * 8)


async def test_node_without_the_extension_gets_small_frames(pair, monkeypatch):
    monkeypatch.setattr(node_module, "OFFERED", node_module.OFFERED & ~Extra.FRAGMENT_RUNS)
    await pair.start()
    await pair.transfer([IMAGE] * 8)
    assert max(pair.frames) <= SAFE_DATAGRAM_BYTES


@pytest.mark.parametrize("moves", [False, True], ids=["a new connection", "UDP"])
async def test_lost_frames_are_repeated_on_the_next_path_as_they_were_written(pair, moves):
    await pair.start()
    pair.tcp.forward.down = True
    buffer = bytearray(IMAGE)
    await pair.publisher.write([buffer])
    buffer.reverse()
    await eventually(lambda: max(pair.frames) > SAFE_DATAGRAM_BYTES)
    pair.tcp.cut()
    (pair.udp if moves else pair.tcp).forward.down = False
    assert await collect(pair.subscription, 1) == [IMAGE]
    await pair.transfer([IMAGE] * 2)
    assert max(pair.datagrams) <= SAFE_DATAGRAM_BYTES


@pytest.mark.long("a frame that takes longer than the lease, in real time")
async def test_link_that_becomes_slow_keeps_its_session(pair, monkeypatch, caplog):
    monkeypatch.setattr(silence, "MIN_SILENCE_SECONDS", 0)
    await pair.start()
    pair.tcp.forward.bandwidth = 40_000
    await pair.publisher.deliver([IMAGE])
    pair.tcp.forward.bandwidth = None
    assert await collect(pair.subscription, 1) == [IMAGE]
    assert ProblemKind.LEASE_EXPIRED.value not in caplog.text
