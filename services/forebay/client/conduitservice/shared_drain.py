"""Lets one answer of the node confirm the batches of several concurrent `deliver` calls."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import NamedTuple

from forebay.pb.conduit.v1 import conduit_pb2 as pb


class Span(NamedTuple):
    """Consecutive accepted samples of one attachment, by their positions at the node."""

    client: bytes
    first: int
    stop: int

    def covers(self, other: "Span") -> bool:
        """Return whether `other` has samples, and all of them are in this span."""
        return self.client == other.client and self.first <= other.first < other.stop <= self.stop


class SharedDrain:
    """Runs one DrainPublisher call at a time. A caller whose samples it has not confirmed then makes its own."""

    def __init__(self) -> None:
        self._confirmed = Span(b"", 0, 0)
        self._response = pb.DrainPublisherResponse()
        self._call_ended: asyncio.Event | None = None
        """Present while a call runs."""

    def record(self, settled: Span, response: pb.DrainPublisherResponse) -> None:
        """Keep the node's answer for the first of these samples, all of which had an outcome before it was made."""
        if response.taken and not response.waiting:
            self._confirmed = settled._replace(stop=min(settled.stop, settled.first + response.taken))
            self._response = response

    async def outcome(
        self, samples: Span, drain: Callable[[], Awaitable[pb.DrainPublisherResponse]]
    ) -> pb.DrainPublisherResponse:
        """Return an answer that confirms all of the samples, or else that of `drain`, which should `record` it."""
        while not self._confirmed.covers(samples):
            if self._call_ended is None:
                return await self._call(drain)
            await self._call_ended.wait()
        return self._response

    async def _call(self, drain: Callable[[], Awaitable[pb.DrainPublisherResponse]]) -> pb.DrainPublisherResponse:
        self._call_ended = ended = asyncio.Event()
        try:
            return await drain()
        finally:
            self._call_ended = None
            ended.set()
