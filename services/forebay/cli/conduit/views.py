"""Implements the `peers`, `declarations`, `query` and `close` commands of `forebay conduit`."""

from contextlib import suppress
from pathlib import Path
from typing import Any

from forebay.cli.conduit.choices import KindChoice
from forebay.cli.conduit.subscribe import SHORT_ID_BYTES, sample_to_json
from forebay.cli.errors import IncompleteError, InputError
from forebay.cli.options import Output
from forebay.cli.output import enum_name, message_to_dict, print_json, print_json_line, print_table
from forebay.cli.terminal import echo
from forebay.client.conduitservice import ConduitClient
from forebay.common.errors import ServiceError
from forebay.common.plurals import Count
from forebay.conduit.peer_labels import device_label
from forebay.pb.conduit.v1 import conduit_pb2 as pb

_CHANGE = pb.PeerEvent.DESCRIPTOR.fields_by_name["change"]
_KIND = pb.Declaration.DESCRIPTOR.fields_by_name["kind"]
_MODE = pb.Declaration.DESCRIPTOR.fields_by_name["mode"]
KINDS = {
    KindChoice.RESOURCE: pb.DECLARATION_KIND_RESOURCE,
    KindChoice.PUBLISHER: pb.DECLARATION_KIND_PUBLISHER,
    KindChoice.SUBSCRIBER: pb.DECLARATION_KIND_SUBSCRIBER,
    KindChoice.SELECTION: pb.DECLARATION_KIND_SELECTION,
    KindChoice.LIVELINESS: pb.DECLARATION_KIND_LIVELINESS,
}
PEER_COLUMNS = ("peer", "address", ">lease", "since", ">unacknowledged", ">rtt", "device", "extras")


async def show_peers(address: str, tls: Path | None, output: Output) -> None:
    """Print a node and its peers."""
    async with ConduitClient.connect(address, tls) as client:
        node = await client.node()
    if output is Output.JSON:
        print_json(hex_ids(message_to_dict(node)))
        return
    print_table(f"Node {node.peer_id.hex()}", ("", ">"), node_rows(node))
    echo()
    print_table("Peers", PEER_COLUMNS, map(peer_row, node.peers))


def node_rows(node: pb.GetNodeResponse) -> list[tuple[str, object]]:
    """Return the node's addresses and counters as table rows."""
    endpoints = [("UDP address", node.address), ("TCP address", node.stream_address), ("multicast group", node.group)]
    return [
        *((name, endpoint) for name, endpoint in endpoints if endpoint),
        ("resources", node.resources),
        ("clients", node.clients),
        ("publishers", node.publishers),
        ("subscribers", node.subscribers),
        ("published", node.published),
        ("delivered", node.delivered),
        ("undelivered", node.undelivered),
        ("unmatched", node.unmatched),
        ("lost", node.lost),
        ("suspended sessions", node.suspended),
        ("in the Spill", node.spilled),
    ]


def peer_row(peer: pb.PeerStatus) -> tuple[object, ...]:
    """Format a peer as a table row."""
    lease = f"{peer.lease.ToMilliseconds() / 1000:g} s" if peer.HasField("lease") else "unlimited"
    extras = " ".join(peer.extras)
    rtt = f"{peer.round_trip.ToMicroseconds() / 1000:.1f} ms" if peer.HasField("round_trip") else ""
    return (
        peer.peer_id.hex(),
        peer.address,
        lease,
        peer.since.ToJsonString(),
        peer.unacknowledged,
        rtt,
        device_label(peer),
        extras,
    )


async def watch_peers(address: str, tls: Path | None, output: Output) -> None:
    """Print the current peers, then each session change until interrupted."""
    async with ConduitClient.connect(address, tls) as client:
        async for events in client.watch_peers():
            for event in events:
                if output is Output.JSON:
                    print_json_line(hex_ids(message_to_dict(event)))
                else:
                    echo(peer_line(event))


