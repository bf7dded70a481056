"""The protocol-independent form of a client's announce."""

from dataclasses import dataclass
from enum import StrEnum

ANNOUNCER_ID_BYTES = 4
MAX_HOPS = 8
"""An announce that has passed this many announcers is taken for a loop."""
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
    """20 bytes."""
    peer_id: bytes
    """20 bytes."""
    port: int
    """1 to 65535; 0 only with `STOPPED`."""
    uploaded: int
    """Bytes."""
    downloaded: int
    """Bytes."""
    left: int | None
    """Bytes still to download. None means unknown, which counts as a leecher."""
    event: Event
    numwant: int | None
    """Number of peers requested; None selects the tracker's default."""
    key: bytes
    """Identifies the client across address changes. Decoded, at most 32 bytes, and empty if absent."""
    address: bytes
    """Source address, 4 or 16 bytes. An IPv4-mapped IPv6 address is stored as IPv4."""
    compact: bool = True
    """Whether to return peers in compact form (BEP 23) instead of as dictionaries."""
    no_peer_id: bool = False
    """Whether to omit peer ids from peer dictionaries."""
    via: bytes = b""
    """The IDs of the announcers that have forwarded it, in order."""
