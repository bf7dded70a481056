"""Show how a sample of messages from a queue or a table would be converted to table rows.

Without --schema, the job proposes a schema for the message bodies. It shows the resulting rows and the values that do
not fit, and changes nothing in the queue or the table. Spark is started only if the schema has computed columns.
"""

import argparse
import json
from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, NamedTuple

import pyarrow as pa  # type: ignore[import-untyped]
from pyspark.sql import SparkSession

from forebay.api.jobs.table_schema import MESSAGE_COLUMNS, Column, format_schema
from forebay.client.store.client import Store
from forebay.pb.store.v1 import store_pb2 as pb
from forebay_spark.archive.columns import full_schema, optional_fields, typed_schema, utc_dates, with_columns
from forebay_spark.archive.job.arguments import body_schema
from forebay_spark.archive.reading import check_queues
from forebay_spark.archive.schemas.expressions import RowEvaluator
from forebay_spark.archive.schemas.history import BodySchema, SchemaHistory
from forebay_spark.archive.schemas.rows import TableRows
from forebay_spark.archive.schemas.sampling import sample_rows
from forebay_spark.archive.sources import DEFAULT_STORE
from forebay_spark.archive.table import is_table, open_table, table_files, table_schema
from forebay_spark.archive.tasks import RowTask
from forebay_spark.bodies.coverage import unread_fields
from forebay_spark.bodies.nodes import Nodes
from forebay_spark.bodies.proposal import (
    MAX_SAMPLE_BYTES,
    name_columns,
    propose_schema,
    sample_documents,
    within_limits,
)
from forebay_spark.bodies.protobuf_columns import check_columns, propose_columns
from forebay_spark.bodies.topics import propose_levels
from forebay_spark.connector.connection import StoreConnection, StoreEndpoint
from forebay_spark.connector.pages import decode_page
from forebay_spark.errors import JobError, OptionError
from forebay_spark.runtime.result import JobResult
from forebay_spark.storage import arrow_files, open_storage

MAX_SHOWN_BODY_BYTES = 200
MAX_SHOWN_FIELDS = 50


def needs_spark(options: argparse.Namespace) -> bool:
    """Return whether the preview needs Spark, which is the case if a column is computed by a SQL expression."""
    return any(column.expression for column in options.schema or ())


def check(options: argparse.Namespace) -> None:
    """Check the options as far as possible without reading the Store or the table. Raises `OptionError`."""
    if bool(options.input) == bool(options.store) or (options.input and options.tls):
        raise OptionError("specify either --input, or --store with --queue and optionally --tls")
    if options.store and not options.queue:
        raise OptionError("--store needs --queue: specify the queue to sample")
    body_schema(options)


class _Sample(NamedTuple):
    messages: pa.RecordBatch
    figures: dict[str, int]
    """Counts of the messages that the sample omits, by reason.

    The keys, such as `notSampled`, appear unchanged in the job's result.
    """
    stored: BodySchema = BodySchema()
    version: int = 0


def run(options: argparse.Namespace, spark: SparkSession | None) -> JobResult:
    """Convert a sample of messages to table rows as the archive job would, and return them for display."""
    given = body_schema(options)
    sample = _sample_table(options, spark) if options.input else _sample_queue(options)
    bodies = sample.messages["body"]
    stored = sample.stored
    schema = replace(given, time_zone=given.time_zone or stored.time_zone, message=given.message or stored.message)
    columns = _columns(schema, bodies)
    if not schema.columns:
        taken = [*MESSAGE_COLUMNS, *(column.name for column in columns)]
        levels = name_columns(list(propose_levels(sample.messages["address"])), taken, "mqtt_")
        columns = within_limits(columns + levels)
    rules = TableRows(full_schema(columns), columns, time_zone=schema.time_zone, message=schema.message)
    task = _PreviewTask(sample.messages, rules, options.rows)
    result = RowEvaluator(spark, rules)([task])[0] if rules.needs_sql else task()
    unread = list(unread_fields(Nodes(sample_documents(bodies, schema.message)), columns))
    figures = {**result.values, **sample.figures, "fieldsUnread": len(unread)}
    details = {**result.details, "unread": unread[:MAX_SHOWN_FIELDS]}
    if arrays := [column.name for column in columns if column.type.name == "ARRAY" and not column.hidden]:
        details["arrays"] = arrays
    if sample.version:
        details |= {"tableSchema": format_schema(sample.stored.columns), "tableSchemaVersion": sample.version}
    return replace(result, values=figures, details=details)


def _columns(schema: BodySchema, bodies: pa.Array) -> tuple[Column, ...]:
    if schema.message:
        try:
            check_columns(schema.columns, schema.message)
        except ValueError as error:
            raise OptionError(str(error)) from None
        return schema.columns or propose_columns(schema.message, schema.message_depth)
    if not (columns := schema.columns or propose_schema(bodies)):
        raise JobError(
            "no sampled body has a JSON value: add --descriptor-set and --message, or archive without --schema"
        )
    return columns


def _sample_table(options: argparse.Namespace, spark: SparkSession | None) -> _Sample:
    root = options.input
    if not is_table(open_storage(spark, root), root):
        raise OptionError(f"{root} is not a Delta table: check --input, or run convert-archive first")
    table = open_table(root, spark)
    if not (files := [file for file in table_files(table, root) if file.rows != 0]):
        raise JobError(f"the table {root} is empty: sample its queue with --store")
    if options.queue:
        check_queues(root, [options.queue], {file.queue for file in files})
        files = [file for file in files if file.queue == options.queue]
    history = SchemaHistory.from_properties(table.metadata().configuration)
    queues = sorted({file.queue for file in files})
    if len(set(map(history.current, queues))) > 1:
        raise OptionError(
            f"the queues of {root} have different schemas: specify --queue with one of {', '.join(queues)}"
        )
    rows = sample_rows(arrow_files(root, spark), files, table_schema(table), options.sample)
    if not len(messages := rows.filter(rows["body"].is_valid()).drop_columns("body_error")):
        raise JobError(f"no sampled row of {root} has a body, as with --drop-bodies: sample its queue with --store")
    total = sum(file.rows or 0 for file in files)
    figures = {"notSampled": max(total - len(rows), 0), "rowsWithoutBody": len(rows) - len(messages)}
    return _Sample(messages, figures, history.current(queues[0]), history.number(queues[0]))


def _sample_queue(options: argparse.Namespace) -> _Sample:
    queue = options.queue
    with StoreConnection(StoreEndpoint(options.store, options.tls)) as connection:
        connection.check()
        page = connection.call(partial(_browse, queue, options.sample))
        total = sum(level.count for level in connection.positions(queue).levels)
    if not page.messages:
        raise JobError(f"queue {queue} is empty: publish some messages, or sample its table with --input")
    _, messages = decode_page(queue, page.SerializeToString())
    source = {"store": pa.repeat(DEFAULT_STORE, len(messages)), "incarnation": pa.repeat("", len(messages))}
    messages = with_columns(messages, {"date": utc_dates(messages["timestamp"]), **source})
    return _Sample(messages, {"notSampled": max(total - len(messages), 0)})


async def _browse(queue: str, count: int, store: Store) -> pb.ReadRangeResponse:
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
        names = {name: field.name for name, field in optional_fields(self.rules.schema).items()}
        yield from self.rules.parse(self.messages.rename_columns([names.get(n, n) for n in self.messages.schema.names]))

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
