"""Creates sockets that listen on all IPv4 and IPv6 addresses."""

import socket

EVERYWHERE = "::" if socket.has_dualstack_ipv6() else "0.0.0.0"  # noqa: S104 binding to all interfaces is the purpose


def dualstack_socket(host: str, port: int) -> socket.socket | None:
    """Return a listening socket for `::` that also accepts IPv4, unlike asyncio's; None for other hosts.

    Raises `OSError` if the port is in use.
    """
    if host != "::" or not socket.has_dualstack_ipv6():
        return None
    return socket.create_server((host, port), family=socket.AF_INET6, dualstack_ipv6=True)
