"""Runs the server side of one `Attach` stream."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Sequence
from contextlib import contextmanager

from forebay.common.errors import InvalidArgumentError, UnavailableError
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.router.attachment import LINK_CLOSED, Attachment
from forebay.router.processes import RETRY_SECONDS, ProcessTable
from forebay.router.socket_connection import Connection
from forebay.runtime.grpc.response_size import BATCH_BYTES, split

type Write = Callable[[pb.AttachResponse], Awaitable[None]]


class AttachStream:
    """Serves one client process's `Attach` stream: reads its requests and writes the router's responses.

    The process's `Attachment` handles the requests and builds the responses.
    """

    def __init__(self, attachment: Attachment, processes: ProcessTable) -> None:
        self._attachment = attachment
        self._processes = processes
        self._wakeup = asyncio.Event()
        self._taken = asyncio.Event()
        """An event that is set whenever a response leaves the output queue to be written to the client process."""
        self._ended = False
        attachment.output_queue.wake = attachment.on_close = self._wakeup.set

    def end(self) -> None:
        """End the stream to the client process, because the router is shutting down."""
        self._ended = True
        self._wakeup.set()

    async def run(self, opening: pb.AttachRequest, requests: AsyncIterator[pb.AttachRequest], write: Write) -> None:
        """Serve a gRPC stream, whose first request is `opening`.

        Responses are written rather than yielded, because each generator layer adds latency. Raises `UnavailableError`
        after `end`, or if the process was declared dead, and `InvalidArgumentError` for a request beyond the limits.
        """
        with self._serving(opening, requests) as reading:
            await write(pb.AttachResponse(welcome=self._attachment.welcome()))
            while self._is_open and not reading.done():
                self._wakeup.clear()
                while responses := self._take():
                    for response in responses:
                        await write(response)
                await self._wakeup.wait()
            if reading.done() and isinstance(error := reading.exception(), InvalidArgumentError):
                raise error

    async def run_socket(self, opening: pb.AttachRequest, connection: Connection) -> None:
        """Serve a client process's `Attach` stream over a plain socket instead of gRPC.

        `opening` is its first request. Raises the same errors as `run`, and also `FrameError`.
        """
        self._attachment.postponed_bytes = lambda: connection.postponed_bytes
        with self._serving(opening, connection) as reading:
            connection.send(pb.AttachResponse(welcome=self._attachment.welcome()))
            connection.accept, connection.pull, self._attachment.output_queue.wake = (
                self._accept,
                self._take,
                connection.wake,
            )
            connection.wake()
            while self._is_open and not reading.done():
                self._wakeup.clear()
                await self._wakeup.wait()
            if reading.done():
                reading.result()

    @contextmanager
    def _serving(
        self, opening: pb.AttachRequest, requests: AsyncIterator[pb.AttachRequest]
    ) -> Iterator[asyncio.Future[None]]:
        reading = asyncio.ensure_future(self._read(requests))
        reading.add_done_callback(lambda _: self._wakeup.set())
        try:
            self._attachment.handle(opening)
            yield reading
            self._check()
        finally:
            reading.cancel()
            self._close()

    @property
    def _is_open(self) -> bool:
        return not (self._ended or self._attachment.over)

    def _take(self) -> Sequence[pb.AttachResponse]:
        """Return the next response for the client process as a sequence of messages, empty if none.

        A large response is split, and each part that may take long to arrive is preceded by its size.
        """
        if (response := self._attachment.take()) is None:
            return ()
        self._taken.set()
        size, unannounced = response.ByteSize(), self._attachment.terms.unannounced_bytes
        if size <= unannounced and size <= BATCH_BYTES:
            return (response,)
        responses = []
        for part in [response] if size <= BATCH_BYTES else split(response):
            if (part_size := size if part is response else part.ByteSize()) > unannounced:
                responses.append(pb.AttachResponse(next_bytes=part_size))
            responses.append(part)
        return responses

    def _accept(self, request: pb.AttachRequest) -> bool:
        """Try to handle a client's request immediately, and return whether it was handled.

        The request is not handled if the client's connection has ended, or if the client has too many unread responses.
        """
        if self._attachment.over or self._attachment.backlogged:
            return False
        self._attachment.handle(request)
        return True

    def _check(self) -> None:
        if self._attachment.left:
            return
        if self._ended:
            raise UnavailableError("the router is shutting down: attach to another router", retry_after=RETRY_SECONDS)
        if self._attachment.over:
            raise UnavailableError(
                "the process missed its heartbeats or has attached elsewhere: attach again", reason="DETACHED"
            )

    async def _read(self, requests: AsyncIterator[pb.AttachRequest]) -> None:
        async for request in requests:
            if self._attachment.over:
                return
            self._attachment.handle(request)
            while self._attachment.backlogged:
                self._taken.clear()
                await self._taken.wait()
                self._attachment.progressed()

    def _close(self) -> None:
        """Detach the process. Unless it left cleanly or the router is shutting down, this counts as a crash."""
        if self._ended:
            self._attachment.close()
        else:
            self._attachment.lost(LINK_CLOSED)
        self._processes.detach(self._attachment)
