"""The status of a Spill."""

from collections import Counter
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import TYPE_CHECKING

from forebay.api.v1alpha1.status import MAX_BACKLOG_NAME
from forebay.runtime.service import LISTED_BACKLOGS
from forebay.util.sizes import KIBIBYTE
from forebay.util.spill_usage import (
    FILLING_PERCENT,
    FILLING_REASON,
    REWRITE_REASON,
    UNAVAILABLE_REASON,
    SpillUsage,
    combined_usage,
    describe_filling,
)
from forebay_operator.body import Body
from forebay_operator.conditions.common import (
    FALSE,
    TRUE,
    UNKNOWN,
    ConditionState,
    ResourceIssue,
    apply_state,
    backlog,
    build_status,
    last_reported_ready,
    reachable_pods,
    rounded,
    validation_errors,
)
from forebay_operator.conditions.workload import Workload

if TYPE_CHECKING:
    from forebay_operator.pods import PodView

MIN_LISTED_BYTES = 64 * KIBIBYTE
"""Smaller backlogs come and go in healthy services, and would cause a status write at every poll."""


def spill_status(
    spill: Body,
    services: Sequence[Body],
    workload: Workload,
    views: Sequence["PodView"],
    now: datetime,
    issue: ResourceIssue | None = None,
    largest: Sequence[Body] = (),
) -> Body:
    """Return the complete new status of a Spill.

    `services` are the entries of `status.services`. `workload` is empty unless the Spill is managed. `views` are the
    pods of all services that use it, and `largest` their largest backlogs.
    """
    in_use = any("detachedAt" not in service for service in services)
    states = {"Ready": spill_ready(spill, in_use, workload, views, issue)}
    if failure := _warnings(views).get(REWRITE_REASON):
        states["Degraded"] = ConditionState(TRUE, REWRITE_REASON, failure)
    elif "managed" in spill["spec"]:
        states["Degraded"] = ConditionState(FALSE, "AsExpected", "no volume problems detected")
    summary = {"services": list(services), "serviceCount": len(services)}
    usage = combined_usage(view.spill_usage for view in reachable_pods(views))
    if usage.percent is not None:
        summary["fill"] = usage.percent
        states["Filling"] = _filling(usage, largest)
    if reachable := reachable_pods(views):
        summary["backlog"] = backlog([peer for view in reachable for peer in view.peers])
    elif "backlog" in (status := spill.get("status", {})):
        summary["backlog"] = status["backlog"]
    return build_status(spill, states, now) | summary


def _filling(usage: SpillUsage, largest: Sequence[Body]) -> ConditionState:
    if not usage.is_filling:
        return ConditionState(FALSE, "AsExpected", f"less than {FILLING_PERCENT}% of the memory is in use")
    backlogs = [(f"{each['name']} of {each['kind']} {each['service']}", each["memoryBytes"]) for each in largest]
    return ConditionState(TRUE, FILLING_REASON, describe_filling(usage, backlogs))


def largest_backlogs(views: Mapping[tuple[str, str], Sequence["PodView"]]) -> list[Body]:
    """Return `status.largestBacklogs`, given the pods of the Spill's services by their kind and name."""
    memory: Counter[tuple[str, str, str]] = Counter()
    for service, pods in sorted(views.items()):
        for each in (each for pod in pods for each in pod.spill_backlogs):
            memory[*service, each.name[:MAX_BACKLOG_NAME]] += each.memory_bytes
    return [
        {"kind": kind, "service": service, "name": name, "memoryBytes": rounded(nbytes)}
        for (kind, service, name), nbytes in memory.most_common(LISTED_BACKLOGS)
        if nbytes >= MIN_LISTED_BYTES
    ]


def spill_ready(
    spill: Body, is_used: bool, workload: Workload, views: Sequence["PodView"], issue: ResourceIssue | None = None
) -> ConditionState:
    """Return Ready: the first blocker, or else what the services that use the Spill report."""
    blocker = issue or _malformed(spill) or _not_running(spill, workload) or _unusable(spill, views)
    if blocker:
        return ConditionState(FALSE, blocker.reason, blocker.message)
    if not is_used:
        return _unused(spill)
    state = apply_state(spill, views)
    if state is None:
        return last_reported_ready(spill) or ConditionState(
            UNKNOWN, "ServiceUnreachable", "no service that uses this Spill is responding"
        )
    if state.status != TRUE:
        return state
    # The other two have conditions of their own.
    notes = [
        f"{reason}: {text}"
        for reason, text in _warnings(views).items()
        if reason not in (FILLING_REASON, REWRITE_REASON)
    ]
    return ConditionState(TRUE, "Connected", "; ".join(["the services that use this Spill are connected", *notes]))


def _warnings(views: Sequence["PodView"]) -> dict[str, str]:
    """Return a message for each reason for which the services warn of their Spill."""
    warnings = (each for view in reachable_pods(views) for each in view.warnings)
    return {each.reason: each.message for each in warnings if each.kind == "Spill"}


def _malformed(spill: Body) -> ResourceIssue | None:
    problem = validation_errors(spill)
    return ResourceIssue("Invalid", problem) if problem else None


def _not_running(spill: Body, workload: Workload) -> ResourceIssue | None:
    if "managed" not in spill["spec"]:
        return None
    rolling = ResourceIssue("Rolling", "the Valkey pod is being replaced") if workload.is_rolling else None
    return workload.not_ready or rolling


def spill_outage(spill: Body, views: Sequence["PodView"]) -> str:
    """Return why a service cannot use the Spill at present, or an empty string."""
    degradations = (each for view in reachable_pods(views) for each in view.degradations)
    own = (each for each in degradations if each.name == spill["metadata"]["name"])
    return next((each.message for each in own if each.reason == UNAVAILABLE_REASON), "")


def _unusable(spill: Body, views: Sequence["PodView"]) -> ResourceIssue | None:
    """Return the first degradation that a service attributes to this Spill."""
    for view in reachable_pods(views):
        for each in view.degradations:
            if each.kind == "Spill" and each.name == spill["metadata"]["name"]:
                return ResourceIssue(each.reason, f"{view.name}: {each.message}")
    return None


def _unused(spill: Body) -> ConditionState:
    if "managed" in spill["spec"]:
        return ConditionState(TRUE, "Serving", "the Valkey server is running; no service uses it yet")
    return ConditionState(UNKNOWN, "Unused", "no service uses this Spill yet, so the connection is untested")
