"""Parsing and DNS resolution of configured endpoints: `udp/host:port` or `tcp/host:port`."""

import asyncio
import socket
from collections.abc import Callable, Hashable, Sequence
from contextlib import nullcontext
from ipaddress import ip_address
from typing import NamedTuple

from forebay.protocols.conduit.errors import SettingError
from forebay.protocols.conduit.wire.locators import TRANSPORTS, Locator

MAX_PORT = 65535
FIRST_RETRY_SECONDS = 0.5
MAX_RETRY_SECONDS = 4.0
"""Maximum delay before a failed DNS lookup is repeated. The delay doubles up to this limit."""
CONCURRENT_RETRIES = 2
"""Maximum number of failed DNS lookups that are retried at the same time.

Each lookup occupies a thread for as long as the name server does not answer.
"""


_FAMILIES = {4: socket.AF_INET, 6: socket.AF_INET6}


class Endpoint(NamedTuple):
    """A transport, host and port."""

    transport: str
    """`udp` or `tcp`."""
    host: str
    """Host name or IP address, without brackets."""
    port: int


def parse_endpoint(text: str, setting: str) -> Endpoint:
    """Parse an endpoint. Raises `SettingError` with the name `setting` if it is invalid."""
    transport, _, rest = text.partition("/")
    host, _, port = rest.rpartition(":")
    number = int(port) if port.isascii() and port.isdecimal() and len(port) <= len(str(MAX_PORT)) else -1
    if transport not in TRANSPORTS or not host or not 0 <= number <= MAX_PORT:
        raise SettingError(f"{setting} is {text!r}: must be udp/host:port or tcp/host:port")
    return Endpoint(transport, host.removeprefix("[").removesuffix("]"), number)


def is_name(host: str) -> bool:
    """Return whether `host` is a name rather than an IP address."""
    try:
        ip_address(host)
    except ValueError:
        return True
    return False


class Resolver:
    """Resolves peer endpoints. An endpoint whose lookup fails keeps its previous addresses."""

    def __init__(self, endpoints: Sequence[Endpoint], version: int) -> None:
        """Create a resolver. `version` is the IP version, 4 or 6, of the node's UDP socket."""
        self.found: dict[Endpoint, tuple[Hashable, ...]] = dict.fromkeys(endpoints, ())
        """The addresses of each endpoint."""
        self.errors: dict[Endpoint, str] = {}
        """The endpoints whose latest lookup failed, each with the cause."""
        self._family = _FAMILIES[version]
        self._retries = asyncio.Semaphore(CONCURRENT_RETRIES)

    @property
    def has_names(self) -> bool:
        """Whether any endpoint names a host or an interface, so that its addresses may change."""
        return any(is_name(endpoint.host) or _has_zone(endpoint) for endpoint in self.found)

    @property
    def addresses(self) -> tuple[Hashable, ...]:
        """The distinct addresses of all endpoints."""
        return tuple(dict.fromkeys(address for found in self.found.values() for address in found))

    async def resolve(self, max_seconds: float) -> tuple[Hashable, ...]:
        """Resolve all endpoints and return their distinct addresses. `max_seconds` limits each lookup."""
        await asyncio.gather(*(self._resolve_once(endpoint, max_seconds) for endpoint in self.found))
        return self.addresses

    async def follow(self, interval: float, changed: Callable[[Sequence[Hashable]], None]) -> None:
        """Resolve each endpoint's host name every `interval` seconds, until cancelled.

        Failed lookups, and IPv6 addresses that name an interface, are resolved again sooner. When the addresses change,
        call `changed` with the addresses of all endpoints. Each endpoint is resolved in its own task, so a lookup that
        hangs does not keep the node from its other peers.
        """
        async with asyncio.TaskGroup() as tasks:
            for endpoint in self.found:
                tasks.create_task(self._follow(endpoint, interval, changed), name=f"conduit: resolve {endpoint.host}")

    async def _follow(self, endpoint: Endpoint, interval: float, changed: Callable[[Sequence[Hashable]], None]) -> None:
        retry = FIRST_RETRY_SECONDS
        while True:
            before = self.found[endpoint]
            async with self._retries if endpoint in self.errors else nullcontext():
                await self._resolve_once(endpoint, interval)
            if self.found[endpoint] != before:
                changed(self.addresses)
            # A zone resolves without a name server, to an index that changes when the interface is recreated.
            if endpoint in self.errors or _has_zone(endpoint):
                await asyncio.sleep(min(retry, interval))
                retry = min(2 * retry, MAX_RETRY_SECONDS)
            else:
                await asyncio.sleep(interval)
                retry = FIRST_RETRY_SECONDS

    async def _resolve_once(self, endpoint: Endpoint, max_seconds: float) -> None:
        stream = endpoint.transport == "tcp"
        kind = socket.SOCK_STREAM if stream else socket.SOCK_DGRAM
        family = socket.AF_UNSPEC if stream else self._family
        # A dual-stack socket reaches IPv4 hosts through mapped addresses.
        flags = socket.AI_V4MAPPED | socket.AI_ALL if family == socket.AF_INET6 else 0
        loop = asyncio.get_running_loop()
        try:
            async with asyncio.timeout(max_seconds):
                answers = await loop.getaddrinfo(endpoint.host, endpoint.port, type=kind, family=family, flags=flags)
        except (OSError, UnicodeError) as error:
            self.errors[endpoint] = getattr(error, "strerror", None) or str(error) or "the lookup timed out"
            return
        self.errors.pop(endpoint, None)
        ends = [answer[4] for answer in answers]
        self.found[endpoint] = (
            tuple(Locator("tcp", str(end[0]), int(end[1])) for end in ends) if stream else tuple(ends)
        )


def _has_zone(endpoint: Endpoint) -> bool:
    """Return whether the host is an IPv6 address with an interface, such as `fe80::7%eth0`."""
    return "%" in endpoint.host
