"""Command-line definitions of `forebay backup` and `forebay restore`."""

from datetime import timedelta
from pathlib import Path
from typing import Annotated
lazy import asyncio

import typer

from forebay.cli.durations import duration_option
from forebay.cli.errors import InputError
from forebay.cli.options import (
    DEFAULT_ADDRESS,
    DEFAULT_STORE,
    AddressOption,
    DataOption,
    Output,
    OutputOption,
    StoreAddressOption,
    TlsOption,
    local_store,
)
from forebay.cli.terminal import echo
from forebay.common.termination import exit_on_sigterm
lazy from forebay.backup.repository import Reservation
lazy from forebay.cli.async_runner import run_call
lazy from forebay.cli.backup.bootstrap import reason_to_skip, restore_stored
lazy from forebay.cli.backup.object_storage import download_backup, open_repository, print_backups, upload_backup
lazy from forebay.cli.backup.restore import print_result, restore_file, verify_file
lazy from forebay.cli.backup.save import back_up

group = typer.Typer(no_args_is_help=True, help="Take a consistent, checksummed backup of a running Store or Outfeed.")

NewArchiveArgument = Annotated[
    Path, typer.Argument(metavar="FILE", help="The tar archive to create, or - for standard output.")
]
LocationArgument = Annotated[
    str,
    typer.Argument(
        metavar="LOCATION",
        help="An s3://, abfss:// or gs:// URI. The endpoint and credentials come from environment variables.",
    ),
]
BackupOption = Annotated[str, typer.Option("--backup", metavar="NAME", help="The backup. Default: the latest.")]
OptionalCaOption = Annotated[Path | None, typer.Option(hidden=True, help="The storage's CA, if the file exists.")]
ReportOption = Annotated[Path | None, typer.Option(hidden=True, help="File for the result, for the operator.")]
MAX_RETENTION = timedelta(days=3650)


