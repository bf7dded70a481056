"""Names of trackers, looked up at most once in a while."""

from __future__ import annotations

import asyncio
import socket
from collections import OrderedDict
from typing import Any, NamedTuple

TTL = 10.0
"""Seconds for which addresses are remembered."""
MAX_ENTRIES = 1000
"""Names that are remembered."""

AddressInfo = tuple[Any, ...]
"""As `socket.getaddrinfo` gives it: family, type, protocol, canonical name, address."""
_HostPort = tuple[str, int]


class _CacheEntry(NamedTuple):
    addresses: list[AddressInfo]
    until: float


class DnsCache:
    """Looks names up for all who connect; who asks for a name that is being looked up waits for the same answer."""

    def __init__(self) -> None:
        self._entries: OrderedDict[_HostPort, _CacheEntry] = OrderedDict()
        self._lookups: dict[_HostPort, asyncio.Task[list[AddressInfo]]] = {}

    async def addresses(self, host: str, port: int) -> list[AddressInfo]:
        """Addresses of a host, at least one. Raises `socket.gaierror`."""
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
        return await asyncio.shield(lookup)

    async def close(self) -> None:
        """Look nothing up any more."""
        for lookup in self._lookups.values():
            lookup.cancel()
        await asyncio.gather(*self._lookups.values(), return_exceptions=True)

    async def _look_up(self, key: _HostPort) -> list[AddressInfo]:
        host, port = key
        found = await asyncio.get_running_loop().getaddrinfo(host, port, type=socket.SOCK_STREAM)
        return [tuple(address) for address in found]

    def _looked_up(self, key: _HostPort, lookup: asyncio.Task[list[AddressInfo]]) -> None:
        del self._lookups[key]
        # Nobody may wait for it any more, and then nobody else asks what went wrong.
        if lookup.cancelled() or lookup.exception() is not None:
            return
        self._entries[key] = _CacheEntry(lookup.result(), asyncio.get_running_loop().time() + TTL)
        self._entries.move_to_end(key)
        if len(self._entries) > MAX_ENTRIES:
            self._entries.popitem(last=False)


def _numeric(host: str, port: int) -> list[AddressInfo]:
    """The address that the host is written as; none when it is a name. Raises `socket.gaierror` when it is neither."""
    try:
        host.encode("idna")
    except UnicodeError as error:
        raise socket.gaierror(socket.EAI_NONAME, str(error)) from error
    try:
        return [*socket.getaddrinfo(host, port, type=socket.SOCK_STREAM, flags=socket.AI_NUMERICHOST)]
    except socket.gaierror:
        return []
