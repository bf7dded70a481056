"""Recognizes pods whose node is lost. Kubernetes shows them as running until the node returns or is deleted."""

from datetime import datetime, timedelta

from forebay_operator.body import Body
from forebay_operator.compactions.run import parse_optional_time

TERMINATION_MARGIN = timedelta(seconds=30)
"""Time after a pod's grace period within which a working kubelet reports its termination."""
SILENCE = timedelta(minutes=5)
"""Time for which a node may be unreachable before its pods count as lost, as with the default tolerations."""


def is_lost(pod: Body, now: datetime) -> bool:
    """Return whether an unfinished pod should be considered lost together with its node.

    That is the case if the pod still exists well after its deletion should have finished, or if its node has not
    reported for the time `SILENCE`.
    """
    silent = silent_since(pod)
    return _outlasts_deletion(pod, now) or (silent is not None and now >= silent + SILENCE)


def silent_node(pod: Body, now: datetime) -> str:
    """Return the name of an unfinished pod's node if that node has stopped reporting to Kubernetes.

    No minimum duration of the outage applies. The node is also returned if the pod still exists well after its deletion
    should have finished. Otherwise, return an empty string.
    """
    is_finished = pod.get("status", {}).get("phase") in ("Succeeded", "Failed")
    if is_finished or not (silent_since(pod) or _outlasts_deletion(pod, now)):
        return ""
    return str(pod.get("spec", {}).get("nodeName", ""))


def _outlasts_deletion(pod: Body, now: datetime) -> bool:
    # The deletion timestamp is the end of the grace period.
    killed = parse_optional_time(pod["metadata"].get("deletionTimestamp"))
    return killed is not None and now >= killed + TERMINATION_MARGIN


def silent_since(pod: Body) -> datetime | None:
    """Return when the node controller marked the pod unready because its node stopped reporting, or None.

    Unlike a kubelet, the node controller leaves the condition ContainersReady true.
    """
    conditions = {condition["type"]: condition for condition in pod.get("status", {}).get("conditions", ())}
    ready, containers = conditions.get("Ready", {}), conditions.get("ContainersReady", {})
    if ready.get("status") != "False" or containers.get("status") != "True":
        return None
    has_other_cause = pod.get("spec", {}).get("readinessGates")
    return None if has_other_cause else parse_optional_time(ready.get("lastTransitionTime"))
