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
"""For each condition type, the status (`True` or `False`) that is reported as a problem.

A status of `Unknown` is not reported, because the service's Ready condition covers it.
"""
IGNORED_REASONS = frozenset({"PeerPaused", "ServiceNotReady", "Unused"})
"""Condition reasons that are not reported as problems.

They are either intentional, or already reported on the parent service.
"""
DETAILED_BY = {
    "NotReached": {("Peerfeed", "Connected")},
    "LoginRefused": {("Peerfeed", "AuthFailed")},
    "PeerMisconfigured": {("Peerfeed", "Ready")},
    "ForwarderDisabled": {("Forwarder", "Disabled")},
    "LinkDown": {("RouterLink", "LinkDown")},
    "QueueCrashed": {("StoreQueue", "Ready")},
    "SpillUnavailable": {("Spill", "Ready")},
}
"""Maps each reason in a service's Degraded condition to other resources' conditions for the same fault.

Each of those is a pair of resource kind and condition type. The table keeps one fault from being shown twice.
"""
NEXT_REASON = re.compile(r"; (?=[A-Z][a-z]+[A-Za-z]*: )")
"""A regex that splits the message of a Degraded condition into its parts. All but the first are `Reason: text`."""
OPERATOR = "app.kubernetes.io/name=forebay-operator"


class Problem(NamedTuple):
    """An unhealthy status condition of a resource or pod, with a command that diagnoses or fixes it."""

    title: str
    """The affected object, e.g. `Peerfeed/west`."""
    namespace: str
    condition: Condition
    next_step: str
    """A command that diagnoses or fixes the problem."""


def problems(branches: Iterable[Branch]) -> list[Problem]:
    """Return the problems of the resources and pods in these resource trees.

    A condition that only repeats another problem is left out. Problems of pods come first, since they often explain the
    problems of resources.
    """
    every = [branch for root in branches for branch in root.walk()]
    spills = {(item.resource.namespace, item.resource.name): item for item in every if item.resource.kind == "Spill"}
    return [
        *(problem for branch in every for problem in _pod_problems(branch)),
        *(problem for branch in every for problem in _resource_problems(branch, spills)),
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
    """Yield a resource's unhealthy status conditions, leaving out those that only repeat another problem.

    A condition is left out if the same fault is reported by a child resource, by the resource's Spill (its Redis
    server), or by another of its own conditions.
    """
    related = [*branch.walk(), *([spill] if spill else [])]
    shown = {(item.resource.kind, found.type) for item in related for found in _unhealthy_conditions(item.resource)}
    for condition in _unhealthy_conditions(branch.resource):
        if condition.type == "Degraded":
            ready = branch.resource.ready
            if ready.status == TRUE or condition.message != ready.message:
                yield from without_causes(condition, [key for key, others in DETAILED_BY.items() if others & shown])
        elif not _is_consequence(condition, branch.resource):
            yield condition


def without_causes(degraded: Condition, reasons: Collection[str]) -> Iterator[Condition]:
    """Yield a Degraded condition without the causes whose reasons are listed, unless none remains."""
    parts = NEXT_REASON.split(f"{degraded.reason}: {degraded.message.removeprefix(f'{degraded.reason}: ')}")
    if kept := [part for part in parts if part.partition(":")[0] not in reasons]:
        reason, _, message = "; ".join(kept).partition(": ")
        yield replace(degraded, reason=reason, message=message)


def _is_consequence(condition: Condition, resource: Resource) -> bool:
    """Return whether a Peerfeed's unhealthy condition is only a symptom of another of its conditions.

    A failed connection is a symptom if a refused login has caused it. A backlog is a symptom if the peer is not
    connected, for example because it is paused.
    """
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
