"""The routing table: finds the local and remote subscriptions that match a sample."""

from __future__ import annotations

from math import inf
from threading import RLock
from typing import TYPE_CHECKING, Generic, NamedTuple, Protocol, TypeVar

from forebay.protocols.conduit.declarations.durable_patterns import DurablePatterns
from forebay.protocols.conduit.declarations.peer_declarations import PUSHING
from forebay.protocols.conduit.declarations.resources import OWN, IdResolver, QosUsage
from forebay.protocols.conduit.subscribers import Recipients
from forebay.protocols.conduit.uri.index import UriIndex
from forebay.protocols.conduit.uri.syntax import uri_error
from forebay.protocols.conduit.wire.messages import Data, SubscriptionMode
from forebay.protocols.conduit.wire.properties import Durability

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from forebay.protocols.conduit.declarations.events import ResourceSpec
    from forebay.protocols.conduit.declarations.peer_declarations import PeerDeclarations, RemoteSubscription
    from forebay.protocols.conduit.session.peer import Peer
    from forebay.protocols.conduit.subscribers import Subscription
    from forebay.protocols.conduit.wire.messages import WriteData


class HasResourceId(Protocol):
    """A subscription to a resource or selection."""

    @property
    def rid(self) -> int:
        """The resource ID; negative for a selection."""
        ...


S = TypeVar("S", bound=HasResourceId)


class MatchIndex(Generic[S]):
    """Subscriptions indexed by ID and URI. The cost of a lookup is proportional to its result.

    An ID may be subscribed to before it is defined. The subscription is indexed by URI as soon as there is one.
    """

    def __init__(self) -> None:
        self._by_rid: dict[int, list[S]] = {}
        self._by_uri: UriIndex[S] = UriIndex()
        self._selected: dict[S, str] = {}
        """URIs of the subscriptions to selections and to peer-local IDs."""

    def add(self, subscription: S, uri: str, *, peer_local: bool = False) -> None:
        """Add a subscription. `uri` is empty if unknown; `peer_local` means that the ID is specific to its peer."""
        if subscription.rid >= 0 and not peer_local:
            self._by_rid.setdefault(subscription.rid, []).append(subscription)
        else:
            self._selected[subscription] = uri
        if uri:
            self._by_uri.add(uri, subscription)

    def remove(self, subscription: S, uri: str) -> None:
        """Remove a subscription."""
        if subscription not in self._selected:
            rest = self._by_rid[subscription.rid]
            rest.remove(subscription)
            if not rest:
                del self._by_rid[subscription.rid]
        else:
            uri = self._selected.pop(subscription)
        if uri:
            self._by_uri.remove(uri, subscription)

    def defined(self, rid: int, uri: str) -> None:
        """Index the subscriptions to an ID under its newly defined URI."""
        for subscription in self._by_rid.get(rid, ()):
            self._by_uri.add(uri, subscription)

    def undefined(self, rid: int, uri: str) -> None:
        """Undo `defined`."""
        for subscription in self._by_rid.get(rid, ()):
            self._by_uri.remove(uri, subscription)

    def for_id(self, rid: int) -> Sequence[S]:
        """Return the subscriptions to exactly this ID."""
        return self._by_rid.get(rid, ()) if rid >= 0 else [each for each in self._selected if each.rid == rid]

    def find(self, rid: int, uri: str) -> list[S]:
        """Return the subscriptions to this ID or to a matching URI or pattern."""
        found = list(self._by_rid.get(rid, ())) if rid >= 0 else []
        if uri:
            others = self._by_uri.matching(uri)
            found += [each for each in others if each.rid != rid or rid < 0 or each in self._selected]
        return found


class SampleTargets(NamedTuple):
    """The destinations of a resource's samples."""

    peers: tuple[int, ...]
    """Slot indexes of the peers with push subscriptions."""
    buffered: tuple[RemoteSubscription, ...]
    """Pull and periodic subscriptions, for which samples are buffered."""
    catching_up: bool
    """Whether one of the peers is still receiving history or declarations, so that new samples must wait."""
    own: tuple[Subscription, ...]
    """Local push subscriptions."""
    uri: str
    """The resource's URI; empty if it is undefined."""
    durability: Durability
    skipped: tuple[Peer, ...] = ()
    """Peers with push subscriptions that get no samples, because an outage interrupted a definition or replay."""
    aliases: tuple[tuple[int, int], ...] = ()
    """Slot index and subscribed ID of each zhe client that subscribes by another ID. It matches no URIs itself."""
    durable: bool = False
    """Whether a durable subscription gets the samples."""
    absent: Peer | None = None
    """A peer whose durable subscription misses them and has no stand-in, unless that peer is in `skipped`."""
    gateways: frozenset[Peer] = frozenset()
    """The subscribing peers with a durable subscription for which no other stands in."""
    pushed: frozenset[int] = frozenset()
    """The serial numbers of the push subscriptions that get the samples, local and remote."""

    def may_skip(self, peer: Peer) -> bool:
        """Return whether `deliver` with `skip_suspended` can do without a peer."""
        return peer.suspended and peer not in self.gateways

    @property
    def matched(self) -> bool:
        """Whether there is any subscription."""
        return bool(self.peers or self.own or self.buffered)


