"""Ready of a service: its pods serve, and its newest generation is in force."""

from collections.abc import Callable, Mapping, Sequence
from datetime import datetime
from typing import TYPE_CHECKING

from forebay_operator.body import Body
from forebay_operator.conditions.common import (
    FALSE,
    TRUE,
    UNKNOWN,
    Fault,
    Verdict,
    answering,
    applied,
    as_before,
    conditions_of,
    generation_of,
    is_configured,
    listed,
    malformed,
    said_before,
    set_condition,
    settled,
    unconfigured,
    verdict_of,
    violations_text,
)
from forebay_operator.conditions.workload import Workload

if TYPE_CHECKING:
    from forebay.runtime import Degradation
    from forebay_operator.pods import PodView


CHILDREN = frozenset({"Peerfeed", "StoreQueue", "Forwarder", "RouterLink"})
"""Kinds of which one that is refused leaves its service ready."""

PASSING = frozenset({"DeletionHeld"})
"""Reasons that end by themselves, and that every start has for a while."""


def service_ready(service: Body, workload: Workload, views: Sequence["PodView"], fault: Fault | None = None) -> Verdict:
    """The first thing that is in the way, or what the service says of the newest generation."""
    return readiness(service, workload, views, fault, workload.lacking)


def readiness(
    service: Body, workload: Workload, views: Sequence["PodView"], fault: Fault | None, unavailable: Fault | None
) -> Verdict:
    """Ready according to the pods in `views`. `unavailable` is why the pods that clients need do not serve."""
    obstacle = fault or _malformed(service, views) or unavailable or _silent(views) or _unconfigured(views)
    if obstacle:
        return Verdict(FALSE, obstacle.reason, obstacle.message)
    verdict = applied(service, views, workload.outdated) or Verdict(UNKNOWN, "Applying", "no pod has answered yet")
    if verdict.status == FALSE:
        return verdict._replace(message=f"{verdict.message}; what was applied before stays in force")
    return verdict._replace(message=verdict.message + _refused_children(views))


def _malformed(service: Body, views: Sequence["PodView"]) -> Fault | None:
    problem = malformed(service)
    if not problem:
        return None
    kept = (
        "what was applied before stays in force" if is_configured(views) else "nothing is in force until it is mended"
    )
    return Fault("Invalid", f"{problem}; {kept}")


def _silent(views: Sequence["PodView"]) -> Fault | None:
    """A pod that did not answer, or that did not take its configuration."""
    for view in views:
        if not view.reachable:
            return Fault("ServiceUnreachable", f"{view.name}: {view.problem}")
        if view.problem:
            return Fault("ApplyFailed", f"{view.name}: {view.problem}")
    return None


def _unconfigured(views: Sequence["PodView"]) -> Fault | None:
    problem = unconfigured(views)
    if not problem:
        return None
    refused = [result for view in views for result in view.results if result.violations and result.kind not in CHILDREN]
    reasons = [f"{result.kind} {result.name}: {violations_text(result.violations)}" for result in refused]
    return Fault("NotConfigured", "; ".join(reasons) or problem)


def _refused_children(views: Sequence["PodView"]) -> str:
    """A remark about children that are not in force; the conditions of each tell why."""
    names = sorted(
        {result.name for view in views for result in view.results if result.kind in CHILDREN and not result.applied}
    )
    return f"; refused, each for the reason in its own conditions: {listed(names)}" if names else ""


def child_ready(
    child: Body, parent: str, views: Sequence["PodView"], *, is_held: bool, fault: Fault | None = None
) -> Verdict:
    """The first thing that is in the way, or what the service says of the newest generation.

    `parent` is the service, as `Outfeed main`; `is_held`: it has some generation in force.
    """
    if fault:
        return Verdict(FALSE, fault.reason, fault.message)
    is_served = answering(views) and not unconfigured(views)
    verdict = applied(child, views) if is_served else said_before(child)
    # To read it again costs more than all else here, and what is in force is sound.
    if verdict and verdict.status == TRUE:
        return verdict
    if problem := malformed(child):
        return Verdict(FALSE, "Invalid", f"{problem}; {_kept(views, is_held)}")
    if verdict and verdict.status == FALSE and is_served:
        return verdict._replace(message=f"{verdict.message}; {_kept(views, is_held)}")
    return verdict or Verdict(UNKNOWN, "ServiceNotReady", f"waits for the {parent}, whose conditions tell how it is")


