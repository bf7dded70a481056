"""Tracks how long a running Spark driver has been waiting for a registered executor."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime

from forebay_operator.body import Body
from forebay_operator.compactions.containers import EXECUTOR_CONTAINER


@dataclass(frozen=True)
class ExecutorWait:
    """Records since when a Spark driver has been waiting for executors.

    Both fields are None while the driver is not waiting.
    """

    missing_since: datetime | None = None
    """The time since which the driver has had no executor pod."""
    unregistered_since: datetime | None = None
    """The time since which executor pods have been running although none has registered with the driver.

    Replacing an executor does not reset it.
    """

    def updated(self, executors: Sequence[Body], now: datetime, *, is_static: bool) -> ExecutorWait:
        """Return an updated record of how long a Spark driver has been waiting for executors.

        `executors` are the executor pods that have not finished. Having none counts as waiting only if `is_static`,
        that is, if the run does not use Spark's dynamic allocation.
        """
        if not executors:
            return ExecutorWait(self.missing_since or now, self.unregistered_since) if is_static else ExecutorWait()
        started = [status for pod in executors if (status := _running_container(pod))]
        # An executor's readiness probe succeeds once it has registered.
        if any(status.get("ready") for status in started):
            return ExecutorWait()
        return ExecutorWait(None, self.unregistered_since or (now if started else None))


def _running_container(pod: Body) -> Body | None:
    statuses = pod.get("status", {}).get("containerStatuses", ())
    return next((one for one in statuses if one.get("name") == EXECUTOR_CONTAINER and "running" in one["state"]), None)
