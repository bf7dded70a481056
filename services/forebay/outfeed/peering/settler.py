"""Decides what happens to an article after a peer has replied to it, or when it is dropped unsent.

- After a final reply, the peer no longer needs the article.
- After a deferral or an error, the article is retried, until a limit makes it a dead letter.
- If there is no room for another dead letter, the article is deferred instead, so that it is not lost.
- If the article's body or its feed log record is damaged, it is dropped and counted, because no retry can succeed.

These changes are made in memory. They are written to Redis and to disk later.
"""

from collections.abc import Callable, Iterable
from typing import Protocol

import structlog

from forebay.outfeed.article_ref import ArticleRef, total_size
from forebay.outfeed.peering.backlog import PeerBacklog
from forebay.outfeed.peering.connection_pool import ConnectionPool
from forebay.outfeed.peering.drop_reasons import EXPIRED, WITHDRAWN
from forebay.outfeed.peering.flow import PeerContext
from forebay.outfeed.peering.peer_counters import PeerCounters
from forebay.outfeed.peering.poison import PoisonDetector
from forebay.outfeed.peering.provenance import foreign_seqs
from forebay.outfeed.peering.reply_counter import ReplyCounter
from forebay.outfeed.peering.withdrawals import Withdrawals
from forebay.outfeed.sending.feed import Outcome
from forebay.spill import Kind

DISCONNECT_REASON = "the connection broke at this article"
"""The text that is recorded as the peer's reply when an article makes the peer drop the connection."""

log = structlog.stdlib.get_logger(__name__)


class SettledFeed(Protocol):
    """The parts of a peerfeed that `Settler` uses to apply the peer's replies."""

    name: str
    number: int
    counters: PeerCounters
    backlog: PeerBacklog
    pool: ConnectionPool
    withdrawals: Withdrawals

    def mark_handed_off(self, seqs: Iterable[int]) -> None:
        """Record that these articles need not be read from the feed log again after a restart.

        The peer's checkpoint may then advance past them.
        """


