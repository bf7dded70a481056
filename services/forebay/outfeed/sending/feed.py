"""The interface through which an NNTP connection gets articles to send and reports the peer's replies."""

from collections.abc import Callable, Sequence
from enum import Enum
from typing import Protocol

from forebay.msgstore.disk import Buffer
from forebay.outfeed.article_ref import ArticleRef
from forebay.outfeed.sending.close_reason import CloseReason

Bodies = Sequence[Buffer | None]
OnLoaded = Callable[[Bodies | Exception], None]


class Outcome(Enum):
    """The result of offering an article to a peer once."""

    ACCEPTED = "accepted"
    """The peer accepted the article (NNTP reply 239 or 235)."""
    REFUSED = "refused"
    """The peer does not want the article (NNTP reply 438 or 435)."""
    REJECTED = "rejected"
    """The peer rejected the article after receiving it (reply 439 or 437).

    A 431 in reply to TAKETHIS, which is a server bug, is treated the same way.
    """
    DEFERRED = "deferred"
    """The peer asked for the article to be offered again later.

    That is the NNTP reply 436, 403 (a temporary server fault), or 431 in answer to CHECK.
    """
    FAILED = "failed"
    """The peer replied with an error, which may mean that it cannot process this article.

    The reply is a 5xx code that does not close the connection, or a code that is invalid for the command.
    """
    MISSING = "missing"
    """The body is no longer stored; nothing was sent."""


class FeedConnection(Protocol):
    """The interface through which a peer's article queue (`Feed`) notifies one of its NNTP connections."""

    def wake(self) -> None:
        """Signal that `Feed.take` has articles to send."""


class Feed(Protocol):
    """The interface through which an NNTP connection gets articles to send and reports their outcomes.

    Every method is called from the event loop and must not block. The connection reports each article that `take`
    returns exactly once, through either `settle` or `requeue`.
    """

    def take(self, limit: int) -> list[ArticleRef]:
        """Return up to `limit` articles to offer next, in order.

        If there are none, the feed calls `FeedConnection.wake` when more arrive.
        """

    def load(self, tokens: Sequence[ArticleRef], on_loaded: OnLoaded) -> Bodies | None:
        """Return the bodies of these articles in order and in NNTP wire form, with None for a missing body.

        If some bodies must be read from disk, return None instead of a list. `on_loaded` is then called once on the
        event loop, with all the bodies or with the read error. Until that call, the connection loads no other bodies,
        but keeps sending CHECK commands.
        """

    def suspect(self, tokens: list[ArticleRef]) -> None:
        """Report articles that failed while others succeeded, which suggests that the articles are at fault.

        The connection also reports each of them to `settle` as FAILED, either earlier or in the same event loop
        iteration.
        """

    def settle(self, outcome: Outcome, tokens: list[ArticleRef], reply: str) -> None:
        """Report an outcome. `reply` is the peer's reply without the message ID, such as `439 Duplicate`."""

    def requeue(self, tokens: list[ArticleRef]) -> None:
        """Give back the articles that were unsent or unanswered when the connection closed, in their original order."""

    def up(self, connection: FeedConnection) -> None:
        """Report that the handshake is complete."""

    def down(self, connection: FeedConnection, close_reason: CloseReason) -> None:
        """Report that the connection has closed, or has failed to open.

        This is called once, after `requeue` has returned any unanswered articles. It is normally the connection's last
        call. The exception is when `settle` itself closes the connection: replies that were already received are then
        still passed to `settle` afterward.
        """
