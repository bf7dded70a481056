"""Entry point of the declaration layer: holds all local and remote declarations of a node."""

from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from random import Random
from typing import NamedTuple

from forebay.protocols.conduit.declarations.declaration_receiver import DeclarationReceiver, TransactionReceiver
from forebay.protocols.conduit.declarations.declaration_sender import DeclarationSender
from forebay.protocols.conduit.declarations.deferred_actions import DeclarationHost, DeferredActions
from forebay.protocols.conduit.declarations.device_buffers import DeviceBuffers
from forebay.protocols.conduit.declarations.events import DeclarationChange, DeclarationEvent, DeclarationKind
from forebay.protocols.conduit.declarations.history_manager import HistoryManager
from forebay.protocols.conduit.declarations.implicit_resources import ImplicitResources
from forebay.protocols.conduit.declarations.inbound_filter import InboundFilter
from forebay.protocols.conduit.declarations.offers import Offers
from forebay.protocols.conduit.declarations.outbound_filter import OutboundFilter
from forebay.protocols.conduit.declarations.own_declarations import OwnDeclarations
from forebay.protocols.conduit.declarations.peer_declarations import (
    BARRIER,
    LATE_COMMIT,
    OFFER_COMMIT,
    SUBSCRIPTION_COMMITS,
    PeerDeclarations,
)
from forebay.protocols.conduit.declarations.queries import QueryManager
from forebay.protocols.conduit.declarations.resource_definer import Definition, ResourceDefiner, describe_forbidden
from forebay.protocols.conduit.declarations.resources import IdResolver
from forebay.protocols.conduit.declarations.retiring_resources import RetiringResources
from forebay.protocols.conduit.declarations.routing_table import RoutingTable, SampleTargets
from forebay.protocols.conduit.declarations.sample_buffer import SampleBuffer
from forebay.protocols.conduit.declarations.settings import DeclarationSettings
from forebay.protocols.conduit.declarations.unicast_subscriber_slots import UnicastSubscriberSlots
from forebay.protocols.conduit.declarations.zhe_subscriptions import ZheSubscriptions
from forebay.protocols.conduit.device import Device
from forebay.protocols.conduit.reliability.item_encoder import Unnumbered
from forebay.protocols.conduit.reliability.publisher import PublisherSettings
from forebay.protocols.conduit.session.peer import Peer
from forebay.protocols.conduit.subscribers import Recipients, Subscription
from forebay.protocols.conduit.wire.extras import Extra
from forebay.protocols.conduit.wire.messages import (
    Commit,
    Data,
    Declare,
    ForgetSubscriber,
    NumberedMessage,
    Pull,
    Query,
    Reply,
    Result,
    ResultStatus,
    WriteData,
)


