"""Collects what happens to the messages of a queue, for one client that follows them. No I/O.

The queue only hands over references to whole batches. They are parsed and matched when the client's stream asks for
them. A batch that does not fit into the buffer is dropped and counted, so that a slow client cannot slow the queue.
"""

from collections import deque
from collections.abc import Callable, Sequence
from typing import NamedTuple

from forebay.common.errors import ServiceError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.failures import MAX_ERROR_BYTES
from forebay.store.queueing.selection.matching import Matcher

BUFFER_BYTES = 4 << 20
MESSAGE_OVERHEAD = 64
BATCH_OVERHEAD = 400
STEP_MESSAGES = 256
"""Maximum number of messages that are examined for one response."""
RESPONSE_BYTES = 1 << 20
BODY_BYTES = 16 << 10
TEXT_LENGTH = 255
MAX_FOLLOWED = 4096
"""Number of matching messages that a trace remembers, to recognize them after their contents have been paged out."""

_LAST_KINDS = frozenset(
    {pb.TRACE_KIND_ACKED, pb.TRACE_KIND_DEAD_LETTERED, pb.TRACE_KIND_DROPPED, pb.TRACE_KIND_DELETED}
)


class Action(NamedTuple):
    """What has happened to a batch of messages."""

    kind: pb.TraceKind
    consumer: str = ""
    error: str = ""
    reason: pb.DeathReason = pb.DEATH_REASON_UNSPECIFIED


class TracedBatch(NamedTuple):
    """Consecutive messages to which the same has happened."""

    action: Action
    time_ms: int
    position: int | None
    """The position of the first message; None if the queue has not stored them."""
    messages: int
    contents: Sequence[bytes] | None
    deliveries: Sequence[int] | None = None


class Trace:
    """The events of one queue that one client has not received yet. `wake` is called when there is something new."""

    def __init__(self, matcher: Matcher, wake: Callable[[], None], *, bodies: bool) -> None:
        self.failure: ServiceError | None = None
        """Why the trace has ended."""
        self.is_reader_idle = False
        """Whether the stream would take a message at once, so that one may be larger than the buffer."""
        self._matcher = matcher
        self._wake = wake
        self._bodies = bodies
        self._batches: deque[tuple[TracedBatch, int]] = deque()
        self._bytes = 0
        self._examined = 0
        """Number of messages of the first batch that have been examined."""
        self._missed = 0
        self._followed: dict[int, tuple[str, str]] = {}
        """The ID and routing key of the messages that have matched, by position."""

    @property
    def has_news(self) -> bool:
        """Whether `take` has anything to do."""
        return bool(self._batches or self._missed)

    def add(self, batch: TracedBatch) -> None:
        """Keep a batch for `take`, or count it as missed."""
        if self.failure:
            return
        size = BATCH_OVERHEAD + MESSAGE_OVERHEAD * batch.messages + sum(map(len, batch.contents or ()))
        is_taken_at_once = self.is_reader_idle and batch.messages == 1 and not self._batches
        if self._bytes + size <= BUFFER_BYTES or is_taken_at_once:
            self._batches.append((batch, size))
            self._bytes += size
        else:
            self._missed += batch.messages
        self._wake()

    def fail(self, error: ServiceError) -> None:
        """End the trace, once its events so far have been taken."""
        self.failure = self.failure or error
        self._wake()

    def take(self) -> pb.TraceResponse:
        """Examine the next messages, and return the events of those that match."""
        response, size = pb.TraceResponse(), 0
        for _ in range(STEP_MESSAGES):
            if not self._batches or size > RESPONSE_BYTES:
                break
            batch, batch_bytes = self._batches[0]
            if event := self._event(batch, self._examined):
                response.events.append(event)
                size += event.ByteSize()
            self._examined += 1
            if self._examined >= batch.messages:
                self._batches.popleft()
                self._bytes -= batch_bytes
                self._examined = 0
        response.missed, self._missed = self._missed, 0
        return response

    def _event(self, batch: TracedBatch, at: int) -> pb.TraceEvent | None:
        kind, consumer, error, reason = batch.action
        position = None if batch.position is None else batch.position + at
        names = None if position is None else self._followed.pop(position, None)
        message = pb.Message.FromString(batch.contents[at] if batch.contents else b"")
        if names is None:
            if not batch.contents and self._matcher.reads_message:
                self._missed += 1
                return None
            if not self._matcher.matches(position, message, error, reason):
                return None
        death = message.deaths[0] if kind == pb.TRACE_KIND_DEAD_LETTERED and reason and message.deaths else None
        if names is None or (batch.contents and not any(names)):
            names = message.message_id[:TEXT_LENGTH], (death or message).address[:TEXT_LENGTH]
        if position is not None and kind not in _LAST_KINDS:
            self._follow(position, names)
        return pb.TraceEvent(
            kind=kind,
            time_ms=batch.time_ms,
            position=position,
            message_id=names[0],
            routing_key=names[1],
            deliveries=batch.deliveries[at] if batch.deliveries else 0,
            consumer=consumer,
            error=(death.error if death else error)[:MAX_ERROR_BYTES],
            reason=reason,
            body=message.body[:BODY_BYTES] if self._bodies and batch.contents else None,
        )

    def _follow(self, position: int, names: tuple[str, str]) -> None:
        self._followed[position] = names
        if len(self._followed) > MAX_FOLLOWED:
            del self._followed[next(iter(self._followed))]
