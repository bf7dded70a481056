"""The status of a Forwarder."""

from collections.abc import Sequence
from datetime import datetime
from typing import TYPE_CHECKING

from forebay.pb.announcer.v1 import announcer_pb2 as pb
from forebay_operator.body import Body
from forebay_operator.conditions.common import (
    FALSE,
    TRUE,
    UNKNOWN,
    Fault,
    Verdict,
    answering,
    as_before,
    conditions_of,
    rounded,
    settled,
    verdict_of,
    word,
)
from forebay_operator.conditions.service import child_ready

if TYPE_CHECKING:
    from forebay_operator.pods import PodView


FIGURES = ("state", "answers", "meanMilliseconds")
"""What stays as it was while the service is away."""
STATES = {
    pb.FORWARDER_CONDITION_ENABLED: "Enabled",
    pb.FORWARDER_CONDITION_SUSPENDED: "Suspended",
    pb.FORWARDER_CONDITION_DISABLED: "Disabled",
    pb.FORWARDER_CONDITION_PAUSED: "Paused",
}

REMEDY = "mend spec.url if it is wrong; it gets announces again by `forebay announcer forwarders --enable`"


def forwarder_status(forwarder: Body, views: Sequence["PodView"], now: datetime, fault: Fault | None = None) -> Body:
    """The whole new status of a Forwarder (its Body with metadata, spec and old status).

    `views` are the pods of its Announcer; `fault` as `Fault("ParentMissing", …)`.
    """
    before, found = conditions_of(forwarder), forwarders_of(forwarder, views)
    parent = f"Announcer {forwarder['spec']['announcerRef']['name']}"
    verdicts = {
        "Ready": child_ready(forwarder, parent, views, is_held=bool(found), fault=fault),
        "Disabled": forwarder_disabled(verdict_of(before, "Disabled"), found),
        "Suspended": forwarder_suspended(found, bool(answering(views))),
    }
    return settled(forwarder, verdicts, now) | forwarder_figures(forwarder, found)


def forwarder_figures(forwarder: Body, found: Sequence[pb.Forwarder]) -> Body:
    """Whether it gets announces, and how its tracker answers."""
    if not found:
        return as_before(forwarder, FIGURES)
    told = found[0]
    figures: Body = {"state": STATES[told.condition]} if told.condition in STATES else {}
    figures["answers"] = rounded(told.answers)
    if told.HasField("mean_response"):
        figures["meanMilliseconds"] = rounded(round(told.mean_response * 1000))
    return figures


def forwarder_disabled(before: Verdict | None, found: Sequence[pb.Forwarder]) -> Verdict:
    """`found` is the forwarder in each pod that has it; without any, what was said before is still so."""
    for each in found:
        if each.condition == pb.FORWARDER_CONDITION_DISABLED:
            return Verdict(TRUE, word(each.cause) or "Unknown", f"{each.reason}; {REMEDY}")
    if found:
        return Verdict(FALSE, "Enabled", "nothing but time or its own spec keeps announces from it")
    return before or Verdict(UNKNOWN, "NotApplied", "the service does not have it yet")


def forwarder_suspended(found: Sequence[pb.Forwarder], is_answered: bool) -> Verdict:
    """`found` is the forwarder in each pod that has it; `is_answered`: its service answers."""
    if not is_answered:
        return Verdict(UNKNOWN, "ServiceUnreachable", "the service that passes announces on does not answer")
    for each in found:
        if each.condition == pb.FORWARDER_CONDITION_SUSPENDED:
            # How long is left would be another message at each look.
            return Verdict(TRUE, word(each.cause) or "Unknown", f"{each.reason}; it gets announces again by itself")
    if found:
        return Verdict(FALSE, "NotSuspended", "its tracker did not ask to be left alone")
    return Verdict(UNKNOWN, "NotApplied", "the service does not have it yet")


def forwarders_of(forwarder: Body, views: Sequence["PodView"]) -> list[pb.Forwarder]:
    """How a forwarder fares in each pod that answered and has it."""
    name = forwarder["metadata"]["name"]
    return [found for view in answering(views) if (found := view.forwarder_of(name))]
