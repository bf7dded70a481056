"""The status of a StoreQueue."""

from collections.abc import Sequence
from datetime import datetime
from typing import TYPE_CHECKING

from forebay.pb.store.v1 import store_pb2 as pb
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

if TYPE_CHECKING:
    from forebay_operator.pods import PodView


SUMMARY_FIELDS = ("ready", "unacknowledged")
"""What stays as it was while the service is away: the messages are still there."""


def storequeue_status(
    queue: Body, views: Sequence["PodView"], now: datetime, issue: ResourceIssue | None = None
) -> Body:
    """The whole new status of a StoreQueue (its Body with metadata, spec and old status).

    `views` are the pods of its Store; `issue` as `Fault("ParentMissing", …)`.
    """
    found = find_queues(queue, views)
    summary: Body = {"consumers": sum(each.consumers for each in found)}
    if found:
        summary["ready"] = rounded(sum(each.ready for each in found))
        summary["unacknowledged"] = rounded(sum(each.unacked for each in found))
    else:
        summary |= previous_fields(queue, SUMMARY_FIELDS)
    states = {"Ready": storequeue_ready(queue, found, views, issue)}
    subject = ("StoreQueue", queue["metadata"]["name"])
    problems = [
        each for view in reachable_pods(views) for each in view.degradations if (each.kind, each.name) == subject
    ]
    if problems:
        states["Degraded"] = ConditionState(TRUE, problems[0].reason, "; ".join(each.message for each in problems))
    return build_status(queue, states, now) | summary


def storequeue_ready(
    queue: Body, found: Sequence[pb.QueueStatus], views: Sequence["PodView"], issue: ResourceIssue | None
) -> ConditionState:
    """Whether its newest generation is in force, and its messages can be had."""
    parent = f"Store {queue['spec']['storeRef']['name']}"
    state = child_ready(queue, parent, views, is_held=bool(found), issue=issue)
    if state.status != TRUE:
        return state
    for each in found:
        if each.state == pb.QUEUE_STATE_CRASHED:
            return ConditionState(FALSE, "Crashed", f"{each.reason}; the queue is being restarted; see the Store's log")
        if each.state == pb.QUEUE_STATE_RECOVERING:
            return ConditionState(FALSE, "Recovering", "the queue is loading its messages from disk")
    return state


def find_queues(storequeue: Body, views: Sequence["PodView"]) -> list[pb.QueueStatus]:
    """How a queue fares in each pod that answered and has it."""
    uid = storequeue["metadata"]["uid"]
    return [queue for view in reachable_pods(views) if (queue := view.queue_of(uid))]
