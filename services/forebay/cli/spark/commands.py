"""`forebay spark`: run the Spark jobs locally or on a Spark cluster."""

from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager
from enum import StrEnum
from pathlib import Path
from typing import Annotated, Any

import typer

from forebay.api.jobs.spark_options import CONF
from forebay.cli.options import AnyFilesOption, DataOption, Output, OutputOption, RedisOption
from forebay.cli.spark.options import runs_job
lazy from forebay.cli.spark.gaps import print_gaps
lazy from forebay.cli.spark.launcher import install_s3_libraries, run_job
lazy from forebay.cli.spark.preview import print_preview
lazy from forebay.cli.spark.stored_bytes import print_compaction
lazy from forebay.cli.spill.location import location_from_manifests, location_from_options

group = typer.Typer(no_args_is_help=True)
ShortOutputOption = Annotated[Output, typer.Option("-o", help="Output format.")]
"""The output format option, as `-o` only, for the commands in which `--output` is a location."""


class SpillService(StrEnum):
    """The kinds of service that have backlogs in a Spill."""

    OUTFEED = "outfeed"
    ANNOUNCER = "announcer"
    ROUTER = "router"
    CONDUIT = "conduitnode"


def _run(job: Sequence[str], output: Output, *printer: Callable[[Mapping[str, Any]], None]) -> None:
    run_job(job, output, *printer)


@group.callback()
def spark() -> None:
    """Run Spark jobs: archiving, replay, compaction, reports and store verification.

    Requires the spark extra and Java 17 or later. The extra bundles a Java runtime, which is used if none is installed.
    On Kubernetes, the same jobs run as Compaction resources.

    A URI is a path, `file:///PATH`, `s3://BUCKET/PATH` or `s3a://BUCKET/PATH`. For S3, set
    `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY`, and `AWS_ENDPOINT_URL` or `AWS_REGION`. `outcomes`, `report` and
    `replay --where` also need `install-s3`. A Delta table can also be at `gs://BUCKET/PATH` or
    `abfss://CONTAINER@ACCOUNT.dfs.core.windows.net/PATH`.
    """


@group.command(epilog="Example: `forebay spark archive --store 127.0.0.1:7672 --queue orders --output lake`")
@runs_job("archive")
def archive(job: list[str], output: ShortOutputOption = Output.TABLE) -> None:
    """Move the messages of queues to a Delta Lake table or to Parquet exactly once, and merge small files.

    The archive job claims exclusive use of the queues, and keeps that claim between its runs. Use `forebay store
    release` to end the claim.
    """
    _run(job, output)


@group.command(epilog="Example: `forebay spark preview --store 127.0.0.1:7672 --queue orders`")
@runs_job("preview", common=())
def preview(job: list[str], output: OutputOption = Output.TABLE) -> None:
    """Propose or test a table schema for the message bodies in a queue or an archive table.

    It shows sample rows, and the values that do not fit the schema. The sample is the first messages of a queue, or a
    mix of old and new rows of a table. The command does not reserve the queue, and removes or writes nothing.
    """
    _run(job, output, print_preview)


@group.command(epilog="Example: `forebay spark backfill --output lake --column region`")
@runs_job("backfill")
def backfill(job: list[str], output: ShortOutputOption = Output.TABLE) -> None:
    """Fill new or corrected columns in the existing rows of an archive table, from the stored message bodies.

    `--schema` adds columns to the table's schema, or corrects or widens existing columns. The archive can keep running.
    """
    _run(job, output)


@group.command("convert-archive", epilog="Example: `forebay spark convert-archive --output lake`")
@runs_job("convert-archive")
def convert_archive(job: list[str], output: ShortOutputOption = Output.TABLE) -> None:
    """Convert a Parquet archive to a Delta Lake table in place. Later runs of `archive` continue that table."""
    _run(job, output)


@group.command(epilog="Example: `forebay spark gaps --output lake --clear`")
@runs_job("gaps", common=(CONF,))
def gaps(job: list[str], output: ShortOutputOption = Output.TABLE) -> None:
    """List the messages or changes that are missing from an archive. The archive can keep running."""
    _run(job, output, print_gaps)


@group.command(epilog="Example: `forebay spark replay --store 127.0.0.1:7672 --input lake --to-queue orders`")
@runs_job("replay")
def replay(job: list[str], output: OutputOption = Output.TABLE) -> None:
    """Publish archived messages to a Store, selected by queue, time range or SQL condition.

    Choose their destination with --to-queue, --to-exchange, --routing-key or --all-queues. They stay in their virtual
    host, and are marked so that they are not archived again.
    """
    _run(job, output)


@group.command(epilog="Example: `forebay spark compact -f demo --max-age 10d`")
@runs_job("compact-spill")
def compact(
    job: list[str],
    files: AnyFilesOption = None,
    name: Annotated[
        str,
        typer.Option(
            "--name",
            help="The Spill, or the only service, to compact. Default: all services of the only Spill, "
            "or of the Outfeeds' Spill.",
        ),
    ] = "",
    data: DataOption = Path(".forebay"),
    redis: RedisOption = "",
    uid: Annotated[str, typer.Option("--uid", help="The service's metadata.uid. Use instead of --file.")] = "",
    service: Annotated[
        SpillService, typer.Option("--service", help="With --uid: the kind of service.")
    ] = SpillService.OUTFEED,
    url: Annotated[
        str,
        typer.Option("--url", metavar="URL", help="With --uid: the Redis URL. Use --url-file if it has a password."),
    ] = "",
    url_file: Annotated[
        Path | None,
        typer.Option("--url-file", metavar="FILE", help="With --uid: a file that contains the Redis URL."),
    ] = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """Pack the backlogs in Redis into compressed blocks, and show the memory of each before and after.

    Only the backlogs of running services are packed, and entries that are being sent are skipped. Redis may be full.
    In an Outfeed's backlogs, duplicates and entries over the limits are dropped. Exits with status 1 if any backlog
    could not be compacted.
    """
    location: AbstractContextManager[Sequence[str]]
    if files:
        location = location_from_manifests(files, data, name, redis)
    else:
        location = location_from_options(uid, url, url_file, service.value)
    with location as arguments:
        run_job([*job, *arguments], output, print_compaction, quiet=output is Output.TABLE)


@group.command(epilog="Example: `forebay spark outcomes --outcomes .forebay/outfeed/default.hub/outcomes --to parquet`")
@runs_job("compact-outcomes")
def outcomes(job: list[str], output: OutputOption = Output.TABLE) -> None:
    """Convert an Outfeed's log of article outcomes to Parquet, then delete the converted log files.

    The Parquet data is sorted, deduplicated, and divided by day and peer.
    """
    _run(job, output)


@group.command(epilog="Example: `forebay spark report --outcomes parquet --to report.html`")
@runs_job("feed-report")
def report(job: list[str], output: OutputOption = Output.TABLE) -> None:
    """Generate an HTML report of article outcomes by peer, group, reason and hour.

    The report is a single file with plots. It works offline and on a phone.
    """
    _run(job, output)


@group.command(epilog="Example: `forebay spark verify --data .forebay/outfeed/default.hub`")
@runs_job("verify-messages")
def verify(job: list[str], output: OutputOption = Output.TABLE) -> None:
    """Verify a message store: check checksums and references, and report garbage per file.

    Exits with status 1 if a problem is found.
    """
    _run(job, output)


@group.command("install-s3", epilog="Example: `forebay spark install-s3`")
def install_s3() -> None:
    """Download the Java libraries for S3 URIs from Maven Central into ~/.cache/forebay (690 MB)."""
    raise typer.Exit(install_s3_libraries())
