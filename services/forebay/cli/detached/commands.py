"""Defines the `forebay detached` commands, which list, reattach and purge detached data.

Detached data is the messages that a service still keeps for a queue or peer that was removed from its configuration.
"""

from typing import Annotated

import typer

from forebay.cli.confirmation import YesOption, confirm_deletion
from forebay.cli.options import DEFAULT_ADDRESS, DEFAULT_STORE, Output, OutputOption, TlsOption, local_store
lazy from forebay.cli import async_runner
lazy from forebay.cli.detached import views

HELP = "List, reattach or purge the messages of StoreQueues and Peerfeeds that have left the configuration."

AddressOption = Annotated[
    str,
    typer.Option(
        "--address",
        metavar="HOST:PORT",
        envvar="FOREBAY_STORE",
        help=f"gRPC address of the Store or Outfeed (usually {DEFAULT_ADDRESS}).",
        callback=local_store,
    ),
]
SourceArgument = Annotated[str, typer.Argument(metavar="NAME|ID", help="Name or ID of the data, as shown by `list`.")]
TargetOption = Annotated[
    str, typer.Option("--to", metavar="NAME", help="StoreQueue or Peerfeed to attach it to. Default: its former name.")
]
SwapOption = Annotated[
    bool, typer.Option("--swap", help="Reattach even if the target holds messages, which then become detached data.")
]

group = typer.Typer(no_args_is_help=True, help=HELP)


@group.command("list", epilog="Example: `forebay detached list`")
def list_(address: AddressOption = DEFAULT_STORE, tls: TlsOption = None, output: OutputOption = Output.TABLE) -> None:
    """List detached data, with its message count and the time until it is purged."""
    async_runner.run_call(views.list_detached(address, tls, output))


@group.command(epilog="Example: `forebay detached reattach ordres --to orders`")
def reattach(
    source: SourceArgument,
    address: AddressOption = DEFAULT_STORE,
    target: TargetOption = "",
    swap: SwapOption = False,
    tls: TlsOption = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """Give the retained messages of a removed queue or peer to a StoreQueue or Peerfeed.

    That StoreQueue or Peerfeed does not have to exist yet: you can create it afterward.
    """
    async_runner.run_call(views.reattach(source, target, swap, address, tls, output))


@group.command(epilog="Example: `forebay detached purge ordres`")
def purge(
    source: SourceArgument,
    address: AddressOption = DEFAULT_STORE,
    tls: TlsOption = None,
    output: OutputOption = Output.TABLE,
    yes: YesOption = False,
) -> None:
    """Delete detached data now, after showing its number of messages and asking. This cannot be undone."""
    if not yes:
        confirm_deletion(async_runner.run_call(views.describe_detached(source, address, tls)))
    async_runner.run_call(views.purge_detached(source, address, tls, output))