MAX_CACHED = 16384
"""Maximum cached lookups. Peers can send any number of distinct IDs and URIs."""


class RoutingTable:
    """Resource IDs and subscriptions, with lookups cached until the next change. Hold `lock` to make changes."""

    def __init__(self, remotes: Mapping[int, PeerDeclarations]) -> None:
        self.lock = RLock()
        self.generation = 0
        """Changes whenever the result of a lookup may have."""
        self.names = IdResolver()
        self.uses = QosUsage()
        self.durable = DurablePatterns()
        self.remotes = remotes
        self.complete: dict[int, PeerDeclarations] = {}
        """The peers that are sent all declarations."""
        self.selective: dict[int, PeerDeclarations] = {}
        """The Forebay nodes that are sent only what concerns them. zhe programs are in neither group."""
        self.on_subscription: Callable[[RemoteSubscription, str], None] = lambda *_: None
        """Called with a peer's subscription and its URI, when it is added and when it gets a URI."""
        self.unicast_slots: dict[int, int] = {}
        """Slot index of the chosen subscriber, for each unicast resource that this node publishes."""
        self._remote: MatchIndex[RemoteSubscription] = MatchIndex()
        self._own: MatchIndex[Subscription] = MatchIndex()
        self._serials: dict[RemoteSubscription | Subscription, int] = {}
        """The generation in which each subscription was added. It identifies one without keeping its handler alive."""
        self._targets: dict[int | str, SampleTargets] = {}
        self._recipients: dict[object, Recipients] = {}

    def changed(self) -> None:
        """Invalidate the cached lookups."""
        self.generation += 1
        self._targets = {}
        self._recipients = {}

    def hold(self, owner: int, rid: int, spec: ResourceSpec, until: float) -> bool:
        """Add an owner to a resource definition and return whether the resource is new."""
        new = self.names.resources.hold(owner, rid, spec, until)
        if new:
            self._remote.defined(rid, spec.uri)
            self._own.defined(rid, spec.uri)
            for subscription in self._remote.for_id(rid):
                self.on_subscription(subscription, spec.uri)
        if new or spec.qos.durability is not None:
            self.changed()
        return new

    def is_settled(self, rid: int) -> bool:
        """Return whether this node has a settled definition of an ID."""
        resource = self.names.resources.get(rid)
        return resource is not None and resource.holders.get(OWN) == -inf

    def release(self, owner: int, rid: int) -> ResourceSpec | None:
        """Remove an owner from a resource definition. Return the definition if that was its last owner."""
        gone = self.names.resources.release(owner, rid)
        if gone is not None:
            self._remote.undefined(rid, gone.uri)
            self._own.undefined(rid, gone.uri)
            self.changed()
        return gone

    def add_remote(self, subscription: RemoteSubscription, uri: str) -> None:
        """Add a peer's subscription."""
        self._remote.add(subscription, uri, peer_local=subscription.peer_local)
        self._serials[subscription] = self.generation
        self.on_subscription(subscription, uri)
        self.changed()

    def remove_remote(self, subscription: RemoteSubscription) -> None:
        """Remove a peer's subscription."""
        self._remote.remove(subscription, self.names.resources.uri(subscription.rid))
        del self._serials[subscription]
        self.changed()

    def replace_durable(self, pattern: str, now: float) -> None:
        """Let a new durable subscription replace those with its pattern, including any whose peer has just crashed."""
        self.durable.take_over(pattern)
        for each in self._remote.find(-1, pattern):
            if each.durable and self._pattern(each) == pattern:
                each.replaced_at = now

    def forget_absent(self, peer_id: bytes) -> bool:
        """Stop waiting for the durable subscriptions of a peer's earlier sessions, and return whether it had any."""
        with self.lock:
            found = self.durable.forget_peer(peer_id)
            self.changed()
        return found

    def add_own(self, subscription: Subscription, uri: str, *, settled: bool = True) -> None:
        """Add a local subscription. If its ID is not settled, it is matched by URI only."""
        self._own.add(subscription, uri, peer_local=not settled)
        self._serials[subscription] = self.generation
        self.changed()

    def remove_own(self, subscription: Subscription) -> None:
        """Remove a local subscription."""
        self._own.remove(subscription, self.names.resources.uri(subscription.rid))
        del self._serials[subscription]
        self.changed()

    def subscriptions(self, rid: int, uri: str) -> list[RemoteSubscription]:
        """Return the matching subscriptions of the peers that may read a URI."""
        found = self._remote.find(rid, uri)
        return [each for each in found if (device := each.peer.device) is None or device.subscribe.covers(uri)]

    def is_wanted(self, remote: PeerDeclarations, rid: int) -> bool:
        """Return whether a local push subscription matches a peer's samples with this ID."""
        return bool(_pushed(self._own.find(-1 if rid in remote.ids else rid, self.names.uri(rid, remote.ids))))

    def targets(self, rid: int, ids: Mapping[int, str]) -> SampleTargets:
        """Return the destinations of local samples of a resource. `ids` are this node's selections."""
        targets = self._targets.get(rid)
        if targets is None:
            with self.lock:
                targets = self._targets[rid] = self._find_targets(rid, self.names.uri(rid, ids))
        return targets

    def targets_for_uri(self, uri: str) -> SampleTargets:
        """Return the destinations of local samples that are written by URI."""
        targets = self._targets.get(uri)
        if targets is None:
            with self.lock:
                if len(self._targets) >= MAX_CACHED:
                    self._targets.clear()
                targets = self._targets[uri] = self._find_targets(-1, uri, by_id=False)
        return targets

    def recipients(self, remote: PeerDeclarations, sample: Data | WriteData) -> Recipients:
        """Return the local subscribers of a peer's sample."""
        key = _key(remote, sample)
        found = self._recipients.get(key)
        if found is None and not isinstance(sample, Data) and uri_error(sample.uri):
            return Recipients((), 0, sample.uri)
        if found is None:
            with self.lock:
                if len(self._recipients) >= MAX_CACHED:
                    self._recipients.clear()
                found = self._recipients[key] = self._look_up(remote, sample)
        return found

    def open(self, remote: PeerDeclarations, rid: int) -> None:
        """Record that a peer has finished sending history for the local subscription to `rid`."""
        if rid not in remote.opened and self._own.for_id(rid):
            with self.lock:
                remote.opened.add(rid)
                self.changed()

    def close(self, rid: int) -> None:
        """Reset the history state of a removed subscription, so that the next one to `rid` waits for history again."""
        for remote in self.remotes.values():
            remote.opened.discard(rid)

    def _find_targets(self, rid: int, uri: str, *, by_id: bool = True) -> SampleTargets:
        found = subscribed = self.subscriptions(rid, uri)
        if by_id:
            # A peer that has not received the ID's definition yet would discard the sample.
            found = [each for each in found if _knows(self.remotes[each.peer.index], each, rid)]
        # A replay that an outage has interrupted must not hold up the other subscribers.
        found = [each for each in found if not (each.catching_up and each.peer.suspended)]
        joining = not found and any(rid not in self.remotes[each.peer.index].refused for each in subscribed)
        departed = self.durable.matching(uri)
        for holder in [
            self.unicast_slots[each] for each in (rid, *self.names.resources.exactly(uri)) if each in self.unicast_slots
        ][:1]:
            departed = []
            found = [each for each in found if each.peer.index == holder]
            subscribed = [each for each in subscribed if each.peer.index == holder]
        peers = dict.fromkeys(each.peer.index for each in found if each.pushed)
        buffered = tuple(each for each in found if each.keeps)
        unaware = (self.remotes[each.peer.index] for each in subscribed if each.peer.index not in peers)
        catching_up = joining or any(each.catching_up for each in found) or any(_learns(each, rid) for each in unaware)
        durability = self.names.resources.durability(uri) if uri else Durability.VOLATILE
        left_out = [each for each in subscribed if each.pushed and each.peer.index not in peers]
        missing = (each.peer for each in left_out if each.replayed or _misses(self.remotes[each.peer.index], rid))
        skipped = tuple(dict.fromkeys(missing))
        own = _pushed(self._own.find(rid, uri))
        durable = any(each.durable for each in found) or any(each.durable for each in own)
        aliases = _aliases(found, rid)
        present = [*found, *(each for each in left_out if each.peer in skipped)]
        absent = self._find_absent(subscribed, present, own, departed)
        live = self._patterns([each for each in found if not each.peer.suspended], own)
        gateways = frozenset(each.peer for each in subscribed if each.durable and self._pattern(each) not in live)
        pushed = frozenset(
            [*(self._serials[each] for each in own), *(self._serials[each] for each in found if each.pushed)]
        )
        return SampleTargets(
            tuple(peers),
            buffered,
            catching_up,
            own,
            uri,
            durability,
            skipped,
            aliases,
            durable,
            absent,
            gateways,
            pushed,
        )

    def _find_absent(
        self,
        subscribed: Sequence[RemoteSubscription],
        present: Sequence[RemoteSubscription],
        own: Sequence[Subscription],
        departed: Sequence[tuple[str, Peer]],
    ) -> Peer | None:
        """Return an expected gateway that is not present, and whose pattern no present subscription has."""
        patterns = self._patterns(present, own)
        # A gateway that has returned with another pattern has changed its subscription meanwhile.
        peer_ids = {each.peer.peer_id for each in present if each.durable}
        expected = [*((self._pattern(each), each.peer) for each in subscribed if each.durable), *departed]
        absent = (peer for pattern, peer in expected if pattern not in patterns and peer.peer_id not in peer_ids)
        return next(absent, None)

    def _patterns(self, remote: Sequence[RemoteSubscription], own: Sequence[Subscription]) -> set[str]:
        """Return the patterns of the durable ones among these subscriptions."""
        patterns = {self._pattern(each) for each in remote if each.durable}
        return patterns | {self.names.resources.uri(each.rid) for each in own if each.durable}

    def _pattern(self, subscription: RemoteSubscription) -> str:
        return self.names.uri(subscription.rid, self.remotes[subscription.peer.index].ids)

    def _look_up(self, remote: PeerDeclarations, sample: Data | WriteData) -> Recipients:
        if not isinstance(sample, Data):
            return Recipients(_pushed(self._own.find(-1, sample.uri)), 0, sample.uri)
        if sample.prid is None:
            uri = self.names.uri(sample.rid, remote.ids)
            pushed = _pushed(self._own.find(-1 if sample.rid in remote.ids else sample.rid, uri))
            ready = tuple(each for each in pushed if not remote.holds_back(each.rid, each.history))
            return Recipients(ready, sample.rid, uri)
        if not sample.prid:
            return Recipients((), 0, "")
        kept = tuple(each for each in self._own.for_id(sample.rid) if _gets_kept(remote, each))
        return Recipients(kept, sample.prid, self.names.uri(sample.prid, remote.ids))


