"""Creates sockets that listen on both IPv4 and IPv6."""

import socket

EVERYWHERE = "::" if socket.has_dualstack_ipv6() else "0.0.0.0"  # noqa: S104 binding to all interfaces is the purpose
IPV6_LOOPBACK = "::1"
IPV4_LOCALHOST = ("127.0.0.1", "0.0.0.0")  # noqa: S104 only compared
"""The IPv4 listen addresses on which a server is reachable as `localhost`.

A server on one of them is not reachable at `::1`, the IPv6 address of `localhost`.
"""


def localhost_socket(host: str, port: int, backlog: int | None = None) -> socket.socket | None:
    """Return a socket that listens on `::1`, to complement a server that listens on the IPv4 address `host`.

    Some clients resolve `localhost` only to `::1`, and could not connect otherwise. Returns None if `host` is not an
    IPv4 address that `localhost` reaches, if IPv6 is turned off, or if the port is in use on `::1`.
    """
    if host not in IPV4_LOCALHOST:
        return None
    try:
        listener = socket.create_server((IPV6_LOOPBACK, port), family=socket.AF_INET6, backlog=backlog)
    except OSError:
        return None
    listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return listener


def dualstack_socket(host: str, port: int) -> socket.socket | None:
    """Return a listening socket for `::` that also accepts IPv4, unlike asyncio's; None for other hosts.

    Raises `OSError` if the port is in use.
    """
    if host != "::" or not socket.has_dualstack_ipv6():
        return None
    return socket.create_server((host, port), family=socket.AF_INET6, dualstack_ipv6=True)
