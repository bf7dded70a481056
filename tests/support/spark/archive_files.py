"""Archives that tests write directly, without a Store."""

from datetime import UTC, datetime, timedelta
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as pq
from deltalake import write_deltalake

from forebay_spark.archive.columns import PARQUET_FILE_SCHEMA, PARTITION_COLUMNS, TABLE_SCHEMA, file_schema, full_schema
from forebay_spark.archive.delta.actions import add_action
from forebay_spark.archive.delta.log import create_table
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.files import DataFile, FileWriter, verify_files
from forebay_spark.archive.parts import part_name
from forebay_spark.archive.progress import Progress

START = datetime(2026, 3, 1, tzinfo=UTC)
DAY = 86_400


def row(position: int, seconds: float = 0, **columns) -> dict:
    """Return a message that was received some seconds after `START`. Its body is its position."""
    time = START + timedelta(seconds=seconds)
    message = {"address": "orders", "priority": 0, "headers": [], "body": b"%d" % position}
    return {"queue": "orders", "position": position, "timestamp": time, "date": time.date(), **message, **columns}


def write_part(root: Path, rows: list[dict], first: int, last: int | None = None, **options) -> Path:
    """Commit the rows of one queue and date in the format `parquet`, as a file with these indexes of batch 1."""
    queue = rows[0]["queue"]
    file = root / f"queue={queue}" / f"date={rows[0]['date']}" / part_name((1, first), (1, last or first))
    record = root / "_forebay" / queue / "progress.json"
    for each in (file, record):
        each.parent.mkdir(parents=True, exist_ok=True)
    pq.write_table(pa.Table.from_pylist(rows, PARQUET_FILE_SCHEMA), file, **options)
    record.write_bytes(Progress("tests", batch=2).encode())
    return file


def append_to_table(root: Path, rows: list[dict]) -> None:
    """Commit rows to a Delta table with deltalake's own writer."""
    table = pa.Table.from_pylist(rows, TABLE_SCHEMA)
    write_deltalake(root, table, partition_by=[*PARTITION_COLUMNS], mode="append")


def write_rows(destination: Destination, rows: list[dict], schema: pa.Schema = TABLE_SCHEMA) -> DataFile:
    """Write the rows of one queue and date as an uncommitted file of a Delta table."""
    target = destination.table_target(rows[0]["queue"])
    with FileWriter(target) as writer:
        writer.write(rows[0]["date"], pa.Table.from_pylist(rows, file_schema(schema)))
    return verify_files(target.files, writer.written)[0]


def create_with_rows(destination: Destination, *files: list[dict], columns=()) -> None:
    """Create a Delta table as the job does, with a file for each list of rows."""
    root, schema = destination.root, full_schema(columns)
    actions = [add_action(root, rows[0]["queue"], write_rows(destination, rows, schema), schema) for rows in files]
    create_table(destination, actions, [], columns)
