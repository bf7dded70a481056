"""Sends heartbeat messages on idle gRPC streams, so that proxies do not close them.

HTTP/2 pings are not enough, because proxies count only messages as traffic. A heartbeat must not confuse the client, so
the rules depend on the kind of stream:

- A stream of deliveries or events has heartbeats unless the client turns them off, because its client expects a
  response at any time.
- A publishing stream has heartbeats only if the client asks for them, by sending an empty request after its first
  request. Other publishers may take each response as the answer to their last request, and would mistake a heartbeat
  for an answer.
- On some publishing streams, an empty request is also a valid empty batch, so the client may not have meant to ask.
  There, the service sends heartbeats only while it is delaying an answer. At other times, its answers to the empty
  requests keep the stream open.
"""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from types import TracebackType
from typing import Any, Self

import grpc

HEARTBEATS = "forebay-heartbeats"
"""gRPC metadata key with which a client turns off the heartbeat responses of a stream, by sending `off`."""
HEARTBEAT_SECONDS = 25.0
"""Seconds for which a stream may be idle before a heartbeat is sent.

This is well within the idle timeouts of common proxies: 50 seconds in Debian's HAProxy, and 60 in nginx.
"""


class HeartbeatWriter:
    """Writes messages to a gRPC stream, and sends a heartbeat whenever nothing was written for a while.

    Both clients and servers use it. A heartbeat is an ordinary message that carries no new information. All other
    messages must be sent through `write` too, because gRPC allows only one write at a time. Use the object with `async
    with`; the heartbeats stop at the end of the block.
    """

    def __init__(self, write: Callable[[Any], Awaitable[None]]) -> None:
        self._write = write
        self._loop = asyncio.get_running_loop()
        self._written_at = self._loop.time()
        self._is_writing = False
        self._timer: asyncio.TimerHandle | None = None
        self._sending: asyncio.Task[None] | None = None
        """The task that is currently writing a heartbeat, or None."""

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
        """Start sending heartbeats whenever the stream is idle.

        `heartbeat` is called each time that one is due. It returns the message to send, or None to skip this heartbeat.
        The returned message is written before any later message of the stream.
        """
        self._stop_timer()
        self._timer = self._loop.call_later(self._interval(), self._check, heartbeat)

    def abort(self) -> None:
        """Stop sending heartbeats, and cancel any that is being written. Use this when the stream is ending."""
        self._stop_timer()
        if self._sending:
            self._sending.cancel()

    async def write(self, message: object) -> None:
        """Write an ordinary message to the stream, after waiting for any heartbeat that is being written."""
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
