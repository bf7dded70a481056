"""Streaming calls on plain stubs that stay idle, and services whose clock a test can advance meanwhile."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from grpc.aio import EOF, Channel
from grpc_health.v1.health_pb2 import HealthCheckRequest
from grpc_health.v1.health_pb2_grpc import HealthStub

from support.common.harness import InProcessHarness, ServiceHarness
from support.outfeed.server import OutfeedServer
from support.store.server import StoreServer

STEP_SECONDS, STEPS = 26, 4
"""The event loop's clock jumps by this much, this often."""
URI = "/plant/press"


class LocalStore(InProcessHarness, StoreServer):
    pass


class LocalOutfeed(InProcessHarness, OutfeedServer):
    pass


class IdleCall:
    """Collects the responses of a stream in the background."""

    def __init__(self, call) -> None:
        self.call = call
        self.responses = []
        self.reading = asyncio.create_task(self._read())

    async def _read(self) -> None:
        while (response := await self.call.read()) is not EOF:
            self.responses.append(response)

    def summary(self) -> str:
        if self.reading.done():
            return "the end of the stream"
        kinds = {", ".join(field.name for field, _ in each.ListFields()) or "empty" for each in self.responses}
        return " and ".join(f"{kind} responses" for kind in sorted(kinds)) or "nothing"


async def opened(call, *requests, responses: int = 1) -> IdleCall:
    """Write some requests, and read the responses that they cause."""
    for request in requests:
        await call.write(request)
    for _ in range(responses):
        assert await call.read() is not EOF
    return IdleCall(call)


@asynccontextmanager
async def running(server: ServiceHarness) -> AsyncIterator[Channel]:
    """Start a service in a new directory, and yield a channel to it."""
    server.directory.mkdir()
    await server.start()
    try:
        async with server.open_channel() as channel:
            yield channel
    finally:
        await server.close()


async def let_time_pass(channels: list[Channel]) -> None:
    """Advance the clock of the event loop, on which the services run too."""
    loop = asyncio.get_running_loop()
    for _ in range(STEPS):
        loop.time = lambda earlier=loop.time: earlier() + STEP_SECONDS
        await flush(channels)


async def flush(channels: list[Channel]) -> None:
    """Wait until the responses that were due have arrived. Calls on the same connections cannot overtake them."""
    for channel in channels * 3:
        await HealthStub(channel).Check(HealthCheckRequest())
