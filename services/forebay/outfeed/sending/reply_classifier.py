"""Classifies a peer's replies into outcomes, grouping articles that received the same reply."""

from collections import defaultdict
from collections.abc import Iterator
from itertools import groupby

from forebay.outfeed.article_ref import ArticleRef
from forebay.outfeed.sending.article_run import ArticleRun, SentRun
from forebay.outfeed.sending.close_reason import CloseCause, CloseReason
from forebay.outfeed.sending.feed import Outcome
from forebay.outfeed.sending.no_check import NoCheckFilter
from forebay.outfeed.sending.replies import (
    ACCEPTED,
    FATAL_CODES,
    MAX_LINE,
    OUTCOMES,
    TOO_LONG,
    WANTED,
    Command,
    fatal_reply,
    is_reply,
    names_other_article,
    printable,
    without_id,
)

DECLINED = frozenset((b"431", b"438", b"439"))
"""The NNTP reply codes that lower a peer's acceptance rate: 431 (deferred), 438 (refused) and 439 (rejected).

That rate decides whether articles are sent without a prior CHECK.
"""
ANY_ID = b"<>"
"""Replaces the message ID in an NNTP reply, so that equal replies about different articles match."""


class IsolatedFailureDetector:
    """Finds articles that got an error reply although the peer itself is working.

    If an error is followed by a valid reply to the same kind of command, the article is probably at fault. A long
    series of errors suggests that the peer is. Only the same kind of command counts, because a broken peer may answer
    every CHECK correctly and then fail on every TAKETHIS.
    """

    def __init__(self) -> None:
        self._streaks: dict[Command, list[ArticleRef]] = {}
        """For each NNTP command, the articles that have failed since the last valid reply to that command.

        The lists stay short, because a peer that keeps failing is disconnected.
        """
        self._found: list[ArticleRef] = []

    def note(self, command: Command, code: bytes, tokens: list[ArticleRef]) -> None:
        """Record that these articles received `code` in reply to `command`. Call it in the order of the replies."""
        if code not in OUTCOMES[command] and code != WANTED.get(command):
            self._streaks.setdefault(command, []).extend(tokens)
        elif streak := self._streaks.pop(command, None):
            self._found += streak

    def found(self) -> list[ArticleRef]:
        """Return the articles that are probably at fault for their error replies, and clear that list.

        An article is listed once its error has been followed by a valid reply to the same kind of command.
        """
        found, self._found = self._found, []
        return found


class ReplyClassifier:
    """Sorts articles by outcome, such as accepted or refused, using the replies from one socket read.

    `wanted` collects the articles whose bodies the peer has requested (reply 238 or 335). If a reply is fatal, `error`
    is set and the connection must close. That reply and all later ones are not applied to any article.
    """

    def __init__(self, nocheck: NoCheckFilter, isolated: IsolatedFailureDetector) -> None:
        self.wanted: list[ArticleRun] = []
        self.error: CloseReason | None = None
        self._nocheck = nocheck
        self._isolated = isolated
        self._now_wanted: list[ArticleRef] = []
        self._settled: defaultdict[tuple[Outcome, bytes], list[ArticleRef]] = defaultdict(list)
        self._groups: defaultdict[Command, dict[bytes, list[ArticleRef]]] = defaultdict(dict)

    def settled(self) -> Iterator[tuple[Outcome, list[ArticleRef], str]]:
        """Yield the articles that have an outcome, grouped by reply, as (outcome, articles, reply text).

        Articles whose bodies the peer has requested are in `wanted` instead.
        """
        for (outcome, reply), tokens in self._settled.items():
            yield outcome, tokens, printable(reply)

    def classify_uniform(self, run: SentRun, tokens: list[ArticleRef], code: bytes) -> None:
        """Record the outcome of articles from one sent batch that all received the same reply code.

        Each reply consisted of only the code and the article's message ID.
        """
        self._group(run.command, code).extend(tokens)
        self._keep_wanted(run)
        self._count(run.command, code, tokens)

    def classify(self, run: SentRun, tokens: list[ArticleRef], lines: Iterator[bytes]) -> int:
        """Record the outcome of each article in `tokens`, from the corresponding reply in `lines`.

        Stop at a reply that is fatal for the connection, and return the number of articles handled. Replies that differ
        only in their message ID are parsed only once.
        """
        groups = self._groups[run.command]
        codes: list[bytes] = []
        for token, line in zip(tokens, lines, strict=False):
            form = line.replace(token[0], ANY_ID, 1)
            group = groups.get(form)
            if group is None:
                self.error = self._fatal_error(line, form, token.message_id)
                if self.error:
                    break
                group = groups[form] = self._group(run.command, form)
            group.append(token)
            codes.append(line[:3])
        self._keep_wanted(run)
        first = 0
        for code, alike in groupby(codes):
            end = first + sum(1 for _ in alike)
            self._count(run.command, code, tokens[first:end])
            first = end
        return len(codes)

    def unsolicited(self, line: bytes) -> None:
        """Record a reply that arrived while no command was outstanding."""
        self.error = self._fatal_error(line, line, b"") or _protocol_error("unsolicited reply", line)

    def _fatal_error(self, line: bytes, form: bytes, message_id: bytes) -> CloseReason | None:
        """Return the reason to close the connection because of this reply, or None if it can stay open.

        `form` is the reply `line` with the article's message ID replaced by `ANY_ID`. The caller can reuse the decision
        for other articles whose replies have the same `form`.
        """
        if len(form) > MAX_LINE:
            return TOO_LONG
        if not is_reply(form):
            return _protocol_error("not an NNTP reply", line)
        if form[:3] in FATAL_CODES:
            return fatal_reply(line)
        if message_id and names_other_article(form, ANY_ID):
            return _protocol_error(f"expected the reply for {printable(message_id)}, got", line)
        return None

    def _group(self, command: Command, form: bytes) -> list[ArticleRef]:
        """Return the list in which to collect all articles that received the same reply to `command`.

        `form` is the reply without the article's message ID.
        """
        code = form[:3]
        if WANTED.get(command) == code:
            return self._now_wanted
        # Some servers add per-article text to a success reply, which would defeat the grouping.
        reply = code if code in ACCEPTED else without_id(form, ANY_ID)
        return self._settled[OUTCOMES[command].get(code, Outcome.FAILED), reply]

    def _keep_wanted(self, run: SentRun) -> None:
        if self._now_wanted:
            self.wanted.append(ArticleRun(run.rank, self._now_wanted.copy()))
            self._now_wanted.clear()

    def _count(self, command: Command, code: bytes, tokens: list[ArticleRef]) -> None:
        self._isolated.note(command, code, tokens)
        if code in ACCEPTED:
            self._nocheck.accepted(len(tokens))
        elif code in DECLINED:
            self._nocheck.declined(len(tokens))


def _protocol_error(problem: str, line: bytes) -> CloseReason:
    return CloseReason(CloseCause.PROTOCOL_ERROR, f"{problem}: {printable(line)[:200]}")
