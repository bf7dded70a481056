"""Validates and applies the declarations of peers, singly or as transactions."""

from collections.abc import Callable
from math import inf

from forebay.protocols.conduit.declarations.declaration_sender import DeclarationSender
from forebay.protocols.conduit.declarations.declared_qos import merge_qos, qos_conflict, read_declared_qos
from forebay.protocols.conduit.declarations.deferred_actions import DeferredActions
from forebay.protocols.conduit.declarations.events import (
    DeclarationChange,
    DeclarationEvent,
    DeclarationKind,
    ResourceSpec,
)
from forebay.protocols.conduit.declarations.history_manager import HistoryManager
from forebay.protocols.conduit.declarations.inbound_filter import InboundFilter
from forebay.protocols.conduit.declarations.peer_declarations import PeerDeclarations, RemoteSubscription
from forebay.protocols.conduit.declarations.resource_definer import ResourceDefiner
from forebay.protocols.conduit.declarations.resources import QosUser
from forebay.protocols.conduit.declarations.routing_table import RoutingTable
from forebay.protocols.conduit.declarations.sample_buffer import SampleBuffer
from forebay.protocols.conduit.declarations.settings import DeclarationSettings
from forebay.protocols.conduit.declarations.unicast_subscriber_slots import UnicastSubscriberSlots
from forebay.protocols.conduit.session.problems import ProblemKind
from forebay.protocols.conduit.uri.syntax import uri_error
from forebay.protocols.conduit.wire.extras import is_durable, is_unicast, read_history
from forebay.protocols.conduit.wire.messages import (
    BindingDeclaration,
    CloseReason,
    Commit,
    Declaration,
    Declare,
    ForgetPublisher,
    ForgetResource,
    ForgetSelection,
    ForgetSubscriber,
    ForgetToken,
    PublisherDeclaration,
    ResourceDeclaration,
    Result,
    ResultStatus,
    SelectionDeclaration,
    SubscriberDeclaration,
    SubscriptionMode,
    TokenDeclaration,
)

DECLARING = (
    ResourceDeclaration
    | PublisherDeclaration
    | SubscriberDeclaration
    | SelectionDeclaration
    | BindingDeclaration
    | TokenDeclaration
)
type Forget = ForgetResource | ForgetPublisher | ForgetSubscriber | ForgetSelection | ForgetToken
_MODES = frozenset(SubscriptionMode)
_CAUSES = {
    ResultStatus.NO_SPACE: "it has too many declarations; raise limits.declarations",
    ResultStatus.TRANSACTION_SIZE: "the transaction is too large; raise limits.pendingDeclarations",
    ResultStatus.INVALID: "it is invalid, or its URI is longer than limits.uriLength",
    ResultStatus.CONFLICT: "the ID has another definition; choose another",
}


