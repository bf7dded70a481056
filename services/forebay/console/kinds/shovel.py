"""Console page for a Shovel. It shows the source, the destination, the lag and the message rates."""

from collections.abc import Iterator

from forebay.client.shovel import BACKLOG_UNKNOWN, ShovelClient
from forebay.console.formats import enum_label
from forebay.console.kind import Kind
from forebay.console.metrics import Metric
from forebay.console.model import Edge, Item, Snapshot
from forebay.console.session import Session
from forebay.console.source import Ref
from forebay.console.widgets import Badge, Cell, Code, Table, link_to
from forebay.pb.shovel.v1 import shovel_pb2 as pb
from forebay.runtime.monitoring.status_page import Health

HEALTH = {pb.SHOVEL_STATE_RUNNING: Health.OK, pb.SHOVEL_STATE_RETRYING: Health.FAILED}
ROLES = {"source": "source", "destination": "destination", "dead_letter": "dead letters"}


async def observe(session: Session) -> list[Item]:
    """Fetch a Shovel's status, and return the state and metrics that the console shows for it."""
    status = await session.attempt(session.client(ShovelClient).status())
    if status is None:
        return [Item(session.service, Health.UNKNOWN, "unknown")]
    return [shovel_item(session.service, status)]


def shovel_item(ref: Ref, status: pb.GetShovelResponse) -> Item:
    """Convert a Shovel's gRPC status to the state and metrics that the console shows.

    It adds no problems, because the Shovel reports those separately.
    """
    values: dict[str, float] = {"delivered": status.delivered, "dead_lettered": status.dead_lettered}
    lag = status.lag.ToMilliseconds() / 1000
    if status.state not in BACKLOG_UNKNOWN:
        values |= {"backlog": status.backlog, "lag": lag}
    health, state = HEALTH.get(status.state, Health.IDLE), enum_label(pb.ShovelState, status.state)
    return Item(ref, health, state, values, status)


def facts(item: Item) -> dict[str, Cell]:
    """Return the details for a Shovel's page: its activity and message counters."""
    status: pb.GetShovelResponse = item.data
    return {
        "Activity": enum_label(pb.ShovelState, status.state),
        "Total delivered": status.delivered,
        "Total duplicates": status.duplicates,
        "Total dead-lettered": status.dead_lettered,
        "Last dead-letter reason": status.dead_letter_reason,
        "Dead letters waiting": status.dead_letters_waiting or "",
        "Total expired": status.expired,
        "Total at the hop limit": status.hop_limited,
    }


def find_end(shovel: Item, endpoint: pb.Endpoint, snapshot: Snapshot) -> Item | None:
    """Return the console item that a Shovel's source or destination refers to: a queue, subscription or service.

    Return None if the console has no such item, for example because the endpoint is outside this installation.
    """
    service, (word, _, name) = shovel.ref.sibling(endpoint.kind, endpoint.name), endpoint.target.partition(" ")
    if word == "subscription" and shovel.resource:
        pod = service.part(service.kind, str(shovel.resource.value("source", "conduit", "replica")))
        service = pod if pod in snapshot.items else service
    if word == "queue" and (named := [q for q in snapshot.of("StoreQueue", service) if q.label == name]):
        return named[0]
    parts = {"queue": service.sibling("StoreQueue", name), "subscription": service.part("Subscription", name)}
    return snapshot.items.get(parts.get(word, service)) if endpoint.name else None


def tables(item: Item, snapshot: Snapshot) -> Iterator[Table]:
    """Yield a table of a Shovel's source and destinations, with the state of each."""
    if item.data is None:
        return
    rows: list[list[Cell]] = []
    for field, role in ROLES.items():
        if item.data.HasField(field):
            endpoint = getattr(item.data, field)
            end = find_end(item, endpoint, snapshot)
            state = Badge("failing", Health.FAILED) if endpoint.problem else Badge("no error", Health.OK)
            place = link_to(end) if end else Code(endpoint.address)
            rows.append([role, endpoint.kind, place, endpoint.target, state, endpoint.problem, endpoint.failures])
    yield Table("Endpoints", ["Role", "Kind", "Resource", "Target", "State", "Problem", ">Failures"], rows)


def edges(item: Item, snapshot: Snapshot) -> Iterator[Edge]:
    """Yield the topology diagram's arrows from a Shovel's source to the Shovel, and on to its destination."""
    if item.data is None:
        return
    rate = item.readings.get("delivered")
    if source := find_end(item, item.data.source, snapshot):
        yield Edge(source.ref, item.ref, rate)
    if destination := find_end(item, item.data.destination, snapshot):
        yield Edge(item.ref, destination.ref, rate)


SHOVEL = Kind(
    "Shovel",
    "Shovels",
    metrics=(
        Metric("delivered", "Delivered", "Message rates", "rate"),
        Metric("dead_lettered", "Dead-lettered", "Message rates", "rate"),
        Metric("backlog", "Waiting", "Waiting messages"),
        Metric("lag", "Lag", unit="seconds"),
    ),
    summary=("backlog", "lag"),
    observe=observe,
    facts=facts,
    tables=tables,
    edges=edges,
)
