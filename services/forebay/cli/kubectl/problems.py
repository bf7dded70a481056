"""Finds unhealthy resources and pods, and suggests a command for each."""

from collections.abc import Iterable, Iterator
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
    return [
        *(each for branch in every for each in _pod_problems(branch)),
        *(each for branch in every for each in _resource_problems(branch)),
    ]


def _pod_problems(branch: Branch) -> Iterator[Problem]:
    for pod in branch.pods:
        if pod.ready.status != TRUE:
            yield Problem(pod.title, pod.namespace, pod.ready, pod_step(pod))


def _resource_problems(branch: Branch) -> Iterator[Problem]:
    resource = branch.resource
    for condition in unhealthy_conditions(resource):
        yield Problem(resource.title, resource.namespace, condition, resource_step(resource, condition))


def unhealthy_conditions(resource: Resource) -> Iterator[Condition]:
    """Yield the conditions of a resource that indicate a problem."""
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
        return f"kubectl annotate {kind} {target} forebay.dev/paused-"
    if condition.reason in ("NotSeen", "ChangePending"):
        return f"kubectl get pods --all-namespaces --selector={OPERATOR}"
    if condition.type != "Ready" and resource.kind == "Peerfeed":
        return f"kubectl forebay peers {resource.parent[1]} {target}"
    if condition.type == "Disabled":
        return f"kubectl forebay forwarders {resource.parent[1]} -n {resource.namespace}"
    if condition.type == "LinkDown":
        return f"kubectl forebay threads {resource.parent[1]} -n {resource.namespace} --routers"
    return f"kubectl describe {kind} {target}"
