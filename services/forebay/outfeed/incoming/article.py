"""Parses and validates news articles (RFC 5536), and converts them to NNTP's wire form.

In wire form, a dot at the start of a line is doubled (dot-stuffing), and a line with a single dot ends the article.
Articles are stored and sent in that form, and are not changed in any other way by parsing.

The parser accepts the articles that the INN news server relays, which is more than the RFCs allow:

- Only CRLF ends a line. A CR or LF on its own is ordinary text.
- An article is rejected if it contains a NUL, or a lone dot next to an LF without a CR. A peer could mistake that dot
  for the end of the article, and run the remaining text as commands.
- Lines may have any length. Only the header block and the whole article have size limits.
- A header consists of a name without white space, then a colon, then a space or tab. Any character set is allowed.
- Each mandatory header must appear once and have a value. If another header is repeated, its first non-empty value is
  used.
"""

import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import lru_cache, partial
from operator import itemgetter
from typing import NamedTuple, NoReturn

from forebay.outfeed.article_ref import message_key
from forebay.outfeed.errors import ArticleError
from forebay.outfeed.incoming.dates import parse_date
from forebay.outfeed.incoming.wire_form import TERMINATOR, checked_wire, to_wire

MAX_MESSAGE_ID_BYTES = 250
"""Maximum length of a message ID in bytes (RFC 3977 section 3.6)."""

_MAX_QUOTED_BYTES = 60
_MAX_CACHED_BYTES = 1000

_FIELD_START = re.compile(rb"[^: \t\r]*+:[ \t]")
_INVALID_LINE = re.compile(rb"\r\n(?!" + _FIELD_START.pattern + rb"|[ \t])")
HEADER_VALUE = rb":[ \t]([^\r]*+(?>(?:\r(?:\n[ \t]|(?!\n))[^\r]*+)*))"
"""Pattern for what follows a header's name. Its group is the value, including continuation lines."""
_KNOWN = re.compile(
    rb"(?i)\r\n(date|from|message-id|newsgroups|path|subject|distribution|injection-date|control)" + HEADER_VALUE
)
_ID_HEADER = re.compile(rb"(?i)(?:\A|\n)message-id:\s*+([^\r\n]*+)")
_MANDATORY_NAMES = (b"date", b"from", b"message-id", b"newsgroups", b"path", b"subject")
_MANDATORY = itemgetter(*_MANDATORY_NAMES)
_MESSAGE_ID = re.compile(rb"<[!-;=?A-~]++@(?:[!-;=?A-~]++>|\[[!-=?-Z^-~]*+\]>)")
_FOLDED = rb"[^\r]++(?:\r\n[ \t][^\r]*+)*"
_CACHEABLE = rb"[^\r]{1,%d}+" % _MAX_CACHED_BYTES
_USUAL_VALUES = {
    b"Date": _CACHEABLE,
    b"From": _FOLDED,
    b"Message-I[Dd]": rb"(?=[^\r]{,%d}+\r)" % MAX_MESSAGE_ID_BYTES + _MESSAGE_ID.pattern,
    b"Newsgroups": _CACHEABLE,
    b"Path": _FOLDED,
    b"Subject": _FOLDED,
    b"Distribution": _CACHEABLE,
    b"Injection-Date": _CACHEABLE,
}
_USUAL_HEADERS = re.compile(
    rb"(?:(?:%b|(?!(?i:%b|Control):)[\w-]++: (?:%b)?)\r\n)+?\r\n"
    % (
        # The conditional fails if its group has already matched, which means that the header is repeated.
        b"|".join(
            b"%b: (?(%d)(?!))(%b)" % (name, n, value) for n, (name, value) in enumerate(_USUAL_VALUES.items(), 1)
        ),
        b"|".join(_USUAL_VALUES),
        _FOLDED,
    )
)
"""A regular expression that quickly validates article headers in their most common form.

It captures the values of the headers in `_USUAL_VALUES`. Headers that do not match go to the slower `_parse_unusual`.

Each line can match only one alternative of the expression, so even a failed match takes linear time.
"""
_CONTROL_GROUPS = {verb: b"control." + verb for verb in (b"cancel", b"checkgroups", b"newgroup", b"rmgroup")}
CONTROL_GROUPS = (b"control", *_CONTROL_GROUPS.values())
"""The pseudo-newsgroups, such as `control.cancel`, in which the INN news server stores control messages.

These are INN's defaults.
"""


