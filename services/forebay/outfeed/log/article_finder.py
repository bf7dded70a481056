"""Finds articles in the feed log by message ID, using an in-memory `ArticleIndex` that it maintains.

A new article is normally added to the index after a short delay, and only if a peer still needs it then. As long as all
peers keep up, there is therefore nothing to index. A Withdraw call skips the delay.
"""

import asyncio
from collections.abc import Iterable

from forebay.outfeed.article_ref import ArticleRef, message_key
from forebay.outfeed.log.article_index import ArticleIndex
from forebay.outfeed.log.feed_log import FeedLog

READ_BATCH = 1000
SWEEP_ENTRIES = 5000
"""Approximate number of index entries that one call of `maintain` checks for removal.

An entry is removed if no peer needs its article any more. The number rises by two for each entry added since the
previous call.
"""


class ArticleFinder:
    """Looks up articles by message ID, among those that still have to be sent to a peer.

    Before using it, fill `index` with the records that the feed log had when it was opened. Use it only on the event
    loop.
    """

    def __init__(self, feedlog: FeedLog) -> None:
        self.index = ArticleIndex()
        self._log = feedlog
        self._position = feedlog.head
        """The feed log sequence number at which indexing continues."""
        self._previous_head = feedlog.head
        self._added = 0

    async def maintain(self, stored_articles: int) -> None:
        """Add recent articles to the index, and remove some entries that no peer needs any more.

        Call this once per second. An article is indexed only if it was already in the feed log at the previous call, so
        articles that are delivered quickly are skipped.
        """
        await self.catch_up(self._previous_head)
        self._previous_head = self._log.head
        self.index.sweep(self._log.is_needed, stored_articles, SWEEP_ENTRIES + 2 * self._added)
        self._added = 0

    async def catch_up(self, head: int) -> None:
        """Add newly logged articles to the message ID index, up to but excluding the sequence number `head`.

        Articles that no peer needs any more are skipped.
        """
        while self._position < head:
            tokens, following = self._log.read_oldest(self._position, READ_BATCH)
            tokens = [token for token in tokens if token.seq < head]
            for token in tokens:
                self.index.add(token.key, token.seq)
            self._added += len(tokens)
            self._position = min(following, head)
            await asyncio.sleep(0)

    def candidates(self, message_id: bytes) -> list[int]:
        """Return the sequence numbers of the feed log records that may have this message ID."""
        return self.index.candidates(message_key(message_id))

    def find(self, message_ids: Iterable[bytes]) -> dict[bytes, list[ArticleRef]]:
        """Look up message IDs in the index, and return references to the feed log records of each.

        Records that no peer needs any more are left out.
        """
        found: dict[bytes, list[ArticleRef]] = {message_id: [] for message_id in message_ids}
        for token in self._log.read_needed({seq for message_id in found for seq in self.candidates(message_id)}):
            if token.message_id in found:
                found[token.message_id].append(token)
        return found
