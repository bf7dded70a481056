"""Opens TCP connections to peers with the configured source address and socket options."""

import socket
from contextlib import suppress
from dataclasses import dataclass
from functools import partial

from forebay.runtime.network.happy_eyeballs import connect_tcp

SO_MAX_PACING_RATE = 47
"""Number of the Linux socket option that limits the sending rate. Python's `socket` module does not define it."""


@dataclass(frozen=True, slots=True)
class NetworkSettings:
    """Local socket options for outgoing connections."""

    sources: tuple[str, ...] = ()
    """Source addresses, at most one per family. The kernel chooses for a family that has none."""
    family: int = socket.AF_UNSPEC
    """AF_INET or AF_INET6 restricts connections to that family."""
    pacing_rate: int | None = None
    """Maximum bytes per second on one connection; None means no limit."""
    congestion_control: str = ""
    """Congestion control algorithm; empty means the kernel's default."""
    send_buffer: int | None = None
    """Send buffer size in bytes; None means the kernel's default."""
    dscp: int | None = None
    """Differentiated services code point (RFC 2474) of all packets; None leaves the kernel's default."""

    def source_address(self, family: int) -> str | None:
        """Return the source address for an address family, if one is configured."""
        return next((source for source in self.sources if (":" in source) == (family == socket.AF_INET6)), None)


async def dial(host: str, port: int, settings: NetworkSettings) -> socket.socket:
    """Resolve a host and return a socket connected to the first of its addresses that accepts.

    Raises the first address's `OSError` if all fail, or `UnicodeError` for an invalid host name.
    """
    return await connect_tcp(host, port, settings.family, partial(_prepare, settings=settings))


def _prepare(connection: socket.socket, settings: NetworkSettings) -> None:
    with suppress(OSError):
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    if settings.send_buffer is not None:
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, settings.send_buffer)
    if settings.pacing_rate is not None:
        connection.setsockopt(socket.SOL_SOCKET, SO_MAX_PACING_RATE, settings.pacing_rate.to_bytes(8, "little"))
    if settings.dscp is not None:
        _set_dscp(connection, settings.dscp)
    if settings.congestion_control:
        _choose_algorithm(connection, settings.congestion_control)
    if source := settings.source_address(connection.family):
        connection.bind((source, 0))


def _set_dscp(connection: socket.socket, dscp: int) -> None:
    """Set the DSCP (quality of service class) of a socket's packets.

    The value is shifted by two bits, because the IP header uses those for congestion notification (RFC 3168).
    """
    if connection.family == socket.AF_INET6:
        connection.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_TCLASS, dscp << 2)
    else:
        connection.setsockopt(socket.IPPROTO_IP, socket.IP_TOS, dscp << 2)


def _choose_algorithm(connection: socket.socket, name: str) -> None:
    try:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, name.encode())
    except (AttributeError, OSError) as error:
        raise OSError(f"congestion control algorithm {name} is unavailable or not permitted") from error
