"""Definitions of the `forebay router` commands, which send messages through a router and inspect it."""

from collections.abc import Coroutine
from typing import Annotated, Any

import typer

from forebay.cli.durations import duration_option
from forebay.cli.options import DEFAULT_ROUTER, Output, OutputOption, RouterAddressOption, TlsOption
lazy from forebay.cli.async_runner import run_call
lazy from forebay.cli.router.send import SendOptions, send_message
lazy from forebay.cli.router.views import show_alarms, show_threads, trace_messages, watch_alarms

HELP = """Send messages through a router, and inspect its threads, alarms and traffic.

A thread is a named endpoint in a process that is attached to a router with `forebay.client.router`. Its address is
NAME@DOMAIN. List threads with `forebay router threads`, and send to one with `forebay router send`.
"""
group = typer.Typer(no_args_is_help=True, help=HELP)


@group.callback()
def router() -> None:
    """Send messages through a router, and inspect its threads, alarms and traffic."""


@group.command(epilog="Example: `forebay router send lobby@east say 'hello all' --field room=12`")
def send(
    recipient: Annotated[
        str,
        typer.Argument(metavar="NAME[@DOMAIN]", help="Recipient thread. The domain defaults to the router's."),
    ],
    name: Annotated[str, typer.Argument(metavar="MESSAGE", help="Message name, which identifies its type.")],
    body: Annotated[
        str, typer.Argument(metavar="[BODY]", help="Message body as UTF-8, or - to read standard input.")
    ] = "",
    field: Annotated[
        list[str] | None,
        typer.Option("--field", metavar="NAME=VALUE", help="Add a text field. May be repeated."),
    ] = None,
    group: Annotated[
        bool, typer.Option("--group", help="Send to all members of the group of that name. Drops are not reported.")
    ] = False,
    balanced: Annotated[
        bool,
        typer.Option("--balanced", help="Send to one member of the group of that name, and wait until it is handled."),
    ] = False,
    handled: Annotated[
        float | None,
        duration_option("--handled", "Wait up to this long until the message is handled."),
    ] = None,
    urgent: Annotated[bool, typer.Option("--urgent", help="Have the message handled before non-urgent ones.")] = False,
    ttl: Annotated[
        int,
        typer.Option(
            "--ttl", metavar="ROUTERS", min=0, max=255, help="Hop limit: the maximum number of routers on the path."
        ),
    ] = 4,
    reply: Annotated[
        float | None,
        duration_option("--reply", "Send a request, wait up to this long for the reply, and print it."),
    ] = None,
    sender: Annotated[
        str, typer.Option("--from", metavar="NAME", help="Name of the sending thread. Default: a generated name.")
    ] = "",
    address: RouterAddressOption = DEFAULT_ROUTER,
    tls: TlsOption = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """Send one message and wait until the recipient's process has received it.

    Exit with status 1 if it is dropped or its outcome is unknown.
    """
    options = SendOptions(recipient, name, body, field or [], group, urgent, ttl, reply, sender, balanced, handled)
    _run(send_message(options, address, tls, output))


@group.command(epilog="Example: `forebay router threads lobby`")
def threads(
    prefix: Annotated[
        str, typer.Argument(metavar="[PREFIX]", help="List only threads whose names start with this.")
    ] = "",
    routers: Annotated[
        bool,
        typer.Option("--routers", help="Also show the router's counters, processes, links and routes."),
    ] = False,
    address: RouterAddressOption = DEFAULT_ROUTER,
    tls: TlsOption = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """List all threads of the router's domain, with their groups."""
    _run(show_threads(prefix, address, tls, output, routers=routers))


@group.command(epilog="Example: `forebay router alarms --watch`")
def alarms(
    watch: Annotated[bool, typer.Option("--watch", help="Keep printing changes until interrupted.")] = False,
    clear: Annotated[
        list[str] | None,
        typer.Option("--clear", metavar="ALARM=ORIGIN", help="Clear this alarm first. May be repeated."),
    ] = None,
    address: RouterAddressOption = DEFAULT_ROUTER,
    tls: TlsOption = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """List the active alarms of the domain, oldest first."""
    _run((watch_alarms if watch else show_alarms)(clear or [], address, tls, output))


@group.command(epilog="Example: `forebay router trace lobby@east --limit 20`")
def trace(
    target: Annotated[
        str,
        typer.Argument(metavar="[NAME@DOMAIN]", help="Show only messages from or to this thread or group."),
    ] = "",
    limit: Annotated[
        int | None,
        typer.Option(
            "--limit", metavar="NUMBER", min=1, help="Exit after this many messages. Default: run until interrupted."
        ),
    ] = None,
    address: RouterAddressOption = DEFAULT_ROUTER,
    tls: TlsOption = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """Print messages as they pass the router, with sender, recipient, and next hop or drop reason."""
    _run(trace_messages(target, limit, address, tls, output))


def _run(command: Coroutine[Any, Any, None]) -> None:
    run_call(command)
