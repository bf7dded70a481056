"""Shutdown of the asyncio servers that act as fake peers."""

import asyncio
from collections.abc import Callable

from support.common.fake_clock import run_ready_tasks


async def stop_server(server: asyncio.AbstractServer, abort: Callable[[], object]) -> None:
    """Stop listening, and call `abort` until no connection is left.

    A connection reaches its protocol several turns of the event loop after it was accepted. A single `abort` would
    miss it, and `wait_closed` would then wait until the client hangs up.
    """
    abort()
    if isinstance(server, asyncio.Server):
        # asyncio leaks a socket that it accepted just before `close`, so stop accepting first.
        for listener in server.sockets:
            asyncio.get_running_loop().remove_reader(listener.fileno())
        await run_ready_tasks()
    server.close()
    # With uvloop, `wait_closed` returns while a connection is still on its way.
    await run_ready_tasks()
    closed = asyncio.ensure_future(server.wait_closed())
    while not closed.done():
        abort()
        await asyncio.wait([closed], timeout=0.01)
