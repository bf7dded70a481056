"""Functions that bind sockets, and check which IP addresses and routes this machine has.

An address or route may appear only after a node has started.
"""

import errno
import socket
import sys
from ipaddress import ip_address
from typing import Any

from forebay.protocols.conduit.transport.endpoints import is_name
from forebay.protocols.conduit.wire.locators import Locator

IP_FREEBIND = 15
"""Linux's option to bind an IPv4 or IPv6 address that no interface has yet."""


def address_family(host: str) -> socket.AddressFamily:
    """Return the family of a socket that can bind `host`."""
    return socket.AF_INET6 if ":" in host else socket.AF_INET


def bind(sock: socket.socket, host: str, port: int) -> None:
    """Bind a socket, on Linux also to an address that is not assigned yet. `::` includes IPv4. Raises `OSError`."""
    if host == "::" and socket.has_dualstack_ipv6():
        sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
    try:
        sock.bind((host, port))
    except OSError as error:
        if error.errno != errno.EADDRNOTAVAIL or sys.platform != "linux":
            raise
        sock.setsockopt(socket.IPPROTO_IP, IP_FREEBIND, 1)
        sock.bind((host, port))


def is_unassigned(host: str) -> bool:
    """Return whether no interface of this machine has the IP address."""
    try:
        with socket.socket(address_family(host), socket.SOCK_DGRAM) as probe:
            probe.bind((host, 0))
    except OSError as error:
        return error.errno == errno.EADDRNOTAVAIL
    return False


def confines_multicast(host: str, interface: str) -> bool:
    """Return whether listening on the loopback address `host` unintentionally keeps multicast local.

    Multicast from a loopback address reaches no other machine. If `interface` is a loopback address too, that is taken
    as intended, and the result is False.
    """
    is_loopback = host == "localhost" if is_name(host) else ip_address(host).is_loopback
    return is_loopback and not ip_address(interface).is_loopback


def has_route(address: Any) -> bool:
    """Return whether there is a route to a TCP locator or a UDP socket address. Nothing is sent."""
    target = (address.host, address.port) if isinstance(address, Locator) else address
    try:
        with socket.socket(address_family(target[0]), socket.SOCK_DGRAM) as probe:
            probe.connect(target)
    except OSError:
        return False
    return True
