"""Defines the Spark data source `forebay.store`, and registers Forebay's data sources in a session.

This module has few imports, because Spark loads it in every Python worker that plans a query.
"""
# ruff: noqa: N802 - Spark names the methods

from typing import ClassVar

from pyspark.sql import SparkSession
from pyspark.sql.datasource import (
    DataSource,
    DataSourceArrowWriter,
    DataSourceReader,
    DataSourceStreamArrowWriter,
    DataSourceStreamReader,
)
from pyspark.sql.types import StructType

from forebay_spark.connector.schema import schema_with
from forebay_spark.connector.versions import check_stream_reading
from forebay_spark.history.source import TableSource

FORMAT = "forebay.store"


def start_session(builder: SparkSession.Builder | None = None) -> SparkSession:
    """Get or create a Spark session, as `builder.getOrCreate()` does, and `register` the formats.

    If no usable Java is installed, this uses the one that comes with `forebay[spark]`. Java is started without a fork,
    which could crash a process that has already used a Forebay client (gRPC). PySpark's warning about pandas 3 is
    turned off.

    Args:
        builder: The session's settings. Default: `SparkSession.builder`.

    Returns:
        The session.

    Raises:
        JavaMissingError: There is no usable Java.
        OptionError: Only `pyspark-client` is installed, and no server of Spark Connect is specified.
    """
    from pyspark.sql import SparkSession

    from forebay_spark.runtime.session import start_own_session

    spark = start_own_session(builder or SparkSession.builder)
    register(spark)
    return spark


def register(spark: SparkSession) -> None:
    """Make the formats `forebay.store` and `forebay.table` available in a session."""
    from forebay_spark.runtime.connect import count_cores

    # Spark plans a source in a process that has no session, so the class must carry the number of cores there.
    cores = count_cores(spark)
    for source in (StoreSource, TableSource):
        spark.dataSource.register(type(source.__name__, (source,), {"cores": cores}))


class StoreSource(DataSource):
    """Reads and writes the queues of a Store, in batches or as a stream."""

    cores: ClassVar[int] = 1

    @classmethod
    def name(cls) -> str:
        """Return the name of the format."""
        return FORMAT

    def schema(self) -> StructType:
        """Return the Spark schema of message rows, including the optional columns that the options turn on."""
        # The readers validate the values.
        return schema_with(lambda option: self.options.get(option, "").strip().lower() == "true")

    def reader(self, schema: StructType) -> DataSourceReader:
        """Create the reader for `spark.read`."""
        from forebay_spark.connector.readers import BatchReader

        return BatchReader(self.options, schema, self.cores)

    def streamReader(self, schema: StructType) -> DataSourceStreamReader:
        """Create the reader for `spark.readStream`."""
        check_stream_reading()
        from forebay_spark.connector.stream_reader import StreamReader

        return StreamReader(self.options, schema, self.cores)

    def writer(self, schema: StructType, overwrite: bool) -> DataSourceArrowWriter:
        """Create the writer for `DataFrame.write`."""
        from forebay_spark.connector.writers import BatchWriter

        return BatchWriter(self.options, schema, overwrite=overwrite)

    def streamWriter(self, schema: StructType, overwrite: bool) -> DataSourceStreamArrowWriter:
        """Create the writer for `DataFrame.writeStream`. It appends messages whatever the query's output mode."""
        from forebay_spark.connector.writers import StreamWriter

        return StreamWriter(self.options, schema)
