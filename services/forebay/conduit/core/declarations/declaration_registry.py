"""All declarations that a node knows: its own, and those of its peers."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from forebay.conduit.core.declarations.declaration_receiver import DeclarationReceiver, TransactionReceiver
from forebay.conduit.core.declarations.declaration_sender import DeclarationSender
from forebay.conduit.core.declarations.deferred_actions import DeclarationHost, DeferredActions
from forebay.conduit.core.declarations.events import DeclarationChange, DeclarationEvent, DeclarationKind
from forebay.conduit.core.declarations.history_manager import HistoryManager
from forebay.conduit.core.declarations.implicit_resources import ImplicitResources
from forebay.conduit.core.declarations.own_declarations import OwnDeclarations
from forebay.conduit.core.declarations.peer_declarations import LATE_COMMIT, SUBSCRIPTION_COMMITS, PeerDeclarations
from forebay.conduit.core.declarations.queries import QueryManager
from forebay.conduit.core.declarations.resource_definer import ResourceDefiner
from forebay.conduit.core.declarations.routing_table import RoutingTable
from forebay.conduit.core.declarations.sample_buffer import SampleBuffer
from forebay.conduit.core.declarations.unicast_subscriber_slots import UnicastSubscriberSlots
from forebay.conduit.core.wire.extras import Extra
from forebay.conduit.core.wire.messages import Data, Declare, Pull, Query, Reply, ResultStatus

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence
    from random import Random

    from forebay.conduit.core.conduits.publisher import PublisherSettings
    from forebay.conduit.core.declarations.resource_definer import Definition
    from forebay.conduit.core.declarations.resources import IdResolver
    from forebay.conduit.core.declarations.routing_table import SampleTargets
    from forebay.conduit.core.declarations.settings import DeclarationSettings
    from forebay.conduit.core.session.peer import Peer
    from forebay.conduit.core.subscribers import Recipients, Subscription
    from forebay.conduit.core.wire.messages import NumberedMessage, Result, WriteData


class DeclarationRegistry:
    """`receive`, `recipients` and `route` may be called by any thread, the rest by the one that keeps house.

    What is received changes the books at once; what follows from it - answers, events, further tries - is left to
    `housekeep`.
    """

    def __init__(self, own_id: bytes, settings: DeclarationSettings, random: Random, host: DeclarationHost) -> None:
        self._host = host
        self.actions = DeferredActions(host)
        self.remotes: dict[int, PeerDeclarations] = {}
        """By the index of the peer."""
        self.routing = RoutingTable(self.remotes)
        self.sender = DeclarationSender(settings, self.routing, host, self.actions)
        self.own = OwnDeclarations(self.routing, self.sender, self.actions)
        self.definer = ResourceDefiner(own_id, settings, random, self.routing, self.actions, self._settled)
        self.own.definer = self.definer
        self.sample_buffer = SampleBuffer(settings.kept_bytes, self.actions)
        self.unicast_slots = UnicastSubscriberSlots(self.routing, self.actions, host)
        self.histories = HistoryManager(settings.history_bytes, self.routing, self.actions, host)
        self.implicit_resources = ImplicitResources(settings, self.own, self._kept_ids, self._keep_named)
        self.queries = QueryManager(settings.max_queries, self.actions, self.remotes)
        self._receiver = DeclarationReceiver(
            settings, self.routing, self.definer, self.sample_buffer, self.histories, self.actions, self.unicast_slots
        )
        self._transactions = TransactionReceiver(settings, self._receiver, self.actions, self._answered)
        self.lock = self.routing.lock
        """Held by whoever changes something."""

    def add_peer(self, peer: Peer, now: float) -> None:
        """A session was established: the peer is told what there is."""
        with self.lock:
            remote = self._remote_state(peer)
            self.sender.add_peer(remote)
            self.definer.add_peer(peer, now)
        self.actions.run(now)

    def remove_peer(self, peer: Peer) -> None:
        """The session has ended: what the peer declared is void."""
        with self.lock:
            remote = self.remotes.get(peer.index)
            if remote is None or remote.peer is not peer:
                return
            self._receiver.remove_peer(remote)
            del self.remotes[peer.index]
            self.sender.remove_peer(remote)
            self.definer.remove_peer(peer)
            self.queries.remove_peer(peer)

    def publish(self, settings: PublisherSettings, now: float) -> None:
        """The node has a publisher."""
        with self.lock:
            self.own.publish(settings)
            self.histories.publish(settings)
            self.unicast_slots.open(settings.rid, now)
        self.actions.run(now)

    def unpublish(self, settings: PublisherSettings, now: float) -> None:
        """It has it no more."""
        with self.lock:
            self.own.unpublish(settings)
            self.histories.unpublish(settings)
            if settings.rid not in self.own.published:
                self.unicast_slots.close(settings.rid)
        self.actions.run(now)

    def subscribe(self, subscription: Subscription, now: float) -> None:
        """The node has a subscriber. Raises `SettingError`."""
        with self.lock:
            self.own.subscribe(subscription)
        self.actions.run(now)

    def expect(self, subscription: Subscription, uri: str) -> None:
        """The node has a subscriber that peers are not told of yet."""
        with self.lock:
            self.routing.add_own(subscription, uri, settled=False)

    def settle(self, expected: Subscription, subscription: Subscription, now: float) -> None:
        """Now they are told of it."""
        with self.lock:
            self.routing.remove_own(expected)
            self.own.subscribe(subscription)
        self.actions.run(now)

    def cancel_expected(self, subscription: Subscription) -> None:
        """It is gone before they were told."""
        with self.lock:
            self.routing.remove_own(subscription)

    def unsubscribe(self, subscription: Subscription, now: float) -> None:
        """It has it no more."""
        with self.lock:
            self.own.unsubscribe(subscription)
        self.actions.run(now)

    def agrees(self, peer: Peer, message: NumberedMessage) -> bool:
        """Whether such a message was agreed on with the peer."""
        return self.actions.agrees(peer, message)

    def receive(self, peer: Peer, message: NumberedMessage, now: float) -> bool:
        """Any message but a sample. Whether it was taken: if not, it comes again."""
        with self.lock:
            remote = self._remote_state(peer)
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
        """Do what is due, and what follows from what was received."""
        with self.lock:
            self.definer.housekeep(now)
            self.sample_buffer.housekeep(now)
            self.queries.housekeep(now)
            self.sender.advance(now)
            self.histories.housekeep(now)
        self.actions.run(now)

    def due(self, now: float) -> float:
        """When `housekeep` has something to do."""
        with self.lock:
            return min(
                self.definer.due(),
                self.sample_buffer.due(now),
                self.queries.due(),
                self.sender.due(now),
                self.histories.due(now),
            )

    def recipients(self, peer: Peer, sample: Data | WriteData) -> Recipients:
        """The node's own subscribers of a sample."""
        remote = self._remote_state(peer)
        if isinstance(sample, Data) and sample.prid == 0:
            self.routing.open(remote, sample.rid)
        return self.routing.recipients(remote, sample)

    def route(self, settings: PublisherSettings) -> int | None:
        """The conduit for the samples of a publisher; None: no peer gets them now."""
        peers = self.own.targets(settings.rid).peers
        if not peers:
            return None
        if settings.conduit < 0:
            return settings.conduit if -settings.conduit - 1 in peers else None
        if self.own.is_unicast(settings.rid) or (settings.switching and len(peers) == 1):
            return -peers[0] - 1
        return settings.conduit

    def keep(self, targets: SampleTargets, rid: int, samples: Sequence[bytes], now: float) -> None:
        """Samples were written: keep them for those who get them later."""
        if targets.buffered:
            with self.lock:
                self.sample_buffer.keep(targets.buffered, rid, samples, now)
            self.actions.run(now)

    def keep_uri(self, targets: SampleTargets, uri: str, samples: Sequence[bytes], now: float) -> None:
        """The same of a URI. Kept samples tell their resource by its id: one without an id is defined for that."""
        if not targets.buffered:
            return
        with self.lock:
            rid = self.implicit_resources.keep(uri, samples, now)
        if rid is not None:
            self.keep(targets, rid, samples, now)
        else:
            self.actions.run(now)

    def subscribers(self, rid: int) -> set[int]:
        """The slots of the peers that get samples of a resource as they are written."""
        return set(self.own.targets(rid).peers)

    def _keep_named(self, uri: str, rid: int, samples: Sequence[bytes], now: float) -> None:
        self.keep(self.routing.targets_for_uri(uri), rid, samples, now)

    def _kept_ids(self) -> set[int]:
        """The resources that samples are kept of, for subscribers of peers."""
        subscriptions = [
            each for remote in self.remotes.values() for each in remote.subscriptions.values() if each.keeps
        ]
        return {rid for subscription in subscriptions for rid, _ in subscription.kept}

    def _remote_state(self, peer: Peer) -> PeerDeclarations:
        """A peer may say something before housekeeping has welcomed it."""
        remote = self.remotes.get(peer.index)
        if remote is None or remote.peer is not peer:
            with self.lock:
                remote = self.remotes[peer.index] = PeerDeclarations(
                    peer, gives_history=Extra.HISTORY in self._host.agreement(peer).offered
                )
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
        self.actions.defer(lambda now: self.unicast_slots.settle([definition.rid], now))

    def _answered(self, remote: PeerDeclarations, result: Result, now: float) -> None:
        if result.commit_id < SUBSCRIPTION_COMMITS:
            self.definer.result(remote.peer, result.commit_id, result.status, now)
            return
        late = result.commit_id == LATE_COMMIT
        rid = result.rid if late else remote.commits.pop(result.commit_id, None)
        if rid is None or result.status == ResultStatus.OK:
            return
        withdrawn = result.status == ResultStatus.OTHER and self.own.withdraw(rid)
        if withdrawn or not late:
            self._refused(remote, rid, result.status)

    def _refused(self, remote: PeerDeclarations, rid: int, status: int) -> None:
        uri, peer = self.routing.names.resources.uri(rid), f"peer {remote.peer.peer_id.hex()}"
        reason = f"{peer} answered with status {status}"
        if status == ResultStatus.OTHER:
            reason = f"{peer} has another subscriber for this unicast resource"
        self.actions.emit(
            DeclarationEvent(DeclarationChange.REFUSED, DeclarationKind.SUBSCRIBER, b"", rid, uri, reason)
        )


class KnownDeclaration(NamedTuple):
    """One declaration that a node knows."""

    peer_id: bytes
    """Who made it; empty: the node itself."""
    kind: DeclarationKind
    rid: int
    uri: str
    """Empty when nobody has defined it."""
    mode: int = 0
    """Of a subscriber: its `SubscriptionMode`."""


def inventory(register: DeclarationRegistry) -> Iterator[KnownDeclaration]:
    """The node's own declarations first, then those of its peers."""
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
        for token, uri in remote.tokens.items():
            yield KnownDeclaration(who, DeclarationKind.LIVELINESS, token, uri)
        for rid in remote.publishers:
            yield KnownDeclaration(who, DeclarationKind.PUBLISHER, rid, names.uri(rid, remote.ids))
        for rid, subscription in remote.subscriptions.items():
            yield KnownDeclaration(who, DeclarationKind.SUBSCRIBER, rid, names.uri(rid, remote.ids), subscription.mode)
