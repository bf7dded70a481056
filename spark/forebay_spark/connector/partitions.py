"""Divides a queue's messages into Spark partitions, and reads each on an executor as Arrow batches."""

from collections.abc import Iterator, Mapping
from concurrent.futures import Future
from dataclasses import dataclass

import pyarrow as pa  # type: ignore[import-untyped]
from pyspark.sql.datasource import InputPartition

from forebay_spark.connector.connection import StoreConnection, StoreEndpoint
from forebay_spark.connector.missing import check_page
from forebay_spark.connector.pages import decode_page
from forebay_spark.connector.ranges import QueueRanges, overlap


@dataclass
class RangePartition(InputPartition):
    """A Spark input partition that reads a range of consecutive message positions from one queue."""

    queue: str
    queue_id: str
    positions: range
    gaps: list[range]
    """Ranges of positions that are known to hold no messages, and so are not a loss."""
    incarnation: str = ""


def plan_partitions(batch: Mapping[str, QueueRanges], max_rows: int) -> list[RangePartition]:
    """Divide a batch's queue positions into Spark partitions of at most `max_rows` positions.

    The same batch always gives the same partitions.
    """
    return [
        RangePartition(
            queue, ranges.queue_id, part, [gap for gap in ranges.gaps if overlap(gap, part)], ranges.incarnation
        )
        for queue, ranges in batch.items()
        for part in ranges.split(max_rows)
    ]


def read_partition(endpoint: StoreEndpoint, part: RangePartition, *, fail_on_loss: bool) -> Iterator[pa.RecordBatch]:
    """Read one Spark partition's range of messages from the Store, and yield them in queue order.

    Raises `ServiceError` and `DataLossError`.
    """
    start, end = part.positions.start, part.positions.stop
    with StoreConnection(endpoint) as connection:

        def request(position: int) -> Future[bytes]:
            return connection.start(
                lambda store: store.read_range_serialized(
                    part.queue, position, end, part.queue_id, incarnation=part.incarnation
                )
            )

        pending = request(start)
        while start < end:
            page, messages = decode_page(part.queue, pending.result())
            if page.next < end:  # the Store reads the next page while this one is written
                pending = request(page.next)
            check_page(part.queue, start, page, part.gaps, fail=fail_on_loss)
            if len(messages):
                yield messages
            start = page.next
