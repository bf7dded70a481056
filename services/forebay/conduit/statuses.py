"""Builds the protobuf responses that describe the node, its peers and its declarations."""

import time
from collections.abc import Iterable
from functools import lru_cache
from heapq import nsmallest
from math import isinf
from typing import TYPE_CHECKING, cast

from forebay.conduit.addresses import address_text
from forebay.conduit.streams.attachments import Quota
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.protocols.conduit.declarations.declaration_registry import KnownDeclaration
from forebay.protocols.conduit.declarations.events import DeclarationChange, DeclarationEvent, DeclarationKind
from forebay.protocols.conduit.session.events import PeerChange, PeerEvent
from forebay.protocols.conduit.session.peer import Peer
from forebay.protocols.conduit.wire.locators import Locator

if TYPE_CHECKING:
    from forebay.conduit.node import ServiceNode

PEER_CHANGES = {
    PeerChange.CONNECTED: pb.PEER_CHANGE_CONNECTED,
    PeerChange.DISCONNECTED: pb.PEER_CHANGE_DISCONNECTED,
    PeerChange.RECONNECTED: pb.PEER_CHANGE_RECONNECTED,
}
CHANGES = {
    DeclarationChange.CONFLICT: pb.DECLARATION_CHANGE_CONFLICT,
    DeclarationChange.REFUSED: pb.DECLARATION_CHANGE_REFUSED,
}
KINDS = {
    DeclarationKind.RESOURCE: pb.DECLARATION_KIND_RESOURCE,
    DeclarationKind.PUBLISHER: pb.DECLARATION_KIND_PUBLISHER,
    DeclarationKind.SUBSCRIBER: pb.DECLARATION_KIND_SUBSCRIBER,
    DeclarationKind.SELECTION: pb.DECLARATION_KIND_SELECTION,
    DeclarationKind.LIVELINESS: pb.DECLARATION_KIND_LIVELINESS,
}


def node_status(node: ServiceNode) -> pb.GetNodeResponse:
    """Build the response to GetNode."""
    runtime, counters, clients = node.runtime, node.counters, node.attachments
    streams, authenticator = runtime.engine.stream_address, runtime.core.authenticator
    group = runtime.settings.group_address
    return pb.GetNodeResponse(
        peer_id=node.peer_id,
        peers=[peer_status(node, peer) for peer in runtime.peers],
        resources=resources(node),
        undelivered=counters.undelivered + runtime.core.transmission.lost,
        lost=runtime.core.transmission.lost,
        unmatched=counters.unmatched,
        suspended=suspended(node),
        address=address_text(runtime.address),
        stream_address=address_text(Locator("tcp", *streams)) if streams else "",
        group=address_text(group) if group else "",
        clients=len(clients),
        publishers=clients.usage(Quota.PUBLISHERS),
        subscribers=clients.usage(Quota.SUBSCRIBERS),
        published=counters.accepted,
        delivered=counters.delivered,
        spilled=node.spill_manager.waiting if node.spill_manager else 0,
        refused_datagrams=authenticator.refused.total() if authenticator else 0,
    )


def resources(node: ServiceNode) -> int:
    """Return the number of known resources."""
    return len(node.runtime.core.declarations.routing.names.resources)


def suspended(node: ServiceNode) -> int:
    """Return the number of suspended sessions, whose peer is temporarily disconnected."""
    return sum(peer.suspended for peer in node.runtime.core.sessions.peers)


def peer_status(node: ServiceNode, peer: Peer) -> pb.PeerStatus:
    """Build the status of one peer."""

    status = pb.PeerStatus(
        peer_id=peer.peer_id,
        address=address_text(peer.address),
        extras=[extra.name.lower() for extra in peer.extras.offered if extra.name],
        unacknowledged=node.runtime.core.transmission.unacknowledged_by(peer),
        device=peer.device.name if peer.device else "",
        authenticated=bool(peer.device.key if peer.device else node.runtime.core.authenticator),
    )
    if peer.path.rtt.measured:
        status.round_trip.FromMicroseconds(round(peer.path.rtt.smoothed * 1e6))
    if not isinf(peer.lease):
        status.lease.FromMilliseconds(round(peer.lease * 1000))
    status.since.FromMilliseconds(_unix_milliseconds(peer.established_at))
    return status


def connected_event(peer: Peer) -> pb.PeerEvent:
    """Build a CONNECTED event for a peer that was already connected when a client called WatchPeers."""
    event = pb.PeerEvent(change=pb.PEER_CHANGE_CONNECTED, peer_id=peer.peer_id, address=address_text(peer.address))
    event.time.FromMilliseconds(_unix_milliseconds(peer.established_at))
    return event


@lru_cache(maxsize=4096)
def _unix_milliseconds(monotonic: float) -> int:
    """Convert a monotonic time only once, because each conversion gives a slightly different result."""
    return round((time.time() - time.monotonic() + monotonic) * 1000)


def peer_event(event: PeerEvent) -> pb.PeerEvent:
    """Convert a session event, stamping it with the current time."""
    message = pb.PeerEvent(
        change=PEER_CHANGES[event.change],
        peer_id=event.peer_id,
        address=address_text(event.address),
        previous=event.previous or b"",
        reason=event.reason,
        resumed=event.resumed,
    )
    message.time.GetCurrentTime()
    return message


def declaration_event(event: DeclarationEvent, own: bytes) -> pb.DeclarationEvent:
    """Convert an event about a declaration to its protobuf message. `own` is this node's peer ID."""
    declaration = pb.Declaration(peer_id=event.peer_id or own, kind=KINDS[event.kind], rid=event.rid, uri=event.uri)
    return pb.DeclarationEvent(change=CHANGES[event.change], declaration=declaration, reason=event.reason)


def declaration(known: KnownDeclaration, own: bytes) -> pb.Declaration:
    """Convert a declaration, such as a subscriber, to its protobuf message. `own` is this node's peer ID."""
    mode = cast("pb.SubscriptionMode", known.mode)
    return pb.Declaration(peer_id=known.peer_id or own, kind=KINDS[known.kind], rid=known.rid, uri=known.uri, mode=mode)


Key = tuple[str, str, int, bytes]
"""Sort key of a declaration: URI, kind, ID and peer."""


def sort_key(known: KnownDeclaration) -> Key:
    """Return the sort key of a declaration."""
    return known.uri, known.kind.value, known.rid, known.peer_id


def paginate(found: Iterable[KnownDeclaration], after: str, count: int) -> tuple[list[KnownDeclaration], str]:
    """Return up to `count` declarations after the page token `after`, and the next token, or "" at the end.

    Raises `ValueError` if the token is invalid.
    """
    if after:
        cursor = decode_page_token(after)
        found = (known for known in found if sort_key(known) > cursor)
    page = nsmallest(count + 1, found, sort_key)
    return page[:count], (encode_page_token(page[count - 1]) if len(page) > count else "")


def encode_page_token(known: KnownDeclaration) -> str:
    """Return the token of the page that follows a declaration."""
    uri, kind, rid, peer_id = sort_key(known)
    return f"{uri} {kind} {rid} {peer_id.hex()}"


def decode_page_token(token: str) -> Key:
    """Return the sort key in a page token. Raises `ValueError`."""
    uri, kind, rid, peer_id = token.split(" ")
    return uri, kind, int(rid), bytes.fromhex(peer_id)
