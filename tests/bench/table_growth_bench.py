"""The CPU time of a table's commits and plans as it grows, and of decoding protobuf. It needs no Spark and no Store.

Run `python -m bench.table_growth_bench` in tests/. Each figure is a median. The share of deltalake is the CPU time
inside its calls that load the log. It counts for all threads of the process, like the total.
"""

import json
import time
from contextlib import ExitStack, contextmanager
from pathlib import Path
from statistics import median
from unittest.mock import patch

import pyarrow as pa
from deltalake import DeltaTable

from bench.common import scratch_directory
from forebay_spark.archive.columns import TABLE_SCHEMA
from forebay_spark.archive.delta.actions import add_action, append_entries
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.table import commit_file, table_schema
from forebay_spark.bodies.parsing import parse_bodies
from forebay_spark.bodies.protobuf_columns import propose_columns
from forebay_spark.history.offsets import Offset
from forebay_spark.history.planner import Planner
from forebay_spark.history.settings import Settings
from forebay_spark.history.tails import Tails
from forebay_spark.runtime.locations import Location
from support.spark.archive_files import create_with_rows, row, write_rows
from support.spark.archives import delta_table
from support.spark.ledgers import advance, open_ledger
from support.spark.protobuf_orders import order_type
from support.spark.real_protobuf import SPANS, SPARKPLUG, ten_metrics, ten_spans

RUNS = 15
MESSAGES = 2000
LOADING_CALLS = "__init__", "update_incremental", "get_add_actions", "transaction_version"


def main():
    for files, commits in ((200, 1), (20_000, 1), (200, 200), (200, 20_000)):
        with scratch_directory() as directory:
            commit, plan = measure_table(directory, files, commits)
        print(f"{files} files, {commits} commits: a commit takes {describe(commit)}, and a plan {describe(plan)}")
    print(f"ten Sparkplug metrics: {measure_bodies(order_type(SPARKPLUG), ten_metrics):.0f} µs a message")
    print(f"ten OpenTelemetry spans: {measure_bodies(SPANS, ten_spans):.0f} µs a message")


def describe(samples):
    own, library = (1000 * median(each) for each in zip(*samples, strict=True))
    return f"{own:.1f} ms and {library:.1f} ms in deltalake"


@contextmanager
def timed(samples):
    """Append the CPU seconds of a block outside deltalake, and those inside."""
    inside = []

    def counting(method):
        def call(*arguments, **options):
            began = time.process_time()
            result = method(*arguments, **options)
            inside.append(time.process_time() - began)
            return result

        return call

    with ExitStack() as patches:
        for name in LOADING_CALLS:
            patches.enter_context(patch.object(DeltaTable, name, counting(getattr(DeltaTable, name))))
        began = time.process_time()
        yield
        samples.append((time.process_time() - began - sum(inside), sum(inside)))


def measure_table(directory, files, commits):
    destination = Destination.open(Location.of(directory), None)
    fill(destination, files, commits)
    ledger = open_ledger(destination)
    settings = Settings.parse({"path": str(directory)})
    planner = Planner(settings, table_schema(delta_table(directory)), Tails())
    offset = Offset(planner.available(Offset({}, None)), None)
    committed, planned = [], []
    for position in range(files, files + RUNS):
        file = write_rows(destination, [message(position)])
        with timed(committed):
            ledger.rules()
            advance(ledger, file)
        with timed(planned):
            start, offset = offset, planner.next_offset(offset, None, None)
            assert len(planner.tasks(start, offset)) == 1
    return committed, planned


def message(position):
    return row(position, store="main", incarnation="a")


def fill(destination, files, commits):
    """Write a log with a checkpoint. Its files do not exist, since neither step may need the earlier ones."""
    create_with_rows(destination)
    action = add_action(destination.root, "orders", write_rows(destination, [message(0)]), TABLE_SCHEMA)
    add = append_entries([action], ())[0]["add"]
    lines = [
        json.dumps(
            {
                "add": add
                | {"path": f"{add['path']}{at}", "stats": add["stats"].replace('"position":0', f'"position":{at}', 2)}
            }
        )
        for at in range(files)
    ]
    for version in range(1, commits + 1):
        text = "\n".join(lines) if version == 1 else json.dumps({"commitInfo": {"operation": "WRITE"}})
        Path(commit_file(destination.root, version).path).write_text(text)
    delta_table(destination.root.path).create_checkpoint()


def measure_bodies(kind, body):
    bodies = pa.array(map(body, range(MESSAGES)), pa.binary())
    columns = propose_columns(kind)
    seconds = []
    for _ in range(3):
        began = time.process_time()
        assert all(part.errors.null_count == len(part.errors) for part in parse_bodies(bodies, columns, message=kind))
        seconds.append(time.process_time() - began)
    return median(seconds) / MESSAGES * 1e6


if __name__ == "__main__":
    main()
