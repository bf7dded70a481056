"""The next step in replacing or removing the pods of a Store with mirrors. Pure.

The StatefulSet controller knows neither which pod is primary nor which pods hold every confirmed message, so the
StatefulSet has the update strategy OnDelete and the operator deletes its outdated pods.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import TYPE_CHECKING

from forebay_operator.body import Body
from forebay_operator.conditions.answers import answering
from forebay_operator.conditions.condition import FALSE, conditions_of
from forebay_operator.conditions.podtrouble import is_ready
from forebay_operator.conditions.wording import listed
from forebay_operator.conditions.workload import Workload

if TYPE_CHECKING:
    from forebay_operator.pods import PodView

ELECTION_TIME = timedelta(minutes=2)
"""How long running pods are left alone to elect a primary."""


@dataclass(frozen=True)
class RolloutStep:
    """What a rollout does now, or waits for."""

    message: str
    delete: Sequence[Body] = ()
    """The pods to delete; none while it waits."""


def primary_of(views: Sequence["PodView"]) -> "PodView | None":
    """The serving primary; None if there is none, or while a deposed one still claims the role."""
    claimants = [view for view in answering(views) if view.members[:1] == (view.name,)]
    return claimants[0] if len(claimants) == 1 else None


def out_of_sync(workload: Workload, views: Sequence["PodView"], replicas: int) -> list[str]:
    """Which of the first `replicas` pods are not known to hold every confirmed message.

    The primary's list can still name a pod that was just replaced, so the kubelet and the pod itself must agree.
    """
    primary = primary_of(views)
    members = set(primary.members if primary else ())
    ready = {_name(pod) for pod in workload.pods if is_ready(pod)}
    # Pods of release 84a5cdb are always ready; only the degradation shows that they do not replicate.
    following = {
        view.name for view in views if view.ready and all(each.reason != "NotFollowing" for each in view.degradations)
    }
    return [name for name in workload.pod_names[:replicas] if name not in members & ready & following]


def rollout_step(store: Body, workload: Workload, views: Sequence["PodView"], now: datetime) -> RolloutStep | None:
    """The next step; None if no pod is outdated, or if the StatefulSet controller replaces the pods itself."""
    if not workload.superseded:
        return None
    outdated = sorted((pod for pod in workload.superseded if not _is_terminating(pod)), key=_name, reverse=True)
    if incompatible := [pod for pod in outdated if _cannot_replicate(pod, workload)]:
        return _replace(incompatible, "unable to replicate with new pods")
    primary = primary_of(views)
    serving = {_name(pod) for pod in workload.pods if not _is_terminating(pod)}
    if primary is None or primary.name not in serving:
        return _without_primary(store, workload, views, outdated, now)
    if behind := [pod for pod in outdated if _name(pod) not in primary.members]:
        return _replace(behind, "not in sync")
    return _next_in_sync(workload, views, outdated, primary.name)


def _next_in_sync(
    workload: Workload, views: Sequence["PodView"], outdated: Sequence[Body], primary: str
) -> RolloutStep:
    """One mirror at a time, then the primary."""
    if waiting := _termination(workload):
        return waiting
    behind = out_of_sync(workload, views, workload.replicas)
    mirrors = [pod for pod in outdated if _name(pod) != primary]
    for pod in mirrors or outdated:
        # The pod's own readiness does not count: its template may be the reason why it never becomes ready.
        if set(behind) <= {_name(pod)}:
            return _replace([pod], "a mirror" if mirrors else "the primary")
    return RolloutStep(f"waiting for {listed(behind)} to be in sync before replacing {_names(outdated)}")


def _without_primary(
    store: Body, workload: Workload, views: Sequence["PodView"], outdated: Sequence[Body], now: datetime
) -> RolloutStep:
    """Do not disturb an election, but do not keep a template that prevents one either."""
    if stopped := [pod for pod in outdated if not _is_running(pod)]:
        return _replace(stopped, "not running")
    if waiting := _termination(workload):
        return waiting
    if any(view.members for view in views) or _unready_for(store, now) < ELECTION_TIME:
        return RolloutStep(f"waiting for a primary before replacing {_names(outdated)}")
    # A ready pod that does not answer may be a primary that only the operator cannot reach. An updated pod that does
    # not answer may have a worse template than the old one.
    dispensable = {_name(pod) for pod in outdated if not is_ready(pod)}
    answered = {view.name for view in answering(views)}
    if silent := [name for name in workload.pod_names if name not in answered | dispensable]:
        return RolloutStep(f"waiting for {listed(silent)} to answer before replacing {_names(outdated)}")
    return _replace(outdated[:1], "no primary was elected")


def _termination(workload: Workload) -> RolloutStep | None:
    terminating = [pod for pod in workload.pods if _is_terminating(pod)]
    return RolloutStep(f"waiting for {_names(terminating)} to terminate") if terminating else None


def _replace(pods: Sequence[Body], why: str) -> RolloutStep:
    return RolloutStep(f"replacing {_names(pods)} ({why})", pods)


def _cannot_replicate(pod: Body, workload: Workload) -> bool:
    """Whether waiting is futile: the pod was started without mirrors, or looks for its peers on another port."""
    is_alone = pod["metadata"].get("annotations", {}).get("forebay.dev/mirrored") == "false"
    return is_alone or _grpc_ports(pod) != _grpc_ports(workload.template)


def _grpc_ports(pod: Body) -> list[int]:
    ports = (port for container in pod["spec"]["containers"] for port in container.get("ports", ()))
    return [port["containerPort"] for port in ports if port.get("name") == "grpc"][:1]


def _unready_for(store: Body, now: datetime) -> timedelta:
    for condition in conditions_of(store):
        if (condition["type"], condition["status"]) == ("Ready", FALSE):
            return now - datetime.fromisoformat(condition["lastTransitionTime"])
    return timedelta()


def _is_running(pod: Body) -> bool:
    """By the store's own container: an injected sidecar may run without it."""
    containers = pod.get("status", {}).get("containerStatuses", ())
    return any(each["name"] == "store" and "running" in each.get("state", {}) for each in containers)


def _is_terminating(pod: Body) -> bool:
    return "deletionTimestamp" in pod["metadata"]


def _name(pod: Body) -> str:
    return str(pod["metadata"]["name"])


def _names(pods: Sequence[Body]) -> str:
    return listed([_name(pod) for pod in pods])
