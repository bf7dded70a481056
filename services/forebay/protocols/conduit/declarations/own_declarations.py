"""Keeps what this node itself has declared to its peers.

That is its resources (URIs with a numeric ID), selections (URI patterns with an ID), liveliness tokens, publishers and
subscribers.
"""

from collections import Counter
from collections.abc import Callable
from itertools import count

from forebay.protocols.conduit.declarations.declaration_sender import DeclarationSender
from forebay.protocols.conduit.declarations.declared_qos import UNSPECIFIED_QOS, DeclaredQos, declared_qos_properties
from forebay.protocols.conduit.declarations.deferred_actions import DeferredActions
from forebay.protocols.conduit.declarations.events import (
    DeclarationChange,
    DeclarationEvent,
    DeclarationKind,
    ResourceSpec,
)
from forebay.protocols.conduit.declarations.peer_declarations import PUSHING
from forebay.protocols.conduit.declarations.resource_definer import Definition, ResourceDefiner
from forebay.protocols.conduit.declarations.resources import OWN, QosUser
from forebay.protocols.conduit.declarations.routing_table import RoutingTable, SampleTargets
from forebay.protocols.conduit.errors import SettingError, UnknownDeclarationError
from forebay.protocols.conduit.reliability.publisher import PublisherSettings
from forebay.protocols.conduit.subscribers import Subscription
from forebay.protocols.conduit.wire.extras import durable_property, history_property
from forebay.protocols.conduit.wire.messages import (
    BindingDeclaration,
    Declaration,
    ForgetPublisher,
    ForgetResource,
    ForgetSelection,
    ForgetSubscriber,
    ForgetToken,
    Period,
    PublisherDeclaration,
    SelectionDeclaration,
    SubscriberDeclaration,
    SubscriptionMode,
    TokenDeclaration,
)

REPLAY_IDS = range(-(1 << 20), -(1 << 27), -1)
"""The IDs of the selections through which later subscriptions request their history.

They are used in turn, so that the rest of a replay for a closed subscription cannot reach a new one.
"""


