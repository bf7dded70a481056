"""Events that report peers connecting and disconnecting."""

from collections.abc import Hashable
from enum import Enum
from typing import NamedTuple


class PeerChange(Enum):
    """Kind of session change."""

    CONNECTED = "connected"
    DISCONNECTED = "disconnected"
    RECONNECTED = "reconnected"
    """The peer has restarted or lost its session, and a new session has replaced the old one.

    What the peer declared in the old session is no longer valid.
    """


class PeerEvent(NamedTuple):
    """A change of one session."""

    change: PeerChange
    peer_id: bytes
    address: Hashable
    previous: bytes | None = None
    """For a RECONNECTED event, the ID that the peer had in its previous session.

    It equals the current ID if the peer did not restart.
    """
    reason: str = ""
    """For DISCONNECTED, the cause."""
    resumed: bool = False
    """For a CONNECTED event, whether an existing session has resumed after an outage.

    A resumed session keeps its declarations and samples.
    """
