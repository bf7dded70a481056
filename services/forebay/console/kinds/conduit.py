"""Console pages for a ConduitNode and its durable subscriptions."""

import asyncio
from collections.abc import Iterator

from forebay.client.conduitservice.client import ConduitClient
from forebay.common.errors import ServiceError
from forebay.conduit.peer_labels import device_label
from forebay.console.formats import enum_label, format_time
from forebay.console.forms import BODY, ENCODING, Field
from forebay.console.kind import Action, Call, Kind
from forebay.console.metrics import Metric
from forebay.console.model import Edge, Item, Snapshot
from forebay.console.session import Session, first
from forebay.console.source import ConsoleError, Ref
from forebay.console.widgets import MAX_ROWS, Cell, Code, Number, Table
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.protocols.conduit.errors import SamplesLostError
from forebay.runtime.monitoring.status_page import Health

PUBLISH_SECONDS = 5.0
URI = Field("uri", "URI", "For example /plant/press/force.", required=True)


async def observe(session: Session) -> list[Item]:
    """Fetch a ConduitNode's status, and return the display state of the node and its durable subscriptions."""
    client = session.client(ConduitClient)
    status = await session.attempt(client.node())
    listed = await session.attempt(list_subscriptions(client)) or ()
    own = Item(session.service, Health.OK, "running", {}, status)
    if status:
        own.values = {
            "published": status.published,
            "delivered": status.delivered,
            "undelivered": status.undelivered,
            "unacked": sum(peer.unacknowledged for peer in status.peers),
            "spilled": status.spilled + sum(entry.samples for entry in listed),
            "sessions": len(status.peers),
        }
    return [own, *(subscription_item(session.service, entry) for entry in listed)]


async def list_subscriptions(client: ConduitClient) -> list[pb.SubscriptionStatus]:
    """Return a ConduitNode's durable subscriptions, or none if its Spill is missing or unavailable.

    That is not an error here, because a Spill is optional and the node reports an outage in its own status.
    """
    try:
        return await client.subscriptions()
    except ServiceError as error:
        if error.reason not in ("NO_SPILL", "SPILL_UNAVAILABLE"):
            raise
        return []


def subscription_item(node: Ref, status: pb.SubscriptionStatus) -> Item:
    """Convert a durable subscription's gRPC status to the state and metrics that the console shows.

    It adds no problem for a blocked subscription, because the ConduitNode reports that separately.
    """
    values = {
        "stored": status.stored,
        "removed": status.stored - status.samples,
        "samples": status.samples,
        "bytes": status.payload_bytes,
    }
    health, state = (Health.OK, "consumed") if status.consumed else (Health.IDLE, "no consumer")
    if status.problem:
        health = Health.WARNING
        state = "blocked"
        if not status.overflow:
            values = {}  # While it is loading, its counters are unset.
    return Item(node.part(SUBSCRIPTION.name, status.name), health, state, values, status, label=status.name)


def node_facts(item: Item) -> dict[str, Cell]:
    """Return the details for a ConduitNode's page: its peer ID, addresses and counters."""
    status: pb.GetNodeResponse = item.data
    return {
        "Peer ID": Code(status.peer_id.hex()),
        "Addresses": Code(" ".join(filter(None, (status.address, status.stream_address, status.group)))),
        "Clients": status.clients,
        "Publishers": status.publishers,
        "Subscribers": status.subscribers,
        "Suspended sessions": status.suspended,
        "Samples without a subscriber": status.unmatched,
        "Samples lost": status.lost,
        "Datagrams that failed authentication": status.refused_datagrams,
    }


def subscription_facts(item: Item) -> dict[str, Cell]:
    """Return the details for a durable subscription's page, such as its URI and size limits."""
    status: pb.SubscriptionStatus = item.data
    return {
        "URI": Code(status.uri),
        "Blocked because": status.problem,
        "Age of the oldest sample": Number(status.oldest_age.seconds, "seconds")
        if status.HasField("oldest_age")
        else "",
        "Maximum samples": status.max_samples or "",
        "Maximum size": Number(status.max_bytes, "bytes") if status.max_bytes else "",
        "Size in Redis": Number(status.stored_bytes, "bytes") if status.stored_bytes else "",
        "Maximum size in Redis": Number(status.max_stored_bytes, "bytes") if status.max_stored_bytes else "",
        "Overflow": enum_label(pb.Overflow, status.overflow),
        "Total dropped": status.dropped,
    }


