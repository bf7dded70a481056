"""Parses and validates articles (RFC 5536), and converts them to the wire form in which they are stored and sent.

Articles are never modified, except for dot-stuffing. Where common practice is more lenient than the RFCs, this parser
follows practice:

- Only CRLF ends a line. A bare LF or a NUL is rejected, because servers could disagree on where the headers end.
- A bare CR is allowed, as is a continuation line that contains only whitespace.
- Line length is unlimited; only the header block and the whole article have size limits.
- A header needs a printable ASCII name, a colon and a space.
- Mandatory headers, and those that the outfeed uses, must be non-empty and appear once. Others are unrestricted.
- Non-ASCII text is allowed in any header value, in any character set.
"""

import re
from collections import Counter
from dataclasses import dataclass
from functools import lru_cache
from operator import itemgetter
from typing import NamedTuple, NoReturn

from forebay.outfeed.errors import ArticleError
from forebay.outfeed.incoming.dates import parse_date
from forebay.outfeed.token import message_key

TERMINATOR = b"\r\n.\r\n"
MAX_MESSAGE_ID_BYTES = 250
"""RFC 3977 section 3.6."""

_HAS_BARE_LF = "article has a bare LF: lines must end in CRLF"
_MAX_QUOTED_BYTES = 60
_MAX_CACHED_BYTES = 1000

# Each pattern starts with a literal, which makes it as fast as a plain search: only line boundaries are examined.
_BARE_LF = re.compile(rb"\n(?<!\r\n)")
_BARE_LF_OR_DOT = re.compile(rb"\n(?:\.|(?<!\r\n))")
_BARE_LF_OR_END = re.compile(rb"\n(?:\.\r\n|(?<!\r\n))")
_NAME = rb"[!-9;-~]+"
_BODY = rb"[^\r]*(?:\r(?:\n[ \t]|(?!\n))[^\r]*)*"
_INVALID_LINE = re.compile(rb"\r\n(?!" + _NAME + rb": |[ \t])")
_KNOWN = re.compile(
    rb"(?i)\r\n(date|from|message-id|newsgroups|path|subject|distribution|injection-date): (" + _BODY + rb")"
)
_MANDATORY = itemgetter(b"date", b"from", b"message-id", b"newsgroups", b"path", b"subject")
_MESSAGE_ID = re.compile(rb"<[!-;=?A-~]+@[!-;=?A-~]+>")


@dataclass(frozen=True, slots=True)
class ArticleLimits:
    """Limits above which an article is rejected."""

    max_article_bytes: int = 1_000_000
    """Maximum size in wire form."""
    max_header_bytes: int = 65_536
    """Maximum size of the header block."""
    groups: int = 100
    """Maximum number of newsgroups."""


class Article(NamedTuple):
    """A validated article."""

    message_id: bytes
    """Includes the angle brackets."""
    key: bytes
    """16-byte hash of the message ID."""
    groups: tuple[bytes, ...]
    """Distinct groups from the Newsgroups header; at least one."""
    distributions: tuple[bytes, ...]
    """Values of the Distribution header, if any."""
    path: bytes
    """Value of the Path header."""
    date_ms: int | None
    """Injection-Date, or else Date, in milliseconds since the epoch; None if it cannot be parsed."""
    wire: bytes
    """The article as stored and sent: dot-stuffed, and ending in CRLF, dot, CRLF."""

    @property
    def size(self) -> int:
        """Size in bytes in wire form."""
        return len(self.wire)


def parse(content: bytes, *, limits: ArticleLimits, wire: bool) -> Article:
    """Validate an article and extract the fields needed for routing. Raises `ArticleError`.

    If `wire` is true, `content` is in wire form (RFC 3977 section 3.1.1, with the final dot). Otherwise it is plain
    text with CRLF line endings and no dot-stuffing.
    """
    stored = _checked_wire(content) if wire else _dot_stuff(content)
    block = _header_block(stored, limits)
    if invalid := _INVALID_LINE.search(block):
        _refuse_line(block[invalid.end() :].partition(b"\r\n")[0])
    found = _KNOWN.findall(block)
    known = {name.lower(): body.strip() for name, body in found}
    if len(known) != len(found) or not all(known.values()):
        _refuse_headers(found)
    try:
        date, _, message_id, newsgroups, path, _ = _MANDATORY(known)
    except KeyError as missing:
        raise ArticleError(f"header {_title(missing.args[0])} is missing") from None
    if problem := message_id_problem(message_id):
        raise ArticleError(problem)
    return Article(
        message_id,
        message_key(message_id),
        _groups(newsgroups, limits.groups),
        _names(known.get(b"distribution", b"")),
        path,
        parse_date(known.get(b"injection-date", date)),
        stored,
    )


