"""The aiohttp server of the management API.

It authenticates requests, enforces limits, calls the route handlers and reports errors as JSON.
"""

import asyncio
import json
import time
from base64 import b64decode
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from http import HTTPStatus
from typing import cast

from aiohttp import hdrs, web
from aiohttp.http import HttpProcessingError
from aiohttp.typedefs import Handler

from forebay.common import errors
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.grpc.interceptor import to_service_error
from forebay.runtime.monitoring.http_runner import HttpRunner
from forebay.store.access.principal import Principal
from forebay.store.broker.arguments import MAX_BRACKETS
from forebay.store.broker.broker import Broker
from forebay.store.broker.session import Session
from forebay.store.listeners.client import Client, ClientProtocol
from forebay.store.listeners.origins import management_problem
from forebay.store.management.listing import shaped
from forebay.store.management.routes import Json, Reply, Request, Route

MAX_LINE_BYTES = 8192
MAX_REQUEST_BYTES = 32 << 10
CLOSE_SECONDS = 1.0
DISCARD_SECONDS = 5.0
"""Time that a client has to finish sending a request that is too large, so that it can read the refusal."""
START_PAGE = """<!DOCTYPE html>
<html lang="en">
<title>Forebay</title>
<h1>Forebay</h1>
<p>This port serves RabbitMQ's HTTP API, for example <a href="api/overview">/api/overview</a>.
The web interface is the <strong>console</strong>:</p>
<ul>
<li><code>forebay up</code> prints its URL, or writes it to <code>console-url</code> in the data directory.</li>
<li>On Kubernetes, run <code>kubectl forebay console -n NAMESPACE</code>.</li>
</ul>
"""
STATUSES: dict[type[Exception], HTTPStatus] = {
    errors.InvalidArgumentError: HTTPStatus.BAD_REQUEST,
    errors.UnauthenticatedError: HTTPStatus.UNAUTHORIZED,
    errors.PermissionDeniedError: HTTPStatus.FORBIDDEN,
    errors.NotFoundError: HTTPStatus.NOT_FOUND,
    errors.UnimplementedError: HTTPStatus.METHOD_NOT_ALLOWED,
}


class ManagementServer:
    """The aiohttp application that serves the management API on all its connections."""

    def __init__(self, broker: Broker, routes: Sequence[Route]) -> None:
        application = web.Application(middlewares=[_report_errors])
        for route in routes:
            # A name may contain braces, which aiohttp's default pattern excludes.
            path = "/api/" + route.path.replace("}", ":[^/]+}")
            for form in (path, f"{path}/", f"/{path}"):  # The last results from a base URL that ends with a slash.
                application.router.add_route(route.method, form, partial(_answer, broker, route))
        application.router.add_get("/", _start_page)
        application.on_response_prepare.append(_close_after)
        self._runner = HttpRunner(application, "management", shutdown_timeout=CLOSE_SECONDS)

    async def open(self) -> None:
        """Set up the aiohttp application, so that it can serve management API connections."""
        await self._runner.setup()

    def connection(self, client: Client) -> ManagementConnection:
        """Create the protocol handler for a new HTTP connection."""
        return ManagementConnection(cast("web.Server", self._runner.server), client)

    async def close(self) -> None:
        """Shut down the HTTP server, and end the requests that are still in progress."""
        if self._runner.server:
            await self._runner.cleanup()


