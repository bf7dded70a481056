"""Binds the HTTP and UDP servers, rebinds them when their addresses change, and retries failed binds."""

import asyncio
from collections.abc import Callable, Mapping
from random import Random
from secrets import token_bytes
from typing import TYPE_CHECKING, NamedTuple, NoReturn

import structlog

from forebay.announcer.frontends.announce_handler import AnnounceHandler
from forebay.announcer.frontends.http_handler import HttpHandler
from forebay.announcer.frontends.http_response import Page
from forebay.announcer.frontends.http_server import HttpLimits, HttpServer
from forebay.announcer.frontends.proxies import TrustedProxies
from forebay.announcer.frontends.udp_handler import UdpHandler
from forebay.announcer.frontends.udp_server import UdpServer
from forebay.announcer.wire.connection_id import ConnectionIds
from forebay.common.backoff import Backoff, BackoffSettings
from forebay.common.clock import Clock
from forebay.common.errors import AddressError
from forebay.common.network.address import Address

if TYPE_CHECKING:
    from forebay.runtime.grpc.refusals import Refusals

SECRET_BYTES = 32
"""Length of the key that signs UDP connection ids."""
BIND_BACKOFF = BackoffSettings(first=1.0, max_delay=30.0)

log = structlog.stdlib.get_logger(__name__)


class ListenAddresses(NamedTuple):
    """The listen address of each protocol; None disables it."""

    http: Address | None
    udp: Address | None


class _ListenConfig(NamedTuple):
    """The most recently requested listen addresses, trusted proxies and HTTP connection limits."""

    addresses: ListenAddresses
    proxies: TrustedProxies
    limits: HttpLimits


class Listeners:
    """Manages the HTTP and UDP servers. Request counters survive a rebind."""

    def __init__(
        self, handler: AnnounceHandler, pages: Mapping[bytes, Callable[[bytes], Page]], refusals: Refusals, clock: Clock
    ) -> None:
        """Create the handlers. `pages` maps additional HTTP paths to functions that take the query string."""
        self.http_handler = HttpHandler(handler, pages)
        self.connection_ids = ConnectionIds(token_bytes(SECRET_BYTES))
        self.udp_handler = UdpHandler(handler, self.connection_ids)
        self.http_port: int | None = None
        """The bound HTTP port, or None while HTTP is not served."""
        self.udp_port: int | None = None
        """The bound UDP port, or None while UDP is not served."""
        self.problems: dict[str, str] = {}
        """Current bind errors by protocol."""
        self._refusals = refusals
        self._clock = clock
        self._http: HttpServer | None = None
        self._udp: UdpServer | None = None
        self._addresses = ListenAddresses(None, None)
        self._config: _ListenConfig
        self._backoff = Backoff(BIND_BACKOFF, clock, Random())  # noqa: S311 only used for jitter
        self._lock = asyncio.Lock()
        self._needs_retry = asyncio.Event()

    @property
    def connections(self) -> int:
        """Number of open HTTP connections."""
        return len(self._http.connections) if self._http else 0

    async def listen(self, addresses: ListenAddresses, proxies: TrustedProxies, limits: HttpLimits) -> dict[str, str]:
        """Apply a listener configuration, and return bind errors by protocol."""
        async with self._lock:
            self._config = _ListenConfig(addresses, proxies, limits)
            self._backoff.reset()
            await self._rebind()
            return self.problems

    async def run(self) -> NoReturn:
        """Retry failed binds until cancelled."""
        while True:
            await self._needs_retry.wait()
            await self._clock.sleep(self._backoff.fail())
            async with self._lock:
                if self.problems:
                    await self._rebind()

    async def _rebind(self) -> None:
        config, problems = self._config, {}
        for protocol, listen in (("http", self._listen_http), ("udp", self._listen_udp)):
            try:
                await listen(config)
            except AddressError as error:
                problems[protocol] = f"{error}; free the port or choose another"
        self._addresses = config.addresses
        self._set_problems(problems)

    def _set_problems(self, problems: dict[str, str]) -> None:
        self.problems = problems
        if problems:
            self._needs_retry.set()
        else:
            self._needs_retry.clear()

    async def _listen_http(self, config: _ListenConfig) -> None:
        addresses, proxies, limits = config
        if self._http and addresses.http == self._addresses.http:
            self._http.proxies, self._http.limits = proxies, limits
            for connection in self._http.connections:
                connection.trust(proxies)
            return
        if self._http:
            await self._http.stop()
            self._http = self.http_port = None
        if addresses.http:
            server = HttpServer(self.http_handler, proxies, limits, self._refusals, self._clock)
            self.http_port = await server.start(addresses.http)
            self._http = server
            log.info("listening for announces", protocol="http", address=addresses.http.host, port=self.http_port)

    async def _listen_udp(self, config: _ListenConfig) -> None:
        addresses = config.addresses
        if self._udp and addresses.udp == self._addresses.udp:
            return
        if self._udp:
            self._udp.stop()
            self._udp = self.udp_port = None
        if addresses.udp:
            server = UdpServer(self.udp_handler, self._clock)
            self.udp_port = await server.start(addresses.udp)
            self._udp = server
            log.info("listening for announces", protocol="udp", address=addresses.udp.host, port=self.udp_port)

    async def stop(self) -> None:
        """Stop listening and retrying."""
        async with self._lock:
            self._set_problems({})
            if self._http:
                await self._http.stop()
            if self._udp:
                self._udp.stop()
            self._http = self._udp = self.http_port = self.udp_port = None
