"""Chooses the subscriber of each resource that allows only one (a unicast resource).

The first subscriber is chosen, and stays chosen while it is reachable. There is a tie if several arrive at about the
same time, or if they existed before the publisher. The lowest peer ID then wins, so that all publishers make the same
choice.
"""

from collections.abc import Iterable
from math import inf

from forebay.protocols.conduit.declarations.deferred_actions import DeclarationHost, DeferredActions
from forebay.protocols.conduit.declarations.events import DeclarationChange, DeclarationEvent, DeclarationKind
from forebay.protocols.conduit.declarations.peer_declarations import LATE_COMMIT, RemoteSubscription
from forebay.protocols.conduit.declarations.routing_table import RoutingTable
from forebay.protocols.conduit.session.peer import Peer
from forebay.protocols.conduit.wire.extras import NO_EXTRAS
from forebay.protocols.conduit.wire.messages import Result, ResultStatus

TIE_BREAK_WINDOW = 1.0
"""Seconds during which the subscriber of a single-subscriber resource can still be replaced.

Within this time, a competing peer wins if it has a lower peer ID. The time starts when this node began to publish the
resource or when it chose the current subscriber, whichever is later.
"""


class UnicastSubscriberSlots:
    """Tracks which peer is the one subscriber of each single-subscriber resource, by resource ID.

    A subscription that is not chosen is refused. If it stays registered, as a subscription to a pattern does, it can
    take over when the chosen one leaves.
    """

    def __init__(self, routing: RoutingTable, actions: DeferredActions, host: DeclarationHost) -> None:
        self._routing = routing
        self._actions = actions
        self._host = host
        self._opened: dict[int, float] = {}
        """The time at which this node began to publish each resource, by resource ID.

        It includes resources that allow more than one subscriber.
        """
        self._taken: dict[int, float] = {}
        """For each resource that allows only one subscriber, the time at which its current one was chosen."""

    def open(self, rid: int, now: float) -> None:
        """Record that this node publishes the resource `rid`. If it allows only one subscriber, choose that one."""
        if rid not in self._opened:
            self._opened[rid] = now
            self.settle([rid], now)

    def close(self, rid: int) -> None:
        """Record that this node no longer publishes the resource `rid`, and forget its chosen subscriber."""
        self._opened.pop(rid, None)
        self._taken.pop(rid, None)
        if self._routing.unicast_slots.pop(rid, None) is not None:
            self._routing.changed()

    def holder(self, subscription: RemoteSubscription, uri: str, now: float) -> bytes | None:
        """Return the ID of the peer that is already the one subscriber of a single-subscriber resource.

        The new `subscription` must then be refused. Return None if there is no such peer, if its session is suspended,
        or if the new subscription is its own or takes precedence over it.
        """
        rid = subscription.rid
        peer = self._peer(rid)
        if (
            peer is None
            or peer.suspended
            or all(other.peer is not peer for other in self._routing.subscriptions(rid, uri))
        ):
            return None
        if peer is subscription.peer or self._loses_tie(rid, peer, subscription.peer, now):
            return None
        return peer.peer_id

    def changed(self, peer: Peer, rid: int, uri: str, now: float) -> None:
        """Handle a peer adding, changing or removing its subscription to `rid` or `uri`.

        For each single-subscriber resource that the subscription matches, choose again which peer receives the samples.
        """
        self.settle((rid, *self._routing.resources_for(peer, uri)), now)

    def settle_all(self, now: float) -> None:
        """Choose again which peer receives each single-subscriber resource, preferring reachable peers.

        Call this after a session was suspended or resumed.
        """
        self.settle(list(self._routing.unicast_slots), now)

    def settle(self, rids: Iterable[int], now: float) -> None:
        """Choose the subscriber for each of these resources that this node publishes and that allows only one.

        Refuse the competing subscriptions that are new or have just lost their place.
        """
        with self._routing.lock:
            for rid in dict.fromkeys(rids):
                resource = self._routing.names.resources.get(rid)
                if rid in self._opened and resource is not None and resource.spec.unicast:
                    self._settle(rid, resource.spec.uri, now)

    def refuse(
        self, rid: int, uri: str, subscription: RemoteSubscription, holder: bytes, *, answered: bool = False
    ) -> None:
        """Refuse a subscription to a single-subscriber resource, because the peer `holder` already subscribes.

        `answered` means that the refusal was already sent in the reply to the subscription, so no further message is
        needed.
        """
        peer = subscription.peer
        reason = f"the resource is unicast and peer {holder.hex()} already subscribes to it"
        self._actions.emit(
            DeclarationEvent(DeclarationChange.REFUSED, DeclarationKind.SUBSCRIBER, peer.peer_id, rid, uri, reason)
        )
        # zhe expects no unsolicited results, and a pattern subscription may also cover other resources.
        if subscription.rid == rid and not answered and self._host.agreement(peer) != NO_EXTRAS:
            self._actions.declare(peer, [Result(LATE_COMMIT, ResultStatus.OTHER, rid)])

    def _settle(self, rid: int, uri: str, now: float) -> None:
        claims = self._routing.subscriptions(rid, uri)
        if not claims:
            self._routing.unicast_slots.pop(rid, None)
            self._taken.pop(rid, None)
            return
        claims = [claim for claim in claims if not claim.peer.suspended] or claims
        before = self._peer(rid)
        lowest = min((claim.peer for claim in claims), key=lambda peer: peer.peer_id)
        stays = any(claim.peer is before for claim in claims)
        peer = before if before and stays and not self._loses_tie(rid, before, lowest, now) else lowest
        if peer is not before:
            self._taken[rid] = now
        self._routing.unicast_slots[rid] = peer.index
        self._routing.changed()
        for claim in claims:
            newcomer = claim.since == now or before is None or claim.peer is before
            if claim.peer is not peer and newcomer:
                self.refuse(rid, uri, claim, peer.peer_id)

    def _loses_tie(self, rid: int, holder: Peer, other: Peer, now: float) -> bool:
        since = max(self._opened.get(rid, -inf), self._taken.get(rid, -inf))
        return other.peer_id < holder.peer_id and now - since < TIE_BREAK_WINDOW

    def _peer(self, rid: int) -> Peer | None:
        index = self._routing.unicast_slots.get(rid)
        remote = None if index is None else self._routing.remotes.get(index)
        return remote.peer if remote else None
