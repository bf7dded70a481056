"""Defines most of the reasons for which a peer's articles are dropped, and the interface that drops them.

The reasons appear under these names in the log of delivery outcomes and in the peer's `dropped` counter. `EXPIRED` has
a counter of its own.
"""

from typing import Protocol

from forebay.outfeed.article_ref import ArticleRef
from forebay.spill import Kind

EXPIRED = "limit-age"
OVER_LIMIT = "limit-article-bytes"
OVER_ENTRY_LIMIT = "limit-bytes"
DISK_FULL = "disk-full"
PURGED = "purged"
WITHDRAWN = "withdrawn"


class ArticleDropper(Protocol):
    """The interface for dropping a peer's articles without a reply from it. `Settler` implements it."""

    def discard(self, tokens: list[ArticleRef], reason: str, kind: Kind = Kind.BACKLOG) -> None:
        """Give up on sending these articles to the peer, and count them as dropped for `reason`.

        The caller must already have removed them from any in-memory queue.
        """

    def drop_spilled(self, kind: Kind, tokens: list[ArticleRef], reason: str) -> None:
        """Give up on articles that are stored in Redis for the peer, and count them as dropped.

        `kind` says whether they are in the backlog, deferred or dead-lettered.
        """

    def count_dropped(self, kind: Kind, tokens: list[ArticleRef], reason: str) -> None:
        """Add dropped articles to the peer's counters.

        The caller has already marked them in the feed log as no longer needed by the peer.
        """
