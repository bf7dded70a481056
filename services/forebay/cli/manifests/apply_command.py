"""`forebay apply`."""

from pathlib import Path
from typing import Annotated

import typer

from forebay.cli.options import DataOption, FilesOption, Output, OutputOption, TlsOption


def apply(
    files: FilesOption,
    address: Annotated[
        list[str] | None,
        typer.Option(
            "--address",
            metavar="HOST:PORT",
            help="Where a service serves gRPC. May be repeated. Left out: where the services of the files listen.",
        ),
    ] = None,
    data: DataOption = Path(".forebay"),
    tls: TlsOption = None,
    output: OutputOption = Output.TABLE,
    merge: Annotated[
        bool, typer.Option("--merge", help="Add and change the resources of the files, and keep all others.")
    ] = False,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Show what would change, and change nothing.")] = False,
) -> None:
    """Send manifests to running services, which change over without a restart.

    The files replace the configuration, unless --merge is given. A queue or peer that they omit is detached: its
    messages are retained, and served again when it returns. A restart reads the files that the service started with.
    If the data directory exists, the UIDs of new resources are recorded there.
    Exit status 1 if a resource was not applied.
    """
    import uvloop

    from forebay.cli.manifests.apply import ApplyMode, apply_files

    uvloop.run(apply_files(files, address or [], data, tls, output, ApplyMode(merge, dry_run)))
