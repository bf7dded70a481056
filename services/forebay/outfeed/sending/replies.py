"""Splits NNTP replies into lines (RFC 3977, section 3.1) and maps their codes to outcomes."""

from enum import Enum, auto

from forebay.outfeed.sending.close_reason import CloseCause, CloseReason
from forebay.outfeed.sending.feed import Outcome

MAX_LINE = 1024
"""Maximum reply length without line ending and message ID. Some servers exceed the 512 bytes of RFC 3977."""

TOO_LONG = CloseReason(CloseCause.PROTOCOL_ERROR, "the peer sent a reply line that is too long")

ACCEPTED = frozenset((b"235", b"239"))

FATAL_CODES = frozenset((b"400", b"480", b"483", b"502", b"503"))
"""Codes that make the connection unusable, regardless of the command."""

MESSAGE_ID_CODES = frozenset((b"238", b"239", b"431", b"436", b"438", b"439"))
"""Codes whose first argument is the message ID (RFC 4644, sections 2.4 and 2.5)."""


class Command(Enum):
    """The command that a reply answers."""

    CHECK = auto()
    TAKETHIS = auto()
    IHAVE = auto()
    ARTICLE = auto()
    """The article text itself, which is sent after the peer has answered IHAVE with 335 (send it)."""


WANTED = {Command.CHECK: b"238", Command.IHAVE: b"335"}
"""The reply code with which a peer requests the article, by command."""

OUTCOMES = {
    # A 403 (RFC 3977, section 3.2.1) is a temporary server fault, so the article is deferred in either phase.
    # A 431 to TAKETHIS is a server bug: it does not say whether the article was stored.
    Command.CHECK: {
        b"403": Outcome.DEFERRED,
        b"431": Outcome.DEFERRED,
        b"436": Outcome.DEFERRED,
        b"438": Outcome.REFUSED,
    },
    Command.TAKETHIS: {
        b"239": Outcome.ACCEPTED,
        b"403": Outcome.DEFERRED,
        b"431": Outcome.REJECTED,
        b"436": Outcome.DEFERRED,
        b"439": Outcome.REJECTED,
    },
    Command.IHAVE: {
        b"403": Outcome.DEFERRED,
        b"435": Outcome.REFUSED,
        b"436": Outcome.DEFERRED,
    },
    Command.ARTICLE: {
        b"235": Outcome.ACCEPTED,
        b"403": Outcome.DEFERRED,
        b"436": Outcome.DEFERRED,
        b"437": Outcome.REJECTED,
    },
}
"""The `Outcome` that each NNTP reply code means, by the command that it answers.

A code that is not listed here, in `WANTED` or in `FATAL_CODES` means `Outcome.FAILED`.
"""


class ReplyBuffer:
    """Buffers an incomplete line until the rest arrives."""

    def __init__(self) -> None:
        self._tail = b""

    def add(self, data: bytes) -> bytes:
        """Append `data` and return all complete lines as one chunk, which may be empty."""
        data = self._tail + data
        end = data.rfind(b"\n") + 1
        self._tail = data[end:]
        return data[:end]

    @property
    def overlong(self) -> bool:
        """Whether the buffered part of an unfinished reply line is too long for a valid reply.

        The limit leaves room for the longest possible message ID.
        """
        return len(self._tail) > 2 * MAX_LINE


def split(piece: bytes) -> list[bytes]:
    """Split a chunk from `ReplyBuffer.add` into lines without endings. A bare LF also ends a line."""
    return piece.replace(b"\r\n", b"\n").split(b"\n")[:-1]


def is_reply(line: bytes) -> bool:
    """Return whether the line starts with a three-digit code."""
    return len(line) >= 3 and line[:3].isdigit() and line[3:4] in (b" ", b"")


def names_other_article(line: bytes, message_id: bytes) -> bool:
    """Return whether the reply is for an article other than `message_id`."""
    if line[:3] not in MESSAGE_ID_CODES:
        return False
    name = line[4:].split(None, 1)[:1]
    return bool(name) and name[0].startswith(b"<") and name[0] != message_id


def without_id(line: bytes, message_id: bytes) -> bytes:
    """Return an NNTP reply without the message ID that follows its code.

    Replies about different articles then compare equal if their code and text are the same.
    """
    words = line.split(None, 2)
    if len(words) > 1 and words[1] == message_id:
        del words[1]
    return b" ".join(words)


def printable(line: bytes) -> str:
    """Decode a reply for logs and status, replacing unprintable characters."""
    text = line[:MAX_LINE].decode("utf-8", "replace")
    if text.isprintable():
        return text
    return "".join(letter if letter.isprintable() else "\N{REPLACEMENT CHARACTER}" for letter in text)


def fatal_reply(line: bytes, prefix: str = "") -> CloseReason:
    """Build the `CloseReason` for a reply that makes the connection unusable. Its message quotes the reply.

    Such a reply has one of the `FATAL_CODES`, or is a greeting that refuses service.
    """
    text = f"{prefix}{printable(line)[:200]}"
    if line[:3] == b"480":
        return CloseReason(CloseCause.AUTH_FAILED, f"the peer requires a login, see spec.auth: {text}")
    return CloseReason(CloseCause.REFUSED, text)
