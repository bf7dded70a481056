"""The status of a Forwarder, with its Disabled and Suspended conditions."""

from collections.abc import Sequence
from datetime import datetime
from typing import TYPE_CHECKING

from forebay.pb.announcer.v1 import announcer_pb2 as pb
from forebay_operator.body import Body
from forebay_operator.conditions.common import (
    FALSE,
    TRUE,
    UNKNOWN,
    ConditionState,
    ResourceIssue,
    build_status,
    conditions_of,
    find_condition,
    previous_fields,
    reachable_pods,
    rounded,
    to_reason,
)
from forebay_operator.conditions.service import child_ready

if TYPE_CHECKING:
    from forebay_operator.pods import PodView


SUMMARY_FIELDS = ("state", "answers", "meanMilliseconds")
"""Fields that keep their last value while the Announcer is down."""
STATES = {
    pb.FORWARDER_CONDITION_ENABLED: "Enabled",
    pb.FORWARDER_CONDITION_SUSPENDED: "Suspended",
    pb.FORWARDER_CONDITION_DISABLED: "Disabled",
    pb.FORWARDER_CONDITION_PAUSED: "Paused",
}

REMEDY = "correct spec.url, or re-enable the forwarder with `forebay announcer forwarders --enable`"


def forwarder_status(
    forwarder: Body, views: Sequence["PodView"], now: datetime, issue: ResourceIssue | None = None
) -> Body:
    """Return the complete new status of a Forwarder. `views` are the pods of its Announcer."""
    before, found = conditions_of(forwarder), find_forwarders(forwarder, views)
    parent = f"Announcer {forwarder['spec']['announcerRef']['name']}"
    states = {
        "Ready": child_ready(forwarder, parent, views, is_held=bool(found), issue=issue),
        "Disabled": forwarder_disabled(find_condition(before, "Disabled"), found),
        "Suspended": forwarder_suspended(found, bool(reachable_pods(views))),
    }
    return build_status(forwarder, states, now) | forwarder_summary(forwarder, found)


def forwarder_summary(forwarder: Body, found: Sequence[pb.Forwarder]) -> Body:
    """Return the forwarder's state, response count and mean response time."""
    if not found:
        return previous_fields(forwarder, SUMMARY_FIELDS)
    reported = found[0]
    summary: Body = {"state": STATES[reported.condition]} if reported.condition in STATES else {}
    summary["answers"] = rounded(reported.answers)
    if reported.HasField("mean_response"):
        summary["meanMilliseconds"] = rounded(round(reported.mean_response * 1000))
    return summary


def forwarder_disabled(before: ConditionState | None, found: Sequence[pb.Forwarder]) -> ConditionState:
    """Return the Disabled condition; the previous one if no pod reports the forwarder."""
    for each in found:
        if each.condition == pb.FORWARDER_CONDITION_DISABLED:
            return ConditionState(TRUE, to_reason(each.cause) or "Unknown", f"{each.reason}; {REMEDY}")
    if found:
        return ConditionState(FALSE, "Enabled", "the forwarder is not disabled")
    return before or ConditionState(UNKNOWN, "NotApplied", "the Announcer has not applied this Forwarder yet")


def forwarder_suspended(found: Sequence[pb.Forwarder], is_answered: bool) -> ConditionState:
    """Return the Suspended condition, which is True while the tracker has asked for a pause."""
    if not is_answered:
        return ConditionState(UNKNOWN, "ServiceUnreachable", "the Announcer is not responding")
    for each in found:
        if each.condition == pb.FORWARDER_CONDITION_SUSPENDED:
            # Omit the remaining time: it would change the message at every poll.
            return ConditionState(
                TRUE, to_reason(each.cause) or "Unknown", f"{each.reason}; forwarding resumes automatically"
            )
    if found:
        return ConditionState(FALSE, "NotSuspended", "the tracker has not asked for fewer requests")
    return ConditionState(UNKNOWN, "NotApplied", "the Announcer has not applied this Forwarder yet")


def find_forwarders(forwarder: Body, views: Sequence["PodView"]) -> list[pb.Forwarder]:
    """Return a Forwarder's state in each responding pod that has it."""
    name = forwarder["metadata"]["name"]
    return [found for view in reachable_pods(views) if (found := view.forwarder_of(name))]
