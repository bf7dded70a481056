"""Connects to whichever address of a host name answers first (Happy Eyeballs, RFC 8305).

Trying the addresses one after another is not enough: a silent address would use up the caller's whole timeout. uvloop
cannot race connections. aiohappyeyeballs can, but it races only TCP, and does not remember which addresses have failed.
"""

import asyncio
import os
import socket
from collections import OrderedDict
from collections.abc import Callable, Coroutine, Iterable, Sequence
from itertools import chain, zip_longest
from typing import Any

ATTEMPT_DELAY = 0.25
"""Seconds after which the next address is tried in parallel."""
MAX_DEMOTED = 1024
"""Maximum number of unresponsive addresses that are remembered, so that they are tried last."""

AddressInfo = tuple[Any, ...]
"""One result of `socket.getaddrinfo`: family, type, protocol, canonical name and socket address."""

_demoted: OrderedDict[tuple[Any, ...], None] = OrderedDict()


def demote(peer: Sequence[Any] | None) -> None:
    """Record a socket address as unresponsive, so that later connection attempts try it last.

    Call this when a handshake or a request to that address has failed or timed out.
    """
    if peer:
        key = tuple(peer[:2])
        _demoted[key] = None
        _demoted.move_to_end(key)
        if len(_demoted) > MAX_DEMOTED:
            _demoted.popitem(last=False)


async def connect_tcp(
    host: str, port: int, family: int = socket.AF_UNSPEC, prepare: Callable[[socket.socket], None] | None = None
) -> socket.socket:
    """Resolve a host name, and return a TCP socket connected to whichever of its addresses answers first.

    Raises `OSError`, or `UnicodeError` for an invalid name.
    """
    found = await asyncio.get_running_loop().getaddrinfo(host, port, family=family, type=socket.SOCK_STREAM)
    return await connect_any(found, prepare)


async def connect_any(
    addresses: Sequence[AddressInfo], prepare: Callable[[socket.socket], None] | None = None
) -> socket.socket:
    """Return a non-blocking socket that is connected to one of the addresses. The caller sets the timeout.

    `prepare` sets the options of each socket before it connects. Raises the first address's `OSError` if all fail.
    """

    async def connect(address: AddressInfo) -> socket.socket:
        connection = socket.socket(*address[:3])
        try:
            connection.setblocking(False)
            if prepare is not None:
                prepare(connection)
            await asyncio.get_running_loop().sock_connect(connection, address[4])
        except BaseException as error:
            connection.close()
            if isinstance(error, OSError) and error.errno:
                # The event loops word these errors differently.
                raise OSError(error.errno, os.strerror(error.errno)) from None
            raise
        return connection

    return await race_addresses(addresses, connect, socket.socket.close)


async def race_addresses[T](
    addresses: Sequence[AddressInfo],
    attempt: Callable[[AddressInfo], Coroutine[Any, Any, T]],
    discard: Callable[[T], None],
) -> T:
    """Call `attempt` for one address after another, with overlap, and return the first successful result.

    The next attempt starts when one fails, or after `ATTEMPT_DELAY`. Once an attempt succeeds, the other attempts are
    cancelled. If one of them has succeeded too, its result is passed to `discard`, for example to close a socket.
    Raises the first attempt's exception if all fail.
    """
    if len(addresses) == 1:
        return await attempt(addresses[0])
    waiting = _in_order(addresses)
    tasks: list[asyncio.Task[T]] = []
    winner = None
    try:
        while waiting or not all(task.done() for task in tasks):
            if waiting:
                tasks.append(asyncio.create_task(attempt(waiting.pop(0))))
            running = [task for task in tasks if not task.done()]
            await asyncio.wait(running, timeout=ATTEMPT_DELAY if waiting else None, return_when=asyncio.FIRST_COMPLETED)
            if winner := next(filter(_succeeded, tasks), None):
                return winner.result()
        if not tasks:
            raise OSError("the host has no address")
        return tasks[0].result()
    finally:
        for task in tasks:
            if task is not winner:
                task.cancel()
                task.add_done_callback(lambda lost: discard(lost.result()) if _succeeded(lost) else None)


def _succeeded(task: asyncio.Task[Any]) -> bool:
    return task.done() and not task.cancelled() and task.exception() is None


def _in_order(addresses: Iterable[AddressInfo]) -> list[AddressInfo]:
    """Return a host's addresses in the order in which to try them.

    IPv4 and IPv6 addresses alternate, so that a broken IP version delays the connection by only one attempt. Addresses
    that `demote` has recorded as unresponsive come last.
    """
    families: dict[int, list[AddressInfo]] = {}
    for address in addresses:
        families.setdefault(address[0], []).append(address)
    ranks = {key: rank for rank, key in enumerate(_demoted)}
    alternating = filter(None, chain.from_iterable(zip_longest(*families.values())))
    return sorted(alternating, key=lambda address: ranks.get(tuple(address[4][:2]), -1))
