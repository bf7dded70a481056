"""The status of a RouterLink, with its LinkDown and Suspended conditions."""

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
"""The fields of a RouterLink's status that keep their last value while its Router is down."""

UNREACHABLE = ConditionState(UNKNOWN, "ServiceUnreachable", "the Router's pods are not responding")
NOT_TRIED = ConditionState(UNKNOWN, "NotTried", "no router has attempted the link yet")


def routerlink_status(link: Body, views: Sequence[PodView], now: datetime, issue: ResourceIssue | None = None) -> Body:
    """Return the complete new status of a RouterLink. `views` are the pods of its Router."""
    found, is_answered = find_links(link, views), bool(reachable_pods(views))
    parent = f"Router {link['spec']['routerRef']['name']}"
    states = {
        "Ready": child_ready(link, parent, views, is_held=bool(found), issue=issue),
        "LinkDown": link_down(found, is_answered),
        "Suspended": link_suspended(found, is_answered),
    }
    return build_status(link, states, now) | routerlink_summary(link, found)


def routerlink_summary(link: Body, found: Sequence[pb.LinkStatus]) -> Body:
    """Return a RouterLink's status fields: its state, the remote routers, and the bytes waiting to be sent.

    The values are combined from all Router pods.
    """
    if not found:
        return previous_fields(link, SUMMARY_FIELDS)
    summary: Body = {"state": link_state(found), "waiting": rounded(sum(status.waiting_octets for status in found))}
    if routers := sorted({status.router for status in found if status.up}):
        summary["router"] = ", ".join(routers)
    return summary


def link_state(found: Sequence[pb.LinkStatus]) -> str:
    """Return a RouterLink's state, `Up`, `Suspended` or `Down`, from the reports of the Router's pods.

    The link is up if any pod has connected it, because the other pods route through that pod.
    """
    if any(link.up for link in found):
        return "Up"
    return "Suspended" if any(link.suspended for link in found) else "Down"


def link_down(found: Sequence[pb.LinkStatus], is_answered: bool) -> ConditionState:
    """Return the LinkDown condition, which is True if every pod that attempted the link failed."""
    if not is_answered:
        return UNREACHABLE
    tried = [link for link in found if not link.suspended]
    down = [link.problem for link in tried if not link.up]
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
    """Return the Suspended condition, which follows `spec.suspended` as the pods report it."""
    if not is_answered:
        return UNREACHABLE
    if any(link.suspended for link in found):
        return ConditionState(TRUE, "Suspended", "messages use other routes until spec.suspended is false")
    if found:
        return ConditionState(FALSE, "NotSuspended", "the link is not suspended")
    return NOT_TRIED


def find_links(link: Body, views: Sequence[PodView]) -> list[pb.LinkStatus]:
    """Return the statuses that the Router's pods report for one RouterLink.

    A pod reports a link once it has tried to connect it or has suspended it.
    """
    name = link["metadata"]["name"]
    return [found for view in reachable_pods(views) for found in view.links_of(name)]
