"""A proxy on loopback that lets a test change, drop or answer the requests to its S3 server."""

import threading
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import NamedTuple

from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from support.peers.seaweedfs import ACCESS_KEY, REGION, SECRET_KEY, S3Server


class Request(NamedTuple):
    method: str
    path: str
    headers: dict[str, str]
    body: bytes = b""


class Response(NamedTuple):
    status: int
    headers: dict[str, str]
    body: bytes = b""


def send(server: S3Server, request: Request) -> Response:
    """Sign a request anew, and send it."""
    kept = {name: value for name, value in request.headers.items() if name.startswith(("if-", "range", "x-amz-copy"))}
    path = request.path.replace("+", "%20")  # the canonical form of a space in a query
    signed = AWSRequest(request.method, server.endpoint + path, kept, request.body)
    S3SigV4Auth(Credentials(ACCESS_KEY, SECRET_KEY), "s3", REGION).add_auth(signed)
    with closing(HTTPConnection(server.endpoint.removeprefix("http://"), timeout=120)) as connection:
        connection.request(request.method, path, request.body, dict(signed.headers))
        response = connection.getresponse()
        headers = {name.lower(): value for name, value in response.getheaders() if name != "Transfer-Encoding"}
        return Response(response.status, headers, response.read())


@contextmanager
def serving(answer: Callable[[Request], Response | None]) -> Iterator[str]:
    """Serve HTTP during the block, which gets the URL. Without a response, the connection is closed."""

    class Handler(BaseHTTPRequestHandler):
        def respond(self):
            headers = {name.lower(): value for name, value in self.headers.items()}
            body = self.rfile.read(int(headers.get("content-length", 0)))
            if response := answer(Request(self.command, self.path, headers, body)):
                self.send_response_only(response.status)
                for name, value in {"content-length": len(response.body), **response.headers}.items():
                    self.send_header(name, value)
                with suppress(ConnectionError):
                    self.end_headers()
                    self.wfile.write(b"" if self.command == "HEAD" else response.body)

        do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = respond  # noqa: N815

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


def error(status: int, code: str) -> Response:
    """Return an error response with a code, as S3 writes it."""
    return Response(status, {}, f"<Error><Code>{code}</Code><Message>secret</Message></Error>".encode())


def with_object_lock(server: S3Server) -> Callable[[Request], Response]:
    """Return a proxy function that imitates a rule of S3's Object Lock: every upload needs a checksum."""

    def answer(request: Request) -> Response:
        has_checksum = any(name.startswith(("x-amz-checksum-", "content-md5")) for name in request.headers)
        if request.method == "PUT" and not (has_checksum or "x-amz-copy-source" in request.headers):
            return error(400, "InvalidRequest")
        return send(server, request)

    return answer
