"""Gives published messages sequence numbers, and keeps them for resending until the Store confirms them.

This module does no I/O.
"""

from bisect import bisect_right
from collections import deque
from collections.abc import Sequence
from itertools import accumulate
from typing import NamedTuple

from google.protobuf.message import DecodeError

from forebay.client.errors import OversizedError, ProtocolError
from forebay.client.settings import PublishSettings
from forebay.client.store.messages import serialize
from forebay.common.grpc import proto_wire
from forebay.pb.store.v1 import store_pb2 as pb

MESSAGES = pb.PublishRequest.DESCRIPTOR.fields_by_name["messages"].number
MAX_MESSAGE_BYTES = 64 << 20
"""The largest message size in bytes that a Store can be configured to accept (`messages.maxSize`).

The client refuses larger messages itself, because they could break the stream that other messages share.
"""
MAX_BATCH_BYTES = 16 << 20
"""Upper limit in bytes on a publish request with several messages.

It keeps the request within gRPC's limit, whatever `batch_bytes` is.
"""


class Request(NamedTuple):
    """Messages that are sent in one PublishRequest."""

    first: int
    """Sequence number of the first message."""
    contents: list[bytes]
    """The serialized messages."""
    size_bytes: int

    @property
    def end(self) -> int:
        """The sequence number of this request's last message, plus one."""
        return self.first + len(self.contents)

    def encoded(self) -> bytes:
        """Return the serialized PublishRequest."""
        return pb.PublishRequest(first=self.first).SerializeToString() + proto_wire.repeated(MESSAGES, self.contents)


class PublishWindow:
    """A publisher's buffer of unconfirmed messages.

    It gives each message a sequence number, and groups the messages into requests. It keeps them for resending until
    the Store confirms them.
    """

    def __init__(self, settings: PublishSettings, first: int = 1) -> None:
        """Create an empty window whose first message gets the sequence number `first`."""
        self._settings = settings
        self.next = first
        """Sequence number of the next message."""
        self.settled = first
        """Sequence number of the first message that the Store has not yet confirmed or refused."""
        self.size_bytes = 0
        """Size of the unconfirmed messages."""
        self._waiting: list[bytes] = []
        """Serialized messages that are not in a request yet."""
        self._next_unbatched = first
        """Sequence number of the first message that is not in a request yet."""
        self._requests: deque[Request] = deque()
        """Requests that have been built and are not fully confirmed."""
        self._sent = 0
        """Number of requests at the front of `_requests` that were already sent on the current Publish stream."""
        self._end = first
        """The highest sequence number sent on the current Publish stream, plus one."""
        self.resent_end = first
        """The highest sequence number sent before the current Publish stream was opened, plus one.

        An unconfirmed message with a lower number is therefore being resent.
        """
        self._probing = False
        """Whether messages are being sent one at a time, to find one that makes the stream fail.

        Nothing else is sent until the Store has answered the oldest message.
        """

    def __len__(self) -> int:
        return self.next - self.settled

    @property
    def full(self) -> bool:
        """Whether the unconfirmed messages have reached `window_messages` or `window_bytes`."""
        return len(self) >= self._settings.window_messages or self.size_bytes >= self._settings.window_bytes

    @property
    def has_unsent(self) -> bool:
        """Whether any buffered messages still have to be sent on the current Publish stream."""
        return self._end < self.next

    @property
    def ready(self) -> bool:
        """Whether the publisher has buffered messages that it may send to the Store now."""
        return self._end < self.next and not (self._probing and self._sent)

    @property
    def in_flight(self) -> int:
        """Number of messages that were sent on the current stream, and that the Store has not answered yet."""
        return self._end - self.settled

    @property
    def sent_end(self) -> int:
        """The highest sequence number sent so far, on the current or an earlier Publish stream, plus one."""
        return max(self._end, self.resent_end)

    def request_limits(self) -> tuple[int, int]:
        """Return the maximum number of messages and of bytes for the next publish request.

        The limits come from the batch settings and from the room that is left for unconfirmed messages.
        """
        settings = self._settings
        max_count = min(settings.batch_messages, settings.window_messages - len(self))
        return max_count, min(settings.batch_bytes, MAX_BATCH_BYTES, settings.window_bytes - self.size_bytes)

    def add(self, messages: Sequence[pb.Message]) -> int:
        """Add messages to the send buffer, and return the sequence number of the last one.

        Raises `OversizedError` at a message above 64 MiB. The messages before that one are still added.
        """
        try:
            contents = list(map(pb.Message.SerializeToString, messages))
        except TypeError:
            contents = list(map(serialize, messages))  # Slower, but its error has the remedy.
        return self.add_serialized(contents)

    def add_serialized(self, contents: Sequence[bytes]) -> int:
        """Add already serialized messages to the send buffer, and return the sequence number of the last one.

        Raises `OversizedError` at a message above 64 MiB.
        """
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
        """Discard the unsent messages whose sequence numbers are `first` or higher.

        Messages that are already part of a publish request are kept.
        """
        keep = max(0, first - self._next_unbatched)
        self.size_bytes -= sum(map(len, self._waiting[keep:]))
        del self._waiting[keep:]
        self.next = self._next_unbatched + len(self._waiting)

    def take(self) -> bytes:
        """Return the next publish request to send, serialized. Call this only if the property `ready` is true."""
        if self._sent == len(self._requests):
            self._requests.append(self._build_request())
        request = self._requests[self._sent]
        self._sent += 1
        self._end = request.end
        return request.encoded()

    def take_at_most(self, size: int) -> bytes:
        """Return the next serialized publish request, limited to `size` bytes of messages.

        The request has at least one message, even if that is larger. Call this only after `rewind` has prepared the
        unconfirmed messages for resending.
        """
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

    def oldest_content(self) -> bytes:
        """Return the oldest message that the Store has not answered. It must have been sent."""
        request = self._requests[0]
        return request.contents[self.settled - request.first]

    def oldest_address(self) -> str:
        """Return the routing key of the oldest unconfirmed message, or an empty string if it is unknown."""
        if not self._requests:
            return ""
        try:
            return pb.Message.FromString(self.oldest_content()).address
        except DecodeError:
            return ""

    def settle(self, confirm: pb.Confirm) -> None:
        """Stop keeping the messages that a confirm from the Store covers.

        Raises `ProtocolError` for an unknown outcome or an out-of-order confirm.
        """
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
        self._end = self.settled
        if self._requests and self._requests[0].first < self.settled:
            request = self._requests[0]
            left = request.contents[self.settled - request.first :]
            self._requests[0] = Request(self.settled, left, request.size_bytes)

    def probe(self) -> None:
        """Split the oldest unconfirmed publish request into one request per message.

        This reveals which message keeps making the stream fail. Call it only after `rewind` has prepared the messages
        for resending.
        """
        if not self._requests:
            return
        request = self._requests.popleft()
        singles = [Request(number, [body], len(body)) for number, body in enumerate(request.contents, request.first)]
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
