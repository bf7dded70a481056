"""The flows of the link benchmark: for each protocol, two senders and receivers behind proxies on the same links."""

import asyncio
import time
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack

from forebay.client.conduit import ConduitNodeSettings, Node
from forebay.client.router import Dropped, OutcomeUnknown, Process
from forebay.router.links.settings import LinkSettings, LinksSettings
from forebay.router.settings import RouterSettings
from support.common.eventually import eventually
from support.common.link_model import Link
from support.common.lossy_proxy import HOST, LossyProxy, TcpProxy
from support.router.routers import DEFAULT_RETRY, Router

MESSAGE_BYTES = 1000
BATCH = 16
GREETING = b"-1"
"""Sent before the measurement, until the receiver is reachable."""


class Flow:
    """Sends numbered messages and counts their outcomes."""

    write: Callable[[list[bytes]], Awaitable[object]]

    def __init__(self) -> None:
        self.sent = self.delivered = self.reported = self._misordered = 0
        self.delivered_at = 0.0
        self.greeted = False
        self._last = -1

    @property
    def silent(self) -> int:
        return abs(self.sent - self.delivered - self.reported) + self._misordered

    async def send(self, count: int) -> None:
        end = self.sent + count
        while (first := self.sent) < end:
            self.sent = min(end, first + BATCH)
            await self.write([(b"%d" % number).ljust(MESSAGE_BYTES) for number in range(first, self.sent)])

    def receive(self, payload: bytes) -> None:
        number = int(payload[:16])
        if number < 0:
            self.greeted = True
        elif number <= self._last:
            self._misordered += 1
        else:
            self._last, self.delivered_at = number, time.monotonic()
            self.delivered += 1

    async def greet(self) -> Flow:
        async with asyncio.timeout(60):
            while not self.greeted:
                await self.write([GREETING])
                await asyncio.sleep(0.5)
        return self


async def start_router(stack: AsyncExitStack, domain: str, *links: LinkSettings) -> Router:
    settings = LinksSettings(links=links, udp_listen=f"{HOST}:0", key=b"benchmark", retry=DEFAULT_RETRY)
    router = Router(RouterSettings(domain=domain), settings)
    await router.start()
    stack.push_async_callback(router.stop)
    return router


async def linked_routers(
    stack: AsyncExitStack,
    forward: Link,
    backward: Link,
    *,
    udp: bool,
    udp_proxy: Callable[..., LossyProxy] = LossyProxy,
) -> tuple[Router, Router]:
    west = await start_router(stack, "west")
    kind, port = (udp_proxy, west.node.udp_port) if udp else (TcpProxy, west.port)
    proxy = await stack.enter_async_context(kind((HOST, port), forward=forward, backward=backward))
    east = await start_router(stack, "east", LinkSettings("west", [proxy.address], udp))
    await eventually(lambda: east.switch.routes and west.switch.routes)
    return east, west


async def router_flow(stack: AsyncExitStack, east: Router, west: Router, name: str) -> Flow:
    flow = Flow()

    async def receive(_, message) -> None:
        flow.receive(message.body)

    def note(_, event) -> None:
        flow.reported += isinstance(event, Dropped | OutcomeUnknown)

    async def write(payloads: list[bytes]) -> None:
        for payload in payloads:
            sender.send(f"{name}@west", "m", payload)
        await sender.drain()

    await (await stack.enter_async_context(Process.connect(west.address, name))).thread(name, receive)
    sender = await (await stack.enter_async_context(Process.connect(east.address, name))).thread(name, on_event=note)
    flow.write = write
    return await flow.greet()


async def router_grpc(stack: AsyncExitStack, forward: Link, backward: Link) -> list[Flow]:
    routers = await linked_routers(stack, forward, backward, udp=False)
    return [await router_flow(stack, *routers, name) for name in "ab"]


async def router_udp(stack: AsyncExitStack, forward: Link, backward: Link) -> list[Flow]:
    return [await router_flow(stack, *await linked_routers(stack, forward, backward, udp=True), name) for name in "ab"]


async def conduit_flow(
    stack: AsyncExitStack, forward: Link, backward: Link, kind: Callable[..., LossyProxy] = LossyProxy
) -> Flow:
    """Return a reliable flow. Every sample that does not arrive counts as silent, whether or not it was reported."""
    flow = Flow()

    async def receive(delivery) -> None:
        for payload in delivery.payloads:
            flow.receive(payload)

    hub = await stack.enter_async_context(Node(ConduitNodeSettings(listen=f"udp/{HOST}:0")))
    hub.subscribe("/bench", receive)
    proxy = await stack.enter_async_context(kind(hub.address, forward=forward, backward=backward))
    device = await stack.enter_async_context(Node(ConduitNodeSettings(listen=f"udp/{HOST}:0", peers=(proxy.locator,))))
    flow.write = device.publisher("/bench").write
    return await flow.greet()


async def conduit(stack: AsyncExitStack, forward: Link, backward: Link) -> list[Flow]:
    return [await conduit_flow(stack, forward, backward) for _ in range(2)]


PROTOCOLS = {"router-grpc": router_grpc, "router-udp": router_udp, "conduit": conduit}
