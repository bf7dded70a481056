"""How much of a job's work stays on the driver.

    make bench NAME=driver-share ARGS='[ROW...]'

Each row runs at two sizes, with two executor processes. A share is of the CPU time of all Python processes, without
the driver's start.
"""

import argparse
import asyncio
import json
import shutil
import subprocess
import sys
from pathlib import Path

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from bench.common import MIB, scratch_directory
from bench.spark_bench import filled, judged
from bench.spark_jobs import warmed_up, watch
from forebay.api.jobs.table_schema import parse_schema
from forebay_spark.archive.columns import conform, file_schema, full_schema
from forebay_spark.archive.delta.actions import add_action
from forebay_spark.archive.delta.log import create_table
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.files import FileWriter, verify_files
from forebay_spark.runtime.locations import Location
from support.spark.archive_files import START

MASTER = "local-cluster[2,1,1024]"
TABLE_ROWS = 1_000_000, 10_000_000
FILE_ROWS = 250_000
CUSTOMERS = 1_000_000
ARTICLES = 100_000, 1_000_000
TASK_BYTES_PER_ARTICLE = 32
"""With this, both backlogs are too large for one task."""
CONDITIONS = {
    "erasure-by-column": "customer = 42",
    "erasure-by-body": """contains(try_cast(body AS STRING), '"customer":42,')""",
    "erasure-without-match": "contains(try_cast(body AS STRING), 'nobody')",
}
MAX_ERASURE_SHARE, MAX_COMPACTION_SHARE = 0.1, 0.2
DRIVER = """
import json, sys, time
import forebay_spark.archive.erasure.review
from forebay_spark.__main__ import build_parser
from forebay_spark.archive import delete_rows
from forebay_spark.jobs import compact_spill
from forebay_spark.runtime.session import spark_session

master, job, *arguments = sys.argv[1:]
with spark_session(job, master=master) as spark:
    cpu, began = time.process_time(), time.monotonic()
    if job == "erasure":
        delete_rows(*arguments, spark=spark)
    else:
        assert not compact_spill.run(build_parser([job]).parse_args([job, *arguments]), spark).failures
    print(json.dumps([time.process_time() - cpu, time.monotonic() - began]), flush=True)
    time.sleep(1)  # for a last sample of the workers
"""


def main() -> None:
    known = [*CONDITIONS, "compaction"]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rows", nargs="*", metavar="ROW", help=f"any of {', '.join(known)} (default: all)")
    rows = parser.parse_args().rows or known
    with warmed_up():
        for size in TABLE_ROWS:
            measure_erasures([row for row in rows if row in CONDITIONS], size)
        for size in ARTICLES if "compaction" in rows else ():
            asyncio.run(measure_compaction(size))


def measure_erasures(rows: list[str], size: int) -> None:
    with scratch_directory() as directory:
        if rows:
            write_orders(directory / "table", size)
        for row in rows:
            copy = shutil.copytree(directory / "table", directory / row)
            share = measure(f"{row}, {size:,} rows", "erasure", str(copy), CONDITIONS[row])
            if size == TABLE_ROWS[-1]:
                print(judged(f"{row}-driver", share, MAX_ERASURE_SHARE), flush=True)
            shutil.rmtree(copy)


def write_orders(path: Path, size: int) -> None:
    """Create a table of JSON messages of about 200 bytes, whose customers are in no order."""
    path.mkdir()
    table = Destination.open(Location.of(path), None)
    columns = parse_schema("customer BIGINT")
    schema, target, random = full_schema(columns), table.table_target("orders"), np.random.default_rng(0)
    with FileWriter(target) as writer:
        for first in range(0, size, FILE_ROWS):
            positions = np.arange(first, first + FILE_ROWS)
            customers = pa.array(random.permutation(CUSTOMERS)[:FILE_ROWS])
            token = pa.array(random.integers(1 << 62, size=FILE_ROWS)).cast(pa.string())
            rest = f'","note":"{"Please leave the parcel at the door. " * 4}"}}'
            body = pc.binary_join_element_wise('{"customer":', customers.cast(pa.string()), ',"id":"', token, rest, "")
            times = pa.repeat(START.replace(year=START.year + 100), FILE_ROWS)  # later than the schema
            rows = pa.record_batch({"position": positions, "timestamp": times, "customer": customers, "body": body})
            writer.write(START.date(), pa.table(conform(rows, file_schema(schema))))
            writer.close_files()
    files = verify_files(target.files, writer.written)
    create_table(table, [add_action(table.root, "orders", file, schema) for file in files], [], columns)


async def measure_compaction(size: int) -> None:
    async with filled("articles", size) as (valkey, backlog):
        server = backlog.server
        location = "--service", "outfeed", "--uid", server.uids[f"{server.kind}/{server.name}"], "--url", valkey.url
        arguments = "compact-spill", *location, f"--task-bytes={size * TASK_BYTES_PER_ARTICLE}B"
        share = await asyncio.to_thread(measure, f"compaction, {size:,} articles", *arguments)
    if size == ARTICLES[-1]:
        print(judged("compaction-driver", share, MAX_COMPACTION_SHARE), flush=True)


def measure(title: str, *arguments: str) -> float:
    """Run `DRIVER`, print its figures, and return its share."""
    command = [sys.executable, "-c", DRIVER, MASTER, *arguments]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        driver, *others = watch(process)
        output = process.stdout.read()
    assert process.returncode == 0, output
    cpu, seconds = json.loads(output)
    total = cpu + sum(each.cpu for each in others if each.kind == "workers")
    print(
        f"{title}: {seconds:.1f} s; the driver has {cpu:.2f} of {total:.1f} s of CPU ({cpu / total:.0%}), "
        f"and at most {driver.peak / MIB:.0f} MiB",
        flush=True,
    )
    return cpu / total


if __name__ == "__main__":
    main()
