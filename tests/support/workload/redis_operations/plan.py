"""The operations that a seed selects."""

from random import Random
from typing import NamedTuple

STEPS = 4
COMMON = (
    "restart_replica",
    "restart_replica_without_volume",
    "restart_master",
    "replace_master",
    "fail_over",
    "stall_failover",
    "cut_off_replica",
    "restart_everything",
)
OPERATIONS = {
    "sentinel": (
        *COMMON,
        "restart_master_without_volume",
        "restart_sentinel_without_volume",
        "fail_over_during_resynchronization",
    ),
    "cluster": (*COMMON, "reshard"),
}


class Step(NamedTuple):
    operation: str
    restarts_node: bool
    """Whether the node restarts before it delivers, so that its memory cannot hide a loss."""


class Plan(NamedTuple):
    seed: int
    steps: dict[str, list[Step]]
    """By deployment."""


def make_plan(seed: int) -> Plan:
    random = Random(seed)
    steps = {
        deployment: [Step(each, random.random() < 0.5) for each in random.sample(operations, STEPS)]
        for deployment, operations in OPERATIONS.items()
    }
    return Plan(seed, steps)
