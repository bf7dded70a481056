"""Opens an archive's Delta table, and describes its settings and files."""

import json
import re
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from datetime import date, datetime
from typing import TYPE_CHECKING, Any, NamedTuple
from urllib.parse import unquote

import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]

from forebay.runtime.object_storage.client import request_seconds
from forebay.runtime.object_storage.errors import delta_problem
from forebay_spark.archive.columns import PARTITION_COLUMNS, TABLE_SCHEMA, nullable
from forebay_spark.archive.delta.protocol import check_readable
from forebay_spark.errors import OptionError, StorageError
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import Storage, delta_location

if TYPE_CHECKING:
    from deltalake import DeltaTable, Schema
    from pyspark.sql import SparkSession

LOG = "_delta_log"
COMMIT_NAME = re.compile(r"\d{20}\.json")
SCHEMA_PROPERTY = "forebay.schema"
EVENT_TIME_PROPERTY = "forebay.eventTime"
MAX_ERROR_LENGTH = 500
CHECKPOINT_PART_BYTES = 10 << 20
"""The most that deltalake sends in one request."""
_DESCRIBED = ("position", "timestamp", "store", "incarnation")
OWN_NAME = re.compile(r"part-([0-9a-f]{32}|[\dto-]+)\.parquet")
"""Matches the names of the job's own files, also of converted ones."""
Partition = tuple[str | None, date | None]
"""A queue and a date. Only other engines write null."""


class TableFile(NamedTuple):
    """A file of a table. What its statistics do not say is None."""

    location: Location
    size: int
    rows: int | None
    queue: str
    date: date
    store: str | None
    """Also None if the rows have several."""
    incarnation: str | None
    positions: range | None
    times: tuple[datetime, datetime] | None
    """The first and last time of receipt."""
    lacks_bounds: bool = False
    """Whether a column that should have bounds has none."""
    is_replaceable: bool = True
    """False for the rare files of other engines with a null partition, which only a deletion replaces."""
    logged_path: str = ""
    """Its name in the log. Engines escape names differently, and an action must repeat this one exactly."""

    @property
    def partition(self) -> Partition:
        """The partition as the log has it."""
        has_date = self.is_replaceable or self.date != date.min
        return self.queue or None, self.date if has_date else None


def is_table(storage: Storage, root: Location) -> bool:
    """Return whether there is a Delta table at a location, or the beginning of one."""
    return storage.is_directory(root / LOG)


def open_table(root: Location, spark: "SparkSession | None" = None) -> "DeltaTable":
    """Load the latest version, with the session's settings for S3. Raises `ForebayError` or `OSError`."""
    from deltalake import DeltaTable

    uri, options = delta_location(root, spark)
    with delta_errors(f"read the table {root}"):
        table = DeltaTable(uri, storage_options=options)
    check_table(table, root)
    return table


def write_checkpoint(table: "DeltaTable", root: Location, spark: "SparkSession | None") -> None:
    """Summarize the loaded version. Call it within `delta_errors`.

    deltalake limits a whole request to 30 seconds, which is too short for a large upload on a slow link. Only this
    client gets more, so that the others still repeat a lost request soon.
    """
    from deltalake import DeltaTable

    if not root.is_local:
        uri, options = delta_location(root, spark)
        patient = options | {"timeout": f"{request_seconds(CHECKPOINT_PART_BYTES):.0f}s"}
        table = DeltaTable(uri, table.version(), storage_options=patient)
    table.create_checkpoint()


def check_table(table: "DeltaTable", root: Location) -> None:
    """Raise `OptionError` unless a table is an archive, and `ArchiveError` unless its files can be read as they are."""
    names = {field.name for field in table.schema().fields}
    if tuple(table.metadata().partition_columns) != PARTITION_COLUMNS or not names >= set(TABLE_SCHEMA.names):
        raise OptionError(f"the Delta table {root} is not an archive: specify another location")
    check_readable(table, root)


