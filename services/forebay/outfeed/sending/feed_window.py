"""Tracks the articles in flight on a streaming NNTP connection, without doing any I/O.

It builds the CHECK and TAKETHIS commands, and matches the peer's replies to them.
"""

from collections import deque
from collections.abc import Callable
from functools import partial

import structlog

from forebay.msgstore.disk import Buffer
from forebay.outfeed.article_ref import ArticleRef
from forebay.outfeed.sending.article_run import ArticleRun, SentRun, flatten_tokens, in_order, pop_bytes, remove_missing
from forebay.outfeed.sending.close_reason import CloseReason
from forebay.outfeed.sending.commands import checks, replies, takethises
from forebay.outfeed.sending.feed import Bodies, Feed, Outcome
from forebay.outfeed.sending.no_check import NoCheckFilter
from forebay.outfeed.sending.replies import MESSAGE_ID_CODES, TOO_LONG, Command, ReplyBuffer, split
from forebay.outfeed.sending.reply_classifier import IsolatedFailureDetector, ReplyClassifier

BATCH_BYTES = 1 << 18
"""Bytes of bodies to load at once. The last article may exceed it."""

log = structlog.get_logger(__name__)


class FeedWindow:
    """Tracks the articles in progress on one streaming NNTP connection, and builds the commands to send.

    Each article is first offered with CHECK. If the peer requests it (reply 238), its body is loaded and sent with
    TAKETHIS, and it then awaits a second reply. While the peer accepts nearly every article, the CHECK step can be
    skipped.

    Requested bodies are sent before new CHECK commands. At most `size` articles are in progress at once.
    """

    def __init__(self, feed: Feed, size: int, nocheck: NoCheckFilter, ready: Callable[[], None]) -> None:
        """Create a tracker for up to `size` articles in flight on one connection.

        `ready` is called when article bodies have been read from disk, so that `fill` has commands to return again.
        """
        self.nocheck = nocheck
        self.taking = True
        """Whether new articles may be taken for sending. Set it to False to finish only those already taken."""
        self.error: CloseReason | None = None
        """The reason that the connection must close; set by `receive`."""
        self.unanswered = 0
        self._unsent = 0
        self._feed = feed
        self._size = size
        self._ready = ready
        self._rank = 0
        self._recv_queue: deque[SentRun] = deque()
        self._send_queue: deque[ArticleRun] = deque()
        self._loading: list[ArticleRun] = []
        self._bodies: Bodies | Exception | None = None
        self._lines = ReplyBuffer()
        self._isolated = IsolatedFailureDetector()
        self._last_reply_at = 0.0

    @property
    def capacity(self) -> int:
        """Number of additional articles that this connection can take from the peer's queue now."""
        return self._size - self.unanswered - self._unsent if self.taking else 0

    @property
    def empty(self) -> bool:
        """Whether no article on this connection is waiting to be sent or answered."""
        return not self.unanswered and not self._unsent

    @property
    def waiting_since(self) -> float | None:
        """The time since which a reply has been outstanding, or None."""
        return max(self._recv_queue[0].sent_at, self._last_reply_at) if self._recv_queue else None

    @property
    def next_unanswered(self) -> str:
        """The oldest unanswered command, for error messages."""
        run = self._recv_queue[0]
        return f"{run.command.name} {run.message_ids[run.answered].decode('utf-8', 'replace')}"

    def fill(self, now: float) -> list[Buffer]:
        """Return the next batch of commands to write, which is empty if there is nothing to send."""
        while self._load():
            if batch := self._send_bodies(now):
                return batch
        return [] if self.nocheck.skips else self._send_checks(now)

    def receive(self, data: bytes, now: float, send: Callable[[], None] = lambda: None) -> None:
        """Parse the peer's replies in `data`, and report the outcomes of their articles to the feed.

        Unless the connection must close, `send` is called before the outcomes are reported, so that the peer does not
        wait for the bookkeeping.
        """
        classifier = ReplyClassifier(self.nocheck, self._isolated)
        if chunk := self._lines.add(data):
            self._last_reply_at = now
            self._answer(chunk, classifier)
        if self._lines.overlong:
            classifier.error = classifier.error or TOO_LONG
        self.error = classifier.error
        for run in classifier.wanted:
            self._put(run)
        # The window must be consistent before the feed is called, because the feed may close the connection.
        if not self.error:
            send()
        if suspects := self._isolated.found():
            self._feed.suspect(suspects)
        for outcome, tokens, reply in classifier.settled():
            self._settle(outcome, tokens, reply)

    def abandon(self) -> list[ArticleRef]:
        """Empty the window and return its unfinished articles in their original order."""
        sent = [(run.command, ArticleRun(run.rank, run.unanswered())) for run in self._recv_queue]
        bodies = [run for command, run in sent if command is Command.TAKETHIS]
        offers = [run for command, run in sent if command is Command.CHECK]
        tokens = in_order([*bodies, *self._loading, *self._send_queue, *offers])
        self._recv_queue.clear()
        self._send_queue.clear()
        self._loading, self._bodies = [], None
        self.unanswered = self._unsent = 0
        self.taking = False
        return tokens

    def _next_run(self) -> ArticleRun | None:
        capacity = self.capacity
        tokens = self._feed.take(capacity) if capacity > 0 else []
        self._rank += 1
        return ArticleRun(self._rank, tokens) if tokens else None

    def _put(self, run: ArticleRun) -> None:
        self._send_queue.append(run)
        self._unsent += len(run.tokens)

    def _load(self) -> bool:
        """Start loading the bodies of the next articles to send, and return whether any bodies are ready.

        Nothing new is started while an earlier batch is still loading or unsent.
        """
        if self.nocheck.skips and not self._unsent and (run := self._next_run()):
            self._put(run)
        if self._send_queue and not self._loading:
            runs = self._loading = pop_bytes(self._send_queue, BATCH_BYTES)
            self._bodies = self._feed.load(flatten_tokens(runs), partial(self._loaded, runs))
        return self._bodies is not None

    def _loaded(self, runs: list[ArticleRun], bodies: Bodies | Exception) -> None:
        if runs is self._loading:
            self._bodies = bodies
            self._ready()

    def _send_bodies(self, now: float) -> list[Buffer]:
        if isinstance(self._bodies, Exception):
            raise self._bodies
        runs, bodies = self._loading, self._bodies or ()
        self._loading, self._bodies = [], None
        self._unsent -= len(bodies)
        present = [body for body in bodies if body is not None]
        missing = remove_missing(runs, bodies) if len(present) < len(bodies) else []
        message_ids: list[bytes] = []
        for run in runs:
            message_ids += self._sent(run, Command.TAKETHIS, now)
        if missing:
            self._settle(Outcome.MISSING, missing, "")
        return takethises(message_ids, present) if present else []

    def _send_checks(self, now: float) -> list[Buffer]:
        run = self._next_run()
        return [checks(self._sent(run, Command.CHECK, now))] if run else []

    def _sent(self, run: ArticleRun, command: Command, now: float) -> list[bytes]:
        """Record that `command` was sent for a batch of articles, which now await replies. Return their message IDs."""
        if not run.tokens:
            return []
        sent = SentRun(run.rank, run.tokens, command, now)
        self._recv_queue.append(sent)
        self.unanswered += len(sent)
        return sent.message_ids

    def _answer(self, chunk: bytes, classifier: ReplyClassifier) -> None:
        """Match the reply lines in `chunk` to the commands that were sent.

        A series of replies with the same code is checked in one comparison, for speed. The remaining replies are
        handled line by line.
        """
        position, left = 0, chunk.count(b"\n")
        while left and self._recv_queue:
            run = self._recv_queue[0]
            count = min(left, len(run))
            code = chunk[position : position + 3]
            expected = replies(code, run.message_ids[run.answered : run.answered + count])
            if code not in MESSAGE_ID_CODES or not chunk.startswith(expected, position):
                break
            classifier.classify_uniform(run, run.unanswered(count), code)
            self._answered(run, count)
            position += len(expected)
            left -= count
        if left:
            self._answer_each(split(chunk[position:]), classifier)

    def _answer_each(self, lines: list[bytes], classifier: ReplyClassifier) -> None:
        remaining, left = iter(lines), len(lines)
        while left and self._recv_queue and not classifier.error:
            run = self._recv_queue[0]
            count = classifier.classify(run, run.unanswered(left), remaining)
            self._answered(run, count)
            left -= count
        if left and not classifier.error:
            classifier.unsolicited(next(remaining))

    def _answered(self, run: SentRun, count: int) -> None:
        run.answered += count
        self.unanswered -= count
        if not len(run):
            self._recv_queue.popleft()

    def _settle(self, outcome: Outcome, tokens: list[ArticleRef], reply: str) -> None:
        if outcome is Outcome.REJECTED and reply.startswith("431"):
            first = tokens[0].message_id.decode("utf-8", "replace")
            log.warning("TAKETHIS answered with 431", articles=len(tokens), first=first, reply=reply)
        self._feed.settle(outcome, tokens, reply)
