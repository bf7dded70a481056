"""Parses the query strings of HTTP announces (BEP 3, 7, 21, 23) and scrapes (BEP 48).

Unused parameters are ignored. `ip` is read only for trusted clients, because a client that could name any address could
direct a swarm at a victim.
"""

import re
from binascii import a2b_hex, a2b_qp
from functools import lru_cache

from forebay.announcer.announce import MAX_VIA_BYTES, Announce, Event
from forebay.announcer.errors import RequestError
from forebay.announcer.wire.addresses import packed

MAX_SCRAPE_HASHES = 74
"""Maximum torrents per scrape. BEP 15 gives this number; BEP 48 leaves it to the tracker."""
MAX_KEY_BYTES = 32
"""Maximum length of a client's key in bytes. Longer keys are truncated."""
UNKNOWN_LEFT = 2**64 - 1
"""The `left` value of a client that does not know the torrent's size."""
_EVENTS = {event.value.encode(): event for event in Event}
_PERCENT, _EQUALS, _LINE_FEED, _RETURN = b"%=\n\r"
"""The byte values of `%`, `=`, LF and CR.

Searching for an integer is several times as fast as searching for a `bytes` object.
"""
_OTHER = rb"(?!(?:info_hash|peer_id|port|left|key|numwant|compact|event|forebay_via)\b)[^&]*+"
"""Regular expression for a query parameter that the fast path for routine announces can ignore."""
_REFRESH = re.compile(
    rb"""(?: & (?:
        info_hash= (?(1)(?!)) ([^&]*+)  # A second one does not match.
        | peer_id= ([^&]*+)
        | port= ([0-9]{1,5}+)
        | left= (0|[1-9][0-9]*+)
        | key= ([^&]*+)
        | numwant= ([0-9]{1,9}+)
        | compact=1
        | %b
    ))*"""
    % _OTHER,
    re.VERBOSE,
)
"""Regular expression for the query string of a client's periodic announce, with parameters in any order.

Every parameter, including the first, must follow an `&`. Each parameter can match at most one alternative of the
expression, so even a failed match takes only linear time.
"""


def parameters(query: bytes) -> dict[bytes, bytes]:
    """Split a query into undecoded names and values. The last duplicate wins; a name without `=` has no value."""
    parts = query.split(b"&")
    try:
        return dict([part.split(b"=", 1) for part in parts])
    except ValueError:  # rare: a parameter without `=`
        return {name: value for name, _, value in [part.partition(b"=") for part in parts]}


def all_values(query: bytes, name: bytes) -> list[bytes]:
    """Return every value of a parameter, in order."""
    begin = name + b"="
    return [part[len(begin) :] for part in query.split(b"&") if part.startswith(begin)]


def whole_number(value: bytes | None) -> int | None:
    """Parse an unsigned integer of at most 20 digits. Returns None for anything else."""
    return int(value) if value and len(value) <= 20 and value.isdigit() else None


def check_id_length(name: str, value: bytes) -> bytes:
    """Return an info hash or peer id if it is 20 bytes long. Raises `RequestError` otherwise."""
    if len(value) == 20:
        return value
    raise RequestError(f"{name} must be 20 bytes, not {len(value)}" if value else f"{name} is missing")


def percent_decode(value: bytes) -> bytes:
    """Decode percent-escapes once. `+` is literal, because clients send that byte of a hash unescaped.

    Raises `RequestError` for an invalid escape, or for a line break in a value with escapes.
    """
    if _PERCENT not in value:
        return value
    if _LINE_FEED in value or _RETURN in value:
        raise RequestError("line break in a parameter")
    if _EQUALS in value:
        value = value.replace(b"=", b"%3D")
    # Quoted-printable differs only in its escape character, and its decoder is six times as fast as a Python loop.
    # It tolerates invalid escapes, but only valid ones shrink by exactly two bytes, which the length check uses.
    decoded = a2b_qp(value.replace(b"%", b"="))
    if len(value) - len(decoded) != 2 * value.count(_PERCENT):
        raise RequestError("invalid percent-encoding: % must be followed by two hexadecimal digits")
    return decoded


