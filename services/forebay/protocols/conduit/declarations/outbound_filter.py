"""Checks the messages that this node sends to a device against that device's permissions.

A message is withheld unless a rule here allows it. Live samples are not checked here. For those, the routing table
ignores a device's subscription if the device may not read the sample's URI.
"""

from forebay.protocols.conduit.declarations.own_declarations import OwnDeclarations
from forebay.protocols.conduit.declarations.peer_declarations import PeerDeclarations, withdrawal_of
from forebay.protocols.conduit.declarations.resources import IdResolver
from forebay.protocols.conduit.device import Device
from forebay.protocols.conduit.reliability.item_encoder import Unnumbered
from forebay.protocols.conduit.wire.messages import (
    BindingDeclaration,
    Commit,
    Data,
    Declaration,
    Declare,
    ForgetResource,
    ForgetSelection,
    ForgetSubscriber,
    ForgetToken,
    Pull,
    Query,
    Reply,
    ResourceDeclaration,
    Result,
    SelectionDeclaration,
    SubscriberDeclaration,
    TokenDeclaration,
)


class OutboundFilter:
    """Decides which declarations and other messages a device may be sent.

    The device is not even told that a forbidden declaration was withdrawn. That message contains only a numeric ID, but
    IDs are computed from URIs, so it would reveal something about the URI.
    """

    def __init__(self, names: IdResolver, own: OwnDeclarations) -> None:
        self._names = names
        self._own = own

    def allows(self, remote: PeerDeclarations, device: Device, message: Unnumbered) -> bool:
        """Return whether a device's permissions allow sending it this message.

        If the message has declarations, also record that the device has been told about them.
        """
        match message:
            case Declare():
                return all(self._allows_declaration(remote, device, item) for item in message.declarations)
            case Data(prid=int(prid)):
                # A sample from a history or a pull buffer, or their end.
                return not prid or device.subscribe.covers(self._own.uri(prid) or remote.defined.get(prid, ""))
            case Query(uri=uri):
                return device.publish.overlaps(uri)
            case Reply(uri=uri):
                return message.final or device.subscribe.covers(uri)
            case Pull(rid=rid):
                return (ForgetSubscriber, rid) in remote.told
            case _:
                return False

    def _allows_declaration(self, remote: PeerDeclarations, device: Device, declaration: Declaration) -> bool:
        match declaration:
            case Commit() | Result():
                return True
            case ResourceDeclaration(uri=uri) | SelectionDeclaration(query=uri):
                return device.may_know(uri) and _tell(remote, declaration)
            case BindingDeclaration(new=sid):
                return device.may_know(self._own.uri(sid)) and _tell(remote, declaration)
            case SubscriberDeclaration(rid=rid):
                # A zhe program is asked for its own IDs.
                uri = self._names.uri(rid, remote.ids) if remote.peer.zhe else self._own.uri(rid)
                return device.publish.overlaps(uri) and _tell(remote, declaration)
            case TokenDeclaration(uri=uri):
                return device.subscribe.covers(uri) and _tell(remote, declaration)
            case ForgetResource(number) | ForgetSelection(number) | ForgetSubscriber(number) | ForgetToken(number):
                was_told = (type(declaration), number) in remote.told
                remote.told.discard((type(declaration), number))
                return was_told
            case _:
                return False


def _tell(remote: PeerDeclarations, declaration: Declaration) -> bool:
    remote.told.add(withdrawal_of(declaration))
    return True
