"""`forebay spark`: run the Spark jobs locally or on a Spark cluster."""

from collections.abc import Mapping
from enum import StrEnum
from pathlib import Path
from typing import Annotated

import typer

from forebay.cli.errors import InputError
from forebay.cli.options import DEFAULT_STORE, AnyFilesOption, DataOption, Output, OutputOption, RedisOption

group = typer.Typer(no_args_is_help=True)
CoresOption = Annotated[
    int | None, typer.Option("--cores", metavar="NUMBER", min=1, help="Number of cores to use. Default: all.")
]
MasterOption = Annotated[
    str,
    typer.Option(
        "--master",
        metavar="URL",
        help="Spark master, e.g. spark://host:7077. Its executors need Forebay. Default: run locally.",
    ),
]
ConfOption = Annotated[
    list[str] | None, typer.Option("--conf", metavar="KEY=VALUE", help="A Spark property. May be repeated.")
]
TlsOption = Annotated[
    Path | None,
    typer.Option(
        "--tls", metavar="DIR", help="Directory with tls.crt, tls.key and ca.crt, at the same path on every machine."
    ),
]
StoreOption = Annotated[
    str,
    typer.Option(
        "--store", metavar="ADDRESS", envvar="FOREBAY_STORE", help="The Store's host:port, as every machine reaches it."
    ),
]
SchemaOption = Annotated[
    str | None,
    typer.Option(
        "--schema",
        metavar="COLUMNS",
        help="Delta: columns read from bodies or computed with Spark SQL, e.g. "
        "'watts INT FROM energy.power, kw DOUBLE AS watts / 1000'.",
    ),
]
TimeZoneOption = Annotated[
    str | None,
    typer.Option(
        "--source-time-zone",
        metavar="ZONE",
        help="Delta: zone of the times in bodies that have no offset. Default: the table's, or UTC.",
    ),
]
DescriptorSetOption = Annotated[
    str | None,
    typer.Option(
        "--descriptor-set",
        metavar="FILE",
        help="Delta: the FileDescriptorSet of protobuf bodies, from protoc or buf. Default: the table's.",
    ),
]
MessageOption = Annotated[
    str | None,
    typer.Option("--message", metavar="NAME", help="Delta: the full name of the bodies' message, e.g. shop.v1.Order."),
]


class ArchiveFormat(StrEnum):
    """Format of an archive."""

    DELTA = "delta"
    PARQUET = "parquet"


def _spark_options(cores: int | None, master: str, conf: list[str] | None) -> dict[str, object]:
    return {"--cores": cores, "--master": master, "--conf": conf}


def _refuse_empty(options: Mapping[str, object]) -> None:
    for option, value in options.items():
        if "" in (value if isinstance(value, list) else [value]):
            raise InputError(f"{option} is empty", "Specify a value, or omit the option.")


def _run(job: str, options: dict[str, object], output: Output, *arguments: str) -> None:
    from forebay.cli.spark.launcher import run_job
    from forebay.hosting.spark_program import format_options

    run_job([job, *arguments, *format_options(options)], output)


@group.callback()
def spark() -> None:
    """Run Spark jobs: archiving, replay, compaction, reports and store verification.

    Requires the spark extra and Java 17 or later. The extra bundles a Java runtime, which is used if none is installed.
    On Kubernetes, the same jobs run as Compaction resources.

    A URI is a path, `file:///PATH`, `s3://BUCKET/PATH` or `s3a://BUCKET/PATH`. For S3, set
    `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY`, and `AWS_ENDPOINT_URL` or `AWS_REGION`. `outcomes`, `report` and
    `replay --where` also need `install-s3`.
    """


