"""Computes the status, conditions and Events of each resource kind. No I/O.

A status is rebuilt from the old one and the latest observations, and written only if `status_patch` returns a patch.
"""

from forebay_operator.conditions.announcer import announcer_status
from forebay_operator.conditions.common import ConditionState, ResourceIssue, is_paused, paused_status, set_condition
from forebay_operator.conditions.compaction import CompactionProgress, compaction_status
from forebay_operator.conditions.conduitnode import conduitnode_status
from forebay_operator.conditions.events import Event, transition_events
from forebay_operator.conditions.forwarder import forwarder_status
from forebay_operator.conditions.outfeed import outfeed_status
from forebay_operator.conditions.patch import status_patch
from forebay_operator.conditions.peerfeed import peerfeed_status
from forebay_operator.conditions.router import router_status
from forebay_operator.conditions.routerlink import routerlink_status
from forebay_operator.conditions.service import with_warnings
from forebay_operator.conditions.shovel import shovel_status
from forebay_operator.conditions.spill import spill_status
from forebay_operator.conditions.store import RolloutStep, out_of_sync, rollout_step, store_status
from forebay_operator.conditions.store_definitions import definition_status, policy_status
from forebay_operator.conditions.storequeue import storequeue_status
from forebay_operator.conditions.workload import Workload, diagnose_pod

__all__ = [
    "CompactionProgress",
    "ConditionState",
    "Event",
    "ResourceIssue",
    "RolloutStep",
    "Workload",
    "announcer_status",
    "compaction_status",
    "conduitnode_status",
    "definition_status",
    "diagnose_pod",
    "forwarder_status",
    "is_paused",
    "out_of_sync",
    "outfeed_status",
    "paused_status",
    "peerfeed_status",
    "policy_status",
    "rollout_step",
    "router_status",
    "routerlink_status",
    "set_condition",
    "shovel_status",
    "spill_status",
    "status_patch",
    "store_status",
    "storequeue_status",
    "transition_events",
    "with_warnings",
]