def sessions(item: Item, snapshot: Snapshot) -> Iterator[Table]:
    """Yield a table of the peers that are connected to a ConduitNode."""
    if item.data is None:
        return
    rows: list[list[Cell]] = [
        [
            *(Code(peer.address), Code(peer.peer_id.hex()), device_label(peer), format_time(peer.since.seconds)),
            Number(peer.round_trip.ToMicroseconds() / 1e6 if peer.HasField("round_trip") else None, "seconds"),
            peer.unacknowledged,
        ]
        for peer in item.data.peers
    ]
    columns = ["Address", "Peer ID", "Device", "Since", ">Round trip", ">Unacked"]
    yield Table("Sessions", columns, rows, "No peer is connected.")


async def declarations(call: Call) -> Table:
    """Return a table of the URIs that a ConduitNode and its peers have declared, e.g. to subscribe to them."""
    own = call.item.data.peer_id
    rows: list[list[Cell]] = [
        [
            Code(declared.uri),
            enum_label(pb.DeclarationKind, declared.kind),
            "this node" if declared.peer_id == own else Code(declared.peer_id.hex()),
        ]
        for declared in await first(call.session.client(ConduitClient).declarations(), MAX_ROWS)
    ]
    return Table("Declarations", ["URI", "Kind", "Declared by"], rows, limit=MAX_ROWS)


async def publish(call: Call) -> str:
    """Publish the form's body as one sample on a ConduitNode, and wait until the subscribers acknowledge it."""
    client = call.session.client(ConduitClient)
    try:
        async with asyncio.timeout(PUBLISH_SECONDS):
            return await _publish(client, call.form.text(URI), call.form.body())
    except TimeoutError:
        blocked = (
            f"subscription {each.name}: {each.problem}" for each in await list_subscriptions(client) if each.problem
        )
        cause = next(blocked, "a subscriber is slow or unreachable")
        problem = f"the sample was not confirmed within {PUBLISH_SECONDS:g} s ({cause})"
        raise ConsoleError(problem, "It may still arrive: check before you repeat it.") from None


async def _publish(client: ConduitClient, uri: str, body: bytes) -> str:
    async with client.attach("console", retry_timeout=0) as attachment:
        publisher = await attachment.publisher(uri)
        result = await publisher.publish([body])
        if not result.accepted:
            raise ConsoleError(f"the sample was not accepted: {result.problem or 'the transmit window is full'}")
        try:
            await publisher.drained()
        except SamplesLostError as error:
            raise ConsoleError(str(error)) from error
    if publisher.unmatched:
        return f"No subscriber of {uri} took the sample."
    return f"Published the sample to the subscribers of {uri}."


async def delete(call: Call) -> str:
    """Delete a durable subscription of a ConduitNode, and return the confirmation text."""
    samples = await call.session.client(ConduitClient).delete_subscription(call.item.label)
    return f"Deleted the subscription {call.item.label}. Samples: {samples:,}."


def edges(item: Item, snapshot: Snapshot) -> Iterator[Edge]:
    """Yield the topology diagram's lines from a ConduitNode to the displayed nodes it is connected to.

    Only one of the two nodes yields each line, so that it is not drawn twice.
    """
    peers = {peer.peer_id for peer in item.data.peers} if item.data else set()
    for node in snapshot.of(NODE.name):
        if node.ref > item.ref and node.data and node.data.peer_id in peers:
            yield Edge(item.ref, node.ref, directed=False)


NODE = Kind(
    "ConduitNode",
    "Conduit nodes",
    metrics=(
        Metric("published", "Published", "Sample rates", "rate"),
        Metric("delivered", "Delivered", "Sample rates", "rate"),
        Metric("undelivered", "Undelivered", "Sample rates", "rate"),
        Metric("unacked", "Unacked", "Waiting samples"),
        Metric("spilled", "In Redis", "Waiting samples"),
        Metric("sessions", "Sessions"),
    ),
    summary=("published",),
    observe=observe,
    facts=node_facts,
    tables=sessions,
    queries=(declarations,),
    actions=(Action("publish", "Publish", publish, "Publish one sample.", [URI, BODY, ENCODING]),),
    edges=edges,
)

SUBSCRIPTION = Kind(
    "Subscription",
    "Subscriptions",
    metrics=(
        Metric("stored", "Stored", "Sample rates", "rate"),
        Metric("removed", "Acked or dropped", "Sample rates", "rate"),
        Metric("samples", "Waiting", "Waiting samples"),
        Metric("bytes", "Size", unit="bytes"),
    ),
    summary=("samples",),
    owners=("ConduitNode",),
    facts=subscription_facts,
    actions=(
        Action("delete", "Delete", delete, "Permanently delete this subscription and its samples.", destructive=True),
    ),
    flow="stored",
)