@contextmanager
def delta_errors(action: str) -> Iterator[None]:
    """Convert deltalake's exceptions to `StorageError`, with a message of one line."""
    from deltalake.exceptions import DeltaError

    try:
        yield
    except StorageError:
        raise
    except Exception as error:
        # It raises the errors of its kernel as plain exceptions.
        if not isinstance(error, DeltaError | OSError) and type(error) is not Exception:
            raise
        cause = " ".join(re.sub(r"\x1b\[[0-9;]*m", "", str(error)).split())
        raise StorageError(delta_problem(cause[:MAX_ERROR_LENGTH], action)) from None


def table_schema(table: "DeltaTable") -> pa.Schema:
    """Return all columns, including the partition columns."""
    return arrow_schema(table.schema())


def arrow_schema(schema: "Schema") -> pa.Schema:
    """Convert a Delta schema to the form in which files are written."""
    return pa.schema([(field.name, nullable(field.type)) for field in pa.schema(schema.to_arrow())])


def event_time(table: "DeltaTable") -> str:
    """Return the column whose date partitions the table, or an empty string for the time of receipt."""
    return table.metadata().configuration.get(EVENT_TIME_PROPERTY, "")


def live_paths(table: "DeltaTable", root: Location, paths: Collection[str]) -> set[str]:
    """Return those of some names in the log whose files are in the loaded version."""
    return set(_add_actions(table, root, paths)["path"].to_pylist())


def _add_actions(table: "DeltaTable", root: Location, paths: Collection[str] | None) -> pa.Table:
    with delta_errors(f"read the table {root}"):
        actions = pa.table(table.get_add_actions(flatten=True))
    if paths is None:
        return actions
    return actions.filter(pc.is_in(actions["path"], pa.array(list(paths), actions["path"].type)))


def table_files(table: "DeltaTable", root: Location, paths: Collection[str] | None = None) -> list[TableFile]:
    """Return the files of the loaded version, or only those with these names in the log."""
    actions = _add_actions(table, root, paths)
    lacks_bounds = pa.repeat(False, len(actions))
    for name in actions.column_names:
        kind, _, column = name.partition(".")
        if kind in ("min", "max") and f"null_count.{column}" in actions.column_names:
            has_values = pc.not_equal(actions[f"null_count.{column}"], actions["num_records"]).fill_null(True)
            lacks_bounds = pc.or_(lacks_bounds, pc.and_(has_values, actions[name].is_null()))
    wanted = [name for name in actions.column_names if name.partition(".")[2] in ("", *PARTITION_COLUMNS, *_DESCRIBED)]
    batches = actions.select(wanted).append_column("lacks_bounds", lacks_bounds).to_batches(1024)
    return [_describe(action, root) for batch in batches for action in batch.to_pylist()]


def commit_file(root: Location, version: int) -> Location:
    """Return the file of a version in the log."""
    return root / LOG / f"{version:020}.json"


def read_entries(storage: Storage, commit: Location, containing: bytes) -> list[dict[str, Any]]:
    """Return the entries of a commit's file that contain some text. Raises `OSError`."""
    try:
        return [json.loads(line) for line in storage.read(commit).splitlines() if containing in line]
    except (FileNotFoundError, ValueError):  # no reader needs this version any more
        return []


def logged_location(root: Location, logged_path: str) -> Location:
    """Return the file that a relative or absolute name in the log refers to."""
    path = unquote(logged_path)
    return Location.parse(path) if re.match(r"\w+:/", path) else root / path


def _describe(action: dict[str, Any], root: Location) -> TableFile:
    def bounds(column: str) -> tuple[Any, Any] | None:
        minimum, maximum = action.get(f"min.{column}"), action.get(f"max.{column}")
        return None if minimum is None or maximum is None else (minimum, maximum)

    def only_value(column: str) -> str | None:
        found = bounds(column)
        return found[0] if found and found[0] == found[1] and not action.get(f"null_count.{column}") else None

    positions = bounds("position")
    has_partition = action["partition.queue"] and action["partition.date"]
    return TableFile(
        logged_location(root, action["path"]),
        action["size_bytes"],
        action["num_records"],
        action["partition.queue"] or "",
        action["partition.date"] or date.min,
        only_value("store"),
        only_value("incarnation"),
        None if positions is None else range(positions[0], positions[1] + 1),
        bounds("timestamp"),
        action["lacks_bounds"],
        bool(has_partition),
        action["path"],
    )
