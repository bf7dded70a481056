"""The routing table: finds the local and remote subscriptions that match a sample."""

from collections.abc import Callable, Mapping, Sequence
from math import inf
from threading import RLock
from typing import NamedTuple, Protocol

from forebay.protocols.conduit.declarations.durable_patterns import DurablePatterns
from forebay.protocols.conduit.declarations.events import ResourceSpec
from forebay.protocols.conduit.declarations.peer_declarations import PUSHING, PeerDeclarations, RemoteSubscription
from forebay.protocols.conduit.declarations.resources import OWN, IdResolver, QosUsage
from forebay.protocols.conduit.reliability.discards import LOCAL
from forebay.protocols.conduit.session.peer import Peer
from forebay.protocols.conduit.subscribers import Recipients, Subscription
from forebay.protocols.conduit.uri.index import UriIndex
from forebay.protocols.conduit.uri.pattern import matches
from forebay.protocols.conduit.uri.syntax import uri_error
from forebay.protocols.conduit.wire.messages import Data, SubscriptionMode, WriteData
from forebay.protocols.conduit.wire.properties import Durability


class HasResourceId(Protocol):
    """The interface of a local or remote subscription, which has the numeric ID that it subscribes to.

    The ID stands for a resource's URI, or for a URI pattern (a selection).
    """

    @property
    def rid(self) -> int:
        """The resource ID; negative for a selection."""
        ...


class MatchIndex[S: HasResourceId]:
    """An index that finds subscriptions by resource ID or by URI.

    A subscription may name an ID whose URI is not known yet. It is added to the URI index once that ID is defined.
    """

    def __init__(self) -> None:
        self._by_rid: dict[int, list[S]] = {}
        self._by_uri: UriIndex[S] = UriIndex()
        self._selected: dict[S, str] = {}
        """The URI or pattern of each subscription that cannot be looked up by resource ID.

        Such a subscription's ID stands for a pattern (a selection), has this meaning at only one peer, or has not been
        agreed with the peers yet.
        """

    def add(self, subscription: S, uri: str, *, peer_local: bool = False) -> None:
        """Add a subscription to the index.

        `uri` is its URI or pattern, or empty if that is not known yet. Pass `peer_local` if its resource ID has this
        meaning only at the subscribing peer.
        """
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
        """Record that the resource ID `rid` now stands for `uri`, so that its subscriptions are found by that URI."""
        for subscription in self._by_rid.get(rid, ()):
            self._by_uri.add(uri, subscription)

    def undefined(self, rid: int, uri: str) -> None:
        """Record that the resource ID `rid` no longer stands for `uri`.

        Subscriptions to that ID are then no longer found by the URI.
        """
        for subscription in self._by_rid.get(rid, ()):
            self._by_uri.remove(uri, subscription)

    def for_id(self, rid: int) -> Sequence[S]:
        """Return the subscriptions to exactly this ID."""
        return (
            self._by_rid.get(rid, ()) if rid >= 0 else [selected for selected in self._selected if selected.rid == rid]
        )

    def find(self, rid: int, uri: str) -> list[S]:
        """Return the subscriptions that match a sample, either by its resource ID `rid` or by its URI."""
        found = list(self._by_rid.get(rid, ())) if rid >= 0 else []
        if uri:
            others = self._by_uri.matching(uri)
            found += [other for other in others if other.rid != rid or rid < 0 or other in self._selected]
        return found


