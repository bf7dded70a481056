"""The Publish stream: reads batches no faster than the window accepts them, and returns their outcomes."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from forebay.conduit.errors import stopping, translate_errors
from forebay.conduit.streams.outcomes import BatchOutcome, OutcomeBuffer
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.protocols.conduit.conduits.discards import Attempt
from forebay.runtime.grpc.response_size import split

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, AsyncIterator

    from forebay.conduit.streams.publisher import Publisher

MAX_UNSENT_OUTCOMES = 4096
"""Number of unsent results at which the stream stops reading requests."""
BATCHES_PER_TURN = 256
"""Batches of one request after which other work gets a turn."""


class PublishStream:
    """One Publish call. It publishes batches in order and sends the outcomes that have accumulated."""

    def __init__(self, publisher: Publisher) -> None:
        self._publisher = publisher
        self._outcomes = OutcomeBuffer()
        self._changed = asyncio.Event()
        self._room = asyncio.Event()
        self._ended = False
        self._lost = 0
        """Losses that the client has been sent."""
        self._working: asyncio.Task[None] | None = None
        self._wants_heartbeats = False
        self._is_publishing = False
        self._drained: pb.DrainPublisherResponse | None = None
        """The confirmation for the next response, which counts from `_drained_position`."""
        self._drained_position = 0

    def end(self) -> None:
        """Stop reading requests. The outcomes of completed batches are still sent."""
        self._ended = True
        if self._working:
            self._working.cancel()

    def heartbeat(self) -> pb.PublishResponse | None:
        """Return a response without news, if the client has asked for heartbeats and a batch is waiting."""
        return pb.PublishResponse(lost=self._lost) if self._wants_heartbeats and self._is_publishing else None

    async def run(
        self, opening: pb.PublishRequest, requests: AsyncIterator[pb.PublishRequest]
    ) -> AsyncGenerator[pb.PublishResponse, None]:
        """Yield the responses to `opening` and the remaining requests.

        Raises `NotFoundError` if the publisher was removed, and `UnavailableError` after `end`.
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
        await self._handle(opening)
        async for request in requests:
            self._wants_heartbeats |= not request.samples
            await self._handle(request)

    async def _handle(self, request: pb.PublishRequest) -> None:
        position = None
        for number, batch in enumerate((request, *request.more), 1):
            if number > 1 and self._publisher.handle.may_overflow:
                # Answering each batch spaces them like separate requests, and lets the subscribers read in between.
                await self._until_unsent_below(1)
            has_audience = batch.HasField("audience")
            outcome = await self._publish(batch, has_audience=has_audience)
            self._outcomes.add(outcome)
            self._changed.set()
            if has_audience and outcome.accepted and position is None:
                position = outcome.position
            if len(self._outcomes) >= MAX_UNSENT_OUTCOMES:
                await self._until_unsent_below(MAX_UNSENT_OUTCOMES)
            if number % BATCHES_PER_TURN == 0:
                await asyncio.sleep(0)
        if position is not None:
            await self._confirm(self._drained_position if self._drained else position)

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
        self._is_publishing = True
        outcome = await self._publisher.publish(Attempt(samples) if batch.stop_at_unmatched else samples)
        self._is_publishing = False
        return outcome

    async def _confirm(self, position: int) -> None:
        """Spare the client a call of DrainPublisher, if that needs no wait, which would hold up the next batches."""
        if taken := await self._publisher.taken_now(position):
            handle = self._publisher.handle
            self._drained_position = position
            self._drained = pb.DrainPublisherResponse(
                lost=handle.lost, discarded=handle.discarded, taken=taken, suspended_peer=b""
            )
