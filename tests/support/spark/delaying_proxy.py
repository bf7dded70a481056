"""A proxy for an HTTP server on loopback that keeps one request back until the test delivers it."""

import re
import select
import socket
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from http.client import HTTPResponse
from socketserver import BaseRequestHandler, ThreadingTCPServer
from urllib.parse import urlsplit

_REQUEST_LINE = re.compile(rb"([A-Z]+ /\S*) HTTP/1\.1\r\n")


class DelayingProxy(ThreadingTCPServer):
    """Delays the first request for which `selects` is true. It gets all requests so far, as `METHOD PATH`."""

    daemon_threads = True

    def __init__(self, upstream: str, selects: Callable[[list[str]], bool]) -> None:
        super().__init__(("127.0.0.1", 0), _Connection)
        self.upstream = "127.0.0.1", urlsplit(upstream).port
        self.endpoint = f"http://127.0.0.1:{self.server_address[1]}"
        self.selects = selects
        self.requests: list[str] = []
        self.delayed = b""

    def has_whole_request(self) -> bool:
        head, _, body = self.delayed.partition(b"\r\n\r\n")
        length = re.search(rb"(?i)content-length: *(\d+)", head)
        return bool(length) and len(body) >= int(length[1])

    def deliver(self) -> int:
        """Send the delayed request, and return the status of the response."""
        with socket.create_connection(self.upstream, 60) as server:
            server.sendall(self.delayed)
            with HTTPResponse(server) as response:
                response.begin()
                return response.status


class _Connection(BaseRequestHandler):
    def handle(self) -> None:
        proxy, client, delaying = self.server, self.request, False
        with suppress(OSError), socket.create_connection(proxy.upstream) as server:
            while data := (sender := select.select([client, server], [], [])[0][0]).recv(1 << 16):
                if sender is client and (line := _REQUEST_LINE.match(data)):
                    proxy.requests.append(line[1].decode())
                    delaying = not proxy.delayed and proxy.selects(proxy.requests)
                if delaying:
                    proxy.delayed += data
                else:
                    (server if sender is client else client).sendall(data)


@contextmanager
def delaying_proxy(upstream: str, selects: Callable[[list[str]], bool]) -> Iterator[DelayingProxy]:
    with DelayingProxy(upstream, selects) as proxy:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        try:
            yield proxy
        finally:
            proxy.shutdown()
