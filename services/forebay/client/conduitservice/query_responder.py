"""Answers the queries of peers through the service's Answer stream."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress
from typing import Any

from grpc.aio import AioRpcError

from forebay.client.conduitservice.attachment_stream import StreamLostCallback, is_lost
from forebay.client.handshake import handshake
from forebay.common.callbacks import awaited
from forebay.common.ending import log_unfinished
from forebay.common.grpc.cancellation import failed, raise_if_interrupted
from forebay.common.grpc.heartbeats import HeartbeatWriter
from forebay.common.grpc.status import from_rpc_error
from forebay.common.library_log import LibraryLogger
from forebay.common.misuse import refuse_text
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.pb.conduit.v1.conduit_pb2_grpc import ConduitServiceStub

Answer = Callable[[pb.PeerQuery], Awaitable[Iterable[tuple[str, bytes]]]]
"""A coroutine function that returns the replies to a query, as pairs of URI and payload."""

log = LibraryLogger(__name__)


class QueryResponder:
    """Answers queries one at a time. Create it with `Attachment.answer`."""

    writes = False
    last = False

    def __init__(
        self, uri: str, answer: Answer, forget: Callable[[QueryResponder], None], cut: StreamLostCallback
    ) -> None:
        """Prepare to answer peers' queries for `uri` with the function `answer`.

        If the Answer stream is lost, the callback `cut` receives the client's session token and the error.
        """
        self.number = 0
        """Always 0, because the node gives no declaration ID to a responder.

        A responder exists on the node for as long as its gRPC stream is open.
        """
        self.client = b""
        """The token that identifies the client session in which this responder was declared on the node."""
        self.over = False
        self._uri = uri
        self._answer = answer
        self._forget = forget
        self._on_stream_lost = cut
        self._running: asyncio.Task[None] | None = None
        self._unanswered = 0
        self._is_finishing = False

    async def finish(self) -> None:
        """Wait until the queries in progress are answered, and the node has received those answers. Internal."""
        self._is_finishing = True
        if self._running and self._unanswered:
            await asyncio.wait([self._running])

    async def close(self) -> None:
        """Stop answering queries. A query that is still open then reports this node in its `unanswered` list."""
        self.over = True
        self._forget(self)
        problem = f"queries for {self._uri} were not answered"
        log_unfinished("conduit responder", self._unanswered, problem, "repeat queries that are `unanswered`")
        await self._stop()

    async def declare(self, stub: ConduitServiceStub, client: bytes) -> None:
        """Open the gRPC stream on which queries arrive and are answered.

        This is needed in every new session with the node. Internal: called on each connect. Raises `AioRpcError`.
        """
        await self._stop()
        self.client, call = client, stub.Answer()
        async with handshake():
            with suppress(AioRpcError, asyncio.InvalidStateError):
                # If the write fails, the following read reports the cause.
                await call.write(pb.AnswerRequest(client=client, uri=self._uri))
            await self._read(call)
        if self.over:
            call.cancel()
        else:
            self._running = asyncio.ensure_future(self._run(call, client))
            self._running.add_done_callback(lambda _: call.cancel())  # also if it is cancelled before it starts

    def lost(self) -> None:
        """Do nothing. Internal: called when the connection to the service is lost."""

    def fail(self, error: Exception) -> None:
        """Stop answering queries because of a permanent error. Internal: called by the client's session."""
        if not self.over:
            log.warning("stopped answering queries", uri=self._uri, problem=str(error))
        self.over = True

    async def _stop(self) -> None:
        if self._running:
            self._running.cancel()
            await asyncio.wait([self._running])

    async def _run(self, call: Any, client: bytes) -> None:
        requests = HeartbeatWriter(call.write)
        requests.start(pb.AnswerRequest)
        try:
            async with requests:
                while not self._is_finishing:
                    await self._answer_all(await self._read(call), requests)
            # The node ends the stream once it has read the last answer.
            with suppress(AioRpcError, asyncio.InvalidStateError):
                await call.done_writing()
                while True:
                    await self._read(call)
        except AioRpcError as error:
            if is_lost(error):
                self._on_stream_lost(client, error)
            else:
                self.fail(from_rpc_error(error))
        finally:
            self._unanswered = 0

    async def _answer_all(self, response: pb.AnswerResponse, requests: HeartbeatWriter) -> None:
        for problem in response.faults:
            log.warning("an answer could not be sent", uri=self._uri, problem=problem.problem)
        self._unanswered = len(response.queries)
        if answers := [await self._answer_query(query) for query in response.queries]:
            with suppress(asyncio.InvalidStateError), raise_if_interrupted(_lost):
                await requests.write(pb.AnswerRequest(answers=answers))
        self._unanswered = 0

    async def _read(self, call: Any) -> pb.AnswerResponse:
        with raise_if_interrupted(_lost):
            response = await call.read()
        if not isinstance(response, pb.AnswerResponse):
            raise _lost()
        return response

    async def _answer_query(self, query: pb.PeerQuery) -> pb.QueryAnswer:
        """Return the replies to one query. If the handler raises, log the error and report a failure."""
        try:
            found = await awaited(self._answer(query))
            replies = [pb.Reply(uri=uri, payload=refuse_text("a reply", payload)) for uri, payload in found]
        except Exception:
            log.exception("a query could not be answered", uri=query.uri)
            return pb.QueryAnswer(query=query.query, failed=True)
        return pb.QueryAnswer(query=query.query, replies=replies)


def _lost() -> AioRpcError:
    return failed("the Answer stream was lost")
