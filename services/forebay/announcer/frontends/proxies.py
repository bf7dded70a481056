"""Determines a client's address from what a trusted proxy, or a trusted client itself, states."""

from collections.abc import Iterable
from ipaddress import IPv4Network, IPv6Network

from forebay.announcer.errors import RequestError
from forebay.announcer.wire.addresses import packed

type Network = IPv4Network | IPv6Network

MAX_ADDRESS_LENGTH = 60
"""Maximum characters of an address, including its port."""


class TrustedNetworks:
    """The IP networks whose hosts are trusted to state a client's address in a request."""

    def __init__(self, networks: Iterable[Network] = ()) -> None:
        self._ranges = [(net.network_address.packed, net.broadcast_address.packed) for net in networks]

    def trusts(self, address: bytes) -> bool:
        """Return whether a packed address belongs to one of the networks."""
        for first, last in self._ranges:  # noqa: SIM110 a generator would cost more, on every connection
            if first <= address <= last and len(address) == len(first):
                return True
        return False


class TrustedProxies(TrustedNetworks):
    """The networks whose X-Forwarded-For headers are trusted."""

    def client(self, proxy: bytes, forwarded: bytes) -> bytes:
        """Return the rightmost address in X-Forwarded-For that is not a trusted proxy.

        `proxy` is the trusted source of the request, and `forwarded` the comma-separated header values. Entries further
        left come from the client and could be forged. Raises `RequestError` if an entry that is read is not an address.
        """
        address = proxy
        for entry in reversed(forwarded.split(b",")):
            address = _read(entry.strip())
            if not self.trusts(address):
                break
        return address


def _read(entry: bytes) -> bytes:
    """Return the packed IP address in one X-Forwarded-For entry, ignoring any port after it."""
    text = entry.decode("latin-1")[:MAX_ADDRESS_LENGTH]
    if text.startswith("["):
        text = text[1:].partition("]")[0]
    elif text.count(":") == 1:
        text = text.partition(":")[0]
    try:
        return packed(text)
    except ValueError:
        raise RequestError("invalid address in X-Forwarded-For") from None
