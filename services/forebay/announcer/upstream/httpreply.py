"""A tracker's reply over HTTP/1.1 (RFC 9112), read from octets as they come."""

from __future__ import annotations

import zlib
from typing import NamedTuple

import httptools

from forebay.announcer.errors import HttpError

MAX_HEAD_BYTES = 1 << 16
"""Octets of a status line with its header fields."""
MAX_BODY_BYTES = 1 << 20
"""Octets of a body, as it comes and unpacked."""
MAX_REPLY_BYTES = 8 * MAX_BODY_BYTES
"""Octets of a whole reply: in small chunks, a body takes several times its length."""
_WANTED = frozenset({b"content-encoding", b"content-length", b"location", b"retry-after", b"transfer-encoding"})
_FINAL = 200
_GZIP_MAGIC = b"\x1f\x8b"
_ANY_HEADER = zlib.MAX_WBITS | 32


class HttpReply(NamedTuple):
    """What a server said."""

    status: int
    reason: str
    headers: dict[str, str]
    """By names in small letters; only those that matter."""
    body: bytes
    """As it came, not unpacked."""


class ReplyReader:
    """Reads replies one after another; `begin` comes before each."""

    def __init__(self) -> None:
        self._parser = httptools.HttpResponseParser(self)
        self.begin()

    def begin(self) -> None:
        """The next reply is expected."""
        self.received = 0
        """That have come of it."""
        self.keep_alive = False
        """The connection may be used for another request, once the reply is there."""
        self._finished: HttpReply | None = None
        self._start()

    def _start(self) -> None:
        self._has_head = False
        self._reason = b""
        self._headers: dict[bytes, bytes] = {}
        self._body = bytearray()

    def feed(self, data: bytes) -> HttpReply | None:
        """The reply, once it is whole.

        Raises `HttpError` when this is no HTTP, and `TooLongError`.
        """
        self.received += len(data)
        try:
            self._parser.feed_data(data)
        except (httptools.HttpParserError, httptools.HttpParserUpgrade) as error:
            raise HttpError(f"the answer is no HTTP: {error}") from error
        if not self._has_head and self.received > MAX_HEAD_BYTES:
            raise HttpError(f"the head of the answer has more than {MAX_HEAD_BYTES} octets")
        if len(self._body) > MAX_BODY_BYTES or self.received > MAX_REPLY_BYTES:
            raise TooLongError(f"the answer has more than {MAX_BODY_BYTES} octets")
        return self._finished

    def end(self) -> HttpReply:
        """The reply that ends with the connection. Raises `HttpError` when it was not to end here."""
        if not self._has_head or not self._headers.keys().isdisjoint((b"content-length", b"transfer-encoding")):
            raise HttpError(f"the connection was closed {'within the' if self.received else 'without an'} answer")
        return self._reply()

    def _reply(self) -> HttpReply:
        headers = {name.decode(): value.decode("latin-1") for name, value in self._headers.items()}
        return HttpReply(self._parser.get_status_code(), self._reason.decode("latin-1"), headers, bytes(self._body))

    # What the parser calls.

    def on_message_begin(self) -> None:
        """A reply begins; one that was not asked for makes the connection useless."""
        self.keep_alive = False
        self._start()

    def on_status(self, reason: bytes) -> None:
        """A part of the words behind the number."""
        self._reason += reason

    def on_header(self, name: bytes, value: bytes) -> None:
        """A header field, or one behind the body."""
        name = name.lower()
        if name in _WANTED and not self._has_head:
            self._headers[name] = value

    def on_headers_complete(self) -> None:
        """The head is there; that of an interim answer is only a promise."""
        self._has_head = self._parser.get_status_code() >= _FINAL

    def on_body(self, data: bytes) -> None:
        """A part of the body."""
        self._body += data

    def on_message_complete(self) -> None:
        """The end of a reply."""
        if self._has_head and self._finished is None:
            self._finished = self._reply()
            self.keep_alive = self._parser.should_keep_alive()


class TooLongError(ValueError):
    """What comes out is longer than allowed."""


def decompress(body: bytes, encoding: str, limit: int) -> bytes:
    """The body as it was before `encoding`, its Content-Encoding; gzip also where no encoding is named.

    Raises `TooLongError` when it has more than `limit` octets then, `ValueError` when it cannot be unpacked.
    """
    if body.startswith(_GZIP_MAGIC) or encoding.strip().lower() in ("gzip", "x-gzip", "deflate"):
        return _inflate(body, limit)
    return body


def _inflate(body: bytes, limit: int) -> bytes:
    inflater = zlib.decompressobj(_ANY_HEADER)
    try:
        plain = inflater.decompress(body, limit + 1)
    except zlib.error as error:
        raise ValueError(f"the answer cannot be unpacked: {error}") from error
    if len(plain) > limit:
        raise TooLongError(f"the answer has more than {limit} octets")
    if not inflater.eof:
        raise ValueError("the answer cannot be unpacked: its end is missing")
    return plain