class SampleTargets(NamedTuple):
    """The local and remote subscribers of a resource, and how each is to get the samples published here."""

    peers: tuple[int, ...]
    """The peers that are sent the samples for a push subscription, as their indexes in the peer table."""
    buffered: tuple[RemoteSubscription, ...]
    """The peers' subscriptions that get samples on request (pull) or on a schedule.

    This node buffers the samples for them until then.
    """
    catching_up: bool
    """Whether new samples must wait, because a subscribing peer is not ready for them.

    That peer is still being sent past samples, or this node's declarations.
    """
    own: tuple[Subscription, ...]
    """The subscriptions on this node that get each sample as soon as it is written."""
    uri: str
    """The resource's URI; empty if it is undefined."""
    durability: Durability
    skipped: tuple[Peer, ...] = ()
    """The peers that subscribe to the resource but are not sent its samples, which count as lost for them.

    Such a peer has refused or not confirmed the resource's ID, or became unreachable during a replay of retained
    samples.
    """
    aliases: tuple[tuple[int, int], ...] = ()
    """The peers that must be sent the samples under another resource ID, as (peer index, ID) pairs.

    These are clients that run the zhe C library. They cannot match URIs, and recognize only the ID that they subscribed
    with.
    """
    durable: frozenset[int] = frozenset()
    """The peer table indexes of the peers whose durable subscriptions get the samples.

    The set also contains `LOCAL` if a durable subscription on this node gets them.
    """
    absent: Peer | None = None
    """A peer that has a matching durable subscription but cannot be sent the samples, or None.

    For example, its session may have ended. Such a peer is ignored if another durable subscription with the same URI
    pattern has replaced its subscription.
    """
    gateways: frozenset[Peer] = frozenset()
    """The peers that store these samples in a durable subscription, and so must receive them even after an outage.

    A peer is left out if a connected node has a durable subscription with the same URI pattern, which can store them
    instead.
    """
    pushed: frozenset[int] = frozenset()
    """The serial numbers of the local and remote push subscriptions that receive the samples.

    Comparing this set over time shows whether a new subscriber has appeared.
    """

    def may_skip(self, peer: Peer) -> bool:
        """Return whether a publisher that uses `skip_suspended` may ignore this peer when it awaits delivery.

        The peer's session must be suspended. If the peer has a durable subscription, a connected node must have one
        with the same URI pattern.
        """
        return peer.suspended and peer not in self.gateways

    @property
    def is_pushed(self) -> bool:
        """Whether a push subscriber gets the resource's samples, or will once it has caught up."""
        return bool(self.peers or self.own or self.catching_up)

    @property
    def matched(self) -> bool:
        """Whether any subscriber, on this node or on a peer, would get the resource's samples now or from a buffer."""
        return bool(self.peers or self.own or self.buffered)


MAX_CACHED = 16384
"""The number of entries at which a cache of routing lookups is cleared.

The caches need a limit, because peers can send any number of distinct IDs and URIs.
"""