class OwnDeclarations:
    """Keeps the resources, publishers, subscribers and other declarations that this node itself has made.

    Peers learn of only one publisher and one subscriber for a resource, even if this node has several.
    """

    definer: ResourceDefiner
    """The object that negotiates resource definitions with the peers.

    This attribute is set after construction, because the definer itself calls methods of this object.
    """

    def __init__(self, routing: RoutingTable, sender: DeclarationSender, actions: DeferredActions) -> None:
        self.ids: dict[int, str] = {}
        """The URI or pattern of each selection and binding (alias) that this node has declared, by its numeric ID."""
        self.subscriptions: dict[int, Subscription] = {}
        self.definitions: dict[int, Definition] = {}
        self.waiting: dict[Definition, list[Callable[[float], None]]] = {}
        """Actions to run once the peers have accepted or refused a resource definition."""
        self._routing = routing
        self.sender = sender
        sender.definition = self.definition
        self._actions = actions
        self._numbers = count()
        self.tokens: dict[int, str] = {}
        """URIs of the liveliness tokens, by number."""
        self._tokens_at: dict[int, int] = {}
        self._selections: dict[int, int] = {}
        self._globals: set[int] = set()
        self.published: Counter[int] = Counter()
        """Number of publishers per resource."""
        self._qualities: Counter[tuple[int, bool]] = Counter()
        self._published_at: dict[int, int] = {}
        self.subscribed: dict[int, list[Subscription]] = {}
        """This node's subscriptions, grouped by the numeric ID of the URI or pattern that they subscribe to."""
        self._options: dict[int, Counter[tuple[int, bool]]] = {}
        """For each resource ID, a count of the local subscriptions by their options.

        The key is a pair: how many past samples the subscription asks for, and whether it is durable.
        """
        self._subscribed_at: dict[int, int] = {}
        self._replayed: set[int] = set()
        """The subscribed IDs for which history has been requested. Peers replay it only once for each."""
        self._replays = count()
        self._by_uri: dict[str, Definition] = {}
        self._settled: dict[int, list[Definition]] = {}
        """This node's resource definitions that the peers have accepted, by resource ID.

        Compatible definitions, such as with and without a durability, share an ID.
        """

    def define(self, rid: int | None, spec: ResourceSpec, now: float, *, shared: bool = False) -> Definition:
        """Start agreeing with the peers on a numeric ID for a resource, and return the resource's `Definition`.

        If the latest definition of the URI is identical and has not failed, add a reference to it and return that
        instead. With `shared`, the definition is proposed to every Forebay peer except devices, and not only to those
        that need it.
        """
        known = self._by_uri.get(spec.uri)
        usable = known is not None and known.status in (None, 0) and (known.shared or not shared)
        if known is not None and usable and known.spec == spec and rid in (None, known.rid):
            known.users += 1
            return known
        definition = Definition(next(self._numbers), rid, spec, shared=shared)
        definition.users = 1
        self.definitions[definition.number] = definition
        self._by_uri[spec.uri] = definition
        self.definer.begin(definition, now)
        return definition

    def undefine(self, number: int) -> None:
        """Release one reference to the local resource definition with this number.

        When the last reference is released, the definition is withdrawn from the peers. Raises
        `UnknownDeclarationError`.
        """
        definition = self.definitions.get(number)
        if definition is None:
            raise UnknownDeclarationError(f"resource {number} is not declared")
        definition.users -= 1
        if definition.users:
            return
        del self.definitions[number]
        if self._by_uri.get(definition.uri) is definition:
            del self._by_uri[definition.uri]
        self.waiting.pop(definition, None)
        if definition.status is None:
            self.definer.give_up(definition)
        elif definition.serial:
            self._unsettle(definition)

    def definition(self, rid: int) -> Definition | None:
        """Return this node's definition of a resource ID if the peers have accepted it, or else None."""
        return next(iter(self._settled.get(rid, ())), None)

    def spec(self, uri: str) -> ResourceSpec:
        """Return the properties, such as the QoS, to use for a resource that is given only by its URI.

        They come from this node's definition of the URI if there is one, and otherwise from a peer's definition. If no
        node has defined the URI, they are left unspecified.
        """
        known = self._by_uri.get(uri)
        if known is not None and not known.status:
            return known.spec
        for rid in self._routing.names.resources.exactly(uri):
            resource = self._routing.names.resources.get(rid)
            if resource is not None:
                return resource.spec
        return ResourceSpec(uri, UNSPECIFIED_QOS)

    def rid(self, uri: str) -> int | None:
        """Return a resource ID that this node or a peer has defined for a URI, or None.

        The result is also None while this node's latest definition of the URI is still being negotiated.
        """
        known = self._by_uri.get(uri)
        pending = known is not None and known.status is None
        return None if pending else next(iter(self._routing.names.resources.exactly(uri)), None)

    def settled(self, definition: Definition) -> None:
        """Handle the end of the negotiation of a resource ID with the peers.

        If they accepted it, add it to this node's declarations. In either case, queue the callbacks that were waiting
        for the result.
        """
        if not definition.status:
            common = definition.shared or definition.rid in self.subscribed
            definition.serial = self.sender.add(definition.declaration(), common=common)
            self._settled.setdefault(definition.rid, []).append(definition)
            self._emit(DeclarationChange.DECLARED, DeclarationKind.RESOURCE, definition.rid, definition.uri)
        for action in self.waiting.pop(definition, ()):
            self._actions.defer(action)
        self._actions.defer(lambda _: definition.done(definition))

    def select(self, query: str, *, globally: bool) -> int:
        """Declare a selection, which is a numeric ID for the URI pattern `query`, and return that ID."""
        sid = self._free_id()
        self._keep(sid, query, SelectionDeclaration(sid, query, globally), globally=globally)
        return sid

    def bind(self, old: int, *, globally: bool) -> int:
        """Declare a new numeric ID as an alias of the ID `old`, and return the new ID.

        Raises `UnknownDeclarationError` if `old` has no URI.
        """
        uri = self.uri(old)
        if not uri:
            raise UnknownDeclarationError(f"ID {old} is not defined: declare it first")
        sid = self._free_id()
        self._keep(sid, uri, BindingDeclaration(old, sid, globally), globally=globally)
        return sid

    def unselect(self, sid: int) -> None:
        """Withdraw a selection. Raises `UnknownDeclarationError`."""
        if sid not in self._selections:
            raise UnknownDeclarationError(f"selection {sid} is not declared")
        self.sender.remove(self._selections.pop(sid), ForgetSelection(sid))
        if sid in self._globals:
            self._globals.discard(sid)
            self._routing.names.unshare(sid, self.ids[sid])
        self._emit(DeclarationChange.FORGOTTEN, DeclarationKind.SELECTION, sid, self.ids.pop(sid))
        self._routing.changed()

    def declare_token(self, uri: str) -> int:
        """Declare a liveliness token and return its number."""
        token = next(self._numbers)
        self.tokens[token] = uri
        self._tokens_at[token] = self.sender.add(TokenDeclaration(token, uri))
        self._emit(DeclarationChange.DECLARED, DeclarationKind.LIVELINESS, token, uri)
        return token

    def forget_token(self, token: int) -> None:
        """Withdraw a liveliness token. Raises `UnknownDeclarationError`."""
        if token not in self.tokens:
            raise UnknownDeclarationError(f"token {token} is not declared")
        self.sender.remove(self._tokens_at.pop(token), ForgetToken(token))
        self._emit(DeclarationChange.FORGOTTEN, DeclarationKind.LIVELINESS, token, self.tokens.pop(token))

    def publish(self, settings: PublisherSettings) -> None:
        """Register a publisher."""
        rid = settings.rid
        self._routing.uses.add(rid, _use(settings), DeclaredQos(settings.reliable))
        self._qualities[rid, settings.reliable] += 1
        self.published[rid] += 1
        if self.published[rid] == 1:
            qos = UNSPECIFIED_QOS if settings.reliable else DeclaredQos(reliable=False)
            declaration = PublisherDeclaration(rid, declared_qos_properties(qos))
            self._published_at[rid] = self.sender.add(declaration, common=False)
            self._emit(DeclarationChange.DECLARED, DeclarationKind.PUBLISHER, rid, self.uri(rid))

    def unpublish(self, settings: PublisherSettings) -> None:
        """Unregister a publisher."""
        rid = settings.rid
        self.published[rid] -= 1
        self._qualities[rid, settings.reliable] -= 1
        if not self._qualities[rid, settings.reliable]:
            del self._qualities[rid, settings.reliable]
            self._routing.uses.remove(rid, _use(settings))
        if not self.published[rid]:
            del self.published[rid]
            self.sender.remove(self._published_at.pop(rid), ForgetPublisher(rid))
            self._emit(DeclarationChange.FORGOTTEN, DeclarationKind.PUBLISHER, rid, self.uri(rid))

    def check_mode(self, rid: int, mode: SubscriptionMode, period: Period | None) -> None:
        """Raise `SettingError` if this node already subscribes to `rid` with another delivery mode or period.

        Peers keep only one mode, such as push or pull, for all of a node's subscribers to a resource.
        """
        for other in self.subscribed.get(rid, ())[:1]:  # They all have the same mode.
            if (other.mode, other.period) != (mode, period):
                raise SettingError(
                    f"mode is {mode.name}, but the node already subscribes to resource {rid} in mode "
                    f"{other.mode.name}: use that mode and period, or define another resource for the same URI"
                )

    def subscribe(self, subscription: Subscription) -> None:
        """Register a subscription. Raises `SettingError`."""
        rid = subscription.rid
        self.check_mode(rid, subscription.mode, subscription.period)
        self.subscriptions[subscription.number] = subscription
        self._routing.add_own(subscription, self.uri(rid))
        others = self.subscribed.setdefault(rid, [])
        others.append(subscription)
        if subscription.history and subscription.mode in PUSHING:
            if rid in self._replayed and self.uri(rid):
                self._request_replay(subscription)
            self._replayed.add(rid)
        self._options.setdefault(rid, Counter())[self._options_of(subscription)] += 1
        if len(others) == 1:
            self._emit(DeclarationChange.DECLARED, DeclarationKind.SUBSCRIBER, rid, self.uri(rid))
        self._announce(rid)

    def unsubscribe(self, subscription: Subscription) -> None:
        """Unregister a subscription."""
        rid = subscription.rid
        del self.subscriptions[subscription.number]
        self._routing.remove_own(subscription)
        rest = self.subscribed[rid]
        rest.remove(subscription)
        self._options[rid] -= Counter([self._options_of(subscription)])
        if sid := self._routing.remove_replay(subscription):
            self.withdraw(sid)
            self.unselect(sid)
        if rest:
            self._announce(rid)
        else:
            del self.subscribed[rid], self._options[rid]
            self._replayed.discard(rid)
            self._routing.close(rid)
            self.withdraw(rid)
            self._emit(DeclarationChange.FORGOTTEN, DeclarationKind.SUBSCRIBER, rid, self.uri(rid))

    def uri(self, rid: int) -> str:
        """Return the URI of an ID, or "" if it is undefined."""
        return self._routing.names.uri(rid, self.ids)

    def targets(self, rid: int) -> SampleTargets:
        """Return the local and remote subscribers that get the samples which this node publishes under `rid`."""
        return self._routing.targets(rid, self.ids)

    def is_reliable(self, rid: int) -> bool:
        """Return whether a resource is reliable, which is the default."""
        resource = self._routing.names.resources.get(rid)
        return resource is None or resource.spec.qos.reliable is not False

    def is_unicast(self, rid: int) -> bool:
        """Return whether a resource allows at most one subscriber."""
        resource = self._routing.names.resources.get(rid)
        return resource is not None and resource.spec.unicast

    def withdraw(self, rid: int) -> bool:
        """Tell the peers that this node no longer subscribes to the resource `rid`.

        Return False, and do nothing, if no such subscription had been declared.
        """
        serial = self._subscribed_at.pop(rid, None)
        if serial is not None:
            self.sender.remove(serial, ForgetSubscriber(rid))
        return serial is not None

    def _request_replay(self, subscription: Subscription) -> None:
        """Ask the peers for a later subscription's history, by also subscribing to a new selection of its URI.

        Live samples still arrive once, because a peer sends each sample once per node.
        """
        sid, uri = REPLAY_IDS[next(self._replays) % len(REPLAY_IDS)], self.uri(subscription.rid)
        self._keep(sid, uri, SelectionDeclaration(sid, uri, False), globally=False)
        self._routing.add_replay(subscription, sid)
        properties = (history_property(subscription.history),)
        self._subscribed_at[sid] = self.sender.add(SubscriberDeclaration(sid, SubscriptionMode.PUSH, None, properties))

    def _options_of(self, subscription: Subscription) -> tuple[int, bool]:
        """Return the history and durability that a subscription adds to the declaration for its resource ID."""
        return 0 if subscription.number in self._routing.replay_ids else subscription.history, subscription.durable

    def _unsettle(self, definition: Definition) -> None:
        """Remove a local resource definition that the peers had accepted.

        The peers are asked to forget its ID, unless another local definition has the same ID.
        """
        rid = definition.rid
        self._settled[rid].remove(definition)
        if self._settled[rid]:
            self.sender.replace(definition.serial)
            return
        del self._settled[rid]
        self._routing.release(OWN, rid)
        self.sender.remove(definition.serial, ForgetResource(rid))
        self._emit(DeclarationChange.FORGOTTEN, DeclarationKind.RESOURCE, rid, definition.uri)

    def _free_id(self) -> int:
        sid = -1
        while sid in self.ids:
            sid -= 1
        return sid

    def _keep(self, sid: int, query: str, declaration: Declaration, *, globally: bool) -> None:
        self.ids[sid] = query
        if globally:
            self._globals.add(sid)
            self._routing.names.share(sid, query)
        self._selections[sid] = self.sender.add(declaration)
        self._routing.changed()
        self._emit(DeclarationChange.DECLARED, DeclarationKind.SELECTION, sid, query)

    def _announce(self, rid: int) -> None:
        """Tell the peers that this node subscribes to the resource `rid`.

        One declaration stands for all local subscriptions to it. Nothing is sent if that declaration has not changed.
        """
        declaration = _declaration(self.subscribed[rid][0], self._options[rid])
        if rid in self._subscribed_at:
            if self.sender.log.entry(self._subscribed_at[rid]).declaration == declaration:
                return
            # The new declaration supersedes the old one at peers that already have it.
            self.sender.replace(self._subscribed_at[rid])
        self._subscribed_at[rid] = self.sender.add(declaration)

    def _emit(self, change: DeclarationChange, kind: DeclarationKind, rid: int, uri: str) -> None:
        self._actions.emit(DeclarationEvent(change, kind, b"", rid, uri))


def _use(settings: PublisherSettings) -> QosUser:
    return QosUser(OWN, DeclarationKind.PUBLISHER, settings.reliable)


def _declaration(first: Subscription, options: Counter[tuple[int, bool]]) -> SubscriberDeclaration:
    """Build the one declaration that represents all local subscriptions to a resource.

    It asks for the longest history of any of them, and is durable if any of them is.
    """
    history = max(history for history, _ in options)
    properties = [history_property(history)] if history else []
    if any(durable for _, durable in options):
        properties.append(durable_property())
    return SubscriberDeclaration(first.rid, first.mode, first.period, tuple(properties))
