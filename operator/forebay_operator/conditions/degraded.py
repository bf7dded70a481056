"""Degraded: a service works, and does without something for now."""

from collections.abc import Sequence
from datetime import datetime
from typing import TYPE_CHECKING

from forebay_operator.body import Body
from forebay_operator.conditions.answers import answering
from forebay_operator.conditions.condition import (
    FALSE,
    TRUE,
    UNKNOWN,
    Verdict,
    conditions_of,
    generation_of,
    set_condition,
    verdict_of,
)
from forebay_operator.conditions.fault import Fault
from forebay_operator.conditions.serviceready import CHILDREN
from forebay_operator.conditions.wording import listed

if TYPE_CHECKING:
    from forebay.runtime import Degradation
    from forebay_operator.pods import PodView

PASSING = frozenset({"DeletionHeld"})
"""Reasons that end by themselves, and that every start has for a while."""


def degraded(views: Sequence["PodView"]) -> Verdict:
    """What the services in the pods do without; the reason is that of the first which lasts."""
    told = answering(views)
    if not told:
        return Verdict(UNKNOWN, "ServiceUnreachable", "no pod answers: what it does without can't be told")
    found: dict[str, dict[str, None]] = {}
    for view in told:
        for each in view.degradations:
            found.setdefault(each.reason, {})[_text(each)] = None
    if not found:
        return Verdict(FALSE, "AsExpected", "at full strength")
    reason = min(found, key=PASSING.__contains__)
    return Verdict(TRUE, reason, "; ".join(f"{each}: {listed([*messages])}" for each, messages in found.items()))


def with_warnings(resource: Body, status: Body, warnings: Sequence[Fault], now: datetime) -> Body:
    """Return the new `status` of a resource with the operator's own warnings added to its Degraded condition."""
    if not warnings:
        return status
    reason, messages = warnings[0].reason, [f"{each.reason}: {each.message}" for each in warnings]
    reported = verdict_of(status["conditions"], "Degraded")
    if reported and reported.status == TRUE:
        # What the pods report, such as data loss, is more urgent.
        reason = reason if reported.reason in PASSING else reported.reason
        messages.insert(0, reported.message)
    # The transition time comes from the stored status, which already includes the warnings.
    stored = [each for each in conditions_of(resource) if each["type"] == "Degraded"]
    merged = set_condition(stored, "Degraded", Verdict(TRUE, reason, "; ".join(messages)), generation_of(resource), now)
    return status | {"conditions": [each for each in status["conditions"] if each["type"] != "Degraded"] + merged}


def _text(degradation: "Degradation") -> str:
    """What it does without; of many children, by the name of that one."""
    of_a_child = degradation.kind in CHILDREN
    return f"{degradation.name}: {degradation.message}" if of_a_child else degradation.message