def message_id_problem(message_id: bytes) -> str:
    """Return why a message ID is invalid (RFC 5536, 3.1.3), or "". Allows printable ASCII around the @."""
    if len(message_id) > MAX_MESSAGE_ID_BYTES:
        return f"Message-ID of {len(message_id)} bytes is over the limit of {MAX_MESSAGE_ID_BYTES}"
    if _MESSAGE_ID.fullmatch(message_id) is None:
        return "Message-ID has a syntax error"
    return ""


def _checked_wire(content: bytes) -> bytes:
    found = _BARE_LF_OR_END.search(content)
    if found and found.group() == b"\n":
        raise ArticleError(_HAS_BARE_LF)
    # With an early terminator, a peer would interpret the rest of the article as commands.
    if not found or found.end() < len(content) or not content.endswith(TERMINATOR) or content.startswith(b".\r\n"):
        raise ArticleError("article is empty or does not end with its first terminating dot")
    return content


def _dot_stuff(content: bytes) -> bytes:
    if not content:
        raise ArticleError("article is empty")
    if not content.endswith(b"\r\n"):
        raise ArticleError("last line does not end in CRLF")
    if _BARE_LF_OR_DOT.search(content) is None and not content.startswith(b"."):
        return content + b".\r\n"
    if _BARE_LF.search(content):
        raise ArticleError(_HAS_BARE_LF)
    return (b"\r\n" + content).replace(b"\r\n.", b"\r\n..")[2:] + b".\r\n"


def _header_block(stored: bytes, limits: ArticleLimits) -> bytes:
    """Return the header lines without dot-stuffing, each preceded by CRLF."""
    if len(stored) > limits.max_article_bytes:
        raise ArticleError(f"article of {len(stored)} bytes is over the limit of {limits.max_article_bytes}")
    if b"\0" in stored:
        raise ArticleError("article contains a NUL byte")
    end = stored.find(b"\r\n\r\n")
    if stored.startswith(b"\r\n"):
        raise ArticleError("article is empty" if stored == TERMINATOR else "article has no headers")
    if end < 0:
        raise ArticleError("article has no blank line after its headers, so no body")
    if end > limits.max_header_bytes:
        raise ArticleError(f"headers of {end} bytes are over the limit of {limits.max_header_bytes}")
    block = b"\r\n" + stored[:end]
    if b"\r\n." in block:
        block = block.replace(b"\r\n.", b"\r\n")
    if block[2] in b" \t":
        raise ArticleError("first header line is a continuation line")
    return block


def _refuse_line(line: bytes) -> NoReturn:
    name, colon, _ = line.partition(b":")
    if not colon:
        raise ArticleError(f"header line without a colon: {_quoted(line)}")
    if name.endswith((b" ", b"\t")):
        raise ArticleError(f"header {_quoted(name.rstrip())} has white space before its colon")
    if re.fullmatch(_NAME, name) is None:
        raise ArticleError(f"header name is not printable ASCII: {_quoted(name)}")
    raise ArticleError(f"header {_quoted(name)} has no space after its colon")


def _refuse_headers(found: list[tuple[bytes, bytes]]) -> NoReturn:
    ((name, times),) = Counter(name.lower() for name, _ in found).most_common(1)
    if times > 1:
        raise ArticleError(f"header {_title(name)} appears more than once")
    empty = [name for name, body in found if not body.strip()]
    raise ArticleError(f"header {_title(empty[0])} is empty")


def _groups(value: bytes, limit: int) -> tuple[bytes, ...]:
    groups = _names(value)
    if not groups:
        raise ArticleError("header Newsgroups lists no group")
    if len(groups) > limit:
        raise ArticleError(f"header Newsgroups names {len(groups)} groups, over the limit of {limit}")
    return groups


def _names(value: bytes) -> tuple[bytes, ...]:
    """Split a comma-separated list. Equal values return the same object, which speeds up later lookups."""
    return _cached_names(value) if len(value) <= _MAX_CACHED_BYTES else _split_names(value)


def _split_names(value: bytes) -> tuple[bytes, ...]:
    names = tuple(dict.fromkeys(name for part in value.split(b",") if (name := part.strip())))
    for name in names:
        if len(name.split()) > 1:
            raise ArticleError(f"Newsgroups or Distribution has white space within a name: {_quoted(name)}")
    return names


_cached_names = lru_cache(8192)(_split_names)


def _title(name: bytes) -> str:
    return name.decode("ascii").title().replace("-Id", "-ID")


def _quoted(text: bytes) -> str:
    """Return a short, printable ASCII excerpt that is safe for replies and logs."""
    shown = text[:_MAX_QUOTED_BYTES].decode("ascii", "replace")
    return "".join(character if " " <= character <= "~" else "?" for character in shown)
