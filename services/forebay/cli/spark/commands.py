"""`forebay spark`: run the Spark jobs locally."""

from pathlib import Path
from typing import Annotated

import typer

from forebay.cli.options import AnyFilesOption, DataOption, Output, OutputOption, RedisOption

group = typer.Typer(no_args_is_help=True)
CoresOption = Annotated[
    int | None, typer.Option("--cores", metavar="NUMBER", min=1, help="Number of cores to use. Default: all.")
]


@group.callback()
def spark() -> None:
    """Run Spark jobs locally: compaction, reports and store verification.

    Requires the spark extra and Java 17 or later. The extra bundles a Java runtime, which is used if none is installed.
    In a cluster, the same jobs run as Compaction resources.
    """


@group.command(epilog="Example: `forebay spark compact -f demo --max-age 10d`")
def compact(
    files: AnyFilesOption = None,
    name: Annotated[
        str, typer.Option("--name", help="The Outfeed to compact, if the files define several with peers.")
    ] = "",
    data: DataOption = Path(".forebay"),
    redis: RedisOption = "",
    uid: Annotated[str, typer.Option("--uid", help="The Outfeed's metadata.uid. Use instead of --file.")] = "",
    url: Annotated[
        str,
        typer.Option("--url", metavar="URL", help="With --uid: the Redis URL. Use --url-file if it has a password."),
    ] = "",
    url_file: Annotated[
        Path | None,
        typer.Option("--url-file", metavar="FILE", help="With --uid: a file that contains the Redis URL."),
    ] = None,
    max_age: Annotated[
        str, typer.Option("--max-age", metavar="DURATION", help="Drop articles older than this, e.g. 10d.")
    ] = "",
    max_bytes: Annotated[
        str,
        typer.Option(
            "--max-bytes",
            metavar="SIZE",
            help="Limit each peer's backlog and deferred articles to this size each, dropping the oldest, e.g. 1GB.",
        ),
    ] = "",
    cores: CoresOption = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """Compact backlogs in Redis: drop duplicates and entries over the limits, and rewrite the streams in order.

    The service can keep running and draining. Streams that it is appending to or sending from are skipped. Exits with
    status 1 if any peer's backlog could not be compacted.
    """
    from forebay.cli.spark.launcher import format_options, run_job
    from forebay.cli.spill.location import location_from_manifests, location_from_options

    location = location_from_manifests(files, data, name, redis) if files else location_from_options(uid, url, url_file)
    limits = format_options({"--max-age": max_age, "--max-bytes": max_bytes, "--cores": cores})
    with location as arguments:
        run_job(["compact-spill", *arguments, *limits], output)


@group.command(epilog="Example: `forebay spark outcomes --outcomes .forebay/outfeed/default.hub/outcomes --to parquet`")
def outcomes(
    outcomes: Annotated[
        Path,
        typer.Option("--outcomes", metavar="DIR", help="The outcome log: `outcomes` in an Outfeed's data directory."),
    ],
    to: Annotated[
        Path, typer.Option("--to", metavar="DIR", help="Parquet directory. New rows are merged into existing data.")
    ],
    cores: CoresOption = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """Convert an outcome log to sorted, deduplicated Parquet by day and peer, then delete the converted files."""
    from forebay.cli.spark.launcher import format_options, run_job

    options = format_options({"--outcomes": outcomes, "--to": to, "--cores": cores})
    run_job(["compact-outcomes", *options], output)


@group.command(epilog="Example: `forebay spark report --outcomes parquet --to report.html`")
def report(
    outcomes: Annotated[
        Path, typer.Option("--outcomes", metavar="DIR", help="Parquet directory written by `forebay spark outcomes`.")
    ],
    to: Annotated[Path, typer.Option("--to", metavar="FILE", help="The HTML file to write.")],
    days: Annotated[
        int, typer.Option("--days", metavar="NUMBER", min=1, help="Days to cover, up to the newest data.")
    ] = 7,
    cores: CoresOption = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """Generate an HTML report of article outcomes by peer, group, reason and hour.

    The report is a single file with plots. It works offline and on a phone.
    """
    from forebay.cli.spark.launcher import format_options, run_job

    options = format_options({"--outcomes": outcomes, "--to": to, "--days": days, "--cores": cores})
    run_job(["feed-report", *options], output)


@group.command(epilog="Example: `forebay spark verify --data .forebay/outfeed/default.hub`")
def verify(
    data: Annotated[
        Path,
        typer.Option("--data", metavar="DIR", help="A service's data directory, or a copy. It is not modified."),
    ],
    cores: CoresOption = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """Verify a message store: check checksums and references, and report garbage per file.

    Exits with status 1 if a problem is found.
    """
    from forebay.cli.spark.launcher import format_options, run_job

    run_job(["verify-messages", *format_options({"--data": data, "--cores": cores})], output)
