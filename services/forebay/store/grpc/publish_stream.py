"""Server side of a Publish stream: receives batches and sends confirms, with flow control."""

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Sequence
from operator import attrgetter
from traceback import clear_frames

from forebay.common.errors import ServiceError, UnavailableError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.flag import Flag
from forebay.runtime.grpc.response_size import split
from forebay.store.budgets.intake import Intake
from forebay.store.grpc.sessions import PublisherSession
from forebay.store.queueing.publishing.messages import PublishBatch

RETRY_SECONDS = 0.1
"""Seconds that a publisher should wait before it retries after the Store's pod shuts down.

The wait is short, because a mirror pod takes over at once.
"""
SHED_RETRY_SECONDS = 1.0
MAX_UNCONFIRMED = 65_536
"""Number of messages awaiting their confirm at which the stream stops reading."""
MAX_UNCONFIRMED_BYTES = 64 * 1024 * 1024
"""Unconfirmed bytes at which the stream stops reading. A batch that crosses the limit is accepted whole."""

SIZE_OF = attrgetter("size_bytes")
_COUNT = attrgetter("count")


class PublishStream:
    """Serves one Publish stream: reads batches of messages, and sends their confirms.

    It stops reading while too many messages are unconfirmed.
    """

    def __init__(
        self, open_session: Callable[[Callable[[], None]], PublisherSession], blocked: str, intake: Intake
    ) -> None:
        """Create the stream and its publisher session.

        `open_session` returns the session. It is given a callback with which the session wakes this stream. `blocked`
        is the reason why publishing is blocked, or empty if it is not.
        """
        self._session = open_session(self._wake)
        self._intake = intake
        self._blocked = blocked
        self._reported_blocked = ""
        self._wakeup = Flag()
        """Flag that is set when there is a response to send or the request reader has finished."""
        self._has_capacity = Flag()
        self._submitted = 0
        """Number of messages that this stream has passed to its `PublisherSession` for publishing."""
        self._written = 0
        """Number of published messages whose confirm or refusal has been sent to the client."""
        self._has_owner = False
        self._wants_heartbeats = False
        self._ended: ServiceError | None = None
        self._reading: asyncio.Task[None] | None = None

    def end(self) -> None:
        """Stop reading requests because the Store is shutting down.

        The stream ends with an error once every message that was read has its outcome.
        """
        self.fail(shutting_down())

    def _shed(self) -> None:
        self.fail(out_of_memory())

    def fail(self, error: ServiceError) -> None:
        """Stop reading, and end the stream with `error` once every message read has its outcome."""
        self._ended = error
        if self._reading:
            self._reading.cancel()

    def block(self, reason: str) -> None:
        """Block publishing for a reason, or unblock it if the reason is empty."""
        self._blocked = reason
        self._wake()

    def heartbeat(self) -> pb.PublishResponse | None:
        """Return an empty response if the client has asked for heartbeats, and otherwise None."""
        return pb.PublishResponse() if self._wants_heartbeats else None

    def _wake(self) -> None:
        self._wakeup.set()
        self._has_capacity.set()

    async def run(self, requests: AsyncIterator[PublishBatch]) -> AsyncGenerator[pb.PublishResponse]:
        """Yield the responses to a stream of batches.

        Raises `InvalidArgumentError` for an invalid batch, after the outcomes of the earlier ones, and
        `UnavailableError` after `end`.
        """
        self._reading = reading = asyncio.ensure_future(self._read(requests))
        reading.add_done_callback(lambda _: self._wake())
        if self._ended:
            reading.cancel()
        try:
            yield self._response([])
            while not reading.done() or self._written < self._submitted:
                if not self._wakeup.is_set():
                    await self._wakeup.wait()
                self._wakeup.clear()
                if (confirms := self._session.take()) or self._blocked != self._reported_blocked:
                    for part in split(self._response(confirms)):
                        yield part
                    self._written += sum(map(_COUNT, confirms))
                    self._has_capacity.set()
            if self._ended:
                raise self._ended
            await reading
        finally:
            reading.cancel()
            self._session.close()

    def _response(self, confirms: Sequence[pb.Confirm]) -> pb.PublishResponse:
        response = pb.PublishResponse(confirms=confirms)
        if self._blocked != self._reported_blocked:
            self._reported_blocked = response.blocked = self._blocked
        return response

    async def _read(self, requests: AsyncIterator[PublishBatch]) -> None:
        size: int | None = None
        try:
            while (size := await self._read_one(requests, size)) is not None:
                pass
        except asyncio.CancelledError as error:
            # The task keeps this error, whose frames would keep a waiting request until the next garbage collection.
            clear_frames(error.__traceback__)
            raise

    async def _read_one(self, requests: AsyncIterator[PublishBatch], previous: int | None) -> int | None:
        """Read and publish the next request, and return its size, or None at the end of the stream.

        No reference to the request remains after this call, so its memory can be freed.
        """
        # Before the read: a client that does not read its confirms must not occupy the budget of all publishers.
        while self._submitted - self._written >= MAX_UNCONFIRMED:
            self._has_capacity.clear()
            await self._has_capacity.wait()
        request = await self._intake.read(requests, SIZE_OF, previous, self._shed)
        if request is None:
            return None
        if previous is None:
            self._session.open(request.publisher)
            if request.held_keys is not None:
                self._session.keep_key_order(request.held_keys)
            self._has_owner = bool(request.publisher and request.owner)
        elif not request.messages.contents:
            self._wants_heartbeats |= not request.size_bytes
            return previous  # A heartbeat says nothing about the size of the next request.
        count = len(request.messages.contents)
        if count > 1 or not self._has_capacity_now:
            await self._prepare(request)
        if count:
            request.messages.verified = self._has_owner
            self._session.publish(request.first, request.messages)
            self._submitted += count
        return request.size_bytes if count else 0

    @property
    def _has_capacity_now(self) -> bool:
        return not self._blocked and self._session.unconfirmed_bytes < MAX_UNCONFIRMED_BYTES

    async def _prepare(self, request: PublishBatch) -> None:
        """Wait until the stream may publish, and route a batch of several messages, which can take several turns."""
        self._intake.park(self, request.size_bytes, self._shed)
        try:
            while True:
                while not self._has_capacity_now:
                    self._has_capacity.clear()
                    await self._has_capacity.wait()
                if len(request.messages.contents) > 1:
                    await self._session.route(request.messages)
                if self._has_capacity_now:
                    return
        finally:
            self._intake.unpark(self, request.size_bytes)


def shutting_down() -> UnavailableError:
    """Return the error for a publisher whose call is ended by shutdown."""
    return UnavailableError("the store is shutting down and confirms no more messages", retry_after=RETRY_SECONDS)


def out_of_memory() -> UnavailableError:
    """Return the error for a publisher whose call is ended to free memory."""
    problem = "the store is out of memory and has not confirmed all messages: raise its spec.memory.limit"
    return UnavailableError(problem, reason="MEMORY_EXHAUSTED", retry_after=SHED_RETRY_SECONDS)
