"""One Subscribe stream: what a subscriber gets, in as few messages as it is read."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from forebay.conduit.errors import stopping
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.runtime.errors import NotFoundError, ResourceExhaustedError
from forebay.runtime.responsesize import (
    exceeds_receive_limit,
    receive_limit,
)

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator

    from forebay.conduit.clients.declarations import Subscriber
    from forebay.conduit.clients.tally import Tally
    from forebay.conduit.core.subscribers import Delivery

BATCH = 4096
"""Samples of one response, about."""
BATCH_BYTES = 1024 * 1024
"""Octets of them, about; one sample alone may have more."""
ENVELOPE_BYTES = 128
"""Upper bound on the rest of a response with one sample."""


class SubscribeStream:
    """Reads a subscriber's queue."""

    def __init__(self, subscriber: Subscriber, counters: Tally, max_response_bytes: int = 0) -> None:
        self._receive_limit = receive_limit(max_response_bytes)
        self._subscriber = subscriber
        self._counters = counters
        self._changed = asyncio.Event()
        self._ended = False

    def end(self) -> None:
        """The service stops."""
        self._ended = True
        self._changed.set()

    async def run(self) -> AsyncGenerator[pb.SubscribeResponse, None]:
        """Responses, of which the first tells that it has begun.

        Raises `ResourceExhaustedError` when it is read too slowly, `NotFoundError` when the subscriber was undeclared,
        `FailedPreconditionError` at a sample that the client cannot receive, and `UnavailableError` after `end`.
        """
        queue = self._subscriber.queue
        queue.wake = self._changed.set
        yield pb.SubscribeResponse()
        while True:
            self._changed.clear()
            if response := self._due():
                yield response
            elif self._ended:
                raise stopping()
            elif queue.overrun:
                raise ResourceExhaustedError(
                    "the subscriber's queue overflowed: read faster, raise queued_samples, or choose another "
                    "slow policy",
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
        taken, missed = queue.drain(BATCH, BATCH_BYTES), queue.take_missed()
        if not (taken or missed):
            return None
        self._counters.missed += missed
        self._counters.delivered += sum(len(delivery.payloads) for delivery in taken)
        return pb.SubscribeResponse(deliveries=map(delivery_to_proto, taken), missed=missed)


def delivery_to_proto(delivery: Delivery) -> pb.Delivery:
    """A delivery as the API tells it."""
    return pb.Delivery(peer_id=delivery.peer_id, rid=delivery.rid, uri=delivery.uri, samples=delivery.payloads)
