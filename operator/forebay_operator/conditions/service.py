"""Computes the Ready, Progressing and Degraded conditions of a service, such as a Store.

Also computes the Ready condition of a service's child resources, such as StoreQueues.
"""

from collections.abc import Callable, Mapping, Sequence
from datetime import datetime
from typing import TYPE_CHECKING

from forebay.api.kinds import CHILD_KINDS
from forebay.api.v1alpha1.status import MAX_VERSION_LENGTH
from forebay.runtime import Degradation
from forebay_operator.body import Body
from forebay_operator.conditions.common import (
    FALSE,
    TRUE,
    UNKNOWN,
    ConditionState,
    ResourceIssue,
    apply_state,
    build_status,
    conditions_of,
    find_condition,
    generation_of,
    is_configured,
    join_names,
    last_reported_ready,
    previous_fields,
    reachable_pods,
    set_condition,
    unconfigured_message,
    validation_errors,
    violations_text,
)
from forebay_operator.conditions.restore import restore_warnings
from forebay_operator.conditions.workload import Workload

if TYPE_CHECKING:
    from forebay_operator.pods import PodView


def service_ready(
    service: Body, workload: Workload, views: Sequence[PodView], issue: ResourceIssue | None = None
) -> ConditionState:
    """Return a service's Ready condition.

    It is False if a problem, such as an unready pod, keeps the service from working. Otherwise it says whether the pods
    have applied the spec.
    """
    return readiness(service, workload, views, issue, workload.not_ready)


def readiness(
    service: Body,
    workload: Workload,
    views: Sequence[PodView],
    issue: ResourceIssue | None,
    unavailable: ResourceIssue | None,
) -> ConditionState:
    """Compute a service's Ready condition from the statuses that its pods reported (`views`).

    `unavailable` says why the pods that the service needs are not serving, or is None if they are.
    """
    blocker = issue or _malformed(service, views) or unavailable or _unresponsive(views) or _unconfigured(views)
    if blocker:
        return ConditionState(FALSE, blocker.reason, blocker.message)
    state = apply_state(service, views, workload.outdated) or ConditionState(
        UNKNOWN, "Applying", "no pod has answered yet"
    )
    if state.status == FALSE:
        return state._replace(message=f"{state.message}; the previous configuration remains in effect")
    return state._replace(message=state.message + _refused_children(views))


def _malformed(service: Body, views: Sequence[PodView]) -> ResourceIssue | None:
    problem = validation_errors(service)
    if not problem:
        return None
    still_applied = (
        "the previous configuration remains in effect"
        if is_configured(views)
        else "nothing is applied until this is fixed"
    )
    return ResourceIssue("Invalid", f"{problem}; {still_applied}")


def _unresponsive(views: Sequence[PodView]) -> ResourceIssue | None:
    """Return a problem report for the first pod that is unreachable or failed to apply its configuration.

    Return None if there is no such pod.
    """
    for view in views:
        if not view.reachable:
            return ResourceIssue("ServiceUnreachable", f"{view.name}: {view.problem}")
        if view.problem:
            return ResourceIssue("ApplyFailed", f"{view.name}: {view.problem}")
    return None


def _unconfigured(views: Sequence[PodView]) -> ResourceIssue | None:
    problem = unconfigured_message(views)
    if not problem:
        return None
    # A refused child does not make its service unready.
    refused = [
        result for view in views for result in view.results if result.violations and result.kind not in CHILD_KINDS
    ]
    reasons = [f"{result.kind} {result.name}: {violations_text(result.violations)}" for result in refused]
    return ResourceIssue("NotConfigured", "; ".join(reasons) or problem)


def _refused_children(views: Sequence[PodView]) -> str:
    """Return text for a condition's message that names the child resources that the service's pods have rejected.

    It is empty if they rejected none.
    """
    names = sorted(
        {result.name for view in views for result in view.results if result.kind in CHILD_KINDS and not result.applied}
    )
    return f"; refused (see their conditions): {join_names(names)}" if names else ""


def child_ready(
    child: Body, parent: str, views: Sequence[PodView], *, is_held: bool, issue: ResourceIssue | None = None
) -> ConditionState:
    """Return the Ready condition of a resource that belongs to a service, such as a Peerfeed.

    `parent` names the service in messages, e.g. `Outfeed main`. `is_held` is True if the service is already running
    some generation of this resource.
    """
    if issue:
        return ConditionState(FALSE, issue.reason, issue.message)
    is_served = reachable_pods(views) and not unconfigured_message(views)
    state = apply_state(child, views) if is_served else last_reported_ready(child)
    # Validation is the most expensive step here, and an applied resource is known to be valid.
    if state and state.status == TRUE:
        return state
    if problem := validation_errors(child):
        return ConditionState(FALSE, "Invalid", f"{problem}; {_still_applied(views, is_held)}")
    if state and state.status == FALSE and is_served:
        return state._replace(message=f"{state.message}; {_still_applied(views, is_held)}")
    return state or ConditionState(UNKNOWN, "ServiceNotReady", f"waiting for {parent}; see its conditions")