class DeclarationReceiver:
    """Updates this node's state when a peer declares or withdraws something, such as a subscriber.

    It handles one declaration at a time. A repeated withdrawal has no effect.
    """

    def __init__(
        self,
        settings: DeclarationSettings,
        routing: RoutingTable,
        definer: ResourceDefiner,
        sample_buffer: SampleBuffer,
        histories: HistoryManager,
        actions: DeferredActions,
        unicast_slots: UnicastSubscriberSlots,
        inbound: InboundFilter,
    ) -> None:
        self._settings = settings
        self._routing = routing
        self._definer = definer
        self._sample_buffer = sample_buffer
        self._histories = histories
        self._actions = actions
        self._unicast_slots = unicast_slots
        self._inbound = inbound
        self.on_change: Callable[[PeerDeclarations, int], None] = lambda *_: None
        """Called with the ID of a resource or publisher that a peer has declared or withdrawn."""

    def apply(self, remote: PeerDeclarations, declaration: Declaration, now: float, *, committed: bool) -> ResultStatus:
        """Apply one declaration of a peer, such as a new subscriber, and return the resulting status.

        `committed` means that the declaration is not part of a transaction.
        """
        if isinstance(declaration, DECLARING) and len(remote) >= self._settings.max_declarations:
            return ResultStatus.NO_SPACE
        if device := remote.peer.device:
            confined = self._inbound.confine(remote, device, declaration, committed=committed)
            if confined is None:
                return ResultStatus.FORBIDDEN
            declaration = confined
        return self._apply(remote, declaration, now, committed=committed)

    def _apply(
        self, remote: PeerDeclarations, declaration: Declaration, now: float, *, committed: bool
    ) -> ResultStatus:
        match declaration:
            case ResourceDeclaration():
                # A client cannot choose another ID, and shares no conduit on which its IDs could be mistaken.
                status = self._resource(remote, declaration, now, committed=committed or remote.peer.client)
                self.on_change(remote, declaration.rid)
                return status
            case PublisherDeclaration():
                return self._publisher(remote, declaration)
            case SubscriberDeclaration():
                return self._subscriber(remote, declaration, now, committed=committed)
            case SelectionDeclaration(sid=sid, query=query, globally=globally):
                return self._selection(remote, sid, query, globally=globally)
            case BindingDeclaration(old=old, new=new, globally=globally):
                return self._selection(remote, new, self._routing.names.uri(old, remote.ids), globally=globally)
            case TokenDeclaration(token=token, uri=uri):
                return self._token(remote, token, uri)
            case ForgetResource() | ForgetPublisher() | ForgetSubscriber() | ForgetSelection() | ForgetToken():
                self.forget(remote, declaration)
                return ResultStatus.OK
            case _:
                return ResultStatus.UNSUPPORTED

    def forget(self, remote: PeerDeclarations, declaration: Forget) -> None:
        """Handle a peer's withdrawal of something that it had declared, such as a publisher or subscriber."""
        match declaration:
            case ForgetResource(rid=rid):
                self._forget_resource(remote, rid)
                self.on_change(remote, rid)
            case ForgetPublisher(rid=rid):
                self._forget_publisher(remote, rid)
                self.on_change(remote, rid)
            case ForgetSubscriber(rid=rid):
                self._forget_durable(remote, rid)
                self._forget_subscriber(remote, rid)
            case ForgetSelection(sid=sid):
                self._forget_selection(remote, sid)
            case ForgetToken(token=token):
                self._forget_token(remote, token)

    def remove_peer(self, remote: PeerDeclarations) -> None:
        """Withdraw all declarations of a peer, in time proportional to their number."""
        for rid in list(remote.subscriptions):
            self._remember_durable(remote, rid)
            self._forget_subscriber(remote, rid)
        for rid in list(remote.publishers):
            self._forget_publisher(remote, rid)
        for sid in list(remote.ids):
            self._forget_selection(remote, sid)
        for rid in list(remote.resources):
            self._forget_resource(remote, rid)
        for token in list(remote.tokens):
            self._forget_token(remote, token)

    def hide_tokens(self, remote: PeerDeclarations, *, hidden: bool) -> None:
        """Tell the application that a peer's liveliness tokens are gone (`hidden`), or that they are back.

        They are hidden while samples cannot reach that peer.
        """
        if remote.tokens_hidden != hidden:
            remote.tokens_hidden = hidden
            change = DeclarationChange.FORGOTTEN if hidden else DeclarationChange.DECLARED
            for token, uri in remote.tokens.items():
                self._emit(change, DeclarationKind.LIVELINESS, remote, token, uri)

    def _resource(
        self, remote: PeerDeclarations, declaration: ResourceDeclaration, now: float, *, committed: bool
    ) -> ResultStatus:
        rid, qos = declaration.rid, read_declared_qos(declaration.properties)
        if rid <= 0 or qos is None or uri_error(declaration.uri, self._settings.max_uri):
            return ResultStatus.INVALID
        if remote.peer.device:
            # A device must neither change nor find out what an ID means to others.
            return self._bind_peer_local(remote, rid, declaration.uri)
        spec = ResourceSpec(declaration.uri, qos, is_unicast(declaration.properties))
        return self._shared_resource(remote, rid, spec, now, committed=committed)

    def _shared_resource(
        self, remote: PeerDeclarations, rid: int, spec: ResourceSpec, now: float, *, committed: bool
    ) -> ResultStatus:
        qos = spec.qos
        if not self._definer.on_competing_definition(remote.peer, rid, now, final=committed):
            return ResultStatus.AGAIN
        used = self._routing.uses.contradiction(rid, qos)
        if used is not None:
            self._conflict(remote, rid, ResourceSpec(self._routing.names.resources.uri(rid), used), spec)
            if not committed:
                return ResultStatus.CONFLICT
            spec = spec._replace(qos=merge_qos(used, qos))
        known = self._routing.names.resources.get(rid)
        if known is not None and not known.agrees(spec):
            if known.tentative(now) and not committed:
                return ResultStatus.AGAIN
            if used is None and not remote.peer.client:
                self._conflict(remote, rid, known.spec, spec)
            if not committed:
                return ResultStatus.CONFLICT
            if known.spec.uri != spec.uri:
                return self._bind_peer_local(remote, rid, spec.uri)
        self._hold(remote, rid, spec, -inf if committed else now + self._settings.tentative_for)
        return ResultStatus.OK

    def _bind_peer_local(self, remote: PeerDeclarations, rid: int, uri: str) -> ResultStatus:
        """Record the URI that a resource ID stands for at one peer only.

        This is done for every ID that a device defines. It is also done if nodes gave the same ID to different URIs
        before they were connected.

        A program that uses the zhe C library in peer mode cannot handle an ID with two meanings. If this node has
        defined the ID too, the result is `CONFLICT`, which ends that program's session.
        """
        peer = remote.peer
        if not (peer.client or peer.device or self._actions.knows_selections(peer)) and self._routing.is_settled(rid):
            return ResultStatus.CONFLICT
        if rid not in remote.ids:
            self._emit(DeclarationChange.DECLARED, DeclarationKind.RESOURCE, remote, rid, uri)
        remote.ids[rid] = uri
        self._routing.changed()
        subscription = remote.subscriptions.get(rid)
        if subscription is not None and not subscription.peer_local:
            self._routing.remove_remote(subscription)
            subscription.peer_local = True
            self._routing.add_remote(subscription, uri)
        return ResultStatus.OK

    def _hold(self, remote: PeerDeclarations, rid: int, spec: ResourceSpec, until: float) -> None:
        self._routing.hold(remote.peer.index, rid, spec, until)
        self._actions.defer(lambda now: self._unicast_slots.settle([rid], now))
        if rid not in remote.resources:
            remote.resources.add(rid)
            self._emit(DeclarationChange.DECLARED, DeclarationKind.RESOURCE, remote, rid, spec.uri)

    def _publisher(self, remote: PeerDeclarations, declaration: PublisherDeclaration) -> ResultStatus:
        rid, qos = declaration.rid, read_declared_qos(declaration.properties)
        uri = self._routing.names.uri(rid, remote.ids)
        if qos is None or (rid < 0 and not uri):
            return ResultStatus.INVALID
        self._use(remote, DeclarationKind.PUBLISHER, rid, ResourceSpec(uri, qos))
        if rid not in remote.publishers:
            self._emit(DeclarationChange.DECLARED, DeclarationKind.PUBLISHER, remote, rid, uri)
        remote.publishers[rid] = qos
        self.on_change(remote, rid)
        return ResultStatus.OK

    def _subscriber(
        self, remote: PeerDeclarations, declaration: SubscriberDeclaration, now: float, *, committed: bool
    ) -> ResultStatus:
        rid, qos = declaration.rid, read_declared_qos(declaration.properties)
        uri = self._routing.names.uri(rid, remote.ids)
        if qos is None or declaration.mode not in _MODES or (rid < 0 and not uri):
            return ResultStatus.INVALID
        mode, period, history = declaration.mode, declaration.period, read_history(declaration.properties)
        kept = self._settings.kept_samples
        subscription = RemoteSubscription(remote.peer, rid, mode, period, qos, now, kept, history)
        subscription.durable = is_durable(declaration.properties)
        subscription.peer_local = rid >= 0 and rid in remote.ids
        is_exempt = subscription.peer_local or remote.peer.device
        holder = None if is_exempt else self._unicast_slots.holder(subscription, uri, now)
        if holder is not None:
            self._unicast_slots.refuse(rid, uri, subscription, holder, answered=not committed)
            return ResultStatus.OTHER
        again = remote.subscriptions.get(rid)
        if again is not None:
            self._forget_durable(remote, rid)
            self._remove(remote, again)
        if subscription.durable:
            self._routing.replace_durable(uri, now)
        remote.subscriptions[rid] = subscription
        self._use(remote, DeclarationKind.SUBSCRIBER, rid, ResourceSpec(uri, qos))
        self._histories.begin(subscription, again)
        self._routing.add_remote(subscription, uri)
        self._unicast_slots.changed(remote.peer, rid, uri, now)
        if again is None:
            self._emit(DeclarationChange.DECLARED, DeclarationKind.SUBSCRIBER, remote, rid, uri)
        return ResultStatus.OK

    def _selection(self, remote: PeerDeclarations, sid: int, query: str, *, globally: bool) -> ResultStatus:
        if not query or uri_error(query, self._settings.max_uri) or remote.ids.get(sid, query) != query:
            return ResultStatus.INVALID
        if sid in remote.ids:
            return ResultStatus.OK
        remote.ids[sid] = query
        if globally:
            remote.globals.add(sid)
            self._routing.names.share(sid, query)
        self._routing.changed()
        self._emit(DeclarationChange.DECLARED, DeclarationKind.SELECTION, remote, sid, query)
        return ResultStatus.OK

    def _token(self, remote: PeerDeclarations, token: int, uri: str) -> ResultStatus:
        if uri_error(uri, self._settings.max_uri) or remote.tokens.get(token, uri) != uri:
            return ResultStatus.INVALID
        if token not in remote.tokens:
            remote.tokens[token] = uri
            if not remote.tokens_hidden:
                self._emit(DeclarationChange.DECLARED, DeclarationKind.LIVELINESS, remote, token, uri)
        return ResultStatus.OK

    def _forget_token(self, remote: PeerDeclarations, token: int) -> None:
        uri = remote.tokens.pop(token, None)
        if uri is not None and not remote.tokens_hidden:
            self._emit(DeclarationChange.FORGOTTEN, DeclarationKind.LIVELINESS, remote, token, uri)

    def _forget_resource(self, remote: PeerDeclarations, rid: int) -> None:
        if rid in remote.ids:
            self._forget_selection(remote, rid)
        elif rid in remote.resources:
            remote.resources.discard(rid)
            uri = self._routing.names.resources.uri(rid)
            self._routing.release(remote.peer.index, rid)
            self._emit(DeclarationChange.FORGOTTEN, DeclarationKind.RESOURCE, remote, rid, uri)

    def _forget_publisher(self, remote: PeerDeclarations, rid: int) -> None:
        if remote.publishers.pop(rid, None) is not None:
            self._routing.uses.remove(rid, QosUser(remote.peer.index, DeclarationKind.PUBLISHER))
            uri = self._routing.names.uri(rid, remote.ids)
            self._emit(DeclarationChange.FORGOTTEN, DeclarationKind.PUBLISHER, remote, rid, uri)

    def _forget_subscriber(self, remote: PeerDeclarations, rid: int) -> None:
        subscription = remote.subscriptions.pop(rid, None)
        if subscription is not None:
            uri = self._routing.names.uri(rid, remote.ids)
            self._remove(remote, subscription)
            self._actions.defer(lambda now: self._unicast_slots.changed(remote.peer, rid, uri, now))
            self._emit(DeclarationChange.FORGOTTEN, DeclarationKind.SUBSCRIBER, remote, rid, uri)

    def _remember_durable(self, remote: PeerDeclarations, rid: int) -> None:
        subscription = remote.subscriptions[rid]
        # A peer that was heard after its replacement had appeared is the other half of a redundant pair.
        if subscription.durable and remote.peer.heard >= subscription.replaced_at:
            self._routing.durable.remember(self._routing.names.uri(rid, remote.ids), remote.peer)

    def _forget_durable(self, remote: PeerDeclarations, rid: int) -> None:
        subscription = remote.subscriptions.get(rid)
        if subscription and subscription.durable:
            self._routing.durable.forget(self._routing.names.uri(rid, remote.ids), remote.peer.peer_id)

    def _remove(self, remote: PeerDeclarations, subscription: RemoteSubscription) -> None:
        self._routing.uses.remove(subscription.rid, QosUser(remote.peer.index, DeclarationKind.SUBSCRIBER))
        self._routing.remove_remote(subscription)
        self._sample_buffer.forget(subscription)
        self._histories.forget(subscription)

    def _forget_selection(self, remote: PeerDeclarations, sid: int) -> None:
        query = remote.ids.pop(sid, None)
        if query is None:
            return
        if sid in remote.globals:
            remote.globals.discard(sid)
            self._routing.names.unshare(sid, query)
        self._routing.changed()
        kind = DeclarationKind.RESOURCE if sid >= 0 else DeclarationKind.SELECTION
        self._emit(DeclarationChange.FORGOTTEN, kind, remote, sid, query)

    def _use(self, remote: PeerDeclarations, kind: DeclarationKind, rid: int, use: ResourceSpec) -> None:
        """Record the quality of service (QoS) that a peer's publisher or subscriber has declared.

        Report a conflict if it contradicts the QoS with which the resource `rid` was defined. Do nothing for a device,
        or if the peer has its own meaning for `rid`.
        """
        if remote.peer.device or (rid >= 0 and rid in remote.ids):
            return
        self._routing.uses.add(rid, QosUser(remote.peer.index, kind), use.qos)
        known = self._routing.names.resources.get(rid)
        if known is not None and qos_conflict(known.spec.qos, use.qos):
            self._conflict(remote, rid, known.spec, use)

    def _conflict(self, remote: PeerDeclarations, rid: int, first: ResourceSpec, second: ResourceSpec) -> None:
        reason = "it conflicts with an earlier declaration, which stays in effect"
        change, kind, peer = DeclarationChange.CONFLICT, DeclarationKind.RESOURCE, remote.peer.peer_id
        self._actions.emit(DeclarationEvent(change, kind, peer, rid, second.uri, reason, first, second))

    def _emit(
        self,
        change: DeclarationChange,
        kind: DeclarationKind,
        remote: PeerDeclarations,
        rid: int,
        uri: str,
        reason: str = "",
    ) -> None:
        self._actions.emit(DeclarationEvent(change, kind, remote.peer.peer_id, rid, uri, reason))