@group.command(
    epilog="Example: `forebay spark archive --store 127.0.0.1:7672 --queue orders --output lake --format delta`"
)
def archive(
    *,
    stores: Annotated[
        list[str],
        typer.Option(
            "--store",
            metavar="ADDRESS",
            envvar="FOREBAY_STORE",
            help="The Store's host:port, as every machine reaches it. For several Stores, repeat it as NAME=host:port.",
        ),
    ] = [DEFAULT_STORE],  # noqa: B006 it is not changed
    queues: Annotated[
        list[str],
        typer.Option(
            "--queue", metavar="NAME", help="A queue of every Store, or STORE/QUEUE for that of one. May be repeated."
        ),
    ],
    location: Annotated[str, typer.Option("--output", metavar="URI", help="The archive. It is created if missing.")],
    archive_format: Annotated[
        ArchiveFormat | None,
        typer.Option("--format", help="Format of the archive. Default: that of the existing archive, or parquet."),
    ] = None,
    schema: SchemaOption = None,
    source_time_zone: TimeZoneOption = None,
    descriptor_set: DescriptorSetOption = None,
    message: MessageOption = None,
    event_time: Annotated[
        str | None,
        typer.Option(
            "--event-time", metavar="COLUMN", help="Delta: the column to partition by. Default: the time of receipt."
        ),
    ] = None,
    max_event_age: Annotated[
        str | None,
        typer.Option(
            "--max-event-age", metavar="DURATION", help="Delta: partition older events by their receipt. Default: 365d."
        ),
    ] = None,
    max_event_lead: Annotated[
        str | None,
        typer.Option(
            "--max-event-lead",
            metavar="DURATION",
            help="Delta: partition events further in the future by their receipt. Default: 1d.",
        ),
    ] = None,
    drop_bodies: Annotated[
        bool,
        typer.Option("--drop-bodies", help="Delta: omit the raw bodies that fit the schema. They cannot be replayed."),
    ] = False,
    retention: Annotated[
        str | None,
        typer.Option(
            "--retention", metavar="DURATION", help="Delta: time to keep replaced files for readers. Default: 7d."
        ),
    ] = None,
    interval: Annotated[
        str | None,
        typer.Option("--interval", metavar="DURATION", help="Keep running, and commit at this interval, e.g. 30s."),
    ] = None,
    status: Annotated[
        str | None,
        typer.Option(
            "--status",
            metavar="HOST:PORT",
            help="Serve lag and last commit at /status and /metrics, without authentication.",
        ),
    ] = None,
    max_rows_per_batch: Annotated[
        int | None,
        typer.Option(
            "--max-rows-per-batch", metavar="NUMBER", min=1, help="Messages to commit at a time. Default: 1000000."
        ),
    ] = None,
    file_size: Annotated[
        str, typer.Option("--file-size", metavar="SIZE", help="Merge small files up to this size. Default: 128MiB.")
    ] = "",
    allow_data_loss: Annotated[
        bool,
        typer.Option(
            "--allow-data-loss",
            help="Succeed despite a gap, and continue with a queue that was restored or created again.",
        ),
    ] = False,
    include_replays: Annotated[
        bool, typer.Option("--include-replays", help="Also archive the messages that a replay has published.")
    ] = False,
    tls: Annotated[
        list[str] | None,
        typer.Option(
            "--tls",
            metavar="DIR",
            help="Directory with tls.crt, tls.key and ca.crt, at the same path on every machine. NAME=DIR applies to "
            "one Store. May be repeated.",
        ),
    ] = None,
    cores: CoresOption = None,
    master: MasterOption = "",
    conf: ConfOption = None,
    output: Annotated[Output, typer.Option("-o", help="Output format.")] = Output.TABLE,
) -> None:
    """Move the messages of queues to a Delta Lake table or to Parquet exactly once, and merge small files.

    The queues stay reserved for the archive between runs, until `forebay store release`.
    """
    table = {"--format": archive_format, "--schema": schema, "--event-time": event_time, "--retention": retention}
    running = {"--drop-bodies": drop_bodies, "--interval": interval, "--status": status}
    table |= {
        "--source-time-zone": source_time_zone,
        "--descriptor-set": descriptor_set,
        "--message": message,
        "--max-event-age": max_event_age,
        "--max-event-lead": max_event_lead,
    }
    _refuse_empty({**table, **running, "--tls": tls})
    options = {"--store": stores, "--tls": tls, "--queue": queues, "--output": location, "--file-size": file_size}
    batches = {
        "--max-rows-per-batch": max_rows_per_batch,
        "--allow-data-loss": allow_data_loss,
        "--include-replays": include_replays,
    }
    _run("archive", {**options, **table, **running, **batches, **_spark_options(cores, master, conf)}, output)


