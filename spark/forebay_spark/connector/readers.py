"""The reader for `spark.read` on a Store's queues, and the base class that the streaming reader shares."""

import json
from collections.abc import Iterator, Mapping, Sequence

import pyarrow as pa  # type: ignore[import-untyped]
from pyspark.sql.datasource import DataSourceReader, InputPartition
from pyspark.sql.types import StructType

from forebay_spark.connector.connection import StoreConnection
from forebay_spark.connector.cursor import ends_of
from forebay_spark.connector.dead_letters import without_errors
from forebay_spark.connector.options import SourceOptions, parse_count, parse_flag
from forebay_spark.connector.pages import select_columns
from forebay_spark.connector.partitions import RangePartition, plan_partitions, read_partition
from forebay_spark.connector.ranges import LEVEL_POSITIONS, QueueRanges
from forebay_spark.connector.schema import INCLUDE_ERROR, OPTIONAL_FIELDS, schema_with
from forebay_spark.connector.task_sizes import rows_per_task
from forebay_spark.errors import OptionError

Batch = dict[str, QueueRanges]

READ_OPTIONS = ("queues", "failOnDataLoss", "maxRowsPerPartition", "cores", *OPTIONAL_FIELDS)
DEFAULT_PARTITION_ROWS = 250_000


class RangeReader:
    """Base class of the batch and streaming readers: their common options, and the reading on the executors."""

    def __init__(self, options: SourceOptions, schema: StructType, cores: int) -> None:
        fixed = schema_with(lambda option: options.get(option, parse_flag, default=False))
        self._columns = fixed.fieldNames()
        self._has_errors = options.get(INCLUDE_ERROR, parse_flag, default=False)
        if schema != fixed:
            raise OptionError(f"forebay.store has the fixed schema {fixed.simpleString()}: do not specify one")
        self._endpoint = options.endpoint()
        self._queues = options.queues()
        self._fail_on_loss = options.get("failOnDataLoss", parse_flag, default=True)
        self._partition_rows = options.get("maxRowsPerPartition", parse_count, DEFAULT_PARTITION_ROWS)
        self._cores = options.get("cores", parse_count, cores)

    def read(self, partition: InputPartition | None) -> Iterator[pa.RecordBatch]:
        """Yield the messages of a Spark partition. Nothing is yielded for None, which stands for no partitions."""
        if isinstance(partition, RangePartition):
            for page in read_partition(self._endpoint, partition, fail_on_loss=self._fail_on_loss):
                rows = select_columns(page, self._columns)
                yield rows if self._has_errors else without_errors(rows)

    def _task_rows(self, batch: Batch) -> int:
        return rows_per_task(sum(ranges.rows for ranges in batch.values()), self._cores, self._partition_rows)


class BatchReader(RangeReader, DataSourceReader):
    """Reads a Store's queues for `spark.read`, without removing any message.

    By default it reads the messages that are queued when the query is planned. The option `ranges` selects specific
    positions instead.
    """

    def __init__(self, options: Mapping[str, str], schema: StructType, cores: int = 1) -> None:
        parsed = SourceOptions(options, "read", (*READ_OPTIONS, "ranges"))
        super().__init__(parsed, schema, cores)
        self._ranges: Batch = parsed.get("ranges", self._parse_ranges, {})

    def partitions(self) -> Sequence[InputPartition]:
        """Divide the messages to read into Spark partitions, each of which is a range within one queue."""
        batch = dict(self._ranges)
        # Ranges with an ID were planned from the queue's positions, and their reader may have to outlast a failover.
        if unplanned := [queue for queue in self._queues if queue not in batch or not batch[queue].queue_id]:
            with StoreConnection(self._endpoint) as connection:
                connection.check()
                for queue in unplanned:
                    positions = connection.positions(queue, observe=True)
                    if queue in batch:
                        _check_ranges(queue, batch[queue].levels, ends_of(positions))
                    else:
                        batch[queue] = QueueRanges.at_head(positions).following(positions)
        return plan_partitions(batch, self._task_rows(batch))

    def _parse_ranges(self, text: str) -> Batch:
        try:
            value = json.loads(text)
        except RecursionError:
            value = None
        if not isinstance(value, dict) or not value.keys() <= set(self._queues):
            raise ValueError("use a JSON object whose keys are names from the option queues")
        return {queue: QueueRanges.from_json(ranges) for queue, ranges in value.items()}


def _check_ranges(queue: str, ranges: Sequence[range], ends: Sequence[int]) -> None:
    """Raise `OptionError` if the user's ranges include positions that the queue has not assigned yet.

    Such positions would be counted as lost messages, and reading them could take billions of tasks.
    """
    assigned = [[end - end % LEVEL_POSITIONS, end] for end in ends]
    for span in ranges:
        if span and not any(start <= span.start and span.stop <= end for start, end in assigned):
            raise OptionError(
                f"option ranges has [{span.start}, {span.stop}] for queue {queue}, which has not assigned all of "
                f"these positions: stay within {' or '.join(map(str, assigned))}"
            )
