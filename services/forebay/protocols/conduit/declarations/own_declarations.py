"""This node's own resources, selections, tokens, publishers and subscribers."""

from __future__ import annotations

from collections import Counter
from itertools import count
from typing import TYPE_CHECKING

from forebay.protocols.conduit.declarations.declared_qos import UNSPECIFIED_QOS, DeclaredQos, declared_qos_properties
from forebay.protocols.conduit.declarations.events import (
    DeclarationChange,
    DeclarationEvent,
    DeclarationKind,
    ResourceSpec,
)
from forebay.protocols.conduit.declarations.resource_definer import Definition
from forebay.protocols.conduit.declarations.resources import OWN, QosUser
from forebay.protocols.conduit.errors import SettingError, UnknownDeclarationError
from forebay.protocols.conduit.wire.extras import durable_property, history_property
from forebay.protocols.conduit.wire.messages import (
    BindingDeclaration,
    ForgetPublisher,
    ForgetResource,
    ForgetSelection,
    ForgetSubscriber,
    ForgetToken,
    PublisherDeclaration,
    SelectionDeclaration,
    SubscriberDeclaration,
    TokenDeclaration,
)

if TYPE_CHECKING:
    from collections.abc import Callable

    from forebay.protocols.conduit.conduits.publisher import PublisherSettings
    from forebay.protocols.conduit.declarations.declaration_sender import DeclarationSender
    from forebay.protocols.conduit.declarations.deferred_actions import DeferredActions
    from forebay.protocols.conduit.declarations.resource_definer import ResourceDefiner
    from forebay.protocols.conduit.declarations.routing_table import RoutingTable, SampleTargets
    from forebay.protocols.conduit.subscribers import Subscription
    from forebay.protocols.conduit.wire.messages import Declaration, Period, SubscriptionMode


class OwnDeclarations:
    """The local declarations. Several publishers or subscribers of one resource appear to peers as one."""

    definer: ResourceDefiner
    """Assigned after construction, because the definer calls back into this object."""

    def __init__(self, routing: RoutingTable, sender: DeclarationSender, actions: DeferredActions) -> None:
        self.ids: dict[int, str] = {}
        """Patterns of the selections, by ID."""
        self.subscriptions: dict[int, Subscription] = {}
        self.definitions: dict[int, Definition] = {}
        self.waiting: dict[Definition, list[Callable[[float], None]]] = {}
        """Actions to run once a definition is settled."""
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
        """The subscriptions by ID."""
        self._subscribed_at: dict[int, int] = {}
        self._by_uri: dict[str, Definition] = {}
        self._settled: dict[int, list[Definition]] = {}
        """Successful definitions by ID. Compatible ones, such as with and without a durability, share an ID."""

    def define(self, rid: int | None, spec: ResourceSpec, now: float, *, shared: bool = False) -> Definition:
        """Define a resource, or add a reference to an identical existing definition. See `Definition.shared`."""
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
        """Drop a reference to a definition, and withdraw it with the last one. Raises `UnknownDeclarationError`."""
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
        """Return a settled local definition of an ID, or None."""
        return next(iter(self._settled.get(rid, ())), None)

    def spec(self, uri: str) -> ResourceSpec:
        """Return the definition that a bare URI refers to: the local one, a peer's, or else a default."""
        known = self._by_uri.get(uri)
        if known is not None and not known.status:
            return known.spec
        for rid in self._routing.names.resources.exactly(uri):
            resource = self._routing.names.resources.get(rid)
            if resource is not None:
                return resource.spec
        return ResourceSpec(uri, UNSPECIFIED_QOS)

    def rid(self, uri: str) -> int | None:
        """Return the settled ID of a URI, or None."""
        known = self._by_uri.get(uri)
        pending = known is not None and known.status is None
        return None if pending else next(iter(self._routing.names.resources.exactly(uri)), None)

    def settled(self, definition: Definition) -> None:
        """Publish a definition that succeeded, and in any case run the actions waiting for it."""
        if not definition.status:
            common = definition.shared or definition.rid in self.subscribed
            definition.serial = self.sender.add(definition.declaration(), common=common)
            self._settled.setdefault(definition.rid, []).append(definition)
            self._emit(DeclarationChange.DECLARED, DeclarationKind.RESOURCE, definition.rid, definition.uri)
        for each in self.waiting.pop(definition, ()):
            self._actions.defer(each)
        self._actions.defer(lambda _: definition.done(definition))

    def select(self, query: str, *, globally: bool) -> int:
        """Declare a selection and return its ID."""
        sid = self._free_id()
        self._keep(sid, query, SelectionDeclaration(sid, query, globally), globally=globally)
        return sid

    def bind(self, old: int, *, globally: bool) -> int:
        """Declare and return an additional ID for the URI of `old`. Raises `UnknownDeclarationError`."""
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
        """Raise `SettingError` if the resource is already subscribed to in another mode. Peers track only one."""
        for other in self.subscribed.get(rid, ()):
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
        if len(others) == 1:
            self._emit(DeclarationChange.DECLARED, DeclarationKind.SUBSCRIBER, rid, self.uri(rid))
        self._announce(rid, others, others[:-1])

    def unsubscribe(self, subscription: Subscription) -> None:
        """Unregister a subscription."""
        rid = subscription.rid
        del self.subscriptions[subscription.number]
        self._routing.remove_own(subscription)
        rest = self.subscribed[rid]
        before = list(rest)
        rest.remove(subscription)
        if rest:
            self._announce(rid, rest, before)
        else:
            del self.subscribed[rid]
            self._routing.close(rid)
            self.withdraw(rid)
            self._emit(DeclarationChange.FORGOTTEN, DeclarationKind.SUBSCRIBER, rid, self.uri(rid))

    def uri(self, rid: int) -> str:
        """Return the URI of an ID, or "" if it is undefined."""
        return self._routing.names.uri(rid, self.ids)

    def targets(self, rid: int) -> SampleTargets:
        """Return the destinations of local samples of a resource."""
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
        """Withdraw the subscription to `rid` from peers, and return whether it had been declared to them."""
        serial = self._subscribed_at.pop(rid, None)
        if serial is not None:
            self.sender.remove(serial, ForgetSubscriber(rid))
        return serial is not None

    def _unsettle(self, definition: Definition) -> None:
        """Remove a definition, and withdraw its ID unless another definition shares it."""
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

    def _announce(self, rid: int, subscriptions: list[Subscription], before: list[Subscription]) -> None:
        """Declare the combined subscription to peers, unless it is unchanged."""
        declaration = _declaration(rid, subscriptions)
        if before and _declaration(rid, before) == declaration and rid in self._subscribed_at:
            return
        if rid in self._subscribed_at:
            # The new declaration supersedes the old one at peers that already have it.
            self.sender.replace(self._subscribed_at[rid])
        self._subscribed_at[rid] = self.sender.add(declaration)

    def _emit(self, change: DeclarationChange, kind: DeclarationKind, rid: int, uri: str) -> None:
        self._actions.emit(DeclarationEvent(change, kind, b"", rid, uri))


def _use(settings: PublisherSettings) -> QosUser:
    return QosUser(OWN, DeclarationKind.PUBLISHER, settings.reliable)


def _declaration(rid: int, subscriptions: list[Subscription]) -> SubscriberDeclaration:
    """Combine subscriptions of the same mode into one declaration."""
    history = max(each.history for each in subscriptions)
    properties = [history_property(history)] if history else []
    if any(each.durable for each in subscriptions):
        properties.append(durable_property())
    return SubscriberDeclaration(rid, subscriptions[0].mode, subscriptions[0].period, tuple(properties))
