"""The console's HTTP server. To start quickly, it imports the page code only at the first authenticated request."""

import os
from collections.abc import Callable, Collection

import structlog
from aiohttp import web

from forebay.common.closing import Closing
from forebay.common.errors import AddressError
from forebay.common.network.address import Address
from forebay.console.guard import HEADERS, MAX_FORM_BYTES, Guard
from forebay.runtime.monitoring.http_runner import HttpRunner
from forebay.runtime.network.dual_stack import localhost_socket
lazy from forebay.console.site import ConsoleSite
lazy from forebay.console.source import Source

LOOPBACK = {"0.0.0.0": "127.0.0.1", "::": "::1"}  # noqa: S104 nothing is bound here

log = structlog.stdlib.get_logger(__name__)


class ConsoleServer(Closing):
    """Serves the console for one installation."""

    def __init__(self, address: Address, open_source: Callable[[], Source]) -> None:
        self._address = address
        self._open_source = open_source
        self._guard = Guard(address.host)
        self._site: ConsoleSite | None = None
        application = web.Application(client_max_size=MAX_FORM_BYTES)
        application.router.add_route("*", "/{path:(?s:.*)}", self._handle)  # A name may have a line feed.
        application.on_response_prepare.append(_add_headers)
        # An access log would contain the token.
        self._runner = HttpRunner(application, "console", shutdown_timeout=1.0)

    async def start(self, reserved: Collection[int] = ()) -> str:
        """Start listening, and return the console's URL, which includes the login token.

        If the configured port is busy or listed in `reserved`, a free port is used.

        Raises `AddressError` if the host cannot be bound at all.
        """
        await self._runner.setup()
        host, wanted = self._address
        try:
            await web.TCPSite(self._runner, host, 0 if wanted in reserved else wanted).start()
        except OSError:
            try:
                await web.TCPSite(self._runner, host, 0).start()
            except OSError as error:
                reason = os.strerror(error.errno) if error.errno and error.errno > 0 else error.strerror
                raise AddressError(f"the console cannot listen on {host}: {reason}; choose another address") from error
        port = int(self._runner.addresses[0][1])
        if sock := localhost_socket(host, port):
            await web.SockSite(self._runner, sock).start()
        if wanted not in (0, port):
            log.info("the console's port is in use, so it listens on another", wanted=wanted, port=port)
        return f"http://{Address(LOOPBACK.get(host, host), port)}/?token={self._guard.token}"

    async def close(self) -> None:
        """Stop listening and polling."""
        await self._runner.cleanup()
        if self._site:
            await self._site.close()

    async def _handle(self, request: web.Request) -> web.StreamResponse:
        await self._guard.check(request)
        if self._site is None:
            self._site = ConsoleSite(self._open_source(), self._guard.csrf_token)
        return await self._site.handle(request)


async def _add_headers(request: web.Request, response: web.StreamResponse) -> None:
    for name, value in HEADERS.items():
        response.headers.setdefault(name, value)
