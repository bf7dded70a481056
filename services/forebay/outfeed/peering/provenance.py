"""Detects Redis backlog entries that do not belong to the feed log in this data directory.

That can happen after the directory was restored from a backup.
"""

from collections.abc import Iterable

from forebay.feed_log_format.log_segment import SEGMENT_BITS
from forebay.outfeed.article_ref import ArticleRef
from forebay.outfeed.log.feed_log import FeedLog


def foreign_seqs(feedlog: FeedLog, peer: int, tokens: Iterable[ArticleRef]) -> set[int]:
    """Return the sequence numbers of those articles from Redis that do not match this feed log.

    After the data directory is restored from a backup, the log reuses sequence numbers that Redis may still hold. Such
    a Redis entry could be mistaken for a different article.

    Only one record per log segment is compared. That is enough, because every start of the service opens a new segment.
    Within one segment, the records that both versions of the log have are therefore either all the same or all
    different.
    """
    head = feedlog.head
    diverged: dict[int, bool] = {}
    foreign = set()
    for token in tokens:
        segment = token.seq >> SEGMENT_BITS
        if segment not in diverged and feedlog.holds(peer, token.seq):
            for logged in feedlog.read(token.seq, 1, peer)[0]:
                diverged[segment] = (logged.message_id, logged.arrival) != (token.message_id, token.arrival)
        if token.seq >= head or diverged.get(segment):
            foreign.add(token.seq)
    return foreign
