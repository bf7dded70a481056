"""Deletes a peer's dead letters, either on request or because its backlog has exceeded a limit."""

from collections.abc import Callable, Sequence
from typing import Protocol

from forebay.outfeed.article_ref import ArticleRef, read_token
from forebay.outfeed.peering.backlog import PeerBacklog
from forebay.outfeed.peering.drop_reasons import DISK_FULL, EXPIRED, OVER_ENTRY_LIMIT, OVER_LIMIT, ArticleDropper
from forebay.spill import DeadLetter, Kind

BATCH = 100
AGE_CHECK_MS = 1000


class DeadLetterOwner(Protocol):
    """The parts of a peer's feed that `DeadLetterTrimmer` uses to check limits and drop articles."""

    backlog: PeerBacklog

    @property
    def excess_bytes(self) -> int:
        """Amount by which the peer's articles exceed their size limit."""

    @property
    def earliest_arrival(self) -> int:
        """The earliest arrival time that is within the backlog's age limit, or 0 if there is no such limit.

        Articles that arrived before it have expired.
        """

    @property
    def settler(self) -> ArticleDropper:
        """The component that removes articles from the peer's feed unsent, and counts them as dropped."""


class DeadLetterTrimmer:
    """Deletes a peer's dead letters from Redis, in the order in which they failed.

    Every method can raise `SpillError`.
    """

    def __init__(self, feed: DeadLetterOwner, now: Callable[[], int]) -> None:
        self._feed = feed
        self._now = now
        self._next_age_check = 0

    async def trim(self, cutoff: int) -> None:
        """Delete the peer's oldest dead letters while an age or size limit is exceeded.

        The oldest dead letter is also deleted while its feed log sequence number is below `cutoff`.
        """
        spool = self._feed.backlog.spool
        checks_age = self._feed.earliest_arrival and self._now() >= self._next_age_check
        if not (cutoff or checks_age or self._feed.excess_bytes > 0 or self._entry_excess() > 0):
            return
        self._next_age_check = self._now() + AGE_CHECK_MS
        while spool.state.dead.entries:
            letters, reason = self._due(await spool.dead_letters(BATCH), cutoff)
            if not letters:
                return
            await self.delete(letters, reason)

    async def delete(self, letters: Sequence[DeadLetter], reason: str) -> int:
        """Delete dead letters from Redis, and return the number of articles that the peer thereby loses."""
        tokens = {token.seq: token for letter in letters if (token := self._token(letter))}
        # In this order, a failure leaves entries without articles, and not articles that nothing would release.
        self._feed.settler.drop_spilled(Kind.DEAD, list(tokens.values()), reason)
        await self._feed.backlog.spool.discard_dead_letters([letter.id for letter in letters])
        return len(tokens)

    def _token(self, letter: DeadLetter) -> ArticleRef | None:
        """Return a reference to the article that the peer would lose if this dead letter were deleted.

        Return None if the dead letter is unreadable, the article is also queued or in flight, or the peer no longer
        needs it.
        """
        token = read_token(letter.data)
        return token if token and self._feed.backlog.lacks(token.seq) else None

    def _entry_excess(self) -> int:
        spool = self._feed.backlog.spool
        limit = spool.settings.limit_bytes
        return 0 if limit is None else spool.state.total.bytes - limit

    def _due(self, letters: list[DeadLetter], cutoff: int) -> tuple[list[DeadLetter], str]:
        """Return the oldest dead letters that must be deleted, and the reason, such as an age or size limit.

        The list ends at the first dead letter to which that reason does not apply.
        """
        earliest = self._feed.earliest_arrival
        excess = self._feed.excess_bytes
        entry_excess = self._entry_excess()
        reason = ""
        for index, letter in enumerate(letters):
            if token := self._token(letter):
                exceeded = {
                    EXPIRED: token.arrival < earliest,
                    DISK_FULL: token.seq < cutoff,
                    OVER_LIMIT: excess > 0,
                    OVER_ENTRY_LIMIT: entry_excess > 0,
                }
                reason = reason or next(filter(exceeded.get, exceeded), "")
                if not exceeded.get(reason):
                    return letters[:index], reason
                excess -= token.size
            entry_excess -= len(letter.encode())
        return letters, reason
