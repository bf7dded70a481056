"""Conversion between transport addresses and their text form, such as `udp/192.0.2.7:7448`."""

from collections.abc import Hashable, Iterable
from ipaddress import IPv6Address, ip_address
from typing import Any

from forebay.protocols.conduit.session.peer import Peer
from forebay.protocols.conduit.wire.locators import Locator, parse_locator


def address_text(address: Any) -> str:
    """Format an address as `udp/host:port` or `tcp/host:port`, showing IPv4-mapped addresses as IPv4."""
    return str(to_locator(address))


def to_locator(address: Any) -> Locator:
    """Convert a transport address, which is a TCP locator or a UDP socket address, to a normalized locator."""
    transport, host, port = address if isinstance(address, Locator) else ("udp", *address[:2])
    found = ip_address(host.partition("%")[0])
    plain = found.ipv4_mapped if isinstance(found, IPv6Address) else None
    return Locator(transport, str(plain or found), int(port))


def find_address(text: str, peers: Iterable[Peer]) -> Hashable:
    """Return the transport address of the peer at `text`, or None if there is none or the text is invalid."""
    wanted = parse_locator(text)
    if wanted is None:
        return None
    return next((peer.address for peer in peers if to_locator(peer.address) == wanted), None)
