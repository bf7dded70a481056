"""Keeps idle gRPC streams open through proxies, which count only messages as traffic, and not HTTP/2 pings.

What a service may send depends on how programs read the stream:

- Deliveries and events come at any time, so their streams have heartbeats, unless the call turns them off.
- A publisher may take each response for the answer to its last request. A heartbeat would shift its outcomes, so it
  has to ask, with an empty request after the first.
- Where an empty request is also an ordinary batch, it is weak evidence. Its answer keeps an idle stream open, so such a
  stream has heartbeats only while the service holds back an answer.
"""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from types import TracebackType
from typing import Any, Self

import grpc

HEARTBEATS = "forebay-heartbeats"
"""Metadata key whose value `off` stops the heartbeats of a stream."""
HEARTBEAT_SECONDS = 25.0
"""Silence after which a heartbeat is sent. It is half of the timeout in Debian's HAProxy, and nginx allows 60 s."""


class HeartbeatWriter:
    """The writer of one direction of a stream, on a client or a server. It fills each silence with a heartbeat.

    A heartbeat is an ordinary message without any news. All other messages have to pass through `write` too, because
    gRPC allows only one write at a time. Leaving the context ends the heartbeats.
    """

    def __init__(self, write: Callable[[Any], Awaitable[None]]) -> None:
        self._write = write
        self._loop = asyncio.get_running_loop()
        self._written_at = self._loop.time()
        self._is_writing = False
        self._timer: asyncio.TimerHandle | None = None
        self._sending: asyncio.Task[None] | None = None
        """The write of a heartbeat, while it lasts."""

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._stop_timer()
        try:
            if self._sending and error is None:  # Cancelling a client's write would cancel its call.
                await asyncio.wait([self._sending])
        finally:
            self.abort()

    def start(self, heartbeat: Callable[[], object]) -> None:
        """Begin to send heartbeats.

        `heartbeat` returns the next one, which is written before any later message, or None to leave it out.
        """
        self._stop_timer()
        self._timer = self._loop.call_later(self._interval(), self._check, heartbeat)

    def abort(self) -> None:
        """End the heartbeats of a stream that is ending, without waiting for one that is being written."""
        self._stop_timer()
        if self._sending:
            self._sending.cancel()

    async def write(self, message: object) -> None:
        """Write a message."""
        self._is_writing = True
        try:
            if self._sending:
                await asyncio.wait([self._sending])
            await self._write(message)
        finally:
            self._is_writing = False
            self._written_at = self._loop.time()

    def _interval(self) -> float:
        return HEARTBEAT_SECONDS

    def _stop_timer(self) -> None:
        if self._timer:
            self._timer.cancel()
            self._timer = None

    def _check(self, heartbeat: Callable[[], object]) -> None:
        remaining = self._written_at + self._interval() - self._loop.time()
        if remaining <= 0 and not (self._is_writing or self._sending) and (message := heartbeat()) is not None:
            self._sending = self._loop.create_task(self._send(message))
        self._timer = self._loop.call_later(remaining if remaining > 0 else self._interval(), self._check, heartbeat)

    async def _send(self, heartbeat: object) -> None:
        try:
            # If the stream has ended, its reader learns why.
            with suppress(grpc.aio.BaseError, grpc.RpcError, asyncio.InvalidStateError):
                await self._write(heartbeat)
        finally:
            self._sending = None