class ManagementConnection(web.RequestHandler, ClientProtocol):
    """An HTTP connection to the management API, which answers one request and then closes.

    Every request is thus a new connection, and is subject to the listener's limits on handshakes.
    """

    def __init__(self, server: web.Server, client: Client) -> None:
        super().__init__(
            server,
            loop=asyncio.get_running_loop(),
            access_log=None,  # type: ignore[arg-type]  # documented, but not annotated
            max_line_size=MAX_LINE_BYTES,
            max_field_size=MAX_LINE_BYTES,
            lingering_time=CLOSE_SECONDS,
            auto_decompress=False,
        )
        self.client = client
        self.has_answered = False
        self._received_bytes = 0
        self._discard_until = 0.0
        """The monotonic time until which the rest of an oversized request is read and discarded, or 0."""
        self._output: asyncio.Transport
        """The connection's transport.

        It is kept here because aiohttp forgets it while the client may still be reading.
        """

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Handle a new connection."""
        self._output = cast("asyncio.Transport", transport)
        super().connection_made(transport)

    def data_received(self, data: bytes) -> None:
        """Pass received bytes to the HTTP parser. Refuse a request that is too large, and discard the rest of it."""
        if self._discard_until:
            return
        if self._received_bytes + len(data) <= MAX_REQUEST_BYTES:
            self._received_bytes += len(data)
            super().data_received(data)
            return
        error = errors.InvalidArgumentError(f"expected an HTTP request of at most {MAX_REQUEST_BYTES} bytes")
        self.client.refused(error.reason, error.message)
        # Most clients read only after they have sent everything, and closing with unread input would reset them.
        self._discard_until = time.monotonic() + DISCARD_SECONDS
        self.transport = None  # aiohttp must neither write to it nor close it.
        self.end(error)
        if self._output.can_write_eof():
            self._output.write_eof()

    def eof_received(self) -> bool:  # type: ignore[override]
        """Return whether to keep the connection open after the client has half-closed it, to send the response."""
        expects_response = self._received_bytes > 0 and not self._discard_until
        return expects_response and self._output.can_write_eof()  # TLS has no half-close.

    def connection_lost(self, exc: BaseException | None) -> None:
        """Handle the end of the connection."""
        super().connection_lost(exc)
        self.client.closed()

    def handle_error(
        self, request: web.BaseRequest, status: int = 500, exc: BaseException | None = None, message: str | None = None
    ) -> web.StreamResponse:
        """Answer a malformed HTTP request with an error, without logging the request's text.

        By default aiohttp logs that text, which may include a password. See
        https://github.com/aio-libs/aiohttp/issues/3287.
        """
        return _refuse(request, _malformed())

    def tick(self, now: float) -> None:
        """Close the connection if its client is still sending a request that was refused as too large."""
        if 0 < self._discard_until < now:
            self._output.close()

    def end(self, error: errors.ServiceError) -> None:
        """Send `error` as an HTTP response, and close the connection.

        The response is written directly, because aiohttp can answer only a complete request. See `ClientProtocol`.
        """
        if not (self.has_answered or self._output.is_closing()):
            self.has_answered = True
            status, value = _describe(error)
            head = f"HTTP/1.0 {status.value} {status.phrase}\r\nContent-Type: application/json\r\n\r\n"
            self._output.write((head + json.dumps(value)).encode())
        self.force_close()

    def describe(self, status: pb.ConnectionStatus) -> None:
        """Set the protocol in this connection's status to HTTP.

        The caller fills in the general fields, such as `peer` and `user`.
        """
        status.protocol = "HTTP"

    @property
    def buffered_bytes(self) -> int:
        """The memory that closing the connection would free."""
        return self._received_bytes + self._output.get_write_buffer_size()


def parse_credentials(authorization: str) -> tuple[str, bytes]:
    """Return the user and password in an `Authorization` header. Raises `UnauthenticatedError`."""
    scheme, _, credentials = authorization.strip().partition(" ")
    try:
        user, password = b64decode(credentials if scheme.lower() == "basic" else "").split(b":", 1)
        return user.decode(), password
    except ValueError:
        raise errors.UnauthenticatedError("send a StoreUser's name and password with Basic authentication") from None


async def _start_page(request: web.Request) -> web.Response:
    """Tell users who expect RabbitMQ's web interface how to find Forebay's console.

    The console's URL contains an access token, and so is not shown.
    """
    return web.Response(text=START_PAGE, content_type="text/html")


def _host_to_enter(broker: Broker, principal: Principal, request: web.Request) -> str:
    """Return the virtual host that the user must be allowed to access for this request, or "" if there is none."""
    host = request.match_info.get("host")
    if host is None:
        return principal.default_host if principal.may_enter(principal.default_host) else ""
    only_monitors = host in broker.hosts and principal.may_monitor(host) and not principal.may_enter(host)
    return "" if only_monitors and request.method == "GET" else host


async def _answer(broker: Broker, route: Route, request: web.Request) -> web.Response:
    client = _client_of(request)
    credentials = parse_credentials(request.headers.get(hdrs.AUTHORIZATION, ""))
    content = await request.read()  # Before `opened`, which ends the handshake's deadline.
    if problem := management_problem(request.headers.get(hdrs.ORIGIN), request.headers.get(hdrs.HOST)):
        client.distrust_address(problem)
    principal = await client.login(*credentials)
    if principal.device:
        raise errors.PermissionDeniedError("a device may use only MQTT: log in as another StoreUser")
    if not principal.may_manage(route.tag):
        raise errors.UnauthenticatedError(
            f"this route requires the tag {route.tag}: add it to the StoreUser's spec.tags"
        )
    client.opened(_host_to_enter(broker, principal, request))
    # A form on another site can send a POST with the browser's login, but not with this type.
    if route.method == "POST" and request.content_type != "application/json":
        raise errors.InvalidArgumentError("expected the header Content-Type: application/json")
    query = {name: value for name, value in request.query.items() if value}
    session = Session(broker, principal, client.peer)
    try:
        answer = await route.answer(Request(session, request.match_info, query, parse_body(content), request.headers))
    except errors.ServiceError as error:
        client.refused(error.reason, error.message)
        return _response(*_describe(_as_in_rabbitmq(error)))
    return _response(*answer) if isinstance(answer, Reply) else _response(HTTPStatus.OK, shaped(answer, query))


def parse_body(content: bytes) -> Json:
    """Return the JSON object in a request, which may be empty. Raises `InvalidArgumentError`."""
    with suppress(ValueError, RecursionError):
        body = json.loads(content.strip() or b"{}")
        # Neither a lone surrogate nor NaN could be stored, or sent in a later response.
        json.dumps(body, ensure_ascii=False, allow_nan=False).encode()
        if isinstance(body, dict) and content.count(b"[") + content.count(b"{") <= MAX_BRACKETS:
            return body
    raise errors.InvalidArgumentError(f"expected a JSON object with at most {MAX_BRACKETS} arrays and objects")


def _as_in_rabbitmq(error: errors.ServiceError) -> errors.ServiceError:
    """Convert an error to one with an HTTP status that RabbitMQ's management tools understand."""
    if error.reason == "ACCESS_DENIED":
        return errors.UnauthenticatedError(error.message)
    if isinstance(error, errors.PermissionDeniedError | errors.FailedPreconditionError | errors.ResourceExhaustedError):
        return errors.InvalidArgumentError(error.message)
    return error


