"""The protocol-independent form of a client's announce."""

from dataclasses import dataclass
from enum import StrEnum

ANNOUNCER_ID_BYTES = 4
MAX_HOPS = 8
"""Maximum number of announcers that may forward one announce before it is treated as a forwarding loop."""
MAX_VIA_BYTES = MAX_HOPS * ANNOUNCER_ID_BYTES


class Event(StrEnum):
    """The change in a client's download since its last announce (BEP 3, 21)."""

    NONE = ""
    STARTED = "started"
    STOPPED = "stopped"
    COMPLETED = "completed"
    PAUSED = "paused"
    """A partial seed: the client has all the files it wants, but not the whole torrent."""


# Aliases for the hot path: looking up an enum member costs as much as a function call.
STARTED, STOPPED, COMPLETED, PAUSED = Event.STARTED, Event.STOPPED, Event.COMPLETED, Event.PAUSED


# Not frozen, because a frozen dataclass takes five times as long to create, and every request creates one.
@dataclass(slots=True)
class Announce:
    """One client's announce. Treat it as immutable."""

    info_hash: bytes
    """The torrent's info hash, 20 bytes long."""
    peer_id: bytes
    """The client's peer ID, 20 bytes long."""
    port: int
    """The client's listening port, from 1 to 65535. It may be 0 only with `STOPPED`."""
    uploaded: int
    """Bytes that the client has uploaded."""
    downloaded: int
    """Bytes that the client has downloaded."""
    left: int | None
    """Bytes still to download. None means unknown, which counts as a leecher."""
    event: Event
    numwant: int | None
    """Number of peers requested; None selects the tracker's default."""
    key: bytes
    """The announce's `key` parameter, which identifies the client even if its IP address changes.

    It is stored in decoded form, has at most 32 bytes, and is empty if the client sent none.
    """
    address: bytes
    """Source address, 4 or 16 bytes. An IPv4-mapped IPv6 address is stored as IPv4."""
    compact: bool = True
    """Whether to return peers in compact form (BEP 23) instead of as dictionaries."""
    no_peer_id: bool = False
    """Whether to omit peer ids from peer dictionaries."""
    via: bytes = b""
    """The concatenated IDs of the announcers that have forwarded this announce, in order."""
