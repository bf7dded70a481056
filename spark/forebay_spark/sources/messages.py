"""The `forebay.messages` data source: read-only tables over a service's data directory.

    spark.read.format("forebay.messages").option("path", "/var/lib/forebay").option("table", "records").load()

The `table` option is a key of `TABLES`. The `parts` option sets the number of partitions to aim for.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Protocol

import pyarrow as pa  # type: ignore[import-untyped]
from pyspark.sql.datasource import DataSource, DataSourceReader, InputPartition
from pyspark.sql.types import StructType

import forebay_spark.sources.full_package  # noqa: F401 - explains a missing package
from forebay_spark.errors import OptionError
from forebay_spark.runtime.locations import parse_local_path
from forebay_spark.sources.data_directory import DataDirectory, DriverView
from forebay_spark.sources.message_columns import MessageColumns
from forebay_spark.sources.message_files import MessageFiles
from forebay_spark.sources.message_queues import QueueEntries
from forebay_spark.sources.message_references import FeedReferences
from forebay_spark.sources.message_snapshot import MessageSnapshot

FORMAT = "forebay.messages"
RECORDS = "records"
INDEX = "index"
REFERENCES = "references"
ENTRIES = "entries"
TABLES: Mapping[str, type[MessageFiles | MessageSnapshot | FeedReferences | QueueEntries]] = {
    RECORDS: MessageFiles,
    INDEX: MessageSnapshot,
    REFERENCES: FeedReferences,
    ENTRIES: QueueEntries,
}


class MessageTable(Protocol):
    """The interface of one table of this data source."""

    def parts(self, count: int) -> Sequence[Any]:
        """Divide the table into partitions, one for each Spark task. Aim for at least `count` of them."""

    def read(self, part: Any) -> Iterator[pa.RecordBatch]:
        """Yield the rows of one partition of the table, as returned by `parts`, in Arrow batches."""

    def batches(self, part: Any) -> Iterator[MessageColumns | pa.RecordBatch]:
        """Yield the rows of one part, as `MessageColumns` where that is faster than Arrow batches."""


class MessagesSource(DataSource):
    """The `forebay.messages` data source. Register it with `spark.dataSource.register`."""

    @classmethod
    def name(cls) -> str:
        """Return the format name."""
        return FORMAT

    def schema(self) -> str:
        """Return the schema of the selected table. Raises `OptionError`."""
        return self._table().schema

    def reader(self, schema: StructType) -> DataSourceReader:
        """Return a reader for the selected table. Raises `OptionError`."""
        directory = DataDirectory.find(parse_local_path(self._option("path")))
        return MessagesReader(
            self._table()(directory), int(self.options.get("parts", "1")), DriverView.of(directory.path)
        )

    def _table(self) -> type[MessageFiles | MessageSnapshot | FeedReferences | QueueEntries]:
        name = self.options.get("table", RECORDS)
        if name not in TABLES:
            raise OptionError(f"unknown table {name!r}: must be one of {', '.join(TABLES)}")
        return TABLES[name]

    def _option(self, name: str) -> str:
        if name not in self.options:
            raise OptionError(f"the option {name!r} is required")
        return self.options[name]


@dataclass(frozen=True)
class TablePartition(InputPartition):
    """The part of a table that one task reads."""

    content: Any


class MessagesReader(DataSourceReader):
    """The Spark reader for one table of the `forebay.messages` data source."""

    def __init__(self, table: MessageTable, count: int, view: DriverView | None = None) -> None:
        self._view = view
        self._table = table
        self._count = count

    def partitions(self) -> Sequence[InputPartition]:
        """Return the table's partitions."""
        return [TablePartition(content) for content in self._table.parts(self._count)]

    def read(self, partition: InputPartition) -> Iterator[pa.RecordBatch]:
        """Yield the rows of one partition.

        If the table has no partitions, Spark still calls this once with a placeholder, and nothing is yielded.
        """
        if self._view:
            self._view.check()
        if isinstance(partition, TablePartition):
            yield from self._table.read(partition.content)
