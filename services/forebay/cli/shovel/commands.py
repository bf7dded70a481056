"""Definitions of the `forebay shovel` commands."""

import typer

from forebay.cli.options import DEFAULT_SHOVEL, Output, OutputOption, ShovelAddressOption, TlsOption
lazy from forebay.cli.async_runner import run_call
lazy from forebay.cli.shovel.views import show_status

group = typer.Typer(no_args_is_help=True, help="Inspect a shovel, which moves messages from one service to another.")


@group.callback()
def shovel() -> None:
    """Inspect a shovel, which moves messages from one service to another."""


@group.command(epilog="Example: `forebay shovel status --output json`")
def status(
    address: ShovelAddressOption = DEFAULT_SHOVEL, tls: TlsOption = None, output: OutputOption = Output.TABLE
) -> None:
    """Show a shovel's state, backlog, lag and counters, and its endpoints with their problems."""
    run_call(show_status(address, tls, output))
