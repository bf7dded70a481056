"""Sends the articles of concurrent `offer` calls through one shared gRPC stream.

The stream stays open only while some articles are waiting for the service's response. If it fails, it is not retried.
Instead, each `offer` call continues on a stream of its own, with its own timeout and its own error.
"""

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import suppress

from forebay.client.running_loop import is_on_running_loop
from forebay.common.cancellation import clean_up
from forebay.common.errors import ForebayError
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb

OpenStream = Callable[[AsyncIterator[bytes]], AsyncIterator[pb.Verdict]]


class _Offer:
    """The articles of one `offer` call on a shared stream, and the service's responses to them so far."""

    __slots__ = ("articles", "ended", "judged", "verdicts")

    def __init__(self, articles: Sequence[bytes]) -> None:
        self.articles = articles
        self.verdicts: list[pb.Verdict] = []
        self.judged = 0
        self.ended: asyncio.Future[None] = asyncio.get_running_loop().create_future()

    def add(self, verdict: pb.Verdict, available: int) -> int:
        """Assign part of a response from the outfeed to this `offer` call, and return how many articles it covers.

        Several calls share one stream, so one response (`verdict`) can cover articles of more than one call.
        `available` says how many of the response's articles are not assigned to a call yet.
        """
        count = min(available, len(self.articles) - self.judged)
        own = pb.Verdict()
        own.CopyFrom(verdict)
        own.first, own.count = self.judged, count
        self.verdicts.append(own)
        self.judged += count
        return count

    def end(self) -> None:
        if not self.ended.done():
            self.ended.set_result(None)


class _Stream:
    """One gRPC Offer stream, which carries the articles of several concurrent `offer` calls."""

    def __init__(self, open_stream: OpenStream) -> None:
        self.is_open = True
        """Whether the stream accepts further offers."""
        self._unsent: deque[_Offer] = deque()
        self._sent: deque[_Offer] = deque()
        self._callers = 0
        self._changed = asyncio.Event()
        self.task = asyncio.get_running_loop().create_task(self._run(open_stream))
        self.task.add_done_callback(lambda _: self._end())

    async def offer(self, articles: Sequence[bytes]) -> list[pb.Verdict]:
        offer = _Offer(articles)
        self._unsent.append(offer)
        self._changed.set()
        self._callers += 1
        try:
            await offer.ended
        finally:
            self._callers -= 1
            if not self._callers and offer.ended.cancelled():
                self.is_open = False
                self.task.cancel()
        return offer.verdicts

    async def _run(self, open_stream: OpenStream) -> None:
        await asyncio.sleep(0)  # lets the first caller add its offer, also if this task has started eagerly
        with suppress(ForebayError):  # The callers get the error again when they retry on their own streams.
            async for verdict in open_stream(self._articles()):
                self._divide(verdict)

    async def _articles(self) -> AsyncIterator[bytes]:
        while self._unsent or self._sent:
            self._changed.clear()
            while self._unsent:
                offer = self._unsent.popleft()
                if not offer.ended.cancelled():
                    self._sent.append(offer)
                    for article in offer.articles:
                        yield article
            if self._sent:
                await self._changed.wait()
        self.is_open = False

    def _divide(self, verdict: pb.Verdict) -> None:
        count = verdict.count
        while count:
            offer = self._sent[0]
            count -= offer.add(verdict, count)
            if offer.judged == len(offer.articles):
                self._sent.popleft().end()
        if not self._sent:
            self._changed.set()  # The callers run first, so their next offers keep the stream open.

    def _end(self) -> None:
        self.is_open = False
        for offer in (*self._sent, *self._unsent):
            offer.end()


class SharedOffers:
    """Sends the articles of one client's concurrent `offer` calls over shared gRPC streams."""

    def __init__(self, open_stream: OpenStream) -> None:
        self._open_stream = open_stream
        self._latest: _Stream | None = None
        self._tasks: set[asyncio.Task[None]] = set()

    async def offer(self, articles: Sequence[bytes]) -> list[pb.Verdict]:
        """Offer articles over a shared stream, and return the service's responses.

        If the stream fails, only the responses received so far are returned.
        """
        stream = self._latest
        if stream is None or not stream.is_open or not is_on_running_loop(stream.task):
            stream = self._latest = _Stream(self._open_stream)
            self._tasks.add(stream.task)
            stream.task.add_done_callback(self._tasks.discard)
        return await stream.offer(articles)

    async def close(self) -> None:
        """Cancel the shared Offer streams, and wait until their tasks have ended."""
        if tasks := list(filter(is_on_running_loop, self._tasks)):
            for task in tasks:
                task.cancel()
            await clean_up(asyncio.wait(tasks))