class Settler:
    """Handles the result of each attempt to send an article to one peer.

    It counts and logs the result. Then it either schedules a retry or marks the article as finished.
    """

    def __init__(self, feed: SettledFeed, poison: PoisonDetector, context: PeerContext) -> None:
        self.poison = poison
        self.replies = ReplyCounter()
        self._feed = feed
        self._name = feed.name
        self._number = feed.number
        self._counters = feed.counters
        self._context = context
        self._log = context.feedlog
        self._handlers: dict[Outcome, Callable[[list[ArticleRef], str], None]] = {
            Outcome.ACCEPTED: self._accepted,
            Outcome.REFUSED: self._refused,
            Outcome.REJECTED: self._rejected,
            Outcome.DEFERRED: self._deferred,
            Outcome.FAILED: self._failed,
            Outcome.MISSING: self._missing,
        }

    def settle(self, outcome: Outcome, tokens: list[ArticleRef], reply: str) -> None:
        """Apply an outcome to the counters, the backlog, the feed log and the outcome log."""
        if outcome is Outcome.MISSING and self._feed.withdrawals:
            tokens = self._without_withheld(tokens)
            if not tokens:
                return
        self._handlers[outcome](tokens, reply)
        self.replies.add(outcome, reply, len(tokens))
        if reply:
            self._counters.answers[reply[:3]] += len(tokens)
        self._context.outcomes.add(self._name, outcome.value, reply, tokens)

    def _without_withheld(self, tokens: list[ArticleRef]) -> list[ArticleRef]:
        """Drop the articles that were cancelled through the Withdraw RPC, and return the other articles.

        `tokens` lists articles that were not sent because they had no body. A cancelled article's body is left out on
        purpose, to stop it from being sent. The bodies of the returned articles are really lost.
        """
        withheld, others = self._feed.withdrawals.split(tokens)
        if withheld:
            self._counters.lose(len(withheld), WITHDRAWN)
            self._context.outcomes.add(self._name, "dropped", WITHDRAWN, withheld)
            self._finish(withheld)
        return others

    def discard(self, tokens: list[ArticleRef], reason: str, kind: Kind = Kind.BACKLOG) -> None:
        """Give up on articles without sending them, and count them as dropped.

        The articles must already be out of the memory queue, or wait only in the feed log. `kind` says which counter
        included them so far: queued, deferred or dead-lettered.
        """
        self.count_dropped(kind, tokens, reason)
        self._finish(tokens)

    def drop_spilled(self, kind: Kind, tokens: list[ArticleRef], reason: str) -> None:
        """Give up on sending articles from the peer's Redis streams, and count them as dropped for `reason`.

        `kind` says which kind of stream they came from, such as the backlog or the deferred queue.
        """
        foreign = foreign_seqs(self._log, self._number, tokens)
        if tokens := self._log.release(self._number, [token for token in tokens if token.seq not in foreign]):
            self.count_dropped(kind, tokens, reason)

    def drop_unreadable(self, tokens: list[ArticleRef]) -> None:
        """Drop articles that cannot be sent because their message IDs are lost.

        A compaction removed the IDs from the Redis entries, and the feed log records that also hold them are damaged.
        """
        lost = self._log.release(self._number, tokens)
        self._context.damage.add(self._name, messages=len(lost))
        self._counters.drop(len(lost), "missing")
        # Only an audit can tell which of them were deferred.
        self._feed.backlog.needs_audit = True
        log.error("feed log records are damaged; dropping the articles", peer=self._name, articles=len(lost))

    def count_dropped(self, kind: Kind, tokens: list[ArticleRef], reason: str) -> None:
        """Update the peer's counters and the outcome log for articles that were dropped or have expired.

        `kind` is the state that the articles were in until now: queued (BACKLOG), deferred or dead-lettered.
        """
        if kind is Kind.DEFERRED:
            self._counters.recall(len(tokens))
        elif kind is Kind.DEAD:
            self._counters.replay(len(tokens), total_size(tokens))
        if reason == EXPIRED:
            self._counters.expire(len(tokens))
        else:
            self._counters.drop(len(tokens), reason)
        self._context.outcomes.add(self._name, "expired" if reason == EXPIRED else "dropped", reason, tokens)

    def _accepted(self, tokens: list[ArticleRef], reply: str) -> None:
        self._counters.accept(len(tokens), total_size(tokens))
        self._answered(tokens)

    def _refused(self, tokens: list[ArticleRef], reply: str) -> None:
        self._counters.refuse(len(tokens), total_size(tokens))
        self._answered(tokens)

    def _rejected(self, tokens: list[ArticleRef], reply: str) -> None:
        self._counters.reject(len(tokens), total_size(tokens))
        if reply.startswith("431"):
            log.warning(
                "the peer answered TAKETHIS with 431; the article counts as rejected",
                peer=self._name,
                articles=len(tokens),
                reply=reply,
            )
        self._answered(tokens)

    def _answered(self, tokens: list[ArticleRef]) -> None:
        self.poison.good_answer()
        self._finish(tokens)

    def _finish(self, tokens: list[ArticleRef]) -> None:
        if self._feed.withdrawals:
            self._feed.withdrawals.forget(tokens)
        self._feed.mark_handed_off([token.seq for token in self._feed.backlog.finish(tokens)])
        self._log.release(self._number, tokens)

    def _missing(self, tokens: list[ArticleRef], reply: str) -> None:
        self._context.damage.add(self._name, messages=len(tokens))
        self._counters.lose(len(tokens), "missing")
        names = [token.message_id.decode("ascii", "replace") for token in tokens[:10]]
        log.error(
            "article bodies are missing; dropping the articles", peer=self._name, articles=len(tokens), first=names
        )
        self._finish(tokens)

    def _deferred(self, tokens: list[ArticleRef], reply: str) -> None:
        retry, dead_letters = self.poison.deferred(tokens, self._context.now())
        self._defer(retry)
        self._dead_letter(dead_letters, reply)

    def _failed(self, tokens: list[ArticleRef], reply: str) -> None:
        retry, dead_letters = self.poison.failed(tokens)
        self._defer(retry)
        self._dead_letter(dead_letters, reply)
        if self.poison.peer_is_failing:
            self._feed.pool.fail(f"the peer replies only with errors: {reply}")

    def broke(self, token: ArticleRef) -> None:
        """Defer or dead-letter an article that made the peer drop the connection, so that others can proceed."""
        self.replies.add(Outcome.FAILED, DISCONNECT_REASON, 1)
        self._context.outcomes.add(self._name, Outcome.FAILED.value, DISCONNECT_REASON, [token])
        retry, dead_letters = self.poison.broke([token])
        self._defer(retry)
        self._dead_letter(dead_letters, DISCONNECT_REASON)

    def _dead_letter(self, tokens: list[ArticleRef], reply: str) -> None:
        if tokens and not self._feed.backlog.takes_dead_letters:
            self._defer(tokens)  # They keep their tries, so their next failure ends here again.
        elif tokens:
            log.warning("articles dead-lettered", peer=self._name, articles=len(tokens), reply=reply)
            self._counters.dead_letter(len(tokens), total_size(tokens))
            self._feed.backlog.dead_letter(tokens, reply)
            self._context.outcomes.add(self._name, "dead-lettered", reply, tokens)

    def _defer(self, tokens: list[ArticleRef]) -> None:
        self._counters.defer(len(tokens), total_size(tokens))
        self._feed.backlog.defer(tokens)
