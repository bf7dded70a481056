"""Classifies a peer's replies into outcomes, grouping articles that received the same reply."""

from collections import defaultdict
from collections.abc import Iterator
from itertools import groupby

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
from forebay.outfeed.sending.token_run import SentRun, TokenRun
from forebay.outfeed.token import Token

DECLINED = frozenset((b"431", b"438", b"439"))
"""Codes that count against skipping CHECK."""
ANY_ID = b"<>"
"""Placeholder for the message ID, so that replies with the same cause are equal."""


class IsolatedFailureDetector:
    """Finds failures that are followed by a valid reply to the same command.

    Such a failure points to the article, whereas a long run of failures points to the peer. Replies to other commands
    prove nothing: a peer may request every article and then fail on each.
    """

    def __init__(self) -> None:
        self._streaks: dict[Command, list[Token]] = {}
        """Failures since the last valid reply. Bounded, because a peer that only fails is disconnected."""
        self._found: list[Token] = []

    def note(self, command: Command, code: bytes, tokens: list[Token]) -> None:
        """Record that `tokens` received `code` in reply to `command`. Call in reply order."""
        if code not in OUTCOMES[command] and code != WANTED.get(command):
            self._streaks.setdefault(command, []).extend(tokens)
        elif streak := self._streaks.pop(command, None):
            self._found += streak

    def found(self) -> list[Token]:
        """Return the isolated failures detected since the last call."""
        found, self._found = self._found, []
        return found


class ReplyClassifier:
    """Collects the outcomes of one socket read, in reply order.

    `wanted` holds the articles that received 238 or 335. If `error` is set, the connection must close; the reply that
    caused it and all later ones settle nothing.
    """

    def __init__(self, nocheck: NoCheckFilter, isolated: IsolatedFailureDetector) -> None:
        self.wanted: list[TokenRun] = []
        self.error: CloseReason | None = None
        self._nocheck = nocheck
        self._isolated = isolated
        self._now_wanted: list[Token] = []
        self._settled: defaultdict[tuple[Outcome, bytes], list[Token]] = defaultdict(list)
        self._groups: defaultdict[Command, dict[bytes, list[Token]]] = defaultdict(dict)

    def settled(self) -> Iterator[tuple[Outcome, list[Token], str]]:
        """Yield the arguments for `Feed.settle`, once per distinct outcome and reply."""
        for (outcome, reply), tokens in self._settled.items():
            yield outcome, tokens, printable(reply)

    def classify_uniform(self, run: SentRun, tokens: list[Token], code: bytes) -> None:
        """Classify tokens of `run` that all received the bare reply `code <message-id>`."""
        self._group(run.command, code).extend(tokens)
        self._keep_wanted(run)
        self._count(run.command, code, tokens)

    def classify(self, run: SentRun, tokens: list[Token], lines: Iterator[bytes]) -> int:
        """Classify tokens of `run`, one line each, and return how many were classified before an error.

        Replies that differ only in the message ID are parsed once.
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
        """Return the close reason if the reply is fatal. Depends only on `form`, so one check per form suffices."""
        if len(form) > MAX_LINE:
            return TOO_LONG
        if not is_reply(form):
            return _protocol_error("not an NNTP reply", line)
        if form[:3] in FATAL_CODES:
            return fatal_reply(line)
        if message_id and names_other_article(form, ANY_ID):
            return _protocol_error(f"expected the reply for {printable(message_id)}, got", line)
        return None

    def _group(self, command: Command, form: bytes) -> list[Token]:
        """Return the list that collects the articles with this reply."""
        code = form[:3]
        if WANTED.get(command) == code:
            return self._now_wanted
        # Some servers add per-article text to a success reply, which would defeat the grouping.
        reply = code if code in ACCEPTED else without_id(form, ANY_ID)
        return self._settled[OUTCOMES[command].get(code, Outcome.FAILED), reply]

    def _keep_wanted(self, run: SentRun) -> None:
        if self._now_wanted:
            self.wanted.append(TokenRun(run.rank, self._now_wanted.copy()))
            self._now_wanted.clear()

    def _count(self, command: Command, code: bytes, tokens: list[Token]) -> None:
        self._isolated.note(command, code, tokens)
        if code in ACCEPTED:
            self._nocheck.accepted(len(tokens))
        elif code in DECLINED:
            self._nocheck.declined(len(tokens))


def _protocol_error(problem: str, line: bytes) -> CloseReason:
    return CloseReason(CloseCause.PROTOCOL_ERROR, f"{problem}: {printable(line)[:200]}")
