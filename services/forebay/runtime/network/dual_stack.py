"""Creates sockets that listen on both IPv4 and IPv6."""

import socket

EVERYWHERE = "::" if socket.has_dualstack_ipv6() else "0.0.0.0"  # noqa: S104 binding to all interfaces is the purpose
IPV6_LOOPBACK = "::1"
IPV4_LOCALHOST = ("127.0.0.1", "0.0.0.0")  # noqa: S104 only compared
"""The listen addresses that `localhost` reaches over IPv4 alone."""


def localhost_socket(host: str, port: int, backlog: int | None = None) -> socket.socket | None:
    """Return a listener on ::1 to go with one on `host`, since some clients try only that address of `localhost`.

    Returns None if `host` needs none, if IPv6 is turned off, or if the port is in use there.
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
