"""Traits: what only some peers ask of an article, read from it when the first of them does."""

import re
from collections.abc import Mapping, Sequence
from functools import cached_property

from forebay.outfeed.incoming.article import Article

_BODY = rb"[^\r]*(?:\r(?:\n[ \t]|(?!\n))[^\r]*)*"
_NAMES = (
    *(b"approved", b"content-transfer-encoding", b"content-type", b"control", b"followup-to", b"injection-info"),
    *(b"mime-version", b"x-trace"),
)
_HEADER = re.compile(rb"(?i)\r\n(" + b"|".join(_NAMES) + rb"): (" + _BODY + rb")")
_FIRST = re.compile(rb"[^\s;]+")
ALL = "all"
MAX_SCANNED_BYTES = 64 * 1024
"""Octets of an article in which its kind shows, if at all."""
_YENC = re.compile(rb"\r\n=ybegin [^\r\n]*line=[^\r\n]*name=")
_UUENCODE = re.compile(rb"\r\nbegin [0-7]{3,4} [^\r\n]+\r\n(?:M[ -`]{60}\r\n|[ -L][ -`]+\r\n[` ]?\r\nend\r\n)")
# Written so that it begins with fixed octets, which are searched for at once.
_BASE64 = re.compile(rb"\r\n[A-Za-z0-9+/]{60,76}+(?:\r\n[A-Za-z0-9+/]{60,76}+){3}")
_BINHEX = re.compile(rb"\r\n\(This file must be converted with BinHex 4\.0\)\r\n\s*:")
_PGP = re.compile(rb"\r\n-----BEGIN PGP MESSAGE-----\r\n")
_POSTSCRIPT = re.compile(rb"\r\n%!PS-Adobe-")
_BY_HEADER = {b"approved": "approved", b"control": "control", b"mime-version": "mime"}
_BY_TYPE = {b"multipart/": "multipart", b"message/partial": "partial", b"text/html": "html"}
_ENCODINGS = {"yenc": _YENC, "uuencode": _UUENCODE, "base64": _BASE64, "binhex": _BINHEX}
_CONTENTS = {"pgp": _PGP, "postscript": _POSTSCRIPT}


class ArticleTraits:
    """The traits of one article."""

    def __init__(self, article: Article) -> None:
        self._article = article

    @cached_property
    def headers(self) -> dict[bytes, bytes]:
        """The headers that traits are told by, their names in small letters. Of one given twice, the last."""
        wire = self._article.wire
        end = wire.find(b"\r\n\r\n")
        block = b"\r\n" + wire[: max(end, 0)]
        return {name.lower(): body.strip() for name, body in _HEADER.findall(block)}

    @cached_property
    def kinds(self) -> frozenset[str]:
        """What it is: control message, text, binary and so on."""
        return detect_kinds(self.headers, self._article.wire)

    @cached_property
    def followups(self) -> int:
        """How many groups a followup would be posted to; none where it goes to the poster."""
        value = self.headers.get(b"followup-to", b"")
        groups = {group.strip() for group in value.split(b",")} - {b""}
        if not groups:
            return len(self._article.groups)
        return len(groups - {b"poster"})

    @property
    def spread(self) -> int:
        """The groups it is posted to, and the square of those that a followup would be."""
        return len(self._article.groups) + self.followups**2

    @cached_property
    def originator(self) -> bytes:
        """Who injected it: the first word of Injection-Info, else of X-Trace; empty where neither tells."""
        value = self.headers.get(b"injection-info") or self.headers.get(b"x-trace", b"")
        found = _FIRST.search(value)
        return found[0] if found else b""


def detect_kinds(headers: Mapping[bytes, bytes], content: bytes) -> frozenset[str]:
    """The kinds of an article. `headers` are by name in small letters."""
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
    """How files are written in the body. A text in base64 is no file."""
    found = {name for name, pattern in _ENCODINGS.items() if pattern.search(beginning)}
    is_text = headers.get(b"content-type", b"text/").lower().startswith(b"text/")
    if is_text and headers.get(b"content-transfer-encoding", b"").lower() == b"base64":
        found.discard("base64")
    return found


def wanted(listed: Sequence[str], kinds: frozenset[str]) -> bool:
    """Whether a list of kinds, `!` before what is not wanted, lets an article pass; the last that applies decides."""
    for item in reversed(listed):
        if item.removeprefix("!") in kinds:
            return not item.startswith("!")
    return all(item.startswith("!") for item in listed)
