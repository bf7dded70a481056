"""Groups articles from a source into batches, without waiting for a batch to fill."""

import asyncio
from collections.abc import AsyncIterable, AsyncIterator, Iterable, Sequence

from forebay.client.errors import ArticleTooLargeError
from forebay.client.settings import OfferSettings

Articles = Iterable[bytes] | AsyncIterable[bytes]

READ_AHEAD = 2
"""Number of batches to read ahead."""


class ArticleBatcher:
    """A bounded buffer: `fill` reads the source while `take` removes batches."""

    def __init__(self, articles: Articles, settings: OfferSettings) -> None:
        self._articles = articles
        self._settings = settings
        self._ready: list[bytes] = []
        self._size = 0
        self._not_empty = asyncio.Event()
        self._not_full = asyncio.Event()
        self._ended = False

    async def fill(self) -> None:
        """Read the source to its end.

        Raises `ArticleTooLargeError` or any error from the source. Articles already read can still be taken.
        """
        try:
            number = 0
            async for article in _iterate(self._articles):
                if len(article) > self._settings.article_octets:
                    raise ArticleTooLargeError(number, len(article), self._settings.article_octets)
                number += 1
                self._ready.append(article)
                self._size += len(article)
                self._not_empty.set()
                if self._is_full:
                    self._not_full.clear()
                    await self._not_full.wait()
        finally:
            self._ended = True
            self._not_empty.set()

    @property
    def _is_full(self) -> bool:
        settings = self._settings
        return (
            self._size >= READ_AHEAD * settings.batch_octets or len(self._ready) >= READ_AHEAD * settings.batch_articles
        )

    async def take(self) -> Sequence[bytes]:
        """Return the next batch, which is empty at the end of the source. Safe to cancel."""
        while not self._ready and not self._ended:
            self._not_empty.clear()
            await self._not_empty.wait()
        count, size = 0, 0
        for article in self._ready[: self._settings.batch_articles]:
            if count and size + len(article) > self._settings.batch_octets:
                break
            count, size = count + 1, size + len(article)
        batch, self._ready = self._ready[:count], self._ready[count:]
        self._size -= size
        self._not_full.set()
        return batch


async def _iterate(articles: Articles) -> AsyncIterator[bytes]:
    """Iterate over a synchronous or asynchronous source."""
    if isinstance(articles, AsyncIterable):
        async for article in articles:
            yield article
    else:
        for article in articles:
            yield article
