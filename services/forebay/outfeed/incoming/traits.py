"""Article properties that only some routing rules need (type, followups, originator), computed on demand."""

import re
from collections.abc import Mapping, Sequence
from functools import cached_property

from forebay.outfeed.incoming.article import HEADER_VALUE, Article

_NAMES = (
    *(b"approved", b"content-transfer-encoding", b"content-type", b"control", b"followup-to", b"injection-info"),
    *(b"mime-version", b"x-trace"),
)
_HEADER = re.compile(rb"(?i)\r\n(" + b"|".join(_NAMES) + rb")" + HEADER_VALUE)
_FIRST = re.compile(rb"[^\s;]{1,255}")
ALL = "all"
MAX_SCANNED_BYTES = 64 * 1024
"""Length of the article prefix that is scanned to detect its type."""
_YENC = re.compile(rb"\r\n=ybegin (?>[^\r\n]*?line=)[^\r\n]*name=")
_UUENCODE = re.compile(rb"\r\nbegin [0-7]{3,4} [^\r\n]+\r\n(?:M[ -`]{60}\r\n|[ -L][ -`]+\r\n[` ]?\r\nend\r\n)")
# Starts with a literal, so that the regex engine can use a fast search.
_BASE64 = re.compile(rb"\r\n[A-Za-z0-9+/]{60,76}+(?:\r\n[A-Za-z0-9+/]{60,76}+){3}")
_BINHEX = re.compile(rb"\r\n\(This file must be converted with BinHex 4\.0\)\r\n\s*:")
_PGP = re.compile(rb"\r\n-----BEGIN PGP MESSAGE-----\r\n")
_POSTSCRIPT = re.compile(rb"\r\n%!PS-Adobe-")
_BY_HEADER = {b"approved": "approved", b"control": "control", b"mime-version": "mime"}
_BY_TYPE = {b"multipart/": "multipart", b"message/partial": "partial", b"text/html": "html"}
_ENCODINGS = {"yenc": _YENC, "uuencode": _UUENCODE, "base64": _BASE64, "binhex": _BINHEX}
_CONTENTS = {"pgp": _PGP, "postscript": _POSTSCRIPT}


class ArticleTraits:
    """Lazily computed properties of one article."""

    def __init__(self, article: Article) -> None:
        self._article = article

    @cached_property
    def headers(self) -> dict[bytes, bytes]:
        """The relevant headers by lower-case name. If a header is repeated, the first non-empty one counts."""
        wire = self._article.wire
        end = wire.find(b"\r\n\r\n")
        block = b"\r\n" + wire[: max(end, 0)]
        return {name.lower(): body.strip() for name, body in reversed(_HEADER.findall(block)) if body}

    @cached_property
    def kinds(self) -> frozenset[str]:
        """The article's types, such as control, text or binary."""
        return detect_kinds(self.headers, self._article.wire)

    @cached_property
    def followups(self) -> int:
        """Number of groups that a followup would go to, not counting `poster`."""
        value = self.headers.get(b"followup-to", b"")
        groups = {group.strip() for group in value.split(b",")} - {b""}
        if not groups:
            return len(self._article.groups)
        return len(groups - {b"poster"})

    @property
    def spread(self) -> int:
        """A measure of cross-posting: the number of groups plus the square of the number of followup groups."""
        return len(self._article.groups) + self.followups**2

    @cached_property
    def originator(self) -> bytes:
        """The first word of Injection-Info, or else of X-Trace; empty if there is neither."""
        value = self.headers.get(b"injection-info") or self.headers.get(b"x-trace", b"")
        found = _FIRST.search(value)
        return found[0] if found else b""


def detect_kinds(headers: Mapping[bytes, bytes], content: bytes) -> frozenset[str]:
    """Return an article's types. `headers` is keyed by lower-case name."""
    beginning = content[:MAX_SCANNED_BYTES]
    encodings = _encodings(headers, beginning)
    contents = {name for name, pattern in _CONTENTS.items() if pattern.search(beginning)}
    sort = "binary" if encodings else "text"
    return frozenset({ALL, sort} | _by_headers(headers) | _by_type(headers, beginning) | encodings | contents)


def _by_headers(headers: Mapping[bytes, bytes]) -> set[str]:
    kinds = {kind for name, kind in _BY_HEADER.items() if headers.get(name)}
    if headers.get(b"control", b"").lower().split(None, 1)[:1] == [b"cancel"]:
        kinds.add("cancel")
    return kinds


def _by_type(headers: Mapping[bytes, bytes], beginning: bytes) -> set[str]:
    kind = headers.get(b"content-type", b"").lower()
    kinds = {name for start, name in _BY_TYPE.items() if kind.startswith(start)}
    if "multipart" in kinds and b"\r\ncontent-type: text/html" in beginning.lower():
        kinds.add("html")
    return kinds


def _encodings(headers: Mapping[bytes, bytes], beginning: bytes) -> set[str]:
    """Return the binary encodings found in the body. Base64-encoded text does not count."""
    found = {name for name, pattern in _ENCODINGS.items() if pattern.search(beginning)}
    is_text = headers.get(b"content-type", b"text/").lower().startswith(b"text/")
    if is_text and headers.get(b"content-transfer-encoding", b"").lower() == b"base64":
        found.discard("base64")
    return found


def wanted(listed: Sequence[str], kinds: frozenset[str]) -> bool:
    """Return whether the peer's list of article types accepts an article of the types `kinds`.

    A `!` prefix excludes a type, and the last matching item decides. If no item matches, the article is accepted only
    if all items are exclusions.
    """
    for item in reversed(listed):
        if item.removeprefix("!") in kinds:
            return not item.startswith("!")
    return all(item.startswith("!") for item in listed)
