"""Reads lines asynchronously from standard input, which may be a pipe, a file or a terminal."""

import asyncio
import os
import threading
from collections import deque
from contextlib import suppress

from forebay.cli.channel.lines import MAX_LINE_BYTES, UnendedLine

READ_BYTES = 1 << 16
READ_AHEAD = 4
"""Maximum number of chunks read from standard input and not yet consumed. Beyond it, the writing process blocks."""


class StandardInput:
    """Yields input lines in batches. Reads in a thread, because asyncio cannot wait on regular files."""

    def __init__(self, descriptor: int = 0) -> None:
        self._descriptor = descriptor
        self._loop = asyncio.get_running_loop()
        self._readable = asyncio.Event()
        self._slots = threading.Semaphore(READ_AHEAD)
        self._read: deque[bytes] = deque()
        self._rest = b""
        self.ended = asyncio.Event()
        """An event that is set when standard input ends or `stop` is called. `take` can still return buffered lines."""
        self._thread = threading.Thread(target=self._follow, name="standard input", daemon=True)

    def start(self) -> None:
        """Start reading."""
        self._thread.start()

    def stop(self) -> None:
        """End the input after the data read so far."""
        self.ended.set()
        self._readable.set()

    async def take(self) -> list[str]:
        """Wait for and return the next lines; empty at the end of the input."""
        while True:
            while not self._read and not self.ended.is_set():
                self._readable.clear()
                await self._readable.wait()
            if not self._read:
                return self._last()
            data = self._rest + self._read.popleft()
            self._slots.release()
            *lines, rest = data.split(b"\n")
            # An overlong line is only kept long enough to be refused.
            self._rest = rest[: MAX_LINE_BYTES + 1]
            if lines:
                return [_text(line) for line in lines]

    def _last(self) -> list[str]:
        rest, self._rest = self._rest, b""
        return [UnendedLine(_text(rest))] if rest.strip() else []

    def _follow(self) -> None:
        # RuntimeError means that the event loop has closed.
        with suppress(RuntimeError):
            while self._slots.acquire() and (data := self._next()):
                self._loop.call_soon_threadsafe(self._add, data)
            self._loop.call_soon_threadsafe(self.stop)

    def _next(self) -> bytes:
        with suppress(OSError):
            return os.read(self._descriptor, READ_BYTES)
        return b""

    def _add(self, data: bytes) -> None:
        self._read.append(data)
        self._readable.set()


def _text(line: bytes) -> str:
    return line.decode("utf-8", "surrogateescape").removeprefix("\ufeff")
