"""Serializes the tracker's HTTP/1.1 responses."""

from http import HTTPStatus
from typing import NamedTuple


class Page(NamedTuple):
    """A response body with its content type and status."""

    body: bytes
    content_type: bytes = b"text/plain"
    status: HTTPStatus = HTTPStatus.OK


_OK_TEMPLATE = b"HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: %d\r\n\r\n%b"


def keep_alive_response(page: Page | bytes) -> bytes:
    """Serialize a response without a Connection header, which keeps an HTTP/1.1 connection open.

    Plain bytes are a bencoded tracker response and take a fast path.
    """
    return _OK_TEMPLATE % (len(page), page) if isinstance(page, bytes) else _response(page, b"")


def response(page: Page | bytes, connection: bytes) -> bytes:
    """Serialize a response with a Connection header: `close` or `keep-alive`."""
    return _response(Page(page) if isinstance(page, bytes) else page, b"Connection: %b\r\n" % connection)


def _response(page: Page, line: bytes) -> bytes:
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
