"""The status of a Forwarder, with its Disabled and Suspended conditions."""

from collections.abc import Sequence
from datetime import UTC, datetime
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
"""The fields of a Forwarder's status that keep their last value while its Announcer is down."""
STATES = {
    pb.FORWARDER_CONDITION_ENABLED: "Enabled",
    pb.FORWARDER_CONDITION_SUSPENDED: "Suspended",
    pb.FORWARDER_CONDITION_DISABLED: "Disabled",
    pb.FORWARDER_CONDITION_PAUSED: "Paused",
}
RECENT_SECONDS = 3600
REMEDY = "correct spec.url, or re-enable the forwarder with `forebay announcer forwarders --enable`"


def forwarder_status(
    forwarder: Body, views: Sequence[PodView], now: datetime, issue: ResourceIssue | None = None
) -> Body:
    """Return the complete new status of a Forwarder. `views` are the pods of its Announcer."""
    before, found = conditions_of(forwarder), find_forwarders(forwarder, views)
    parent = f"Announcer {forwarder['spec']['announcerRef']['name']}"
    states = {
        "Ready": child_ready(forwarder, parent, views, is_held=bool(found), issue=issue),
        "Disabled": forwarder_disabled(find_condition(before, "Disabled"), found),
        "Suspended": forwarder_suspended(found, bool(reachable_pods(views))),
    }
    name = forwarder["metadata"]["name"]
    problems = [entry for view in reachable_pods(views) for entry in view.degradations_of("Forwarder", name)]
    if problems and TRUE not in (states["Disabled"].status, states["Suspended"].status):
        states["Degraded"] = ConditionState(TRUE, problems[0].reason, problems[0].message)
    return build_status(forwarder, states, now) | forwarder_summary(forwarder, found)


def forwarder_summary(forwarder: Body, found: Sequence[pb.Forwarder]) -> Body:
    """Return the forwarder's state, response count and mean response time."""
    if not found:
        return previous_fields(forwarder, SUMMARY_FIELDS)
    reported = found[0]
    summary: Body = {"state": STATES[reported.condition]} if reported.condition in STATES else {}
    if reported.failing:
        summary["state"] = "Failing"
    summary["answers"] = rounded(reported.answers)
    if reported.HasField("mean_response"):
        summary["meanMilliseconds"] = rounded(round(reported.mean_response * 1000))
    return summary


def forwarder_disabled(before: ConditionState | None, found: Sequence[pb.Forwarder]) -> ConditionState:
    """Return a Forwarder's Disabled condition.

    If no Announcer pod reports on the Forwarder, keep its previous condition, `before`.
    """
    for forwarder in found:
        if forwarder.condition == pb.FORWARDER_CONDITION_DISABLED:
            return ConditionState(
                TRUE,
                to_reason(forwarder.cause) or "Unknown",
                f"{forwarder.reason}; {last_success(forwarder)}; {REMEDY}",
            )
    if found:
        return ConditionState(FALSE, "Enabled", "the forwarder is not disabled")
    return before or ConditionState(UNKNOWN, "NotApplied", "the Announcer has not applied this Forwarder yet")


def forwarder_suspended(found: Sequence[pb.Forwarder], is_answered: bool) -> ConditionState:
    """Return a Forwarder's Suspended condition.

    It is True while the BitTorrent tracker that receives the forwarded announces is failing or has asked for a pause.
    """
    if not is_answered:
        return ConditionState(UNKNOWN, "ServiceUnreachable", "the Announcer is not responding")
    for forwarder in found:
        if forwarder.condition == pb.FORWARDER_CONDITION_SUSPENDED:
            # Omit the remaining time: it would change the message at every poll.
            return ConditionState(
                TRUE,
                to_reason(forwarder.cause) or "Unknown",
                f"{forwarder.reason}; {last_success(forwarder)}; forwarding resumes automatically",
            )
    if found:
        error = f"; last error: {found[0].last_error}" if found[0].last_error else ""
        return ConditionState(FALSE, "NotSuspended", f"the forwarder is not suspended; {last_success(found[0])}{error}")
    return ConditionState(UNKNOWN, "NotApplied", "the Announcer has not applied this Forwarder yet")


def last_success(forwarder: pb.Forwarder) -> str:
    """Return a phrase that says when a forwarder last got a successful response from its tracker.

    For a recent success of an enabled forwarder, the time is given only as "within the past hour". An exact time would
    change constantly, and each change would cause a status write.
    """
    if not forwarder.HasField("last_answer_time"):
        return "no success since the Announcer started"
    if forwarder.condition == pb.FORWARDER_CONDITION_ENABLED and forwarder.since_last_answer < RECENT_SECONDS:
        return "last success within the past hour"
    return f"last success at {datetime.fromtimestamp(forwarder.last_answer_time, UTC):%Y-%m-%d %H:%M} UTC"


def find_forwarders(forwarder: Body, views: Sequence[PodView]) -> list[pb.Forwarder]:
    """Return the statuses that the Announcer's pods report for one Forwarder."""
    name = forwarder["metadata"]["name"]
    return [found for view in reachable_pods(views) if (found := view.forwarder_of(name))]
