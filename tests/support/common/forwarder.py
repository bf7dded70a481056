"""A loopback TCP proxy with a switchable target, which simulates a host name whose address changes."""

import asyncio
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress

from support.common.fake_clock import run_ready_tasks
from support.common.servers import stop_server


class Forwarder:
    """A proxy whose open connections keep their target, while new ones use the current target."""

    def __init__(self, target: str = "") -> None:
        """`target` is `host:port`. If it is empty, connections are accepted but get no reply."""
        self.target = target
        self.address = ""
        self.connections = 0
        """Number of connections accepted so far."""
        self.flowing = asyncio.Event()
        """While it is cleared, connections stay open and carry nothing."""
        self.flowing.set()
        self._tasks: set[asyncio.Task[None]] = set()

    def take(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.connections += 1
        task = asyncio.get_running_loop().create_task(self._forward(reader, writer))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        # A task that is canceled before it starts runs no cleanup.
        task.add_done_callback(lambda done: writer.transport.abort() if done.cancelled() else writer.close())

    async def _forward(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(OSError):
            if not self.target:
                await reader.read(-1)
                return
            host, _, port = self.target.rpartition(":")
            target_reader, target_writer = await asyncio.open_connection(host, int(port))
            try:
                await asyncio.gather(
                    pump(reader, target_writer, self.flowing), pump(target_reader, writer, self.flowing)
                )
            finally:
                target_writer.close()

    def abort(self) -> None:
        for task in self._tasks:
            task.cancel()

    async def close(self) -> None:
        self.abort()
        await asyncio.gather(*self._tasks, return_exceptions=True)


async def pump(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, flowing: asyncio.Event) -> None:
    """Copy data until EOF, then close the writer."""
    try:
        while data := await reader.read(1 << 16):
            await flowing.wait()
            if writer.is_closing():  # uvloop would raise a RuntimeError.
                return
            writer.write(data)
            await writer.drain()
    finally:
        writer.close()


@asynccontextmanager
async def forwarder(target: str = "", tls: ssl.SSLContext | None = None) -> AsyncIterator[Forwarder]:
    proxy = Forwarder(target)
    server = await asyncio.start_server(proxy.take, "127.0.0.1", 0, ssl=tls)
    proxy.address = f"127.0.0.1:{server.sockets[0].getsockname()[1]}"
    try:
        yield proxy
    finally:
        await stop_server(server, proxy.abort)
        await proxy.close()
        await run_ready_tasks()
