"""Two real router nodes on a virtual clock, joined by a modeled link. Sockets, gRPC and processes are fakes."""

import asyncio
import socket
from collections import Counter
from itertools import count
from random import Random
from types import SimpleNamespace
from unittest.mock import patch

import grpc

from forebay.common.errors import ServiceError
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.router.links.dialer import LinkDialer
from forebay.router.links.settings import LinkSettings, LinksSettings
from forebay.router.node import RouterNode
from forebay.router.registry import ThreadRecord
from forebay.router.servicer import RouterServicer
from forebay.router.settings import RouterSettings
from forebay.runtime import Supervisor
from support.common.link_model import duplex
from support.common.lossy_proxy import SEGMENT_BYTES, transmit_segment
from support.router.routers import DEFAULT_RETRY
from support.store.simulation.loop import VirtualLoop

EAST, WEST = ("10.0.0.1", 1), ("10.0.0.2", 2)
GRPC_OVERHEAD = 14


class NetworkLoop(VirtualLoop):
    """Carries datagrams between `EAST`, which is behind a NAT, and `WEST`."""

    def __init__(self, links):
        super().__init__(Random(1))
        self.forward, self.backward = links
        self.nat = EAST
        """The address at which west sees east."""
        self.protocols = {}

    async def getaddrinfo(self, host, port, **_):
        return [(socket.AF_INET, socket.SOCK_DGRAM, 0, "", (host, port))]

    async def create_datagram_endpoint(self, factory, local_addr):
        protocol = self.protocols[local_addr] = factory()
        extra = {"sockname": local_addr, "socket": SimpleNamespace(family=socket.AF_INET, setsockopt=lambda *_: None)}
        send = self._from_east if local_addr == EAST else self._from_west
        return SimpleNamespace(get_extra_info=extra.get, sendto=send, close=lambda: None), protocol

    def _from_east(self, data, _):
        if (arrival := self.forward.transmit(len(data), self.now)) is not None:
            self.call_at(arrival, self.protocols[WEST].datagram_received, data, self.nat)

    def _from_west(self, data, target):
        if (arrival := self.backward.transmit(len(data), self.now)) is not None and target == self.nat:
            self.call_at(arrival, self.protocols[EAST].datagram_received, data, WEST)


class Pipe:
    """One direction of a fake gRPC stream, with an unlimited send buffer."""

    def __init__(self, link, loop):
        self.written, self.arrived = asyncio.Queue(), asyncio.Queue()
        self.task = loop.create_task(self._carry(link, loop))

    async def _carry(self, link, loop):
        while True:
            data, arrival = await self.written.get(), 0.0
            size = len(data) + GRPC_OVERHEAD
            for start in range(0, size, SEGMENT_BYTES):
                arrival = max(arrival, await transmit_segment(link, min(SEGMENT_BYTES, size - start)))
            self.arrived.put_nowait((arrival, data))

    def write(self, request):
        self.written.put_nowait(request.SerializeToString())

    def __aiter__(self):
        return self

    async def __anext__(self):
        arrival, data = await self.arrived.get()
        await asyncio.sleep(arrival - asyncio.get_running_loop().time())
        if data is None:
            raise StopAsyncIteration
        return pb.LinkRequest.FromString(data)


class FakeCall:
    """A `Link` call to a real servicer."""

    def __init__(self, servicer, loop):
        self._requests, self._responses = Pipe(loop.forward, loop), Pipe(loop.backward, loop)
        self._serving = loop.create_task(self._serve(servicer))

    async def _serve(self, servicer):
        context = SimpleNamespace(auth_context=dict, peer=str)
        try:
            async for response in servicer.Link(self._requests, context):
                self._responses.write(response)
        except ServiceError:
            pass
        self._responses.arrived.put_nowait((0.0, None))

    async def write(self, request):
        self._requests.write(request)

    async def read(self):
        return await anext(self._responses, grpc.aio.EOF)

    def cancel(self):
        for task in (self._serving, self._requests.task, self._responses.task):
            task.cancel()


