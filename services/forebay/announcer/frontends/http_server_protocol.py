"""A conversation: the requests of one connection over HTTP, and the answers to them. No I/O here."""

from __future__ import annotations

import re
from http import HTTPStatus
from typing import TYPE_CHECKING, NamedTuple

from forebay.announcer.errors import RequestError
from forebay.announcer.frontends.http_response import Page, keep_alive_response, response
from forebay.announcer.wire.tracker_response import failure_response

if TYPE_CHECKING:
    from forebay.announcer.frontends.http_handler import HttpHandler
    from forebay.announcer.frontends.proxies import TrustedProxies

_END = b"\r\n\r\n"
MAX_HEAD_BYTES = 8192
"""Octets of a head."""
_METHOD = b"GET "
_VERSION = b" HTTP/1."
_LINE = re.compile(rb"[A-Z]+ [^\r\n]+ HTTP/[0-9.]+")
_VERSIONS = (b" HTTP/1.1", b" HTTP/1.0")


class HttpServerProtocol:
    """Takes octets as they come; requests may be in pieces, or many in one."""

    __slots__ = ("_address", "_buffer", "_cached_lines", "_handler", "_headers", "_proxies", "_source", "should_close")

    def __init__(self, handler: HttpHandler, proxies: TrustedProxies, source: bytes) -> None:
        """`source`: the address that the connection comes from, of 4 or 16 octets."""
        self.should_close = False
        """The connection is to be closed once the answers are out."""
        self._handler = handler
        self._proxies = proxies if proxies.trusts(source) else None
        self._source = source
        self._address = source
        self._cached_lines = b" "
        self._headers = read_headers(b"")
        self._buffer = b""

    def receive(self, data: bytes, now: float) -> bytes:
        """Answer all requests that are whole now."""
        if self._buffer:
            data = self._buffer + data
        responses, at = [], 0
        while (end := data.find(_END, at)) >= 0 and not self.should_close:
            responses.append(self._respond(data[at:end], now))
            at = end + len(_END)
        self._buffer = data[at:]
        if len(self._buffer) > MAX_HEAD_BYTES and not self.should_close:
            responses.append(self._reject(HTTPStatus.REQUEST_HEADER_FIELDS_TOO_LARGE))
        return b"".join(responses)

    def _respond(self, head: bytes, now: float) -> bytes:
        target, lines = split_head(head)
        # The header lines of a client are the same from request to request, as a rule: they are read once.
        if lines != self._cached_lines or len(head) > MAX_HEAD_BYTES or b"\n" in target:
            try:
                status = self._read(head, lines)
            except RequestError as error:
                return self._reject(HTTPStatus.OK, failure_response(str(error)))
            if status is not None:
                return self._reject(status)
        page = self._page(target, now)
        if self._headers.keep_alive and not self._headers.explicit:
            return keep_alive_response(page)
        self.should_close = not self._headers.keep_alive
        return response(page, b"close" if self.should_close else b"keep-alive")

    def _read(self, head: bytes, lines: bytes) -> HTTPStatus | None:
        """Look at a head all through; what is wrong with it. Raises `RequestError`."""
        headers = read_headers(lines)
        status = head_error(head) or (HTTPStatus.BAD_REQUEST if headers.body else None)
        if status is not None:
            return status
        if self._proxies is not None:
            forwarded = headers.forwarded
            self._address = self._proxies.client(self._source, forwarded) if forwarded else self._source
        self._cached_lines, self._headers = lines, headers
        return None

    def _page(self, target: bytes, now: float) -> Page | bytes:
        path, _, query = target.partition(b"?")
        if path == b"/announce":
            return self._handler.announce(query, self._address, now)
        if path == b"/scrape":
            return self._handler.scrape(query)
        return self._handler.get_page(path, query)

    def _reject(self, status: HTTPStatus, body: bytes = b"") -> bytes:
        """The last answer: after what was no request nobody knows where the next one begins."""
        self.should_close = True
        return response(Page(body or status.phrase.encode() + b"\n", status=status), b"close")


class RequestHeaders(NamedTuple):
    """What version and header lines say."""

    keep_alive: bool
    """The connection stays after the answer."""
    explicit: bool
    """The client has said so, as one of HTTP/1.0 has to, and waits to be told."""
    body: bool
    """A body follows."""
    forwarded: bytes
    """X-Forwarded-For, its lines joined by commas; empty: none."""


def split_head(head: bytes) -> tuple[bytes, bytes]:
    """The target of a GET, and the version with the header lines behind it; the latter is empty when it is none."""
    at = head.find(_VERSION)
    return (head[len(_METHOD) : at], head[at:]) if at > 0 and head.startswith(_METHOD) else (b"", b"")


def head_error(head: bytes) -> HTTPStatus | None:
    """What is wrong with a head; None for nothing."""
    line = head.partition(b"\r\n")[0]
    if len(head) > MAX_HEAD_BYTES:
        return HTTPStatus.REQUEST_HEADER_FIELDS_TOO_LARGE
    if _LINE.fullmatch(line) is None or line.count(_VERSION) > 1:
        return HTTPStatus.BAD_REQUEST
    if not line.endswith(_VERSIONS):
        return HTTPStatus.HTTP_VERSION_NOT_SUPPORTED
    return None if line.startswith(_METHOD) else HTTPStatus.METHOD_NOT_ALLOWED


def read_headers(data: bytes) -> RequestHeaders:
    """Read what `split_head` has found behind the target. Whatever the lines are, they mean something."""
    version, *lines = data.split(b"\r\n")
    tokens: list[bytes] = []
    forwarded: list[bytes] = []
    body = False
    for line in lines:
        name, _, value = line.partition(b":")
        match name.strip().lower():
            case b"connection":
                tokens += [token.strip() for token in value.lower().split(b",")]
            case b"x-forwarded-for":
                forwarded.append(value.strip())
            case b"content-length":
                body = body or value.strip() != b"0"
            case b"transfer-encoding":
                body = True
    explicit = b"keep-alive" in tokens
    keep_alive = b"close" not in tokens and (explicit or version == _VERSIONS[0])
    return RequestHeaders(keep_alive, explicit, body, b",".join(forwarded))
