"""Parses client URLs of the form `grpc://USER:PASSWORD@HOST:PORT/VIRTUAL_HOST`.

Error messages never quote the URL, because it can contain a password.
"""

from dataclasses import dataclass, field
from urllib.parse import unquote

from forebay.common.errors import AddressError
from forebay.common.network.address import parse_address

PLAIN_SCHEME, TLS_SCHEME = "grpc", "grpcs"


@dataclass(frozen=True)
class Destination:
    """A service's address, with the login and the virtual host that a client uses there."""

    address: str
    username: str | None = None
    password: str | None = field(default=None, repr=False)
    virtual_host: str | None = None


def is_url(address: object) -> bool:
    """Return whether `address` is a URL, such as `grpc://host:port`. A `unix:` address does not count as one."""
    return isinstance(address, str) and "://" in address and not address.startswith("unix:")


def is_tls_url(address: str) -> bool:
    """Return whether a client's address asks for TLS."""
    return is_url(address) and address.lower().startswith(f"{TLS_SCHEME}://")


def without_login(address: str) -> str:
    """Return an address without the login and the virtual host of a URL. Raises `AddressError`."""
    if not is_url(address):
        return address
    return f"{address.partition('://')[0]}://{parse_destination(address).address}"


def parse_destination(
    address: str,
    *,
    has_tls: bool = True,
    username: str | None = None,
    password: str | None = None,
    virtual_host: str | None = None,
) -> Destination:
    """Split a URL into its address, login and virtual host. An address that is not a URL is kept as it is.

    `username`, `password` and `virtual_host` override the corresponding parts of the URL. Pass `has_tls=False` if the
    connection will not be encrypted, so that a `grpcs://` URL is refused. Raises `AddressError`.
    """
    if not is_url(address):
        return Destination(address, username, password, virtual_host)
    scheme, _, rest = address.partition("://")
    if scheme.lower() not in (PLAIN_SCHEME, TLS_SCHEME):
        raise AddressError("the URL has an unknown scheme: use grpc://, grpcs://, or host:port with no scheme")
    if is_tls_url(address) and not has_tls:
        raise AddressError("a grpcs:// URL needs a certificate directory with at least ca.crt: give it as tls or --tls")
    # Unlike with `urlsplit`, a password that is not percent-encoded cannot be taken for the host.
    login, _, rest = rest.rpartition("@")
    location, _, path = rest.partition("/")
    try:
        parse_address(location)
    except AddressError:
        raise AddressError("the URL has no valid host and port: use grpc://USER:PASSWORD@HOST:PORT/VHOST") from None
    if "?" in path or "#" in path:
        raise AddressError("the URL has a query or a fragment: remove it, or percent-encode the virtual host")
    name, _, secret = login.partition(":")
    return Destination(
        location,
        username or unquote(name) or username,
        password or unquote(secret) or password,
        virtual_host or unquote(path) or virtual_host,
    )