def _pushed(subscriptions: list[Subscription]) -> tuple[Subscription, ...]:
    return tuple(each for each in subscriptions if each.mode in PUSHING)


def _knows(remote: PeerDeclarations, subscription: RemoteSubscription, rid: int) -> bool:
    """Return whether a peer can resolve one of this node's IDs."""
    same = subscription.rid == rid and not subscription.peer_local
    if rid in remote.awaited or rid in remote.refused:
        return same and (remote.peer.zhe or rid in remote.resources)
    return same or remote.peer.client or (remote.caught_up and rid not in remote.unconfirmed)


def _learns(remote: PeerDeclarations, rid: int) -> bool:
    """Return whether a peer is about to confirm a resource, so that its samples must wait."""
    offer = remote.awaited.get(rid)
    return offer is not None and remote.caught_up and not (offer.overdue or remote.peer.suspended)


def _misses(remote: PeerDeclarations, rid: int) -> bool:
    """Return whether a resource's samples count as lost for a peer that cannot resolve its ID."""
    return rid in remote.unconfirmed or rid in remote.refused or (remote.caught_up and rid in remote.awaited)


def _aliases(subscriptions: Sequence[RemoteSubscription], rid: int) -> tuple[tuple[int, int], ...]:
    chosen: dict[int, int] = {}
    for each in subscriptions:
        if each.peer.client:
            # The subscriptions to the ID itself come first.
            chosen.setdefault(each.peer.index, each.rid)
    return tuple((index, alias) for index, alias in chosen.items() if alias != rid)


def _gets_kept(remote: PeerDeclarations, subscription: Subscription) -> bool:
    return subscription.mode is not SubscriptionMode.PUSH or remote.holds_back(subscription.rid, subscription.history)


def _key(remote: PeerDeclarations, sample: Data | WriteData) -> object:
    if not isinstance(sample, Data):
        return sample.uri
    if sample.prid is None and sample.rid not in remote.ids and not remote.gives_history:
        return sample.rid
    return remote.peer, sample.rid, sample.prid
