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
from pyspark.sql import SparkSession

from forebay.common.object_storage.client import request_seconds
from forebay.common.object_storage.errors import delta_problem
from forebay_spark.archive.columns import PARTITION_COLUMNS, TABLE_SCHEMA, nullable
from forebay_spark.archive.delta.protocol import check_readable
from forebay_spark.archive.progress import LOG as LOG
from forebay_spark.errors import OptionError, StorageError
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import Storage, delta_location

if TYPE_CHECKING:
    from deltalake import DeltaTable, Schema

COMMIT_NAME = re.compile(r"\d{20}\.json")
SCHEMA_PROPERTY = "forebay.schema"
EVENT_TIME_PROPERTY = "forebay.eventTime"
MAX_ERROR_LENGTH = 500
CHECKPOINT_PART_BYTES = 10 << 20
"""Maximum bytes of a checkpoint that deltalake uploads in one request."""
_DESCRIBED = ("position", "timestamp", "store", "incarnation")
OWN_NAME = re.compile(r"part-([0-9a-f]{32}|[\dto-]+)\.parquet")
"""Matches the names of data files that the archive job wrote, for a Delta table or a Parquet archive."""
Partition = tuple[str | None, date | None]
"""The partition values of a Delta data file, as (queue, date).

The archive job always sets both, but other Delta writers may leave them null.
"""


class TableFile(NamedTuple):
    """Describes one data file of a Delta table. A field is None if the file's statistics do not provide it."""

    location: Location
    size: int
    rows: int | None
    queue: str
    date: date
    store: str | None
    """The name of the Store from which the file's messages came.

    It is None if that is unknown, or if they came from several Stores.
    """
    incarnation: str | None
    positions: range | None
    times: tuple[datetime, datetime] | None
    """The earliest and latest receive time of the file's rows, to the millisecond, or None if they are unknown."""
    lacks_bounds: bool = False
    """Whether the Delta log lacks this file's min/max statistics for a column that should have them."""
    is_replaceable: bool = True
    """Whether file merges and backfills may rewrite this file.

    It is False if another Delta writer has written the file with a null partition value. Such a file is rewritten only
    to delete rows.
    """
    logged_path: str = ""
    """The file's path, exactly as it is written in the Delta log.

    Delta writers escape paths differently, so a later log entry for this file must reuse this spelling.
    """

    @property
    def partition(self) -> Partition:
        """The file's queue and date as they are in the log, with None for a null value."""
        has_date = self.is_replaceable or self.date != date.min
        return self.queue or None, self.date if has_date else None


def is_table(storage: Storage, root: Location) -> bool:
    """Return whether a location has a Delta log directory, even one without any commit yet."""
    return storage.is_directory(root / LOG)


def open_table(root: Location, spark: SparkSession | None = None) -> DeltaTable:
    """Open the latest version of an archive's Delta table.

    The S3 settings come from `spark`, if given. Raises `ForebayError` or `OSError`.
    """
    from deltalake import DeltaTable

    uri, options = delta_location(root, spark)
    with delta_errors(f"read the table {root}"):
        table = DeltaTable(uri, storage_options=options)
    check_table(table, root)
    return table


def write_checkpoint(table: DeltaTable, root: Location, spark: SparkSession | None) -> None:
    """Write a Delta checkpoint of the table's loaded version. Call this within `delta_errors`.

    deltalake limits each request to 30 seconds, which is too short to upload a large checkpoint over a slow link. This
    function therefore opens a remote table again with a longer timeout. Other requests keep the short timeout, so that
    a lost request is retried soon.
    """
    from deltalake import DeltaTable

    if not root.is_local:
        uri, options = delta_location(root, spark)
        patient = options | {"timeout": f"{request_seconds(CHECKPOINT_PART_BYTES):.0f}s"}
        table = DeltaTable(uri, table.version(), storage_options=patient)
    table.create_checkpoint()


def check_table(table: DeltaTable, root: Location) -> None:
    """Check that a Delta table is a Forebay archive that this release can read.

    Raises `OptionError` if it lacks an archive's columns or partitioning, and `ArchiveError` if it needs an unsupported
    Delta feature.
    """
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
    except StorageError, TimeoutError:  # the latter is an OSError, but comes from the calling program
        raise
    except Exception as error:
        # deltalake raises the errors of its kernel as plain exceptions.
        if not isinstance(error, DeltaError | OSError) and type(error) is not Exception:
            raise
        cause = " ".join(re.sub(r"\x1b\[[0-9;]*m", "", str(error)).split())
        raise StorageError(delta_problem(cause[:MAX_ERROR_LENGTH], action)) from None


def table_schema(table: DeltaTable) -> pa.Schema:
    """Return the Arrow schema of a Delta table, including its partition columns."""
    return arrow_schema(table.schema())


def arrow_schema(schema: Schema) -> pa.Schema:
    """Convert a Delta table's schema to the Arrow schema used for writing, in which every field is nullable."""
    return pa.schema([(field.name, nullable(field.type)) for field in pa.schema(schema.to_arrow())])


def event_time(table: DeltaTable) -> str:
    """Return the name of the event time column, whose date decides the partition of each row.

    Return "" if the table is partitioned by the time at which messages were received.
    """
    return table.metadata().configuration.get(EVENT_TIME_PROPERTY, "")


def live_paths(table: DeltaTable, root: Location, paths: Collection[str]) -> set[str]:
    """Filter `paths` down to the data files that the loaded version of the table still contains.

    The paths are spelled as in the Delta log.
    """
    return set(_add_actions(table, root, paths)["path"].to_pylist())


def _add_actions(table: DeltaTable, root: Location, paths: Collection[str] | None) -> pa.Table:
    with delta_errors(f"read the table {root}"):
        actions = pa.table(table.get_add_actions(flatten=True))
    if paths is None:
        return actions
    return actions.filter(pc.is_in(actions["path"], pa.array(list(paths), actions["path"].type)))


def table_files(table: DeltaTable, root: Location, paths: Collection[str] | None = None) -> list[TableFile]:
    """Return the data files of the table's loaded version.

    With `paths`, return only the files that have those paths in the Delta log.
    """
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
    """Return the location of the JSON commit file for a table version in the Delta log."""
    return root / LOG / f"{version:020}.json"


def read_entries(storage: Storage, commit: Location, containing: bytes) -> list[dict[str, Any]]:
    """Read a Delta commit file, and return the JSON actions whose line includes the bytes `containing`.

    The result is empty if the file is missing, or if one of those lines is not valid JSON. Raises `OSError`.
    """
    try:
        return [json.loads(line) for line in storage.read(commit).splitlines() if containing in line]
    except FileNotFoundError, ValueError:  # no reader needs this version any more
        return []


def logged_location(root: Location, logged_path: str) -> Location:
    """Convert a file path from the Delta log to a `Location`.

    The path is URL-encoded, and is either absolute or relative to the table's `root`.
    """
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