class TransactionReceiver:
    """Handles the DECLARE messages in which peers announce resources, publishers and subscribers.

    If declarations are part of a transaction, they are buffered until the peer commits it, and then applied together.
    If one of them fails, whatever the transaction has newly declared is withdrawn again.
    """

    def __init__(
        self,
        settings: DeclarationSettings,
        receiver: DeclarationReceiver,
        actions: DeferredActions,
        sender: DeclarationSender,
        answered: Callable[[PeerDeclarations, Result, float], None],
    ) -> None:
        """Create the handler of DECLARE messages.

        `answered` is called with each reply of a peer to one of this node's declaration transactions.
        """
        self._settings = settings
        self._receiver = receiver
        self._actions = actions
        self._sender = sender
        self._answered = answered

    def receive(self, remote: PeerDeclarations, message: Declare, now: float) -> None:
        """Handle a peer's DECLARE message, which carries declarations, commits or replies to this node's commits.

        A declaration that is part of a transaction is buffered until the peer commits it. Others are applied at once.
        """
        for declaration in message.declarations:
            if isinstance(declaration, Result):
                self._answered(remote, declaration, now)
            elif isinstance(declaration, Commit):
                self._commit(remote, declaration.commit_id, now)
            elif message.committed:
                self._apply_committed(remote, declaration, now)
            elif len(remote.pending) < self._settings.max_pending:
                remote.pending.append(_bounded(declaration, self._settings.max_uri))
            else:
                remote.overflowed = True

    def _apply_committed(self, remote: PeerDeclarations, declaration: Declaration, now: float) -> None:
        status = self._receiver.apply(remote, declaration, now, committed=True)
        if status is ResultStatus.CONFLICT:
            reason = f"the peer has a conflicting definition of resource {_declaration_id(declaration)}"
            remote.peer.expire(reason, CloseReason.INCOMPATIBLE_DECLARATION)
        else:
            self._report(remote, status, _declaration_id(declaration))

    def _commit(self, remote: PeerDeclarations, commit_id: int, now: float) -> None:
        pending, remote.pending = remote.pending, []
        if not pending:
            # An empty transaction is a barrier: its result tells the peer that it has all declarations.
            self._sender.send_last(remote, Result(commit_id, ResultStatus.OK))
            return
        if remote.overflowed:
            remote.overflowed = False
            result = Result(commit_id, ResultStatus.TRANSACTION_SIZE, _declaration_id(pending[0]))
        else:
            result = self._apply_all(remote, commit_id, pending, now)
        self._actions.declare(remote.peer, [result])
        self._report(remote, ResultStatus(result.status), result.rid)

    def _report(self, remote: PeerDeclarations, status: ResultStatus, rid: int | None) -> None:
        # A Forebay node resolves a conflict by choosing another ID.
        if status in _CAUSES and (remote.peer.zhe or status is not ResultStatus.CONFLICT):
            cause = f"its declaration of ID {rid} was refused: {_CAUSES[status]}"
            self._actions.report(remote.peer, ProblemKind.DECLARATION_REFUSED, cause)

    def _apply_all(self, remote: PeerDeclarations, commit_id: int, pending: list[Declaration], now: float) -> Result:
        done: list[Forget] = []
        for declaration in pending:
            forget = _undo(remote, declaration)
            status = self._receiver.apply(remote, declaration, now, committed=False)
            if status is not ResultStatus.OK:
                for undo in reversed(done):
                    self._receiver.forget(remote, undo)
                return Result(commit_id, status, _declaration_id(declaration))
            done += forget
        return Result(commit_id, ResultStatus.OK)