class RoutingTable:
    """Finds the local and remote subscriptions that match a sample's resource ID or URI.

    Results are cached until the next change. Hold `lock` while making changes.
    """

    def __init__(self, remotes: Mapping[int, PeerDeclarations]) -> None:
        self.lock = RLock()
        self.generation = 0
        """A counter that changes whenever the result of a lookup may have changed."""
        self.names = IdResolver()
        self.uses = QosUsage()
        self.durable = DurablePatterns()
        self.remotes = remotes
        self.complete: dict[int, PeerDeclarations] = {}
        """The peers that are informed of every resource, publisher and subscriber of this node, by peer index."""
        self.selective: dict[int, PeerDeclarations] = {}
        """The peers that receive only the declarations of this node that concern them, by peer index.

        Devices that run the zhe C library are not included.
        """
        self.on_subscription: Callable[[RemoteSubscription, str], None] = lambda *_: None
        """A callback that takes a peer's subscription and its URI.

        It is called when the subscription is added, when the URI of its ID becomes known, and when its device gains
        permissions.
        """
        self.unicast_slots: dict[int, int] = {}
        """For each single-subscriber resource that this node publishes, the index of the peer that it goes to."""
        self._remote: MatchIndex[RemoteSubscription] = MatchIndex()
        self._own: MatchIndex[Subscription] = MatchIndex()
        self.replay_ids: dict[int, int] = {}
        """For each local subscription that requests its history through a selection, that selection's ID."""
        self._replay_owners: dict[int, Subscription] = {}
        self._serials: dict[RemoteSubscription | Subscription, int] = {}
        """A serial number for each subscription, which identifies it without keeping its handler alive."""
        self._targets: dict[int | str, SampleTargets] = {}
        self._recipients: dict[object, Recipients] = {}

    def changed(self) -> None:
        """Invalidate the cached lookups."""
        self.generation += 1
        self._targets = {}
        self._recipients = {}

    def hold(self, owner: int, rid: int, spec: ResourceSpec, until: float) -> bool:
        """Record that the node `owner` has bound the ID `rid` to a URI, and return whether the ID is new.

        The definition counts as provisional until the time `until`.
        """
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
        """Return whether the peers have accepted this node's definition of a resource ID."""
        resource = self.names.resources.get(rid)
        return resource is not None and resource.holders.get(OWN) == -inf

    def release(self, owner: int, rid: int) -> ResourceSpec | None:
        """Record that the node with the index `owner` has withdrawn its definition of the resource ID `rid`.

        If no node defines the ID any more, return the removed definition. Otherwise return None.
        """
        gone = self.names.resources.release(owner, rid)
        if gone is not None:
            self._remote.undefined(rid, gone.uri)
            self._own.undefined(rid, gone.uri)
            self.changed()
        return gone

    def add_remote(self, subscription: RemoteSubscription, uri: str) -> None:
        """Add a peer's subscription."""
        self._remote.add(subscription, _index_key(subscription, uri), peer_local=subscription.peer_local)
        self._serials[subscription] = self.generation
        self.on_subscription(subscription, uri)
        self.changed()

    def widen(self, subscription: RemoteSubscription, uri: str) -> None:
        """Update the index entry of a device's subscription after the device has gained permissions.

        The subscription then also matches the URIs that the device is newly allowed to read.
        """
        if subscription.has_own_uri:
            self._remote.remove(subscription, uri)
            self._remote.add(subscription, _index_key(subscription, uri), peer_local=subscription.peer_local)
        self.on_subscription(subscription, uri)
        self.changed()

    def remove_remote(self, subscription: RemoteSubscription) -> None:
        """Remove a peer's subscription."""
        self._remote.remove(subscription, self.names.resources.uri(subscription.rid))
        del self._serials[subscription]
        self.changed()

    def replace_durable(self, pattern: str, now: float) -> None:
        """Record that a new durable subscription replaces all earlier ones with the same URI pattern.

        This also applies to subscriptions that still have a session, because their peer may have just crashed.
        """
        self.durable.take_over(pattern)
        for other in self._remote.find(-1, pattern):
            if other.durable and self._pattern(other) == pattern:
                other.replaced_at = now

    def forget_absent(self, peer_id: bytes) -> bool:
        """Forget the durable subscriptions that a peer had before it disconnected.

        Publishers then no longer wait for them to return. Return whether the peer had any.
        """
        with self.lock:
            found = self.durable.forget_peer(peer_id)
            self.changed()
        return found

    def add_own(self, subscription: Subscription, uri: str, *, settled: bool = True) -> None:
        """Add a subscription of this node.

        Pass `settled=False` if the peers have not agreed on its resource ID yet. Samples are then matched to it by URI
        only.
        """
        self._own.add(subscription, uri, peer_local=not settled)
        self._serials[subscription] = self.generation
        self.changed()

    def remove_own(self, subscription: Subscription) -> None:
        """Remove a local subscription."""
        self._own.remove(subscription, self.names.resources.uri(subscription.rid))
        del self._serials[subscription]
        self.changed()

    def subscriptions(self, rid: int, uri: str) -> list[RemoteSubscription]:
        """Return the peers' subscriptions that match a resource ID or URI.

        A device's subscription is left out if the device has no permission to read the URI.
        """
        found = self._remote.find(rid, uri)
        return [sub for sub in found if (device := sub.peer.device) is None or device.subscribe.covers(uri)]

    def resources_for(self, peer: Peer, uri: str) -> Sequence[int]:
        """Return the IDs of the resources that match `uri`, the URI or pattern to which a peer subscribes.

        If the peer is a device, the result is limited to resources that match its permission to subscribe.
        """
        resources = self.names.resources
        if not uri:
            return []
        if peer.device is None or peer.device.subscribe.covers(uri):
            return resources.matching(uri)
        # The subscription may match the resources of the whole fleet, so the search starts from the right.
        readable = {rid for pattern in peer.device.subscribe.patterns for rid in resources.matching(pattern)}
        return [rid for rid in sorted(readable) if matches(uri, resources.uri(rid))]

    def is_wanted(self, remote: PeerDeclarations, rid: int) -> bool:
        """Return whether a local push subscription would receive samples that a peer sends with the ID `rid`."""
        return bool(_pushed(self._own.find(-1 if rid in remote.ids else rid, self.names.uri(rid, remote.ids))))

    def targets(self, rid: int, ids: Mapping[int, str]) -> SampleTargets:
        """Return the subscribers that get the samples which this node publishes under the ID `rid`.

        `ids` maps the IDs that this node has assigned to URI patterns (selections) to those patterns.
        """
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
        """Record that a peer has finished replaying past samples for this node's subscription to `rid`."""
        if rid not in remote.opened and (rid in self._replay_owners or self._own.for_id(rid)):
            with self.lock:
                remote.opened.add(rid)
                self.changed()

    def close(self, rid: int) -> None:
        """Reset the replay state of the resource `rid` after this node has unsubscribed from it.

        The state records which peers have finished replaying their past samples. After the reset, a new subscription to
        `rid` waits for a replay again.
        """
        for remote in self.remotes.values():
            remote.opened.discard(rid)

    def add_replay(self, subscription: Subscription, sid: int) -> None:
        """Record that the peers replay a local subscription's history under the selection ID `sid`."""
        self.replay_ids[subscription.number] = sid
        self._replay_owners[sid] = subscription
        self.changed()

    def remove_replay(self, subscription: Subscription) -> int | None:
        """Undo `add_replay`, and return the selection ID. Return None if the subscription has none."""
        if sid := self.replay_ids.pop(subscription.number, None):
            del self._replay_owners[sid]
            self.close(sid)
        return sid

    def _find_targets(self, rid: int, uri: str, *, by_id: bool = True) -> SampleTargets:
        found = subscribed = self.subscriptions(rid, uri)
        if by_id:
            # A peer that has not received the ID's definition yet would discard the sample.
            found = [sub for sub in found if _knows(self.remotes[sub.peer.index], sub, rid)]
        # A replay that an outage has interrupted must not hold up the other subscribers.
        found = [sub for sub in found if not (sub.catching_up and sub.peer.suspended)]
        joining = not found and any(rid not in self.remotes[sub.peer.index].refused for sub in subscribed)
        departed = self.durable.matching(uri)
        for holder in [
            self.unicast_slots[slot] for slot in (rid, *self.names.resources.exactly(uri)) if slot in self.unicast_slots
        ][:1]:
            departed = []
            found = [sub for sub in found if sub.peer.index == holder]
            subscribed = [sub for sub in subscribed if sub.peer.index == holder]
        peers = dict.fromkeys(sub.peer.index for sub in found if sub.pushed)
        buffered = tuple(sub for sub in found if sub.keeps)
        unaware = (self.remotes[sub.peer.index] for sub in subscribed if sub.peer.index not in peers)
        catching_up = (
            joining or any(sub.catching_up for sub in found) or any(_learns(remote, rid) for remote in unaware)
        )
        durability = self.names.resources.durability(uri) if uri else Durability.VOLATILE
        left_out = [sub for sub in subscribed if sub.pushed and sub.peer.index not in peers]
        missing = (sub.peer for sub in left_out if sub.replayed or _misses(self.remotes[sub.peer.index], rid))
        skipped = tuple(dict.fromkeys(missing))
        own = _pushed(self._own.find(rid, uri))
        durable = frozenset(subscription.peer.index for subscription in found if subscription.durable)
        if any(subscription.durable for subscription in own):
            durable |= {LOCAL}
        aliases = _aliases(found, rid)
        present = [*found, *(sub for sub in left_out if sub.peer in skipped)]
        absent = self._find_absent(subscribed, present, own, departed)
        live = self._patterns([sub for sub in found if not sub.peer.suspended], own)
        gateways = frozenset(sub.peer for sub in subscribed if sub.durable and self._pattern(sub) not in live)
        pushed = frozenset([*(self._serials[sub] for sub in own), *(self._serials[sub] for sub in found if sub.pushed)])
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
        """Return a peer that has a matching durable subscription but cannot be sent samples, or None.

        A peer is ignored if a durable subscription in `present` or `own` has the same URI pattern. That subscription
        stores the samples instead. A peer is also ignored if it has another durable subscription in `present`.
        """
        patterns = self._patterns(present, own)
        # A gateway that has returned with another pattern has changed its subscription meanwhile.
        peer_ids = {sub.peer.peer_id for sub in present if sub.durable}
        expected = [*((self._pattern(sub), sub.peer) for sub in subscribed if sub.durable), *departed]
        absent = (peer for pattern, peer in expected if pattern not in patterns and peer.peer_id not in peer_ids)
        return next(absent, None)

    def _patterns(self, remote: Sequence[RemoteSubscription], own: Sequence[Subscription]) -> set[str]:
        """Return the URI patterns of all durable subscriptions in `remote` and `own`."""
        patterns = {self._pattern(sub) for sub in remote if sub.durable}
        return patterns | {self.names.resources.uri(sub.rid) for sub in own if sub.durable}

    def _pattern(self, subscription: RemoteSubscription) -> str:
        return self.names.uri(subscription.rid, self.remotes[subscription.peer.index].ids)

    def _look_up(self, remote: PeerDeclarations, sample: Data | WriteData) -> Recipients:
        if not isinstance(sample, Data):
            return Recipients(_pushed(self._own.find(-1, sample.uri)), 0, sample.uri)
        if sample.prid is None:
            uri = self.names.uri(sample.rid, remote.ids)
            pushed = _pushed(self._own.find(-1 if sample.rid in remote.ids else sample.rid, uri))
            ready = tuple(sub for sub in pushed if not self._awaits_replay(remote, sub))
            return Recipients(ready, sample.rid, uri)
        if not sample.prid:
            return Recipients((), 0, "")
        return Recipients(self._gets_kept(remote, sample.rid), sample.prid, self.names.uri(sample.prid, remote.ids))

    def _awaits_replay(self, remote: PeerDeclarations, subscription: Subscription) -> bool:
        if sid := self.replay_ids.get(subscription.number):
            return remote.knows_selections and remote.holds_back(sid, subscription.history)
        return remote.holds_back(subscription.rid, subscription.history)

    def _gets_kept(self, remote: PeerDeclarations, rid: int) -> tuple[Subscription, ...]:
        """Return the local subscriptions that get a peer's replayed or pulled samples for the subscribed ID `rid`."""
        if owner := self._replay_owners.get(rid):
            return (owner,) if self._awaits_replay(remote, owner) else ()
        return tuple(
            sub
            for sub in self._own.for_id(rid)
            if sub.mode is not SubscriptionMode.PUSH
            or (sub.number not in self.replay_ids and self._awaits_replay(remote, sub))
        )


