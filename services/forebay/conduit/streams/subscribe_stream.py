"""The Subscribe stream: sends a subscriber's queued samples in batches."""

import asyncio
from collections.abc import AsyncGenerator

from forebay.common.errors import NotFoundError, ResourceExhaustedError
from forebay.conduit.discards import overflow_remedy
from forebay.conduit.errors import stopping
from forebay.conduit.streams.declarations import Subscriber
from forebay.conduit.streams.sample_counters import SampleCounters
from forebay.conduit.streams.subscriber_queue import Slow
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.protocols.conduit.subscribers import Delivery
from forebay.runtime.grpc.response_size import (
    exceeds_receive_limit,
    receive_limit,
)

BATCH = 32_768
"""The approximate maximum number of samples in one response.

It is larger than the number of samples that can arrive while one response is being written, so that the stream keeps
up.
"""
BATCH_BYTES = 1024 * 1024
"""Approximate maximum bytes per response. A single sample may exceed it."""
SMALL_BATCH, SMALL_BATCH_BYTES = 1024, 128 * 1024
"""The limits of a response to a client that is behind, and that would be ended if it seemed to read nothing.

Each response that gRPC accepts counts as progress, so a slow client shows progress more often with small ones.
"""
DELIVERY_SAMPLES = 100
"""Maximum samples per delivery under the policy `Slow.PACE`. A client can report progress only between deliveries."""
ENVELOPE_BYTES = 128
"""Upper bound on the protobuf overhead, in bytes, of a Subscribe response with a single sample."""


class SubscribeStream:
    """One Subscribe call, which reads a subscriber's queue."""

    def __init__(self, subscriber: Subscriber, counters: SampleCounters, max_response_bytes: int = 0) -> None:
        self._receive_limit = receive_limit(max_response_bytes)
        self._subscriber = subscriber
        self._counters = counters
        self._changed = asyncio.Event()
        self._ended = False
        self._writing = 0
        """Number of samples in the response that is being handed to gRPC right now, or 0 between responses."""
        self._linger_until: float | None = None
        self._late = 0
        """Number of samples sent to the client after `linger` was called at shutdown.

        They may still be in transit when the connection closes, so their number is logged.
        """

    @property
    def is_flushed(self) -> bool:
        """Whether the stream has been told to end, and has sent all queued samples to the client."""
        return self._ended and not (self._writing or self._subscriber.queue.samples)

    def linger(self, deadline: float) -> None:
        """At shutdown, keep this stream open until the client cancels it or `deadline` passes.

        This is for a stream that is still sending samples. A stopping gRPC server closes a connection as soon as its
        last call ends, which would discard the samples that are still in transit.
        """
        self._linger_until = deadline

    @property
    def cut_off(self) -> int:
        """The number of samples in the response that was being written when the shutdown ended this stream.

        The result is 0 if the client cancelled the stream, because the client then counts the missed samples itself.
        """
        return self._writing if self._ended else 0

    def end(self) -> None:
        """End the stream because the service is shutting down."""
        self._ended = True
        self._changed.set()

    async def run(self) -> AsyncGenerator[pb.SubscribeResponse]:
        """Yield responses with the subscriber's queued samples. The first response is empty.

        Raises `ResourceExhaustedError` if the client reads too slowly, and `NotFoundError` if the subscriber was
        undeclared. Raises `FailedPreconditionError` at a sample that the client cannot receive, and `UnavailableError`
        after the method `end` was called.
        """
        queue = self._subscriber.queue
        queue.wake = self._changed.set
        yield pb.SubscribeResponse()
        while True:
            self._changed.clear()
            if response := self._due():
                yield response
                if self._linger_until is not None:
                    self._late += self._writing
                self._writing = 0
            elif self._ended:
                if self._linger_until is not None and self._late:
                    yield pb.SubscribeResponse(last=True)
                    await asyncio.sleep(self._linger_until - asyncio.get_running_loop().time())
                    self._subscriber.report_unconfirmed(self._late)
                raise stopping()
            elif queue.overrun:
                raise ResourceExhaustedError(
                    f"the subscriber's queue overflowed: {overflow_remedy(queue.slow)}",
                    reason="TOO_SLOW",
                )
            elif self._subscriber.forgotten:
                raise NotFoundError("the subscriber was undeclared", reason="NOT_DECLARED")
            else:
                await self._changed.wait()

    def _due(self) -> pb.SubscribeResponse | None:
        queue = self._subscriber.queue
        if (size := queue.next_size + ENVELOPE_BYTES) > self._receive_limit:
            raise exceeds_receive_limit(size, self._receive_limit)
        is_paced = queue.slow is Slow.PACE
        limits = (SMALL_BATCH, SMALL_BATCH_BYTES) if is_paced and queue.is_behind else (BATCH, BATCH_BYTES)
        taken, missed = queue.drain(*limits, DELIVERY_SAMPLES if is_paced else BATCH), queue.take_missed()
        if not (taken or missed):
            return None
        self._counters.missed += missed
        self._writing = sum(len(delivery.payloads) for delivery in taken)
        self._counters.delivered += self._writing
        return pb.SubscribeResponse(deliveries=map(delivery_to_proto, taken), missed=missed)


def delivery_to_proto(delivery: Delivery) -> pb.Delivery:
    """Convert a delivery to its protobuf message."""
    return pb.Delivery(peer_id=delivery.peer_id, rid=delivery.rid, uri=delivery.uri, samples=delivery.payloads)