def read_announce(query: bytes, address: bytes) -> Announce:
    """Parse an announce from a client at the packed `address`. Raises `RequestError`."""
    fields = parameters(query)
    field = fields.get
    if (event := _EVENTS.get(field(b"event", b""))) is None:
        # BEP 3 allows `empty`, and opentracker ignores every event that it does not know.
        event = _EVENTS.get(fields[b"event"].lower(), Event.NONE)
    if len(fields) <= query.count(b"&") and len(all_values(query, b"info_hash")) > 1:
        raise RequestError("more than one info_hash")
    info_hash = _decoded_hash(field(b"info_hash", b""))
    peer_id = check_id_length("peer_id", percent_decode(field(b"peer_id", b"")))
    port = whole_number(field(b"port"))
    if port is None or not port_is_valid(port, event):
        raise RequestError("invalid port")
    # Keyword arguments would double the cost of this call.
    return Announce(
        info_hash,
        peer_id,
        port,
        whole_number(field(b"uploaded")) or 0,
        whole_number(field(b"downloaded")) or 0,
        known_left(whole_number(field(b"left"))),
        event,
        whole_number(field(b"numwant")),
        _key(field(b"key", b"")),
        address,
        field(b"compact") != b"0",
        field(b"no_peer_id") == b"1",
        _via(fields[b"forebay_via"]) if b"forebay_via" in fields else b"",
    )


def read_refresh(query: bytes) -> tuple[bytes, bytes, bytes, bool, int | None] | None:
    """Parse the query string of a periodic announce, which has no event and asks for compact peers.

    The result is a tuple for the fast path `Swarm.refresh`. It has the info hash, the port as two bytes, the peer ID
    followed by the key, whether the client is a seeder, and `numwant`. Returns None for any other query, including a
    malformed one. Port 0 is not rejected here.
    """
    if (match := _REFRESH.fullmatch(b"&" + query)) is None:
        return None
    info_hash, peer_id, port, left, key, numwant = match.groups(b"")
    try:
        info_hash = _decoded_hash(info_hash)
        peer_id = percent_decode(peer_id)
        port = int(port).to_bytes(2)
    except ValueError, OverflowError:
        return None
    if len(peer_id) != 20:
        return None
    return info_hash, port, peer_id + _key(key), left == b"0", int(numwant) if numwant else None


def stated_address(query: bytes) -> bytes:
    """Return the packed address in the `ip` parameter; empty if that is missing or a host name."""
    text = percent_decode(parameters(query).get(b"ip", b"")).decode("latin-1")
    try:
        address = packed(text.strip("[]")) if text else b""
    except ValueError:
        return b""
    return address if any(address) else b""


def _via(value: bytes) -> bytes:
    try:
        return a2b_hex(value[: 2 * MAX_VIA_BYTES])
    except ValueError:
        raise RequestError("forebay_via must be hexadecimal") from None


@lru_cache(4096)
def _decoded_hash(value: bytes) -> bytes:
    """Percent-decode an info hash and check its length.

    Results are cached, because torrents are announced repeatedly.
    """
    return check_id_length("info_hash", percent_decode(value))


def _key(value: bytes) -> bytes:
    """Percent-decode the `key` parameter of an announce, and truncate it to `MAX_KEY_BYTES`.

    A key with an invalid percent-escape is used as it is. That is harmless, because a key only has to be the same in
    each of a client's announces.
    """
    try:
        return (percent_decode(value) if _PERCENT in value else value)[:MAX_KEY_BYTES]
    except RequestError:
        return value[:MAX_KEY_BYTES]


def port_is_valid(port: int, event: Event) -> bool:
    """Return whether a port is valid. Only a stopping client may send 0."""
    return 0 < port < 65536 or (port == 0 and event is Event.STOPPED)


def known_left(left: int | None) -> int | None:
    """Return an announce's `left` (bytes still to download), or None if the value means "unknown"."""
    return None if left is None or left >= UNKNOWN_LEFT else left


def read_scrape(query: bytes) -> list[bytes]:
    """Return the requested info hashes, deduplicated and sorted as the response requires.

    Raises `RequestError`, including for a full scrape, whose response would be unbounded.
    """
    values = all_values(query, b"info_hash")[:MAX_SCRAPE_HASHES]
    if not values:
        raise RequestError("info_hash is missing: full scrapes are not supported")
    return sorted({check_id_length("info_hash", percent_decode(value)) for value in values})
