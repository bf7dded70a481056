"""Parses HTTP replies incrementally, and decompresses their bodies within size limits.

Trackers are tested against BitTorrent clients, so this is as lenient as libtorrent, and more so than any HTTP library.
A connection whose reply was ambiguous is not used again.
"""

import re
import zlib
from typing import NamedTuple

from forebay.announcer.errors import HttpError
from forebay.announcer.wire.bencode import decode

MAX_HEAD_BYTES = 1 << 16
"""Limit on the status line and headers."""
MAX_BODY_BYTES = 1 << 20
"""Limit on the body, both before and after decompression."""
MAX_REPLY_BYTES = 8 * MAX_BODY_BYTES
"""Limit on the whole reply. Small chunks can make it several times the size of the body."""
_WANTED = frozenset({b"content-encoding", b"content-length", b"location", b"retry-after", b"transfer-encoding"})
_PROTOCOL = b"HTTP/"
_STATUS_LINE = re.compile(rb"HTTP/(\S*) +([0-9]{3})(?![0-9]) ?(.*)")
_LENGTH = re.compile(r"\+?([0-9]{1,18})")
_CHUNK_SIZE = re.compile(rb"\s*(?:0[xX])?([0-9A-Fa-f]{1,16})")
_SWITCHING, _FINAL = 101, 200
_WITHOUT_BODY = (204, 304)
_GZIP_MAGIC = b"\x1f\x8b"
_ANY_HEADER = zlib.MAX_WBITS | 32


class HttpReply(NamedTuple):
    """A parsed HTTP reply."""

    status: int
    reason: str
    headers: dict[str, str]
    """The relevant headers, by lowercase name."""
    body: bytes
    """The response body, not yet decompressed."""
    local_address: bytes = b""
    """The packed address of our end of the connection."""


class ReplyReader:
    """Parses consecutive replies. Call `begin` before each."""

    def __init__(self) -> None:
        self.begin()

    def begin(self) -> None:
        """Reset the state for the next reply."""
        self.received = 0
        """Bytes of the current reply received so far."""
        self.keep_alive = False
        """Whether the connection can be reused. Set when the reply is complete."""
        self._unread = bytearray()
        self._searched = 0
        """Number of bytes at the start of `_unread` that were already searched for a line feed, without a match."""
        self._on_line = self._status_line
        self._remaining = 0
        """Number of bytes of the body, or of its current chunk, that have not been received yet.

        For a body of unknown length, it starts at a value above the size limit.
        """
        self._status, self._reason = 0, ""
        self._headers: dict[str, str] = {}
        self._body = bytearray()
        self._has_head = self._is_delimited = self._is_chunked = self._is_complete = self._is_reusable = False

    def feed(self, data: bytes) -> HttpReply | None:
        """Consume data, and return the reply once it is complete. Raises `HttpError` or `TooLongError`."""
        self.received += len(data)
        self._unread += data
        while self._unread and not self._is_complete and (self._read_body() if self._remaining else self._read_line()):
            pass
        if not self._has_head and self.received > MAX_HEAD_BYTES:
            raise HttpError(f"the response headers exceed {MAX_HEAD_BYTES} bytes")
        if not (self._status or _PROTOCOL.startswith(self._unread.lstrip(b"\r\n")[: len(_PROTOCOL)])):
            raise HttpError("invalid HTTP response: it does not start with HTTP/")
        if len(self._body) > MAX_BODY_BYTES or self.received > MAX_REPLY_BYTES:
            raise TooLongError(f"the response exceeds {MAX_BODY_BYTES} bytes")
        self.keep_alive = self._is_complete and self._is_reusable and not self._unread
        return self._reply() if self._is_complete else None

    def end(self) -> HttpReply:
        """Return the reply that was received before the connection closed.

        Raises `HttpError` if it is truncated, unless its body is already a complete bencoded value.
        """
        if not self._has_head or (self._is_delimited and not self._is_complete and not self._has_whole_value()):
            raise HttpError(f"the connection was closed {'during the' if self.received else 'without a'} response")
        return self._reply()

    def _has_whole_value(self) -> bool:
        """Return whether the body is a complete bencoded value, although it is shorter than its declared length."""
        try:
            decode(decompress(bytes(self._body), self._headers.get("content-encoding", ""), MAX_BODY_BYTES))
        except ValueError:
            return False
        return True

    def _reply(self) -> HttpReply:
        return HttpReply(self._status, self._reason, self._headers, bytes(self._body))

    def _read_body(self) -> bool:
        part = self._unread[: self._remaining]
        del self._unread[: len(part)]
        self._body += part
        self._remaining -= len(part)
        self._is_complete = not (self._remaining or self._is_chunked)
        return True

    def _read_line(self) -> bool:
        if (end := self._unread.find(b"\n", self._searched)) < 0:
            self._searched = len(self._unread)
            return False
        line = bytes(self._unread[:end]).rstrip(b"\r")
        del self._unread[: end + 1]
        self._searched = 0
        self._on_line(line)
        return True

    def _status_line(self, line: bytes) -> None:
        if not line:
            return
        if (found := _STATUS_LINE.match(line)) is None or int(found[2]) == _SWITCHING:
            raise HttpError("invalid HTTP response: unexpected status line")
        self._status, self._reason = int(found[2]), found[3].decode("latin-1")
        self._headers, self._is_reusable, self._on_line = {}, found[1] == b"1.1", self._header_line

    def _header_line(self, line: bytes) -> None:
        name, colon, value = line.partition(b":")
        if line.startswith((b" ", b"\t")) and line.strip():
            return  # the continuation of a folded header
        if not colon:
            self._end_of_head()
        elif (name := name.strip().lower()) in _WANTED:
            key, text = name.decode(), value.strip().decode("latin-1")
            self._is_reusable &= self._headers.get(key, text) == text
            self._headers[key] = text
        elif name == b"connection" and b"close" in value.lower():
            self._is_reusable = False

    def _end_of_head(self) -> None:
        if self._status < _FINAL:
            self._on_line = self._status_line
            return
        self._has_head = self._is_delimited = True
        length = self._headers.get("content-length")
        if self._status in _WITHOUT_BODY:
            self._is_complete = True
        elif "chunked" in self._headers.get("transfer-encoding", "").lower():
            self._is_chunked, self._on_line = True, self._chunk_line
            self._is_reusable &= length is None
        elif length is not None and (found := _LENGTH.match(length)):
            self._remaining = int(found[1])
            self._is_complete = not self._remaining
            self._is_reusable &= length.isdigit()
        else:
            self._remaining, self._is_delimited = MAX_REPLY_BYTES + 1, False

    def _chunk_line(self, line: bytes) -> None:
        if not line:
            return  # the end of the previous chunk
        if (found := _CHUNK_SIZE.match(line)) is None:
            raise HttpError("invalid HTTP response: a chunk has no size")
        self._remaining = int(found[1], 16)
        if not self._remaining:
            self._on_line = self._trailer_line

    def _trailer_line(self, line: bytes) -> None:
        self._is_complete = b":" not in line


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
