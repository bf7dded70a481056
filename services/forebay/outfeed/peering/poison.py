"""Detects poison articles, which make a peer fail or disconnect, and distinguishes them from a failing peer."""

from dataclasses import dataclass
from itertools import islice

from forebay.outfeed.article_ref import MAX_TRIES, ArticleRef

MAX_CONSECUTIVE_FAILURES = 20
"""Number of articles that must fail in a row before the peer itself is considered to be failing.

From then on, failures no longer count toward dead-lettering the articles.
"""
MAX_SUSPECTS = 10_000
"""Maximum number of articles remembered as having failed while others succeeded."""
ISOLATE_AFTER = 3
"""Number of disconnects with the same article in flight after which articles are sent one at a time.

Sending them singly reveals which article makes the peer disconnect.
"""
MAX_TRACKED = 10_000
"""Maximum number of articles for which the number of disconnects while in flight is remembered."""


@dataclass(frozen=True)
class DeadLetterPolicy:
    """The limits on failures, deferrals and age at which an article becomes a dead letter for a peer."""

    failures: int = 3
    """Number of failed attempts at which an article becomes a dead letter."""
    deferrals: int | None = None
    """Maximum number of deferrals; None means no limit."""
    deferral_age: float | None = None
    """An article that the peer defers is dead-lettered if it arrived more than this many seconds ago.

    None means no limit.
    """


class PoisonDetector:
    """Decides whether a peer's error replies (such as 5xx) are caused by bad articles or by the peer.

    Normally, each error counts toward dead-lettering its article. If many articles fail in a row, the peer is assumed
    to be at fault, and errors stop counting until it sends a valid reply.

    An article that failed while others succeeded is a suspected poison message. Such articles are retried together, and
    so tend to fail in a row. Their failures are therefore not taken as a sign that the peer is at fault.
    """

    def __init__(self, limits: DeadLetterPolicy) -> None:
        self.limits = limits
        self._streak: list[int] = []
        """Sequence numbers of the articles that have failed since the peer's last valid reply.

        Articles that are already suspected poison messages are left out. The list has at most
        `MAX_CONSECUTIVE_FAILURES` items.
        """
        self._suspects: set[int] = set()
        self._breakers: list[ArticleRef] = []
        """The articles that may have caused a disconnect since the peer's last valid reply.

        If the peer then sends a valid reply, it evidently works, so these articles become suspected poison messages.
        None is added while the peer is considered to be failing.
        """

    @property
    def peer_is_failing(self) -> bool:
        """Whether the peer is failing on every article."""
        return len(self._streak) >= MAX_CONSECUTIVE_FAILURES

    def good_answer(self) -> None:
        """Record a valid reply from the peer, which resets the count of consecutive failures."""
        self._streak.clear()
        if self._breakers:
            self.suspect(self._breakers)
            self._breakers = []

    def suspect(self, tokens: list[ArticleRef]) -> None:
        """Mark articles as suspected poison messages, because they failed while others succeeded.

        This may be called just before or just after `failed` for the same articles.
        """
        if len(self._suspects) + len(tokens) > MAX_SUSPECTS:
            self._suspects.clear()
        self._suspects.update(token.seq for token in tokens)
        self._streak = [seq for seq in self._streak if seq not in self._suspects]

    def failed(self, tokens: list[ArticleRef]) -> tuple[list[ArticleRef], list[ArticleRef]]:
        """Split failed articles into those to retry and those to dead-letter."""
        streak = [token.seq for token in tokens if token.seq not in self._suspects]
        self._streak += streak[: MAX_CONSECUTIVE_FAILURES - len(self._streak)]
        if self.peer_is_failing:
            return tokens, []
        retry, dead_letters = _count_failure(tokens, self.limits.failures)
        self._suspects.difference_update(token.seq for token in dead_letters)
        return retry, dead_letters

    def broke(self, tokens: list[ArticleRef]) -> tuple[list[ArticleRef], list[ArticleRef]]:
        """Handle a disconnect with these articles in flight, and return (to retry, to dead-letter).

        The disconnect counts as a failed attempt for each article if all of them are already suspected poison messages,
        or if the peer has not failed since its last valid reply. Otherwise the peer may be at fault, and all the
        articles are retried without counting an attempt.
        """
        known = all(token.seq in self._suspects for token in tokens)
        counts = known or not self._streak
        if not known:
            remaining = MAX_CONSECUTIVE_FAILURES - len(self._streak)
            self._streak += [token.seq for token in tokens[:remaining]]
            self._breakers += tokens[:remaining]
        return _count_failure(tokens, self.limits.failures) if counts else (tokens, [])

    def deferred(self, tokens: list[ArticleRef], now: int) -> tuple[list[ArticleRef], list[ArticleRef]]:
        """Split deferred articles into those to retry and those to dead-letter. `now` is in epoch milliseconds."""
        self.good_answer()
        retry, dead_letters = _count_deferral(tokens, self.limits.deferrals)
        if self.limits.deferral_age is None:
            return retry, dead_letters
        earliest = now - int(self.limits.deferral_age * 1000)
        old = [token for token in retry if token.arrival < earliest]
        return [token for token in retry if token.arrival >= earliest], dead_letters + old


def _count_failure(tokens: list[ArticleRef], limit: int) -> tuple[list[ArticleRef], list[ArticleRef]]:
    tried = [token.failed() for token in tokens]
    return [token for token in tried if token.failures < limit], [token for token in tried if token.failures >= limit]


def _count_deferral(tokens: list[ArticleRef], limit: int | None) -> tuple[list[ArticleRef], list[ArticleRef]]:
    tried = [token.deferred() for token in tokens]
    if limit is None:
        return tried, []
    retry: list[ArticleRef] = []
    dead_letters: list[ArticleRef] = []
    for token in tried:
        # A stored count ends at `MAX_TRIES`, so a higher sum would never be reached.
        (retry if token.tries < min(limit + token.failures, MAX_TRIES) else dead_letters).append(token)
    return retry, dead_letters


class DisconnectTracker:
    """Finds out which article makes a peer drop its connections.

    Several articles are usually in flight at a disconnect, and replies to them may have been lost, so any of them could
    be the cause. After repeated disconnects, each connection therefore sends only one article at a time. That continues
    until the peer has answered as many articles as were in flight, or a single article causes a disconnect.
    """

    def __init__(self) -> None:
        self._left = 0
        self._counts: dict[int, int] = {}
        """How often the connection broke while each article was in flight, by the article's sequence number.

        The most recently affected articles come last.
        """

    @property
    def isolating(self) -> bool:
        """Whether each connection may have only one article in flight, to find the one causing disconnects."""
        return self._left > 0

    def answered(self, tokens: list[ArticleRef]) -> None:
        """Record that the peer has answered these articles, so they are no longer suspected of causing disconnects."""
        self._left = max(0, self._left - len(tokens))
        if self._counts:
            for token in tokens:
                self._counts.pop(token.seq, None)

    def broke(self, tokens: list[ArticleRef]) -> bool:
        """Record that a connection broke while these articles were in flight.

        Return True if that reveals the cause: articles were being sent one at a time, and only one was in flight.
        """
        if self.isolating and len(tokens) == 1:
            self._left = 0
            return True
        counts = {token.seq: self._counts.pop(token.seq, 0) + 1 for token in tokens}
        self._counts.update(counts)
        for seq in list(islice(self._counts, max(0, len(self._counts) - MAX_TRACKED))):
            del self._counts[seq]
        if max(counts.values()) >= ISOLATE_AFTER:
            self._left = len(tokens)
        return False
