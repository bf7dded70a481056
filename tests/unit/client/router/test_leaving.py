"""How long a process that leaves keeps sending its backlog, in virtual time."""

import asyncio
import math
from random import Random
from types import SimpleNamespace

import pytest

from forebay.client.router import ProcessSettings, stream
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.endpoint.request_buffer import RequestBuffer
from forebay.protocols.router.outbox import Outbox
from support.store.simulation.loop import VirtualLoop

MESSAGES = 10


class FakeCall:
    """An `Attach` call whose router takes 20 seconds for each parcel, and stalls after a number of them.

    It announces its stop meanwhile, which must not hold back the rest.
    """

    def __init__(self, capacity):
        self.parcels = 0
        self._capacity = capacity
        self._responses = [pb.AttachResponse(stopping=True), pb.AttachResponse(welcome=pb.Welcome(heartbeat_ms=10**9))]
        self._ended = asyncio.get_running_loop().create_future()

    async def write(self, request):
        if request.freight.parcels:
            await asyncio.wait([self._ended], timeout=20 if self.parcels < self._capacity else None)
            if self._ended.done():
                raise asyncio.CancelledError
            self.parcels += len(request.freight.parcels)

    async def read(self):
        if len(self._responses) == 1:
            await asyncio.sleep(30)
        return self._responses.pop() if self._responses else await asyncio.shield(self._ended)

    async def done_writing(self):
        self._ended.set_result(None)

    def cancel(self):
        self._ended.cancel()


@pytest.mark.parametrize(("capacity", "parcels"), [(math.inf, MESSAGES), (3, 3)])
def test_backlog_is_sent_for_as_long_as_the_router_makes_progress(monkeypatch, capacity, parcels):
    loop, settings = VirtualLoop(Random(0)), ProcessSettings(sockets=False)

    async def leave():
        call, outgoing = FakeCall(capacity), RequestBuffer(1)
        monkeypatch.setattr(stream, "RouterServiceStub", lambda _: SimpleNamespace(Attach=lambda: call))
        process = SimpleNamespace(name="far", incarnation=1, settings=settings, clock=loop, outgoing=outgoing)
        process.welcome = process.receive = lambda _: None
        attachment = stream.RouterStream(process, [SimpleNamespace(get=object)])
        running = asyncio.create_task(attachment.run())
        await attachment.attached.wait()
        for number in range(MESSAGES):
            outbox = Outbox("source@x", f"sink{number}@x", number, settings.outbox)
            outbox.put("name", b"body", None, 1, 0)
            outgoing.ready(outbox)
        attachment.leave()
        await asyncio.wait_for(running, 3600)
        return call.parcels

    try:
        assert loop.run_until_complete(leave()) == parcels
    finally:
        loop.close()
