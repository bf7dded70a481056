"""Server side of a Consume stream: sends deliveries and receives settlements."""

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Callable

from forebay.common.errors import FieldViolation, InvalidArgumentError, UnavailableError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.flag import Flag
from forebay.store.grpc.sessions import ConsumerSession

RETRY_SECONDS = 0.1
"""Seconds that a client should wait before it reconnects after the Store's pod shuts down.

The wait is short, because a mirror pod takes over at once.
"""


class ConsumeStream:
    """Serves one Consume stream.

    It takes the next response from its session only after sending the last, so a slow client builds no backlog.
    """

    def __init__(self, open_session: Callable[[Callable[[], None]], ConsumerSession]) -> None:
        """Create the stream and its session with the queue.

        `open_session` returns the session. It is given a callback with which the session wakes this stream.
        """
        self._wakeup = Flag()
        """Flag that is set when there is a response to send or the request reader has finished."""
        self._ended = False
        self._reading: asyncio.Task[None] | None = None
        self._session = open_session(self._wakeup.set)

    def end(self) -> None:
        """Stop delivering. The stream ends once all settlements are durable."""
        self._ended = True
        self._session.leave()
        if self._reading:
            self._reading.cancel()

    async def run(self, requests: AsyncIterator[pb.ConsumeRequest]) -> AsyncGenerator[bytes]:
        """Yield serialized responses until the client half-closes. The first request has already been consumed.

        Raises `InvalidArgumentError` for an invalid settlement, `UnavailableError` after `end`, or the session's
        failure.
        """
        self._reading = reading = asyncio.ensure_future(self._read(requests))
        reading.add_done_callback(self._leave)
        try:
            while not (reading.done() and self._session.idle):
                self._wakeup.clear()
                if response := self._session.take():
                    yield response
                    del response  # An idle stream must not keep its last response in memory.
                elif self._session.failure:
                    raise self._session.failure
                else:
                    await self._wakeup.wait()
            if self._ended:
                raise UnavailableError(
                    "the store is shutting down: reconnect to continue consuming", retry_after=RETRY_SECONDS
                )
            await reading
        finally:
            reading.cancel()
            self._session.close()

    def _leave(self, _: asyncio.Task[None]) -> None:
        """Requeue the client's unsettled deliveries. Pending settlements are still committed and reported."""
        self._session.leave()
        self._wakeup.set()

    async def _read(self, requests: AsyncIterator[pb.ConsumeRequest]) -> None:
        session = self._session
        async for request in requests:
            if request.HasField("start"):
                problem = "is allowed only in the first request: open a new stream for another consumer"
                raise InvalidArgumentError(f"start {problem}", violations=[FieldViolation("start", problem)])
            if request.stop_deliveries:
                session.stop_deliveries()
            if request.settlements:
                session.settle(request.settlements)
            if request.credit or request.credit_bytes:
                session.allow(request.credit, request.credit_bytes)
            if request.flush:
                session.flush()
            if request.HasField("last_seen"):
                session.leave(request.last_seen)
                return
