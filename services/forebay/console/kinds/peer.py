"""Console page for a Peerfeed. It shows the NNTP peer's backlog, connections, refused articles and dead letters."""

from collections.abc import Iterator
from itertools import batched

from forebay.client.outfeed.client import OutfeedClient
from forebay.console.formats import enum_label, format_time
from forebay.console.forms import Field
from forebay.console.kind import Action, Call, Counted, Kind
from forebay.console.metrics import Metric
from forebay.console.model import Edge, Item, Snapshot
from forebay.console.session import first
from forebay.console.source import Ref
from forebay.console.widgets import Cell, Code, Number, Table, counter_facts
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb
from forebay.runtime.monitoring.status_page import Health

MAX_DEAD_LETTERS = 1000
IDS_PER_REPLAY = 10_000
TOTALS = ("offered", "accepted", "refused", "rejected", "requeued", "expired", "dropped", "dead_lettered")
REASON = Field("reason", "Reason contains", "Default: any reason.")
MESSAGE_IDS = Field("ids", "Message IDs", "One per line, in angle brackets. Default: all.", multiline=True)


def peer_item(outfeed: Ref, status: pb.PeerStatus) -> Item:
    """Convert an NNTP peer's gRPC status to the state and metrics that the console shows.

    It adds no problems, because the Outfeed reports those separately.
    """
    counters, oldest = status.counters, status.oldest_queued_age.ToSeconds()
    values = {
        "offered": counters.offered,
        "accepted": counters.accepted,
        "refused": counters.refused,
        "rejected": counters.rejected,
        "waiting": counters.queued + counters.deferred + counters.in_flight,
        "oldest": oldest,
        "connections": len(status.connections),
    }
    health = Health.OK if status.state == pb.PEER_STATE_CONNECTED else Health.IDLE
    item = Item(outfeed.sibling(PEER.name, status.name), health, enum_label(pb.PeerState, status.state), values, status)
    # A failing peer passes through CONNECTING at every retry.
    if status.state == pb.PEER_STATE_BACKING_OFF or (status.state == pb.PEER_STATE_CONNECTING and status.error_reason):
        item.health = Health.FAILED
    return item


def facts(item: Item) -> dict[str, Cell]:
    """Return the details for a Peerfeed's page: its last error, backlog size and article counters."""
    status: pb.PeerStatus = item.data
    return {
        "Reason for the state": "" if status.reason == status.last_error else status.reason,
        "Last error": status.last_error,
        "Time of the last error": format_time(status.last_error_time.seconds),
        "Next attempt": format_time(status.next_attempt_time.seconds),
        "Backlog entries": status.backlog.entries,
        "Backlog size": Number(status.backlog.bytes, "bytes"),
        "Deferred": status.counters.deferred,
        **counter_facts(status.counters, TOTALS),
        **{f"Dropped ({drop.reason})": drop.articles for drop in status.dropped_by_reason},
    }


def tables(item: Item, snapshot: Snapshot) -> Iterator[Table]:
    """Yield a table of the open NNTP connections to a peer."""
    if item.data is None:
        return
    rows: list[list[Cell]] = [
        [
            Code(connection.address),
            _mode(connection),
            format_time(connection.connected_since.seconds),
            *(connection.in_flight, connection.accepted, connection.refused, connection.rejected, connection.deferred),
        ]
        for connection in item.data.connections
    ]
    headers = ["Address", "Mode", "Since", ">In flight", ">Accepted", ">Refused", ">Rejected", ">Deferred"]
    yield Table("Connections", headers, rows, "No connection is open.")


def _mode(connection: pb.ConnectionStatus) -> str:
    options = [name for name, is_on in (("TLS", connection.tls), ("DEFLATE", connection.compressed)) if is_on]
    return ", ".join(["streaming" if connection.streaming else "IHAVE", *options])