def _kept(views: Sequence["PodView"], is_held: bool) -> str:
    """What is in force while the newest generation is not."""
    if is_held:
        return "what was applied before stays in force"
    return "nothing of it is in force until it is mended" if answering(views) else "mend it"


def progressing(workload: Workload, views: Sequence["PodView"], revision: int, is_blocked: bool) -> Verdict:
    """`revision` is that of the stored configuration; `is_blocked`: nothing goes on before somebody acts."""
    if is_blocked or workload.trouble:
        return Verdict(FALSE, "Blocked", "nothing goes on until the cause is mended that Ready tells")
    if workload.is_rolling or workload.outdated:
        return Verdict(TRUE, "Rolling", "pods of an older template are being replaced")
    if lacking := workload.lacking:
        return Verdict(TRUE, lacking.reason, lacking.message)
    if len(answering(views)) < len(views):
        return Verdict(UNKNOWN, "ServiceUnreachable", "a pod does not answer: what it has in force can't be told")
    if any(view.revision < revision for view in views):
        return Verdict(TRUE, "Applying", "the newest configuration is being sent to the pods")
    return Verdict(FALSE, "UpToDate", "all pods have the newest configuration")


def degraded(views: Sequence["PodView"]) -> Verdict:
    """What the services in the pods do without; the reason is that of the first which lasts."""
    told = answering(views)
    if not told:
        return Verdict(UNKNOWN, "ServiceUnreachable", "no pod answers: what it does without can't be told")
    found: dict[str, dict[str, None]] = {}
    for view in told:
        for each in view.degradations:
            found.setdefault(each.reason, {})[_text(each)] = None
    if not found:
        return Verdict(FALSE, "AsExpected", "at full strength")
    reason = min(found, key=PASSING.__contains__)
    return Verdict(TRUE, reason, "; ".join(f"{each}: {listed([*messages])}" for each, messages in found.items()))


def with_warnings(resource: Body, status: Body, warnings: Sequence[Fault], now: datetime) -> Body:
    """Return the new `status` of a resource with the operator's own warnings added to its Degraded condition."""
    if not warnings:
        return status
    reason, messages = warnings[0].reason, [f"{each.reason}: {each.message}" for each in warnings]
    reported = verdict_of(status["conditions"], "Degraded")
    if reported and reported.status == TRUE:
        # What the pods report, such as data loss, is more urgent.
        reason = reason if reported.reason in PASSING else reported.reason
        messages.insert(0, reported.message)
    # The transition time comes from the stored status, which already includes the warnings.
    stored = [each for each in conditions_of(resource) if each["type"] == "Degraded"]
    merged = set_condition(stored, "Degraded", Verdict(TRUE, reason, "; ".join(messages)), generation_of(resource), now)
    return status | {"conditions": [each for each in status["conditions"] if each["type"] != "Degraded"] + merged}


def _text(degradation: "Degradation") -> str:
    """What it does without; of many children, by the name of that one."""
    of_a_child = degradation.kind in CHILDREN
    return f"{degradation.name}: {degradation.message}" if of_a_child else degradation.message


def service_status(
    summarize: Callable[[Body, Sequence["PodView"]], Mapping[str, object]],
    service: Body,
    workload: Workload,
    views: Sequence["PodView"],
    revision: int,
    now: datetime,
    fault: Fault | None = None,
    overrides: Mapping[str, Verdict] | None = None,
) -> Body:
    """The whole new status of a service (its Body with metadata, spec and old status).

    `views` has one entry a Pod that has an address; `revision` is that of the stored configuration, 0 before the first;
    `fault` is what kept the service from being brought about; `figures` are what the Pods tell of it, which stay as
    they were while none answers; `overrides` are conditions that the kind determines in its own way.
    """
    is_blocked = fault is not None or malformed(service) != ""
    verdicts = {
        "Ready": service_ready(service, workload, views, fault),
        "Progressing": progressing(workload, views, revision, is_blocked),
        "Degraded": degraded(views),
        **(overrides or {}),
    }
    figures = summarize(service, views)
    told = figures if answering(views) else as_before(service, [*figures])
    return settled(service, verdicts, now) | dict(told) | {"revision": revision}
