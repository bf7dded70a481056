"""Encodes requests to UDP trackers and decodes their responses (BEP 15, 41). Integers are big-endian."""

import ipaddress
import struct
import zlib
from urllib.parse import urlsplit

from forebay.announcer.announce import Announce, Event
from forebay.announcer.forwarding.forwarder_spec import ForwarderSpec
from forebay.announcer.forwarding.interval import announce_interval
from forebay.announcer.forwarding.outcome import FailureCause, Outcome, UpstreamFailure, UpstreamResponse
from forebay.announcer.upstream.compact_peers import from_compact
from forebay.announcer.upstream.http_request import UNKNOWN_LEFT
from forebay.announcer.upstream.response_parser import printable
from forebay.announcer.wire.udp_packet import VIA_PREFIX

CONNECT, ANNOUNCE, ERROR = 0, 1, 3
"""The action codes of BEP 15."""
ERRORS = ERROR, ERROR << 24
"""The action codes that mark a UDP tracker's response as an error.

The second is the standard code with its bytes reversed, because opentracker sends it in little-endian order.
"""
HEAD = 8
"""Bytes of the action and transaction id that start every response."""

_MAGIC = 0x41727101980
_CONNECT = struct.Struct(">QII")
_ANNOUNCE = struct.Struct(">QII20s20sQQQI4s4siH")
_ANNOUNCED = struct.Struct(">iII")
_MAX_UINT64 = 2**64 - 1
# BEP 15 has no code for `paused`, and a tracker may reject an unknown code.
_EVENTS = {Event.NONE: 0, Event.COMPLETED: 1, Event.STARTED: 2, Event.STOPPED: 3, Event.PAUSED: 0}
_URL_DATA = 2
_MAX_OPTION_BYTES = 255
_MAX_URL_BYTES = 1024


def connect_request(transaction: int) -> bytes:
    """Encode a request for a connection id."""
    return _CONNECT.pack(_MAGIC, CONNECT, transaction)


def connection_id(response: bytes) -> int | None:
    """Return the connection id in a response, or None if the response is too short."""
    return int.from_bytes(response[HEAD : HEAD + 8]) if len(response) >= HEAD + 8 else None


def announce_request(connection: int, transaction: int, spec: ForwarderSpec, announce: Announce) -> bytes:
    """Encode an announce request for a UDP tracker.

    After the standard fields come the path and query of the tracker's URL (BEP 41). The packet ends with the IDs of the
    announcers that have forwarded this announce.
    """
    left = UNKNOWN_LEFT if announce.left is None else announce.left
    return (
        _ANNOUNCE.pack(
            connection,
            ANNOUNCE,
            transaction,
            announce.info_hash,
            announce.peer_id,
            min(announce.downloaded, _MAX_UINT64),
            min(left, _MAX_UINT64),
            min(announce.uploaded, _MAX_UINT64),
            _EVENTS[announce.event],
            _address(spec.ip),
            _key(announce.key),
            _numwant(announce),
            announce.port,
        )
        + _url_data(spec.url)
        + (VIA_PREFIX + announce.via if announce.via else b"")
    )


def _address(ip: str) -> bytes:
    """Encode the IP field, which holds only IPv4. Zeros make the tracker use the source address."""
    packed = ipaddress.ip_address(ip).packed if ip else b""
    return packed if len(packed) == 4 else bytes(4)


def _key(key: bytes) -> bytes:
    """Convert a client's `key` to the 4 bytes that a UDP announce has room for.

    A 4-byte key is used unchanged, and an empty key becomes zeros. A hexadecimal number that fits is decoded. Any other
    key is replaced with its CRC-32.
    """
    if len(key) == 4 or not key:
        return key or bytes(4)
    try:
        return int(key, 16).to_bytes(4)
    except ValueError, OverflowError:
        return zlib.crc32(key).to_bytes(4)


def _numwant(announce: Announce) -> int:
    """Return the number of peers to request; -1 selects the tracker's default."""
    if announce.event is Event.STOPPED:
        return 0
    return -1 if announce.numwant is None else max(-1, min(announce.numwant, 2**31 - 1))


def _url_data(url: str) -> bytes:
    parts = urlsplit(url)
    data = (parts.path + ("?" + parts.query if parts.query else "")).encode()[:_MAX_URL_BYTES]
    pieces = [data[at : at + _MAX_OPTION_BYTES] for at in range(0, len(data), _MAX_OPTION_BYTES)]
    return b"".join(bytes((_URL_DATA, len(piece))) + piece for piece in pieces)


def read_announce_response(response: bytes, *, ipv6: bool, local_address: bytes = b"") -> Outcome:
    """Decode a UDP tracker's announce response.

    `ipv6` says whether the packet arrived over IPv6. If so, it lists IPv6 peers, and otherwise IPv4 peers.
    """
    body = response[HEAD:]
    if not body:  # opentracker refuses an unlisted torrent in this way.
        return UpstreamFailure(FailureCause.FAILURE_REASON, "the tracker refused the torrent without a reason")
    if len(body) < _ANNOUNCED.size:
        return UpstreamFailure(FailureCause.BAD_ANSWER, f"truncated response of {len(response)} bytes")
    interval, leechers, seeders = _ANNOUNCED.unpack_from(body)
    rest = body[_ANNOUNCED.size :]
    peers, peers6 = from_compact(b"", rest) if ipv6 else from_compact(rest)
    return UpstreamResponse(
        announce_interval(interval),
        peers,
        peers6,
        complete=seeders,
        incomplete=leechers,
        own_addresses=(local_address,),
    )


def read_error(response: bytes) -> UpstreamFailure:
    """Decode an error packet."""
    return UpstreamFailure(
        FailureCause.FAILURE_REASON, printable(response[HEAD:].rstrip(b"\0")) or "an error without a message"
    )
