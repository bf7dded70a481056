"""The wire form of articles (RFC 3977 section 3.1.1): dot-stuffed lines, and a lone dot that ends them."""

import re
from collections.abc import Callable
from typing import NamedTuple

import re2

from forebay.outfeed.errors import ArticleError

TERMINATOR = b"\r\n.\r\n"
LARGE_BYTES = 16 << 10
"""Size in bytes from which article text is searched with the RE2 library instead of Python's `re`.

RE2 is five times faster, but each call costs more and releases the GIL.
"""
STUFFED_BLOCK_BYTES = 1024
"""Approximate size in bytes of the block in which `to_wire` doubles all leading dots in one step.

NNTP requires a dot at the start of a line to be doubled. Handling a whole block once one such line is found avoids a
separate search for each line in an article that has many of them.
"""

_DOT = ord(".")
_Search = Callable[[bytes, int], "re.Match[bytes] | None"]


class _Pattern(NamedTuple):
    """One byte pattern, compiled into two search functions: one for small texts and one for large texts."""

    small: _Search
    large: _Search

    @classmethod
    def compile(cls, pattern: bytes) -> _Pattern:
        options = re2.Options()
        options.encoding = re2.Options.Encoding.LATIN1
        return cls(re.compile(pattern).search, re2.compile(pattern, options).search)


# Each pattern starts with a literal, which makes it as fast as a plain search: only line boundaries are examined.
_LONE_DOT = _Pattern.compile(rb"\n\.\r?\n")
_DOT_AFTER_LF = _Pattern.compile(rb"\n\.")
_TERMINATOR = _Pattern.compile(re.escape(TERMINATOR))
_LONE_DOT_AFTER_BARE_LF = re.compile(rb"\n\.(?<!\r\n\.)\r?\n")
_BARE_LF = "article has a lone dot next to a bare LF: lines must end in CRLF"


def find_terminator(data: bytes, start: int) -> int:
    """Return the position of the first end-of-article marker (CRLF, dot, CRLF) at or after `start`, or -1."""
    search = _TERMINATOR.small if len(data) - start < LARGE_BYTES else _TERMINATOR.large
    found = search(data, start)
    return found.start() if found else -1


def checked_wire(content: bytes) -> bytes:
    """Check that `content` is one article in NNTP wire form, and return it unchanged.

    Raises `ArticleError` unless it ends with a line that has only a dot, and has no such line earlier.
    """
    search = _LONE_DOT.small if len(content) < LARGE_BYTES else _LONE_DOT.large
    found = search(content, 0)
    if found and content[found.start() - 1 :] == TERMINATOR and content[0] != _DOT:
        return content
    # With an early terminator, a peer would interpret the rest of the article as commands.
    if found and not content.startswith(TERMINATOR, max(found.start() - 1, 0)):
        raise ArticleError(_BARE_LF)
    if not found or found.end() < len(content) or content.startswith((b".\r\n", b".\n")):
        raise ArticleError("article is empty or does not end with its first terminating dot")
    return content


def to_wire(content: bytes) -> bytes:
    """Convert an article from plain text with CRLF line endings to the form in which NNTP sends it.

    Dots at the start of a line are doubled, and a final line with a dot is added. Raises `ArticleError`.
    """
    if content[-2:] != b"\r\n":
        raise ArticleError("last line does not end in CRLF" if content else "article is empty")
    search = _DOT_AFTER_LF.small if len(content) < LARGE_BYTES else _DOT_AFTER_LF.large
    found = search(content, 0)
    if found is None and content[0] != _DOT:
        return content + b".\r\n"
    view = memoryview(content)
    parts: list[bytes | memoryview] = [b"."] if content[0] == _DOT else []
    done = 0
    while found:
        # A block begins and ends before a line ending, so none is cut off from the dot that follows it.
        start = max(found.start() - 1, 0)
        stop = content.find(b"\r\n", min(start + STUFFED_BLOCK_BYTES, len(content) - 2))
        if _LONE_DOT_AFTER_BARE_LF.search(content, start, stop + 2):
            raise ArticleError(_BARE_LF)
        parts += view[done:start], content[start:stop].replace(b"\r\n.", b"\r\n..")
        done = stop
        found = search(content, done)
    return b"".join([*parts, view[done:], b".\r\n"])
