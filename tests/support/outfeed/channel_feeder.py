"""Runs the INN channel feeder with fakes of its input, its spool and the Outfeed."""

import asyncio
from types import SimpleNamespace

from forebay.cli.channel.lines import InnArticleRef
from forebay.common.errors import ServiceError
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb
from support.common.fake_clock import settle

FOREVER = 3600.0


class FakeSpool:
    """A spool that has an article for every path that does not contain `gone`."""

    async def read(self, articles):
        assert all(isinstance(article, InnArticleRef) for article in articles)
        return [None if "gone" in article.location else article.location.encode() for article in articles]


class FakeInput:
    """Fake input from innd."""

    def __init__(self) -> None:
        self.queue = asyncio.Queue()
        self.ended = asyncio.Event()

    def write(self, *stdin):
        self.queue.put_nowait(list(stdin))

    def end(self):
        self.ended.set()
        self.queue.put_nowait([])

    stop = end

    async def take(self):
        return [] if self.ended.is_set() and self.queue.empty() else await self.queue.get()


class FakeOutfeedClient:
    """An outfeed client whose verdicts the test supplies."""

    def __init__(self) -> None:
        self.offered: list[bytes] = []
        self.calls: list[tuple[str, str]] = []
        self.unavailable = False
        self.verdicts = asyncio.Queue()

    async def offer(self, articles, settings):
        assert settings.retry_timeout == float("inf")
        reading = asyncio.ensure_future(self.read(articles))
        try:
            given = 0
            while not (reading.done() and given == len(self.offered)):
                waiting = asyncio.ensure_future(self.verdicts.get())
                await asyncio.wait((reading, waiting), return_when=asyncio.FIRST_COMPLETED)
                if waiting.done():
                    given += waiting.result().count
                    yield waiting.result()
                elif given < len(self.offered):
                    verdict = await waiting
                    given += verdict.count
                    yield verdict
                waiting.cancel()
            await reading
        finally:
            reading.cancel()

    async def read(self, articles):
        async for article in articles:
            self.offered.append(article)

    def send_verdict(self, count, outcome=pb.OUTCOME_ACCEPTED, reason=""):
        self.verdicts.put_nowait(pb.Verdict(count=count, outcome=outcome, reason=reason))

    async def peers(self):
        return [SimpleNamespace(name="east"), SimpleNamespace(name="west")]

    async def call(self, verb, name):
        if self.unavailable:
            raise ServiceError("nobody listens")
        self.calls.append((verb, name))

    async def flush(self, name):
        await self.call("flush", name)

    async def pause(self, name):
        await self.call("pause", name)

    async def resume(self, name):
        await self.call("resume", name)


async def running(channel, grace=FOREVER):
    task = asyncio.ensure_future(channel.run(grace))
    await settle()
    return task


def article_lines(count, first=0):
    return [f"/news/{number} <{number}@x>" for number in range(first, first + count)]
