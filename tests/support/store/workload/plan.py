"""Derives a workload from a seed. The plan repeats exactly; the timing of the processes does not."""

from dataclasses import dataclass, replace
from pprint import pformat
from random import Random
from typing import Any, Literal

from forebay.api.v1alpha1 import StoreSpec
from forebay.runtime.memory import headroom
from forebay.store.budgets.fractions import MARGIN_SHARE
from forebay.store.budgets.memory_shares import MESSAGE_COPIES, STREAM_BYTES, MemoryShares
from forebay.store.replication.mirror import forwarding

MIB = 1 << 20
LARGEST_BODY = 16 * MIB - 1024
"""Leaves room for the address within the default `messages.maxSize`."""
FEW_DESCRIPTORS, FLOOD = 256, 300
"""A limit of open files, and a number of connections that exceeds it."""
OTHER_STREAMS = 80
"""Upper bound of the streams of publishers and workers."""
FAN_OUT, DEAD, IDLE = "all", "dead", "idle"
"""The address of all work queues, the queue for their dead letters, and a queue that stays empty."""
MESSAGE_BUDGET, BYTE_BUDGET, NAME_BUDGET = 90_000, 260 * MIB, 40_000
"""Publishing budgets of a workload, counted over all queues and replicas. These set its CPU time."""
NEIGHBOR = "neighbor"
"""The user and the virtual host of the second tenant."""
LEAKS = ("queues", "bindings", "retained", "sessions", "messages", "connections")


@dataclass(frozen=True)
class Publishers:
    """Streams that publish `count` messages in total, or until they stay blocked."""

    address: str
    size: int
    count: int
    streams: int
    batch: int
    names: Literal["none", "stream", "batch"]
    """The scope of a publisher name."""
    transient: bool
    priorities: int


@dataclass(frozen=True)
class Consumers:
    """Consumers of one queue. A `blocked` one reads and never settles, and a `deaf` one does not even read."""

    behavior: Literal["fast", "slow", "rejecting", "blocked", "deaf", "idle"]
    queue: str
    count: int
    prefetch: int
    connections: int
    late: bool
    """Whether they start after the publishers have finished."""


@dataclass(frozen=True)
class Fault:
    """An event that happens once the fraction `at` of the messages is sent, or the publishers have given up."""

    kind: Literal["kill", "kill mirror", "purge", "fill", "fill one", "slow syncs", "stall"]
    at: float


@dataclass(frozen=True)
class Plan:
    """One workload."""

    seed: int
    store: dict[str, Any]
    volume: int
    descriptors: int
    via_mirror: bool
    """Whether clients connect to a mirror, which forwards their calls."""
    queues: dict[str, dict[str, Any]]
    publishers: list[Publishers]
    consumers: list[Consumers]
    faults: list[Fault]
    workers: int
    """Consumers per queue that drain it in the end."""
    prefetch: int
    retry_every: int
    """Consumers requeue one in this many messages once; 0 for none."""
    leaks: tuple[str, ...] = ()
    """What a second tenant takes until it is stopped. The first then stays within its reserve."""

    def __str__(self) -> str:
        queues = {name: spec for name, spec in self.queues.items() if spec}
        shown = vars(self) | {"queues": (len(self.queues), queues)}
        return pformat(shown, width=160, sort_dicts=False)

    def floods(self, consumers: Consumers) -> bool:
        """Return whether idle consumers leave other clients no connections or streams."""
        streams = sum(each.count for each in self.consumers) + OTHER_STREAMS
        limit = self.store["memory"]["limit"]
        budget = MemoryShares.of(StoreSpec.model_validate({"memory": {"limit": limit}})).budget * (1 - 2 * MARGIN_SHARE)
        has_room = streams * STREAM_BYTES < budget
        if self.via_mirror:
            has_room &= streams * forwarding.STREAM_BYTES < headroom(limit)
        return consumers.behavior == "idle" and (consumers.connections > self.descriptors or not has_room)

    def targets(self, address: str) -> list[str]:
        """Return the queues that an address is routed to."""
        return list(self.queues) if address == FAN_OUT else [address]


def make_plan(seed: int) -> Plan:
    random = Random(seed)
    plan = _single_tenant(seed, random)
    return _with_neighbor(plan, random) if seed % 10 == 3 else plan


def _with_neighbor(plan: Plan, random: Random) -> Plan:
    """Make the tenant of a plan well-behaved, and add one that is not."""
    return replace(
        plan,
        store=plan.store | {"memory": {"limit": 192 * MIB}, "virtualHosts": [{"name": NEIGHBOR}]},
        volume=400 * MIB,
        descriptors=1024,
        via_mirror=False,
        queues={"q0": {}},
        publishers=[Publishers("q0", random.choice([100, 2000]), 3000, 4, 50, "stream", False, 1)],
        consumers=[Consumers("fast", "q0", 2, 1000, 2, late=False)],
        faults=[each for each in plan.faults if each.kind == "kill" and "mirrors" not in plan.store],
        leaks=tuple(sorted(random.sample(LEAKS, 4), key=LEAKS.index)),
    )


