"""Rereading a table as a stream.

    make bench NAME=reread ARGS='[ROWS]'

A new query with the source `forebay.table` reads ten million orders, on one and on two cores. Its time runs from
`load` to the end of the query. The rival is `spark.read.parquet` on the same files. Both read all columns into Spark's
`noop` sink, and then two columns. No Store runs, since such a query contacts none. Each figure is the median of three
runs after a first one.
"""

import sys
import time
from datetime import UTC, datetime
from itertools import count
from statistics import median

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from bench.common import ratio_line, scratch_directory
from forebay.api.jobs.table_schema import parse_schema
from forebay_spark.archive.columns import TIMESTAMP, conform, file_schema, full_schema
from forebay_spark.archive.delta.actions import add_action
from forebay_spark.archive.delta.log import create_table
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.files import FileWriter, verify_files
from forebay_spark.archive.reading import microseconds
from forebay_spark.connector import register
from forebay_spark.runtime.locations import Location
from forebay_spark.runtime.session import spark_session

ROWS = int(sys.argv[1]) if sys.argv[1:] else 10_000_000
RUNS = 3
CHUNK = 50_000
START = datetime(2026, 3, 1, tzinfo=UTC)
COLUMNS = parse_schema("order_id BIGINT, region STRING, total DECIMAL(12,2), weight DOUBLE, placed_at TIMESTAMP")
SELECTIONS = {"all": [], "two": ["region", "total"]}
OWN_PROGRAM = {"spark.driver.extraJavaOptions": "", "spark.log.level": "ERROR"}
"""Users start such queries themselves, so the JVM has its defaults, and not the settings of Forebay's jobs."""


def main():
    with scratch_directory() as directory:
        table = directory / "table"
        write_table(table)
        checkpoints = (str(directory / f"checkpoint-{number}") for number in count())
        for cores in (1, 2):
            with spark_session("bench", cores, conf=OWN_PROGRAM) as spark:
                register(spark)
                for name, columns in SELECTIONS.items():
                    ours = rate(stream, spark, table, columns, checkpoints)
                    rival = rate(read_parquet, spark, table, columns)
                    print(ratio_line(f"reread-{name}-columns-{cores}-cores", ours, rival), flush=True)


def rate(read, *arguments):
    """Return the rows per second."""
    seconds = []
    for _ in range(RUNS + 1):
        began = time.perf_counter()
        read(*arguments)
        seconds.append(time.perf_counter() - began)
    return ROWS / median(seconds[1:])


def stream(spark, table, columns, checkpoints):
    options = {"columns": ",".join(columns)} if columns else {}
    rows = spark.readStream.format("forebay.table").options(**options).load(str(table))
    query = rows.writeStream.format("noop").trigger(availableNow=True).start(checkpointLocation=next(checkpoints))
    query.awaitTermination()
    assert sum(progress.numInputRows for progress in query.recentProgress) == ROWS


def read_parquet(spark, table, columns):
    spark.read.parquet(str(table)).select(*columns or ["*"]).write.format("noop").mode("append").save()


def write_table(path):
    """Write the files as the archive does after its merges. Publishing the rows would take far longer than reading."""
    destination = Destination.open(Location.of(path), None)
    schema, target = full_schema(COLUMNS), destination.table_target("orders")
    with FileWriter(target, destination.file_bytes) as writer:
        for start in range(0, ROWS, CHUNK):
            rows = conform(orders(np.arange(start, min(start + CHUNK, ROWS))), file_schema(schema))
            writer.write(START.date(), pa.table(rows))
    files = verify_files(target.files, writer.written)
    create_table(destination, [add_action(destination.root, "orders", file, schema) for file in files], [], COLUMNS)


def orders(numbers):
    times = pa.array(microseconds(START) + numbers * 1000, TIMESTAMP)
    fields = {
        "order_id": pa.array(numbers),
        "region": pa.array(["eu", "us"]).take(numbers % 2),
        "total": pa.array(numbers % 90_000 / 100).cast(pa.decimal128(12, 2)),
        "weight": pa.array(numbers / 8),
        "placed_at": times,
    }
    members = [part for name, values in fields.items() for part in (f'"{name}": "', values.cast(pa.string()), '", ')]
    bodies = pc.binary_join_element_wise("{", *members, '"note": "Leave the parcel at the side door"}', "")
    constants = {"address": "orders", "priority": 0, "headers": [], "store": "default", "incarnation": "bench"}
    types = full_schema(COLUMNS)
    repeated = {
        name: pa.repeat(pa.scalar(each, types.field(name).type), len(numbers)) for name, each in constants.items()
    }
    return pa.record_batch({"position": numbers, "timestamp": times, "body": bodies, **fields, **repeated})


if __name__ == "__main__":
    main()
