"""The interface between the NNTP listener and the masterfeed, and the verdicts on incoming articles."""

from collections.abc import Sequence
from enum import Enum
from typing import NamedTuple, Protocol


class CheckResult(Enum):
    """The answer to a sender that asks whether to send an article."""

    SEND = "send"
    HAVE = "have"
    """The article was seen before."""
    LATER = "later"
    """The article is arriving from another sender; ask again later."""
    PAUSED = "paused"
    """No articles are being accepted right now."""


class Verdict(Enum):
    """The decision on an incoming article."""

    ACCEPTED = "accepted"
    """Stored for the peers that want it."""
    DUPLICATE = "duplicate"
    """Seen before."""
    NO_PEER = "no peer"
    """Valid, but no peer wants it."""
    REJECTED = "rejected"
    """Invalid."""


class IntakeResult(NamedTuple):
    """The verdict on one article, with details."""

    verdict: Verdict
    reason: str = ""
    """Reason for a rejection, in one line of printable ASCII. With `NO_PEER`, it is set if there is no peer at all."""
    message_id: bytes = b""
    """The message ID of a rejected article, or empty if it is unknown.

    For other verdicts, only `Masterfeed.evaluate` fills it in.
    """


class Intake(Protocol):
    """The interface through which the NNTP listener checks message IDs and submits incoming articles."""

    def wanted(self, message_ids: Sequence[bytes]) -> list[CheckResult]:
        """Return, for each message ID, whether the sender should send the article."""
        ...

    def reject(self, message_id: bytes, reason: str) -> None:
        """Count and log an article that the caller rejected without passing it on."""
        ...

    async def take(self, articles: Sequence[bytes], message_ids: Sequence[bytes]) -> list[IntakeResult]:
        """Validate articles in wire form, store those that a peer wants, and return once every verdict is durable.

        An article is rejected if its Message-ID header differs from its item in `message_ids`.

        Raises `IntakeFullError` if there is no capacity; all the articles may then be offered again. The call must not
        be cancelled, or articles could be stored without reaching their peers.
        """
        ...
