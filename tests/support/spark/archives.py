"""Runs the archive job without Spark, and reads its result as other programs do."""

import threading
from dataclasses import replace

import pyarrow as pa
import pyarrow.parquet as pq
from deltalake import DeltaTable

from forebay_spark.__main__ import build_parser
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.parts import current_parts, find_parts
from forebay_spark.archive.progress import QueueLayout, parquet_queues, read_progress
from forebay_spark.archive.replay_key import ensure_marks
from forebay_spark.archive.table import is_table, table_files
from forebay_spark.connector.replay_marks import ReplayMarks
from forebay_spark.jobs.archive import archive
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import arrow_files, delta_location, open_storage


class Killed(BaseException):
    """Ends a job at once, as a kill does."""


def run_archive(*arguments, report=lambda status: None, stop=None, **changes):
    """Run the job, with `changes` to its `Destination`."""
    options = build_parser(["archive"]).parse_args(["archive", *map(str, arguments)])
    destination = Destination(options.output, open_storage(None, options.output), file_bytes=options.file_size)
    return archive(options, replace(destination, **changes), report, stop or threading.Event())


def replay_marks(output) -> ReplayMarks:
    root = Location.parse(str(output))
    return ensure_marks(open_storage(None, root), root)


def delta_table(output) -> DeltaTable:
    uri, options = delta_location(Location.parse(str(output)))
    return DeltaTable(uri, storage_options=options)


def table_rows(output, *columns: str) -> list[tuple]:
    """Return some columns of a table, as deltalake reads them, in sorted order."""
    table = delta_table(output).to_pyarrow_dataset().to_table(columns=list(columns))
    return sorted(zip(*table.to_pydict().values(), strict=True), key=repr)


def committed_files(output) -> list[Location]:
    root = Location.parse(str(output))
    storage = open_storage(None, root)
    if is_table(storage, root):
        return [file.location for file in table_files(delta_table(output), root)]
    layouts = [QueueLayout(root, queue) for queue in parquet_queues(storage, root)]
    return [
        part.location
        for layout in layouts
        for part in current_parts(
            find_parts(storage.files(layout.data)), read_progress(storage, layout, has_parts=True).batch
        )
    ]


def read_file(file: Location) -> pa.Table:
    files = arrow_files(file)
    with files.open().open_input_file(files.path(file)) as stream:
        return pq.ParquetFile(stream).read()


def committed_bodies(output) -> list[bytes]:
    """Return the sorted bodies of an archive in either format."""
    return sorted(body for file in committed_files(output) for body in read_file(file)["body"].to_pylist())
