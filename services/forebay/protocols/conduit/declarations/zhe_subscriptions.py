"""Subscribes to samples from programs that use the zhe C library, on behalf of local subscriptions.

Such a program accepts only subscriptions to exact resource IDs, so local subscriptions are translated to the IDs that
it may publish:

- In client mode, the program declares its publishers. It refuses a subscription to any other ID, even if that ID stands
  for a matching pattern.
- In peer mode, it declares no publishers. This node then subscribes to the matching IDs that could be compiled into the
  program, which are those that were not assigned automatically.

zhe ignores the withdrawal of a subscription, so each one lasts until the session ends.
"""

from collections.abc import Iterable

from forebay.protocols.conduit.declarations.offers import Offers
from forebay.protocols.conduit.declarations.own_declarations import OwnDeclarations
from forebay.protocols.conduit.declarations.peer_declarations import Offer, PeerDeclarations
from forebay.protocols.conduit.declarations.resources import RESERVED_RIDS
from forebay.protocols.conduit.declarations.routing_table import RoutingTable
from forebay.protocols.conduit.uri.index import UriIndex
from forebay.protocols.conduit.wire.messages import SubscriberDeclaration


class ZheSubscriptions:
    """Subscribes, by numeric ID, to the resources that zhe devices may publish.

    zhe is a C library for small devices. This class remembers which IDs each device may publish. Once a local
    subscriber matches one, it sends the device a subscription to that ID.
    """

    def __init__(self, routing: RoutingTable, own: OwnDeclarations, offers: Offers) -> None:
        self._routing = routing
        self._own = own
        self._offers = offers
        self._peers: dict[int, PeerDeclarations] = {}
        """The zhe devices in peer mode, by their index in the peer table."""
        self._by_rid: dict[int, set[int]] = {}
        self._by_uri: UriIndex[tuple[int, int]] = UriIndex()
        """An index by URI of the resources that zhe (C library) devices may publish.

        Each value is a pair of the device's peer index and the resource ID.
        """

    def add_peer(self, remote: PeerDeclarations) -> None:
        """Send the matching local subscriptions to a zhe device in peer mode that has just connected."""
        if remote.peer.zhe and not remote.peer.client:
            self._peers[remote.peer.index] = remote
            rids = {*self._own.subscribed, *(resource.rid for resource in self._routing.names.resources)}
            for rid in sorted(filter(self._is_fixed, rids)):
                self._subscribe(remote, rid)

    def widen(self, remote: PeerDeclarations) -> None:
        """Handle a device that runs the zhe C library gaining permissions.

        Send it subscriptions for the newly permitted resource IDs that local subscribers want.
        """
        self.add_peer(remote)
        self._review((remote.peer.index, rid) for rid in remote.unwanted)

    def remove_peer(self, remote: PeerDeclarations) -> None:
        """Forget a zhe device whose session has ended."""
        self._peers.pop(remote.peer.index, None)
        for rid in list(remote.unwanted):
            self._unlist(remote, rid)

    def declared(self, remote: PeerDeclarations, rid: int) -> None:
        """Handle a zhe (C library) device declaring or withdrawing a resource or publisher with the ID `rid`.

        If the device may publish that ID and a local subscriber matches it, send the device a subscription to it.
        """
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
        """Handle the resource ID `rid` being assigned a URI.

        If a local subscriber matches, send a subscription to the devices that run the zhe C library and may publish
        that ID.
        """
        self._review((index, rid) for index in self._by_rid.get(rid, ()))
        self._ask_peers([rid])

    def subscribed(self, rid: int) -> None:
        """Handle a new local subscription to `rid`.

        Send subscriptions for the matching resource IDs to the devices that run the zhe C library and may publish them.
        """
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
        """Return whether a programmer seems to have picked this resource ID, rather than a node.

        Firmware that uses the zhe C library may have such an ID hard-coded.
        """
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
        """Subscribe to an ID at a zhe device if a local subscription matches it. Return whether it is subscribed.

        If the device has no permission to publish the ID's URI, do nothing and return False.
        """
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
