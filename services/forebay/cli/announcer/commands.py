"""Definitions of the `forebay announcer` commands, which query and control a running announcer."""

from collections.abc import Coroutine
from typing import Annotated, Any

import typer

from forebay.cli.announcer.client_event import ClientEvent
from forebay.cli.options import DEFAULT_ANNOUNCER, AnnouncerAddressOption, Output, OutputOption, TlsOption
lazy from forebay.cli.announcer.views import (
    AnnounceOptions,
    announce_client,
    scrape_swarms,
    show_forwarders,
    show_queue,
    show_swarms,
)
lazy from forebay.cli.async_runner import run_call

group = typer.Typer(
    no_args_is_help=True, help="Send announces to an announcer, and inspect its swarms, queue and forwarders."
)
TorrentArgument = Annotated[
    str, typer.Argument(metavar="INFO_HASH", help="Info hash of the torrent, as 40 hexadecimal digits.")
]


@group.callback()
def announcer() -> None:
    """Send announces to an announcer, and inspect its swarms, queue and forwarders."""


@group.command(epilog="Example: `forebay announcer announce 0123456789abcdef0123456789abcdef01234567 --port 6881`")
def announce(
    info_hash: TorrentArgument,
    port: Annotated[
        int, typer.Option("--port", metavar="PORT", min=0, max=65535, help="Port on which the peer listens.")
    ] = 6881,
    ip: Annotated[str, typer.Option("--ip", metavar="ADDRESS", help="Peer IP address. Default: the caller's.")] = "",
    peer_id: Annotated[
        str, typer.Option("--peer-id", metavar="HEX", help="Peer id, as 40 hexadecimal digits. Default: random.")
    ] = "",
    event: Annotated[ClientEvent, typer.Option("--event", help="Announce event to send.")] = ClientEvent.NONE,
    left: Annotated[
        int | None,
        typer.Option(
            "--left", metavar="BYTES", min=0, help="Bytes left to download; 0 for a seeder. Default: unknown."
        ),
    ] = None,
    numwant: Annotated[
        int | None, typer.Option("--numwant", metavar="NUMBER", min=0, help="Number of peers to request.")
    ] = None,
    address: AnnouncerAddressOption = DEFAULT_ANNOUNCER,
    tls: TlsOption = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """Send one announce and print the response with its peers. Exits with status 1 if it is refused."""
    client = AnnounceOptions(info_hash, port, ip, peer_id, event, left, numwant)
    _run(announce_client(client, address, tls, output))


@group.command(epilog="Example: `forebay announcer scrape 0123456789abcdef0123456789abcdef01234567`")
def scrape(
    info_hashes: Annotated[
        list[str], typer.Argument(metavar="INFO_HASH...", help="Info hashes, as 40 hexadecimal digits each.")
    ],
    address: AnnouncerAddressOption = DEFAULT_ANNOUNCER,
    tls: TlsOption = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """Show the seeder, leecher and download counts of the given torrents."""
    _run(scrape_swarms(info_hashes, address, tls, output))


@group.command(epilog="Example: `forebay announcer forwarders --enable open-tracker`")
def forwarders(
    enable: Annotated[
        list[str] | None,
        typer.Option("--enable", metavar="NAME", help="Enable this disabled or suspended forwarder first. Repeatable."),
    ] = None,
    address: AnnouncerAddressOption = DEFAULT_ANNOUNCER,
    tls: TlsOption = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """List the forwarders with their status, including why any are disabled or suspended."""
    _run(show_forwarders(enable or [], address, tls, output))


@group.command(epilog="Example: `forebay announcer queue`")
def queue(
    address: AnnouncerAddressOption = DEFAULT_ANNOUNCER, tls: TlsOption = None, output: OutputOption = Output.TABLE
) -> None:
    """Show the queue of announces to forward, its workers, and the next ten scheduled forwarding jobs."""
    _run(show_queue(address, tls, output))


@group.command(epilog="Example: `forebay announcer swarms --limit 20`")
def swarms(
    limit: Annotated[
        int | None,
        typer.Option("--limit", metavar="NUMBER", min=1, help="Maximum number of swarms to list. Default: all."),
    ] = None,
    address: AnnouncerAddressOption = DEFAULT_ANNOUNCER,
    tls: TlsOption = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """List the swarms, sorted by info hash."""
    _run(show_swarms(limit, address, tls, output))


def _run(command: Coroutine[Any, Any, None]) -> None:
    run_call(command)
