"""Translates the local subscriptions for zhe programs, into subscriptions to the IDs that each of them may publish.

A zhe client declares its publishers, and refuses a subscription to anything else, even to a matching pattern. A zhe
peer declares none, so it is asked for the IDs that a program can know: those that no node has chosen automatically.
zhe ignores withdrawals, so a subscription lasts for the session.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from forebay.protocols.conduit.declarations.peer_declarations import Offer
from forebay.protocols.conduit.declarations.resources import RESERVED_RIDS
from forebay.protocols.conduit.uri.index import UriIndex
from forebay.protocols.conduit.wire.messages import SubscriberDeclaration

if TYPE_CHECKING:
    from collections.abc import Iterable

    from forebay.protocols.conduit.declarations.offers import Offers
    from forebay.protocols.conduit.declarations.own_declarations import OwnDeclarations
    from forebay.protocols.conduit.declarations.peer_declarations import PeerDeclarations
    from forebay.protocols.conduit.declarations.routing_table import RoutingTable


class ZheSubscriptions:
    """The IDs that zhe programs may publish and that nothing here subscribes to yet, indexed by ID and URI."""

    def __init__(self, routing: RoutingTable, own: OwnDeclarations, offers: Offers) -> None:
        self._routing = routing
        self._own = own
        self._offers = offers
        self._peers: dict[int, PeerDeclarations] = {}
        """The programs in peer mode, by slot index."""
        self._by_rid: dict[int, set[int]] = {}
        self._by_uri: UriIndex[tuple[int, int]] = UriIndex()
        """Pairs of slot index and ID."""

    def add_peer(self, remote: PeerDeclarations) -> None:
        """Subscribe at a program that has just connected."""
        if remote.peer.zhe and not remote.peer.client:
            self._peers[remote.peer.index] = remote
            rids = {*self._own.subscribed, *(each.rid for each in self._routing.names.resources)}
            for rid in sorted(filter(self._is_fixed, rids)):
                self._subscribe(remote, rid)

    def remove_peer(self, remote: PeerDeclarations) -> None:
        """Forget a program."""
        self._peers.pop(remote.peer.index, None)
        for rid in list(remote.unwanted):
            self._unlist(remote, rid)

    def declared(self, remote: PeerDeclarations, rid: int) -> None:
        """Handle a peer's declaration or withdrawal of a resource or publisher."""
        if not remote.peer.zhe:
            return
        self._unlist(remote, rid)
        defines = not remote.peer.client and (rid in remote.resources or rid in remote.ids)
        if (defines or rid in remote.publishers) and not self._subscribe(remote, rid):
            uri = remote.unwanted[rid] = self._routing.names.uri(rid, remote.ids)
            if rid not in remote.ids:
                self._by_rid.setdefault(rid, set()).add(remote.peer.index)
            if uri:
                self._by_uri.add(uri, (remote.peer.index, rid))

    def defined(self, rid: int) -> None:
        """Handle an ID that has got a URI or a further owner."""
        self._review((index, rid) for index in self._by_rid.get(rid, ()))
        self._ask_peers([rid])

    def subscribed(self, rid: int) -> None:
        """Handle a new local subscription."""
        uri = self._own.uri(rid)
        self.defined(rid)
        if uri:
            self._review(self._by_uri.matching(uri))
            self._ask_peers(self._routing.names.resources.matching(uri) if self._peers else ())

    def _review(self, candidates: Iterable[tuple[int, int]]) -> None:
        for index, rid in list(candidates):
            self.declared(self._routing.remotes[index], rid)

    def _ask_peers(self, rids: Iterable[int]) -> None:
        for rid in filter(self._is_fixed, rids if self._peers else ()):
            for remote in self._peers.values():
                self._subscribe(remote, rid)

    def _is_fixed(self, rid: int) -> bool:
        """Return whether an ID may be compiled into a program in peer mode."""
        definition, resource = self._own.definition(rid), self._routing.names.resources.get(rid)
        if rid <= 0 or (definition and not definition.chosen):
            return rid > 0
        if rid in self._own.subscribed and (definition is None or rid <= RESERVED_RIDS):
            return True
        owners = [
            remote.peer
            for index in (resource.holders if resource else ())
            if (remote := self._routing.remotes.get(index))
        ]
        return any(not peer.client and (peer.zhe or rid <= RESERVED_RIDS) for peer in owners)

    def _subscribe(self, remote: PeerDeclarations, rid: int) -> bool:
        """Subscribe to an ID at a program if a local subscription matches it. Return whether there is one now."""
        device = remote.peer.device
        if device and not device.publish.covers(self._routing.names.uri(rid, remote.ids)):
            return False
        if rid not in remote.subscribed and self._routing.is_wanted(remote, rid):
            remote.subscribed.add(rid)
            self._offers.send(remote, [Offer(SubscriberDeclaration(rid))])
        return rid in remote.subscribed

    def _unlist(self, remote: PeerDeclarations, rid: int) -> None:
        uri = remote.unwanted.pop(rid, None)
        if uri is None:
            return
        indexes = self._by_rid.get(rid, set())
        indexes.discard(remote.peer.index)
        if not indexes:
            self._by_rid.pop(rid, None)
        if uri:
            self._by_uri.remove(uri, (remote.peer.index, rid))