def _index_key(subscription: RemoteSubscription, uri: str) -> str:
    """Return the URI pattern under which a peer's subscription is indexed.

    This is normally `uri`. For a device, it may be the narrower pattern that the device is allowed to read.
    """
    device = subscription.peer.device
    return device.subscribe.narrow(uri) if device and uri and subscription.has_own_uri else uri


def _pushed(subscriptions: list[Subscription]) -> tuple[Subscription, ...]:
    return tuple(subscription for subscription in subscriptions if subscription.mode in PUSHING)


def _knows(remote: PeerDeclarations, subscription: RemoteSubscription, rid: int) -> bool:
    """Return whether a subscribing peer would recognize samples that this node sends with the ID `rid`."""
    same = subscription.rid == rid and not subscription.peer_local
    if rid in remote.awaited or rid in remote.refused:
        return same and (remote.peer.zhe or rid in remote.resources)
    return same or remote.peer.client or (remote.caught_up and rid not in remote.unconfirmed)


def _learns(remote: PeerDeclarations, rid: int) -> bool:
    """Return whether samples of the resource `rid` must wait for a peer to confirm the resource's ID."""
    offer = remote.awaited.get(rid)
    return offer is not None and remote.caught_up and not (offer.overdue or remote.peer.suspended)


def _misses(remote: PeerDeclarations, rid: int) -> bool:
    """Return whether to count samples as lost when a peer is not sent them because it does not know `rid`.

    That is the case if the peer has refused the ID's definition or has not confirmed it.
    """
    return rid in remote.unconfirmed or rid in remote.refused or (remote.caught_up and rid in remote.awaited)


def _aliases(subscriptions: Sequence[RemoteSubscription], rid: int) -> tuple[tuple[int, int], ...]:
    chosen: dict[int, int] = {}
    for subscription in subscriptions:
        if subscription.peer.client:
            # The subscriptions to the ID itself come first.
            chosen.setdefault(subscription.peer.index, subscription.rid)
    return tuple((index, alias) for index, alias in chosen.items() if alias != rid)


def _key(remote: PeerDeclarations, sample: Data | WriteData) -> object:
    if not isinstance(sample, Data):
        return sample.uri
    if sample.prid is None and sample.rid not in remote.ids and not remote.gives_history:
        return sample.rid
    return remote.peer, sample.rid, sample.prid
