"""Serializes the tracker's HTTP/1.1 responses."""

from http import HTTPStatus
from typing import NamedTuple


class Page(NamedTuple):
    """A response body with its content type and status."""

    body: bytes
    content_type: bytes = b"text/plain"
    status: HTTPStatus = HTTPStatus.OK


CLOSE, KEEP_ALIVE = b"Connection: close\r\n", b"Connection: keep-alive\r\n"
_OK_TEMPLATE = b"HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: %d\r\n%b\r\n%b"


def response(page: Page | bytes, line: bytes) -> bytes:
    """Serialize an HTTP response.

    `line` is the Connection header: `CLOSE`, `KEEP_ALIVE`, or empty, which keeps an HTTP/1.1 connection open. If `page`
    is `bytes`, it is a bencoded tracker response, and is sent with status 200 on a fast path.
    """
    if isinstance(page, bytes):
        return _OK_TEMPLATE % (len(page), line, page)
    body, content_type, status = page
    if status is HTTPStatus.METHOD_NOT_ALLOWED:
        line += b"Allow: GET\r\n"
    return b"HTTP/1.1 %d %b\r\nContent-Type: %b\r\nContent-Length: %d\r\n%b\r\n%b" % (
        status,
        status.phrase.encode(),
        content_type,
        len(body),
        line,
        body,
    )
