"""Reports the progress and the result of the init container that applies `spec.restoreFrom`."""

from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta

from forebay_operator.body import Body, name_of
from forebay_operator.conditions.common import ResourceIssue

WARNING_TIME = timedelta(days=1)


def restore_in_progress(pods: Sequence[Body]) -> ResourceIssue | None:
    """Report a pod whose restore container is running."""
    for pod, state in _states(pods):
        if "running" in state:
            return ResourceIssue("Restoring", f"Pod {pod} applies spec.restoreFrom; see its container restore's log")
    return None


def restore_warnings(pods: Sequence[Body], now: datetime) -> list[ResourceIssue]:
    """Return a warning for each pod that has recently restored its data from a backup.

    A pod restores automatically when its volume is lost, so users might otherwise not notice that messages are missing.
    """
    ends = ((pod, state.get("terminated", {})) for pod, state in _states(pods))
    return [
        ResourceIssue("Restored", f"Pod {pod} had no data and restored {end['message']}; later messages are missing")
        for pod, end in ends
        if end.get("exitCode") == 0
        and end.get("message")
        and end.get("finishedAt")
        and now < datetime.fromisoformat(end["finishedAt"]) + WARNING_TIME
    ]


def _states(pods: Sequence[Body]) -> Iterator[tuple[str, Body]]:
    for pod in pods:
        for container in pod.get("status", {}).get("initContainerStatuses", ()):
            if container.get("name") == "restore":
                yield name_of(pod), container.get("state", {})
