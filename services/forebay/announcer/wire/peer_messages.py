"""Encodes the `peers` field of a gRPC `AnnounceAnswer`.

Peers are most of an answer, and a message object for each would cost several times as much as its bytes.
"""

from __future__ import annotations

from ipaddress import IPv6Address
from socket import AF_INET6, inet_ntop
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterable

    from forebay.announcer.swarms.swarm_stats import PeerInfo

_PEER = b"\x42%c\x0a%c%b\x10%c%c%c\x1a%c%b"
"""Field 8 with its length, which contains `ip` (1), `port` (2) as a varint of three bytes, and `peer_id` (3)."""
_FIXED_BYTES = 8
"""Size of a peer without its address and id. With them, it stays below 128, so each length takes one byte."""
_DECIMAL = [b"%d" % number for number in range(256)]
_EMBEDS_IPV4 = bytes(10)


def encode_peers(peer_infos: Iterable[PeerInfo]) -> bytes:
    """Return a serialized `AnnounceAnswer` that has only these peers."""
    encoded = []
    for endpoint, peer_id in peer_infos:
        if len(endpoint) == 6:
            a, b, c, d, high, low = endpoint
            ip = b".".join((_DECIMAL[a], _DECIMAL[b], _DECIMAL[c], _DECIMAL[d]))
        else:
            high, low = endpoint[-2:]
            ip = _ipv6_text(endpoint[:-2]).encode()
        ip_size, id_size = len(ip), len(peer_id)
        size = _FIXED_BYTES + ip_size + id_size
        # Each byte of a varint has seven bits of the number, lowest first. All but the last have the top bit set.
        middle = (high << 1 | low >> 7) & 0x7F
        encoded.append(_PEER % (size, ip_size, ip, low | 0x80, middle | 0x80, high >> 6, id_size, peer_id))
    return b"".join(encoded)


def _ipv6_text(address: bytes) -> str:
    """Format an address as `ipaddress` does. The C library is faster, but writes `::102:304` as `::1.2.3.4`."""
    return str(IPv6Address(address)) if address.startswith(_EMBEDS_IPV4) else inet_ntop(AF_INET6, address)