class FakeChannel:
    def __init__(self, servicer):
        self._servicer = servicer

    def get(self):
        return self

    def stream_stream(self, *_):
        return lambda: FakeCall(self._servicer, asyncio.get_running_loop())

    def renew(self):
        pass

    async def close(self):
        pass


class FakeThread:
    """A thread that sends numbered parcels once, and records what it receives."""

    def __init__(self, node, name):
        self._switch = switch = node.switch
        self.address = f"{name}@{switch.settings.domain}"
        self.received = []
        """Sequence numbers."""
        self.received_bytes = Counter()
        """By sender."""
        self.notices = {}
        """Notice, or else outcome, by sequence number."""
        self.signals = []
        self._numbers = count(1)
        self._output_queue = switch.output_queue(name)
        self._output_queue.wake = lambda: asyncio.get_running_loop().call_soon(self._read)
        switch.output_queues.add(self._output_queue)
        switch.add_thread(ThreadRecord(name, 1, self._output_queue, name, switch.settings.router, 0))

    def send(self, recipient, size, parcels=1, numbers=None):
        message = pb.Messages(messages=[pb.Message(name="m", body=bytes(size))]).SerializeToString()
        fields = {"sender": self.address, "recipient": recipient.address, "count": 1, "ttl": 4, "messages": message}
        numbers = numbers or [next(self._numbers) for _ in range(parcels)]
        self._switch.parcels(
            [pb.Parcel(first=number, incarnation=1, **fields) for number in numbers], self._output_queue
        )

    def _read(self):
        while batch := self._output_queue.take():
            for parcel in batch.parcels:
                self.received.append(parcel.first)
                self.received_bytes[parcel.sender] += len(parcel.messages)
            self.notices |= {receipt.first: receipt.notice or receipt.outcome for receipt in batch.receipts}
            self.signals += [signal.kind for signal in batch.signals]


class LinkSimulation:
    """The routers of east and west with default settings, each with a thread. East has the link."""

    def __init__(self, loop, transport):
        self.loop, self.forward, self.backward = loop, loop.forward, loop.backward
        self.tasks, self.servicer = Supervisor(loop), RouterServicer()
        self.east = self._node("east", EAST, [LinkSettings("west", ["{}:{}".format(*WEST)], transport == "udp")])
        self.west = self.servicer.node = self._node("west", WEST, [])
        self.alice, self.bob = FakeThread(self.east, "alice"), FakeThread(self.west, "bob")

    def _node(self, domain, address, links):
        settings = LinksSettings(links=links, udp_listen="{}:{}".format(*address), key=b"key", retry=DEFAULT_RETRY)
        return RouterNode(RouterSettings(router=domain, domain=domain), settings, self.loop, self.tasks)

    @property
    def link(self):
        """The number of the stream in use, which changes when it is replaced."""
        [neighbor] = self.east.neighbors
        return neighbor.link

    async def until(self, condition, limit=600):
        """Wait for a condition, and return the seconds that it took."""
        start = self.loop.now
        while not condition():
            assert self.loop.now - start < limit, f"not the case after {limit} s"
            await asyncio.sleep(0.05)
        return self.loop.now - start

    async def linked(self):
        await self.until(lambda: self.east.switch.routes and self.west.switch.routes)

    async def run(self, scenario):
        with patch.object(LinkDialer, "_channel", lambda *_: FakeChannel(self.servicer)):
            try:
                await self.west.start()
                await self.east.start()
                await self.linked()
                return await scenario(self)
            finally:
                await self.east.close()
                await self.west.close()
                await self.tasks.close()


def simulate(scenario, transport, bandwidth=2e6, rtt=0.2, loss=0.0, **options):
    """Run `scenario` with the simulation once the routers are linked, and return its result."""
    errors = []

    async def main():
        loop = asyncio.get_running_loop()
        loop.set_exception_handler(lambda _, context: errors.append(context))
        return await LinkSimulation(loop, transport).run(scenario)

    with asyncio.Runner(loop_factory=lambda: NetworkLoop(duplex(bandwidth, rtt, loss, **options))) as runner:
        result = runner.run(main())
    assert not errors
    return result
