"""Remembers the Redis stream entry ID of each article that was read from a peer's backlog.

The ID is needed to acknowledge the entry once the article is finished.
"""

from collections.abc import Iterable, Sequence

from forebay.outfeed.article_ref import ArticleRef


class ResendIndex:
    """Remembers the Redis entry ID of each article that was read back from a peer's backlog.

    The ID is needed to acknowledge the entry once the article is finished. All IDs become invalid when the backlog is
    loaded again.
    """

    def __init__(self) -> None:
        self._ids: dict[int, bytes] = {}
        self._unlocated: set[int] = set()
        """Sequence numbers of articles from Redis that were in flight when the backlog was loaded again.

        Loading invalidated their entry IDs.
        """
        self._moved: set[int] = set()
        """Sequence numbers of articles that must be skipped if they appear in the Redis stream being read.

        Each of them is now kept elsewhere: in the feed log, or in another Redis stream. Its old entry may still exist,
        for example because the entry's ID was unknown when the article moved.
        """

    def __len__(self) -> int:
        return len(self._ids)

    def __getitem__(self, seq: int) -> bytes:
        """Return an article's Redis entry ID, or an empty value if it has none."""
        return self._ids.get(seq, b"")

    def holds(self, seq: int) -> bool:
        """Return whether an article that was read back from Redis is in memory or in flight."""
        return seq in self._ids or seq in self._unlocated

    def was_moved(self, seq: int) -> bool:
        """Return whether an article is now kept elsewhere, so its entry in the stream being read is obsolete."""
        return seq in self._moved

    def by_origin(self, tokens: Sequence[ArticleRef]) -> tuple[list[ArticleRef], list[ArticleRef]]:
        """Split articles into two lists: those with no known Redis stream entry, and those read from Redis."""
        if not self._ids:
            return list(tokens), []
        fresh = [token for token in tokens if token.seq not in self._ids]
        return fresh, [token for token in tokens if token.seq in self._ids]

    def add(self, seq: int, entry_id: bytes) -> None:
        """Remember the ID of the Redis stream entry from which the article `seq` was read."""
        self._ids[seq] = entry_id

    def add_all(self, seqs: Iterable[int], entry_ids: Iterable[bytes]) -> None:
        """Remember the IDs of the Redis stream entries from which the articles `seqs` were read."""
        self._ids.update(zip(seqs, entry_ids, strict=True))

    def knows_none_of(self, seqs: set[int]) -> bool:
        """Return whether all of these articles are new to this index.

        An article is known if it was read from Redis and is unfinished, or if it has moved out of the Redis stream that
        is being read.
        """
        return self._ids.keys().isdisjoint(seqs) and seqs.isdisjoint(self._unlocated) and seqs.isdisjoint(self._moved)

    def find(self, seq: int, entry_id: bytes) -> bytes:
        """Record the Redis entry ID of an article that is already in flight and has been read again.

        That happens after the backlog is loaded again. If a different entry ID was recorded for the article, return
        that earlier ID. Otherwise return `b""`.
        """
        earlier = self._ids.get(seq, entry_id)
        self._unlocated.discard(seq)
        self._ids[seq] = entry_id
        return earlier if earlier != entry_id else b""

    def leave(self, seq: int) -> bytes:
        """Forget and return the ID of the Redis stream entry from which an article was read.

        Return `b""` if no ID is known.
        """
        return self._ids.pop(seq, b"")

    def finish(self, tokens: list[ArticleRef]) -> tuple[list[ArticleRef], list[bytes]]:
        """Forget the Redis entry IDs of articles that need no further attempt at sending.

        Return the articles that had no entry ID, and the IDs that were found, which the caller must acknowledge.
        """
        if not self._ids and not self._unlocated:
            return tokens, []
        entry_ids = [self._ids.pop(token.seq, b"") for token in tokens]
        if all(entry_ids):
            return [], entry_ids
        fresh = [token for token, entry_id in zip(tokens, entry_ids, strict=True) if not entry_id]
        self._unlocated.difference_update(token.seq for token in fresh)
        return fresh, list(filter(None, entry_ids))

    def mark_moved(self, seqs: Iterable[int]) -> list[bytes]:
        """Record that these articles are now kept outside the Redis stream that is being read.

        Forget and return the IDs of any entries that they still have in that stream.
        """
        seqs = list(seqs)
        self._moved.update(self._unlocated.intersection(seqs))
        self._unlocated.difference_update(seqs)
        # An unlocated token may have been found in the resend stream again while it waited to be written.
        return [entry_id for seq in seqs if (entry_id := self.leave(seq))]

    def detach(self, seqs: list[int]) -> list[bytes]:
        """Forget and return the Redis entry IDs of these articles, whose entries are about to be removed.

        The articles still have to be sent, but no longer through the Redis stream that is being read.
        """
        self._moved.update(seqs)
        return [self.leave(seq) for seq in seqs]

    def promoted(self) -> None:
        """Record that reading has moved on to the peer's next Redis stream.

        The set of articles to skip applied only to the previous stream, so it is cleared.
        """
        self._moved.clear()

    def lose(self, in_memory: set[int], *, restarted: bool) -> None:
        """Forget all Redis entry IDs, because the peer's backlog was loaded again and they may have changed.

        `in_memory` lists the articles that were waiting in the memory queue. They are forgotten completely, and will be
        read from Redis again. Articles in flight are still remembered, without an entry ID.
        """
        if restarted:
            self._moved.clear()
        self._unlocated.update(seq for seq in self._ids if seq not in in_memory)
        self._ids.clear()
