"""A minimal HTTP/1.1 request parser and router for one tracker connection. It does no I/O."""

import asyncio
import re
from functools import lru_cache
from http import HTTPStatus
from typing import NamedTuple

from forebay.announcer.errors import RequestError
from forebay.announcer.frontends.http_handler import HttpHandler
from forebay.announcer.frontends.http_response import CLOSE, KEEP_ALIVE, Page, response
from forebay.announcer.frontends.proxies import TrustedProxies
from forebay.announcer.wire.tracker_response import failure_response

_END = b"\r\n\r\n"
_LINE_FEED, _RETURN = b"\n\r"
"""The byte values of LF and CR. Searching for an integer is several times as fast as for a `bytes` object."""
MAX_HEAD_BYTES = 8192
"""Maximum size of the request line and headers."""
_METHOD = b"GET "
_VERSION = b" HTTP/1."
_LINE = re.compile(rb"[A-Z]+ [^\r\n]+ HTTP/[0-9.]+")
_VERSIONS = (b" HTTP/1.1", b" HTTP/1.0")


class HttpServerProtocol:
    """Turns received bytes into response bytes. Requests may be fragmented or pipelined."""

    __slots__ = (
        "_buffer",
        "_handler",
        "_headers",
        "_proxies",
        "_source",
        "deferred",
        "should_close",
    )

    def __init__(self, handler: HttpHandler, proxies: TrustedProxies, source: bytes) -> None:
        """Start a connection whose peer has the packed address `source`."""
        self.should_close = False
        """Whether to close the connection after sending the responses."""
        self.deferred: asyncio.Future[bytes] | None = None
        """A future for the body of a delayed response, or None. Call `resume` when it is done.

        A response is delayed while it waits for peers from upstream trackers, or while announce handling is paused.
        """
        self._handler = handler
        self._source = source
        self._proxies = proxies
        self._headers = _NO_HEADERS
        self._buffer = b""

    def trust(self, proxies: TrustedProxies) -> None:
        """Set the proxies whose X-Forwarded-For headers are trusted, starting with the next request."""
        self._proxies = proxies

    def receive(self, data: bytes, now: float) -> bytes:
        """Consume data, and return the responses to all requests that it completes."""
        if self._buffer:
            data = self._buffer + data
        responses, at = [], 0
        while not self.should_close and self.deferred is None and (end := data.find(_END, at)) >= 0:
            responses.append(self._respond(data[at:end], now))
            at = end + len(_END)
        self._buffer = data[at:]
        if self._buffer and not self.should_close and self.deferred is None:
            responses.append(self._respond_unterminated(now))
        return b"".join(responses)

    def _respond_unterminated(self, now: float) -> bytes:
        """Handle buffered request data that lacks the CRLF blank line which ends the headers.

        Reject it if it is too long, answer it if its lines end in LF alone, and otherwise wait for more data.
        """
        head, end, _ = self._buffer.partition(b"\n\n")
        if len(self._buffer) > MAX_HEAD_BYTES:
            return self._reject(HTTPStatus.REQUEST_HEADER_FIELDS_TOO_LARGE)
        if not end or b"\r" in head:
            return b""
        # A proxy might disagree about where the next request begins, so this one is the last.
        self._buffer = b""
        return self._respond(head.replace(b"\n", b"\r\n") + b"\r\nConnection: close", now)

    def resume(self, body: bytes, now: float) -> bytes:
        """Return the bytes of a delayed response that is now ready, given its `body`.

        They are followed by the responses to any requests that were pipelined behind it.
        """
        self.deferred = None
        return self._response(body) + self.receive(b"", now)

    def _respond(self, head: bytes, now: float) -> bytes:
        line, _, rest = head.partition(_VERSION)
        method, _, target = line.partition(b" ")
        self._headers = headers = read_headers(rest) if len(head) <= MAX_HEAD_BYTES else _NO_HEADERS
        if not headers.is_valid or method != b"GET" or not target or _LINE_FEED in target or _RETURN in target:
            return self._reject(head_error(head))
        address = self._source
        if headers.forwarded and self._proxies.trusts(address):
            try:
                address = self._proxies.client(address, headers.forwarded)
            except RequestError as error:
                return self._reject(HTTPStatus.OK, failure_response(str(error)))
        path, _, query = target.partition(b"?")
        is_announce = path == b"/announce" or _is_announce(path, query)
        page = self._handler.announce(query, address, now) if is_announce else self._other_page(path, query)
        if isinstance(page, (bytes, Page)):
            return self._response(page)
        self.deferred = page
        return b""

    def _response(self, page: Page | bytes) -> bytes:
        headers = self._headers
        if headers.keep_alive:
            return response(page, KEEP_ALIVE if headers.explicit else b"")
        self.should_close = True
        return response(page, CLOSE)

    def _other_page(self, path: bytes, query: bytes) -> Page | bytes:
        if path.lstrip(b"/").startswith(b"scrape"):
            return self._handler.scrape(query)
        return self._handler.get_page(path, query)

    def _reject(self, status: HTTPStatus, body: bytes = b"") -> bytes:
        """Return an error response, and mark the connection for closing.

        After an invalid request, the start of the next one cannot be found.
        """
        self.should_close = True
        return response(Page(body or status.phrase.encode() + b"\n", status=status), CLOSE)


def _is_announce(path: bytes, query: bytes) -> bool:
    """Return whether a request is an announce, by the lenient rules of the opentracker software.

    The path must start with `announce`, as `/announce.php` does. If the query has an `info_hash`, any path that starts
    with `a` is enough.
    """
    name = path.lstrip(b"/")
    return name.startswith(b"announce") or (name.startswith(b"a") and b"info_hash=" in query)


class RequestHeaders(NamedTuple):
    """The facts that the tracker needs from an HTTP request's version and headers, such as keep-alive."""

    keep_alive: bool
    """Whether the connection stays open after the response."""
    explicit: bool
    """Whether the client sent `Connection: keep-alive`, as HTTP/1.0 requires, and expects it in the response."""
    is_valid: bool
    """Whether the request uses HTTP/1.0 or HTTP/1.1 and has no body, as the tracker requires."""
    forwarded: bytes
    """All X-Forwarded-For values, joined by commas."""


_NO_HEADERS = RequestHeaders(keep_alive=False, explicit=False, is_valid=False, forwarded=b"")


def head_error(head: bytes) -> HTTPStatus:
    """Return the error status for an invalid request head."""
    line = head.partition(b"\r\n")[0]
    if len(head) > MAX_HEAD_BYTES:
        return HTTPStatus.REQUEST_HEADER_FIELDS_TOO_LARGE
    if _LINE.fullmatch(line) is None or line.count(_VERSION) > 1:
        return HTTPStatus.BAD_REQUEST
    if not line.endswith(_VERSIONS):
        return HTTPStatus.HTTP_VERSION_NOT_SUPPORTED
    return HTTPStatus.BAD_REQUEST if line.startswith(_METHOD) else HTTPStatus.METHOD_NOT_ALLOWED


@lru_cache(256)
def read_headers(data: bytes) -> RequestHeaders:
    """Parse a request's minor HTTP version and its headers. `data` is the text that follows `HTTP/1.`.

    Invalid input raises no error. Results are cached, because all instances of one BitTorrent client send the same
    headers.
    """
    minor, *lines = data.split(b"\r\n")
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
    keep_alive = b"close" not in tokens and (explicit or minor == b"1")
    return RequestHeaders(keep_alive, explicit, minor in (b"0", b"1") and not body, b",".join(forwarded))
