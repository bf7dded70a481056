"""The status of a RouterLink."""

from collections.abc import Sequence
from datetime import datetime
from typing import TYPE_CHECKING

from forebay.pb.router.v1 import router_pb2 as pb
from forebay_operator.body import Body
from forebay_operator.conditions.common import (
    FALSE,
    TRUE,
    UNKNOWN,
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


SUMMARY_FIELDS = ("state", "router", "waiting")
"""What stays as it was while the routers are away."""

UNREACHABLE = ConditionState(UNKNOWN, "ServiceUnreachable", "the Router's pods are not responding")
NOT_TRIED = ConditionState(UNKNOWN, "NotTried", "no router has attempted the link yet")


def routerlink_status(
    link: Body, views: Sequence["PodView"], now: datetime, issue: ResourceIssue | None = None
) -> Body:
    """The whole new status of a RouterLink (its Body with metadata, spec and old status).

    `views` are the pods of its Router; `issue` as `Fault("ParentMissing", …)`.
    """
    found, is_answered = find_links(link, views), bool(reachable_pods(views))
    parent = f"Router {link['spec']['routerRef']['name']}"
    states = {
        "Ready": child_ready(link, parent, views, is_held=bool(found), issue=issue),
        "LinkDown": link_down(found, is_answered),
        "Suspended": link_suspended(found, is_answered),
    }
    return build_status(link, states, now) | routerlink_summary(link, found)


def routerlink_summary(link: Body, found: Sequence[pb.LinkStatus]) -> Body:
    """Whether the link is up, to where, and how much waits, in all pods."""
    if not found:
        return previous_fields(link, SUMMARY_FIELDS)
    summary: Body = {"state": link_state(found), "waiting": rounded(sum(each.waiting_octets for each in found))}
    if routers := sorted({each.router for each in found if each.up}):
        summary["router"] = ", ".join(routers)
    return summary


def link_state(found: Sequence[pb.LinkStatus]) -> str:
    """It is up where one pod at least has it so: all the link is up then."""
    if any(each.up for each in found):
        return "Up"
    return "Suspended" if any(each.suspended for each in found) else "Down"


def link_down(found: Sequence[pb.LinkStatus], is_answered: bool) -> ConditionState:
    """`found` is the link in each pod that has tried it; `is_answered`: a pod of its Router answers."""
    if not is_answered:
        return UNREACHABLE
    tried = [each for each in found if not each.suspended]
    down = [each.problem for each in tried if not each.up]
    if not tried:
        return _untried(is_suspended=bool(found))
    if len(down) == len(tried):
        return ConditionState(TRUE, "NotReached", f"{down[0]}; retrying")
    if down:
        message = f"{len(tried) - len(down)} of {len(tried)} pods are linked; the others route through them: {down[0]}"
        return ConditionState(FALSE, "UpInPart", message)
    return ConditionState(FALSE, "Up", "the link is up")


def _untried(*, is_suspended: bool) -> ConditionState:
    if is_suspended:
        return ConditionState(FALSE, "Suspended", "the link is suspended by spec.suspended")
    return NOT_TRIED


def link_suspended(found: Sequence[pb.LinkStatus], is_answered: bool) -> ConditionState:
    """`found` is the link in each pod that tells of it; `is_answered`: a pod of its Router answers."""
    if not is_answered:
        return UNREACHABLE
    if any(each.suspended for each in found):
        return ConditionState(TRUE, "Suspended", "messages use other routes until spec.suspended is false")
    if found:
        return ConditionState(FALSE, "NotSuspended", "the link is not suspended")
    return NOT_TRIED


def find_links(link: Body, views: Sequence["PodView"]) -> list[pb.LinkStatus]:
    """How a link fares in each pod that answered and has tried it, or is not to make it."""
    name = link["metadata"]["name"]
    return [found for view in reachable_pods(views) for found in view.links_of(name)]
