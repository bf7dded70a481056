"""Parses an Outfeed's outcome log into two tables: what happened to each article, and backlog sizes.

The log has two kinds of JSON line:

    {"time":…,"peer":…,"outcome":…,"reason":…,"message_id":…,"group":…,"size":…}
    {"time":…,"peer":…,"backlog":{"queued":…,"deferred":…,"in_flight":…}}

Times are milliseconds since the epoch in the log and timestamps in the tables. Days are in UTC.
"""

from dataclasses import dataclass

from pyspark.sql import Column, DataFrame
from pyspark.sql import functions as sf

DAY_MS = 86_400_000
PARTITIONS_PER_CORE = 4
"""Number of partitions per core, which is enough for all cores to finish at about the same time."""
_LINE = """
    time long, peer string, outcome string, reason string, message_id string, `group` string, size long,
    backlog struct<queued: long, deferred: long, in_flight: long>
"""
_KEY = ("day", "peer")


@dataclass(frozen=True)
class ParquetTable:
    """A table stored as one Parquet file per day and peer."""

    name: str
    """The table's directory name."""
    columns: tuple[str, ...]
    """The name and type of each column stored in the files."""
    order: tuple[str, ...]
    """The columns by which each file is sorted."""

    @property
    def schema(self) -> str:
        """The DDL schema, including the partition columns."""
        return ", ".join((*self.columns, "day date", "peer string"))


OUTCOMES = ParquetTable(
    "outcomes",
    ("time timestamp", "outcome string", "reason string", "message_id string", "`group` string", "size long"),
    ("time", "message_id", "outcome", "reason"),
)
"""The table that records what happened to each article that was fed to a peer.

It has one row for each reply from a peer, or event that takes the place of a reply. `size` is in bytes.
"""
BACKLOGS = ParquetTable("backlogs", ("time timestamp", "queued long", "deferred long", "in_flight long"), ("time",))
"""Samples of the number of articles waiting for each peer."""


def parse_lines(lines: DataFrame) -> DataFrame:
    """Parse the JSON in the column `value` into the column `line`, and keep the column `file`."""
    return lines.select(sf.from_json("value", _LINE).alias("line"), "file")


def is_damaged() -> Column:
    """Return a Spark condition that is true for invalid lines of the outcome log.

    A valid line has either an article's outcome or a sample of a peer's backlog size.
    """
    incomplete = sf.col("line.message_id").isNull() | sf.col("line.outcome").isNull()
    return sf.col("line.time").isNull() | sf.col("line.peer").isNull() | (incomplete & sf.col("line.backlog").isNull())


def table_rows(table: ParquetTable, lines: DataFrame) -> DataFrame:
    """Select the valid log lines that belong to `table`, and return them as deduplicated, sorted rows."""
    valid = lines.filter(~is_damaged())
    if table is BACKLOGS:
        rows = valid.filter("line.backlog is not null").select("line.time", "line.peer", "line.backlog.*")
    else:
        rows = valid.filter("line.backlog is null").select("line.*").drop("backlog")
    day = sf.date_from_unix_date(sf.floor(sf.col("time") / DAY_MS).cast("int"))
    return deduplicate_and_sort(table, rows.withColumn("day", day).withColumn("time", sf.timestamp_millis("time")))


def deduplicate_and_sort(table: ParquetTable, rows: DataFrame) -> DataFrame:
    """Remove duplicate rows, partition by day and peer, and sort each partition."""
    parts = rows.sparkSession.sparkContext.defaultParallelism * PARTITIONS_PER_CORE
    return rows.repartition(parts, *_KEY).dropDuplicates().sortWithinPartitions(*_KEY, *table.order)
