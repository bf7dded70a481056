"""Keeps the `ArticleIndex` up to date with the feed log, and looks articles up in both.

New records are indexed only if a peer still needs them a moment later, so that a feed whose peers keep up pays nothing.
"""

import asyncio

from forebay.outfeed.log.article_index import ArticleIndex
from forebay.outfeed.log.feed_log import FeedLog
from forebay.outfeed.token import Token, message_key

READ_BATCH = 1000
SWEEP_ENTRIES = 5000
"""Entries that `maintain` may examine, besides two for each new one."""


class ArticleFinder:
    """Used from the event loop, after `index` has been filled with the records that the log had at its start."""

    def __init__(self, feedlog: FeedLog) -> None:
        self.index = ArticleIndex()
        self._log = feedlog
        self._position = feedlog.head
        """The first record that has not been considered for the index."""
        self._previous_head = feedlog.head
        self._added = 0

    async def maintain(self, stored_articles: int) -> None:
        """Index the records from before the last call, and forget some finished ones. Call it once per second."""
        await self.catch_up(self._previous_head)
        self._previous_head = self._log.head
        self.index.sweep(self._log.is_needed, stored_articles, SWEEP_ENTRIES + 2 * self._added)
        self._added = 0

    async def catch_up(self, head: int) -> None:
        """Index the needed records before a position."""
        while self._position < head:
            tokens, following = self._log.read_oldest(self._position, READ_BATCH)
            tokens = [token for token in tokens if token.seq < head]
            for token in tokens:
                self.index.add(token.key, token.seq)
            self._added += len(tokens)
            self._position = min(following, head)
            await asyncio.sleep(0)

    def find(self, message_id: bytes) -> list[Token]:
        """Return the indexed records of an article that any peer needs."""
        seqs = self.index.candidates(message_key(message_id))
        return [token for seq in seqs for token in self._log.read_needed(seq) if token.message_id == message_id]
