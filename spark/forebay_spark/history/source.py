"""Defines the Spark data source `forebay.table`.

This module has few imports, because Spark loads it in every Python worker that plans a query.
"""
# ruff: noqa: N802 - Spark names the methods

from typing import ClassVar

from pyspark.sql.datasource import DataSource, DataSourceReader, DataSourceStreamReader
from pyspark.sql.types import StructType

from forebay_spark.errors import OptionError

TABLE_FORMAT = "forebay.table"


class TableSource(DataSource):
    """Reads the messages of an archive's Delta table as a stream."""

    cores: ClassVar[int] = 1

    @classmethod
    def name(cls) -> str:
        """Return the name of the format."""
        return TABLE_FORMAT

    def schema(self) -> StructType:
        """Return the selected columns of the table."""
        from forebay_spark.history.settings import Settings
        from forebay_spark.history.snapshot import Snapshot, TableAccess
        from forebay_spark.history.table_columns import select_columns

        settings = Settings.parse(self.options)
        return select_columns(Snapshot(TableAccess.of(settings.root)).schema, settings)

    def reader(self, schema: StructType) -> DataSourceReader:
        """Raise `OptionError`, because this source supports only streaming reads.

        For batch reads, Spark's own Parquet reader is faster.
        """
        raise OptionError(f"{TABLE_FORMAT} is a stream: use spark.readStream, or forebay_spark.archive.read_archive")

    def streamReader(self, schema: StructType) -> DataSourceStreamReader:
        """Create the reader for `spark.readStream`."""
        from forebay_spark.connector.versions import check_stream_reading

        check_stream_reading(TABLE_FORMAT, "use read_archive")
        from forebay_spark.history.reader import TableReader

        return TableReader(self.options, schema, self.cores)
