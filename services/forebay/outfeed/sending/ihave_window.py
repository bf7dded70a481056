"""Sends articles one at a time with IHAVE (RFC 3977, 6.3.2), on a connection without streaming NNTP."""

from collections.abc import Callable

from forebay.msgstore.disk import Buffer
from forebay.outfeed.article_ref import ArticleRef
from forebay.outfeed.sending.article_run import ArticleRun, SentRun
from forebay.outfeed.sending.close_reason import CloseCause, CloseReason
from forebay.outfeed.sending.feed import Bodies, Feed, Outcome
from forebay.outfeed.sending.no_check import NoCheckFilter
from forebay.outfeed.sending.replies import TOO_LONG, Command, ReplyBuffer, split
from forebay.outfeed.sending.reply_classifier import IsolatedFailureDetector, ReplyClassifier


class IhaveWindow:
    """Sends articles one at a time with the IHAVE command, to a peer that does not use streaming NNTP.

    It has the same interface as `FeedWindow`, which does this job for streaming connections.
    """

    def __init__(self, feed: Feed, nocheck: NoCheckFilter, ready: Callable[[], None]) -> None:
        """Start with no article in progress.

        `ready` is called when an article's body has been read from disk, so that `fill` can return it for sending.
        """
        self.nocheck = nocheck
        self.taking = True
        """Whether new articles may be taken for sending. Set it to False to finish only the article in progress."""
        self.error: CloseReason | None = None
        """The reason that the connection must close; set by `receive` and `fill`."""
        self._feed = feed
        self._ready = ready
        self._sent: SentRun | None = None
        self._wanted: ArticleRun | None = None
        self._bodies: Bodies | Exception | None = None
        self._loading = False
        self._lines = ReplyBuffer()
        self._isolated = IsolatedFailureDetector()

    @property
    def capacity(self) -> int:
        """Number of articles that the connection can take now: 1 if it is idle and not draining, and otherwise 0."""
        return 1 if self.taking and self.empty else 0

    @property
    def empty(self) -> bool:
        """Whether no article on this connection is waiting to be sent or answered."""
        return self._sent is None and self._wanted is None

    @property
    def unanswered(self) -> int:
        """1 while an article is in progress, even if the peer has already asked for its body; otherwise 0."""
        return 0 if self.empty else 1

    @property
    def waiting_since(self) -> float | None:
        """The time since which a reply has been outstanding, or None."""
        return self._sent.sent_at if self._sent else None

    @property
    def next_unanswered(self) -> str:
        """The unanswered command, for error messages."""
        name = self._sent.message_ids[0].decode("utf-8", "replace") if self._sent else ""
        return f"IHAVE {name}"

    def fill(self, now: float) -> list[Buffer]:
        """Return the requested body or the next IHAVE command; empty if there is nothing to send."""
        if self._wanted:
            return self._send_body(self._wanted, now)
        tokens = self._feed.take(1) if self.capacity else []
        if not tokens:
            return []
        self._sent = SentRun(0, tokens, Command.IHAVE, now)
        return [b"IHAVE ", tokens[0].message_id, b"\r\n"]

    def receive(self, data: bytes, now: float, send: Callable[[], None] = lambda: None) -> None:
        """Parse the peer's reply in `data`, and report the outcome of the article to the feed.

        Unless the connection must close, `send` is called before the outcome is reported, so that the peer does not
        have to wait for that work.
        """
        classifier = ReplyClassifier(self.nocheck, self._isolated)
        for line in split(self._lines.add(data)):
            self._answer(line, classifier)
            if classifier.error:
                break
        if self._lines.overlong:
            classifier.error = classifier.error or TOO_LONG
        self.error = classifier.error
        if not self.error:
            send()
        if suspects := self._isolated.found():
            self._feed.suspect(suspects)
        for outcome, tokens, reply in classifier.settled():
            self._feed.settle(outcome, tokens, reply)

    def abandon(self) -> list[ArticleRef]:
        """Empty the window and return its unfinished article, if any."""
        run = self._sent or self._wanted
        self._sent = self._wanted = self._bodies = None
        self.taking = False
        return run.tokens if run else []

    def _answer(self, line: bytes, classifier: ReplyClassifier) -> None:
        if self._sent is None:
            classifier.unsolicited(line)
        elif classifier.classify(self._sent, self._sent.tokens, iter([line])):
            self._sent = None
            self._wanted = classifier.wanted.pop() if classifier.wanted else None

    def _send_body(self, run: ArticleRun, now: float) -> list[Buffer]:
        if self._bodies is None and not self._loading:
            self._loading = True
            bodies = self._feed.load(run.tokens, self._loaded)
            if bodies is not None:
                self._loading, self._bodies = False, bodies
        if self._bodies is None:
            return []
        if isinstance(self._bodies, Exception):
            raise self._bodies
        body, self._bodies = self._bodies[0], None
        if body is None:
            self._wanted = None
            # The peer now expects the body, and the protocol has no way to cancel.
            self.error = CloseReason(CloseCause.WANTED, "the body of the requested article is missing")
            self._feed.settle(Outcome.MISSING, run.tokens, "")
            return []
        self._sent, self._wanted = SentRun(0, run.tokens, Command.ARTICLE, now), None
        return [body]

    def _loaded(self, bodies: Bodies | Exception) -> None:
        self._loading = False
        if self._wanted:
            self._bodies = bodies
            self._ready()
