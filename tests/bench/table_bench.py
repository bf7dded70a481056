"""Typed tables.

    make bench NAME=table ARGS='[ROWS]'

It archives 100,000 JSON or protobuf orders (times SCALE) into five typed columns, in a Spark session that has done so
before, as that of a continuous job has.

The rivals are the jobs of the last release, and a plain pika and deltalake script. Each
figure is the median of three runs. CPU time includes the driver, the JVM and its workers, but not the Store.
"""

import json
import os
import shutil
import subprocess
import sys
import time
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from itertools import count
from statistics import median

import pika
import psutil
import pyarrow as pa
from deltalake import write_deltalake
from google.protobuf import json_format
from google.protobuf.message_factory import GetMessageClass

from bench.common import ratio_line, scratch_directory
from bench.pipeline_bench import released_code
from support.spark.protobuf_orders import descriptor_set, order_type
from support.spark.queues import blocking_store
from support.store.server import StoreServer

ROWS = int(sys.argv[1]) if sys.argv[1:] else 100_000 * int(os.environ.get("SCALE", "1"))
RUNS = 3
SCRIPT_BATCH = 10_000
SCHEMA = "order_id BIGINT, region STRING, total DECIMAL(12,2), weight DOUBLE, placed_at TIMESTAMP"
COMPUTED = f"{SCHEMA}, code STRING AS sha2(concat(region, order_id), 256)"
PROTO = """
syntax = "proto3";
package shop;
import "google/protobuf/timestamp.proto";
message Order {
  int64 order_id = 1; string region = 2; double total = 3; double weight = 4;
  google.protobuf.Timestamp placed_at = 5; string note = 6; int32 items = 7;
}
"""
DRIVER = """
import json, sys
from forebay_spark.__main__ import build_parser, load_job
from forebay_spark.runtime.session import spark_session
with spark_session("bench", int(sys.argv[1])) as spark:
    for words in map(json.loads, sys.stdin):
        result = load_job(words[0]).run(build_parser(words[:1]).parse_args(words), spark)
        print(json.dumps({**result.values, "failures": result.failures}), flush=True)
"""


def main():
    with scratch_directory() as directory:
        server = StoreServer(directory)
        server.enable_amqp()
        with blocking_store(server) as store:
            measure(Workload(store, directory))


def measure(work):
    with released_code(), session(2) as run:
        released = repeat("archive of the last release", lambda: work.archive(run, SCHEMA))
    with session(2) as run:
        clean = repeat("archive", lambda: work.archive(run, SCHEMA))
        protobuf = repeat("archive of protobuf", lambda: work.archive_protobuf(run))
        misfits = repeat("archive with 5% misfits", lambda: work.archive(run, SCHEMA, with_misfits=True))
        typed_table = work.table
        repeat("archive with a computed column", lambda: work.archive(run, COMPUTED))
        repeat("backfill on two cores", lambda: work.backfill(run, typed_table))
    with session(1) as run:
        clean_on_one = repeat("archive on one core", lambda: work.archive(run, SCHEMA))
        protobuf_on_one = repeat("archive of protobuf on one core", lambda: work.archive_protobuf(run))
        repeat("backfill on one core", lambda: work.backfill(run, typed_table))
    script = repeat("pika and deltalake", work.script)
    print(ratio_line("typed-cpu", ROWS / clean, ROWS / released))
    print(ratio_line("misfits-cpu", ROWS / misfits, ROWS / clean))
    print(ratio_line("protobuf-cpu", ROWS / protobuf, ROWS / clean))
    print(ratio_line("protobuf-cpu-one-core", ROWS / protobuf_on_one, ROWS / clean_on_one))
    print(ratio_line("script-cpu", ROWS / clean, ROWS / script))


def repeat(name, run):
    """Print the medians of a function's CPU and wall seconds after a first call, and return the former."""
    run()
    cpu, wall = map(median, zip(*(run() for _ in range(RUNS)), strict=True))
    print(f"{name}: {cpu:.2f} s of CPU, {wall:.1f} s", flush=True)
    return cpu


