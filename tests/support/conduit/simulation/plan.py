"""Chooses the machines, the load and the faults of a seed."""

from dataclasses import dataclass, field
from enum import StrEnum, auto
from random import Random

ROUND_TRIPS = (0.001, 0.02, 0.2, 0.6)
FAULT_SECONDS = (0.02, 0.3, 1, 3, 7, 12)
"""The longer ones outlast a lease, and then a short resume period."""
SMALL_QUEUE = 4
SMALL_WINDOW = 8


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
    CRASH = auto()
    STOP = auto()
    """The program ends normally, and starts again."""
    FREEZE = auto()
    REDIS_OUTAGE = auto()
    SLOW_REDIS = auto()
    UNSUBSCRIBED = auto()
    UNREAD = auto()
    """The program does not read its subscription."""
    REVOKED = auto()
    """One node takes away the device's right to publish its URI."""
    GRANTED = auto()
    """The nodes give the device a further right."""
    OVERSIZED = auto()
    """One call exceeds the size limit of a gRPC request."""


@dataclass(frozen=True)
class Load:
    """The `deliver` calls of one publisher. Each call has a task of its own."""

    calls_per_second: float
    samples_per_call: int
    sample_bytes: int
    durable: bool
    skip_suspended: bool
    congestion: str
    deadline: float
    """Seconds that samples wait for window space; 0 is unlimited."""
    merge: bool
    timeout_factor: float
    """The timeout of a call, as a multiple of the time that it needs without faults."""


@dataclass(frozen=True)
class Subscriber:
    """A plain subscription."""

    queue_samples: int
    slow: str
    """The overflow policy of a gRPC client."""


@dataclass(eq=False)
class Machine:
    kind: Kind
    name: str
    host: str
    round_trip: float
    """Of the machine's own link. A path between two machines has the longer of their round trips."""
    node: "Machine | None" = field(default=None, repr=False)
    """The ConduitNode that a gRPC client or a Shovel uses."""
    load: Load | None = None
    subscriber: Subscriber | None = None
    has_archive: bool = False
    """Whether a node has a durable subscription."""
    keeps_identity: bool = True
    """Whether a device has the same peer ID and port after a restart."""

    @property
    def uri(self):
        return f"/plant/{self.name}/value"


@dataclass(frozen=True)
class Fault:
    kind: FaultKind
    machine: Machine
    start: float
    seconds: float

    def __str__(self):
        return f"{self.kind} of {self.machine.name} for {self.seconds} s"