async def refusals(call: Call) -> Table:
    """List the replies with which a peer declined articles."""
    rows: list[list[Cell]] = [
        [Code(refusal.text), enum_label(pb.Refused, refusal.outcome).replace("put off", "deferred"), refusal.articles]
        for peer in await call.session.client(OutfeedClient).refusals(call.item.ref.name)
        for refusal in peer.refusals
    ]
    return Table("Refusals", ["Reply", "Outcome", ">Articles"], rows, "The peer has declined no article.")


async def dead_letters(call: Call) -> Table:
    """List a peer's oldest dead letters."""
    letters = await first(call.session.client(OutfeedClient).dead_letters(call.item.ref.name), MAX_DEAD_LETTERS)
    rows: list[list[Cell]] = [
        [Code(letter.message_id), letter.reason, format_time(letter.dead_letter_time.seconds), letter.tries]
        for letter in letters
    ]
    return Table("Dead letters", ["Message ID", "Reason", "Time", ">Tries"], rows, limit=MAX_DEAD_LETTERS)


async def pause(call: Call) -> str:
    """Stop sending to a peer."""
    await call.session.client(OutfeedClient).pause(call.item.ref.name)
    return "Sending is paused until you resume it. Articles wait in the backlog."


async def resume(call: Call) -> str:
    """Resume sending to a peer."""
    await call.session.client(OutfeedClient).resume(call.item.ref.name)
    return "Sending has resumed."


async def count_dead_letters(call: Call) -> Counted:
    """Count the dead letters that `replay` would requeue."""
    return Counted(len(await _selected_ids(call)))


async def _selected_ids(call: Call) -> list[str]:
    client, ids = call.session.client(OutfeedClient), call.form.text(MESSAGE_IDS).split()
    letters = client.dead_letters(call.item.ref.name, *ids, reason=call.form.text(REASON))
    return [letter.message_id async for letter in letters if letter.message_id]


async def replay(call: Call) -> str:
    """Requeue a peer's dead letters by their IDs, so that those which arrive meanwhile stay."""
    ids = await _selected_ids(call)
    call.form.check_count(len(ids))
    client = call.session.client(OutfeedClient)
    replayed = 0
    for part in batched(ids, IDS_PER_REPLAY, strict=False):
        replayed += await client.replay(call.item.ref.name, *part, reason=call.form.text(REASON))
    return f"Replayed: {replayed:,}."


def edges(item: Item, snapshot: Snapshot) -> Iterator[Edge]:
    """Yield the topology edge from a peer to the Outfeed that is its target, if it has one."""
    if target := item.spec("target", "name"):
        yield Edge(item.ref, item.ref.sibling("Outfeed", target), item.readings.get("accepted"))


def _is_paused(item: Item) -> bool:
    return bool(item.data.state == pb.PEER_STATE_PAUSED)


PEER = Kind(
    "Peerfeed",
    "Peers",
    metrics=(
        Metric("offered", "Offered", "Article rates", "rate"),
        Metric("accepted", "Accepted", "Article rates", "rate"),
        Metric("refused", "Refused", "Article rates", "rate"),
        Metric("rejected", "Rejected", "Article rates", "rate"),
        Metric("waiting", "Waiting", "Waiting articles"),
        Metric("oldest", "Oldest", unit="seconds"),
        Metric("connections", "Connections"),
    ),
    summary=("waiting",),
    owners=("Outfeed",),
    facts=facts,
    tables=tables,
    queries=(refusals, dead_letters),
    actions=(
        Action("pause", "Pause", pause, offered=lambda item: not _is_paused(item)),
        Action("resume", "Resume", resume, offered=_is_paused),
        Action(
            "replay",
            "Replay dead letters",
            replay,
            "Queue this peer's dead-lettered articles again, with their tries reset.",
            [REASON, MESSAGE_IDS],
            count=count_dead_letters,
        ),
    ),
    edges=edges,
    flow="accepted",
)
