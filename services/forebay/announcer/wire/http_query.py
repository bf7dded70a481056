"""The parameters of a query, as they stand there: not yet decoded."""

from binascii import a2b_qp
from functools import lru_cache

from forebay.announcer.announce import Announce, Event
from forebay.announcer.errors import RequestError

MAX_SCRAPE_HASHES = 74
"""Torrents of one scrape that are answered; BEP 15 names it, and BEP 48 leaves it to the tracker."""
MAX_KEY_BYTES = 32
"""Octets of a key that count."""
UNKNOWN_LEFT = 2**64 - 1
"""What clients tell to be left that do not know it."""
_EVENTS = {event.value.encode(): event for event in Event}


def parameters(query: bytes) -> dict[bytes, bytes]:
    """Names and values. The last of a name wins; one without `=` is empty."""
    parts = query.split(b"&")
    try:
        return dict([part.split(b"=", 1) for part in parts])
    except ValueError:  # one without `=`, which is rare
        return {name: value for name, _, value in [part.partition(b"=") for part in parts]}


def all_values(query: bytes, name: bytes) -> list[bytes]:
    """All values of a name, in their order."""
    begin = name + b"="
    return [part[len(begin) :] for part in query.split(b"&") if part.startswith(begin)]


def whole_number(value: bytes | None) -> int | None:
    """A number of at most 20 digits; None for anything else."""
    return int(value) if value and len(value) <= 20 and value.isdigit() else None


def check_id_length(name: str, value: bytes) -> bytes:
    """What is said to be a hash or a peer id, when it is of that length. Raises `RequestError`."""
    if len(value) == 20:
        return value
    raise RequestError(f"{name} has {len(value)} octets, not 20" if value else f"{name} is missing")


def percent_decode(value: bytes) -> bytes:
    """Decode once. A plus stands for itself: clients send it bare where a hash has its octet.

    Raises `RequestError` when a percent sign is not followed by two hexadecimal digits, or there is a line break.
    """
    escapes = value.count(b"%")
    if not escapes:
        return value
    if b"\n" in value or b"\r" in value:
        raise RequestError("a line break")
    if b"=" in value:
        value = value.replace(b"=", b"%3D")
        escapes = value.count(b"%")
    # Quoted-printable is the same but for the sign, and its decoder is six times as fast as a loop would be. What is
    # wrongly encoded it passes in one way or another, never for two octets less, as it does with what is right.
    decoded = a2b_qp(value.replace(b"%", b"="))
    if len(value) - len(decoded) != 2 * escapes:
        raise RequestError("a percent sign without two hexadecimal digits")
    return decoded


def read_announce(query: bytes, address: bytes) -> Announce:
    """Read an announce that came from an address, of 4 or 16 octets.

    Raises `RequestError`.
    """
    fields = parameters(query)
    field = fields.get
    event = _EVENTS.get(field(b"event", b""))
    if event is None:
        raise RequestError("invalid event")
    return Announce(
        info_hash=_info_hash(query, fields),
        peer_id=check_id_length("peer_id", percent_decode(field(b"peer_id", b""))),
        port=_port(field(b"port"), event),
        uploaded=whole_number(field(b"uploaded")) or 0,
        downloaded=whole_number(field(b"downloaded")) or 0,
        left=known_left(whole_number(field(b"left"))),
        event=event,
        numwant=whole_number(field(b"numwant")),
        key=percent_decode(field(b"key", b""))[:MAX_KEY_BYTES],
        address=address,
        compact=field(b"compact") != b"0",
        no_peer_id=field(b"no_peer_id") == b"1",
    )


def _info_hash(query: bytes, fields: dict[bytes, bytes]) -> bytes:
    if len(fields) <= query.count(b"&") and len(all_values(query, b"info_hash")) > 1:
        raise RequestError("more than one info_hash")
    return _decoded_hash(fields.get(b"info_hash", b""))


@lru_cache(4096)
def _decoded_hash(value: bytes) -> bytes:
    """The same few torrents are asked for time and again."""
    return check_id_length("info_hash", percent_decode(value))


def _port(value: bytes | None, event: Event) -> int:
    port = whole_number(value)
    if port is None or not port_is_valid(port, event):
        raise RequestError("invalid port")
    return port


def port_is_valid(port: int, event: Event) -> bool:
    """Whether a client may tell this port: one that has stopped need not have any."""
    return 0 < port < 65536 or (port == 0 and event is Event.STOPPED)


def known_left(left: int | None) -> int | None:
    """What is left, None where the client does not know."""
    return None if left is None or left >= UNKNOWN_LEFT else left


def read_scrape(query: bytes) -> list[bytes]:
    """The info hashes that are asked for, each once, sorted, as the answer wants them.

    Raises `RequestError`, also for a scrape of all torrents: its answer would have no bounds.
    """
    values = all_values(query, b"info_hash")[:MAX_SCRAPE_HASHES]
    if not values:
        raise RequestError("info_hash is missing: name the torrents")
    return sorted({check_id_length("info_hash", percent_decode(value)) for value in values})
