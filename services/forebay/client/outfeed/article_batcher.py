"""Groups articles from a source into batches, without waiting for a batch to fill."""

import asyncio
from collections.abc import AsyncIterable, Iterable, Sequence
from typing import TypeVar

from forebay.client.errors import ArticleTooLargeError
from forebay.client.settings import OfferSettings

Articles = Iterable[bytes] | AsyncIterable[bytes]
A = TypeVar("A")

READ_AHEAD = 2
"""Number of batches to read ahead."""
MAX_BATCH_BYTES = 8 << 20
"""Keeps a request within gRPC's limit, whatever `OfferSettings.batch_bytes` is."""


def check_articles(articles: A) -> A:
    """Return `articles`. Raises `TypeError` for a single article, whose bytes would be taken for articles."""
    if isinstance(articles, bytes | bytearray | memoryview | str):
        raise TypeError("articles is a single article: put it into a list")
    return articles


def _as_article(article: object) -> bytes:
    if not isinstance(article, bytearray | memoryview):
        raise TypeError(f"an article is of type {type(article).__name__}: use bytes, with CRLF line endings")
    return bytes(article)


class ArticleBatcher:
    """A bounded buffer: `fill` reads the source while `take` removes batches."""

    def __init__(self, articles: Articles, settings: OfferSettings) -> None:
        self._articles = check_articles(articles)
        self._settings = settings
        self._ready: list[bytes] = []
        self._count = 0
        self._size = 0
        self._not_empty = asyncio.Event()
        self._not_full = asyncio.Event()
        self._ended = False

    @property
    def waiting(self) -> int:
        """The number of articles that have been read, but not taken."""
        return len(self._ready)

    async def fill(self) -> None:
        """Read the source to its end.

        Raises `ArticleTooLargeError` or any error from the source. Articles already read can still be taken.
        """
        try:
            if isinstance(self._articles, AsyncIterable):
                async for article in self._articles:
                    if self._add(article):
                        await self._not_full.wait()
            else:
                for article in self._articles:
                    if self._add(article):
                        await self._not_full.wait()
        finally:
            self._ended = True
            self._not_empty.set()

    def _add(self, article: bytes) -> bool:
        """Buffer an article, and return whether the buffer is now full."""
        settings, ready = self._settings, self._ready
        if not isinstance(article, bytes):
            article = _as_article(article)
        if len(article) > settings.article_bytes:
            raise ArticleTooLargeError(self._count, len(article), settings.article_bytes)
        if not ready:
            self._not_empty.set()
        ready.append(article)
        self._count += 1
        self._size += len(article)
        full = self._size >= READ_AHEAD * settings.batch_bytes or len(ready) >= READ_AHEAD * settings.batch_articles
        if full:
            self._not_full.clear()
        return full

    async def take(self) -> Sequence[bytes]:
        """Return the next batch, which is empty at the end of the source. Safe to cancel."""
        while not self._ready and not self._ended:
            self._not_empty.clear()
            await self._not_empty.wait()
        count, size = 0, 0
        for article in self._ready[: self._settings.batch_articles]:
            if count and size + len(article) > min(self._settings.batch_bytes, MAX_BATCH_BYTES):
                break
            count, size = count + 1, size + len(article)
        batch, self._ready = self._ready[:count], self._ready[count:]
        self._size -= size
        self._not_full.set()
        return batch
