"""Reads the state of Forebay's own container in the pod of a job.

A webhook can add other containers, called sidecars here. Unless they are init containers, the pod and its Job do not
end while one runs, and fail if one fails.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from forebay_operator.body import Body

EXECUTOR_CONTAINER = "spark-kubernetes-executor"
OWN_NAMES = ("spark-kubernetes-driver", EXECUTOR_CONTAINER, "spark", "purge", "backup")
"""The names of Forebay's container in the pods of all jobs. If a pod has several, the first counts."""
FINAL_PHASES = ("Succeeded", "Failed")


def own_container(pod: Mapping[str, Any]) -> Body:
    """Return the status of Forebay's container, or an empty dict if the kubelet has reported none."""
    by_name = {status.get("name"): status for status in _statuses(pod)}
    return next((by_name[name] for name in OWN_NAMES if name in by_name), {})


def has_sidecar(pod: Body) -> bool:
    """Return whether a pod has a container besides Forebay's own and its init containers."""
    return len(_statuses(pod)) > 1


def pod_phase(pod: Body) -> str:
    """Return the phase that a pod would have without its sidecars."""
    phase = str(pod.get("status", {}).get("phase", "Pending"))
    state = own_container(pod).get("state", {}) if has_sidecar(pod) else {}
    if "terminated" in state:
        return "Failed" if state["terminated"].get("exitCode") else "Succeeded"
    return "Running" if "running" in state and phase == "Pending" else phase


def is_held_by_sidecar(pod: Body) -> bool:
    """Return whether Forebay's container has ended, and only a sidecar keeps its pod from ending."""
    is_active = pod.get("status", {}).get("phase") not in FINAL_PHASES
    has_remaining = any("terminated" not in status.get("state", {}) for status in _statuses(pod))
    return is_active and has_remaining and pod_phase(pod) in FINAL_PHASES


def failed_attempts(pods: Sequence[Body]) -> list[Body]:
    """Return the pods of a Job that must be deleted for the Job to count their failure, and to try again."""
    held = (pod for pod in pods if is_held_by_sidecar(pod) and pod_phase(pod) == "Failed")
    return [pod for pod in held if "deletionTimestamp" not in pod["metadata"]]


def _statuses(pod: Mapping[str, Any]) -> Sequence[Body]:
    statuses: Sequence[Body] = pod.get("status", {}).get("containerStatuses", ())
    return statuses
