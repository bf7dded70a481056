"""Numbers published messages, and keeps them until they are confirmed. No I/O."""

from bisect import bisect_right
from collections import deque
from collections.abc import Sequence
from itertools import accumulate
from typing import NamedTuple

from google.protobuf.message import DecodeError

from forebay.client.errors import OversizedError, ProtocolError
from forebay.client.settings import PublishSettings
from forebay.client.store.messages import serialize
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.grpc import proto_wire

MESSAGES = pb.PublishRequest.DESCRIPTOR.fields_by_name["messages"].number
MAX_MESSAGE_BYTES = 64 << 20
"""The highest `messages.maxSize` of any store. Sending more could break the stream that other messages share."""
MAX_BATCH_BYTES = 16 << 20
"""Keeps a request within gRPC's limit, whatever `PublishSettings.batch_bytes` is."""


class Request(NamedTuple):
    """Messages that are sent in one PublishRequest."""

    first: int
    """Sequence number of the first message."""
    contents: list[bytes]
    """The serialized messages."""
    size_bytes: int

    @property
    def end(self) -> int:
        """The sequence number after the last message."""
        return self.first + len(self.contents)

    def encoded(self) -> bytes:
        """Return the serialized PublishRequest."""
        return pb.PublishRequest(first=self.first).SerializeToString() + proto_wire.repeated(MESSAGES, self.contents)


