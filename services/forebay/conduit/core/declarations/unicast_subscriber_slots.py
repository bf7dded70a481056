"""Who has the one place of a unicast resource that the node publishes.

The first one keeps it. Of several that come at the same moment, or were there before the publisher, it is the one with
the lowest peer id, so that two publishers choose the same one.
"""

from __future__ import annotations

from math import inf
from typing import TYPE_CHECKING

from forebay.conduit.core.declarations.events import DeclarationChange, DeclarationEvent, DeclarationKind
from forebay.conduit.core.declarations.peer_declarations import LATE_COMMIT
from forebay.conduit.core.wire.extras import NO_EXTRAS
from forebay.conduit.core.wire.messages import Result, ResultStatus

if TYPE_CHECKING:
    from collections.abc import Iterable

    from forebay.conduit.core.declarations.deferred_actions import DeclarationHost, DeferredActions
    from forebay.conduit.core.declarations.peer_declarations import RemoteSubscription
    from forebay.conduit.core.declarations.routing_table import RoutingTable
    from forebay.conduit.core.session.peer import Peer

TIE_BREAK_WINDOW = 1.0
"""Seconds after a place was opened or taken in which a lower peer id still gets it."""


class UnicastSubscriberSlots:
    """By the id of the resource. Subscriptions without the place stay in the books, and take it when it is free."""

    def __init__(self, routing: RoutingTable, actions: DeferredActions, host: DeclarationHost) -> None:
        self._routing = routing
        self._actions = actions
        self._host = host
        self._opened: dict[int, float] = {}
        """Since when the node publishes each resource, unicast or not."""
        self._taken: dict[int, float] = {}
        """Since when each place has been taken."""

    def open(self, rid: int, now: float) -> None:
        """The node publishes a resource."""
        if rid not in self._opened:
            self._opened[rid] = now
            self.settle([rid], now)

    def close(self, rid: int) -> None:
        """It does no more."""
        self._opened.pop(rid, None)
        self._taken.pop(rid, None)
        if self._routing.unicast_slots.pop(rid, None) is not None:
            self._routing.changed()

    def holder(self, subscription: RemoteSubscription, uri: str, now: float) -> bytes | None:
        """Id of the peer that has the place that a new subscription of that very resource asks for; it keeps it."""
        rid = subscription.rid
        peer = self._peer(rid)
        if peer is None or all(each.peer is not peer for each in self._routing.subscriptions(rid, uri)):
            return None
        if peer is subscription.peer or self._loses_tie(rid, peer, subscription.peer, now):
            return None
        return peer.peer_id

    def changed(self, rid: int, uri: str, now: float) -> None:
        """Subscriptions of that id or pattern have changed, or what it stands for."""
        self.settle((rid, *(self._routing.names.resources.matching(uri) if uri else ())), now)

    def settle(self, rids: Iterable[int], now: float) -> None:
        """Give places away, and tell those who have lost or not got them."""
        with self._routing.lock:
            for rid in dict.fromkeys(rids):
                resource = self._routing.names.resources.get(rid)
                if rid in self._opened and resource is not None and resource.spec.unicast:
                    self._settle(rid, resource.spec.uri, now)

    def refuse(
        self, rid: int, uri: str, subscription: RemoteSubscription, holder: bytes, *, answered: bool = False
    ) -> None:
        """A subscription does not get the place; `answered`: its peer has asked, and is answered."""
        peer = subscription.peer
        reason = f"the resource is unicast and peer {holder.hex()} already subscribes to it"
        self._actions.emit(
            DeclarationEvent(DeclarationChange.REFUSED, DeclarationKind.SUBSCRIBER, peer.peer_id, rid, uri, reason)
        )
        # A zhe program expects no result but of what it has asked; a pattern may be for other resources too.
        if subscription.rid == rid and not answered and self._host.agreement(peer) != NO_EXTRAS:
            self._actions.declare(peer, [Result(LATE_COMMIT, ResultStatus.OTHER, rid)])

    def _settle(self, rid: int, uri: str, now: float) -> None:
        claims = self._routing.subscriptions(rid, uri)
        if not claims:
            self._routing.unicast_slots.pop(rid, None)
            self._taken.pop(rid, None)
            return
        before = self._peer(rid)
        lowest = min((each.peer for each in claims), key=lambda peer: peer.peer_id)
        stays = any(each.peer is before for each in claims)
        peer = before if before and stays and not self._loses_tie(rid, before, lowest, now) else lowest
        if peer is not before:
            self._taken[rid] = now
        self._routing.unicast_slots[rid] = peer.index
        self._routing.changed()
        for each in claims:
            newcomer = each.since == now or before is None or each.peer is before
            if each.peer is not peer and newcomer:
                self.refuse(rid, uri, each, peer.peer_id)

    def _loses_tie(self, rid: int, holder: Peer, other: Peer, now: float) -> bool:
        since = max(self._opened.get(rid, -inf), self._taken.get(rid, -inf))
        return other.peer_id < holder.peer_id and now - since < TIE_BREAK_WINDOW

    def _peer(self, rid: int) -> Peer | None:
        index = self._routing.unicast_slots.get(rid)
        remote = None if index is None else self._routing.remotes.get(index)
        return remote.peer if remote else None
