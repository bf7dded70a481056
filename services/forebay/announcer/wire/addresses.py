"""Converts IP addresses to packed form (4 or 16 bytes), treating IPv4-mapped IPv6 addresses as IPv4."""

from socket import AF_INET, AF_INET6, inet_pton

_MAPPED = bytes(10) + b"\xff\xff"


def packed(host: str) -> bytes:
    """Return the packed form of an IP address. Raises `ValueError` if it is invalid."""
    try:
        if ":" not in host:
            return inet_pton(AF_INET, host)
        address = inet_pton(AF_INET6, host.partition("%")[0])
    except OSError:
        raise ValueError(f"{host!r} is not an IP address") from None
    return unmapped(address)


def unmapped(address: bytes) -> bytes:
    """Convert an IPv4-mapped IPv6 address to IPv4. Other addresses are returned unchanged."""
    return address[len(_MAPPED) :] if address.startswith(_MAPPED) and len(address) == 16 else address
