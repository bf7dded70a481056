"""Reads a terminal, a pipe or a file without blocking the event loop."""

import asyncio
import io
import signal
import threading
from collections.abc import AsyncIterator


async def input_lines(prompt: str) -> AsyncIterator[bytes]:
    """Print the prompt, and yield each line of the standard input, until it ends or the program gets SIGTERM."""
    loop = asyncio.get_running_loop()
    lines: asyncio.Queue[bytes] = asyncio.Queue()
    source = io.FileIO(0, closefd=False)

    def read() -> None:
        loop.call_soon_threadsafe(lines.put_nowait, source.readline())

    loop.add_signal_handler(signal.SIGTERM, lines.put_nowait, b"")
    print(prompt, flush=True)
    while True:
        # With `asyncio.to_thread`, the program could not exit before the next line.
        threading.Thread(target=read, daemon=True).start()
        if not (line := await lines.get()):
            break
        yield line
    loop.remove_signal_handler(signal.SIGTERM)
