"""Checks a device's incoming messages against its permissions to publish and subscribe.

A message is refused unless a rule in this module allows it.
"""

from forebay.protocols.conduit.declarations.deferred_actions import DeferredActions
from forebay.protocols.conduit.declarations.own_declarations import OwnDeclarations
from forebay.protocols.conduit.declarations.peer_declarations import LATE_COMMIT, PeerDeclarations
from forebay.protocols.conduit.declarations.resources import IdResolver
from forebay.protocols.conduit.device import Device
from forebay.protocols.conduit.session.peer import Peer
from forebay.protocols.conduit.session.problems import ProblemKind
from forebay.protocols.conduit.uri.pattern import matches
from forebay.protocols.conduit.uri.syntax import MAX_URI
from forebay.protocols.conduit.wire.extras import history_property, read_history
from forebay.protocols.conduit.wire.messages import (
    BindingDeclaration,
    Data,
    Declaration,
    Declare,
    ForgetPublisher,
    ForgetResource,
    ForgetSelection,
    ForgetSubscriber,
    ForgetToken,
    NumberedMessage,
    PublisherDeclaration,
    Pull,
    Query,
    Reply,
    ResourceDeclaration,
    Result,
    ResultStatus,
    SelectionDeclaration,
    SubscriberDeclaration,
    TokenDeclaration,
    WriteData,
)

FORBIDDEN_QUERY = b"outside the rights of this device"


class InboundFilter:
    """Checks the samples, declarations and other messages from a device against its permissions.

    Each violation is reported as a problem with that peer.
    """

    def __init__(self, names: IdResolver, own: OwnDeclarations, actions: DeferredActions) -> None:
        self._names = names
        self._own = own
        self._actions = actions

    def allows_sample(self, peer: Peer, device: Device, sample: Data | WriteData, uri: str) -> bool:
        """Return whether a device has permission to publish `sample`, whose URI is `uri`. A refusal is reported."""
        if not isinstance(sample, Data) or sample.prid is None:
            return device.publish.covers(uri) or self._refuse(peer, device, "publish", uri)
        if not sample.prid:
            return True  # It only ends a history or a pull.
        # Such a sample names its subscription, which could be one for other URIs.
        subscribed = self._own.uri(sample.rid)
        is_allowed = bool(subscribed) and device.publish.covers(uri) and matches(subscribed, uri)
        return is_allowed or self._refuse(peer, device, "publish", uri)

    def allows_message(self, peer: Peer, device: Device, message: NumberedMessage) -> bool:
        """Return whether a device may send a message that is not a sample."""
        match message:
            case Declare() | Pull():
                # Declarations pass through `confine`, and a pull buffer holds only what the device may read.
                return True
            case Query(uri=uri):
                # Handlers act on a query, so filtering their replies would not be enough.
                if device.subscribe.covers(uri):
                    return True
                self._actions.send(peer, Reply(0, False, True, 0, message.query, "", FORBIDDEN_QUERY))
                return self._refuse(peer, device, "query", uri)
            case Reply(uri=uri):
                return message.final or device.publish.covers(uri) or self._refuse(peer, device, "reply for", uri)
            case _:
                return self._refuse(peer, device, "send", type(message).__name__)

    def confine(
        self, remote: PeerDeclarations, device: Device, declaration: Declaration, *, committed: bool
    ) -> Declaration | None:
        """Check a device's declaration against its permissions, and return None if it is refused.

        Otherwise return it without the options that would affect other peers, such as durability or a global ID.
        """
        if not self._allows(remote, device, declaration, committed=committed):
            remote.was_forbidden = True
            if committed and isinstance(declaration, (PublisherDeclaration, SubscriberDeclaration)):
                self._notify(remote.peer, declaration.rid)
            return None
        match declaration:
            case SubscriberDeclaration():
                # A durable subscription would confirm samples as stored, and hold up publishers while it is absent.
                history = read_history(declaration.properties)
                return declaration._replace(properties=(history_property(history),) if history else ())
            case SelectionDeclaration() | BindingDeclaration():
                return declaration._replace(globally=False)
            case _:
                return declaration

    def _allows(self, remote: PeerDeclarations, device: Device, declaration: Declaration, *, committed: bool) -> bool:
        peer = remote.peer
        match declaration:
            case ResourceDeclaration(uri=uri) | SelectionDeclaration(query=uri):
                # The device goes on using a committed ID, which must not resolve to another peer's resource.
                return committed or device.may_know(uri) or self._refuse(peer, device, "use", uri)
            case BindingDeclaration(old=old):
                uri = self._names.uri(old, remote.ids)
                return device.may_know(uri) or self._refuse(peer, device, "use", uri)
            case PublisherDeclaration(rid=rid) | SubscriberDeclaration(rid=rid):
                return self._allows_use(remote, device, rid, publishes=isinstance(declaration, PublisherDeclaration))
            case TokenDeclaration(uri=uri):
                return device.publish.covers(uri) or self._refuse(peer, device, "declare the token", uri)
            case ForgetResource() | ForgetPublisher() | ForgetSubscriber() | ForgetSelection() | ForgetToken():
                return True
            case _:
                return self._refuse(peer, device, "send", type(declaration).__name__)

    def _allows_use(self, remote: PeerDeclarations, device: Device, rid: int, *, publishes: bool) -> bool:
        uri = self._names.uri(rid, remote.ids)
        if device.publish.covers(uri) if publishes else device.subscribe.overlaps(uri):
            return True
        self._refuse(remote.peer, device, "publish" if publishes else "subscribe to", uri)
        # The node may define a bare resource ID later, and a refusal would reveal what it means now. Each sample is
        # checked in any case.
        return rid >= 0 and rid not in remote.ids

    def _notify(self, peer: Peer, rid: int) -> None:
        if not peer.zhe:  # It expects no unsolicited results.
            self._actions.declare(peer, [Result(LATE_COMMIT, ResultStatus.FORBIDDEN, rid)])

    def _refuse(self, peer: Peer, device: Device, action: str, subject: str) -> bool:
        shown = repr(subject[:MAX_URI]) if subject else "an ID without a URI"
        cause = f"device {device.name} may not {action} {shown}: see spec.authentication.devices"
        self._actions.report(peer, ProblemKind.ACCESS_DENIED, cause)
        return False
