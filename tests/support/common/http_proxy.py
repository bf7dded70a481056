"""A forward proxy on loopback, of the kind that `https_proxy` names."""

import os
import socket
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from socketserver import StreamRequestHandler, ThreadingTCPServer
from unittest.mock import patch
from urllib.parse import urlsplit

REMOTE = "remote.test"
"""A host name that only the proxy resolves."""


class _Handler(StreamRequestHandler):
    def handle(self):
        if not (line := self.rfile.readline()):
            return
        method, target, _ = line.decode().split()
        url = urlsplit(f"//{target}" if method == "CONNECT" else target)
        self.server.hosts.add(url.hostname)
        with suppress(OSError), socket.create_connection(("127.0.0.1", url.port)) as upstream:
            if method == "CONNECT":
                while self.rfile.readline().strip():
                    pass
                self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
            else:
                upstream.sendall(line.replace(f"http://{url.netloc}".encode(), b"", 1))
            threading.Thread(target=_copy, args=(upstream.recv, self.connection), daemon=True).start()
            _copy(self.rfile.read1, upstream)


def _copy(read, destination):
    with suppress(OSError):
        while data := read(1 << 16):
            destination.sendall(data)
        destination.shutdown(socket.SHUT_RDWR)


@contextmanager
def http_proxy() -> Iterator[set[str]]:
    """Name a proxy in the environment, without `no_proxy`, and yield the hosts that it is asked for.

    It resolves every host to 127.0.0.1.
    """
    others = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}
    with ThreadingTCPServer(("127.0.0.1", 0), _Handler) as server:
        server.daemon_threads, server.hosts = True, set()
        url = f"http://127.0.0.1:{server.server_address[1]}"
        variables = dict.fromkeys(("http_proxy", "https_proxy", "HTTP_PROXY", "HTTPS_PROXY"), url)
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        try:
            with patch.dict(os.environ, others | variables, clear=True):
                yield server.hosts
        finally:
            server.shutdown()
