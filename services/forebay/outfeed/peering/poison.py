"""Tells an article that no peer can swallow from a peer that is wrong altogether."""

from dataclasses import dataclass
from itertools import islice

from forebay.outfeed.token import Token

MAX_CONSECUTIVE_FAILURES = 20
"""So many failures in a row, and it is not the articles."""
MAX_SUSPECTS = 10_000
"""Articles that are remembered at most to have failed while others did not."""
ISOLATE_AFTER = 3
"""Connections that break with the same article on them, until articles go one by one."""
MAX_TRACKED = 10_000
"""Articles of which such breaks are remembered."""


@dataclass(frozen=True)
class DeadLetterPolicy:
    """When an article is given up."""

    failures: int = 3
    """After so many failures."""
    deferrals: int | None = None
    """After it was put off so many times; None: never."""
    deferral_age: float | None = None
    """When it is put off so many seconds after its arrival; None: never."""


class PoisonDetector:
    """Judges the failures (5xx and the like) of one peer.

    A failure counts against its article, until so many came in a row that the peer itself must be wrong; from then on
    no failure counts until the peer gave one good answer. Articles that failed between others which did not are
    suspects: put off together they come together, and the row that they make then tells nothing of the peer.
    """

    def __init__(self, limits: DeadLetterPolicy) -> None:
        self.limits = limits
        self._streak: list[int] = []
        """Seqs of the last failures in a row, suspects apart; `MAX_CONSECUTIVE_FAILURES` at most."""
        self._suspects: set[int] = set()
        self._breakers: list[Token] = []
        """At which the connection broke since the last good answer; `MAX_CONSECUTIVE_FAILURES` at most."""

    @property
    def peer_is_failing(self) -> bool:
        """The peer fails at everything."""
        return len(self._streak) >= MAX_CONSECUTIVE_FAILURES

    def good_answer(self) -> None:
        """The peer took or turned down an article in an orderly way."""
        self._streak.clear()
        if self._breakers:
            self.suspect(self._breakers)
            self._breakers = []

    def suspect(self, tokens: list[Token]) -> None:
        """The peer failed at these, before this call or right after it, between proper answers to others."""
        if len(self._suspects) + len(tokens) > MAX_SUSPECTS:
            self._suspects.clear()
        self._suspects.update(token.seq for token in tokens)
        self._streak = [seq for seq in self._streak if seq not in self._suspects]

    def failed(self, tokens: list[Token]) -> tuple[list[Token], list[Token]]:
        """Split tokens that failed into those to be tried again and those to be given up."""
        streak = [token.seq for token in tokens if token.seq not in self._suspects]
        self._streak += streak[: MAX_CONSECUTIVE_FAILURES - len(self._streak)]
        if self.peer_is_failing:
            return tokens, []
        retry, dead_letters = _count_try(tokens, self.limits.failures)
        self._suspects.difference_update(token.seq for token in dead_letters)
        return retry, dead_letters

    def broke(self, tokens: list[Token]) -> tuple[list[Token], list[Token]]:
        """The same of tokens at which the connection broke: it counts only against one after a good answer."""
        known = all(token.seq in self._suspects for token in tokens)
        counts = known or not self._streak
        if not known:
            remaining = MAX_CONSECUTIVE_FAILURES - len(self._streak)
            self._streak += [token.seq for token in tokens[:remaining]]
            self._breakers += tokens[:remaining]
        return _count_try(tokens, self.limits.failures) if counts else (tokens, [])

    def deferred(self, tokens: list[Token], now: int) -> tuple[list[Token], list[Token]]:
        """Split tokens that were put off into those to be tried again and those to be given up.

        `now` is in milliseconds since the epoch.
        """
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
    """The breaks of one peer's connections.

    A window that breaks does not tell at which of its articles: answers may be lost with it. So the articles of one
    that broke again and again go out one at a time, on any connection, until all were answered or one was alone on a
    connection that broke.
    """

    def __init__(self) -> None:
        self._left = 0
        self._counts: dict[int, int] = {}
        """How often an article was on a connection that broke, by seq, the latest last."""

    @property
    def isolating(self) -> bool:
        """A connection may have only one article at a time."""
        return self._left > 0

    def answered(self, tokens: list[Token]) -> None:
        """The peer answered about these."""
        self._left = max(0, self._left - len(tokens))
        if self._counts:
            for token in tokens:
                self._counts.pop(token.seq, None)

    def broke(self, tokens: list[Token]) -> bool:
        """A connection broke with these on it; whether it broke at the one that there is."""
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
