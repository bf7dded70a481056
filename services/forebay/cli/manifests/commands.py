"""`forebay init`."""

from pathlib import Path
from typing import Annotated

import typer

from forebay.cli.manifests.examples import next_steps, select, write_examples
from forebay.cli.options import DataOption, FilesOption, Output, OutputOption, TlsOption


def init(
    words: Annotated[
        list[str],
        typer.Argument(
            metavar="[SERVICE]... DIR",
            help="Any of outfeed, store, announcer, router and conduit (default: all), then the directory to write to.",
        ),
    ],
) -> None:
    """Write commented example manifests and sample input, ready for `forebay up`. No file is overwritten."""
    *names, directory = words
    examples = select(names, directory)
    count = write_examples(examples, Path(directory))
    print(f"Wrote {count} files to {directory}.\n\n{next_steps(examples, Path(directory))}")


def validate(files: FilesOption, output: OutputOption = Output.TABLE) -> None:
    """Check manifests: every fault of every file, with its line and what to do; exit status 1 if there is any."""
    from forebay.cli.manifests.validate import validate_files

    validate_files(files, output)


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


def import_(
    files: Annotated[
        list[Path],
        typer.Argument(
            metavar="FILE...",
            exists=True,
            dir_okay=False,
            help="INN's innfeed.conf and newsfeeds, both for all that can be told; or a retracker's forwarders.yml. "
            "Known by their names, else by what they hold.",
        ),
    ],
    to: Annotated[Path, typer.Option("--to", metavar="FOLDER", help="Where the manifests are written.")],
    name: Annotated[
        str,
        typer.Option(
            "--name",
            help="Name of the Outfeed (left out: hub) or the Announcer (left out: lan) that they become those of.",
        ),
    ] = "",
    output: OutputOption = Output.TABLE,
) -> None:
    """Write the manifests that files of another program amount to, and tell what of them could not be carried over.

    Nothing that is there is overwritten. Passwords go into a file of their own that nobody else can read.
    """
    from forebay.cli.manifests.importers import import_files

    import_files(files, to, name, output)
