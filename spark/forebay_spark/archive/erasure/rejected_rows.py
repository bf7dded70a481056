"""Deletes rows from the files of rejected rows, which hold the rows that violated a table's constraints."""

import logging
from collections.abc import Iterator, Mapping
from contextlib import suppress
from functools import cache, partial
from typing import Any

import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]
import pyarrow.parquet as pq  # type: ignore[import-untyped]
from deltalake import DeltaTable

from forebay_spark.archive.columns import conform, utc_dates, with_columns
from forebay_spark.archive.conditions.evaluation import Deletion, logged_deletion, remaining_rows
from forebay_spark.archive.files import UNIQUE_NAME
from forebay_spark.archive.progress import QueueLayout
from forebay_spark.archive.protected_files import table_queues
from forebay_spark.archive.schemas.rows import TableRows
from forebay_spark.archive.schemas.settings import TableOptions
from forebay_spark.archive.table import COMMIT_NAME, LOG, read_entries, table_schema
from forebay_spark.archive.upgrades import earlier_rejected, move_rejected_rows
from forebay_spark.errors import ConditionError
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import Storage
from forebay_spark.storage.base import ConflictError

log = logging.getLogger(__name__)


class RejectedRows:
    """Applies deletions to the rows that were set aside because they violated a table's constraints.

    Those rows are kept in separate files for each queue. Methods raise `ForebayError` and `OSError`.
    """

    def __init__(self, storage: Storage, root: Location) -> None:
        self._storage = storage
        self._root = root
        self._followed = -1

    def follow(self, table: DeltaTable) -> None:
        """Repeat the table's DELETE statements on the rows that were set aside for violating its constraints.

        Each call handles the statements committed since the previous call. The first call handles all that are still in
        the Delta log. A statement whose condition is ambiguous, unchecked or invalid is skipped with a warning.
        """
        versions = range(self._followed + 1, table.version() + 1)
        for version, commit, modified in self._deletions(versions) if next(self._files(), None) else ():
            try:
                self.delete(table, logged_deletion(commit, modified, table_schema(table)))
            except ConditionError:  # its text is personal data, and stays out of the log
                log.warning(
                    "the DELETE of version %d cannot be applied to the rejected rows: repeat it with delete_rows",
                    version,
                )
        self._followed = table.version()

    def delete(self, table: DeltaTable, deletion: Deletion) -> int:
        """Delete the rows that a DELETE matches from the files of rejected rows, and return how many."""
        rules = cache(partial(TableOptions().rows, table))
        return sum(self._delete_from(file, queue, rules(queue), deletion) for queue, file in self._files())

    def rows(self, table: DeltaTable) -> Iterator[pa.Table]:
        """Yield the rejected rows of each file, with the table's current columns. This changes no file."""
        rules = cache(partial(TableOptions().rows, table))
        for queue, file in self._files(may_move=False):
            if rows := self._read(file)[0]:
                yield _completed(rows, queue, rules(queue))

    def _read(self, file: Location) -> tuple[pa.Table | None, str]:
        try:
            data, version = self._storage.read_versioned(file)
            return pq.read_table(pa.BufferReader(data)), version
        except FileNotFoundError, pa.ArrowInvalid:  # a task is still writing it, or was killed
            return None, ""

    def _deletions(self, versions: range) -> Iterator[tuple[int, Mapping[str, Any], float]]:
        """Yield the version, `commitInfo` and time of each DELETE commit in a range of table versions.

        This reads the log files directly. deltalake's `history` counts backward from the latest version, which can
        change at any time when other writers commit.
        """
        for file in self._storage.files(self._root / LOG):
            if COMMIT_NAME.fullmatch(file.location.name) and (version := int(file.location.path.stem)) in versions:
                for entry in read_entries(self._storage, file.location, b'"DELETE"'):
                    if (commit := entry.get("commitInfo") or {}).get("operation") == "DELETE":
                        yield version, commit, file.modified

    def _files(self, *, may_move: bool = True) -> Iterator[tuple[str, Location]]:
        for queue in table_queues(self._storage, self._root):
            layout = QueueLayout(self._root, queue)
            if may_move:
                move_rejected_rows(self._storage, layout)
            for directory in (layout.rejected,) if may_move else (earlier_rejected(layout), layout.rejected):
                listed = self._storage.files(directory)
                yield from ((queue, file.location) for file in listed if UNIQUE_NAME.fullmatch(file.location.name))

    def _delete_from(self, file: Location, queue: str, rules: TableRows, deletion: Deletion) -> int:
        while True:
            with suppress(ConflictError):  # another job has deleted other rows, which must not return
                rows, version = self._read(file)
                if rows is None:
                    return 0
                kept = rows.filter(_remaining(rows, queue, rules, deletion)) if len(rows) else rows
                if not len(kept):
                    self._storage.delete(file)
                elif len(kept) < len(rows):
                    output = pa.BufferOutputStream()
                    pq.write_table(kept, output, store_schema=False)
                    self._storage.replace(file, output.getvalue().to_pybytes(), version)
                return len(rows) - len(kept)


def _completed(rows: pa.Table, queue: str, rules: TableRows) -> pa.Table:
    """Return the rows of a file with all of the table's columns."""
    (batch,) = rows.combine_chunks().to_batches()
    partition = {"queue": pa.repeat(queue, len(batch)), "date": utc_dates(batch["timestamp"])}
    # No backfill reaches these files, so the columns that were added later are read from the bodies.
    added = (col for col in rules.columns if not (col.name in batch.schema.names or col.expression or col.hidden))
    filled = {column.name: rules.read_column(batch[column.source], column) for column in added}
    complete = conform(with_columns(batch, partition | filled), rules.schema)
    if rules.event_time:
        complete = with_columns(complete, {"date": rules.dates(complete)})
    return pa.table(complete)


def _remaining(rows: pa.Table, queue: str, rules: TableRows, deletion: Deletion) -> pa.Array:
    """Return a mask that is true for each row that the deletion keeps."""
    stays = pa.array(remaining_rows(_completed(rows, queue, rules), deletion.condition.sql))
    if deletion.until_ms is not None:
        stays = pc.or_(stays, pc.greater(rows["timestamp"].combine_chunks().cast(pa.int64()), deletion.until_ms * 1000))
    return stays
