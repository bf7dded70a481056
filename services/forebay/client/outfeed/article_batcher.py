"""Groups articles from a source into batches, without waiting for a batch to fill."""

import asyncio
from collections.abc import AsyncIterable, Iterable, Sequence

from forebay.client.errors import ArticleTooLargeError
from forebay.client.settings import OfferSettings

Articles = Iterable[bytes] | AsyncIterable[bytes]

READ_AHEAD = 2
"""Number of batches of articles that the client buffers from the application's iterable before it stops reading."""
MAX_BATCH_BYTES = 8 << 20
"""Upper limit in bytes on a batch of several articles.

It keeps a request within gRPC's message size limit, even if the setting `batch_bytes` is higher.
"""


def check_articles[A](articles: A) -> A:
    """Check that `articles` is not one bare article, and return it unchanged.

    Raises `TypeError` for bytes or text, because iterating over those would yield single bytes or characters.
    """
    if isinstance(articles, bytes | bytearray | memoryview | str):
        raise TypeError("articles is a single article: put it into a list")
    return articles


def _as_article(article: object) -> bytes:
    if not isinstance(article, bytearray | memoryview):
        raise TypeError(f"an article is of type {type(article).__name__}: use bytes, with CRLF line endings")
    return bytes(article)


class ArticleBatcher:
    """Reads articles from the application's iterable into a bounded buffer, and returns them in batches.

    The methods `fill`, which reads the articles, and `take`, which returns the batches, run concurrently.
    """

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
        """The number of articles that were read from the source, and that `take` has not returned in a batch yet."""
        return len(self._ready)

    async def fill(self) -> None:
        """Read all articles from the application's iterable into the buffer, waiting whenever it is full.

        Raises `ArticleTooLargeError` or any error from the iterable. After an error, `take` still returns the articles
        that were already read.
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
        """Wait for the next batch of articles and return it.

        The batch is empty once all articles have been returned. Cancelling the call loses no articles.
        """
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