class Plan:
    """Everything that a seed decides before the run."""

    def __init__(self, seed):
        self._random = Random(seed)
        choose = self._random.choice
        self.has_device_keys = choose((False, True))
        self.resume_period = choose((2, 2, 6))
        self.window_samples = choose((SMALL_WINDOW, None, None))
        """The size of every transmit window, or None for the default."""
        self._queue_samples = choose((SMALL_QUEUE, 16_384, 16_384, 16_384))
        self.machines = []
        self.nodes = [self._add_node() for _ in range(choose((1, 2)))]
        self._add_programs()
        self.faults = self._choose_faults()

    @property
    def devices(self):
        return [machine for machine in self.machines if machine.kind is Kind.DEVICE]

    @property
    def publishers(self):
        return [machine for machine in self.machines if machine.load]

    @property
    def revoking_node(self):
        """The node that revokes rights. It has a durable subscription if any node has one."""
        return max(self.nodes, key=lambda node: node.has_archive)

    @property
    def has_bottleneck(self):
        """Whether a small window or queue limits the rate, so that concurrent calls can time out without a fault."""
        return bool(self.window_samples) or self._queue_samples == SMALL_QUEUE

    @property
    def longest_round_trip(self):
        return max(machine.round_trip for machine in self.machines if machine.node is None)

    def call_seconds(self, publisher):
        """Return the most time that a call of a publisher needs without faults and bottlenecks."""
        grpc_round_trip = publisher.round_trip if publisher.node else 0
        return 0.3 + 2 * grpc_round_trip + 2 * self.longest_round_trip

    def _add(self, kind, round_trips=ROUND_TRIPS):
        number = len(self.machines) + 1
        machine = Machine(kind, f"{kind}{number}", f"192.0.2.{number}", self._random.choice(round_trips))
        if kind in (Kind.CLIENT, Kind.SHOVEL):
            machine.node = self._random.choice(self.nodes)
        if kind is Kind.DEVICE and not self.has_device_keys:
            machine.keeps_identity = self._random.random() < 0.7
        self.machines.append(machine)
        return machine

    def _add_node(self):
        node = self._add(Kind.NODE, ROUND_TRIPS[:3])
        node.has_archive = self._random.random() < 0.45
        return node

    def _add_programs(self):
        choose = self._random.choice
        has_archive = any(node.has_archive for node in self.nodes)
        for _ in range(choose((1, 1, 2))):
            publisher = self._add(choose((Kind.CLIENT, Kind.CLIENT, Kind.DEVICE, Kind.DEVICE, Kind.SHOVEL)))
            publisher.load = self._choose_load(durable=has_archive and self._random.random() < 0.7)
        # With many subscribers, one of them would always have a sample, and hide a false confirmation.
        for _ in range(choose((0, 1, 1) if has_archive else (1, 1, 1, 2))):
            self._add_subscriber(choose((Kind.CLIENT, Kind.DEVICE, Kind.DEVICE)))
        # Devices are not peers of each other, and nodes do not forward samples.
        reaches_devices = has_archive or any(machine.subscriber and machine.node for machine in self.machines)
        if not reaches_devices and any(device.load for device in self.devices):
            self._add_subscriber(Kind.CLIENT)
        for device in self.devices:
            if device.load and device.load.durable and self._random.random() < 0.7:
                device.subscriber = Subscriber(16_384, "hold")

    def _add_subscriber(self, kind):
        self._add(kind).subscriber = Subscriber(self._queue_samples, self._random.choice(("end", "drop", "hold")))

    def _choose_load(self, *, durable):
        choose = self._random.choice
        congestion = choose(("block", "block", "spill", "spill", "drop")) if self.window_samples else "block"
        return Load(
            calls_per_second=choose((1, 2, 5)),
            samples_per_call=choose((1, 1, 5)),
            sample_bytes=choose((0, 0, 0, 1500)),
            durable=durable,
            skip_suspended=choose((False, True)),
            congestion=congestion,
            deadline=choose((0, 0, 1)) if self.window_samples and congestion == "block" else 0,
            merge=choose((False, False, True)),
            timeout_factor=choose((1.2, 50)),
        )

    def _choose_faults(self):
        """Faults interact only if they hit the same machines at about the same time."""
        random = self._random
        weights = [2 if machine.load else 1 for machine in self.machines]
        targets = random.choices(self.machines, weights, k=random.choice((1, 2, 4)))
        first = random.choice((0, 3, 3, 3))
        period = random.choice((1, 4))
        faults = []
        for machine in random.choices(targets, k=random.randint(1, 5)):
            kind = random.choice(self._possible_faults(machine))
            faults.append(Fault(kind, machine, first + random.uniform(0, period), random.choice(FAULT_SECONDS)))
        # A revoked device needs a few seconds to open its next session.
        faults += (
            Fault(FaultKind.REVOKED, device, random.uniform(0, 4), random.choice((3, 7)))
            for device in self.devices
            if self.has_device_keys and device.load and random.random() < 0.6
        )
        return faults

    def _possible_faults(self, machine):
        kinds = [FaultKind.OUTAGE, FaultKind.CRASH]
        if machine.node is None:
            kinds += [FaultKind.DEAF, FaultKind.LOSS, FaultKind.STOP, FaultKind.FREEZE]
        if machine.kind is Kind.NODE:
            kinds += [FaultKind.REDIS_OUTAGE, FaultKind.SLOW_REDIS]
        if machine.node and machine.load:
            kinds += [FaultKind.FLAPPING] * 2
        if machine.kind is Kind.CLIENT and machine.load:
            kinds += [FaultKind.OVERSIZED]
        if machine.subscriber:
            kinds += [FaultKind.UNSUBSCRIBED, FaultKind.UNREAD]
        if machine.kind is Kind.DEVICE and self.has_device_keys:
            kinds += [FaultKind.GRANTED]
        return kinds
