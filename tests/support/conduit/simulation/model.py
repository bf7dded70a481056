"""The parts of a plan: machines, their load, and their faults."""

from dataclasses import dataclass, field
from enum import StrEnum, auto

GROUP = "239.255.0.1", 7447
ALL_URIS = "/plant/**"
VALUES = "/plant/*/value"
"""The URIs of the `deliver` calls."""
NOISE = "/plant/*/noise"
"""The URIs of the other samples that share their conduits."""


class Kind(StrEnum):
    NODE = auto()
    """A ConduitNode."""
    DEVICE = auto()
    """A program with an embedded node, which is a peer of every ConduitNode."""
    CLIENT = auto()
    """A program that is attached to one ConduitNode over gRPC."""
    SHOVEL = auto()
    """The destination side of a Shovel."""


class FaultKind(StrEnum):
    OUTAGE = auto()
    """No datagram gets in or out. A gRPC connection is reset, and cannot be opened again."""
    DEAF = auto()
    """Datagrams get out, but not in."""
    LOSS = auto()
    """Some datagrams are lost, and the others are reordered."""
    FLAPPING = auto()
    """The gRPC connection is reset whenever a batch has been written, before its outcome returns."""
    LAG = auto()
    """The messages of `DrainPublisher` are late, and may arrive after those of later calls or a reconnect."""
    STREAM_LAG = auto()
    """The responses of the Publish stream are late, but stay in order."""
    CRASH = auto()
    STOP = auto()
    """The program ends normally, and starts again."""
    FREEZE = auto()
    REDIS_OUTAGE = auto()
    POWER_FAILURE = auto()
    """An outage after which Redis has only what was on its disk."""
    SLOW_REDIS = auto()
    FLAKY_REDIS = auto()
    """Some commands, and some replies, are lost with their connection."""
    UNSUBSCRIBED = auto()
    LEFT = auto()
    """The program closes one of its two subscriptions for good."""
    UNREAD = auto()
    """The program does not read its subscription."""
    REVOKED = auto()
    """One node takes away the device's right to publish its URI."""
    GRANTED = auto()
    """The nodes give the device a further right."""
    OVERSIZED = auto()
    """One call exceeds the size limit of a gRPC request."""
    BURST = auto()
    """The program makes so many calls at once that they share their confirmations."""
    CANCELLED = auto()
    """The program cancels all its calls."""
    CLOSED = auto()
    """A device closes its publisher in spite of its calls, and opens another."""
    LIMITED = auto()
    """A device that starts meanwhile accepts no large samples. It restarts when this ends."""
    CHURN = auto()
    """The program keeps closing its subscription and opening a new one."""
    MOVED = auto()
    """The gRPC connection is reset, and the next one leads to the other node."""
    DELETED = auto()
    """The node's durable subscription is deleted, and then created again."""


class Wait(StrEnum):
    """How long a call has to wait for a subscription that lasts."""

    ALWAYS = auto()
    DURING_SESSION = auto()
    NEVER = auto()


@dataclass(frozen=True)
class Load:
    """The `deliver` calls of one publisher. Each call has a task of its own."""

    calls_per_second: float
    samples_per_call: tuple[int, ...]
    """Each call picks one of the values of this field and of the next three."""
    sample_bytes: tuple[int, ...]
    durable: tuple[bool, ...]
    skip_suspended: tuple[bool, ...]
    congestion: str
    deadline: float
    """Seconds that samples wait for window space; 0 is unlimited."""
    merge: bool
    timeout_factors: tuple[float, ...]
    """The timeouts of the calls, as multiples of the time that they need without faults."""
    switching: bool
    has_noise: bool
    """Whether the program also publishes without `deliver`, on the same publisher and on another."""


@dataclass(frozen=True)
class Subscriber:
    """A plain subscription."""

    queue_samples: int
    slow: str
    """The overflow policy of a gRPC client."""
    pattern: str = ALL_URIS
    read_seconds: float = 0
    """The time that the program needs for each delivery."""
    has_callback: bool = False
    """Whether a device reads with a callback, for which its node waits when it closes."""
    has_twin: bool = False
    """Whether the program has an earlier subscription, which it always reads and never closes."""


@dataclass(eq=False)
class Machine:
    kind: Kind
    name: str
    host: str
    round_trip: float
    """Of the machine's own link. A path between two machines has the longer of their round trips."""
    node: Machine | None = field(default=None, repr=False)
    """The ConduitNode that a gRPC client or a Shovel uses."""
    load: Load | None = None
    subscriber: Subscriber | None = None
    has_archive: bool = False
    """Whether a node has a durable subscription."""
    has_second_archive: bool = False
    """Whether it has another one, which is never deleted."""
    drops_oldest: bool = False
    """Whether these subscriptions drop samples instead of delaying their publishers."""
    syncs_writes: bool = True
    """Whether the node's Redis syncs every write. Otherwise, the subscription has to wait for the disk."""
    is_in_group: bool = False
    """Whether a node or a device is a member of the multicast group."""
    keeps_identity: bool = True
    """Whether a device has the same peer ID and port after a restart."""

    @property
    def uri(self):
        return VALUES.replace("*", self.name)

    @property
    def noise_uri(self):
        return NOISE.replace("*", self.name)

    @property
    def peer(self):
        """The machine that speaks the conduit protocol for this one."""
        return self.node or self


@dataclass(frozen=True)
class Fault:
    kind: FaultKind
    machine: Machine
    start: float
    seconds: float

    def __str__(self):
        return f"{self.kind} of {self.machine.name} for {self.seconds} s"
