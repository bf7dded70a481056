"""Normalizes the peers in an upstream response to compact form, dropping unusable ones."""

import ipaddress
import re
from collections.abc import Iterable, Iterator
from typing import NamedTuple

MAX_PEERS = 1000
"""Peers beyond this number in one response are ignored. No real tracker sends so many."""

_PORT = 2
_V4, _V6 = 4, 16
_MAPPED = bytes(10) + b"\xff\xff"
"""Prefix of an IPv4-mapped IPv6 address."""
_PORT_ONE = b"\x00\x01"
_ALL_USABLE = re.compile(rb"(?:(?!\0\0\0\0).{4}(?!\0[\0\1]).{2})*", re.DOTALL).fullmatch
"""Matches a compact IPv4 peer list in which every address and port is usable.

That is the normal case, and such a list needs no filtering.
"""
_UNSPECIFIED = frozenset({bytes(_V4), bytes(_V6)})


class CompactPeers(NamedTuple):
    """IPv4 peers of 6 bytes each, and IPv6 peers of 18 bytes each."""

    peers: bytes
    peers6: bytes


def split(packed: bytes, address_size: int) -> list[bytes]:
    """Split a compact list into peers, ignoring a partial one at the end."""
    size = address_size + _PORT
    whole = min(len(packed) // size, MAX_PEERS) * size
    return [packed[at : at + size] for at in range(0, whole, size)]


def from_compact(peers: bytes, peers6: bytes = b"") -> CompactPeers:
    """Normalize compact IPv4 (BEP 23) and IPv6 (BEP 7) peer lists."""
    if not peers6 and len(peers) <= MAX_PEERS * (_V4 + _PORT) and _ALL_USABLE(peers):
        return CompactPeers(peers, b"")
    return _gather([*split(peers, _V4), *split(peers6, _V6)])


def from_dictionaries(peers: Iterable[object], peers6: bytes = b"") -> CompactPeers:
    """Normalize peer dictionaries with `ip` and `port` (BEP 3). Peers given by host name are dropped."""
    return _gather([*_read_all(peers), *split(peers6, _V6)])


def _read_all(peers: Iterable[object]) -> Iterator[bytes]:
    for _, peer in zip(range(MAX_PEERS), peers, strict=False):
        packed = _read(peer)
        if packed is not None:
            yield packed


def _read(peer: object) -> bytes | None:
    if not isinstance(peer, dict):
        return None
    ip, port = peer.get(b"ip"), peer.get(b"port")
    if not isinstance(ip, bytes) or not isinstance(port, int) or not 0 < port < 2**16:
        return None
    try:
        return ipaddress.ip_address(ip.decode("ascii")).packed + port.to_bytes(2)
    except ValueError:
        return None


def _gather(peers: list[bytes]) -> CompactPeers:
    # Clients that do not listen report port 0 or 1, or an all-zero address.
    usable = [peer for peer in peers if peer[-_PORT:] > _PORT_ONE and peer[:-_PORT] not in _UNSPECIFIED]
    return CompactPeers(
        b"".join([peer[-(_V4 + _PORT) :] for peer in usable if len(peer) == _V4 + _PORT or peer.startswith(_MAPPED)]),
        b"".join([peer for peer in usable if len(peer) == _V6 + _PORT and not peer.startswith(_MAPPED)]),
    )
