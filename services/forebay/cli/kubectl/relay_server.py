"""The program of the relay pod, which forwards TCP connections from `kubectl port-forward` to a Store.

It passes the bytes on without terminating TLS. Its arguments are the Store's host, the Store's port, and the path of a
file. It listens on the same port as the Store, and creates the file once it is listening.
"""

import asyncio
import sys
from asyncio import StreamReader, StreamWriter
from contextlib import suppress
from pathlib import Path

LOOPBACK = "127.0.0.1"
"""The address on which the relay pod listens.

It is the loopback address, so clients can reach the relay only through a port-forward.
"""
IDLE_SECONDS = 300.0
"""Seconds without a connection after which the relay exits, because the plugin may have been killed."""
CONNECT_SECONDS = 10.0
CHUNK_BYTES = 1 << 16


class Relay:
    """A TCP proxy that forwards each incoming connection to one fixed host and port."""

    def __init__(self, host: str, port: int) -> None:
        self._host = host
        self._port = port
        self._connections = 0
        self._changed = asyncio.Event()

    async def handle(self, reader: StreamReader, writer: StreamWriter) -> None:
        """Pass the bytes of one connection both ways, until either side closes it."""
        self._count(1)
        try:
            async with asyncio.timeout(CONNECT_SECONDS):
                store_reader, store_writer = await asyncio.open_connection(self._host, self._port)
            await asyncio.gather(_copy(reader, store_writer), _copy(store_reader, writer))
        except OSError as error:
            sys.stderr.write(f"cannot connect to {self._host}:{self._port}: {error!r}\n")
        finally:
            writer.close()
            self._count(-1)

    async def until_idle(self, seconds: float) -> None:
        """Return once there has been no connection for this long."""
        with suppress(TimeoutError):
            while True:
                self._changed.clear()
                async with asyncio.timeout(None if self._connections else seconds):
                    await self._changed.wait()

    def _count(self, change: int) -> None:
        self._connections += change
        self._changed.set()


async def _copy(reader: StreamReader, writer: StreamWriter) -> None:
    with suppress(OSError):
        while data := await reader.read(CHUNK_BYTES):
            writer.write(data)
            await writer.drain()
    writer.close()


async def serve(host: str, port: int, ready_file: Path) -> None:
    """Relay connections from a loopback port to `host:port`, until none has been open for `IDLE_SECONDS`.

    `ready_file` is created once the relay is listening.
    """
    relay = Relay(host, port)
    async with await asyncio.start_server(relay.handle, LOOPBACK, port):
        await asyncio.to_thread(ready_file.touch)
        await relay.until_idle(IDLE_SECONDS)


if __name__ == "__main__":
    asyncio.run(serve(sys.argv[1], int(sys.argv[2]), Path(sys.argv[3])))
