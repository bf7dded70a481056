"""Commits to a Delta table by compare-and-swap, durably, from any thread."""

import json
import random
import threading
import time
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import NamedTuple, TypeVar

from deltalake import CommitProperties, DeltaTable, PostCommitHookProperties, Schema, Transaction
from deltalake.exceptions import CommitFailedError, DeltaError
from deltalake.transaction import AddAction, create_table_with_add_actions

from forebay.api.table_schema import Column
from forebay_spark.archive.columns import PARTITION_COLUMNS, full_schema
from forebay_spark.archive.delta_actions import Entry, commit_entry
from forebay_spark.archive.delta_protocol import check_removals, check_writable
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.files import sync
from forebay_spark.archive.statistics import STATISTICS_PROPERTY, bounded_columns
from forebay_spark.archive.table import LOG, check_table, delta_errors, open_table
from forebay_spark.errors import BusyError
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import delta_location
from forebay_spark.storage.base import ConflictError

T = TypeVar("T")

COMMIT_ATTEMPTS = 30
MAX_BACKOFF_SECONDS = 2.0
SYNCED_VERSIONS = 20
"""Versions before the loaded one that are made durable, in case their writer was killed before it did so."""


class Change(NamedTuple):
    """A commit that adds new rows or positions."""

    actions: Sequence[AddAction] = ()
    transactions: Sequence[Transaction] = ()


class Revision(NamedTuple):
    """A commit that changes what a table has. deltalake would encode its paths again, and cannot change a type."""

    entries: Sequence[Entry]


def create_table(
    destination: Destination,
    files: list[AddAction],
    transactions: list[Transaction],
    columns: Sequence[Column] = (),
    *,
    optional: Collection[str] = (),
) -> bool:
    """Commit the first version of a table, and return False if it has one already. Raises `StorageError`."""
    uri, options = delta_location(destination.root, destination.spark)
    schema = full_schema(columns, optional)
    with delta_errors(f"create the table {destination.root}"):
        try:
            create_table_with_add_actions(
                uri,
                Schema.from_arrow(schema),
                files,
                partition_by=list(PARTITION_COLUMNS),
                configuration={STATISTICS_PROPERTY: ",".join(bounded_columns(schema).names)},
                storage_options=options,
                # A retry would replace the table that another run has created meanwhile.
                commit_properties=CommitProperties(max_commit_retries=0, app_transactions=transactions),
            )
        except DeltaError:
            if not DeltaTable.is_deltatable(uri, options):
                raise
            return False
    return True


class DeltaLog:
    """An existing table. Methods raise `ForebayError` and `OSError`."""

    def __init__(self, destination: Destination) -> None:
        self._destination = destination
        self._lock = threading.Lock()
        self._table: DeltaTable | None = None
        self._access: object = None
        self._synced = -1

    @contextmanager
    def latest(self) -> Iterator[DeltaTable]:
        """Lend the latest version of the table to one thread."""
        root, spark = self._destination.root, self._destination.spark
        with self._lock, delta_errors(f"access the table {root}"):
            table, self._table = self._table, None  # after an error, it is reloaded
            access = delta_location(root, spark)
            if table is None or access != self._access:  # credentials may be temporary
                table, self._access = open_table(root, spark), access
            else:
                table.update_incremental()
                check_table(table, root)
            check_writable(table, root)
            self._sync(table.version())
            yield table
            self._table = table

    def commit(self, prepare: Callable[[DeltaTable], Change | Revision | None]) -> None:
        """Commit a change as the very next version after the one that it was prepared for.

        If another writer takes that version, `prepare` is called again. It returns None if nothing is left to do:
        a commit whose answer was lost looks like another writer's.
        """

        def attempt(table: DeltaTable) -> None:
            if (change := prepare(table)) is None:
                return
            version = table.version() + 1
            if isinstance(change, Revision):
                check_removals(table, self._destination.root, change.entries)
                lines = "".join(f"{json.dumps(entry)}\n" for entry in (commit_entry(), *change.entries))
                self._destination.storage.replace(self._file(version, "json"), lines.encode(), None)
                return
            table.create_write_transaction(
                list(change.actions),
                "append",
                table.schema(),
                list(PARTITION_COLUMNS),
                commit_properties=CommitProperties(max_commit_retries=0, app_transactions=list(change.transactions)),
                post_commithook_properties=PostCommitHookProperties(cleanup_expired_logs=False),
            )
            self._sync(version)

        self.update(attempt)

    def update(self, operation: Callable[[DeltaTable], T]) -> T:
        """Apply an operation to the latest version, again and again while it conflicts with other writers."""
        for attempt in range(COMMIT_ATTEMPTS):
            with self.latest() as table:
                version = table.version()
                try:
                    return operation(table)
                except (CommitFailedError, ConflictError):
                    table.update_incremental()
                    if table.version() == version:  # not a conflict
                        raise
            time.sleep(random.uniform(0, min(0.02 * 2**attempt, MAX_BACKOFF_SECONDS)))  # noqa: S311
        raise BusyError(f"other writers keep committing to {self._destination.root} first: run fewer jobs on it")

    def checkpoint(self) -> None:
        """Summarize the latest version, without which no earlier one can ever leave the log."""
        with self.latest() as table:
            file = self._file(table.version(), "checkpoint.parquet")
            if not self._destination.storage.exists(file):
                table.create_checkpoint()
                self._synced = table.version() - 1
                self._sync(table.version())

    def _file(self, version: int, kind: str) -> Location:
        return self._destination.root / LOG / f"{version:020}.{kind}"

    def _sync(self, version: int) -> None:
        """Make a local log durable up to a version, which deltalake does not do."""
        if not self._destination.root.is_local or version == self._synced:
            return
        log = Path(self._destination.root.path, LOG)
        numbers = range(max(self._synced + 1, version - SYNCED_VERSIONS, 0), version + 1)
        names = [f"{number:020}.{kind}" for number in numbers for kind in ("json", "checkpoint.parquet")]
        for name in (*names, "_last_checkpoint"):
            with suppress(FileNotFoundError):
                sync(log / name)
        sync(log, log.parent)
        self._synced = version