@group.command(epilog="Example: `forebay backup store main.tar`")
def store(
    file: NewArchiveArgument,
    address: StoreAddressOption = DEFAULT_STORE,
    tls: TlsOption = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """Back up the persistent messages of all durable queues.

    The backup includes detached queues, which have left the configuration but whose messages the Store still keeps.
    """
    _back_up("Store", file, address, tls, output)


@group.command(epilog="Example: `forebay backup outfeed hub.tar`")
def outfeed(
    file: NewArchiveArgument,
    address: AddressOption = DEFAULT_ADDRESS,
    tls: TlsOption = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """Back up an Outfeed: its history of message IDs, and the undelivered articles of all peers.

    The backup includes detached peers, which have left the configuration but whose articles the Outfeed still keeps.
    """
    _back_up("Outfeed", file, address, tls, output)


def _back_up(kind: str, file: Path, address: str, tls: Path | None, output: Output) -> None:
    with exit_on_sigterm():
        run_call(back_up(kind, file, address, tls, output))


@group.command(epilog="Example: `forebay backup upload s3://backups/shop/main --keep-last 7`")
def upload(
    location: LocationArgument,
    address: Annotated[
        str,
        typer.Option(
            "--address",
            metavar="HOST:PORT",
            envvar="FOREBAY_STORE",
            help="gRPC address of the Store or Outfeed.",
            callback=local_store,
        ),
    ] = DEFAULT_STORE,
    tls: TlsOption = None,
    keep_last: Annotated[int | None, typer.Option(min=1, help="Keep this many of the newest backups.")] = None,
    keep_for: Annotated[
        float | None,
        duration_option(
            "--keep-for", "Keep the backups that are younger than this.", low=1, high=MAX_RETENTION.total_seconds()
        ),
    ] = None,
    keep: Annotated[str, typer.Option(metavar="NAME", help="Never delete this backup.")] = "",
    exclusive: Annotated[
        bool, typer.Option(help="Reserve the location, so that it refuses the backups of a restored copy.")
    ] = True,
    writer: Annotated[
        str, typer.Option(metavar="ID", help="The identity that holds the location. Default: the service's UID.")
    ] = "",
    take_over_from: Annotated[
        str, typer.Option(metavar="ID", help="Take the location over from this identity, after a recovery.")
    ] = "",
    report: ReportOption = None,
    optional_ca: OptionalCaOption = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """Back up a Store or an Outfeed to object storage, and verify the stored copy.

    A location that is reserved for another installation refuses the backup.

    With --keep-last or --keep-for, it then deletes the older backups that neither option keeps.
    """
    if take_over_from and not exclusive:
        raise InputError("--take-over-from reserves the location, unlike --no-exclusive", "Specify only one of them.")
    reservation = Reservation(writer, take_over_from, exclusive)
    retention = (keep_last or 1, timedelta(seconds=keep_for or 0), keep) if keep_last or keep_for else None
    with exit_on_sigterm(), open_repository(location, optional_ca) as repository:
        run_call(upload_backup(repository, address, tls, retention, report, output, reservation))


@group.command("list", epilog="Example: `forebay backup list s3://backups/shop/main`")
def list_(location: LocationArgument, output: OutputOption = Output.TABLE) -> None:
    """List the backups in object storage, oldest first."""
    with open_repository(location) as repository:
        print_backups(repository, output)


@group.command(epilog="Example: `forebay backup download s3://backups/shop/main main.tar`")
def download(
    location: LocationArgument, file: NewArchiveArgument, backup: BackupOption = "", output: OutputOption = Output.TABLE
) -> None:
    """Copy a backup from object storage to a file."""
    with exit_on_sigterm(), open_repository(location) as repository:
        run_call(download_backup(repository, backup, file, output))


@group.command(epilog="Example: `forebay backup bootstrap Store shop/main s3://backups/main --config etc --data data`")
def bootstrap(
    kind: Annotated[str, typer.Argument(metavar="KIND", help="Store or Outfeed.")],
    name: Annotated[str, typer.Argument(metavar="NAMESPACE/NAME", help="The service.")],
    location: LocationArgument,
    config: Annotated[Path, typer.Option(help="The pod's mounted configuration.")],
    data: DataOption,
    tls: TlsOption = None,
    backup: BackupOption = "",
    allow_empty: Annotated[bool, typer.Option("--allow-empty", help="Succeed if the location has no backups.")] = False,
    report: ReportOption = None,
    optional_ca: OptionalCaOption = None,
) -> None:
    """Restore a backup onto a pod's volume, unless the service has data already.

    This command implements the field `spec.restoreFrom` of a Store or an Outfeed.
    """

    directory = data / kind.lower() / name.replace("/", ".")
    with exit_on_sigterm():
        if reason := asyncio.run(reason_to_skip(kind, name, directory, config, tls)):
            echo(f"Nothing is restored: {reason}")
            return
        with open_repository(location, optional_ca) as repository:
            restored = restore_stored(repository, backup, kind, directory, allow_empty=allow_empty)
    if report:
        report.write_text(restored)


def restore(
    file: Annotated[Path, typer.Argument(metavar="FILE", help="The backup, or - for standard input.")],
    data: DataOption = Path(".forebay"),
    name: Annotated[
        str,
        typer.Option(
            "--name", metavar="[NAMESPACE/]NAME", help="Name of the restored service. Default: the original name."
        ),
    ] = "",
    verify_only: Annotated[bool, typer.Option("--verify-only", help="Check the backup and write nothing.")] = False,
    output: OutputOption = Output.TABLE,
) -> None:
    """Verify a backup and restore it into a data directory, before the service is started there.

    Existing data is never overwritten, and nothing is put in place unless the whole backup is intact.
    """
    if verify_only:
        print_result("Verified", verify_file(file), str(file), output)
    else:
        with exit_on_sigterm():
            restore_file(file, data, name, output)
