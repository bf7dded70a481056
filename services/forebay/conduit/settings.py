"""Defaults and limits for the gRPC clients of a node."""

from dataclasses import dataclass
from math import inf

from forebay.protocols.conduit.reliability.publisher import Congestion


@dataclass(frozen=True)
class ClientSettings:
    """Publisher defaults and client quotas."""

    congestion: Congestion = Congestion.BLOCK
    """Default congestion policy."""
    deadline: float = inf
    """Default number of seconds that a publisher's samples may wait for space in the transmit window."""
    resources: int = 10_000
    """The maximum number of resources, URI selections and liveliness tokens that clients may declare.

    The limit applies to their total across all clients. Bindings and Answer streams count toward it too.
    """
    publishers: int = 10_000
    """Maximum publishers of all clients together."""
    subscribers: int = 10_000
    """Maximum subscribers of all clients together."""
    queued_samples: int = 16_384
    """Maximum number of unread samples in a subscriber's queue."""
    queued_bytes: int = 64 << 20
    """Size of a subscriber's unread samples at which its queue is full."""
    spill_buffer_bytes: int = 16 << 20
    """Size in bytes of a publisher's in-memory buffer for the samples that are to be spilled to Redis.

    The batch that fills the buffer is accepted whole, and so may exceed this size.
    """
    durable_subscriptions: int = 64
    discovery_timeout: float = 5.0
    """Maximum seconds after startup for which publishers wait for the peers' subscriptions."""
