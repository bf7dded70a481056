"""The archive, against the PySpark job that a user would write instead.

    make bench NAME=table-rival ARGS='[ROWS [JOB...]]'

Each job turns the same JSON readings, 100,000 times SCALE, into typed rows on two cores. The rival has Spark's default
settings. It reads the queue through the connector, parses it with `from_json`, and writes Parquet files. Unlike the
archive, it has no transaction log, and leaves the messages in the queue.

Each job runs once, in a new process. It first handles one small task per core, which counts as its start. CPU time
includes the driver, the JVM and its workers, but not the Store.
"""

import json
import os
import subprocess
import sys
from itertools import batched

import psutil
import pyarrow.dataset as ds
from deltalake import DeltaTable

from bench.common import ratio_line, scratch_directory
from forebay.client import make_message
from forebay_spark.connector.task_sizes import MIN_TASK_ROWS
from support.spark.queues import blocking_store
from support.store.server import StoreServer

ROWS = int(sys.argv[1]) if sys.argv[1:] else 100_000 * int(os.environ.get("SCALE", "1"))
START_ROWS = 2 * MIN_TASK_ROWS
FIELDS = "n BIGINT, at TIMESTAMP, battery INT, temperature DOUBLE, humidity DOUBLE, state STRING, online BOOLEAN"
DEVICE = "split_part(address, '.', 2)"
BODY = (
    b'{"n": %d, "at": "2026-03-01T12:%02d:%02dZ", "battery": 90, "temperature": %.2f, "humidity": %.1f, '
    b'"state": "ON", "online": true}'
)
ARCHIVE = """
import json, sys
from forebay_spark.__main__ import build_parser, load_job
from forebay_spark.runtime.session import spark_session
with spark_session("bench", 2) as spark:
    for store, queue, output, schema, _ in map(json.loads, sys.stdin):
        words = ["archive", "--store", store, "--queue", queue, "--output", output, "--schema", schema]
        result = load_job("archive").run(build_parser(words[:1]).parse_args(words), spark)
        assert not result.failures and not result.values["bodyErrors"], result
        print("done", flush=True)
"""
RIVAL = """
import json, sys
from pyspark.sql import SparkSession, functions as sql
from forebay_spark.connector import start_session
spark = start_session(SparkSession.builder.master("local[2]"))
for store, queue, output, schema, expressions in map(json.loads, sys.stdin):
    rows = spark.read.format("forebay.store").options(store=store, queues=queue).load()
    rows = rows.withColumn("parsed", sql.from_json(sql.col("body").cast("string"), schema))
    rows = rows.selectExpr("*", "parsed.*", "to_date(timestamp) AS date", *expressions).drop("parsed")
    rows.write.partitionBy("date").parquet(output)
    print("done", flush=True)
"""
JOBS = {
    "rival": (RIVAL, FIELDS, []),
    "rival-computed": (RIVAL, FIELDS, [f"{DEVICE} AS device"]),
    "archive": (ARCHIVE, FIELDS, []),
    "archive-computed": (ARCHIVE, f"{FIELDS}, device STRING AS {DEVICE}", []),
    "archive-topic": (ARCHIVE, f"{FIELDS}, device STRING FROM $topic[1]", []),
}
RATIOS = [
    ("archive", "rival"),
    ("archive-computed", "rival-computed"),
    ("archive-computed", "archive"),
    ("archive-topic", "archive"),
]


def main():
    names = sys.argv[2:] or list(JOBS)
    seconds = {}
    with scratch_directory() as directory, blocking_store(StoreServer(directory)) as store:
        prefixes = {"first": START_ROWS, "meters": ROWS}
        queues = {name: [store.new_queue(bindings=[f"{prefix}.#"]) for prefix in prefixes] for name in names}
        for prefix, count in prefixes.items():
            for numbers in batched(range(count), 50_000, strict=False):
                publish(store, prefix, numbers)
        for name in names:
            runs = [(store.server.address, queue, str(directory / f"table-{queue}")) for queue in queues[name]]
            start, total = measure(*JOBS[name], runs)
            assert count_rows(runs[1][2]) == ROWS
            seconds[name] = total - start
            print(f"{name}: {total:.1f} s of CPU, {seconds[name]:.1f} s without the start", flush=True)
    for ours, rival in RATIOS:
        if {ours, rival} <= seconds.keys():
            print(ratio_line(f"{ours}/{rival}", ROWS / seconds[ours], ROWS / seconds[rival]))


def publish(store, prefix, numbers):
    async def send(client):
        await client.publish_many(
            make_message(f"{prefix}.m{n % 200}", BODY % (n, n // 60 % 60, n % 60, n % 1000 / 50, n % 701 / 10))
            for n in numbers
        )

    store.call(send)


def measure(program, schema, expressions, runs):
    """Yield the CPU seconds that a new driver and its descendants have used after each run."""
    command = [sys.executable, "-c", program]
    environment = os.environ | {"SPARK_LOCAL_IP": "127.0.0.1"}
    with psutil.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=environment) as driver:
        for run in runs:
            print(json.dumps([*run, schema, expressions]), file=driver.stdin, flush=True)
            assert driver.stdout.readline() == "done\n"
            yield sum(sum(each.cpu_times()[:4]) for each in (driver, *driver.children(recursive=True)))


def count_rows(path):
    is_table = DeltaTable.is_deltatable(path)
    return (DeltaTable(path).to_pyarrow_dataset() if is_table else ds.dataset(path)).count_rows()


if __name__ == "__main__":
    main()