@dataclass(frozen=True, slots=True)
class ArticleLimits:
    """Limits above which an article is rejected."""

    max_article_bytes: int = 1_000_000
    """Maximum size in wire form."""
    max_header_bytes: int = 65_536
    """Maximum size of the header block."""
    groups: int = 1000
    """Maximum number of newsgroups."""


class Article(NamedTuple):
    """A validated article."""

    message_id: bytes
    """The article's Message-ID, with its angle brackets."""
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
    control_group: bytes = b""
    """For a control message, the group in which INN files it: one of `CONTROL_GROUPS`. Otherwise empty."""

    @property
    def size(self) -> int:
        """Size in bytes in wire form."""
        return len(self.wire)


_article: Callable[[Iterable[object]], Article] = partial(tuple.__new__, Article)
"""A fast constructor for `Article`. A named tuple's own constructor is slower, because it is Python code."""


def parse(content: bytes, *, limits: ArticleLimits, wire: bool) -> Article:
    """Validate an article and extract the fields needed for routing. Raises `ArticleError`.

    If `wire` is true, `content` is in wire form (RFC 3977 section 3.1.1, with the final dot). Otherwise it is plain
    text with CRLF line endings and no dot-stuffing.
    """
    stored = checked_wire(content) if wire else to_wire(content)
    if len(stored) > limits.max_article_bytes:
        raise ArticleError(f"article of {len(stored)} bytes is over the limit of {limits.max_article_bytes}")
    if 0 in stored:
        raise ArticleError("article contains a NUL byte")
    usual = _USUAL_HEADERS.match(stored, 0, limits.max_header_bytes + len(b"\r\n\r\n"))
    if usual:
        date, sender, message_id, newsgroups, path, subject, distribution, injected = usual.groups(b"")
        groups = _cached_names(newsgroups)
        if date and sender and message_id and path and subject and 0 < len(groups) <= limits.groups:
            distributions = _cached_names(distribution) if distribution else ()
            key, date_ms = message_key(message_id), _cached_date(injected or date)
            return _article((message_id, key, groups, distributions, path.strip(), date_ms, stored, b""))
    return _parse_unusual(stored, limits)


def stated_message_id(content: bytes) -> bytes:
    """Return the Message-ID header of an article that may be invalid, or an empty value if there is none."""
    end = content.find(b"\r\n\r\n")
    found = _ID_HEADER.search(content, 0, end if end >= 0 else ArticleLimits().max_header_bytes)
    return found[1].rstrip() if found else b""


def printable_id(message_id: bytes) -> bytes:
    """Return a message ID that may be invalid in a form that is safe for replies and logs."""
    return re.sub(rb"[^!-~]", b"?", message_id[:MAX_MESSAGE_ID_BYTES])


def message_id_problem(message_id: bytes) -> str:
    """Return why a message ID is invalid (RFC 5536, 3.1.3), or "". Allows printable ASCII around the @."""
    if len(message_id) > MAX_MESSAGE_ID_BYTES:
        return f"Message-ID of {len(message_id)} bytes is over the limit of {MAX_MESSAGE_ID_BYTES}"
    if _MESSAGE_ID.fullmatch(message_id) is None:
        return "Message-ID has a syntax error"
    return ""


