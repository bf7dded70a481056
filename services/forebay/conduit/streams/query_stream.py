"""The Query stream: sends a query to the peers and streams their replies, with bounded buffering."""

import asyncio
import time
from collections import deque
from collections.abc import AsyncGenerator

from forebay.common.errors import ResourceExhaustedError, invalid_field
from forebay.conduit.errors import stopping
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.protocols.conduit.declarations.queries import QueryReply
from forebay.protocols.conduit.transport.node_runtime import NodeRuntime
from forebay.runtime.grpc.response_size import (
    split,
)

DEADLINE = 10.0
"""Default deadline in seconds."""
MAX_DEADLINE = 300.0
MAX_BYTES = 16 * 1024 * 1024
"""Total size in bytes of unread replies above which further replies are dropped."""
RESPONSE_BYTES = 1024 * 1024
"""Approximate maximum bytes of replies in one response of a Query stream."""


class QueryStream:
    """Serves one Query gRPC call: sends the client's query to the peers, and streams their replies back."""

    def __init__(self, runtime: NodeRuntime) -> None:
        self._runtime = runtime
        self._changed = asyncio.Event()
        self._waiting: deque[pb.Reply] = deque()
        self._nbytes = 0
        self._incomplete: dict[bytes, None] = {}
        """The peers with a reply that was dropped because the buffer was full."""
        self._has_oversized_reply = False
        self._last: QueryReply | None = None
        self._ended = False

    def end(self) -> None:
        """End the stream because the service is shutting down."""
        self._ended = True
        self._changed.set()

    async def run(self, request: pb.QueryRequest) -> AsyncGenerator[pb.QueryResponse]:
        """Send the query to the peers, and yield responses with their replies. The last has the field `end` set.

        Raises `InvalidArgumentError`, `ConduitError` and `ResourceExhaustedError`. Raises `UnavailableError` after the
        method `end` was called.
        """
        deadline = request.deadline.ToNanoseconds() / 1e9 if request.HasField("deadline") else DEADLINE
        if not 0 < deadline <= MAX_DEADLINE:
            raise invalid_field("deadline", f"is {deadline:g} s: must be greater than 0 and at most {MAX_DEADLINE:g} s")
        if self._ended:
            raise stopping()
        now = time.monotonic()
        self._runtime.participant.query(request.uri, request.payload, now, self._answered, deadline=deadline)
        self._runtime.advance()
        while True:
            await self._changed.wait()
            self._changed.clear()
            while self._waiting:
                for part in split(self._response()):
                    yield part
            if self._ended:
                raise stopping()
            if self._has_oversized_reply:
                raise ResourceExhaustedError(f"a reply exceeds {MAX_BYTES} bytes: answer with smaller replies")
            if self._last:
                unanswered = dict.fromkeys(self._last.unanswered) | self._incomplete
                yield pb.QueryResponse(end=True, unanswered=list(unanswered))
                return

    def _answered(self, answered: QueryReply) -> None:
        size = len(answered.payload) + len(answered.uri)
        if answered.final:
            self._last = answered
        elif self._nbytes + size <= MAX_BYTES:
            self._nbytes += size
            self._waiting.append(pb.Reply(peer_id=answered.peer_id, uri=answered.uri, payload=answered.payload))
        else:
            self._incomplete[answered.peer_id] = None
            self._has_oversized_reply |= size > MAX_BYTES
        self._changed.set()

    def _response(self) -> pb.QueryResponse:
        response = pb.QueryResponse()
        nbytes = 0
        while self._waiting and nbytes < RESPONSE_BYTES:
            reply = self._waiting.popleft()
            nbytes += len(reply.payload) + len(reply.uri)
            response.replies.append(reply)
        self._nbytes -= nbytes
        return response