def _single_tenant(seed: int, random: Random) -> Plan:
    mirrors = random.choice([0, 0, 0, 0, 0, 0, 1, 2])
    memory = random.choice([128, 160, 192, 256]) * MIB
    largest = min(LARGEST_BODY, headroom(memory) // MESSAGE_COPIES - 1024)
    store = {
        "memory": {"limit": memory},
        "storage": {"freeLimit": 64 * MIB},
        "fsync": {"mode": random.choice(["always", "always", "always", "interval", "none"])},
        "index": random.choice(["memory", "memory", "disk"]),
    }
    if mirrors:
        store |= {"mirrors": mirrors, "minInSyncReplicas": random.choice([1, 2 if mirrors == 1 else None])}
    queues = {f"q{n}": _queue(random) if n < 3 else {} for n in range(random.choice([1, 1, 2, 3, 3, 40]))}
    descriptors = random.choice([FEW_DESCRIPTORS, 1024, 1024, 20_000])
    groups = random.choice([1, 1, 2, 3])
    kinds = ["kill", "kill", "purge", "fill", "slow syncs", *(["kill mirror", "fill one", "stall"] if mirrors else [])]
    return Plan(
        seed,
        store,
        volume=random.choice([160, 224, 400]) * MIB,
        descriptors=descriptors,
        via_mirror=bool(mirrors) and random.random() < 0.3,
        queues=queues,
        publishers=[_publishers(random, list(queues), largest, groups * (mirrors + 2) / 2) for _ in range(groups)],
        consumers=[_consumers(random, list(queues), descriptors) for _ in range(random.randrange(4))],
        faults=sorted(
            (Fault(kind, random.choice([0.2, 0.5, 0.8, 1])) for kind in random.sample(kinds, random.randrange(3))),
            key=lambda fault: fault.at,
        ),
        workers=1 if len(queues) > 3 else random.choice([1, 2, 8]),
        prefetch=random.choice([100, 1000, 65_535]),
        retry_every=random.choice([0, 50, 5000, 5000]),
    )


def _queue(random: Random) -> dict[str, Any]:
    """Return a queue's spec. Whatever a limit removes is dead-lettered, so the audit still expects it."""
    delay = random.choice(["50ms", "1h", "1h"])
    options = [
        (0.3, {"maxPriority": random.choice([3, 9, 255])}),
        (0.5, {"redelivery": {"delay": delay, "maxDelay": delay}}),
        (0.15, {"deliveryLimit": random.choice([1, 3])}),
        (0.1, {"ttl": "1s"}),
        (0.1, {"maxLengthBytes": "20MiB", "overflow": "DropHead", "alwaysPersistent": random.choice([False, None])}),
        (0.1, {"durable": False}),
    ]
    spec = {key: value for chance, fields in options if random.random() < chance for key, value in fields.items()}
    return {"alwaysPersistent": False} | spec


def _publishers(random: Random, queues: list[str], largest: int, shares: float) -> Publishers:
    """Return publishers that use 1/`shares` of the budgets."""
    address = FAN_OUT if random.random() < (0.8 if len(queues) > 3 else 0.3) else random.choice(queues[:3])
    shares *= len(queues) if address == FAN_OUT else 1
    size = random.choice([0, 100, 100, 3000, 3000, 20_000, 500_000, 500_000, 4 * MIB, largest])
    count = max(1, int(min(MESSAGE_BUDGET, BYTE_BUDGET / (size + 1)) / shares))
    batch = max(1, min(random.choice([50, 500, 5000]), random.choice([1, 1, 8]) * MIB // (size + 1)))
    names = random.choice(["none", "stream", "batch"])
    if names == "batch":
        count = min(count, int(NAME_BUDGET / shares), 2500)
        batch = 1
    streams = random.choice([1, 4, 32])
    return Publishers(address, size, count, streams, batch, names, random.random() < 0.15, random.choice([1, 4, 256]))


def _consumers(random: Random, queues: list[str], descriptors: int) -> Consumers:
    behavior = random.choice(["fast", "slow", "rejecting", "blocked", "deaf", "idle"])
    if behavior == "idle":
        count, connections = random.choice([(1200, 12), (FLOOD, FLOOD if descriptors < FLOOD else 20)])
        return Consumers(behavior, IDLE, count, 1000, connections, late=False)
    count = random.choice([1, 8, 40])
    prefetch = random.choice([10, 1000, 65_535])
    return Consumers(behavior, random.choice(queues[:3]), count, prefetch, min(count, 8), random.random() < 0.5)
