"""The status of a StoreQueue."""

from collections.abc import Sequence
from datetime import datetime
from typing import TYPE_CHECKING

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.queue_depth import total_messages
from forebay_operator.body import Body
from forebay_operator.conditions.common import (
    FALSE,
    TRUE,
    ConditionState,
    ResourceIssue,
    build_status,
    previous_fields,
    reachable_pods,
    rounded,
)
from forebay_operator.conditions.service import child_ready
from forebay_operator.team_names import configured_name

if TYPE_CHECKING:
    from forebay_operator.pods import PodView


SUMMARY_FIELDS = ("messages", "ready", "unacknowledged", "failed")
"""The fields of a StoreQueue's status that keep their last value while the Store or the queue is down.

They are not reset, because the messages that they count still exist.
"""


def storequeue_status(queue: Body, views: Sequence[PodView], now: datetime, issue: ResourceIssue | None = None) -> Body:
    """Return the complete new status of a StoreQueue. `views` are the pods of its Store."""
    found = find_queues(queue, views)
    summary: Body = {"consumers": sum(status.consumers for status in found)}
    if found:
        summary["messages"] = rounded(sum(map(total_messages, found)))
        summary["ready"] = rounded(sum(status.ready for status in found))
        summary["unacknowledged"] = rounded(sum(status.unacked for status in found))
        summary["failed"] = rounded(sum(status.failed for status in found))
        if settings := found[0].settings:
            summary["settings"] = [{"name": row.name, "value": row.value, "source": row.source} for row in settings]
    if not any(status.messages or status.state == pb.QUEUE_STATE_RUNNING for status in found):
        summary |= previous_fields(queue, SUMMARY_FIELDS)
    states = {"Ready": storequeue_ready(queue, found, views, issue)}
    name = configured_name(queue)
    problems = [entry for view in reachable_pods(views) for entry in view.degradations_of("StoreQueue", name)]
    if problems:
        states["Degraded"] = ConditionState(TRUE, problems[0].reason, "; ".join(issue.message for issue in problems))
    return build_status(queue, states, now) | summary


def storequeue_ready(
    queue: Body, found: Sequence[pb.QueueStatus], views: Sequence[PodView], issue: ResourceIssue | None
) -> ConditionState:
    """Return a StoreQueue's Ready condition.

    It is True if the Store has applied the latest spec and the queue is running.
    """
    parent = f"Store {queue['spec']['storeRef']['name']}"
    state = child_ready(queue, parent, views, is_held=bool(found), issue=issue)
    if state.status != TRUE:
        return state
    if any(entry.reason == "ReplicaOutdated" for view in reachable_pods(views) for entry in view.degradations):
        return ConditionState(FALSE, "ServiceNotReady", f"{parent} does not serve its data; see its conditions")
    for status in found:
        if status.state == pb.QUEUE_STATE_CRASHED:
            return ConditionState(
                FALSE, "Crashed", f"{status.reason}; the queue is being restarted; see the Store's log"
            )
        if status.state == pb.QUEUE_STATE_RECOVERING:
            return ConditionState(FALSE, "Recovering", "the queue is loading its messages from disk")
        if status.paused:
            return ConditionState(TRUE, "QueuePaused", "`pause` stops its deliveries, but it accepts messages")
    return state


def find_queues(storequeue: Body, views: Sequence[PodView]) -> list[pb.QueueStatus]:
    """Return the statuses that the Store's pods report for one StoreQueue."""
    uid = storequeue["metadata"]["uid"]
    return [queue for view in reachable_pods(views) if (queue := view.queue_of(uid))]
