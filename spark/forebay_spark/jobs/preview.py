"""Sample a queue, propose a schema for its bodies, and show the rows and misfits that a schema would give.

Nothing is claimed, removed or written. Spark is started only for computed columns.
"""

import argparse
import json
from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any

import pyarrow as pa  # type: ignore[import-untyped]

from forebay.api.table_schema import format_schema
from forebay.client.store.client import Store
from forebay.pb.store.v1 import store_pb2 as pb
from forebay_spark.archive.arguments import add_schema_arguments, add_store_arguments, row_count
from forebay_spark.archive.columns import full_schema, typed_schema
from forebay_spark.archive.expressions import RowEvaluator
from forebay_spark.archive.rows import TableRows
from forebay_spark.archive.sources import DEFAULT_STORE
from forebay_spark.archive.tasks import RowTask, message_rows
from forebay_spark.bodies.proposal import MAX_SAMPLE_BYTES, propose_schema
from forebay_spark.connector.connection import StoreConnection, StoreEndpoint
from forebay_spark.connector.pages import decode_page
from forebay_spark.errors import JobError
from forebay_spark.runtime.result import JobResult

if TYPE_CHECKING:
    from pyspark.sql import SparkSession

MAX_SHOWN_BODY_BYTES = 200


def arguments(parser: argparse.ArgumentParser) -> None:
    """Add the job's options."""
    add = parser.add_argument
    add_store_arguments(parser)
    add("--queue", required=True, metavar="NAME", help="the queue")
    add_schema_arguments(parser)
    add("--sample", type=row_count, default="1000", metavar="NUMBER", help="messages to read (default: %(default)s)")
    add(
        "--rows", type=row_count, default="10", metavar="NUMBER", help="rows and misfits to show (default: %(default)s)"
    )


def needs_spark(options: argparse.Namespace) -> bool:
    """Return whether the schema has computed columns."""
    return any(column.expression for column in options.schema or ())


def run(options: argparse.Namespace, spark: "SparkSession | None") -> JobResult:
    """Convert the first messages of the queue as the archive job would."""
    with StoreConnection(StoreEndpoint(options.store, options.tls)) as connection:
        connection.check()
        page = connection.call(partial(_sample, options.queue, options.sample))
    if not page.messages:
        raise JobError(f"queue {options.queue} is empty: publish some messages, or pause its consumers or its archive")
    _, messages = decode_page(options.queue, page.SerializeToString())
    if not (columns := options.schema or propose_schema(messages["body"])):
        raise JobError(f"no sampled body of queue {options.queue} has a JSON value: archive it without --schema")
    rules = TableRows(full_schema(columns), columns, time_zone=options.source_time_zone or "")
    task = _PreviewTask(messages, rules, options.rows)
    return RowEvaluator(spark, rules)([task])[0] if rules.needs_sql else task()


async def _sample(queue: str, count: int, store: Store) -> pb.ReadRangeResponse:
    page = pb.ReadRangeResponse()
    size = 0
    async for delivery in store.browse(queue):
        page.messages.append(delivery.message)
        page.positions.add(start=delivery.position, end=delivery.position + 1)
        size += delivery.message.ByteSize()
        if len(page.messages) == count or size >= MAX_SAMPLE_BYTES:
            break
    return page


@dataclass(frozen=True)
class _PreviewTask(RowTask[JobResult]):
    messages: pa.RecordBatch
    rules: TableRows
    shown: int

    def read(self) -> Iterator[pa.RecordBatch]:
        yield from message_rows(self.messages, self.rules, DEFAULT_STORE, "")

    def write(self, batches: Iterable[pa.RecordBatch]) -> JobResult:
        names = typed_schema(self.rules.columns).names
        figures: Counter[str] = Counter()
        nulls: Counter[str] = Counter()
        rows: list[dict[str, Any]] = []
        misfits: list[dict[str, str]] = []
        for batch in batches:
            failed = batch.select(["body_error", "body"]).drop_null()
            figures.update(sampled=len(batch), bodyErrors=len(failed))
            nulls.update({name: batch[name].null_count for name in names})
            rows += batch.select(names)[: self.shown - len(rows)].to_pylist()
            for row in failed[: self.shown - len(misfits)].to_pylist():
                body = row["body"][:MAX_SHOWN_BODY_BYTES].decode(errors="replace")
                misfits.append({"error": row["body_error"], "body": body})
        rows = json.loads(json.dumps(rows, default=str), parse_constant=str)  # times, decimals and NaN become text
        schema = format_schema(self.rules.columns)
        return JobResult(figures, details={"schema": schema, "nulls": nulls, "rows": rows, "misfits": misfits})
