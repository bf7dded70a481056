"""Machines for embedded nodes: each is a thread with its own event loop and network namespace. They need root."""

import asyncio
import threading
from collections.abc import AsyncIterator, Coroutine
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, asynccontextmanager
from typing import Any

from forebay.client.conduit import ConduitNodeSettings, Node
from support.common.network_namespace import isolate_network
from support.kube.pod_network import batch


class Machine:
    """It starts with only a loopback interface."""

    def __init__(self, loop: asyncio.AbstractEventLoop, thread_id: int) -> None:
        self.thread_id = thread_id
        self.nodes = AsyncExitStack()
        self._loop = loop

    async def run(self, coroutine: Coroutine[Any, Any, Any]) -> Any:
        """Run a coroutine on the machine."""
        return await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(coroutine, self._loop))

    async def ip(self, *commands: str) -> None:
        """Run `ip` commands on the machine."""
        await self.run(asyncio.to_thread(batch, *commands))

    async def start(self, **options: Any) -> Node:
        """Start a node that scouts often and closes at once."""
        settings = ConduitNodeSettings(**{"scout_interval": 0.1, "close_timeout": 0, **options})

        async def enter() -> Node:
            return await self.nodes.enter_async_context(Node(settings))

        return await self.run(enter())


def _isolate() -> int:
    isolate_network()
    return threading.get_native_id()


@asynccontextmanager
async def run_machine() -> AsyncIterator[Machine]:
    """Yield a machine, and close its nodes afterward."""
    with ThreadPoolExecutor(1) as thread:
        thread_id = thread.submit(_isolate).result()
        loop = thread.submit(asyncio.new_event_loop).result()
        running = thread.submit(loop.run_forever)
        machine = Machine(loop, thread_id)
        try:
            yield machine
        finally:
            try:
                await machine.run(machine.nodes.aclose())
                await machine.run(loop.shutdown_default_executor())
            finally:
                loop.call_soon_threadsafe(loop.stop)
                running.result()
                loop.close()
