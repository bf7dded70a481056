"""Checks the messages for a device against its rights. Whatever has no rule here is withheld.

Live samples do not pass through here. The routing table leaves a device out of the subscribers of a forbidden URI.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from forebay.protocols.conduit.wire.messages import (
    BindingDeclaration,
    Commit,
    Data,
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

if TYPE_CHECKING:
    from forebay.protocols.conduit.conduits.item_encoder import Unnumbered
    from forebay.protocols.conduit.declarations.own_declarations import OwnDeclarations
    from forebay.protocols.conduit.declarations.peer_declarations import PeerDeclarations
    from forebay.protocols.conduit.declarations.resources import IdResolver
    from forebay.protocols.conduit.device import Device
    from forebay.protocols.conduit.wire.messages import Declaration


class OutboundFilter:
    """The rules for what a device is told. Even a withdrawal is withheld, because an ID derives from its URI."""

    def __init__(self, names: IdResolver, own: OwnDeclarations) -> None:
        self._names = names
        self._own = own

    def allows(self, remote: PeerDeclarations, device: Device, message: Unnumbered) -> bool:
        """Return whether a device may be sent a message, and record the declarations that it then knows."""
        match message:
            case Declare():
                return all(self._allows_declaration(remote, device, each) for each in message.declarations)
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
            case ResourceDeclaration(rid=rid, uri=uri):
                return device.may_know(uri) and _tell(remote, ForgetResource, rid)
            case SelectionDeclaration(sid=sid, query=uri):
                return device.may_know(uri) and _tell(remote, ForgetSelection, sid)
            case BindingDeclaration(new=sid):
                return device.may_know(self._own.uri(sid)) and _tell(remote, ForgetSelection, sid)
            case SubscriberDeclaration(rid=rid):
                # A zhe program is asked for its own IDs.
                uri = self._names.uri(rid, remote.ids) if remote.peer.zhe else self._own.uri(rid)
                return device.publish.overlaps(uri) and _tell(remote, ForgetSubscriber, rid)
            case TokenDeclaration(token=token, uri=uri):
                return device.subscribe.covers(uri) and _tell(remote, ForgetToken, token)
            case ForgetResource(number) | ForgetSelection(number) | ForgetSubscriber(number) | ForgetToken(number):
                was_told = (type(declaration), number) in remote.told
                remote.told.discard((type(declaration), number))
                return was_told
            case _:
                return False


def _tell(remote: PeerDeclarations, withdrawal: type, number: int) -> bool:
    remote.told.add((withdrawal, number))
    return True
