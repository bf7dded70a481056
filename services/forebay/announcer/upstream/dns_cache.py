"""A short-lived DNS cache for the host names of trackers."""

import asyncio
import socket
from collections import OrderedDict
from typing import NamedTuple

from forebay.common.cancellation import shielded
from forebay.runtime.network.happy_eyeballs import AddressInfo

TTL = 10.0
"""Seconds for which the result of a successful DNS lookup is used without a new lookup."""
REFRESH_WAIT = 0.5
"""Seconds to wait for a repeated DNS lookup before the expired cache entry is used instead.

Lookups share a few threads, so the unresponsive name servers of some trackers would otherwise delay all others.
"""
MAX_ENTRIES = 1000

_HostPort = tuple[str, int]


class _CacheEntry(NamedTuple):
    addresses: list[AddressInfo]
    until: float


class DnsCache:
    """Resolves and caches host names. Concurrent requests for one name share a lookup."""

    def __init__(self) -> None:
        self._entries: OrderedDict[_HostPort, _CacheEntry] = OrderedDict()
        self._lookups: dict[_HostPort, asyncio.Task[list[AddressInfo]]] = {}

    async def addresses(self, host: str, port: int) -> list[AddressInfo]:
        """Return at least one address for a host. Raises `socket.gaierror`."""
        if numeric := _numeric(host, port):
            return numeric
        key = host, port
        entry = self._entries.get(key)
        if entry is not None and entry.until > asyncio.get_running_loop().time():
            return entry.addresses
        lookup = self._lookups.get(key)
        if lookup is None:
            lookup = self._lookups[key] = asyncio.create_task(self._look_up(key), name=f"look up {host}")
            lookup.add_done_callback(lambda done: self._looked_up(key, done))
            if entry is not None:
                await asyncio.wait([lookup], timeout=REFRESH_WAIT)
        if entry is not None and not lookup.done():
            return entry.addresses
        return await shielded(lookup)

    async def close(self) -> None:
        """Cancel the lookups in progress."""
        for lookup in self._lookups.values():
            lookup.cancel()
        await asyncio.gather(*self._lookups.values(), return_exceptions=True)

    async def _look_up(self, key: _HostPort) -> list[AddressInfo]:
        host, port = key
        found = await asyncio.get_running_loop().getaddrinfo(host, port, type=socket.SOCK_STREAM)
        return [tuple(address) for address in found]

    def _looked_up(self, key: _HostPort, lookup: asyncio.Task[list[AddressInfo]]) -> None:
        del self._lookups[key]
        # Always retrieve the exception, because all waiters may have been cancelled.
        if lookup.cancelled() or lookup.exception() is not None:
            return
        self._entries[key] = _CacheEntry(lookup.result(), asyncio.get_running_loop().time() + TTL)
        self._entries.move_to_end(key)
        if len(self._entries) > MAX_ENTRIES:
            self._entries.popitem(last=False)


def _numeric(host: str, port: int) -> list[AddressInfo]:
    """Return the socket addresses of `host` if it is an IP address, and otherwise an empty list.

    Raises `socket.gaierror` if `host` cannot be encoded as a domain name (IDNA).
    """
    try:
        host.encode("idna")
    except UnicodeError as error:
        raise socket.gaierror(socket.EAI_NONAME, str(error)) from error
    try:
        return [*socket.getaddrinfo(host, port, type=socket.SOCK_STREAM, flags=socket.AI_NUMERICHOST)]
    except socket.gaierror:
        return []
