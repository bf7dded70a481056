"""Implementation of `forebay router threads`, `alarms` and `trace`."""

from collections.abc import Sequence
from pathlib import Path

from forebay.cli.errors import InputError
from forebay.cli.options import Output
from forebay.cli.output import enum_name, message_to_dict, print_json, print_json_line, print_table
from forebay.cli.terminal import echo
from forebay.client.router import Flag, RouterClient
from forebay.common.plurals import Count
from forebay.pb.router.v1 import router_pb2 as pb

ALARM_COLUMNS = ("since", "severity", "alarm", "origin", "comment")
_SEVERITY = pb.Alarm.DESCRIPTOR.fields_by_name["severity"]
MAX_BODY_LENGTH = 60
"""Characters of a body that a trace line shows."""


async def show_threads(prefix: str, address: str, tls: Path | None, output: Output, *, routers: bool) -> None:
    """Print the router threads whose names start with `prefix`. With `routers`, print the router's status first."""
    async with RouterClient.connect(address, tls) as client:
        found = [thread async for thread in client.threads(prefix)]
        router = await client.router() if routers else None
    if output is Output.JSON:
        threads = [message_to_dict(thread) for thread in found]
        print_json({"router": message_to_dict(router), "threads": threads} if router else threads)
        return
    if router:
        print_router(router)
    rows = ((row.name, row.process, row.router, _time(row.since), " ".join(row.groups)) for row in found)
    print_table("", ("thread", "process", "router", "since", "groups"), rows)


def print_router(router: pb.GetRouterResponse) -> None:
    """Print a router's counters, processes, links and routes."""
    print_table(f"Router {router.router} of domain {router.domain}", ("", ">"), router_rows(router))
    rows = (
        (process.process, process.threads, process.waiting_octets, _time(process.since), process.transport)
        for process in router.processes
    )
    echo()
    print_table("Processes", ("process", ">threads", ">queued bytes", "since", "transport"), rows)
    if router.links:
        echo()
        print_table("Links", ("router", "domain", "link", "state", ">queued bytes"), map(link_row, router.links))
    if router.routes:
        echo()
        routes = ((route.domain, route.cost, " ".join(route.path)) for route in router.routes)
        print_table("Routes to other domains", ("domain", ">cost", "path"), routes)
    echo()


def router_rows(router: pb.GetRouterResponse) -> list[tuple[str, object]]:
    """Return a router's counters as table rows."""
    return [
        ("threads in the domain", router.threads),
        ("messages forwarded", router.messages),
        *((f"dropped: {notice}", count) for notice, count in sorted(router.dropped.items())),
        ("spilled bytes", router.spilled_octets),
        ("alarms", router.alarms),
    ]


def link_row(link: pb.LinkStatus) -> tuple[object, ...]:
    """Return a table row that describes a router's link to another router."""
    state = "up" if link.up else "suspended" if link.suspended else f"down: {link.problem}"
    return (link.router, link.domain, link.name, state, link.waiting_octets)


async def show_alarms(cleared: Sequence[str], address: str, tls: Path | None, output: Output) -> None:
    """Clear the alarms in `cleared`, then print the active ones."""
    async with RouterClient.connect(address, tls) as client:
        await _clear(client, cleared)
        alarms = await client.alarms()
    if output is Output.JSON:
        print_json([message_to_dict(alarm) for alarm in alarms])
    else:
        print_table("", ALARM_COLUMNS, map(alarm_row, alarms))


async def watch_alarms(cleared: Sequence[str], address: str, tls: Path | None, output: Output) -> None:
    """Clear the alarms in `cleared`, then print the active ones and every change until interrupted."""
    async with RouterClient.connect(address, tls) as client:
        await _clear(client, cleared)
        async for alarm in client.watch_alarms():
            if output is Output.JSON:
                print_json_line(message_to_dict(alarm))
            else:
                time, severity, name, origin, comment = alarm_row(alarm)
                echo(f"{time} {severity if alarm.on else 'off'} {name} {origin}: {comment}")


async def _clear(client: RouterClient, alarms: Sequence[str]) -> None:
    for text in alarms:
        name, equals, origin = text.partition("=")
        if not (equals and origin):
            raise InputError(f"--clear {text}: expected ALARM=ORIGIN, e.g. skal-drop-ttl=east-0@east")
        await client.clear_alarm(name, origin)


def alarm_row(alarm: pb.Alarm) -> tuple[str, ...]:
    """Return a table row for a router alarm: its time, severity, name, origin and comment."""
    return (_time(alarm.time), enum_name(_SEVERITY, alarm.severity), alarm.name, alarm.origin, alarm.comment)


async def trace_messages(target: str, limit: int | None, address: str, tls: Path | None, output: Output) -> None:
    """Print the messages that pass through a router, until `limit` were printed or the user interrupts."""
    shown = 0
    async with RouterClient.connect(address, tls) as client:
        async for response in client.trace(target):
            if response.missed and output is Output.TABLE:
                echo(f"({Count(response.missed, 'message')} skipped: they arrive faster than they are read)")
            for traced in response.messages:
                print_traced(traced, output)
                shown += 1
                if shown == limit:
                    return


def print_traced(traced: pb.TracedMessage, output: Output) -> None:
    """Print one traced message on one line."""
    message = traced.message
    body = message.body.decode(errors="replace")
    flags = [flag.name.lower().replace("_", "-") for flag in Flag if flag and traced.flags & flag and flag.name]
    if output is Output.JSON:
        values = {
            "sender": traced.sender,
            "recipient": traced.recipient,
            "marker": f"{traced.sender}#{traced.incarnation:x}.{traced.sequence}",
            "ttl": traced.ttl,
            "flags": flags,
            "name": message.name,
            "body": body,
            "way": traced.way,
        }
        print_json_line(values)
        return
    text = body if len(body) <= MAX_BODY_LENGTH else f"{body[:MAX_BODY_LENGTH]}…"
    marks = f" [{' '.join(flags)}]" if flags else ""
    echo(f"{traced.sender} -> {traced.recipient} via {traced.way}: {message.name} {text!r}{marks}")


def _time(stamp: object) -> str:
    return str(stamp.ToJsonString())  # type: ignore[attr-defined]
