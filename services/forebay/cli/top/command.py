"""Defines `forebay top`. Its implementation is imported lazily to keep startup fast."""

from pathlib import Path
from typing import Annotated

import typer

from forebay.cli.options import DataOption, IntervalOption, OnceOption, Output, OutputOption, TlsOption
lazy from forebay.cli.async_runner import run_call
lazy from forebay.cli.top.run import TopOptions, show_top
lazy from forebay.common.private_sockets import private_address
lazy from forebay.hosting.local_services import read_record


def top(
    names: Annotated[
        list[str] | None,
        typer.Argument(metavar="[NAME]...", help="Show only the queues, peers or services with these names."),
    ] = None,
    interval: IntervalOption = 1.0,
    once: OnceOption = False,
    addresses: Annotated[
        list[str] | None,
        typer.Option(
            "--address",
            metavar="HOST:PORT",
            envvar="FOREBAY_OUTFEED",
            help="gRPC address of a service of any kind. May be repeated.",
        ),
    ] = None,
    data: DataOption = Path(".forebay"),
    tls: TlsOption = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """Show live rates, backlogs and problems of the running services, until Ctrl-C.

    Without --address, it finds the services as `forebay status` does. With --output json, it prints one object per
    line.
    """
    given = [private_address(address, data) for address in addresses or []]
    recorded = {private_address(address, data): name for address, name in read_record(data).items()}
    run_call(show_top(TopOptions(names or [], interval, output, once), given, tls, recorded))
