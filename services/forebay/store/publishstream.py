"""One Publish stream: batches in, outcomes out, no faster than both sides can."""

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.errors import UnavailableError
from forebay.runtime.responsesize import (
    split,
)
from forebay.store.queueing.messages import PublishBatch
from forebay.store.sessions import PublisherSession

RETRY_SECONDS = 0.1
"""Short, because a mirror takes over at once when a primary stops."""
MAX_UNCONFIRMED = 65_536
"""Messages whose outcome has not gone out, beyond which no more are read."""
MAX_UNCONFIRMED_BYTES = 64 * 1024 * 1024
"""Octets of messages without an outcome, beyond which no more are read; a batch that crosses it is taken whole."""


class PublishStream:
    """Reads while there is room, and writes what has gathered meanwhile."""

    def __init__(self, session: PublisherSession, blocked: str) -> None:
        """`blocked` is why nothing may be taken at the moment; empty: it may."""
        self._session = session
        session.wake = self._wake
        self._blocked = blocked
        self._reported_blocked = ""
        """What the client was told last of why it is blocked."""
        self._wakeup = asyncio.Event()
        """Something to write, or the end of the reading."""
        self._has_capacity = asyncio.Event()
        self._submitted = 0
        """Messages that the session was given."""
        self._written = 0
        """Messages whose outcome has gone out."""
        self._ended = False
        self._reading: asyncio.Task[None] | None = None

    def end(self) -> None:
        """Read no more; the stream ends once what was read has its outcomes."""
        self._ended = True
        if self._reading:
            self._reading.cancel()

    def block(self, reason: str) -> None:
        """Why nothing may be taken from now on; empty: it may."""
        self._blocked = reason
        self._wake()

    def _wake(self) -> None:
        self._wakeup.set()
        self._has_capacity.set()

    async def run(self, requests: AsyncIterator[PublishBatch]) -> AsyncGenerator[pb.PublishResponse, None]:
        """Responses to requests, of which the first has opened the session.

        Raises `InvalidArgumentError` for a batch that cannot be taken, when those before it have their outcomes, and
        `UnavailableError` after `end`.
        """
        self._reading = reading = asyncio.ensure_future(self._read(requests))
        reading.add_done_callback(lambda _: self._wake())
        try:
            yield self._next_response()
            while not reading.done() or self._written < self._submitted:
                self._wakeup.clear()
                response = self._next_response()
                if response.confirms or response.HasField("blocked"):
                    for part in split(response):
                        yield part
                    self._written += sum(confirm.count for confirm in response.confirms)
                    self._has_capacity.set()
                else:
                    await self._wakeup.wait()
            if self._ended:
                raise UnavailableError(
                    "the store is shutting down: republish the unconfirmed messages", retry_after=RETRY_SECONDS
                )
            await reading
        finally:
            reading.cancel()
            self._session.close()

    def _next_response(self) -> pb.PublishResponse:
        """What there is to tell."""
        response = pb.PublishResponse(confirms=self._session.take())
        if self._blocked != self._reported_blocked:
            self._reported_blocked = response.blocked = self._blocked
        return response

    async def _read(self, requests: AsyncIterator[PublishBatch]) -> None:
        async for request in requests:
            await self._wait_for_capacity()
            if request.messages:
                self._session.publish(request.first, request.messages)
                self._submitted += len(request.messages)

    async def _wait_for_capacity(self) -> None:
        while (
            self._blocked
            or self._submitted - self._written >= MAX_UNCONFIRMED
            or self._session.unconfirmed_bytes >= MAX_UNCONFIRMED_BYTES
        ):
            self._has_capacity.clear()
            await self._has_capacity.wait()
