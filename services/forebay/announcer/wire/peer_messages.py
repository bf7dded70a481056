"""Encodes the `peers` field of a gRPC `AnnounceAnswer` directly in the protobuf wire format.

Peers make up most of a response. Creating a protobuf message object for each would be several times as expensive as
writing its bytes.
"""

from collections.abc import Iterable
from ipaddress import IPv6Address
from socket import AF_INET6, inet_ntop

from forebay.announcer.swarms.swarm_stats import PeerInfo

# The tags of `AnnounceAnswer.peers` and of the fields of `Peer`.
_PEERS = b"\x42"
_IP = b"\x0a"
_PORT = b"\x10"
_PEER_ID = b"\x1a"
_FIXED_BYTES = 8
"""Bytes of a protobuf-encoded peer, not counting its address and peer ID.

The total stays below 128 bytes, so each length prefix takes one byte.
"""
_LENGTH = [bytes([number]) for number in range(128)]
_DECIMAL = [b"%d" % number for number in range(256)]
# A port is a varint of three bytes. Each has seven bits, lowest first, and all but the last have the top bit set.
_PORT_START = [_PORT + bytes([low | 0x80]) for low in range(256)]
"""Lookup table for protobuf-encoding a peer's port, indexed by the port's low byte.

Each item has the first two bytes of the encoded field: its tag, and the first byte of the varint.
"""
_PORT_END = [bytes([bits & 0x7F | 0x80, bits >> 7]) for bits in range(512)]
"""Lookup table for protobuf-encoding a peer's port, indexed by the port's upper nine bits.

Each item has the last two bytes of the port's three-byte varint.
"""
_EMBEDS_IPV4 = bytes(10)


def encode_peers(peer_infos: Iterable[PeerInfo]) -> bytes:
    """Return a serialized `AnnounceAnswer` that has only these peers."""
    parts: list[bytes] = []
    for endpoint, peer_id in peer_infos:
        if len(endpoint) == 6:
            a, b, c, d, high, low = endpoint
            ip = b".".join((_DECIMAL[a], _DECIMAL[b], _DECIMAL[c], _DECIMAL[d]))
        else:
            high, low = endpoint[-2:]
            ip = _ipv6_text(endpoint[:-2]).encode()
        ip_size, id_size = len(ip), len(peer_id)
        parts += (
            _PEERS, _LENGTH[_FIXED_BYTES + ip_size + id_size],
            _IP, _LENGTH[ip_size], ip,
            _PORT_START[low], _PORT_END[high << 1 | low >> 7],
            _PEER_ID, _LENGTH[id_size], peer_id,
        )  # fmt: skip
    return b"".join(parts)


def _ipv6_text(address: bytes) -> str:
    """Format a packed IPv6 address as the same text that the `ipaddress` module gives.

    The faster `inet_ntop` is used where it gives that text. It cannot be used for every address: for example, it writes
    `::102:304` as `::1.2.3.4`.
    """
    return str(IPv6Address(address)) if address.startswith(_EMBEDS_IPV4) else inet_ntop(AF_INET6, address)
