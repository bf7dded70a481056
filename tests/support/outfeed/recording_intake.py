"""A fake intake for the NNTP listener, and articles to send to it."""

import asyncio
import random
from collections.abc import Sequence

from forebay.outfeed.errors import IntakeFullError
from forebay.outfeed.incoming.intake import CheckResult, IntakeResult, Verdict
from support.outfeed.articles import Article


class RecordingIntake:
    """Records articles. Verdicts wait for `open`; if `full` is set, every batch is refused."""

    def __init__(self) -> None:
        self.stored: dict[bytes, bytes] = {}
        self.batches: list[int] = []
        self.open = asyncio.Event()
        self.open.set()
        self.full = ""
        self.rejected: list[bytes] = []

    def reject(self, message_id: bytes, reason: str) -> None:
        self.rejected.append(message_id)

    def wanted(self, message_ids: Sequence[bytes]) -> list[CheckResult]:
        return [CheckResult.HAVE if message_id in self.stored else CheckResult.SEND for message_id in message_ids]

    async def take(self, articles: Sequence[bytes], message_ids: Sequence[bytes]) -> list[IntakeResult]:
        self.batches.append(len(articles))
        await self.open.wait()
        # The later of two batches may be done first.
        await asyncio.sleep(random.random() * 0.001)
        if self.full:
            raise IntakeFullError(self.full)
        return [self.judge(article) for article in articles]

    def judge(self, article: bytes) -> IntakeResult:
        message_id = article.partition(b"Message-ID: ")[2].partition(b"\r\n")[0]
        if message_id in self.stored:
            return IntakeResult(Verdict.DUPLICATE)
        self.stored[message_id] = article
        return IntakeResult(Verdict.ACCEPTED)


def articles(count: int, size: int = 100) -> list[Article]:
    return [
        Article(
            b"<%d@forebay.example>" % number,
            b"Message-ID: <%d@forebay.example>\r\n\r\n" % number + b"x" * size + b"\r\n",
        )
        for number in range(count)
    ]


def takethis(offered: Sequence[Article]) -> bytes:
    return b"".join(b"TAKETHIS " + article.message_id + b"\r\n" + article.wire for article in offered)
