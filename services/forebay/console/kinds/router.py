"""Console pages for a Router and its RouterLinks."""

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
from forebay.protocols.router.skal import ALARM_RECIPIENT_STALLED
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
    """A Router client that sends messages with a single gRPC call, without first attaching as a process."""

    async def send(self, request: pb.SendRequest) -> None:
        """Send messages. Raises `ServiceError`."""
        with service_errors():
            await self._stub().Send(request)


async def observe(session: Session) -> list[Item]:
    """Fetch a Router's status, and return the display state of the Router and of each RouterLink."""
    status = await session.attempt(session.client(RouterClient).router())
    own = Item(session.service, Health.OK, "running", {}, status)
    if status is None:
        return [own]
    own.values = {
        "messages": status.messages,
        "dropped": sum(status.dropped.values()),
        "waiting": sum(
            output_queue.waiting_octets
            for output_queues in (status.processes, status.links)
            for output_queue in output_queues
        ),
        "spilled": status.spilled_octets,
        "threads": status.threads,
        "processes": len(status.processes),
    }
    return [own, *(link_item(session.service, link) for link in status.links if link.name)]


def link_state(link: pb.LinkStatus) -> Badge:
    """Return the badge for a link's state: up, down or suspended."""
    if link.suspended:
        return Badge("suspended", Health.IDLE)
    return Badge("up", Health.OK) if link.up else Badge("down", Health.FAILED)


def link_item(router: Ref, link: pb.LinkStatus) -> Item:
    """Convert a RouterLink's status to a console item. Its problems come separately, from the Router's status."""
    state, health = link_state(link)
    return Item(router.sibling(LINK.name, link.name), health, state, {"waiting": link.waiting_octets}, link)


def router_facts(item: Item) -> dict[str, Cell]:
    """Return the details for a Router's page: its name, domain and message counters."""
    status: pb.GetRouterResponse = item.data
    dropped = {f"Dropped ({notice})": count for notice, count in sorted(status.dropped.items())}
    return {"Router": status.router, "Domain": status.domain, "Total messages": status.messages, **dropped}


def tables(item: Item, snapshot: Snapshot) -> Iterator[Table]:
    """Yield the tables of a Router's page: its attached client processes, linked routers and routes."""
    if (status := item.data) is None:
        return
    processes: list[list[Cell]] = [
        [process.process, format_time(process.since.seconds), process.threads, Number(process.waiting_octets, "bytes")]
        for process in status.processes
    ]
    yield Table("Processes", ["Process", "Since", ">Threads", ">Waiting"], processes, "No process is attached.")
    links: list[list[Cell]] = [
        [link.router, link.domain, link_state(link), link.problem, Number(link.waiting_octets, "bytes")]
        for link in status.links
    ]
    if links:
        yield Table("Neighbors", ["Router", "Domain", "State", "Problem", ">Waiting"], links)
    if routes := [[route.domain, " → ".join(route.path), route.cost] for route in status.routes]:
        yield Table("Routes", ["Domain", "Path", ">Cost"], routes)


async def threads(call: Call) -> Table:
    """Return a table of the Router threads that are registered in a Router's domain."""
    client = call.session.client(RouterClient)
    stalls = {  # The comment of such an alarm lists the recipients. The oldest alarm counts.
        name.rstrip(","): Badge(f"stalled since {format_time(alarm.time.seconds)}", Health.WARNING)
        for alarm in sorted(await client.alarms(), key=lambda alarm: -alarm.time.seconds)
        if alarm.name == ALARM_RECIPIENT_STALLED
        for name in alarm.comment.split()
    }
    rows: list[list[Cell]] = [
        [
            *(Code(thread.name), thread.process, thread.router, " ".join(thread.groups)),
            *(format_time(thread.since.seconds), stalls.get(thread.name, "")),
        ]
        for thread in await first(client.threads(), MAX_ROWS)
    ]
    return Table("Threads", ["Thread", "Process", "Router", "Groups", "Since", "Problem"], rows, limit=MAX_ROWS)


async def alarms(call: Call) -> Table:
    """Return a table of the alarms that are raised in a Router's domain, each with a link that clears it."""
    rows: list[list[Cell]] = [
        [
            Code(alarm.name),
            Badge(enum_label(pb.Severity, alarm.severity), SEVERITIES.get(alarm.severity, Health.IDLE)),
            *(alarm.origin, alarm.comment, format_time(alarm.time.seconds)),
            Link("Clear", item_url(call.item.ref, "clear-alarm", name=alarm.name, origin=alarm.origin)),
        ]
        for alarm in await call.session.client(RouterClient).alarms()
    ]
    return Table("Alarms", ["Alarm", "Severity", "Origin", "Comment", "Since", "Action"], rows)


async def clear_alarm(call: Call) -> str:
    """Clear the Router alarm whose name and origin are given in the form."""
    alarm = await call.session.client(RouterClient).clear_alarm(call.form.text(NAME), call.form.text(ORIGIN))
    return f"Cleared {alarm.name}."


async def send(call: Call) -> str:
    """Send the message in the form through a Router, and return the confirmation text."""
    form = call.form
    request = pb.SendRequest(
        recipient=form.text(RECIPIENT),
        messages=[pb.Message(name=form.text(NAME), body=form.body())],
        distribution=DISTRIBUTIONS[form.text(DISTRIBUTION) or "thread"],
    )
    await call.session.client(SendingClient).send(request)
    return f"Sent the message to {request.recipient}."


def link_edges(item: Item, snapshot: Snapshot) -> Iterator[Edge]:
    """Yield the topology diagram's arrow from a RouterLink to its remote Router, if the console shows that Router."""
    if item.data is not None:
        for router in snapshot.of(ROUTER.name):
            if router.data and (router.data.router, router.data.domain) == (item.data.router, item.data.domain):
                yield Edge(item.ref, router.ref)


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
