"""The API through which an application uses a node to publish, subscribe, query and pull samples.

Resources can be given by URI, and their numeric IDs are then managed automatically.
"""

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from math import inf

from forebay.protocols.conduit.audience import Audience
from forebay.protocols.conduit.declarations.declaration_registry import KnownDeclaration, inventory
from forebay.protocols.conduit.declarations.declared_qos import UNSPECIFIED_QOS, DeclaredQos
from forebay.protocols.conduit.declarations.events import (
    DeclarationChange,
    DeclarationEvent,
    DeclarationKind,
    ResourceSpec,
)
from forebay.protocols.conduit.declarations.queries import IncomingQuery, Queryable, QueryReply
from forebay.protocols.conduit.declarations.resource_definer import Definition
from forebay.protocols.conduit.errors import NotAgreedError, SettingError, UnknownDeclarationError
from forebay.protocols.conduit.node import Node
from forebay.protocols.conduit.reliability.publisher import Congestion, PublisherSettings, Write
from forebay.protocols.conduit.slots import Slots
from forebay.protocols.conduit.subscribers import Guard, Handler
from forebay.protocols.conduit.uri.syntax import check_uri
from forebay.protocols.conduit.wire.messages import Period, Pull, SubscriptionMode


class _Subscriber:
    """The state of a subscriber that the application has declared.

    `number` identifies the underlying subscription in the `Node`. It is None if the subscriber was refused, for example
    because the peers have refused the definition of its resource.
    """

    __slots__ = ("definition", "handle", "number", "rid")

    def __init__(self, handle: int, definition: Definition | None) -> None:
        self.handle = handle
        self.definition = definition
        self.rid = 0
        self.number: int | None = None


