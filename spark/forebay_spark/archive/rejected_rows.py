"""Deletes rows from the files that hold what a table's constraints did not admit."""

import json
import logging
import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from functools import cache, partial
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]
import pyarrow.parquet as pq  # type: ignore[import-untyped]
from deltalake import DeltaTable, write_deltalake

from forebay_spark.archive.columns import conform, utc_dates, with_columns
from forebay_spark.archive.delta_settings import TableOptions
from forebay_spark.archive.files import UNIQUE_NAME
from forebay_spark.archive.progress import WORK, ArchiveError, QueueLayout
from forebay_spark.archive.rows import TableRows
from forebay_spark.archive.table import COMMIT_NAME, LOG, delta_errors, read_entries
from forebay_spark.errors import StorageError
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import Storage
from forebay_spark.storage.base import ConflictError

log = logging.getLogger(__name__)

_INDEX = "forebay_row_index"
_SPARK_COLUMN_ID = re.compile(r"#\d+L?")
_DATE = re.compile(r"\d{4}-\d\d-\d\d")
_SPARK_TOKEN = re.compile(r"[(),]|[^ (),]+")
_EXACT_SPARK_TOKEN = re.compile(
    rf"<=>|[<>]=?|=|[(),]|AND|OR|NOT|IN|true|false|0|-?[1-9]\d*|{_DATE.pattern}|[A-Za-z_]\w*{_SPARK_COLUMN_ID.pattern}"
)
"""delta-spark logs literals without quotes, so that a string can pass for a column, a number or a subtraction."""


class Deletion(NamedTuple):
    """A DELETE statement."""

    condition: str
    until_ms: int | None = None
    """The time of its commit. It does not apply to the messages that were received later."""


class RejectedRows:
    """The rejected rows of all queues of a table. Methods raise `ForebayError` and `OSError`."""

    def __init__(self, storage: Storage, root: Location) -> None:
        self._storage = storage
        self._root = root
        self._followed = -1

    def follow(self, table: DeltaTable) -> None:
        """Apply the DELETE statements that the table has committed since the last call, or that its log still has."""
        versions = range(self._followed + 1, table.version() + 1)
        for version, commit, modified in self._deletions(versions) if next(self._files(), None) else ():
            try:
                self.delete(table, _deletion(commit, modified))
            except _ConditionError:  # its text is personal data, and stays out of the log
                log.warning(
                    "the DELETE of version %d cannot be applied to the rejected rows: repeat it with delete_rows",
                    version,
                )
        self._followed = table.version()

    def delete(self, table: DeltaTable, deletion: Deletion) -> int:
        """Rewrite the files that have matching rows, and return the number of those rows."""
        rules = cache(partial(TableOptions().rows, table))
        return sum(self._delete_from(file, queue, rules(queue), deletion) for queue, file in self._files())

    def _deletions(self, versions: range) -> Iterator[tuple[int, Mapping[str, Any], float]]:
        """Read the log itself, because deltalake's history is counted back from an end that other writers move."""
        for file in self._storage.files(self._root / LOG):
            if COMMIT_NAME.fullmatch(file.location.name) and (version := int(file.location.path.stem)) in versions:
                for entry in read_entries(self._storage, file.location, b'"DELETE"'):
                    if (commit := entry.get("commitInfo") or {}).get("operation") == "DELETE":
                        yield version, commit, file.modified

    def _files(self) -> Iterator[tuple[str, Location]]:
        for queue in self._storage.directories(self._root / WORK):
            listed = self._storage.files(QueueLayout(self._root, queue).rejected)
            yield from ((queue, file.location) for file in listed if UNIQUE_NAME.fullmatch(file.location.name))

    def _delete_from(self, file: Location, queue: str, rules: TableRows, deletion: Deletion) -> int:
        while True:
            with suppress(ConflictError):  # another job has deleted other rows, which must not return
                try:
                    data, version = self._storage.read_versioned(file)
                    rows = pq.read_table(pa.BufferReader(data))
                except (FileNotFoundError, pa.ArrowInvalid):  # a task is still writing it, or was killed
                    return 0
                kept = rows.filter(_remaining(rows, queue, rules, deletion)) if len(rows) else rows
                if not len(kept):
                    self._storage.delete(file)
                elif len(kept) < len(rows):
                    output = pa.BufferOutputStream()
                    pq.write_table(kept, output, store_schema=False)
                    self._storage.replace(file, output.getvalue().to_pybytes(), version)
                return len(rows) - len(kept)


class _ConditionError(ArchiveError):
    """The log does not state a condition exactly, or deltalake cannot evaluate it."""


def _deletion(commit: Mapping[str, Any], modified: float) -> Deletion:
    """Read a commit. Raises `_ConditionError`, because a guess could delete other rows."""
    condition = (commit.get("operationParameters") or {}).get("predicate")
    if str(commit.get("engineInfo") or commit.get("clientVersion")).startswith("delta-rs"):
        condition = condition or "true"
    else:
        condition = _spark_condition(condition)
    return Deletion(condition, commit.get("timestamp") or int(modified * 1000))


def _spark_condition(logged: Any) -> str:
    """Translate delta-spark's JSON list of conditions. Other engines, such as Trino, log no condition at all."""
    try:
        parts = json.loads(logged)
    except (TypeError, ValueError, RecursionError):
        parts = None
    if not isinstance(parts, list):
        raise _ConditionError("the commit has no condition in a known form")
    condition = " AND ".join(f"({part})" for part in parts) or "true"
    if not all(map(_EXACT_SPARK_TOKEN.fullmatch, _SPARK_TOKEN.findall(condition))):
        raise _ConditionError("the logged condition is ambiguous")
    return _DATE.sub(r"'\g<0>'", _SPARK_COLUMN_ID.sub("", condition))


def _remaining(rows: pa.Table, queue: str, rules: TableRows, deletion: Deletion) -> pa.Array:
    """Return whether each row stays. A scratch table gives the condition the meaning that it has in Delta."""
    (batch,) = rows.combine_chunks().to_batches()
    partition = {"queue": pa.repeat(queue, len(batch)), "date": utc_dates(batch["timestamp"])}
    complete = conform(with_columns(batch, partition), rules.schema)
    if rules.event_time:
        complete = with_columns(complete, {"date": rules.dates(complete)})
    numbered = complete.append_column(_INDEX, pa.array(np.arange(len(batch))))
    with TemporaryDirectory(prefix="forebay-") as directory:
        with delta_errors("examine rejected rows"):
            write_deltalake(directory, pa.table(numbered))
            scratch = DeltaTable(directory)
        try:
            with delta_errors("apply the condition to rejected rows"):
                scratch.delete(deletion.condition)
        except (StorageError, ValueError) as error:
            raise _ConditionError(str(error)) from None
        remaining = [pq.ParquetFile(uri).read([_INDEX])[_INDEX].combine_chunks() for uri in scratch.file_uris()]
    stays = pc.is_in(numbered[_INDEX], pa.chunked_array(remaining, pa.int64()).combine_chunks())
    if deletion.until_ms is not None:
        stays = pc.or_(stays, pc.greater(batch["timestamp"].cast(pa.int64()), deletion.until_ms * 1000))
    return stays
