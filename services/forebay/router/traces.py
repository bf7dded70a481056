"""Copies forwarded messages to the clients of the `Trace` call."""

from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from google.protobuf.message import DecodeError

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.message import ENVELOPE_BYTES, parse_contents
from forebay.runtime.grpc.response_size import receive_limit

MAX_QUEUED = 1000
"""Maximum number of message copies that wait for one `Trace` client. Beyond this, the oldest are discarded."""


class Trace:
    """Buffers copies of forwarded messages for one `Trace` call, until its client reads them."""

    def __init__(self, address: str, wake: Callable[[], None], max_response_bytes: int = 0) -> None:
        """Create a trace of the thread or group at `address`, or of all messages if `address` is empty."""
        self._address = address
        self._wake = wake
        self._max_bytes = receive_limit(max_response_bytes) - ENVELOPE_BYTES
        self._messages: deque[pb.TracedMessage] = deque()
        self._missed = 0

    def record(self, parcel: pb.Parcel, next_hop: str) -> None:
        """Queue copies of a batch's messages for the client of this `Trace` call.

        If the trace is limited to one address, the batch is ignored unless that address is its sender or recipient.
        """
        if self._address and self._address not in (parcel.sender, parcel.recipient):
            return
        self._messages.extend(_traced(parcel, next_hop, self._max_bytes))
        while len(self._messages) > MAX_QUEUED:
            self._messages.popleft()
            self._missed += 1
        self._wake()

    def take(self) -> pb.TraceResponse | None:
        """Remove queued message copies, and return them as the next response of the `Trace` call, or return None."""
        if not self._messages:
            return None
        response = pb.TraceResponse(messages=self._messages, missed=self._missed)
        self._messages.clear()
        self._missed = 0
        return response


class Tracer:
    """Copies the messages that the router forwards to all running `Trace` calls."""

    def __init__(self) -> None:
        self._traces: set[Trace] = set()

    def __bool__(self) -> bool:
        return bool(self._traces)

    def record(self, parcel: pb.Parcel, next_hop: str) -> None:
        """Copy a batch of messages to all running `Trace` calls.

        `next_hop` is the name of the process, router or slow thread that gets the batch or, if it was dropped, the
        reason.
        """
        for trace in self._traces:
            trace.record(parcel, next_hop)

    @contextmanager
    def watched(self, trace: Trace) -> Iterator[None]:
        """Copy forwarded messages to a `Trace` call for as long as the context is open."""
        self._traces.add(trace)
        try:
            yield
        finally:
            self._traces.discard(trace)


def _traced(parcel: pb.Parcel, next_hop: str, max_bytes: int) -> Iterator[pb.TracedMessage]:
    try:
        messages = parse_contents(parcel.messages)
    except DecodeError:
        return  # the recipient rejects malformed parcels
    for sequence, message in enumerate(messages, parcel.first):
        size = message.ByteSize()
        yield pb.TracedMessage(
            sender=parcel.sender,
            recipient=parcel.recipient,
            incarnation=parcel.incarnation,
            sequence=sequence,
            ttl=parcel.ttl,
            flags=parcel.flags,
            message=message if size <= max_bytes else None,
            omitted_bytes=0 if size <= max_bytes else size,
            way=next_hop,
        )