@web.middleware
async def _report_errors(request: web.Request, handler: Handler) -> web.StreamResponse:
    try:
        return await handler(request)
    except web.HTTPMethodNotAllowed as refusal:
        allowed = refusal.headers[hdrs.ALLOW]
        response = _refuse(request, errors.UnimplementedError(f"this route does not allow that method: use {allowed}"))
        response.headers[hdrs.ALLOW] = allowed
        return response
    except web.HTTPNotFound:
        problem = "a Store does not have this route: see the manual, and write the virtual host / as %2F"
        return _refuse(request, errors.NotFoundError(problem))
    except web.HTTPBadRequest, web.RequestPayloadError, HttpProcessingError, ConnectionError:
        return _refuse(request, _malformed())
    except Exception as failure:  # noqa: BLE001 an unexpected error is logged, and only its id is sent
        return _refuse(request, to_service_error(failure))


async def _close_after(request: web.Request, response: web.StreamResponse) -> None:
    """Close the connection after every response, including those that aiohttp itself creates."""
    cast("ManagementConnection", request.protocol).has_answered = True
    response.force_close()


def _malformed() -> errors.InvalidArgumentError:
    needs = f"a Host header, a percent-encoded path, and lines of at most {MAX_LINE_BYTES} bytes"
    return errors.InvalidArgumentError(f"expected an HTTP request with {needs}")


def _client_of(request: web.BaseRequest) -> Client:
    return cast("ManagementConnection", request.protocol).client


def _refuse(request: web.BaseRequest, error: errors.ServiceError) -> web.Response:
    if error.reason == error.code.name:  # The listener's errors have their own reasons, and are recorded.
        _client_of(request).refused(error.reason, error.message)
    return _response(*_describe(error))


def _describe(error: errors.ServiceError) -> tuple[HTTPStatus, object]:
    status = STATUSES.get(type(error), HTTPStatus.SERVICE_UNAVAILABLE)
    return status, {"error": status.phrase, "reason": error.message}


def _response(status: HTTPStatus, value: object, location: str = "") -> web.Response:
    response = web.Response(status=status) if value is None else web.json_response(value, status=status)
    response.headers["X-Content-Type-Options"] = "nosniff"
    if location:
        response.headers[hdrs.LOCATION] = location
    if status is HTTPStatus.UNAUTHORIZED:
        response.headers[hdrs.WWW_AUTHENTICATE] = 'Basic realm="Forebay"'
    response.force_close()
    return response
