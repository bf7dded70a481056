"""Turns a seed into flows of samples, the behavior of their subscribers, and restarts."""

from random import Random
from typing import NamedTuple

NODES = ("east", "west")
CLIENTS = ("python", "stub", "device")
METHODS = ("deliver", "publish")
SLOW_OPTIONS = ("SLOW_UNSPECIFIED", "SLOW_END", "SLOW_DROP", "SLOW_HOLD")
EXITS = {"python": ("close", "detach"), "stub": ("close", "detach", "abandon"), "device": ("close", "detach")}
"""A subscriber ends its subscription, or its whole attachment or node, or leaves without ever opening its stream."""


class Traffic(NamedTuple):
    count: int
    size: int
    batch: int


LIGHT = (Traffic(12, 8, 1), Traffic(600, 100, 50), Traffic(4000, 8, 500), Traffic(24, 70_000, 4))
HEAVY = (Traffic(60_000, 8, 20_000), Traffic(50_000, 200, 2500))
"""Batches above a default queue's limit, and more than that queue and gRPC's buffers hold together."""
SHOVELED = Traffic(4000, 100, 500)
BACKLOG = Traffic(1600, 10_000, 200)
"""It fits into a default queue, but not into gRPC's buffers."""


class Visit(NamedTuple):
    """One subscription. It stalls for `lag` seconds, and leaves for `away` seconds once it has handled `quota`."""

    quota: int | None = None
    lag: float = 0
    queued_samples: int = 0
    exit: str = "close"
    away: float = 0


class Reader(NamedTuple):
    """A subscribing program. After its visits it subscribes for good."""

    client: str
    node: str
    slow: str
    visits: tuple[Visit, ...]


class Flow(NamedTuple):
    """The only sender of a URI, and its subscribers."""

    uri: str
    client: str
    method: str
    node: str
    traffic: Traffic
    seconds: float
    """The sum of the pauses between its batches."""
    readers: tuple[Reader, ...]
    is_backlog: bool = False
    """Whether it is all confirmed before the first restart, which its subscribers wait for."""


class Round(NamedTuple):
    flows: tuple[Flow, ...]
    restarts: tuple[tuple[float, str], ...]
    """Each has a delay and a node."""


def make_plan(seed: int) -> list[Round]:
    random = Random(seed)
    restarts = tuple((random.uniform(0.1, 1), random.choice(NODES)) for _ in range(random.choice([1, 1, 2])))
    shovel_first = random.random() < 0.5
    return [
        Round(_flows(random, "calm", has_shovel=shovel_first), ()),
        Round((*_flows(random, "restart", has_shovel=not shovel_first), _backlog(random, restarts[0][1])), restarts),
    ]


def _backlog(random: Random, node: str) -> Flow:
    readers = tuple(Reader(each, node, random.choice(SLOW_OPTIONS), (Visit(lag=0.5),)) for each in ("python", "stub"))
    return Flow("/restart/backlog", "python", "deliver", node, BACKLOG, 0, readers, is_backlog=True)


def _flows(random: Random, name: str, *, has_shovel: bool) -> tuple[Flow, ...]:
    kinds = random.sample([(client, method) for client in CLIENTS for method in METHODS], 4)
    senders = [(*kind, random.choice(LIGHT)) for kind in kinds]
    senders.append((random.choice(CLIENTS), random.choice(METHODS), random.choice(HEAVY)))
    if has_shovel:
        senders.append(("shovel", "deliver", SHOVELED))
    return tuple(_flow(random, f"/{name}/{index}", *sender) for index, sender in enumerate(senders))


def _flow(random: Random, uri: str, client: str, method: str, traffic: Traffic) -> Flow:
    # Nodes do not forward samples from one device to another.
    clients = ("python", "stub") if client == "device" else ("python", "stub", *CLIENTS)
    readers = tuple(_reader(random, random.choice(clients), traffic) for _ in range(random.choice([1, 1, 1, 2])))
    return Flow(uri, client, method, random.choice(NODES), traffic, random.choice([0, 0.8, 1.6]), readers)


def _reader(random: Random, client: str, traffic: Traffic) -> Reader:
    visits = tuple(
        Visit(
            quota=random.randint(1, traffic.count // random.choice([1, 3, 10])),
            lag=random.choice([0, 0.1, 0.3, 1.3]),
            queued_samples=0 if traffic in HEAVY else random.choice([0, random.randint(1, traffic.batch)]),
            exit=random.choice(EXITS[client]),
            away=random.choice([0, 0, 0.2]),
        )
        for _ in range(random.randint(0, 3))
    )
    slow = "SLOW_HOLD" if client == "device" else random.choice(SLOW_OPTIONS)
    return Reader(client, random.choice(NODES), slow, visits)