class DeclarationRegistry:
    """Keeps the resources, publishers and subscribers that this node and its peers have declared.

    `receive`, `recipients`, `allows`, `agrees` and `route` may be called from the threads that receive datagrams. Call
    the other methods from the thread that runs the node's timers (housekeeping).

    A received message updates the state immediately. Its replies, events and retries are queued, and `housekeep` runs
    them later.
    """

    def __init__(self, own_id: bytes, settings: DeclarationSettings, random: Random, host: DeclarationHost) -> None:
        self._host = host
        self.actions = DeferredActions(host)
        self.remotes: dict[int, PeerDeclarations] = {}
        """The declarations of each peer, by its index in the peer table."""
        self.routing = RoutingTable(self.remotes)
        self.sender = DeclarationSender(settings, self.routing, host, self.actions)
        self.own = OwnDeclarations(self.routing, self.sender, self.actions)
        self.definer = ResourceDefiner(own_id, settings, random, self.routing, self.actions, self._settled)
        self.own.definer = self.definer
        self.sample_buffer = SampleBuffer(settings.kept_bytes, self.actions)
        self.unicast_slots = UnicastSubscriberSlots(self.routing, self.actions, host)
        self.histories = HistoryManager(own_id, settings, self.routing, self.own, self.actions, host)
        self._retiring = RetiringResources(self.routing, self.own, host)
        self.implicit_resources = ImplicitResources(settings, self.own, self._kept_ids, self._keep_named)
        self.queries = QueryManager(settings.max_queries, self.actions, self.remotes)
        self._inbound = InboundFilter(self.routing.names, self.own, self.actions)
        self._outbound = OutboundFilter(self.routing.names, self.own)
        self._device_buffers = DeviceBuffers(settings, self.own, self.routing.lock, host)
        self._receiver = DeclarationReceiver(
            settings,
            self.routing,
            self.definer,
            self.sample_buffer,
            self.histories,
            self.actions,
            self.unicast_slots,
            self._inbound,
        )
        self._transactions = TransactionReceiver(settings, self._receiver, self.actions, self.sender, self._answered)
        self.sender.on_caught_up = lambda remote: self._receiver.hide_tokens(remote, hidden=False)
        self._offers = Offers(settings.answer_timeout, self.routing, self.own, self.actions)
        self._zhe = ZheSubscriptions(self.routing, self.own, self._offers)
        self.routing.on_subscription = self._offers.subscribed
        self._receiver.on_change = self._peer_declared
        self.lock = self.routing.lock
        """The lock that is held for every change of the declarations."""

    def add_peer(self, peer: Peer, now: float) -> None:
        """Start sending the local declarations to a newly established peer."""
        with self.lock:
            remote = self._remote_state(peer)
            self.sender.add_peer(remote)
            self.definer.add_peer(peer, now)
            self._zhe.add_peer(remote)
        self.actions.run(now)

    def suspend_peer(self, peer: Peer, now: float) -> None:
        """Stop waiting for a peer to answer resource definitions and queries, because its session is suspended.

        The peer's declarations stay in effect, except that its liveliness tokens are reported as gone.
        """
        with self.lock:
            self._receiver.hide_tokens(self._remote_state(peer), hidden=True)
            self.definer.suspend_peer(peer)
            self.queries.stop_awaiting(peer)
            self.unicast_slots.settle_all(now)
            self.routing.changed()
        self.actions.run(now)

    def resume_peer(self, peer: Peer, now: float) -> None:
        """Resume exchanging declarations with a peer that has returned after an outage."""
        with self.lock:
            remote = self._remote_state(peer)
            self._receiver.hide_tokens(remote, hidden=not remote.caught_up or bool(remote.unconfirmed))
            self.unicast_slots.settle_all(now)
            self.routing.changed()
        self.add_peer(peer, now)

    def widen(self, peer: Peer, before: Device, after: Device) -> bool:
        """Send a device the declarations that it may see now that it has gained permissions.

        Return False if the device must open a new session instead. That is the case if one of its declarations was
        refused earlier for lack of permission, or if it has missed retained samples that it may now read. A device
        repeats declarations and accepts retained samples only at the start of a session.
        """
        with self.lock:
            remote = self.remotes.get(peer.index)
            if remote is None or remote.peer is not peer:
                return True
            subscriptions = remote.subscriptions.values()
            has_missed = partial(self.histories.has_missed, before=before.subscribe, after=after.subscribe)
            if remote.was_forbidden or any(map(has_missed, subscriptions)):
                return False
            self.sender.widen(remote)
            self._zhe.widen(remote)
            for subscription in subscriptions:
                uri = self.routing.names.uri(subscription.rid, remote.ids)
                self.routing.widen(subscription, uri)
                self.actions.defer(partial(self.unicast_slots.changed, peer, subscription.rid, uri))
        self._host.wake()
        return True

    def forget_subscriptions(self, peer: Peer, now: float) -> None:
        """Withdraw the subscriptions of a peer that is closing."""
        with self.lock:
            remote = self.remotes.get(peer.index)
            if remote is not None and remote.peer is peer:
                for rid in list(remote.subscriptions):
                    self._receiver.forget(remote, ForgetSubscriber(rid))
        self.actions.run(now)

    def remove_peer(self, peer: Peer) -> None:
        """Remove all declarations of a peer whose session ended."""
        with self.lock:
            remote = self.remotes.get(peer.index)
            if remote is None or remote.peer is not peer:
                return
            self._receiver.remove_peer(remote)
            del self.remotes[peer.index]
            self.routing.complete.pop(peer.index, None)
            self.routing.selective.pop(peer.index, None)
            self._zhe.remove_peer(remote)
            self.sender.remove_peer(remote)
            self.definer.remove_peer(peer)
            self.queries.remove_peer(peer)
            self._device_buffers.remove_peer(peer)

    def publish(self, settings: PublisherSettings, now: float) -> None:
        """Register a local publisher."""
        with self.lock:
            self.own.publish(settings)
            self._offers.defined(settings.rid)
            self.histories.publish(settings)
            self.unicast_slots.open(settings.rid, now)
        self.actions.run(now)

    def unpublish(self, settings: PublisherSettings, now: float) -> None:
        """Unregister a local publisher."""
        with self.lock:
            self.own.unpublish(settings)
            self.histories.unpublish(settings)
            self._retiring.retire(settings.rid, now)
            if settings.rid not in self.own.published:
                self.unicast_slots.close(settings.rid)
        self.actions.run(now)

    def subscribe(self, subscription: Subscription, now: float) -> None:
        """Register a local subscription. Raises `SettingError`."""
        with self.lock:
            self.own.subscribe(subscription)
            self._zhe.subscribed(subscription.rid)
        self.actions.run(now)

    def expect(self, subscription: Subscription, uri: str) -> None:
        """Register a local subscription by its URI, before the peers have agreed on the URI's numeric ID.

        The peers are not told about the subscription until `settle` is called.
        """
        with self.lock:
            self.routing.add_own(subscription, uri, settled=False)
            self.sender.expect(subscription.number)

    def settle(self, expected: Subscription, subscription: Subscription, now: float) -> None:
        """Announce a local subscription to the peers, now that they have agreed on a numeric ID for its URI.

        `subscription` has that ID. It replaces `expected`, which was registered by URI only.
        """
        with self.lock:
            self.cancel_expected(expected)
            self.own.subscribe(subscription)
            self._zhe.subscribed(subscription.rid)
        self.actions.run(now)

    def cancel_expected(self, subscription: Subscription) -> None:
        """Remove a local subscription that was still waiting for the peers to agree on its resource ID.

        The peers were never told about it.
        """
        with self.lock:
            self.routing.remove_own(subscription)
            self.sender.stop_expecting(subscription.number)

    def unsubscribe(self, subscription: Subscription, now: float) -> None:
        """Unregister a local subscription."""
        with self.lock:
            self.own.unsubscribe(subscription)
        self.actions.run(now)

    def synchronize(self, peer: Peer, now: float) -> bool:
        """Return whether this node and a new peer have finished exchanging their existing declarations.

        The first call asks the peer to confirm once it has sent all of its declarations.
        """
        with self.lock:
            remote = self._remote_state(peer)
            if remote.synchronized is None:
                remote.synchronized = False
                self.actions.declare(peer, [Commit(remote.commit(BARRIER))], committed=False)
        self.actions.run(now)
        return remote.synchronized and remote.caught_up

    def agrees(self, peer: Peer, message: NumberedMessage) -> bool:
        """Return whether the protocol extensions that this message needs were negotiated with the peer."""
        return self.actions.agrees(peer, message)

    def receive(self, peer: Peer, message: NumberedMessage, now: float) -> bool:
        """Handle a message from a peer that carries declarations, a pull request, a query or a reply to one.

        Always return True, which tells the caller that the message is consumed and need not be passed in again.
        """
        with self.lock:
            remote = self._remote_state(peer)
            if peer.device and not self._inbound.allows_message(peer, peer.device, message):
                return True
            match message:
                case Declare():
                    self._transactions.receive(remote, message, now)
                case Pull(rid=rid, limit=limit, final=final):
                    self._pulled(remote, rid, limit, now, final=final)
                case Query():
                    self.queries.on_query_received(peer, message)
                case Reply():
                    self.queries.on_reply_received(peer, message)
                case _:
                    pass
        return True

    def housekeep(self, now: float) -> None:
        """Run the timers that are due and the deferred actions."""
        with self.lock:
            self.definer.housekeep(now)
            self._offers.housekeep(now)
            self.sample_buffer.housekeep(now)
            self.queries.housekeep(now)
            self.sender.housekeep(now)
            self.histories.housekeep(now)
            self._retiring.housekeep(now)
        self.histories.deliver_local()
        self._device_buffers.housekeep(now)
        self.actions.run(now)

    def due(self, now: float) -> float:
        """Return the time of the next timer for declarations or queries, such as a retry or a timeout."""
        with self.lock:
            return min(
                self.definer.due(),
                self._offers.due(),
                self.sample_buffer.due(now),
                self.queries.due(),
                self.sender.due(now),
                self.histories.due(now),
                self._retiring.due(now),
                self._device_buffers.due(),
            )

    def recipients(self, peer: Peer, sample: Data | WriteData) -> Recipients:
        """Return the local subscribers of a sample."""
        remote = self._remote_state(peer)
        if isinstance(sample, Data) and sample.prid == 0:
            self.routing.open(remote, sample.rid)
        found = self.routing.recipients(remote, sample)
        if peer.device is None:
            return found
        is_live = not isinstance(sample, Data) or sample.prid is None
        if is_live and (buffers := self._device_buffers.subscriptions(peer, peer.device, found.uri)):
            found = found._replace(subscriptions=(*found.subscriptions, *buffers))
        if self.routing.names.resources.uri(found.rid) not in ("", found.uri):
            # A subscriber that goes by the ID would take the sample for one of another resource.
            return found._replace(rid=0)
        return found

    def allows(self, peer: Peer, sample: Data | WriteData, uri: str) -> bool:
        """Return whether a peer may publish a sample that has this URI. A refusal is reported."""
        return peer.device is None or self._inbound.allows_sample(peer, peer.device, sample, uri)

    def outbound(self, peer: Peer, device: Device, messages: Sequence[Unnumbered], now: float) -> list[Unnumbered]:
        """Return the outgoing messages that a device's permissions allow, adapted for that device."""
        remote = self._remote_state(peer)
        allowed = (message for message in messages if self._outbound.allows(remote, device, message))
        translated = (self._device_buffers.translate(peer, device, message, now) for message in allowed)
        return [message for message in translated if message is not None]

    def route(self, settings: PublisherSettings) -> int | None:
        """Return the ID of the channel on which to send a publisher's samples.

        Return None if no peer has subscribed to get them as soon as they are written. For a publisher on one peer's
        unicast channel, only that peer counts.
        """
        peers = self.own.targets(settings.rid).peers
        if not peers:
            return None
        if settings.conduit < 0:
            return settings.conduit if -settings.conduit - 1 in peers else None
        if self.own.is_unicast(settings.rid) or (settings.switching and len(peers) == 1):
            return -peers[0] - 1
        return settings.conduit

    def keep(self, targets: SampleTargets, rid: int, samples: Sequence[bytes], now: float) -> None:
        """Buffer newly published samples for the peers' pull and periodic subscriptions listed in `targets`."""
        if targets.buffered:
            with self.lock:
                self.sample_buffer.keep(targets.buffered, rid, samples, now)
            self.actions.run(now)

    def keep_uri(self, targets: SampleTargets, uri: str, samples: Sequence[bytes], now: float) -> None:
        """Buffer samples for pull and periodic subscriptions, when they were written by URI instead of by ID.

        The buffers identify samples by numeric resource ID, so an ID is defined for the URI if it has none.
        """
        if not targets.buffered:
            return
        with self.lock:
            rid = self.implicit_resources.keep(uri, samples, now)
        if rid is not None:
            self.keep(targets, rid, samples, now)
        else:
            self.actions.run(now)

    def subscribers(self, rid: int) -> set[int]:
        """Return the indexes of the peers to which a resource's samples are sent as soon as they are written."""
        return set(self.own.targets(rid).peers)

    def _keep_named(self, uri: str, rid: int, samples: Sequence[bytes], now: float) -> None:
        self.keep(self.routing.targets_for_uri(uri), rid, samples, now)

    def _kept_ids(self) -> set[int]:
        """Return the IDs of the resources that have buffered samples."""
        subscriptions = [
            subscription
            for remote in self.remotes.values()
            for subscription in remote.subscriptions.values()
            if subscription.keeps
        ]
        return {rid for subscription in subscriptions for rid, _ in subscription.kept}

    def _remote_state(self, peer: Peer) -> PeerDeclarations:
        """Return the object that holds a peer's declarations, creating it if necessary.

        A peer's first message can arrive before the node's housekeeping has added that peer.
        """
        remote = self.remotes.get(peer.index)
        if remote is None or remote.peer is not peer:
            with self.lock:
                offered = self._host.agreement(peer).offered
                remote = self.remotes[peer.index] = PeerDeclarations(
                    peer, gives_history=Extra.HISTORY in offered, knows_selections=Extra.QUERIES in offered
                )
                if not peer.zhe:
                    (self.routing.complete if peer.wants_all else self.routing.selective)[peer.index] = remote
        return remote

    def _pulled(self, remote: PeerDeclarations, rid: int, limit: int | None, now: float, *, final: bool) -> None:
        subscription = remote.subscriptions.get(rid)
        if subscription is None:
            return
        if final:
            subscription.kept.clear()
        self.sample_buffer.pull(subscription, limit, now)

    def _settled(self, definition: Definition) -> None:
        self.own.settled(definition)
        if not definition.status:
            self._offers.defined(definition.rid)
            self._resolved(definition.rid)
        for remote in self.definer.audience(definition):
            if definition.rid in remote.unconfirmed:
                self.sender.add_peer(remote)
        self.actions.defer(lambda now: self.unicast_slots.settle([definition.rid], now))

    def _peer_declared(self, remote: PeerDeclarations, rid: int) -> None:
        self._zhe.declared(remote, rid)
        if rid in remote.resources:
            self._resolved(rid)

    def _resolved(self, rid: int) -> None:
        """Send devices that run the zhe C library the subscriptions they need, now that the ID `rid` has a URI.

        A local subscription to `rid` may have had no known URI until now.
        """
        (self._zhe.subscribed if rid in self.own.subscribed else self._zhe.defined)(rid)

    def _answered(self, remote: PeerDeclarations, result: Result, now: float) -> None:
        if result.commit_id == OFFER_COMMIT:
            self._offers.answered(remote, result)
            return
        if remote.peer.device:
            # A device's refusal must not withdraw a subscription from the other peers.
            result = Result(result.commit_id, ResultStatus.OK)
        if result.commit_id < SUBSCRIPTION_COMMITS:
            self.definer.result(remote.peer, result.commit_id, result.status, now)
            return
        late = result.commit_id == LATE_COMMIT
        rid = result.rid if late else remote.commits.pop(result.commit_id, None)
        if rid == BARRIER and not late:
            remote.synchronized = True
            return
        if rid is None or result.status == ResultStatus.OK:
            return
        if late and result.status == ResultStatus.FORBIDDEN:
            self._forbidden(remote, rid)
            return
        withdrawn = result.status == ResultStatus.OTHER and self.own.withdraw(rid)
        if withdrawn or not late:
            self._refused(remote, rid, result.status)

    def _forbidden(self, remote: PeerDeclarations, rid: int) -> None:
        kind = DeclarationKind.PUBLISHER if rid in self.own.published else DeclarationKind.SUBSCRIBER
        reason = describe_forbidden(remote.peer)
        self.actions.emit(DeclarationEvent(DeclarationChange.REFUSED, kind, b"", rid, self.own.uri(rid), reason))

    def _refused(self, remote: PeerDeclarations, rid: int, status: int) -> None:
        uri, peer = self.routing.names.resources.uri(rid), f"peer {remote.peer.peer_id.hex()}"
        reason = f"{peer} answered with status {status}"
        if status == ResultStatus.OTHER:
            reason = f"{peer} has another subscriber for this unicast resource"
        self.actions.emit(
            DeclarationEvent(DeclarationChange.REFUSED, DeclarationKind.SUBSCRIBER, b"", rid, uri, reason)
        )


