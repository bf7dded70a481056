"""The interface through which a connection takes articles from its peerfeed and reports their outcomes."""

from collections.abc import Callable, Sequence
from enum import Enum
from typing import Protocol

from forebay.msgstore.disk import Buffer
from forebay.outfeed.sending.close_reason import CloseReason
from forebay.outfeed.token import Token

Bodies = Sequence[Buffer | None]
OnLoaded = Callable[[Bodies | Exception], None]


class Outcome(Enum):
    """The result of offering an article to a peer once."""

    ACCEPTED = "accepted"
    """239: the peer has the article."""
    REFUSED = "refused"
    """438: the peer does not want it."""
    REJECTED = "rejected"
    """439, or a 431 that a server wrongly gives to TAKETHIS."""
    DEFERRED = "deferred"
    """431 to CHECK, 436, or 403 (a temporary server fault): offer it again later."""
    FAILED = "failed"
    """5xx, or a code that is invalid for the command. The peer may be unable to process this article."""
    MISSING = "missing"
    """The body is no longer stored; nothing was sent."""


class FeedConnection(Protocol):
    """A connection, as seen by its feed."""

    def wake(self) -> None:
        """Signal that `Feed.take` has tokens."""


class Feed(Protocol):
    """A connection's source of articles. Every method is called from the event loop and must not block.

    Each token returned by `take` comes back exactly once, through `settle` or `requeue`.
    """

    def take(self, limit: int) -> list[Token]:
        """Return up to `limit` tokens to offer next, in order.

        If there are none, the feed calls `FeedConnection.wake` when more arrive.
        """

    def load(self, tokens: Sequence[Token], on_loaded: OnLoaded) -> Bodies | None:
        """Return the bodies in order, in wire form, with None for each missing body.

        Returns None if a disk read is needed. `on_loaded` is then called once, from the event loop, with all the bodies
        or the read error. Until then the connection requests no other bodies, but keeps sending CHECK.
        """

    def suspect(self, tokens: list[Token]) -> None:
        """Report articles that failed between valid replies, which points to the articles rather than the peer.

        Each has been settled as FAILED, or will be in the same event loop iteration.
        """

    def settle(self, outcome: Outcome, tokens: list[Token], reply: str) -> None:
        """Report an outcome. `reply` is the peer's reply without the message ID, such as `439 Duplicate`."""

    def requeue(self, tokens: list[Token]) -> None:
        """Return tokens that were unsent or unanswered when the connection closed, in the order they were taken."""

    def up(self, connection: FeedConnection) -> None:
        """Report that the handshake is complete."""

    def down(self, connection: FeedConnection, close_reason: CloseReason) -> None:
        """Report that the connection closed, whether or not it was ever up. Called once, after `requeue`.

        This is the last call, unless the feed closes the connection from within `settle`; the remaining outcomes of the
        same read then follow.
        """
