"""The Router and its RouterLinks."""

from collections.abc import Iterator

from forebay.client.channels import service_errors
from forebay.client.router.router_client import RouterClient
from forebay.console.formats import enum_label, format_time
from forebay.console.forms import BODY, ENCODING, Field
from forebay.console.kind import Action, Call, Kind
from forebay.console.metrics import Metric
from forebay.console.model import Edge, Item, Snapshot
from forebay.console.session import Session, first
from forebay.console.source import Ref
from forebay.console.urls import item_url
from forebay.console.widgets import MAX_ROWS, Badge, Cell, Code, Link, Number, Table
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.runtime.monitoring.status_page import Health

SEVERITIES = {pb.SEVERITY_ERROR: Health.FAILED, pb.SEVERITY_WARNING: Health.WARNING}
DISTRIBUTIONS = {
    "thread": pb.DISTRIBUTION_UNSPECIFIED,
    "one member of a group": pb.DISTRIBUTION_ONE_MEMBER,
    "all members of a group": pb.DISTRIBUTION_ALL_MEMBERS,
}
RECIPIENT = Field("recipient", "Recipient", "A thread or group, as name or name@domain.", required=True)
DISTRIBUTION = Field("distribution", "Send to", choices=tuple(DISTRIBUTIONS))
NAME = Field("name", "Name", required=True)
ORIGIN = Field("origin", "Origin", required=True)


class SendingClient(RouterClient):
    """Adds the unary Send call, which needs no attached process."""

    async def send(self, request: pb.SendRequest) -> None:
        """Send messages. Raises `ServiceError`."""
        with service_errors():
            await self._stub().Send(request)


async def observe(session: Session) -> list[Item]:
    """Poll a Router."""
    status = await session.attempt(session.client(RouterClient).router())
    own = Item(session.service, Health.OK, "running", {}, status)
    if status is None:
        return [own]
    own.values = {
        "messages": status.messages,
        "dropped": sum(status.dropped.values()),
        "waiting": sum(each.waiting_octets for outlets in (status.processes, status.links) for each in outlets),
        "spilled": status.spilled_octets,
        "threads": status.threads,
        "processes": len(status.processes),
    }
    return [own, *(link_item(session.service, each) for each in status.links if each.name)]


def link_state(link: pb.LinkStatus) -> Badge:
    """Return whether a link is up."""
    if link.suspended:
        return Badge("suspended", Health.IDLE)
    return Badge("up", Health.OK) if link.up else Badge("down", Health.FAILED)


def link_item(router: Ref, link: pb.LinkStatus) -> Item:
    """Convert a link's status. Its problem arrives as a degradation of the Router."""
    state, health = link_state(link)
    return Item(router.sibling(LINK.name, link.name), health, state, {"waiting": link.waiting_octets}, link)


def router_facts(item: Item) -> dict[str, Cell]:
    """Return a router's identity and totals."""
    status: pb.GetRouterResponse = item.data
    dropped = {f"Dropped ({notice})": count for notice, count in sorted(status.dropped.items())}
    return {"Router": status.router, "Domain": status.domain, "Total messages": status.messages, **dropped}


def tables(item: Item, snapshot: Snapshot) -> Iterator[Table]:
    """Yield a router's processes, neighbors and routes."""
    if (status := item.data) is None:
        return
    processes: list[list[Cell]] = [
        [each.process, format_time(each.since.seconds), each.threads, Number(each.waiting_octets, "bytes")]
        for each in status.processes
    ]
    yield Table("Processes", ["Process", "Since", ">Threads", ">Waiting"], processes, "No process is attached.")
    links: list[list[Cell]] = [
        [each.router, each.domain, link_state(each), each.problem, Number(each.waiting_octets, "bytes")]
        for each in status.links
    ]
    if links:
        yield Table("Neighbors", ["Router", "Domain", "State", "Problem", ">Waiting"], links)
    if routes := [[each.domain, " → ".join(each.path), each.cost] for each in status.routes]:
        yield Table("Routes", ["Domain", "Path", ">Cost"], routes)


async def threads(call: Call) -> Table:
    """List the threads of a router's domain."""
    rows: list[list[Cell]] = [
        [Code(each.name), each.process, each.router, " ".join(each.groups), format_time(each.since.seconds)]
        for each in await first(call.session.client(RouterClient).threads(), MAX_ROWS)
    ]
    return Table("Threads", ["Thread", "Process", "Router", "Groups", "Since"], rows, limit=MAX_ROWS)


async def alarms(call: Call) -> Table:
    """List the alarms of a router's domain."""
    rows: list[list[Cell]] = [
        [
            Code(each.name),
            Badge(enum_label(pb.Severity, each.severity), SEVERITIES.get(each.severity, Health.IDLE)),
            *(each.origin, each.comment, format_time(each.time.seconds)),
            Link("Clear", item_url(call.item.ref, "clear-alarm", name=each.name, origin=each.origin)),
        ]
        for each in await call.session.client(RouterClient).alarms()
    ]
    return Table("Alarms", ["Alarm", "Severity", "Origin", "Comment", "Since", "Action"], rows)


async def clear_alarm(call: Call) -> str:
    """Clear an alarm."""
    alarm = await call.session.client(RouterClient).clear_alarm(call.form.text(NAME), call.form.text(ORIGIN))
    return f"Cleared {alarm.name}."


async def send(call: Call) -> str:
    """Send one message."""
    form = call.form
    request = pb.SendRequest(
        recipient=form.text(RECIPIENT),
        messages=[pb.Message(name=form.text(NAME), body=form.body())],
        distribution=DISTRIBUTIONS[form.text(DISTRIBUTION) or "thread"],
    )
    await call.session.client(SendingClient).send(request)
    return f"Sent the message to {request.recipient}."


def link_edges(item: Item, snapshot: Snapshot) -> Iterator[Edge]:
    """Yield the edge to the router at the other end, if it belongs to this installation."""
    if item.data is not None:
        for each in snapshot.of(ROUTER.name):
            if each.data and (each.data.router, each.data.domain) == (item.data.router, item.data.domain):
                yield Edge(item.ref, each.ref)


ROUTER = Kind(
    "Router",
    "Routers",
    metrics=(
        Metric("messages", "Forwarded", "Message rates", "rate"),
        Metric("dropped", "Dropped", "Message rates", "rate"),
        Metric("waiting", "Waiting", "Queued data", "bytes"),
        Metric("spilled", "In Redis", "Queued data", "bytes"),
        Metric("threads", "Threads"),
        Metric("processes", "Processes"),
    ),
    summary=("messages",),
    observe=observe,
    facts=router_facts,
    tables=tables,
    queries=(threads, alarms),
    actions=(
        Action("send", "Send a message", send, "Send one message.", [RECIPIENT, DISTRIBUTION, NAME, BODY, ENCODING]),
        Action("clear-alarm", "Clear alarm", clear_alarm, "Clear an alarm.", [NAME, ORIGIN], offered=lambda _: False),
    ),
)

LINK = Kind(
    "RouterLink",
    "Router links",
    metrics=(Metric("waiting", "Waiting", "Queued data", "bytes"),),
    summary=("waiting",),
    owners=("Router",),
    facts=lambda item: {"Remote domain": item.data.domain, "Remote router": item.data.router},
    edges=link_edges,
)
