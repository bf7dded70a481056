"""Reads Kubernetes Events to find out why a pod is missing or stuck.

Only Events say why the API server refused a pod, or why a node cannot create its containers.
"""

from collections.abc import Sequence

from forebay_operator.body import Body, name_of
from forebay_operator.conditions import ResourceIssue
from forebay_operator.conditions.common import truncate
from forebay_operator.conditions.workload import is_being_created
from forebay_operator.kube import KubeClient
from forebay_operator.kube.kinds import EVENT

REFUSALS = ("is forbidden", "is invalid", "denied")
"""Phrases in an Event that mean a refusal by a quota, validation or admission.

Other failures, such as a claim that is still terminating, resolve by themselves.
"""
DELAYS = ("FailedMount", "FailedAttachVolume", "FailedMapVolume", "FailedCreatePodSandBox", "NetworkNotReady")
LASTING_COUNT = 5
"""Number of times that a node must fail to create a pod's containers before the operator reports a failure.

This applies to the pods of Compactions and ScheduledBackups. For a service, the status shows the first such delay.
"""
MAX_CAUSE_LENGTH = 750


async def pod_refusal(kube: KubeClient, owner: Body, pods: Sequence[Body]) -> ResourceIssue | None:
    """Return the latest reason why the API server refused to create a pod or volume claim for `owner`.

    The reason comes from Kubernetes Events. Return None unless the latest failure was a refusal, and no pod or claim
    was created after it.
    """
    events = await _events_of(kube, owner)
    failures = (event for event in events if event.get("reason") == "FailedCreate")
    latest = max(failures, key=_time, default=None)
    created = [pod["metadata"].get("creationTimestamp", "") for pod in pods]
    created += [_time(event) for event in events if event.get("reason") == "SuccessfulCreate"]
    if latest is None or _time(latest) < max(created, default=""):
        return None
    if not any(words in latest.get("message", "") for words in REFUSALS):
        return None
    cause, remedy = truncate(latest["message"], MAX_CAUSE_LENGTH), "change the spec, the quota or the admission policy"
    return ResourceIssue("PodRefused", f"{owner['kind']} {name_of(owner)}: {cause}; {remedy}")


async def pod_delay(kube: KubeClient, pods: Sequence[Body], min_count: int = 1) -> str:
    """Return the latest reason why a node cannot create the containers of a pod; empty if it has reported none."""
    for pod in filter(is_being_created, pods):
        events = (event for event in await _events_of(kube, pod) if event.get("reason") in DELAYS)
        if latest := max((item for item in events if (item.get("count") or 1) >= min_count), key=_time, default=None):
            return f"Pod {name_of(pod)} cannot start yet: {truncate(latest.get('message', ''), MAX_CAUSE_LENGTH)}"
    return ""


async def lasting_delay(kube: KubeClient, pods: Sequence[Body]) -> ResourceIssue | None:
    """Return a problem report if a node has repeatedly failed to create the containers of one of `pods`, or None."""
    delay = await pod_delay(kube, pods, LASTING_COUNT)
    return ResourceIssue("ContainerNotCreated", delay) if delay else None


async def _events_of(kube: KubeClient, body: Body) -> list[Body]:
    metadata = body["metadata"]
    return await kube.list_all(EVENT, metadata["namespace"], fields=f"involvedObject.uid={metadata['uid']}")


def _time(event: Body) -> str:
    return str(event.get("lastTimestamp") or "")