class KnownDeclaration(NamedTuple):
    """A summary of one declaration, such as a resource or a subscriber, that this node or a peer has made."""

    peer_id: bytes
    """The declaring peer; empty for this node."""
    kind: DeclarationKind
    rid: int
    uri: str
    """The URI or pattern that the declaration refers to, or empty if its numeric ID has no known URI."""
    mode: int = 0
    """The `SubscriptionMode` if the declaration is a subscriber."""


def inventory(register: DeclarationRegistry) -> Iterator[KnownDeclaration]:
    """Yield all declarations: the local ones first, then those of peers."""
    yield from _own(register.own)
    yield from _of_peers(register.remotes.values(), register.routing.names)


def _own(own: OwnDeclarations) -> Iterator[KnownDeclaration]:
    for definition in own.definitions.values():
        if definition.status == 0:
            yield KnownDeclaration(b"", DeclarationKind.RESOURCE, definition.rid, definition.uri)
    for sid, query in own.ids.items():
        yield KnownDeclaration(b"", DeclarationKind.SELECTION, sid, query)
    for token, uri in own.tokens.items():
        yield KnownDeclaration(b"", DeclarationKind.LIVELINESS, token, uri)
    for rid in own.published:
        yield KnownDeclaration(b"", DeclarationKind.PUBLISHER, rid, own.uri(rid))
    for subscription in own.subscriptions.values():
        yield KnownDeclaration(
            b"", DeclarationKind.SUBSCRIBER, subscription.rid, own.uri(subscription.rid), subscription.mode
        )


def _of_peers(remotes: Iterable[PeerDeclarations], names: IdResolver) -> Iterator[KnownDeclaration]:
    for remote in remotes:
        who = remote.peer.peer_id
        for rid in remote.resources:
            yield KnownDeclaration(who, DeclarationKind.RESOURCE, rid, names.resources.uri(rid))
        for sid, query in remote.ids.items():
            yield KnownDeclaration(who, DeclarationKind.RESOURCE if sid >= 0 else DeclarationKind.SELECTION, sid, query)
        for token, uri in () if remote.tokens_hidden else remote.tokens.items():
            yield KnownDeclaration(who, DeclarationKind.LIVELINESS, token, uri)
        for rid in remote.publishers:
            yield KnownDeclaration(who, DeclarationKind.PUBLISHER, rid, names.uri(rid, remote.ids))
        for rid, subscription in remote.subscriptions.items():
            yield KnownDeclaration(who, DeclarationKind.SUBSCRIBER, rid, names.uri(rid, remote.ids), subscription.mode)
