"""Decodes UDP tracker requests and encodes the responses (BEP 15, 41). Integers are big-endian."""

from collections.abc import Iterable
from struct import Struct

from forebay.announcer.announce import MAX_VIA_BYTES, STOPPED, Announce, Event
from forebay.announcer.errors import RequestError
from forebay.announcer.swarms.swarm_stats import SwarmStats
from forebay.announcer.wire.http_query import MAX_SCRAPE_HASHES, UNKNOWN_LEFT
from forebay.announcer.wire.tracker_response import minutes

CONNECT, ANNOUNCE, SCRAPE, ERROR = range(4)
"""The action codes of BEP 15."""
MAGIC = 0x41727101980.to_bytes(8)
"""The BEP 15 protocol constant that a connect request carries in place of a connection ID."""
REQUEST = Struct(">8sI4s")
"""Header of every request: connection id, action and transaction id. A connect request has nothing else."""
MIN_ANNOUNCE_BYTES = 98
"""Size of an announce without options."""
MIN_SCRAPE_BYTES = 36
"""Size of a scrape for one torrent."""
MAX_RESPONSE_BYTES = 1400
"""Maximum size of a response in bytes, small enough to avoid IP fragmentation on common networks."""
MAX_PEERS = {4: (MAX_RESPONSE_BYTES - 20) // 6, 16: (MAX_RESPONSE_BYTES - 20) // 18}
"""Maximum number of peers in a UDP announce response, by address length (4 for IPv4, 16 for IPv6)."""
VIA_PREFIX = b"\0via"
"""Marker in a UDP announce, followed by the IDs of the announcers that have forwarded it.

Other trackers read its first byte as the end of the BEP 41 options.
"""
REFRESH = Struct(">8sI4s20s20s8xQ8xI4x4si2s")
"""Struct that unpacks the fields needed to answer a routine repeated announce.

They are the header, info hash, peer ID, left, event, key, numwant and port.
"""
ANNOUNCED = Struct(">I4siII")
"""The binary layout of the header of a UDP announce response.

Its fields are the action, the transaction ID, the interval, and the numbers of leechers and seeders.
"""
NO_KEY = bytes(4)

_ANNOUNCE = Struct(">16x20s20sQQQI4x4siH")
_ADDRESS_FIELD = slice(84, 88)
_SCRAPED = Struct(">III")
_EVENTS = (Event.NONE, Event.COMPLETED, Event.STARTED, Event.STOPPED, Event.PAUSED)
_END_OF_OPTIONS, _NO_OPERATION = 0, 1
_MAX_COUNT = 2**32 - 1
_MAX_ERROR_BYTES = 200


def read_announce(packet: bytes, address: bytes) -> Announce:
    """Decode an announce of at least `MIN_ANNOUNCE_BYTES`, ignoring its IP field. Raises `RequestError`."""
    info_hash, peer_id, downloaded, left, uploaded, number, key, numwant, port = _ANNOUNCE.unpack_from(packet)
    if number >= len(_EVENTS):
        raise RequestError("invalid event")
    event = _EVENTS[number]
    if port == 0 and event is not STOPPED:
        raise RequestError("invalid port")
    via = read_via(packet) if len(packet) > MIN_ANNOUNCE_BYTES else b""
    return Announce(
        info_hash,
        peer_id,
        port,
        uploaded,
        downloaded,
        left if left != UNKNOWN_LEFT else None,
        event,
        numwant if numwant >= 0 else None,
        b"" if key == NO_KEY else key,
        address,
        via=via,
    )


def stated_address(packet: bytes, source: bytes) -> bytes:
    """Return the IPv4 address that a client put in the IP field of its UDP announce.

    The result is empty if the field is zero, or if the packet's `source` is an IPv6 address.
    """
    address = packet[_ADDRESS_FIELD]
    return address if any(address) and len(address) == len(source) else b""


def read_via(packet: bytes) -> bytes:
    """Return the IDs of the announcers that have forwarded a UDP announce, which follow its BEP 41 options.

    Raises `RequestError` if the options are truncated. Their content is not used, but truncation suggests that the rest
    of the packet is malformed too.
    """
    at = MIN_ANNOUNCE_BYTES
    while at < len(packet) and packet[at] != _END_OF_OPTIONS:
        if packet[at] == _NO_OPERATION:
            at += 1
        elif at + 1 < len(packet):
            at += 2 + packet[at + 1]
        else:
            at = len(packet) + 1
    if at > len(packet):
        raise RequestError("truncated options")
    return packet[at + len(VIA_PREFIX) :][:MAX_VIA_BYTES] if packet.startswith(VIA_PREFIX, at) else b""


def read_scrape(packet: bytes) -> list[bytes]:
    """Return the first `MAX_SCRAPE_HASHES` info hashes of a scrape, in order."""
    whole = min((len(packet) - REQUEST.size) // 20, MAX_SCRAPE_HASHES)
    return [packet[at : at + 20] for at in range(REQUEST.size, REQUEST.size + 20 * whole, 20)]


def connect_response(transaction: bytes, connection_id: bytes) -> bytes:
    """Encode a connect response. At 16 bytes, it is no larger than the request."""
    return b"\0\0\0\0" + transaction + connection_id


def announce_response(transaction: bytes, interval: int, complete: int, incomplete: int, peers: bytes) -> bytes:
    """Encode an announce response. `peers` must be of the packet's address family."""
    return ANNOUNCED.pack(ANNOUNCE, transaction, interval, incomplete, complete) + peers


def scrape_response(transaction: bytes, stats: Iterable[SwarmStats]) -> bytes:
    """Encode swarm statistics in the order of the request."""
    bodies = [_SCRAPED.pack(one.complete, min(one.downloaded, _MAX_COUNT), one.incomplete) for one in stats]
    return b"\0\0\0\2" + transaction + b"".join(bodies)


def error_response(transaction: bytes, reason: str, retry_after: float | None = None) -> bytes:
    """Encode an error. The protocol has no retry field, so the delay is appended to the message."""
    if retry_after is not None:
        reason = f"{reason}; retry in {minutes(retry_after)} min"
    return b"\0\0\0\3" + transaction + reason.encode()[:_MAX_ERROR_BYTES]
