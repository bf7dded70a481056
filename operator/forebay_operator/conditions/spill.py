"""The status of a Spill."""

from collections import Counter
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import TYPE_CHECKING

from forebay.api.spill_usage import (
    FILLING_PERCENT,
    FILLING_REASON,
    REWRITE_REASON,
    UNAVAILABLE_REASON,
    SpillUsage,
    combined_usage,
    describe_filling,
)
from forebay.api.v1alpha1.status import MAX_BACKLOG_NAME
from forebay.common.sizes import KIBIBYTE
from forebay.runtime.service import LISTED_BACKLOGS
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
"""Minimum size in bytes of a backlog that the status lists.

Smaller ones come and go in healthy services, and would cause a status write at every poll.
"""


def spill_status(
    spill: Body,
    services: Sequence[Body],
    workload: Workload,
    views: Sequence[PodView],
    now: datetime,
    issue: ResourceIssue | None = None,
    largest: Sequence[Body] = (),
) -> Body:
    """Return the complete new status of a Spill.

    `services` are the entries for `status.services`. `workload` is the StatefulSet and pods of the Valkey server, and
    is empty unless the operator runs that server. `views` are the statuses of the pods of all services that use the
    Spill, and `largest` lists the largest backlogs of those services.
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
    backlogs = [(f"{row['name']} of {row['kind']} {row['service']}", row["memoryBytes"]) for row in largest]
    return ConditionState(TRUE, FILLING_REASON, describe_filling(usage, backlogs))


def largest_backlogs(views: Mapping[tuple[str, str], Sequence[PodView]]) -> list[Body]:
    """Return a Spill's `status.largestBacklogs`, which lists the backlogs that use the most Redis memory.

    `views` maps the kind and name of each service that uses the Spill to the statuses of its pods.
    """
    memory: Counter[tuple[str, str, str]] = Counter()
    for service, pods in sorted(views.items()):
        for reported in (entry for pod in pods for entry in pod.spill_backlogs):
            memory[*service, reported.name[:MAX_BACKLOG_NAME]] += reported.memory_bytes
    return [
        {"kind": kind, "service": service, "name": name, "memoryBytes": rounded(nbytes)}
        for (kind, service, name), nbytes in memory.most_common(LISTED_BACKLOGS)
        if nbytes >= MIN_LISTED_BYTES
    ]


def spill_ready(
    spill: Body, is_used: bool, workload: Workload, views: Sequence[PodView], issue: ResourceIssue | None = None
) -> ConditionState:
    """Return a Spill's Ready condition.

    It is False if a problem, such as an invalid spec, makes the Spill unusable. Otherwise it follows the reports of the
    services that use the Spill.
    """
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
    # The two excluded reasons have conditions of their own.
    notes = [
        f"{reason}: {text}"
        for reason, text in _warnings(views).items()
        if reason not in (FILLING_REASON, REWRITE_REASON)
    ]
    return ConditionState(TRUE, "Connected", "; ".join(["the services that use this Spill are connected", *notes]))


def _warnings(views: Sequence[PodView]) -> dict[str, str]:
    """Return the warnings about the Spill (Redis) that service pods report, as a mapping from reason to message."""
    warnings = (warning for view in reachable_pods(views) for warning in view.warnings)
    return {warning.reason: warning.message for warning in warnings if warning.kind == "Spill"}


def _malformed(spill: Body) -> ResourceIssue | None:
    problem = validation_errors(spill)
    return ResourceIssue("Invalid", problem) if problem else None


def _not_running(spill: Body, workload: Workload) -> ResourceIssue | None:
    if "managed" not in spill["spec"]:
        return None
    rolling = ResourceIssue("Rolling", "the Valkey pod is being replaced") if workload.is_rolling else None
    return workload.not_ready or rolling


def spill_outage(spill: Body, views: Sequence[PodView]) -> str:
    """Return the message with which a service's pod reports that this Spill (Redis) is unavailable.

    The result is empty if no pod reports an outage.
    """
    degradations = (entry for view in reachable_pods(views) for entry in view.degradations)
    own = (entry for entry in degradations if entry.name == spill["metadata"]["name"])
    return next((entry.message for entry in own if entry.reason == UNAVAILABLE_REASON), "")


def _unusable(spill: Body, views: Sequence[PodView]) -> ResourceIssue | None:
    """Return the first problem with this Spill (Redis) that a service's pod reports, or None."""
    for view in reachable_pods(views):
        for degradation in view.degradations:
            if degradation.kind == "Spill" and degradation.name == spill["metadata"]["name"]:
                return ResourceIssue(degradation.reason, f"{view.name}: {degradation.message}")
    return None


def _unused(spill: Body) -> ConditionState:
    if "managed" in spill["spec"]:
        return ConditionState(TRUE, "Serving", "the Valkey server is running; no service uses it yet")
    return ConditionState(UNKNOWN, "Unused", "no service uses this Spill yet, so the connection is untested")
