"""`forebay losses`: what a Store or an Outfeed has found missing or damaged on its disk."""

import typer

from forebay.cli.detached.commands import AddressOption
from forebay.cli.options import DEFAULT_STORE, Output, OutputOption, TlsOption
lazy from forebay.cli import async_runner
lazy from forebay.cli.losses import views

HELP = "List or clear the record of what a Store or an Outfeed has found missing or damaged on its disk."

group = typer.Typer(no_args_is_help=True, help=HELP)


@group.command("list", epilog="Example: `forebay losses list`")
def list_(address: AddressOption = DEFAULT_STORE, tls: TlsOption = None, output: OutputOption = Output.TABLE) -> None:
    """List the data that the service has found missing or damaged on its disk, except entries already cleared."""
    async_runner.run_call(views.list_losses(address, tls, output))


@group.command(epilog="Example: `forebay losses clear`")
def clear(address: AddressOption = DEFAULT_STORE, tls: TlsOption = None, output: OutputOption = Output.TABLE) -> None:
    """Clear the service's record of missing or damaged data, and print the cleared entries.

    This also ends the status conditions that report these losses. No message is restored or deleted.
    """
    async_runner.run_call(views.clear_losses(address, tls, output))
