"""Sends single declarations on demand to the peers that do not receive all of this node's declarations.

If every declaration went to every peer, N devices with one URI each would need N * N exchanges. That would also
overflow the tables of programs that use the zhe C library. If a peer refuses a declaration that is sent this way, other
peers are not affected.
"""

from collections import deque
from collections.abc import Sequence
from math import inf

from forebay.protocols.conduit.declarations.deferred_actions import DeferredActions
from forebay.protocols.conduit.declarations.own_declarations import OwnDeclarations
from forebay.protocols.conduit.declarations.peer_declarations import (
    OFFER_COMMIT,
    Offer,
    PeerDeclarations,
    RemoteSubscription,
)
from forebay.protocols.conduit.declarations.routing_table import RoutingTable
from forebay.protocols.conduit.session.problems import ProblemKind
from forebay.protocols.conduit.wire.messages import Commit, Declare, ResourceDeclaration, Result, ResultStatus

_BOUND = frozenset({ResultStatus.CONFLICT, ResultStatus.AGAIN})
"""The reply statuses that mean that a Forebay peer already uses a proposed resource ID for another URI.

They do not count as a refusal, because that peer still remembers what the ID means in this node's samples.
"""


class Offers:
    """Sends resource definitions on demand to subscribing peers that lack them, and tracks their replies."""

    def __init__(self, timeout: float, routing: RoutingTable, own: OwnDeclarations, actions: DeferredActions) -> None:
        """Create the tracker. Publishers wait for a peer's reply for at most `timeout` seconds."""
        self._timeout = timeout
        self._routing = routing
        self._own = own
        self._actions = actions
        self._deadlines: deque[tuple[float, Offer]] = deque()

    def subscribed(self, subscription: RemoteSubscription, uri: str) -> None:
        """Send a peer the missing definitions of this node's resources that match one of its subscriptions.

        This is called when the subscription is new, when its URI has just become known, or when its device has gained
        permissions. Peers in client mode, and peers that receive all declarations anyway, are skipped.
        """
        if subscription.peer.wants_all or subscription.peer.client:
            return
        rids = self._routing.resources_for(subscription.peer, uri)
        self._define(subscription, rids if subscription.peer_local else [subscription.rid, *rids])

    def defined(self, rid: int) -> None:
        """Send the definition of a local resource to the peers that need it for a matching subscription.

        Call this when this node has defined the resource or has started to publish it. Peers in client mode, and peers
        that receive all declarations anyway, are skipped.
        """
        for subscription in self._routing.subscriptions(rid, self._own.uri(rid)):
            if not (subscription.peer.wants_all or subscription.peer.client):
                self._define(subscription, [rid])

    def send(self, remote: PeerDeclarations, offers: Sequence[Offer]) -> None:
        """Send declarations to a peer, each in its own transaction, so that the peer can refuse each one.

        Outside of a transaction, a device that runs the zhe C library can refuse a declaration only by closing the
        session.
        """
        messages = []
        for offer in offers:
            if not remote.peer.zhe:
                # A Forebay node accepts only a committed definition of an ID that it uses itself.
                messages.append(Declare(0, False, True, 0, (offer.declaration,)))
            messages.append(Declare(0, False, False, 0, (offer.declaration, Commit(OFFER_COMMIT))))
        remote.offers += offers
        self._actions.send(remote.peer, *messages)

    def answered(self, remote: PeerDeclarations, result: Result) -> None:
        """Handle a peer's acceptance or refusal of a declaration that was sent to it individually.

        Replies arrive in the order in which the declarations were sent.
        """
        if not remote.offers:
            return
        offer = remote.offers.popleft()
        offer.answered, rid = True, offer.declaration.rid
        refused = result.status != ResultStatus.OK and (remote.peer.zhe or result.status not in _BOUND)
        if remote.awaited.get(rid) is offer:
            del remote.awaited[rid]
            if refused:
                remote.refused.add(rid)
            self._routing.changed()
        if refused:
            self._actions.report(remote.peer, ProblemKind.DECLARATION_REFUSED, _describe(offer, result.status))
        self._actions.wake()

    def housekeep(self, now: float) -> None:
        """Mark the declarations that peers have not answered in time, so that publishers stop waiting for them."""
        while self.due() <= now:
            self._deadlines.popleft()[1].overdue = True
            self._routing.changed()

    def due(self) -> float:
        """Return the time at which a peer's reply to an individually sent declaration next becomes overdue."""
        deadlines = self._deadlines
        while deadlines and deadlines[0][1].answered:
            deadlines.popleft()
        return deadlines[0][0] if deadlines else inf

    def _define(self, subscription: RemoteSubscription, rids: Sequence[int]) -> None:
        remote, offers = self._routing.remotes[subscription.peer.index], []
        device = remote.peer.device
        for rid in rids:
            definition = self._own.definition(rid)
            if definition is None or remote.defined.get(rid) == definition.uri:
                continue
            if device and not device.subscribe.covers(definition.uri):
                continue
            # A device was not asked to agree to a shared definition.
            if self._needs(remote, subscription, rid) if remote.peer.zhe else device or not definition.shared:
                offers.append(offer := Offer(definition.declaration()))
                remote.defined[rid], remote.awaited[rid] = definition.uri, offer
                remote.refused.discard(rid)
                self._own.sender.record_declared(remote, rid)
        if offers:
            self.send(remote, offers)
            self._routing.changed()
            self._actions.defer(lambda now: self._deadlines.extend((now + self._timeout, offer) for offer in offers))

    def _needs(self, remote: PeerDeclarations, subscription: RemoteSubscription, rid: int) -> bool:
        """Return whether a device that runs the zhe C library must be sent a resource's definition.

        Only resources that this node publishes are sent. The IDs that the device has defined are left out. So is the ID
        of `subscription` itself, because the device would refuse a definition for an ID that it already uses without a
        URI.
        """
        return rid in self._own.published and rid != subscription.rid and rid not in remote.resources


def _describe(offer: Offer, status: int) -> str:
    declaration = offer.declaration
    name = ResultStatus(status).name if status in set(ResultStatus) else str(status)
    if isinstance(declaration, ResourceDeclaration):
        return f"the peer answered {name} to the resource {declaration.uri}, and does not get its samples"
    return f"the peer answered {name} to the subscription to ID {declaration.rid}, and does not send its samples"
