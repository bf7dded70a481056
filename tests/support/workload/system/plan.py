"""Chooses the features and steps of a seed."""

from dataclasses import dataclass
from random import Random
from typing import NamedTuple

from support.workload.system import bulk, queues, removals, shovels
from support.workload.system.archive import Archive, ArchiveWithoutJvm
from support.workload.system.feature import Feature
from support.workload.system.ordering import OrderingKeys
from support.workload.system.resends import Resends

COMMON_FEATURES = (queues.ShopOrders, queues.LabOrders, removals.Removals, removals.Wills)
STORE_FEATURES = (queues.Session, queues.LengthLimit, queues.Retries, queues.SharedWorkers)
SHOVEL_FEATURES = (
    shovels.ToStore,
    shovels.ToFullQueue,
    shovels.ToCleanSession,
    shovels.ThroughConduit,
    shovels.ThroughRouter,
    shovels.ToOutfeed,
)
WITH_REDIS = {shovels.ThroughConduit, shovels.ToOutfeed}

CHANGES = ("apply", "narrow", "reload_invalid", "rotate", "back_up", "pause")
OUTAGES = ("restart", "kill", "restore")
FAILOVERS = ("hand_over", "kill_primary", "roll_out")
"""These need mirrors."""
WITHOUT_MIRRORS = {"reload_invalid", "restore"}
"""These need a Store that `forebay up` runs."""
CRASHES = {"kill", "kill_primary", "restore"}
"""These can undo the acknowledgements of the previous step."""
DISCONNECTING = {"narrow", *OUTAGES, *FAILOVERS}
"""These may end the connections of applications."""
AFTER_BURST = {"restore", "backfill", "replay", "compact"}


class Step(NamedTuple):
    """A burst of `count` messages for each feature, and an action."""

    action: str
    during_burst: bool
    live_consumers: bool
    """Whether consumers run throughout. Otherwise the action meets a backlog."""
    count: int
    size: int

    @property
    def interruptions(self) -> int:
        """How often the action can cut off one client."""
        return 3 if self.action == "roll_out" else int(self.action in DISCONNECTING)


@dataclass(frozen=True)
class Plan:
    seed: int
    """Decides the features' tenants and protocols."""
    features: tuple[type[Feature], ...]
    steps: tuple[Step, ...]

    @property
    def has_mirrors(self) -> bool:
        return any(step.action in FAILOVERS for step in self.steps)

    def __str__(self) -> str:
        features = ", ".join(each.__name__ for each in self.features)
        return "\n".join([f"features: {features}", *(f"{number}. {step}" for number, step in enumerate(self.steps, 1))])


def make_plan(seed: int) -> Plan:
    """Only the seeds that end in 9 start a JVM: alternately for an archive and for a compaction.

    Those that end in 3 or 5 have mirrors. Those that end in 1 or 3 flood the log, if they have a crash.
    Those that end in 7 or 8 have an archive without a JVM, unless they have a restore.
    Those that end in 2 or 5 have a queue with an ordering key, and one with a deduplication window.
    """
    random = Random(seed)
    features = [*COMMON_FEATURES, *random.sample(STORE_FEATURES, 2), *random.sample(SHOVEL_FEATURES, 2)]
    # A restore rightly stops an archive.
    outages = [each for each in OUTAGES if each != "restore" or seed % 20 != 9]
    actions = [*random.sample(CHANGES, 2), random.choice(outages)]
    if seed % 20 == 9:
        features.append(Archive)
        actions += ["backfill", "replay"]
    elif seed % 20 == 19:
        features = [*dict.fromkeys([*features, shovels.ToOutfeed])]
        actions.append("compact")
    else:
        actions.append(random.choice([*outages, *["kill_redis"] * 3 * len(WITH_REDIS.intersection(features))]))
    if seed % 10 in (3, 5):
        others = [each for each in actions if each not in WITHOUT_MIRRORS]
        actions = random.sample(others, min(2, len(others)))
        actions += ["kill_primary", random.choice(["hand_over", "roll_out"])]
        features.append(bulk.Camera)
    if seed % 10 in (1, 3) and CRASHES.intersection(actions):
        features.append(bulk.Flood)
    if seed % 10 in (7, 8) and "restore" not in actions:
        features.append(ArchiveWithoutJvm)
    if seed % 10 in (2, 5):
        features += [OrderingKeys, Resends]
    random.shuffle(actions)
    return Plan(seed, tuple(features), tuple(_make_step(action, random) for action in actions))


def _make_step(action: str, random: Random) -> Step:
    during_burst = action in FAILOVERS or (action not in AFTER_BURST and random.random() < 0.6)
    live_consumers = action != "compact" and random.random() < 0.4
    return Step(action, during_burst, live_consumers, random.choice([12, 30]), random.choice([0, 100, 20_000]))
