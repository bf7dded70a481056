"""Detects poison articles, which make a peer fail or disconnect, and distinguishes them from a failing peer."""

from dataclasses import dataclass
from itertools import islice

from forebay.outfeed.token import Token

MAX_CONSECUTIVE_FAILURES = 20
"""Consecutive failures after which the peer is blamed instead of the articles."""
MAX_SUSPECTS = 10_000
"""Maximum number of articles remembered as having failed while others succeeded."""
ISOLATE_AFTER = 3
"""Disconnects with the same article in flight after which articles are sent one at a time."""
MAX_TRACKED = 10_000
"""Maximum number of articles whose disconnects are counted."""


@dataclass(frozen=True)
class DeadLetterPolicy:
    """Limits at which an article is dead-lettered."""

    failures: int = 3
    """Maximum number of failures."""
    deferrals: int | None = None
    """Maximum number of deferrals; None means no limit."""
    deferral_age: float | None = None
    """Age in seconds beyond which a deferred article is dead-lettered; None means no limit."""


class PoisonDetector:
    """Decides whether a peer's failures (5xx and similar) count against the articles.

    They do, until so many occur in a row that the peer must be at fault; then none counts until the next valid reply.
    Articles that failed between successes are suspects. Suspects are deferred and retried together, so their
    consecutive failures say nothing about the peer.
    """

    def __init__(self, limits: DeadLetterPolicy) -> None:
        self.limits = limits
        self._streak: list[int] = []
        """Sequence numbers of the current run of failures, excluding suspects. At most `MAX_CONSECUTIVE_FAILURES`."""
        self._suspects: set[int] = set()
        self._breakers: list[Token] = []
        """Articles on which the connection dropped since the last valid reply; bounded like `_streak`."""

    @property
    def peer_is_failing(self) -> bool:
        """Whether the peer is failing on every article."""
        return len(self._streak) >= MAX_CONSECUTIVE_FAILURES

    def good_answer(self) -> None:
        """Record a valid reply, which ends the run of failures."""
        self._streak.clear()
        if self._breakers:
            self.suspect(self._breakers)
            self._breakers = []

    def suspect(self, tokens: list[Token]) -> None:
        """Mark articles that failed between valid replies. May be called just before or after `failed`."""
        if len(self._suspects) + len(tokens) > MAX_SUSPECTS:
            self._suspects.clear()
        self._suspects.update(token.seq for token in tokens)
        self._streak = [seq for seq in self._streak if seq not in self._suspects]

    def failed(self, tokens: list[Token]) -> tuple[list[Token], list[Token]]:
        """Split failed tokens into those to retry and those to dead-letter."""
        streak = [token.seq for token in tokens if token.seq not in self._suspects]
        self._streak += streak[: MAX_CONSECUTIVE_FAILURES - len(self._streak)]
        if self.peer_is_failing:
            return tokens, []
        retry, dead_letters = _count_try(tokens, self.limits.failures)
        self._suspects.difference_update(token.seq for token in dead_letters)
        return retry, dead_letters

    def broke(self, tokens: list[Token]) -> tuple[list[Token], list[Token]]:
        """Like `failed`, for a disconnect. It counts only against a suspect, or after a valid reply."""
        known = all(token.seq in self._suspects for token in tokens)
        counts = known or not self._streak
        if not known:
            remaining = MAX_CONSECUTIVE_FAILURES - len(self._streak)
            self._streak += [token.seq for token in tokens[:remaining]]
            self._breakers += tokens[:remaining]
        return _count_try(tokens, self.limits.failures) if counts else (tokens, [])

    def deferred(self, tokens: list[Token], now: int) -> tuple[list[Token], list[Token]]:
        """Split deferred tokens into those to retry and those to dead-letter. `now` is in epoch milliseconds."""
        self.good_answer()
        retry, dead_letters = _count_try(tokens, self.limits.deferrals)
        if self.limits.deferral_age is None:
            return retry, dead_letters
        earliest = now - int(self.limits.deferral_age * 1000)
        old = [token for token in retry if token.arrival < earliest]
        return [token for token in retry if token.arrival >= earliest], dead_letters + old


def _count_try(tokens: list[Token], limit: int | None) -> tuple[list[Token], list[Token]]:
    tried = [token.retried() for token in tokens]
    if limit is None:
        return tried, []
    return [token for token in tried if token.tries < limit], [token for token in tried if token.tries >= limit]


class DisconnectTracker:
    """Finds the article that makes a peer drop its connections.

    A disconnect does not identify the article, because replies may be lost with it. After repeated disconnects,
    articles are therefore sent one at a time per connection, until all are answered or one causes a disconnect.
    """

    def __init__(self) -> None:
        self._left = 0
        self._counts: dict[int, int] = {}
        """Disconnects by sequence number, most recent last."""

    @property
    def isolating(self) -> bool:
        """Whether each connection is limited to one article."""
        return self._left > 0

    def answered(self, tokens: list[Token]) -> None:
        """Record articles that received a reply."""
        self._left = max(0, self._left - len(tokens))
        if self._counts:
            for token in tokens:
                self._counts.pop(token.seq, None)

    def broke(self, tokens: list[Token]) -> bool:
        """Record a disconnect with these articles in flight. Return True if it identifies one as the cause."""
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
