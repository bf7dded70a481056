"""The batch writer and the streaming writer, which publish rows as messages."""

from collections.abc import Iterator, Mapping
from tempfile import TemporaryFile
from uuid import uuid4

import pyarrow as pa  # type: ignore[import-untyped]
from pyspark import TaskContext
from pyspark.sql.datasource import DataSourceArrowWriter, DataSourceStreamArrowWriter, WriterCommitMessage
from pyspark.sql.types import StructType

from forebay.client.store.target import PublishTarget
from forebay_spark.connector.connection import StoreConnection
from forebay_spark.connector.options import SourceOptions, parse_flag
from forebay_spark.connector.publishing import BatchPublisher
from forebay_spark.connector.rows import check_columns, encode_rows, row_ranks
from forebay_spark.connector.spool import MessageSpool
from forebay_spark.errors import OptionError

WRITE_OPTIONS = ("address", "exchange", "queue", "preserveOrder")


class _Publisher:
    """The options and the publishing code that the batch writer and the streaming writer share.

    For deduplication, each task is identified by the ID of the write operation and its partition number.
    """

    def __init__(self, options: SourceOptions, schema: StructType) -> None:
        self._endpoint = options.endpoint()
        self._preserve_order = options.get("preserveOrder", parse_flag, default=True)
        address, exchange, queue = (options.get(name, str, "") for name in ("address", "exchange", "queue"))
        try:
            self._route = PublishTarget(address, exchange, queue).route()
        except ValueError as error:
            raise OptionError(f"invalid option queue: {error}") from None
        check_columns(schema, has_address=bool(address or queue))

    def _check_store(self) -> None:
        with StoreConnection(self._endpoint) as connection:
            connection.check()

    def _publish_partition(self, write_id: str, batches: Iterator[pa.RecordBatch]) -> WriterCommitMessage:
        identity = f"{write_id}/{_task().partitionId()}/".encode()
        with TemporaryFile(prefix="forebay-") as file, StoreConnection(self._endpoint) as connection:
            spool = MessageSpool(file)
            for batch in batches:
                spool.extend(encode_rows(batch, self._route), row_ranks(batch))
            BatchPublisher(connection).publish_spool(identity, spool, preserve_order=self._preserve_order)
        return WriterCommitMessage()


class BatchWriter(_Publisher, DataSourceArrowWriter):
    """Publishes a DataFrame."""

    def __init__(self, options: Mapping[str, str], schema: StructType, *, overwrite: bool) -> None:
        parsed = SourceOptions(options, "write", (*WRITE_OPTIONS, "writeId"))
        super().__init__(parsed, schema)
        if overwrite:
            raise OptionError('a queue cannot be overwritten: use mode("append")')
        self._write_id = parsed.get("writeId", str, str(uuid4()))
        self._check_store()

    def write(self, iterator: Iterator[pa.RecordBatch]) -> WriterCommitMessage:
        """Publish the rows of one DataFrame partition as messages, and wait until the Store has confirmed them."""
        return self._publish_partition(self._write_id, iterator)


class StreamWriter(_Publisher, DataSourceStreamArrowWriter):
    """Publishes the micro-batches of a streaming query."""

    def __init__(self, options: Mapping[str, str], schema: StructType) -> None:
        super().__init__(SourceOptions(options, "writeStream", WRITE_OPTIONS), schema)

    def write(self, iterator: Iterator[pa.RecordBatch]) -> WriterCommitMessage:
        """Publish the rows of one partition of a micro-batch.

        Retries are deduplicated by the query's ID and the batch number. The ID is stored in the checkpoint, so this
        also works after a restart.
        """
        query, batch = map(_task().getLocalProperty, ("sql.streaming.queryId", "streaming.sql.batchId"))
        if batch == "0":  # Spark creates a writer for each batch, and later ones must outlast a failover
            self._check_store()
        return self._publish_partition(f"{query}/{batch}" if query and batch else str(uuid4()), iterator)


def _task() -> TaskContext:
    task = TaskContext.get()
    assert task is not None  # noqa: S101 - writers run on executors
    return task