class Participant:
    """Wraps a `Node` and manages resource IDs for the application.

    A resource given by URI or pattern is defined automatically, and withdrawn with its last publisher or subscriber.
    Local subscribers receive local samples during housekeeping. Call all methods on the housekeeping thread. Times are
    monotonic, in seconds.
    """

    def __init__(self, node: Node) -> None:
        self.node = node
        self.prepare: Callable[[], None] = lambda: None
        """A hook that is called before each write and before a publisher is removed.

        An application that batches samples uses it to write them first, so that they keep their order.
        """
        self._declarations = node.declarations
        self._defined_for: dict[int, Definition] = {}
        """The resource definitions that were made automatically for publishers, by publisher number."""
        self._subscribers: Slots[_Subscriber] = Slots()
        self._queryables: Slots[Queryable] = Slots()

    def declare_resource(
        self, uri: str, now: float, *, rid: int | None = None, qos: DeclaredQos = UNSPECIFIED_QOS, unicast: bool = False
    ) -> Definition:
        """Define a resource. The result's `status` is set once the peers have accepted it, or it has failed.

        If `rid` is None, the node chooses the ID. `unicast` allows at most one subscriber. Raises `InvalidUriError`.
        """
        check_uri(uri, self.node.settings.max_uri)
        return self._define(rid, ResourceSpec(uri, qos, unicast), now, shared=True)

    def forget_resource(self, number: int, now: float) -> None:
        """Withdraw a resource. Raises `UnknownDeclarationError`."""
        with self._declarations.lock:
            self._declarations.own.undefine(number)
        self._declarations.actions.run(now)

    def declare_selection(self, query: str, now: float, *, globally: bool = False) -> int:
        """Assign a numeric ID to the URI pattern `query`, and return the ID. Such an ID is called a selection.

        With `globally`, the ID is valid for all nodes. Raises `InvalidUriError`.
        """
        check_uri(query, self.node.settings.max_uri)
        with self._declarations.lock:
            sid = self._declarations.own.select(query, globally=globally)
        self._declarations.actions.run(now)
        return sid

    def declare_binding(self, old: int, now: float, *, globally: bool = False) -> int:
        """Declare and return an additional ID for the URI that the ID `old` has. Raises `UnknownDeclarationError`."""
        with self._declarations.lock:
            sid = self._declarations.own.bind(old, globally=globally)
        self._declarations.actions.run(now)
        return sid

    def forget_selection(self, sid: int, now: float) -> None:
        """Withdraw a selection or binding. Raises `UnknownDeclarationError`."""
        with self._declarations.lock:
            self._declarations.own.unselect(sid)
        self._declarations.actions.run(now)

    def declare_publisher(
        self,
        resource: int | str,
        now: float,
        *,
        conduit: int = 0,
        switching: bool = False,
        reliable: bool | None = None,
        congestion: Congestion = Congestion.BLOCK,
        deadline: float = inf,
        history: int = 0,
    ) -> int:
        """Declare a publisher for a resource ID or a URI, and return the publisher's number.

        For a URI, the node first agrees on an ID with its peers. If they refuse it, the publisher is removed again. If
        `reliable` is None, the reliability declared for the resource applies. For the other options, see
        `PublisherSettings`. Raises `InvalidUriError`, `UnknownPeerError`.
        """
        definition = self._resource(resource, now)
        rid = definition.rid if definition else int(resource)
        if reliable is None:
            reliable = self._declarations.own.is_reliable(rid)
        settings = PublisherSettings(rid, conduit, reliable, congestion, deadline, switching, history)
        if definition is None:
            return self.node.publish(settings, now)
        number = self.node.publish(settings, now, named=definition.status is not None)
        self._defined_for[number] = definition
        self._when_settled(definition, lambda at: self._name(number, definition, at))
        return number

    def forget_publisher(self, number: int, now: float) -> None:
        """Remove a publisher. Raises `UnknownPublisherError`."""
        self.prepare()
        self.node.unpublish(number, now)
        definition = self._defined_for.pop(number, None)
        if definition:
            self.forget_resource(definition.number, now)

    def declare_subscriber(
        self,
        resource: int | str,
        handler: Handler,
        now: float,
        *,
        mode: SubscriptionMode = SubscriptionMode.PUSH,
        period: Period | None = None,
        guard: Guard = (),
        history: int = 0,
    ) -> int:
        """Declare a subscriber to a resource ID, URI or pattern, and return its number.

        `guard` lists the writes that `handler` will make, as pairs of publisher number and payload size. The handler is
        called only when all of them would fit into the transmit windows. Raises `InvalidUriError`, `SettingError`.
        """
        definition, subscriber_manager = self._resource(resource, now), self.node.subscriber_manager
        found = self._subscribers.add(lambda handle: _Subscriber(handle, definition))
        try:
            if definition and definition.status is None:
                found.number = subscriber_manager.expect(definition.uri, handler, guard, mode, period, history)
                self._when_settled(definition, partial(self._settle, found, definition))
            elif not (definition and definition.status):
                found.rid = definition.rid if definition else int(resource)
                found.number = self.node.subscribe(found.rid, handler, now, guard, mode, period, history)
        except Exception:
            self._subscribers.remove(found.handle)
            raise
        return found.handle

    def forget_subscriber(self, number: int, now: float) -> None:
        """Remove a subscriber. Raises `UnknownDeclarationError`."""
        found = self._subscriber(number)
        self._subscribers.remove(number)
        if found.number is not None:
            self.node.unsubscribe(found.number, now)
        if found.definition:
            self.forget_resource(found.definition.number, now)

    def declare_queryable(self, uri: str, answer: Callable[[IncomingQuery], Iterable[tuple[str, bytes]] | None]) -> int:
        """Register `answer` as the handler of queries for a URI or pattern, and return the handler's number.

        The handler returns its replies as pairs of URI and payload. To reply later, it returns None, and the
        application then calls `answer_later` or `fail_query`. If the handler raises an exception, the query fails.
        Raises `InvalidUriError`.
        """
        check_uri(uri, self.node.settings.max_uri)
        queryable = self._queryables.add(lambda number: Queryable(number, uri, answer))
        self._declarations.queries.add(queryable)
        return queryable.number

    def answer_later(self, asked: IncomingQuery, answers: Iterable[tuple[str, bytes]], now: float) -> None:
        """Send deferred replies as pairs of URI and payload. On `SampleTooLargeError`, none is sent."""
        self._declarations.queries.answer(asked, answers)
        self._declarations.actions.run(now)

    def fail_query(self, asked: IncomingQuery, now: float) -> None:
        """Tell a peer that its query cannot be answered, after the local handler had promised a later reply.

        The peer then lists this node among those that did not answer.
        """
        self._declarations.queries.fail(asked)
        self._declarations.actions.run(now)

    def forget_queryable(self, number: int) -> None:
        """Remove a query handler. Raises `UnknownDeclarationError`."""
        if self._queryables.get(number) is None:
            raise UnknownDeclarationError(f"query handler {number} is not declared")
        self._declarations.queries.remove(self._queryables.remove(number))

    def declare_token(self, uri: str, now: float) -> int:
        """Declare a liveliness token and return its number.

        Peers that negotiated liveliness see it until it is withdrawn or the session ends. Raises `InvalidUriError`.
        """
        check_uri(uri, self.node.settings.max_uri)
        with self._declarations.lock:
            token = self._declarations.own.declare_token(uri)
        self._declarations.actions.run(now)
        return token

    def forget_token(self, number: int, now: float) -> None:
        """Withdraw a liveliness token. Raises `UnknownDeclarationError`."""
        with self._declarations.lock:
            self._declarations.own.forget_token(number)
        self._declarations.actions.run(now)

    def is_matched(self, publisher: int) -> bool:
        """Return whether a publisher's samples have a local or remote subscriber. Raises `UnknownPublisherError`."""
        return self.audience(publisher).matched

    def is_wanted_by_peers(self, uri: str) -> bool:
        """Return whether a peer subscribes to a URI, in any mode."""
        targets = self.node.declarations.routing.targets_for_uri(uri)
        return bool(targets.peers or targets.buffered)

    def audience(self, publisher: int) -> Audience:
        """Return who would get a publisher's samples now. Raises `UnknownPublisherError`."""
        found = self.node.publisher(publisher)
        if not found.named:
            return Audience()
        targets = self._declarations.own.targets(found.settings.rid)
        absent_peer = targets.absent.peer_id if targets.absent else b""
        # While a peer catches up, writes wait for it and skip nobody.
        skipped = bool(targets.skipped) and not targets.catching_up and found.settings.conduit >= 0
        is_optional = skipped and all(map(targets.may_skip, targets.skipped))
        suspended_peer = targets.skipped[0].peer_id if is_optional else b""
        matched = targets.matched or targets.catching_up
        return Audience(matched, bool(targets.durable), absent_peer, skipped, suspended_peer=suspended_peer)

    def write(self, publisher: int, samples: Sequence[bytes], now: float) -> Write:
        """Publish samples through the publisher with this number. `Node.write` lists the possible errors."""
        self.prepare()
        return self.node.write(publisher, samples, now)

    def write_uri(
        self, uri: str, samples: Sequence[bytes], now: float, *, conduit: int = 0, reliable: bool = True
    ) -> Write:
        """Publish samples under a URI, without declaring a publisher. `Node.write_uri` lists the possible errors."""
        self.prepare()
        return self.node.write_uri(uri, samples, now, conduit=conduit, reliable=reliable)

    def query(
        self, uri: str, payload: bytes, now: float, on_reply: Callable[[QueryReply], None], *, deadline: float = 10.0
    ) -> int:
        """Send a query to the connected peers and return its number. `deadline` is in seconds from now.

        Raises `InvalidUriError` and `TooManyQueriesError`. Raises `NotAgreedError` if there are peers to ask but none
        supports queries, and `SampleTooLargeError` if the query is too large for a peer.
        """
        check_uri(uri, self.node.settings.max_uri)
        with self._declarations.lock:
            number = self._declarations.queries.ask(uri, payload, on_reply, now + deadline)
        self._declarations.actions.run(now)
        return number

    def pull(self, subscriber: int, now: float, limit: int | None = None) -> None:
        """Ask each peer to send up to `limit` of the samples that it has buffered for a local subscriber.

        Raises `UnknownDeclarationError` if the subscriber does not exist or was refused. Raises `NotAgreedError` if
        there are peers, but none supports pull requests.
        """
        found = self._subscriber(subscriber)
        if found.number is None:
            raise UnknownDeclarationError("the subscriber was refused: see the declaration events")
        pull = Pull(0, False, False, 0, found.rid, limit)
        with self._declarations.lock:
            agreed = [
                self._declarations.actions.agrees(remote.peer, pull) for remote in self._declarations.remotes.values()
            ]
        if agreed and not any(agreed):
            raise NotAgreedError("Pull", "queries")
        if found.definition and found.definition.status is None:
            # Peers ignore a pull for a subscriber that they do not know yet.
            self._when_settled(found.definition, partial(self._send_pull, found, limit))
        else:
            self._send_pull(found, limit, now)

    def known(self) -> list[KnownDeclaration]:
        """Return all declarations, the local ones first."""
        with self._declarations.lock:
            return list(inventory(self._declarations))

    def _subscriber(self, number: int) -> _Subscriber:
        found = self._subscribers.get(number)
        if found is None:
            raise UnknownDeclarationError(f"subscriber {number} is not declared")
        return found

    def _send_pull(self, subscriber: _Subscriber, limit: int | None, now: float) -> None:
        if self._subscribers.get(subscriber.handle) is not subscriber or subscriber.number is None:
            return
        pull = Pull(0, False, False, 0, subscriber.rid, limit)
        with self._declarations.lock:
            for remote in self._declarations.remotes.values():
                self._declarations.actions.send(remote.peer, pull)
        self._declarations.actions.run(now)

    def _settle(self, subscriber: _Subscriber, definition: Definition, now: float) -> None:
        """Finish declaring a subscriber, after the peers have answered the proposed numeric ID for its URI.

        If they accepted the ID, announce the subscriber to them. Remove the subscriber instead if they refused the ID,
        or if its settings are not valid for the resource.
        """
        if self._subscribers.get(subscriber.handle) is not subscriber or subscriber.number is None:
            return
        subscriber.rid = definition.rid
        try:
            if not definition.status:
                self.node.subscriber_manager.settle(subscriber.number, definition.rid, now)
                return
        except SettingError as error:
            # There is no caller to raise to, so report an event.
            change, kind = DeclarationChange.REFUSED, DeclarationKind.SUBSCRIBER
            self.node.emit(DeclarationEvent(change, kind, b"", definition.rid, definition.uri, str(error)))
        self.node.unsubscribe(subscriber.number, now)
        subscriber.number = None

    def _resource(self, resource: int | str, now: float) -> Definition | None:
        if isinstance(resource, int):
            return None
        check_uri(resource, self.node.settings.max_uri)
        return self._define(None, self._declarations.own.spec(resource), now)

    def _define(self, rid: int | None, spec: ResourceSpec, now: float, *, shared: bool = False) -> Definition:
        with self._declarations.lock:
            definition = self._declarations.own.define(rid, spec, now, shared=shared)
        self._declarations.actions.run(now)
        return definition

    def _when_settled(self, definition: Definition, action: Callable[[float], None]) -> None:
        """Run `action` when the peers have accepted or refused a definition. Do nothing if they already have."""
        if definition.status is None:
            self._declarations.own.waiting.setdefault(definition, []).append(action)

    def _name(self, number: int, definition: Definition, now: float) -> None:
        if self._defined_for.get(number) is not definition:
            return
        if definition.status:
            self.forget_publisher(number, now)
        else:
            self.node.name(number, definition.rid, now)
