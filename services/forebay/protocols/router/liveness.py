"""Heartbeat timing between a client process and its router.

gRPC delivers a message only when all of it has arrived, and heartbeats wait behind it. A connection can therefore look
dead while it transfers a large message. To prevent that, the sender first announces the size of a large message, and
the receiver extends its timeout accordingly.
"""

from typing import NamedTuple

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.message import MAX_MESSAGE_BYTES

DEFAULT_MISSED_HEARTBEATS = 3
"""Default number of missed heartbeats after which the connection to a router counts as dead.

It applies if the router announces no number of its own.
"""
MIN_BYTES_PER_SECOND = 16_000
"""The slowest transfer rate that the heartbeat timeout allows for while a large message is being received."""


class HeartbeatTerms(NamedTuple):
    """The heartbeat settings of the connection between a client process and its router."""

    interval: float
    """Seconds between heartbeats."""
    missed: int

    @classmethod
    def of(cls, welcome: pb.Welcome) -> HeartbeatTerms:
        """Return the heartbeat settings that a router has announced in its `Welcome` message."""
        return cls(welcome.heartbeat_ms / 1000, welcome.missed_heartbeats or DEFAULT_MISSED_HEARTBEATS)

    @property
    def timeout(self) -> float:
        """Seconds of silence after which the other side counts as dead."""
        return self.interval * self.missed

    @property
    def unannounced_bytes(self) -> int:
        """Size in bytes of the largest message that is sure to arrive within the heartbeat timeout.

        The size of a larger message must be announced first. Otherwise the receiver could mistake a slow transfer for a
        dead connection.
        """
        return int((self.timeout - self.interval) * MIN_BYTES_PER_SECOND)


def transfer_seconds(announced: int) -> float:
    """Return the seconds to add to the heartbeat timeout while `announced` bytes are being received."""
    return min(announced, MAX_MESSAGE_BYTES) / MIN_BYTES_PER_SECOND