def peer_line(event: pb.PeerEvent) -> str:
    """Format a session event as one line."""
    more = f": {event.reason}" if event.reason else ""
    if event.previous and event.previous != event.peer_id:
        more = f" (previously {event.previous.hex()})"
    if event.resumed:
        more = " (resumed)"
    change = enum_name(_CHANGE, event.change)
    return f"{event.time.ToJsonString()} {event.peer_id.hex()} {event.address} {change}{more}"


async def show_declarations(
    prefix: str, kind: KindChoice | None, peer: str, address: str, tls: Path | None, output: Output
) -> None:
    """Print declarations by URI."""
    peer_id = parse_peer_id("--peer", peer)
    wanted = KINDS[kind] if kind else None
    async with ConduitClient.connect(address, tls) as client:
        node = await client.node()
        found = [entry async for entry in client.declarations(prefix, peer_id=peer_id, kind=wanted)]
    own = node.peer_id
    if not found and peer_id not in {b"", own, *(known.peer_id for known in node.peers)}:
        echo(f"Peer {peer} is not connected. `forebay conduit peers` shows the full IDs.", err=True)
    if output is Output.JSON:
        print_json([hex_ids(message_to_dict(entry)) for entry in found])
    else:
        print_table("", ("uri", "kind", ">number", "peer", "mode"), (declaration_row(entry, own) for entry in found))


def declaration_row(entry: pb.Declaration, own: bytes) -> tuple[object, ...]:
    """Format a declaration as a table row."""
    who = "this node" if entry.peer_id == own else entry.peer_id.hex()
    mode = enum_name(_MODE, entry.mode) if entry.mode else ""
    return (entry.uri, enum_name(_KIND, entry.kind), entry.rid, who, mode)


async def run_query(
    pattern: str, payload: str, deadline: float, address: str, tls: Path | None, output: Output
) -> None:
    """Send a query and print the replies. Raises `IncompleteError` if a peer did not reply in full."""
    silent: list[str] = []
    has_replies = False
    async with ConduitClient.connect(address, tls) as client:
        async for response in client.query(pattern, payload.encode(), deadline=deadline):
            for reply in response.replies:
                print_reply(reply, output)
                has_replies = True
            silent += [peer_id.hex() for peer_id in response.unanswered]
        with suppress(ServiceError):  # The caller may be allowed only to query.
            if not (has_replies or silent or (await client.node()).peers):
                echo("No peer is connected, and a query does not reach the node's own clients.", err=True)
    if silent:
        raise IncompleteError(f"{Count(len(silent), 'peer')} did not reply in full: {', '.join(silent)}")


def print_reply(reply: pb.Reply, output: Output) -> None:
    """Print one reply on one line."""
    if output is Output.JSON:
        print_json_line({"uri": reply.uri, "peer": reply.peer_id.hex(), **sample_to_json(reply.payload)})
    else:
        text = reply.payload.decode(errors="backslashreplace")
        echo(f"{reply.uri} {reply.peer_id[:SHORT_ID_BYTES].hex()} {text}")


async def close_session(peer: str, reason: str, address: str, tls: Path | None) -> None:
    """Close a session and print the peer's ID."""
    async with ConduitClient.connect(address, tls) as client:
        if "/" in peer:
            peer_id = await client.close_session(address=peer, reason=reason)
        else:
            peer_id = await client.close_session(peer_id=parse_peer_id("PEER", peer), reason=reason)
    echo(f"Closed the session with {peer_id.hex()}.", err=True)


def parse_peer_id(where: str, text: str) -> bytes:
    """Parse a hexadecimal peer ID. Raises `InputError`."""
    try:
        return bytes.fromhex(text)
    except ValueError:
        raise InputError(
            f"{where} {text!r} is not a valid peer ID", "Use the hexadecimal ID shown by the command `conduit peers`."
        ) from None


def hex_ids(value: Any) -> Any:
    """Recursively convert bytes values, which are peer IDs, to hexadecimal strings."""
    if isinstance(value, dict):
        return {name: hex_ids(item) for name, item in value.items()}
    if isinstance(value, list):
        return [hex_ids(item) for item in value]
    return value.hex() if isinstance(value, bytes) else value
