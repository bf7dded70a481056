"""Console pages for an Announcer and its Forwarders."""

from forebay.client.announcer import AnnouncerClient
from forebay.console.formats import enum_label, format_time
from forebay.console.kind import Action, Call, Kind
from forebay.console.metrics import Metric
from forebay.console.model import Item, totals
from forebay.console.session import Session, first
from forebay.console.source import Ref
from forebay.console.widgets import MAX_ROWS, Cell, Code, Number, Table
from forebay.pb.announcer.v1 import announcer_pb2 as pb
from forebay.runtime.monitoring.status_page import Health

RATES = (Metric("answers", "Responses", "Forwarding", "rate"), Metric("errors", "Errors", "Forwarding", "rate"))
BLOCKED = {pb.FORWARDER_CONDITION_DISABLED: Health.FAILED, pb.FORWARDER_CONDITION_SUSPENDED: Health.WARNING}


async def observe(session: Session) -> list[Item]:
    """Fetch an Announcer's status, and return the display state of the Announcer and of each forwarder."""
    client = session.client(AnnouncerClient)
    listed = await session.attempt(client.forwarders())
    forwarders = [forwarder_item(session.service, status) for status in listed or ()]
    values = {} if listed is None else totals(forwarders, RATES)
    if queue := await session.attempt(client.queue()):
        values |= {"swarms": queue.swarms, "peers": queue.peers, "queued": queue.depth}
        values |= {"scheduled": queue.scheduled, "spilled": queue.spilled}
    return [Item(session.service, Health.OK, "running", values, queue), *forwarders]


def forwarder_item(announcer: Ref, status: pb.Forwarder) -> Item:
    """Convert a forwarder's gRPC status to the state and metrics that the console shows.

    It adds no problem for a blocked forwarder, because the Announcer reports that separately.
    """
    values: dict[str, float] = {"answers": status.answers, "errors": status.errors, "held": status.held}
    if status.HasField("mean_response"):
        values["response"] = status.mean_response
    is_enabled = status.condition == pb.FORWARDER_CONDITION_ENABLED
    health = Health.OK if is_enabled else BLOCKED.get(status.condition, Health.IDLE)
    state = enum_label(pb.ForwarderCondition, status.condition)
    if status.failing:
        health, state = Health.FAILED, "failing"
    return Item(announcer.sibling(FORWARDER.name, status.name), health, state, values, status)


def announcer_facts(item: Item) -> dict[str, Cell]:
    """Return the details for an Announcer's page: the workers and counters of its forwarding queue."""
    queue: pb.GetQueueResponse = item.data
    return {
        "Workers": f"{queue.workers:,} of {queue.max_workers:,}",
        "Queue capacity": queue.capacity,
        "Throttling": "yes" if queue.throttling else "no",
        "Jobs dropped, queue full": queue.dropped_full,
        "Announces refused, queue full": queue.refused_full,
        "Announces refused by the rate limit": queue.rate_limited,
    }


def forwarder_facts(item: Item) -> dict[str, Cell]:
    """Return the details for a Forwarder's page, such as its tracker's last response and last error."""
    status: pb.Forwarder = item.data
    return {
        "Tracker": Code(status.tracker),
        "Blocked because": status.reason,
        "Last success": format_time(status.last_answer_time) or "never",
        "Last error": status.last_error,
        "Age of the last error": Number(status.since_last_error, "seconds") if status.last_error else "",
        "Warning from the tracker": status.warning,
        "Consecutive failures": status.failures,
        "Suspension ends in": Number(status.suspended_for, "seconds") if status.suspended_for else "",
        "Total responses": status.answers,
        "Total errors": status.errors,
    }


async def swarms(call: Call) -> Table:
    """List an Announcer's swarms."""
    rows: list[list[Cell]] = [
        [Code(swarm.info_hash.hex()), swarm.complete, swarm.incomplete, swarm.downloaded]
        for swarm in await first(call.session.client(AnnouncerClient).swarms(), MAX_ROWS)
    ]
    return Table("Swarms", ["Info hash", ">Seeders", ">Leechers", ">Completed"], rows, limit=MAX_ROWS)


async def enable(call: Call) -> str:
    """Enable a disabled or suspended forwarder."""
    await call.session.client(AnnouncerClient).enable(call.item.ref.name)
    return "The forwarder is enabled. The next announce shows whether its tracker works."


ANNOUNCER = Kind(
    "Announcer",
    "Announcers",
    metrics=(
        *RATES,
        Metric("queued", "Queued jobs", "Jobs"),
        Metric("scheduled", "Scheduled jobs", "Jobs", listed=False),
        Metric("spilled", "Jobs in Redis", "Jobs", listed=False),
        Metric("swarms", "Swarms", "Swarms"),
        Metric("peers", "Peers", "Swarms"),
    ),
    summary=("swarms", "peers"),
    observe=observe,
    facts=announcer_facts,
    queries=(swarms,),
)

FORWARDER = Kind(
    "Forwarder",
    "Forwarders",
    metrics=(*RATES, Metric("held", "Held jobs", "Held jobs"), Metric("response", "Response time", unit="seconds")),
    summary=("errors",),
    owners=("Announcer",),
    facts=forwarder_facts,
    actions=(Action("enable", "Enable", enable, offered=lambda item: item.data.condition in BLOCKED),),
    flow="answers",
)