def _bounded(declaration: Declaration, max_uri: int) -> Declaration:
    """Truncate an overlong URI to bound memory use, keeping enough for it to fail validation later."""
    if isinstance(declaration, (ResourceDeclaration, TokenDeclaration)):
        return declaration._replace(uri=declaration.uri[: max_uri + 1])
    if isinstance(declaration, SelectionDeclaration):
        return declaration._replace(query=declaration.query[: max_uri + 1])
    return declaration


def _undo(remote: PeerDeclarations, declaration: Declaration) -> list[Forget]:
    """Return the withdrawals that undo a peer's declaration if its transaction fails.

    The list is empty if the peer had already made that declaration earlier, because that one must stay. It is also
    empty if the declaration is itself a withdrawal.
    """
    match declaration:
        case ResourceDeclaration(rid=rid) if rid not in remote.resources and rid not in remote.ids:
            return [ForgetResource(rid)]
        case PublisherDeclaration(rid=rid) if rid not in remote.publishers:
            return [ForgetPublisher(rid)]
        case SubscriberDeclaration(rid=rid) if rid not in remote.subscriptions:
            return [ForgetSubscriber(rid)]
        case SelectionDeclaration(sid=sid) | BindingDeclaration(new=sid) if sid not in remote.ids:
            return [ForgetSelection(sid)]
        case TokenDeclaration(token=token) if token not in remote.tokens:
            return [ForgetToken(token)]
        case _:
            return []


def _declaration_id(declaration: Declaration) -> int:
    """Return the resource, selection or token ID that a declaration refers to."""
    for name in ("rid", "sid", "new", "token"):
        found: int | None = getattr(declaration, name, None)
        if found is not None:
            return found
    return 0