class PublishWindow:
    """Numbers messages, batches them into requests, and keeps them for retransmission until they are confirmed."""

    def __init__(self, settings: PublishSettings, first: int = 1) -> None:
        """`first` is the number of the first message."""
        self._settings = settings
        self.next = first
        """Sequence number of the next message."""
        self.settled = first
        """Number of the first message without an outcome."""
        self.size_bytes = 0
        """Size of the unconfirmed messages."""
        self._waiting: list[bytes] = []
        """Serialized messages that are not in a request yet."""
        self._next_unbatched = first
        """Sequence number of the first of those."""
        self._requests: deque[Request] = deque()
        """Requests that have been built and are not fully confirmed."""
        self._sent = 0
        """Number of those that were sent on the current stream."""
        self._end = first
        """The sequence number after the last message sent on the current stream."""
        self._stream_first = first
        self.resent_end = first
        """The sequence number after the last message sent on an earlier stream."""
        self._probing = False
        """Whether the oldest message is sent alone, and nothing else until it has its outcome."""

    def __len__(self) -> int:
        return self.next - self.settled

    @property
    def full(self) -> bool:
        """Whether the window has reached a limit."""
        return len(self) >= self._settings.window_messages or self.size_bytes >= self._settings.window_bytes

    @property
    def has_unsent(self) -> bool:
        """Whether there are messages that the current stream has not sent."""
        return self._end < self.next

    @property
    def ready(self) -> bool:
        """Whether there is a request to send."""
        return self._end < self.next and not (self._probing and self._sent)

    @property
    def in_flight(self) -> int:
        """Number of messages that the current stream has sent, and that have no outcome."""
        return self._end - self.settled

    @property
    def sent_end(self) -> int:
        """The sequence number after the last message sent on any stream."""
        return max(self._end, self.resent_end)

    @property
    def sent_only_one(self) -> bool:
        """Whether the current stream has sent exactly one message."""
        return self._end == self._stream_first + 1

    def request_limits(self) -> tuple[int, int]:
        """Return how many further messages, and how many bytes, fit into the window and into one request."""
        settings = self._settings
        max_count = min(settings.batch_messages, settings.window_messages - len(self))
        return max_count, min(settings.batch_bytes, MAX_BATCH_BYTES, settings.window_bytes - self.size_bytes)

    def add(self, messages: Sequence[pb.Message]) -> int:
        """Add messages and return the last one's number. Stops with `OversizedError` at one above 64 MiB."""
        try:
            contents = list(map(pb.Message.SerializeToString, messages))
        except TypeError:
            contents = list(map(serialize, messages))  # Slower, but its error has the remedy.
        return self.add_serialized(contents)

    def add_serialized(self, contents: Sequence[bytes]) -> int:
        """Like `add`, for serialized messages."""
        size = sum(map(len, contents))
        for at, content in enumerate(contents if size > MAX_MESSAGE_BYTES else ()):
            if len(content) > MAX_MESSAGE_BYTES:
                self.add_serialized(contents[:at])
                raise oversized(self.next, content)
        self._waiting += contents
        self.next += len(contents)
        self.size_bytes += size
        return self.next - 1

    def withdraw(self, first: int) -> None:
        """Remove the messages from a number on, as far as they have never been sent."""
        keep = max(0, first - self._next_unbatched)
        self.size_bytes -= sum(map(len, self._waiting[keep:]))
        del self._waiting[keep:]
        self.next = self._next_unbatched + len(self._waiting)

    def take(self) -> bytes:
        """Return the next serialized request. Call it only if `ready`."""
        if self._sent == len(self._requests):
            self._requests.append(self._build_request())
        request = self._requests[self._sent]
        self._sent += 1
        self._end = request.end
        return request.encoded()

    def take_at_most(self, size: int) -> bytes:
        """After `rewind`: like `take`, but with at most this many bytes of messages, or else only one."""
        request = self._requests.popleft() if self._requests else self._build_request()
        totals = list(accumulate(map(len, request.contents)))
        count = max(1, bisect_right(totals, size))
        head = Request(request.first, request.contents[:count], totals[count - 1])
        if rest := request.contents[count:]:
            self._requests.appendleft(Request(head.end, rest, totals[-1] - head.size_bytes))
        self._requests.appendleft(head)
        self.size_bytes += totals[-1] - request.size_bytes
        return self.take()

    def _build_request(self) -> Request:
        totals = list(accumulate(map(len, self._waiting[: self._settings.batch_messages])))
        count = max(1, bisect_right(totals, min(self._settings.batch_bytes, MAX_BATCH_BYTES)))
        request = Request(self._next_unbatched, self._waiting[:count], totals[count - 1])
        del self._waiting[:count]
        self._next_unbatched += count
        return request

    def oldest_size(self) -> int:
        """Return the size of the first message without an outcome, which must have been sent."""
        request = self._requests[0]
        return len(request.contents[self.settled - request.first])

    def oldest_address(self) -> str:
        """Return the address of the first message without an outcome; empty if it is unknown."""
        if not self._requests:
            return ""
        request = self._requests[0]
        try:
            return pb.Message.FromString(request.contents[self.settled - request.first]).address
        except DecodeError:
            return ""

    def settle(self, confirm: pb.Confirm) -> None:
        """Release confirmed messages. Raises `ProtocolError` for an unknown outcome or an out-of-order confirm."""
        if confirm.outcome not in _OUTCOMES:
            raise ProtocolError(f"the store returned unknown outcome {confirm.outcome}: upgrade the client")
        if confirm.first != self.settled or not 0 < confirm.count <= self._end - self.settled:
            raise ProtocolError(
                f"the store confirmed {confirm.count} messages starting at {confirm.first} out of order: expected "
                f"messages {self.settled} to {self._end - 1}"
            )
        self.settled += confirm.count
        self._probing = False
        while self._requests and self._requests[0].end <= self.settled:
            self.size_bytes -= self._requests.popleft().size_bytes
            self._sent -= 1

    def rewind(self) -> None:
        """Prepare to resend all unconfirmed messages on a new stream."""
        self.resent_end = self.sent_end
        self._sent = 0
        self._end = self._stream_first = self.settled
        if self._requests and self._requests[0].first < self.settled:
            request = self._requests[0]
            left = request.contents[self.settled - request.first :]
            self._requests[0] = Request(self.settled, left, request.size_bytes)

    def probe(self) -> None:
        """After `rewind`: give each message of the oldest request its own, to find one that makes streams fail."""
        if not self._requests:
            return
        request = self._requests.popleft()
        singles = [Request(number, [each], len(each)) for number, each in enumerate(request.contents, request.first)]
        self._requests.extendleft(reversed(singles))
        self.size_bytes += sum(map(len, request.contents)) - request.size_bytes
        self._probing = True


def oversized(number: int, content: bytes) -> OversizedError:
    """Return the error for a message above `MAX_MESSAGE_BYTES`."""
    reason = f"its {len(content)} bytes exceed the limit of any store, {MAX_MESSAGE_BYTES}: split it"
    return OversizedError(
        1, pb.Confirm(first=number, count=1, outcome=pb.OUTCOME_REFUSED, reason=reason, too_large=True)
    )


_OUTCOMES = {pb.OUTCOME_CONFIRMED, pb.OUTCOME_UNROUTED, pb.OUTCOME_REFUSED, pb.OUTCOME_DUPLICATE}
