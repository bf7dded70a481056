"""Finds unhealthy resources and pods, and suggests a command for each."""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import replace
from typing import NamedTuple

from forebay.cli.kubectl.objects import FALSE, TRUE, Condition, Pod, Resource
from forebay.cli.kubectl.tree import Branch

UNHEALTHY = {
    "Connected": FALSE,
    "AuthFailed": TRUE,
    "Backlogged": TRUE,
    "Disabled": TRUE,
    "LinkDown": TRUE,
    "Degraded": TRUE,
    "Paused": TRUE,
}
"""The status that makes each condition a problem. Unknown is left to the service's Ready condition."""
IGNORED_REASONS = frozenset({"PeerPaused", "ServiceNotReady", "Unused"})
"""Reasons that are intentional, or already reported on the parent service."""
DETAILED_BY = {
    "NotReached": {("Peerfeed", "Connected")},
    "LoginRefused": {("Peerfeed", "AuthFailed")},
    "PeerMisconfigured": {("Peerfeed", "Ready")},
    "ForwarderDisabled": {("Forwarder", "Disabled")},
    "LinkDown": {("RouterLink", "LinkDown")},
    "QueueCrashed": {("StoreQueue", "Ready")},
    "SpillUnavailable": {("Spill", "Ready")},
}
"""For a reason in a service's Degraded condition, the kinds and conditions that report the same problem."""
NEXT_REASON = re.compile(r"; (?=[A-Z][a-z]+[A-Za-z]*: )")
"""Separates the parts of a Degraded message, each of which has the form `Reason: text`."""
OPERATOR = "app.kubernetes.io/name=forebay-operator"


class Problem(NamedTuple):
    """One unhealthy condition."""

    title: str
    """The affected object, e.g. `Peerfeed/west`."""
    namespace: str
    condition: Condition
    next_step: str
    """A command that diagnoses or fixes it."""


def problems(branches: Iterable[Branch]) -> list[Problem]:
    """Return all problems in the trees. Pods come first, since they often explain those of resources."""
    every = [branch for root in branches for branch in root.walk()]
    spills = {(each.resource.namespace, each.resource.name): each for each in every if each.resource.kind == "Spill"}
    return [
        *(each for branch in every for each in _pod_problems(branch)),
        *(each for branch in every for each in _resource_problems(branch, spills)),
    ]


def _pod_problems(branch: Branch) -> Iterator[Problem]:
    for pod in branch.pods:
        if pod.ready.status != TRUE:
            yield Problem(pod.title, pod.namespace, pod.ready, pod_step(pod))


def _resource_problems(branch: Branch, spills: Mapping[tuple[str, str], Branch]) -> Iterator[Problem]:
    resource = branch.resource
    spill = spills.get((resource.namespace, resource.spec.get("spillRef", {}).get("name", "")))
    for condition in distinct_conditions(branch, spill):
        yield Problem(resource.title, resource.namespace, condition, resource_step(resource, condition))


def distinct_conditions(branch: Branch, spill: Branch | None = None) -> Iterator[Condition]:
    """Yield the unhealthy conditions of a resource, less what its children, its Spill or another condition report."""
    related = [*branch.walk(), *([spill] if spill else [])]
    shown = {(each.resource.kind, found.type) for each in related for found in _unhealthy_conditions(each.resource)}
    for condition in _unhealthy_conditions(branch.resource):
        if condition.type == "Degraded":
            yield from _without_repeats(condition, shown)
        elif not _is_consequence(condition, branch.resource):
            yield condition


def _without_repeats(degraded: Condition, shown: Collection[tuple[str, str]]) -> Iterator[Condition]:
    parts = NEXT_REASON.split(degraded.message)
    kept = [part for part in parts if DETAILED_BY.get(part.partition(":")[0], set()).isdisjoint(shown)]
    if kept == parts:
        yield degraded
    elif kept:
        yield replace(degraded, reason=kept[0].partition(":")[0], message="; ".join(kept))


def _is_consequence(condition: Condition, resource: Resource) -> bool:
    """Return whether a peer's condition only follows from a refused login, a failed connection or a pause."""
    login = resource.conditions.get("AuthFailed")
    if condition.type == "Connected" and login and login.status == TRUE:
        # AuthFailed stays True until a login succeeds, so the connection may be failing for another reason by now.
        error = condition.message.rpartition("; ")[0]
        return login.message.startswith(error)
    connected = resource.conditions.get("Connected")
    return condition.type == "Backlogged" and connected is not None and connected.status == FALSE


def _unhealthy_conditions(resource: Resource) -> Iterator[Condition]:
    if resource.ready.status != TRUE and resource.ready.reason not in IGNORED_REASONS:
        yield resource.ready
    for name, status in UNHEALTHY.items():
        condition = resource.conditions.get(name)
        if condition and condition.status == status and condition.reason not in IGNORED_REASONS:
            yield condition


def pod_step(pod: Pod) -> str:
    """Return the command that diagnoses an unready pod."""
    target = f"{pod.name} -n {pod.namespace}"
    if pod.phase == "CrashLoopBackOff":
        return f"kubectl logs {target} --previous"
    return f"kubectl logs {target}" if pod.running else f"kubectl describe pod {target}"


def resource_step(resource: Resource, condition: Condition) -> str:
    """Return the command that diagnoses or fixes an unhealthy condition."""
    kind, target = resource.kind.lower(), f"{resource.name} -n {resource.namespace}"
    if condition.type == "Paused":
        return f"kubectl forebay resume {kind}/{target}"
    if condition.reason in ("NotSeen", "ChangePending"):
        return f"kubectl get pods --all-namespaces --selector={OPERATOR}"
    if condition.type != "Ready" and resource.kind == "Peerfeed":
        return f"kubectl forebay peers {resource.parent[1]} {target}"
    if condition.type == "Disabled":
        return f"kubectl forebay forwarders {resource.parent[1]} -n {resource.namespace}"
    if condition.type == "LinkDown":
        return f"kubectl forebay threads {resource.parent[1]} -n {resource.namespace} --routers"
    return f"kubectl describe {kind} {target}"
