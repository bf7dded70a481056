"""The Publish stream: publishes a client's batches of samples with backpressure, and returns their outcomes."""

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator

from forebay.common.cancellation import detach
from forebay.conduit.errors import stopping, translate_errors
from forebay.conduit.streams.outcomes import BatchOutcome, OutcomeBuffer
from forebay.conduit.streams.publisher import Publisher
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.protocols.conduit.reliability.discards import Attempt
from forebay.runtime.grpc.response_size import split

MAX_UNSENT_OUTCOMES = 4096
"""Number of unsent results at which the stream stops reading requests."""
BATCHES_PER_TURN = 256
"""Number of batches of one request that the stream publishes before it yields to the event loop."""


class PublishStream:
    """The server side of one Publish call.

    It publishes the client's batches of samples in order. Each response reports what happened to the batches that have
    finished since the previous response.
    """

    def __init__(self, publisher: Publisher) -> None:
        self._publisher = publisher
        self._outcomes = OutcomeBuffer()
        self._changed = asyncio.Event()
        self._room = asyncio.Event()
        self._ended = False
        self._lost = 0
        """The total of lost samples that was last reported to the client."""
        self._working: asyncio.Task[None] | None = None
        self._wants_heartbeats = False
        self._is_publishing = False
        self._requests: AsyncIterator[pb.PublishRequest]
        self._next_request: asyncio.Future[pb.PublishRequest | None] | None = None
        """The read of the next request, if it has begun before the current request is finished."""
        self._drained: pb.DrainPublisherResponse | None = None
        """A pending confirmation that tells the client whether its samples were delivered, or None.

        It is sent with the next response. It covers the samples from number `_drained_position` onward, counted over
        all samples of this publisher.
        """
        self._drained_position = 0

    def end(self) -> None:
        """Stop reading requests. The outcomes of completed batches are still sent."""
        self._ended = True
        if self._working:
            self._working.cancel()

    def heartbeat(self) -> pb.PublishResponse | None:
        """Return a keepalive response without batch results, or None if none is needed.

        One is needed only while a batch is still being published, and only if the client has asked for heartbeats.
        """
        return pb.PublishResponse(lost=self._lost) if self._wants_heartbeats and self._is_publishing else None

    async def run(
        self, opening: pb.PublishRequest, requests: AsyncIterator[pb.PublishRequest]
    ) -> AsyncGenerator[pb.PublishResponse]:
        """Publish the batches of a Publish call, and yield responses with their outcomes.

        `opening` is the call's first request, and `requests` yields the later ones. Raises `NotFoundError` if the
        publisher was removed, and `UnavailableError` if `end` was called to shut the service down.
        """
        if self._ended:
            raise stopping()
        self._working = working = asyncio.ensure_future(self._work(opening, requests))
        working.add_done_callback(lambda _: self._changed.set())
        self._publisher.on_loss = self._changed.set
        try:
            while not working.done() or self._outcomes:
                results, lost = self._outcomes.take(), self._publisher.handle.lost
                if results or lost > self._lost:
                    self._lost = lost
                    for part in self._responses(results, lost):
                        yield part
                    self._room.set()
                else:
                    await self._changed.wait()
                    self._changed.clear()
            if self._ended:
                raise stopping()
            with translate_errors("publisher"):
                await working
        finally:
            working.cancel()

    def _responses(self, results: list[pb.BatchResult], lost: int) -> list[pb.PublishResponse]:
        parts = list(split(pb.PublishResponse(results=results, lost=lost)))
        if self._drained:
            parts[-1].drained.CopyFrom(self._drained)
            parts[-1].drained_position = self._drained_position
            self._drained = None
        return parts

    async def _work(self, opening: pb.PublishRequest, requests: AsyncIterator[pb.PublishRequest]) -> None:
        self._requests = requests
        try:
            await self._handle(opening)
            while (request := await (self._next_request or self._read_request())) is not None:
                self._next_request = None
                self._wants_heartbeats |= not request.samples
                await self._handle(request)
                del request  # It may be large, and the next one may be long in coming.
        finally:
            if self._next_request:
                detach(self._next_request).cancel()

    async def _read_request(self) -> pb.PublishRequest | None:
        return await anext(self._requests, None)

    async def _handle(self, request: pb.PublishRequest) -> None:
        position = None
        for number, batch in enumerate((request, *request.more), 1):
            if number > 1 and self._publisher.handle.may_overflow:
                # Answering each batch spaces them like separate requests, and lets the subscribers read in between.
                await self._until_unsent_below(1)
            has_audience = batch.HasField("audience")
            outcome = await self._publish(batch, has_audience=has_audience)
            try:
                if has_audience and outcome.accepted and number > len(request.more):
                    await self._until_stored_or_followed()
            finally:
                self._outcomes.add(outcome)
                self._changed.set()
            if has_audience and outcome.accepted and position is None:
                position = outcome.position
            if len(self._outcomes) >= MAX_UNSENT_OUTCOMES:
                await self._until_unsent_below(MAX_UNSENT_OUTCOMES)
            if number % BATCHES_PER_TURN == 0:
                await self._confirm(position)  # The outcomes so far are sent during the turn.
                await asyncio.sleep(0)
        await self._confirm(position)

    async def _until_stored_or_followed(self) -> None:
        """Wait until the node's durable subscriptions have stored the samples, or another request arrives.

        A lone call thus gets its confirmation with its outcome, and concurrent calls share a write and its disk sync.
        """
        if not self._publisher.blocks_for_storage:
            return
        self._next_request = asyncio.ensure_future(self._read_request())
        storing = asyncio.ensure_future(self._publisher.until_confirmable())
        self._is_publishing = True
        try:
            await asyncio.wait([storing, self._next_request], return_when=asyncio.FIRST_COMPLETED)
        finally:
            self._is_publishing = False
            storing.cancel()

    async def _until_unsent_below(self, limit: int) -> None:
        while len(self._outcomes) >= limit:
            self._room.clear()
            await self._room.wait()

    async def _publish(self, batch: pb.PublishRequest, *, has_audience: bool) -> BatchOutcome:
        # The first request may only name the publisher and have no samples.
        samples = batch.samples[:]
        if has_audience:
            durable, skip = batch.audience.durable, batch.audience.skip_suspended
            if refusal := self._publisher.check_audience(len(samples), durable=durable, skip_suspended=skip):
                return refusal
        if batch.largest_sample and (refusal := self._publisher.check_size(len(samples), batch.largest_sample)):
            return refusal
        self._is_publishing = True
        # A batch with an audience is confirmed separately, so the next batches need not wait for its storage.
        outcome = await self._publisher.publish(
            Attempt(samples) if batch.stop_at_unmatched else samples, awaits_storage=not has_audience
        )
        self._is_publishing = False
        if has_audience and batch.audience.durable:
            self._publisher.handle.require_storage(outcome.position, outcome.accepted)
        return outcome

    async def _confirm(self, position: int | None) -> None:
        """Add to the next response a confirmation of how many samples from the index `position` were delivered.

        Nothing is added if none was delivered. Nothing is added either if their outcome is not known yet, because
        waiting for it would delay the next batches.
        """
        if position is None:
            return
        if self._drained:  # Extend the confirmation that has not been sent yet.
            position = self._drained_position
        if taken := await self._publisher.taken_now(position):
            handle = self._publisher.handle
            self._drained_position = position
            self._drained = pb.DrainPublisherResponse(
                lost=handle.lost, discarded=handle.discarded, taken=taken, suspended_peer=b""
            )
