"""Locators: network addresses of nodes in the protocol's notation, such as `udp/239.255.0.1:7447`."""

from ipaddress import ip_address
from typing import NamedTuple

TRANSPORTS = frozenset({"udp", "tcp"})


class Locator(NamedTuple):
    """A transport, IP address and port."""

    transport: str
    """`udp` or `tcp`."""
    host: str
    """IPv4 or IPv6 address, without brackets."""
    port: int

    def __str__(self) -> str:
        host = f"[{self.host}]" if ":" in self.host else self.host
        return f"{self.transport}/{host}:{self.port}"

    @property
    def multicast(self) -> bool:
        """Whether the address is a multicast group."""
        return ip_address(self.host).is_multicast


def parse_locator(text: str) -> Locator | None:
    """Parse a locator. Return None if it is unsupported, which is not an error: peers may advertise other kinds."""
    transport, _, rest = text.partition("/")
    host, _, port = rest.rpartition(":")
    if transport not in TRANSPORTS or not (port.isascii() and port.isdecimal() and 0 < int(port[:6]) < 1 << 16):
        return None
    bracketed = host.startswith("[") and host.endswith("]")
    try:
        address = ip_address(host[1:-1] if bracketed else host)
    except ValueError:
        return None
    return Locator(transport, str(address), int(port)) if bracketed == (address.version == 6) else None
