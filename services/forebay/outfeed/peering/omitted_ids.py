"""Restores the message IDs of backlog entries that are read from Redis.

A compaction may leave the IDs out to save memory, so they are looked up in the feed log.
"""

from collections.abc import Callable

from forebay.outfeed.article_ref import HEADER_BYTES, ArticleRef, decode_all
from forebay.outfeed.log.feed_log import FeedLog

OMITTED = b"\0"
"""The byte that stands in for an omitted message ID. A real one begins with `<`."""
SEQ_BYTES = 8


def restore_message_ids(
    feedlog: FeedLog, peer: int, on_unreadable: Callable[[list[ArticleRef]], None], entries: list[bytes]
) -> list[bytes]:
    """Fill in the message IDs that a compaction has left out of Redis entries, using the feed log.

    Return all entries. An entry is returned without its message ID in three cases:

    - The peer no longer needs the article. The reader skips such an entry anyway.
    - The message ID in the feed log has a different length than the omitted one. The entry was then written for another
      version of the feed log, as after a restore. The next comparison of Redis with the log detects that.
    - The feed log record is damaged, so the article cannot be found. It is passed to `on_unreadable`, which must drop
      it.
    """
    seqs = [int.from_bytes(entry[:SEQ_BYTES]) if entry.startswith(OMITTED, HEADER_BYTES) else -1 for entry in entries]
    wanted = set(seqs) - {-1}
    if not wanted:
        return entries
    found = {token.seq: token.message_id for token in feedlog.read_each(peer, sorted(wanted))}
    if unreadable := {seq for seq in wanted.difference(found) if feedlog.holds(peer, seq)}:
        on_unreadable(decode_all([entry for seq, entry in zip(seqs, entries, strict=True) if seq in unreadable]))
    return [
        entry[:HEADER_BYTES] + name if name and HEADER_BYTES + len(name) == len(entry) else entry
        for entry, name in zip(entries, map(found.get, seqs), strict=True)
    ]
