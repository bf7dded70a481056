"""The publishing and subscribing programs."""

import asyncio
import time
from collections import defaultdict
from collections.abc import Awaitable, Callable, Sequence
from contextlib import AsyncExitStack
from itertools import pairwise
from pathlib import Path

from forebay.client import make_message
from forebay.client.conduit import ConduitNodeSettings, Node
from support.shovel.server import ShovelProcess
from support.store.server import StoreServer
from support.workload.conduit_apps.site import Site

Send = Callable[[list[bytes]], Awaitable[object]]


class Sender:
    """Sends numbered batches until it is cancelled."""

    def __init__(self, uri: str, send: Send, batch: int) -> None:
        self.uri = uri
        self.confirmed = 0
        self.batch = batch
        self._send = send

    async def run(self) -> None:
        while True:
            await self._send([b"%d" % (self.confirmed + each) for each in range(self.batch)])
            self.confirmed += self.batch
            await asyncio.sleep(0.1)


class Device:
    """Records when its handler first sees each sample."""

    def __init__(self, peers: Sequence[str]) -> None:
        self.node = Node(ConduitNodeSettings(listen="udp/127.0.0.1:0", peers=tuple(peers), close_timeout=0))
        self.arrivals: defaultdict[str, dict[int, float]] = defaultdict(dict)

    async def open(self, stack: AsyncExitStack, pattern: str) -> None:
        await stack.enter_async_context(self.node)
        self.node.subscribe(pattern, self._handle)

    async def _handle(self, delivery) -> None:
        for sample in delivery.payloads:
            self.arrivals[delivery.uri].setdefault(int(sample), time.monotonic())

    def longest_wait(self, uri: str) -> float:
        times = [*self.arrivals[uri].values(), time.monotonic()]
        return max(later - earlier for earlier, later in pairwise(times))


def run_doomed_device(peers: Sequence[str], seen: Path) -> None:
    """Subscribe to all commands until the process is killed, and list their URIs in a file."""

    async def main() -> None:
        async with AsyncExitStack() as stack:
            device = Device(peers)
            await device.open(stack, "/commands/**")
            while True:
                with seen.open("a") as file:
                    file.writelines(f"{uri}\n" for uri in device.arrivals)
                await asyncio.sleep(0.2)

    asyncio.run(main())


async def open_shovel(site: Site, stack: AsyncExitStack, node: str, uri: str) -> Send:
    """Return a function that adds samples to the source of a Shovel."""
    store = StoreServer(site.directory("store"), storage={"freeLimit": "64MiB"})
    store.queue("commands")
    await site.start(store)
    shovel = ShovelProcess(
        site.directory("shovel"),
        {store.name: store, node: site.nodes[node]},
        source={"store": {"name": store.name, "queue": "commands"}},
        destination={"conduit": {"name": node, "uri": uri, "durable": False, "skipSuspended": True}},
    )
    await site.start(shovel)
    client = await stack.enter_async_context(store.client())
    publisher = await stack.enter_async_context(client.publisher())
    return lambda samples: publisher.send([make_message("commands", each) for each in samples])
