"""Command-line definitions of `forebay init`, `validate`, `apply` and `import`."""

from pathlib import Path
from typing import Annotated

import typer

from forebay.cli.manifests.examples import next_steps, select, write_examples
from forebay.cli.options import DataOption, FilesOption, Output, OutputOption, TlsOption
from forebay.cli.terminal import echo
from forebay.common.plurals import Count
lazy from forebay.cli.async_runner import run_loop
lazy from forebay.cli.manifests.apply import ApplyMode, apply_files
lazy from forebay.cli.manifests.importers import import_files
lazy from forebay.cli.manifests.validate import validate_files

ProtectOption = Annotated[
    bool,
    typer.Option(
        "--protect",
        help="Write RabbitMQ's durable queues and exchanges as StoreQueues and StoreExchanges, which "
        "applications cannot delete or unbind.",
    ),
]


def init(
    words: Annotated[
        list[str],
        typer.Argument(
            metavar="[SERVICE]... DIR",
            help="The examples to write, and then the directory. You can combine store, outfeed, announcer, "
            "router, conduit and shovel (default: all six). Each of these needs its own directory: broker "
            "(what `forebay up` runs without a file), worker (a job queue), amqp (Kombu and Celery), mqtt "
            "(devices) and telemetry (a pipeline from devices to a table).",
        ),
    ],
) -> None:
    """Write commented example manifests and sample input, ready for `forebay up`. No file is overwritten."""
    *names, directory = words
    examples = select(names, directory)
    count = write_examples(examples, Path(directory))
    echo(f"Wrote {Count(count, 'file')} to {directory}.\n\n{next_steps(examples, Path(directory))}")


def validate(files: FilesOption, output: OutputOption = Output.TABLE) -> None:
    """Check manifests and report each error with its file, line and remedy. The exit status is 1 if there are any.

    It also warns about default settings that can lose messages or stop their flow. Warnings do not change the exit
    status.
    """
    validate_files(files, output)


def apply(
    files: FilesOption,
    address: Annotated[
        list[str] | None,
        typer.Option(
            "--address",
            metavar="HOST:PORT",
            help="gRPC address of a service. May be repeated. Default: the addresses in the manifests.",
        ),
    ] = None,
    data: DataOption = Path(".forebay"),
    tls: TlsOption = None,
    output: OutputOption = Output.TABLE,
    merge: Annotated[
        bool, typer.Option("--merge", help="Add or update the resources in the files, and keep all others.")
    ] = False,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Show what would change without applying it.")] = False,
) -> None:
    """Apply manifests to running services without restarting them.

    The files replace the configuration, unless --merge is given. A peer or a durable queue that the files omit is
    detached: its messages are retained, and are served again if it is added back.

    After a restart, a service again reads the files that it was started with. If the data directory exists, the UIDs of
    new resources are recorded there. A service that is down is skipped. The exit status is 1 in that case, or if a
    resource was not applied.
    """
    run_loop(apply_files(files, address or [], data, tls, output, ApplyMode(merge, dry_run)))


def import_(
    files: Annotated[
        list[Path],
        typer.Argument(
            metavar="FILE...",
            exists=True,
            dir_okay=False,
            help="RabbitMQ's definitions.json, mosquitto.conf, INN's innfeed.conf and newsfeeds (specify both for a "
            "complete result), lists of tracker URLs, or retracker's forwarders.yml. The format is detected from the "
            "file name or content.",
        ),
    ],
    to: Annotated[Path, typer.Option("--to", metavar="DIR", help="Directory to write the manifests to.")],
    name: Annotated[
        str,
        typer.Option(
            "--name",
            help="Name of the generated Outfeed (default: hub), Announcer (default: lan) or Store (default: main).",
        ),
    ] = "",
    output: OutputOption = Output.TABLE,
    protect: ProtectOption = False,
) -> None:
    """Convert RabbitMQ, Mosquitto or INN configuration or tracker lists to manifests, and list what was skipped.

    If the directory already has a Store, a RabbitMQ or Mosquitto import is merged into it, and your edits are kept. The
    other imports overwrite no file. Passwords are written to a separate file that only you can read.
    """
    import_files(files, to, name, output, protect=protect)
