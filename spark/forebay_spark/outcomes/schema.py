"""The lines of an outcome log as rows: what became of articles at peers, and samples of the peers' backlogs.

    {"time":…,"peer":…,"outcome":…,"reason":…,"message_id":…,"group":…,"size":…}
    {"time":…,"peer":…,"backlog":{"queued":…,"deferred":…,"in_flight":…}}

Times are milliseconds since the epoch in the lines and instants in the rows; days are those of UTC.
"""

from dataclasses import dataclass
from pathlib import Path

from pyspark.sql import Column, DataFrame, SparkSession
from pyspark.sql import functions as sf

from forebay_spark.runtime.paths import spark_pattern

CLOSED_FILES = "*.jsonl"
"""Names of files that the service is done with; the one it writes ends otherwise."""
DAY_MS = 86_400_000
PARTITIONS_PER_CORE = 4
"""Parts for each core, so that cores end at about the same time."""
_LINE = """
    time long, peer string, outcome string, reason string, message_id string, `group` string, size long,
    backlog struct<queued: long, deferred: long, in_flight: long>
"""
_KEY = ("day", "peer")


@dataclass(frozen=True)
class ParquetTable:
    """Rows of one kind as Parquet, one file a day and peer."""

    name: str
    """Its folder."""
    columns: tuple[str, ...]
    """Name and type of each column of a file."""
    order: tuple[str, ...]
    """Columns that a file is sorted by."""

    @property
    def schema(self) -> str:
        """The columns, with those that are in the names of the folders."""
        return ", ".join((*self.columns, "day date", "peer string"))


OUTCOMES = ParquetTable(
    "outcomes",
    ("time timestamp", "outcome string", "reason string", "message_id string", "`group` string", "size long"),
    ("time", "message_id", "outcome", "reason"),
)
"""Each answer of a peer, or what stands for one; `size` in octets."""
BACKLOGS = ParquetTable("backlogs", ("time timestamp", "queued long", "deferred long", "in_flight long"), ("time",))
"""How many articles waited for a peer."""


def read_lines(session: SparkSession, directory: Path) -> DataFrame:
    """The lines of all whole files of a folder, parsed, each with the name of its file.

    Files that their service deletes meanwhile are skipped, and so are files that an executor cannot see:
    compare the result with the files before deleting any.
    """
    text = session.read.option("ignoreMissingFiles", "true").text(
        spark_pattern(directory), lineSep="\n", pathGlobFilter=CLOSED_FILES
    )
    return text.select(sf.from_json("value", _LINE).alias("line"), sf.col("_metadata.file_name").alias("file"))


def is_damaged() -> Column:
    """Whether a line that was read is neither an outcome nor a sample."""
    incomplete = sf.col("line.message_id").isNull() | sf.col("line.outcome").isNull()
    return sf.col("line.time").isNull() | sf.col("line.peer").isNull() | (incomplete & sf.col("line.backlog").isNull())


def table_rows(table: ParquetTable, lines: DataFrame) -> DataFrame:
    """The rows of a table that are in lines, each once, gathered by day and peer and sorted."""
    valid = lines.filter(~is_damaged())
    if table is BACKLOGS:
        rows = valid.filter("line.backlog is not null").select("line.time", "line.peer", "line.backlog.*")
    else:
        rows = valid.filter("line.backlog is null").select("line.*").drop("backlog")
    day = sf.date_from_unix_date(sf.floor(sf.col("time") / DAY_MS).cast("int"))
    return deduplicate_and_sort(table, rows.withColumn("day", day).withColumn("time", sf.timestamp_millis("time")))


def deduplicate_and_sort(table: ParquetTable, rows: DataFrame) -> DataFrame:
    """Rows of a table, each once, gathered by day and peer and sorted."""
    parts = rows.sparkSession.sparkContext.defaultParallelism * PARTITIONS_PER_CORE
    return rows.repartition(parts, *_KEY).dropDuplicates().sortWithinPartitions(*_KEY, *table.order)