@contextmanager
def session(cores):
    """Yield a function that runs a job, checks its figures, and returns its CPU and wall seconds."""

    def used():
        process = psutil.Process(driver.pid)
        return {each.pid: sum(each.cpu_times()[:2]) for each in (process, *process.children(recursive=True))}

    def run(*words, misfits=None):
        before = used()
        began = time.perf_counter()
        print(json.dumps(list(map(str, words))), file=driver.stdin, flush=True)
        figures = json.loads(driver.stdout.readline())
        assert (figures["rows"], figures.get("bodyErrors"), figures["failures"]) == (ROWS, misfits, []), figures
        return sum(seconds - before.get(pid, 0) for pid, seconds in used().items()), time.perf_counter() - began

    command = [sys.executable, "-c", DRIVER, str(cores)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as driver:
        yield run


def order(number, *, fits):
    placed = datetime(2026, 3, 1, tzinfo=UTC) + timedelta(milliseconds=number)
    fields = {"order_id": number, "region": ("eu", "us")[number % 2], "total": number / 100, "weight": number / 8}
    fields["placed_at"] = placed.isoformat() if fits else f"unknown {number}"
    return json.dumps({**fields, "note": "Leave the parcel at the side door", "items": 2}).encode()


def as_protobuf(orders):
    kind = GetMessageClass(order_type(PROTO).descriptor)
    return [json_format.Parse(each, kind()).SerializeToString() for each in orders]


class Workload:
    def __init__(self, store, directory):
        self._store = store
        self._tables = (directory / f"table-{number}" for number in count())
        self._misfits = range(0, ROWS, 20)
        self._clean = [order(number, fits=True) for number in range(ROWS)]
        self._protobuf = as_protobuf(self._clean)
        self._descriptor_set = directory / "order.binpb"
        self._descriptor_set.write_bytes(descriptor_set(PROTO))
        self._mixed = [order(number, fits=number not in self._misfits) for number in range(ROWS)]

    def _fill(self, bodies):
        self.table = next(self._tables)
        queue = self._store.new_queue()
        self._store.publish(queue, bodies)
        return queue

    def archive(self, run, schema, *, with_misfits=False):
        bodies = self._mixed if with_misfits else self._clean
        return self._archive(run, bodies, "--schema", schema, misfits=len(self._misfits) * with_misfits)

    def archive_protobuf(self, run):
        message = "--descriptor-set", self._descriptor_set, "--message", "shop.Order"
        return self._archive(run, self._protobuf, "--schema", SCHEMA, *message, misfits=0)

    def _archive(self, run, bodies, *options, misfits):
        source = "--store", self._store.server.address, "--queue", self._fill(bodies)
        layout = "--max-rows-per-batch", ROWS, "--file-size", "1MiB"  # four tasks, whose files are not merged
        table = "--output", self.table, "--format", "delta", *options
        return run("archive", *source, *table, *layout, misfits=misfits)

    def backfill(self, run, original):
        copy = shutil.copytree(original, next(self._tables))
        return run("backfill", "--output", copy, "--schema", COMPUTED, misfits=len(self._misfits))

    def script(self):
        """Consume, parse, append and acknowledge in batches. A crash would repeat a batch."""
        queue = self._fill(self._clean)
        kinds = {"order_id": pa.int64(), "region": pa.string(), "total": pa.decimal128(12, 2), "weight": pa.float64()}
        schema = pa.schema(
            {**kinds, "placed_at": pa.timestamp("us", "UTC"), "address": pa.string(), "body": pa.binary()}
        )
        before = time.process_time()
        began = time.perf_counter()
        with pika.BlockingConnection(pika.URLParameters(self._store.server.amqp_url)) as connection:
            channel = connection.channel()
            channel.basic_qos(prefetch_count=SCRIPT_BATCH)
            rows = []
            for number, (method, _, body) in zip(range(1, ROWS + 1), channel.consume(queue), strict=False):
                row = json.loads(body)
                row.update(total=Decimal(str(row["total"])), placed_at=datetime.fromisoformat(row["placed_at"]))
                rows.append(row | {"address": method.routing_key, "body": body})
                if len(rows) == SCRIPT_BATCH or number == ROWS:
                    write_deltalake(self.table, pa.Table.from_pylist(rows, schema), mode="append")
                    channel.basic_ack(method.delivery_tag, multiple=True)
                    rows = []
        return time.process_time() - before, time.perf_counter() - began


if __name__ == "__main__":
    main()
