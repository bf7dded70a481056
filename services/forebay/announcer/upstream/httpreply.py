"""Parses HTTP/1.1 replies incrementally with httptools, and decompresses their bodies within size limits."""

from __future__ import annotations

import zlib
from typing import NamedTuple

import httptools

from forebay.announcer.errors import HttpError

MAX_HEAD_BYTES = 1 << 16
"""Limit on the status line and headers."""
MAX_BODY_BYTES = 1 << 20
"""Limit on the body, both before and after decompression."""
MAX_REPLY_BYTES = 8 * MAX_BODY_BYTES
"""Limit on the whole reply. Small chunks can make it several times the size of the body."""
_WANTED = frozenset({b"content-encoding", b"content-length", b"location", b"retry-after", b"transfer-encoding"})
_FINAL = 200
_GZIP_MAGIC = b"\x1f\x8b"
_ANY_HEADER = zlib.MAX_WBITS | 32


class HttpReply(NamedTuple):
    """A parsed HTTP reply."""

    status: int
    reason: str
    headers: dict[str, str]
    """The relevant headers, by lowercase name."""
    body: bytes
    """Not yet decompressed."""


class ReplyReader:
    """Parses consecutive replies. Call `begin` before each."""

    def __init__(self) -> None:
        self._parser = httptools.HttpResponseParser(self)
        self.begin()

    def begin(self) -> None:
        """Reset the state for the next reply."""
        self.received = 0
        """Bytes of the current reply received so far."""
        self.keep_alive = False
        """Whether the connection can be reused. Set when the reply is complete."""
        self._finished: HttpReply | None = None
        self._start()

    def _start(self) -> None:
        self._has_head = False
        self._reason = b""
        self._headers: dict[bytes, bytes] = {}
        self._body = bytearray()

    def feed(self, data: bytes) -> HttpReply | None:
        """Consume data, and return the reply once it is complete. Raises `HttpError` or `TooLongError`."""
        self.received += len(data)
        try:
            self._parser.feed_data(data)
        except (httptools.HttpParserError, httptools.HttpParserUpgrade) as error:
            raise HttpError(f"invalid HTTP response: {error}") from error
        if not self._has_head and self.received > MAX_HEAD_BYTES:
            raise HttpError(f"the response headers exceed {MAX_HEAD_BYTES} bytes")
        if len(self._body) > MAX_BODY_BYTES or self.received > MAX_REPLY_BYTES:
            raise TooLongError(f"the response exceeds {MAX_BODY_BYTES} bytes")
        return self._finished

    def end(self) -> HttpReply:
        """Return a reply that is delimited by the end of the connection. Raises `HttpError` if it is truncated."""
        if not self._has_head or not self._headers.keys().isdisjoint((b"content-length", b"transfer-encoding")):
            raise HttpError(f"the connection was closed {'during the' if self.received else 'without a'} response")
        return self._reply()

    def _reply(self) -> HttpReply:
        headers = {name.decode(): value.decode("latin-1") for name, value in self._headers.items()}
        return HttpReply(self._parser.get_status_code(), self._reason.decode("latin-1"), headers, bytes(self._body))

    # httptools callbacks.

    def on_message_begin(self) -> None:
        """Start a reply. An unsolicited one makes the connection unusable."""
        self.keep_alive = False
        self._start()

    def on_status(self, reason: bytes) -> None:
        """Append part of the reason phrase."""
        self._reason += reason

    def on_header(self, name: bytes, value: bytes) -> None:
        """Store a relevant header. Trailers are ignored."""
        name = name.lower()
        if name in _WANTED and not self._has_head:
            self._headers[name] = value

    def on_headers_complete(self) -> None:
        """Mark the head as complete, unless this is an interim (1xx) reply."""
        self._has_head = self._parser.get_status_code() >= _FINAL

    def on_body(self, data: bytes) -> None:
        """Append part of the body."""
        self._body += data

    def on_message_complete(self) -> None:
        """Finish the reply."""
        if self._has_head and self._finished is None:
            self._finished = self._reply()
            self.keep_alive = self._parser.should_keep_alive()


class TooLongError(ValueError):
    """A reply or its decompressed body exceeds the size limit."""


def decompress(body: bytes, encoding: str, limit: int) -> bytes:
    """Decode a body according to its Content-Encoding. Gzip is also detected without the header.

    Raises `TooLongError` if the result exceeds `limit` bytes, or `ValueError` if the data is corrupt.
    """
    if body.startswith(_GZIP_MAGIC) or encoding.strip().lower() in ("gzip", "x-gzip", "deflate"):
        return _inflate(body, limit)
    return body


def _inflate(body: bytes, limit: int) -> bytes:
    inflater = zlib.decompressobj(_ANY_HEADER)
    try:
        plain = inflater.decompress(body, limit + 1)
    except zlib.error as error:
        raise ValueError(f"cannot decompress the response: {error}") from error
    if len(plain) > limit:
        raise TooLongError(f"the response exceeds {limit} bytes")
    if not inflater.eof:
        raise ValueError("cannot decompress the response: the data is truncated")
    return plain
