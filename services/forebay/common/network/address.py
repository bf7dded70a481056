"""Parses and validates listen addresses: `host:port`, `[v6]:port` or `unix:/path`."""

import re
from collections.abc import Mapping
from functools import lru_cache
from ipaddress import ip_address
from typing import NamedTuple

from forebay.common.errors import AddressError, InsecureBindError


class Address(NamedTuple):
    """A listen address. Port 0 selects a free port."""

    host: str
    """A host name or IP address, or `unix:` followed by a socket path."""
    port: int

    def __str__(self) -> str:
        if self.is_unix:
            return self.host
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"

    @property
    def is_unix(self) -> bool:
        """Whether this is a Unix domain socket."""
        return self.host.startswith("unix:")

    @property
    def is_loopback(self) -> bool:
        """Whether only this machine can connect. Host names other than `localhost` count as remote."""
        if self.is_unix or self.host == "localhost":
            return True
        return _is_loopback_ip(self.host)


@lru_cache(maxsize=256)  # Each connection asks, and parsing is slow.
def _is_loopback_ip(host: str) -> bool:
    try:
        return ip_address(host).is_loopback
    except ValueError:
        return False


def parse_address(text: str) -> Address:
    """Parse an address. Raises `AddressError` if the host is missing or the port is invalid."""
    if text.startswith("unix:"):
        return Address(text, 0)
    host, colon, port = text.rpartition(":")
    if not host or not colon or not (port.isascii() and port.isdigit()) or int(port) > 65535:
        raise AddressError(
            f"invalid address {without_password(text)!r}: expected host:port, [IPv6 address]:port or unix:/path"
        )
    return Address(host.removeprefix("[").removesuffix("]"), int(port))


def without_password(text: str) -> str:
    """Return an address with any password in it replaced by `***`, for use in an error message.

    A user may pass a URL with a password even where only `host:port` is allowed.
    """
    return re.sub(r":(?!//).*@", ":***@", text, flags=re.DOTALL)


def check_plaintext(address: Address, allowed: bool) -> None:
    """Raise `InsecureBindError` for a plaintext listener on a non-loopback address, unless `allowed`."""
    if not allowed and not address.is_loopback:
        raise InsecureBindError(
            f"{address} would be open to other machines without TLS: specify a directory with tls.crt, tls.key and "
            "ca.crt (--tls), listen on 127.0.0.1, or explicitly allow plaintext (--insecure)"
        )


def with_alias(address: str, aliases: Mapping[str, str]) -> str:
    """Return `host:port` with the host replaced by its entry in `aliases`, if it has one."""
    host, port = parse_address(address)
    return str(Address(aliases[host], port)) if host in aliases else address
