"""Defines `forebay status`. Its implementation is imported lazily to keep startup fast."""

from pathlib import Path
from typing import Annotated

import typer

from forebay.cli.options import AnyFilesOption, DataOption, Output, OutputOption, TlsOption
lazy from forebay.cli.async_runner import run_call
lazy from forebay.cli.status.report import show_status


def status(
    files: AnyFilesOption = None,
    address: Annotated[
        list[str] | None,
        typer.Option("--address", metavar="HOST:PORT", help="gRPC address of a service. May be repeated."),
    ] = None,
    data: DataOption = Path(".forebay"),
    tls: TlsOption = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """Show whether the local services are ready, and their problems.

    Without -f and --address, it shows the services that `forebay up` is running from the --data directory. If there are
    none, it tries the default address of each kind of service. The exit status is 1 if a service has a problem, and 3
    if a service is unreachable.
    """
    run_call(show_status(files or [], address or [], data, tls, output))
