"""Tracks for how long a running driver has had no executor that works for it."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime

from forebay_operator.body import Body

CONTAINER = "spark-kubernetes-executor"


@dataclass(frozen=True)
class ExecutorWait:
    """The times since which a driver has lacked executors. Both are None while it does not."""

    missing_since: datetime | None = None
    """It has had no executor pod."""
    unregistered_since: datetime | None = None
    """An executor has started, and none has registered. Replacing an executor that gave up does not reset this."""

    def updated(self, executors: Sequence[Body], now: datetime, *, is_static: bool) -> "ExecutorWait":
        """Return the wait, given the unfinished executor pods. A static run needs executors at all times."""
        if not executors:
            return ExecutorWait(self.missing_since or now, self.unregistered_since) if is_static else ExecutorWait()
        started = [status for pod in executors if (status := _running_container(pod))]
        # An executor's readiness probe succeeds once it has registered.
        if any(status.get("ready") for status in started):
            return ExecutorWait()
        return ExecutorWait(None, self.unregistered_since or (now if started else None))


def _running_container(pod: Body) -> Body | None:
    statuses = pod.get("status", {}).get("containerStatuses", ())
    return next((each for each in statuses if each.get("name") == CONTAINER and "running" in each["state"]), None)
