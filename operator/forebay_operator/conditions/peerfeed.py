"""The status of a Peerfeed, with its Connected, Backlogged and AuthFailed conditions."""

from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import TYPE_CHECKING

from forebay.pb.outfeed.v1 import outfeed_pb2 as pb
from forebay_operator.body import Body
from forebay_operator.conditions.common import (
    FALSE,
    TRUE,
    UNKNOWN,
    ConditionState,
    ResourceIssue,
    backlog,
    build_status,
    conditions_of,
    find_condition,
    reachable_pods,
    unconfigured_message,
)
from forebay_operator.conditions.service import child_ready

if TYPE_CHECKING:
    from forebay_operator.pods import PodView


CONCLUSIVE_REASONS = frozenset({"Reached", "NotReached"})
"""The reasons of a Peerfeed's Connected condition that report the result of a real connection attempt."""

_WORST_FIRST = (
    pb.PEER_STATE_BACKING_OFF,
    pb.PEER_STATE_PAUSED,
    pb.PEER_STATE_CONNECTED,
    pb.PEER_STATE_CONNECTING,
    pb.PEER_STATE_IDLE,
    pb.PEER_STATE_UNSPECIFIED,
)

BACKLOGGED_AFTER = timedelta(minutes=1)
"""How long the oldest queued article must have waited before a Peerfeed counts as Backlogged.

This is twice the default delay before an article that the peer has deferred is offered again.
"""

KEEPS_UP = ConditionState(FALSE, "KeepsUp", "the peer is keeping up; no lasting backlog in Redis")

AUTH_FAILED = "AUTH_FAILED"
REMEDY = "fix spec.auth or the password in its Secret; the next connection uses it"


def peerfeed_status(
    peerfeed: Body, views: Sequence[PodView], now: datetime, issue: ResourceIssue | None = None
) -> Body:
    """Return the complete new status of a Peerfeed. `views` are the pods of its Outfeed."""
    before, peers = conditions_of(peerfeed), find_peers(peerfeed, views)
    parent = f"Outfeed {peerfeed['spec']['outfeedRef']['name']}"
    name = peerfeed["metadata"]["name"]
    misconfigured = any(
        (entry.reason, entry.name) == ("PeerMisconfigured", name) for view in views for entry in view.degradations
    )
    states = {
        "Ready": child_ready(peerfeed, parent, views, is_held=bool(peers) and not misconfigured, issue=issue),
        "Connected": not_started(views)
        or connected(find_condition(before, "Connected"), peers, bool(reachable_pods(views))),
        "Backlogged": backlogged(find_condition(before, "Backlogged"), peers),
        "AuthFailed": authfailed(find_condition(before, "AuthFailed"), peers),
    }
    reported = (entry for view in reachable_pods(views) for entry in view.degradations_of("Peerfeed", name))
    if detached := dict.fromkeys(entry.message for entry in reported if entry.reason == "DetachedData"):
        states["Degraded"] = ConditionState(TRUE, "DetachedData", "; ".join(detached))
    summary = {"connections": sum(len(peer.connections) for peer in peers)}
    if peers:
        summary["backlog"] = backlog(peers)
    elif "backlog" in (status := peerfeed.get("status", {})):
        summary["backlog"] = status["backlog"]
    return build_status(peerfeed, states, now) | summary


def not_started(views: Sequence[PodView]) -> ConditionState | None:
    """Return a Peerfeed's Connected condition for the case that its Outfeed has no configuration.

    Such an Outfeed answers status requests but sends nothing. Return None in any other case.
    """
    if not unconfigured_message(views):
        return None
    return ConditionState(UNKNOWN, "ServiceNotReady", "the Outfeed has not started; see its conditions")


def connected(before: ConditionState | None, peers: Sequence[pb.PeerStatus], is_answered: bool) -> ConditionState:
    """Return a Peerfeed's Connected condition, based on the worst connection state that any Outfeed pod reports.

    Connections open on demand and close when idle. An idle peer therefore normally keeps the result of its last
    connection attempt, which is taken from the previous condition, `before`.
    """
    if not is_answered:
        return ConditionState(UNKNOWN, "ServiceUnreachable", "the Outfeed is not responding")
    if not peers:
        return ConditionState(UNKNOWN, "NotApplied", "the Outfeed has not applied this Peerfeed yet")
    peer = min(peers, key=lambda peer: _WORST_FIRST.index(peer.state))
    is_retrying = peer.state == pb.PEER_STATE_CONNECTING and peer.error_reason
    if peer.state == pb.PEER_STATE_BACKING_OFF or is_retrying:
        return ConditionState(FALSE, "NotReached", f"{peer.reason or peer.last_error}; retrying")
    if peer.state == pb.PEER_STATE_PAUSED:
        return ConditionState(FALSE, "PeerPaused", f"sending is paused: {peer.reason}")
    has_recovered = peer.state == pb.PEER_STATE_IDLE and peer.last_error and not peer.error_reason
    if peer.state == pb.PEER_STATE_CONNECTED or has_recovered:
        return ConditionState(TRUE, "Reached", "the peer is reachable; connections are opened on demand")
    if before and before.reason in CONCLUSIVE_REASONS:
        return before
    if peer.error_reason:
        return ConditionState(FALSE, "NotReached", f"{peer.last_error}; the next article causes another attempt")
    return ConditionState(UNKNOWN, "NotTried", "no connection has been attempted yet")


def backlogged(before: ConditionState | None, peers: Sequence[pb.PeerStatus]) -> ConditionState:
    """Return the Backlogged condition: True once the backlog is old, False once it is empty.

    In between it keeps its value, so that bursts do not make it flap.
    """
    if not peers:
        return before or ConditionState(UNKNOWN, "NotApplied", "the Outfeed has not applied this Peerfeed yet")
    waiting = [peer for peer in peers if peer.backlog.entries]
    if not waiting:
        return KEEPS_UP
    if any(peer.oldest_queued_age.ToTimedelta() >= BACKLOGGED_AFTER for peer in waiting):
        return ConditionState(TRUE, "Behind", "the peer is falling behind; its backlog is queued in Redis")
    return before if before and before.status != UNKNOWN else KEEPS_UP


def authfailed(before: ConditionState | None, peers: Sequence[pb.PeerStatus]) -> ConditionState:
    """Return the AuthFailed condition: True after a refused login, False once connected, otherwise unchanged."""
    if failed := next((peer for peer in peers if peer.error_reason == AUTH_FAILED), None):
        return ConditionState(TRUE, "LoginRefused", f"{failed.last_error}; {REMEDY}")
    if any(peer.state == pb.PEER_STATE_CONNECTED for peer in peers):
        return ConditionState(FALSE, "Accepted", "the peer accepted the login, or requires none")
    return before or ConditionState(UNKNOWN, "NotTried", "no connection has been established yet")


def find_peers(peerfeed: Body, views: Sequence[PodView]) -> list[pb.PeerStatus]:
    """Return the statuses that the Outfeed's pods report for one Peerfeed."""
    uid = peerfeed["metadata"]["uid"]
    return [peer for view in reachable_pods(views) if (peer := view.peer_of(uid))]
