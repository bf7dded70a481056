"""The status of a Shovel."""

from collections.abc import Sequence
from datetime import datetime
from typing import TYPE_CHECKING

from forebay.pb.shovel.v1 import shovel_pb2 as pb
from forebay_operator.body import Body
from forebay_operator.conditions.common import (
    FALSE,
    TRUE,
    UNKNOWN,
    ConditionState,
    ResourceIssue,
    previous_fields,
    reachable_pods,
    rounded,
)
from forebay_operator.conditions.service import service_status
from forebay_operator.conditions.workload import Workload

if TYPE_CHECKING:
    from forebay_operator.pods import PodView

SUMMARY_FIELDS = ("state", "backlog", "lagSeconds", "delivered", "deadLettered")
BACKLOG_UNKNOWN = (pb.SHOVEL_STATE_STARTING, pb.SHOVEL_STATE_PAUSED)
STATES = {
    pb.SHOVEL_STATE_STARTING: "Starting",
    pb.SHOVEL_STATE_RUNNING: "Running",
    pb.SHOVEL_STATE_RETRYING: "Retrying",
    pb.SHOVEL_STATE_PAUSED: "Paused",
}


def shovel_status(
    shovel: Body,
    workload: Workload,
    views: Sequence[PodView],
    revision: int,
    now: datetime,
    issue: ResourceIssue | None = None,
) -> Body:
    """Return the complete new status of a Shovel; see `service_status`."""
    overrides = {"Backlogged": backlogged(reported(views))}
    return service_status(shovel_summary, shovel, workload, views, revision, now, issue, overrides)


def reported(views: Sequence[PodView]) -> pb.GetShovelResponse | None:
    """Return the status that a Shovel's pod reported. Return None if the pod is unreachable or not configured."""
    return next((view.shovel for view in reachable_pods(views) if view.shovel), None)


def shovel_summary(shovel: Body, views: Sequence[PodView]) -> Body:
    """Return a Shovel's status fields: its state, backlog, lag and message counters.

    If its pod reports no status, return the values from the existing status.
    """
    if (status := reported(views)) is None:
        return previous_fields(shovel, SUMMARY_FIELDS)
    backlog = {"backlog": rounded(status.backlog), "lagSeconds": rounded(status.lag.seconds)}
    return {
        "state": STATES.get(status.state, "Starting"),
        **({} if status.state in BACKLOG_UNKNOWN else backlog),
        "delivered": rounded(status.delivered),
        "deadLettered": rounded(status.dead_lettered),
    }


def backlogged(status: pb.GetShovelResponse | None) -> ConditionState:
    """Return the Backlogged condition: whether a message has waited for longer than `spec.maxLag`."""
    if status is None:
        return ConditionState(UNKNOWN, "ServiceUnreachable", "the pod is not reporting, so the lag is unknown")
    if status.lagging:
        cause = "see the Degraded condition, or speed up the destination"
        return ConditionState(TRUE, "Behind", f"messages have waited in the source for over spec.maxLag; {cause}")
    if status.state in BACKLOG_UNKNOWN or status.source.problem:
        return ConditionState(UNKNOWN, "NotTried", "the shovel is not connected to its source, so the lag is unknown")
    return ConditionState(FALSE, "KeepsUp", "no message has waited for longer than spec.maxLag")
