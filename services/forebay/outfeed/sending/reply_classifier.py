"""What replies say of the articles: judged one by one only where they differ, and reported in bulk."""

from collections import defaultdict
from collections.abc import Iterator
from itertools import groupby

from forebay.outfeed.sending.ending import Cause, Ending
from forebay.outfeed.sending.feed import Outcome
from forebay.outfeed.sending.nocheck import NoCheckFilter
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
"""Stands for the message-id in the form that replies for the same reason have in common."""


class IsolatedFailureDetector:
    """Finds the failures of one connection that were followed by a proper answer to the same command.

    Another command tells nothing: a peer may want every article that it is asked about, and fail at all that it gets.
    """

    def __init__(self) -> None:
        self._streaks: dict[Command, list[Token]] = {}
        """Failures since the last proper answer; at most what is on a connection whose peer does nothing but fail."""
        self._found: list[Token] = []

    def note(self, command: Command, code: bytes, tokens: list[Token]) -> None:
        """All of `tokens` got `code` as the answers to `command`, in the order of the replies."""
        if code not in OUTCOMES[command] and code != WANTED.get(command):
            self._streaks.setdefault(command, []).extend(tokens)
        elif streak := self._streaks.pop(command, None):
            self._found += streak

    def found(self) -> list[Token]:
        """Failures that are known since the last call to stand between proper answers."""
        found, self._found = self._found, []
        return found


class ReplyClassifier:
    """The verdicts of one read, in the order of the replies.

    `wanted` holds the articles whose 238 or 335 came. `error`, once set, is why the connection has to end; the reply
    that set it and those after it settle nothing.
    """

    def __init__(self, nocheck: NoCheckFilter, isolated: IsolatedFailureDetector) -> None:
        self.wanted: list[TokenRun] = []
        self.error: Ending | None = None
        self._nocheck = nocheck
        self._isolated = isolated
        self._now_wanted: list[Token] = []
        self._settled: defaultdict[tuple[Outcome, bytes], list[Token]] = defaultdict(list)
        self._groups: dict[Command, dict[bytes, list[Token]]] = {command: {} for command in Command}

    def settled(self) -> Iterator[tuple[Outcome, list[Token], str]]:
        """Arguments for `Feed.settle`, one tuple for all articles with equal outcome and reply."""
        for (outcome, reply), tokens in self._settled.items():
            yield outcome, tokens, printable(reply)

    def classify_uniform(self, run: SentRun, tokens: list[Token], code: bytes) -> None:
        """All of `tokens`, which are of `run`, got `code` with their message-ids and nothing else."""
        self._group(run.command, code).extend(tokens)
        self._keep_wanted(run)
        self._count(run.command, code, tokens)

    def classify(self, run: SentRun, tokens: list[Token], lines: Iterator[bytes]) -> int:
        """Judge `tokens`, which are of `run`, by as many lines; returns how many came before a fault.

        Replies that are equal but for the message-id are judged once.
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
        """A reply came while no command was unanswered."""
        self.error = self._fatal_error(line, line, b"") or _protocol_error("unsolicited reply", line)

    def _fatal_error(self, line: bytes, form: bytes, message_id: bytes) -> Ending | None:
        """Why the connection cannot go on after the reply, if so. `form` alone decides: it need not be asked twice."""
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
        """Where the articles go that get this reply."""
        code = form[:3]
        if WANTED.get(command) == code:
            return self._now_wanted
        # What is said beside good news differs by article with some servers, and would break up the bulk.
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


def _protocol_error(problem: str, line: bytes) -> Ending:
    return Ending(Cause.PROTOCOL_ERROR, f"{problem}: {printable(line)[:200]}")
