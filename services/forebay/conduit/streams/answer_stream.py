"""The Answer stream: forwards the queries of peers to a client, and the client's replies to the peers."""

import asyncio
import time
from collections import deque
from collections.abc import AsyncGenerator, AsyncIterator, Iterable
from contextlib import suppress
from itertools import count

from forebay.common.errors import NotFoundError
from forebay.conduit.errors import stopping
from forebay.conduit.streams.attachments import Quota
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.protocols.conduit.declarations.queries import IncomingQuery
from forebay.protocols.conduit.errors import SampleTooLargeError, UnknownDeclarationError
from forebay.protocols.conduit.transport.node_runtime import NodeRuntime
from forebay.runtime.grpc.response_size import (
    split,
)

MAX_OPEN_QUERIES = 1024
"""Maximum number of unanswered queries on one Answer stream. When another arrives, the oldest one fails."""


class AnswerStream:
    """Serves one `Answer` gRPC stream, through which a client replies to the queries of peer nodes.

    The stream is registered to the client like a publisher or subscriber, so it ends when the client's session ends.
    """

    quota = Quota.RESOURCES

    def __init__(self, runtime: NodeRuntime) -> None:
        self._runtime = runtime
        self._number = -1
        self._numbers = count(1)
        self._open_queries: dict[int, IncomingQuery] = {}
        """Unanswered queries, oldest first."""
        self._next_response = pb.AnswerResponse()
        self._unsent: deque[pb.PeerQuery] = deque(maxlen=MAX_OPEN_QUERIES)
        self._changed = asyncio.Event()
        self._ended = False
        self._forgotten = False
        self._is_refusing = False

    def open(self, uri: str) -> AnswerStream:
        """Start receiving queries for a URI or pattern. Raises `InvalidUriError`."""
        self._number = self._runtime.participant.declare_queryable(uri, self._on_query)
        return self

    @property
    def busy(self) -> bool:
        """Whether any query is unanswered."""
        return bool(self._open_queries)

    def refuse_queries(self) -> None:
        """Fail further queries, because the service is shutting down."""
        self._is_refusing = True

    def end(self) -> None:
        """End the stream because the service is shutting down."""
        self._ended = True
        self._changed.set()

    def forget(self) -> None:
        """Stop receiving queries, and fail the open ones."""
        self._forgotten = True
        with suppress(UnknownDeclarationError):
            self._runtime.participant.forget_queryable(self._number)
        for number in list(self._open_queries):
            self._fail(number)
        self._runtime.advance()
        self._changed.set()

    async def run(self, requests: AsyncIterator[pb.AnswerRequest]) -> AsyncGenerator[pb.AnswerResponse]:
        """Yield responses that carry the peers' queries to the client, and pass its replies on from `requests`.

        The first response is empty. Raises `NotFoundError` if the client's session ends, and `UnavailableError` after
        the method `end` was called.
        """
        reading = asyncio.ensure_future(self._read(requests))
        reading.add_done_callback(lambda _: self._changed.set())
        try:
            yield pb.AnswerResponse()
            while not reading.done():
                if response := self._response():
                    for part in split(response):
                        yield part
                elif self._ended:
                    raise stopping()
                elif self._forgotten:
                    raise NotFoundError("the client is no longer attached", reason="NOT_ATTACHED")
                else:
                    await self._changed.wait()
                    self._changed.clear()
            await reading
            if self._next_response.faults:
                for part in split(self._next_response):
                    yield part
        finally:
            reading.cancel()

    def _on_query(self, asked: IncomingQuery) -> None:
        """Queue a peer's query to be sent to the client, and keep the query open until the client replies.

        After `refuse_queries` has been called, the query fails instead.
        """
        if len(self._open_queries) >= MAX_OPEN_QUERIES:
            self._fail(next(iter(self._open_queries)))
        number = next(self._numbers)
        self._open_queries[number] = asked
        if self._is_refusing:
            # The node expects a deferred reply only after this call.
            asyncio.get_running_loop().call_soon(self._refuse, number)
            return
        query = pb.PeerQuery(query=number, peer_id=asked.peer.peer_id, uri=asked.uri, payload=asked.payload)
        self._unsent.append(query)
        self._changed.set()

    async def _read(self, requests: AsyncIterator[pb.AnswerRequest]) -> None:
        async for request in requests:
            for answer in request.answers:
                if answer.failed:
                    self._fail(answer.query)
                else:
                    self._answer(answer.query, [(reply.uri, reply.payload) for reply in answer.replies])
            self._runtime.advance()

    def _answer(self, number: int, answers: Iterable[tuple[str, bytes]]) -> None:
        asked = self._open_queries.pop(number, None)
        if asked is None:
            return
        try:
            self._runtime.participant.answer_later(asked, answers, time.monotonic())
        except SampleTooLargeError as error:
            self._refuse_answer(number, asked, str(error))
        except UnicodeEncodeError:
            self._refuse_answer(number, asked, "the URI of a reply cannot be encoded: use only ASCII characters")

    def _refuse_answer(self, number: int, asked: IncomingQuery, problem: str) -> None:
        self._runtime.participant.fail_query(asked, time.monotonic())
        self._next_response.faults.append(pb.AnswerFault(query=number, problem=problem))
        self._changed.set()

    def _refuse(self, number: int) -> None:
        self._fail(number)
        self._runtime.advance()

    def _fail(self, number: int) -> None:
        if asked := self._open_queries.pop(number, None):
            self._runtime.participant.fail_query(asked, time.monotonic())

    def _response(self) -> pb.AnswerResponse | None:
        due, self._next_response = self._next_response, pb.AnswerResponse()
        due.queries.extend(self._unsent)
        self._unsent.clear()
        return due if due.queries or due.faults else None