@group.command(epilog="Example: `forebay spark preview --store 127.0.0.1:7672 --queue orders`")
def preview(
    store: Annotated[str | None, typer.Option("--store", metavar="ADDRESS", help="The Store's host:port.")] = None,
    queue: Annotated[
        str | None, typer.Option("--queue", metavar="NAME", help="The queue to sample. Default in a table: all.")
    ] = None,
    location: Annotated[
        str | None, typer.Option("--input", metavar="URI", help="A Delta table to sample instead of a Store.")
    ] = None,
    schema: SchemaOption = None,
    source_time_zone: TimeZoneOption = None,
    descriptor_set: DescriptorSetOption = None,
    message: MessageOption = None,
    sample: Annotated[
        int, typer.Option("--sample", metavar="NUMBER", min=1, help="Messages to read, up to 32 MiB.")
    ] = 1000,
    rows: Annotated[int, typer.Option("--rows", metavar="NUMBER", min=1, help="Rows and misfits to show.")] = 10,
    tls: TlsOption = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """Propose a schema for the bodies in a queue or table, or try one, and show the rows and misfits that it gives.

    It reads a queue's first messages, or rows of all ages in a table. Nothing is claimed, removed or written.
    """
    from forebay.cli.spark.launcher import run_job
    from forebay.cli.spark.preview import print_preview
    from forebay.hosting.spark_program import format_options

    options = {"--store": store, "--tls": tls, "--queue": queue, "--sample": sample, "--rows": rows}
    options |= {"--input": location, "--schema": schema, "--source-time-zone": source_time_zone}
    options |= {"--descriptor-set": descriptor_set, "--message": message}
    _refuse_empty(options)
    run_job(["preview", *format_options(options)], output, print_preview)


@group.command(epilog="Example: `forebay spark backfill --output lake --column region`")
def backfill(
    location: Annotated[str, typer.Option("--output", metavar="URI", help="The Delta table.")],
    schema: SchemaOption = None,
    source_time_zone: TimeZoneOption = None,
    descriptor_set: DescriptorSetOption = None,
    message: MessageOption = None,
    columns: Annotated[
        list[str] | None,
        typer.Option(
            "--column", metavar="NAME", help="A column to fill. May be repeated. Default: those in --schema, or all."
        ),
    ] = None,
    allow_nulls: Annotated[
        bool, typer.Option("--allow-nulls", help="Replace a stored value with null if its body now gives none.")
    ] = False,
    revert: Annotated[
        bool, typer.Option("--revert", help="Allow definitions that a later version of the schema has replaced.")
    ] = False,
    queues: Annotated[
        list[str] | None,
        typer.Option("--queue", metavar="NAME", help="An archived queue. May be repeated. Default: all."),
    ] = None,
    since: Annotated[str | None, typer.Option("--from", metavar="DATE", help="First partition to include.")] = None,
    until: Annotated[str | None, typer.Option("--until", metavar="DATE", help="First partition to exclude.")] = None,
    cores: CoresOption = None,
    master: MasterOption = "",
    conf: ConfOption = None,
    output: Annotated[Output, typer.Option("-o", help="Output format.")] = Output.TABLE,
) -> None:
    """Fill new or corrected columns of a table's earlier rows from their stored bodies.

    `--schema` adds columns to the table's schema, corrects or widens them. The archive can keep running.
    """
    table = {"--output": location, "--schema": schema, "--source-time-zone": source_time_zone}
    table |= {"--descriptor-set": descriptor_set, "--message": message}
    flags = {"--allow-nulls": allow_nulls, "--revert": revert}
    selection = {"--column": columns, "--queue": queues, "--from": since, "--until": until}
    _refuse_empty({**table, **selection})
    _run("backfill", {**table, **selection, **flags, **_spark_options(cores, master, conf)}, output)


@group.command("convert-archive", epilog="Example: `forebay spark convert-archive --output lake`")
def convert_archive(
    location: Annotated[str, typer.Option("--output", metavar="URI", help="The Parquet archive.")],
    cores: CoresOption = None,
    master: MasterOption = "",
    conf: ConfOption = None,
    output: Annotated[Output, typer.Option("-o", help="Output format.")] = Output.TABLE,
) -> None:
    """Convert a Parquet archive to a Delta Lake table in place. Later runs of `archive` continue that table."""
    _run("convert-archive", {"--output": location, **_spark_options(cores, master, conf)}, output)


@group.command(epilog="Example: `forebay spark gaps --output lake --clear`")
def gaps(
    location: Annotated[str, typer.Option("--output", metavar="URI", help="The archive.")],
    clear: Annotated[bool, typer.Option("--clear", help="Stop reporting the present gaps.")] = False,
    conf: ConfOption = None,
    output: Annotated[Output, typer.Option("-o", help="Output format.")] = Output.TABLE,
) -> None:
    """List the messages that left their queues before they were archived. The archive can keep running."""
    from forebay.cli.spark.gaps import print_gaps
    from forebay.cli.spark.launcher import run_job
    from forebay.hosting.spark_program import format_options

    run_job(["gaps", *format_options({"--output": location, "--clear": clear, "--conf": conf})], output, print_gaps)


@group.command(epilog="Example: `forebay spark replay --store 127.0.0.1:7672 --input lake --from 2026-03-01`")
def replay(
    *,
    store: StoreOption = DEFAULT_STORE,
    location: Annotated[str, typer.Option("--input", metavar="URI", help="The archive.")],
    queues: Annotated[
        list[str] | None,
        typer.Option("--queue", metavar="NAME", help="An archived queue. May be repeated. Default: all."),
    ] = None,
    since: Annotated[
        str | None, typer.Option("--from", metavar="TIME", help="First date or time of receipt to include.")
    ] = None,
    until: Annotated[
        str | None, typer.Option("--until", metavar="TIME", help="First date or time of receipt to exclude.")
    ] = None,
    where: Annotated[
        str | None, typer.Option("--where", metavar="SQL", help="A condition on the columns, e.g. 'priority > 0'.")
    ] = None,
    address: Annotated[
        str | None, typer.Option("--address", metavar="ADDRESS", help="Publish here. Default: each message's address.")
    ] = None,
    to_exchange: Annotated[
        str | None, typer.Option("--to-exchange", metavar="NAME", help="Publish to this exchange.")
    ] = None,
    to_queue: Annotated[
        str | None, typer.Option("--to-queue", metavar="NAME", help="Publish only to this queue.")
    ] = None,
    run_id: Annotated[
        str | None,
        typer.Option("--run-id", metavar="ID", help="Skip what an earlier run with this ID and selection published."),
    ] = None,
    rate: Annotated[
        float | None,
        typer.Option("--rate", metavar="NUMBER", help="Maximum messages to publish per second. Default: no limit."),
    ] = None,
    tls: TlsOption = None,
    cores: CoresOption = None,
    master: MasterOption = "",
    conf: ConfOption = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """Publish archived messages to a Store, selected by queue, time range or SQL condition.

    They stay in their virtual host, and are marked so that they are not archived again.
    """
    target = {"--to-exchange": to_exchange, "--to-queue": to_queue}
    _refuse_empty(target)
    options = {"--store": store, "--tls": tls, "--input": location, "--address": address, "--run-id": run_id}
    selection = {"--queue": queues, "--from": since, "--until": until, "--where": where}
    if "" in (since, until, where, address, run_id, *(queues or ())):
        raise InputError("a filter, --address or --run-id is empty", "Specify a value, or omit the option.")
    _run("replay", {**options, **target, **selection, "--rate": rate, **_spark_options(cores, master, conf)}, output)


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
    master: MasterOption = "",
    conf: ConfOption = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """Compact backlogs in Redis: drop duplicates and entries over the limits, and merge small streams.

    Redis may be full, and the service can keep running. Entries that it is sending are skipped.
    Exits with status 1 if any peer's backlog could not be compacted.
    """
    from forebay.cli.spill.location import location_from_manifests, location_from_options

    location = location_from_manifests(files, data, name, redis) if files else location_from_options(uid, url, url_file)
    options = {"--max-age": max_age, "--max-bytes": max_bytes, **_spark_options(cores, master, conf)}
    with location as arguments:
        _run("compact-spill", options, output, *arguments)


@group.command(epilog="Example: `forebay spark outcomes --outcomes .forebay/outfeed/default.hub/outcomes --to parquet`")
def outcomes(
    to: Annotated[
        str, typer.Option("--to", metavar="URI", help="Parquet directory. New rows are merged into existing data.")
    ],
    outcomes: Annotated[
        str,
        typer.Option("--outcomes", metavar="DIR", help="The outcome log: `outcomes` in an Outfeed's data directory."),
    ] = "",
    outfeed: Annotated[
        str,
        typer.Option("--outfeed", metavar="ADDRESS", help="Instead of --outcomes: host:port of a running Outfeed."),
    ] = "",
    tls: TlsOption = None,
    cores: CoresOption = None,
    master: MasterOption = "",
    conf: ConfOption = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """Convert an outcome log to sorted, deduplicated Parquet by day and peer, then delete the converted files."""
    options = {"--outcomes": outcomes, "--outfeed": outfeed, "--tls": tls, "--to": to}
    _run("compact-outcomes", {**options, **_spark_options(cores, master, conf)}, output)


@group.command(epilog="Example: `forebay spark report --outcomes parquet --to report.html`")
def report(
    outcomes: Annotated[
        str, typer.Option("--outcomes", metavar="URI", help="Parquet directory written by `forebay spark outcomes`.")
    ],
    to: Annotated[str, typer.Option("--to", metavar="URI", help="The HTML file to write.")],
    days: Annotated[
        int, typer.Option("--days", metavar="NUMBER", min=1, help="Days to cover, up to the newest data.")
    ] = 7,
    cores: CoresOption = None,
    master: MasterOption = "",
    conf: ConfOption = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """Generate an HTML report of article outcomes by peer, group, reason and hour.

    The report is a single file with plots. It works offline and on a phone.
    """
    options = {"--outcomes": outcomes, "--to": to, "--days": days}
    _run("feed-report", {**options, **_spark_options(cores, master, conf)}, output)


@group.command(epilog="Example: `forebay spark verify --data .forebay/outfeed/default.hub`")
def verify(
    data: Annotated[
        str,
        typer.Option("--data", metavar="DIR", help="A service's data directory, or a copy. It is not modified."),
    ],
    cores: CoresOption = None,
    master: MasterOption = "",
    conf: ConfOption = None,
    output: OutputOption = Output.TABLE,
) -> None:
    """Verify a message store: check checksums and references, and report garbage per file.

    Exits with status 1 if a problem is found.
    """
    _run("verify-messages", {"--data": data, **_spark_options(cores, master, conf)}, output)


@group.command("install-s3", epilog="Example: `forebay spark install-s3`")
def install_s3() -> None:
    """Download the Java libraries for S3 URIs from Maven Central into ~/.cache/forebay (690 MB)."""
    from forebay.cli.spark.launcher import install_s3_libraries

    raise typer.Exit(install_s3_libraries())