def _parse_unusual(stored: bytes, limits: ArticleLimits) -> Article:
    """Parse an article that the fast path for common headers could not accept.

    Raises an `ArticleError` that says what is wrong if the article is invalid.
    """
    block = _header_block(stored, limits)
    if invalid := _INVALID_LINE.search(block):
        _refuse_line(block[invalid.end() :].partition(b"\r\n")[0])
    found = _KNOWN.findall(block)
    known = {name.lower(): body for name, body in found if body}
    if len(known) != len(found):
        known = _first_of_each(found)
    try:
        date, _, message_id, newsgroups, path, _ = _MANDATORY(known)
    except KeyError as missing:
        (absent,) = missing.args
        state = "empty" if any(name.lower() == absent for name, _ in found) else "missing"
        raise ArticleError(f"header {_title(absent)} is {state}") from None
    message_id, control = message_id.strip(), known.get(b"control")
    if problem := message_id_problem(message_id):
        raise ArticleError(problem)
    return Article(
        message_id,
        message_key(message_id),
        _groups(newsgroups, limits.groups),
        _names(known.get(b"distribution", b"")),
        path.strip(),
        parse_date(known.get(b"injection-date", date)),
        stored,
        _control_group(control) if control else b"",
    )


def _header_block(stored: bytes, limits: ArticleLimits) -> bytes:
    """Return the header lines without dot-stuffing, each preceded by CRLF."""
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
    if block[2] in b" \t" and not _FIELD_START.match(block, 3):
        raise ArticleError("first header line is a continuation line")
    return block


def _refuse_line(line: bytes) -> NoReturn:
    name, colon, _ = line.partition(b":")
    if not colon:
        raise ArticleError(f"header line without a colon: {_quoted(line)}")
    if name.endswith((b" ", b"\t")):
        raise ArticleError(f"header {_quoted(name.rstrip())} has white space before its colon")
    if re.search(rb"[ \t\r]", name):
        raise ArticleError(f"header name contains white space: {_quoted(name)}")
    raise ArticleError(f"header {_quoted(name)} has no space after its colon")


def _first_of_each(found: list[tuple[bytes, bytes]]) -> dict[bytes, bytes]:
    """Return the first non-empty value of each header. Raises `ArticleError` if a mandatory one is repeated."""
    known: dict[bytes, bytes] = {}
    for name, body in found:
        key = name.lower()
        if key in known and key in _MANDATORY_NAMES:
            raise ArticleError(f"header {_title(key)} appears more than once")
        if body:
            known.setdefault(key, body)
    return known


def _control_group(control: bytes) -> bytes:
    verb = b"".join(control.split(None, 1)[:1])
    return _CONTROL_GROUPS.get(verb.lower(), b"control")


def _groups(value: bytes, limit: int) -> tuple[bytes, ...]:
    groups = _names(value)
    if not groups:
        raise ArticleError("header Newsgroups lists no group")
    if len(groups) > limit:
        raise ArticleError(f"header Newsgroups names {len(groups)} groups, over the limit of {limit}")
    return groups


def _names(value: bytes) -> tuple[bytes, ...]:
    """Split a list at commas and white space. Results for short values are cached, which speeds up later lookups."""
    return _cached_names(value) if len(value) <= _MAX_CACHED_BYTES else _split_names(value)


def _split_names(value: bytes) -> tuple[bytes, ...]:
    return tuple(dict.fromkeys(value.replace(b",", b" ").split()))


_cached_names = lru_cache(8192)(_split_names)
_cached_date = lru_cache(4096)(parse_date)
"""`parse_date` with a cache, because many articles of a busy feed were posted in the same second."""


def _title(name: bytes) -> str:
    return name.decode("ascii").title().replace("-Id", "-ID")


def _quoted(text: bytes) -> str:
    """Return a short, printable ASCII excerpt that is safe for replies and logs."""
    shown = text[:_MAX_QUOTED_BYTES].decode("ascii", "replace")
    return "".join(character if " " <= character <= "~" else "?" for character in shown)