def _still_applied(views: Sequence[PodView], is_held: bool) -> str:
    """Return a phrase that tells the user what is in effect while a resource's latest spec is not applied.

    `is_held` is True if the service is still running an earlier generation of the resource.
    """
    if is_held:
        return "the previous configuration remains in effect"
    return "it is not applied until this is fixed" if reachable_pods(views) else "fix the spec"


def progressing(workload: Workload, views: Sequence[PodView], revision: int, is_blocked: bool) -> ConditionState:
    """Return a service's Progressing condition.

    `revision` is the number of the newest stored configuration, which the pods should have. `is_blocked` means that a
    user must fix a problem first.
    """
    if is_blocked or workload.pod_issue:
        return ConditionState(FALSE, "Blocked", "blocked until the problem in the Ready condition is fixed")
    if workload.is_rolling or workload.outdated:
        return ConditionState(TRUE, "Rolling", "outdated pods are being replaced")
    if not_ready := workload.not_ready:
        return ConditionState(TRUE, not_ready.reason, not_ready.message)
    if len(reachable_pods(views)) < len(views):
        return ConditionState(UNKNOWN, "ServiceUnreachable", "a pod is not responding, so its configuration is unknown")
    if any(view.revision < revision for view in views):
        return ConditionState(TRUE, "Applying", "the newest configuration is being sent to the pods")
    return ConditionState(FALSE, "UpToDate", "all pods have the newest configuration")


def degraded(views: Sequence[PodView]) -> ConditionState:
    """Compute a service's Degraded condition from the problems that its pods report.

    The reason is that of the first problem, and the message lists the problems by reason.
    """
    current = reachable_pods(views)
    if not current:
        return ConditionState(UNKNOWN, "ServiceUnreachable", "no pod is responding, so the service's health is unknown")
    found: dict[str, dict[str, None]] = {}
    for view in current:
        for degradation in view.degradations:
            found.setdefault(degradation.reason, {})[_text(degradation)] = None
    if not found:
        return ConditionState(FALSE, "AsExpected", "no problems reported")
    reason = next(iter(found))
    message = "; ".join(f"{cause}: {join_names([*messages])}" for cause, messages in found.items())
    return ConditionState(TRUE, reason, message.removeprefix(f"{reason}: "))


def with_warnings(resource: Body, status: Body, warnings: Sequence[ResourceIssue], now: datetime) -> Body:
    """Return the new `status` of a resource with the operator's own warnings added to its Degraded condition."""
    if not warnings:
        return status
    reason, messages = warnings[0].reason, [f"{issue.reason}: {issue.message}" for issue in warnings]
    reported = find_condition(status["conditions"], "Degraded")
    if reported and reported.status == TRUE:
        # What the pods report, such as data loss, is more urgent.
        reason = reported.reason
        messages.insert(0, reported.message)
    messages[0] = messages[0].removeprefix(f"{reason}: ")
    # The transition time comes from the stored status, which already includes the warnings.
    stored = [entry for entry in conditions_of(resource) if entry["type"] == "Degraded"]
    merged = set_condition(
        stored, "Degraded", ConditionState(TRUE, reason, "; ".join(messages)), generation_of(resource), now
    )
    return status | {"conditions": [entry for entry in status["conditions"] if entry["type"] != "Degraded"] + merged}


def _text(degradation: Degradation) -> str:
    """Return the message of a problem that a pod reports.

    If the problem concerns a child resource, such as a StoreQueue, the message starts with that resource's name.
    """
    of_a_child = degradation.kind in CHILD_KINDS
    return f"{degradation.name}: {degradation.message}" if of_a_child else degradation.message


def service_status(
    summarize: Callable[[Body, Sequence[PodView]], Mapping[str, object]],
    service: Body,
    workload: Workload,
    views: Sequence[PodView],
    revision: int,
    now: datetime,
    issue: ResourceIssue | None = None,
    overrides: Mapping[str, ConditionState] | None = None,
) -> Body:
    """Build the complete new status of a service, such as a Store or a Router.

    - `summarize` returns the status fields that are specific to the kind. They keep their old values while no pod
      responds.
    - `views` has the reported status of each Pod that has an IP address.
    - `revision` is the number of the stored configuration, or 0.
    - `issue` is the problem that blocked the reconcile, if any.
    - `overrides` are conditions that replace or add to the standard ones.
    """
    is_blocked = issue is not None or validation_errors(service) != ""
    states = {
        "Ready": service_ready(service, workload, views, issue),
        "Progressing": progressing(workload, views, revision, is_blocked),
        "Degraded": degraded(views),
        **(overrides or {}),
    }
    summary = summarize(service, views)
    current = summary if reachable_pods(views) else previous_fields(service, [*summary])
    status = build_status(service, states, now) | dict(current) | {"revision": revision}
    if versions := sorted({view.version for view in views} - {""}):
        status["version"] = ",".join(versions)[:MAX_VERSION_LENGTH]
    warnings = restore_warnings(workload.pods, now)
    if workload.lost_node and states["Ready"].reason != workload.lost_node.reason:
        # A mirror has taken over, or Ready reports another problem.
        warnings = [workload.lost_node, *warnings]
    return with_warnings(service, status, warnings, now)
