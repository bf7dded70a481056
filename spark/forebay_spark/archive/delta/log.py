"""Writes durable commits to a Delta table's log. It can be used from any thread.

A commit creates the log's next file, on the condition that this file does not exist yet. If another writer has created
it first, the change is prepared again for the new table version. A job that was paused, or a second job, can therefore
neither duplicate nor undo a batch of messages.

The deltalake library reads the log, writes checkpoints, and makes the table's first commit. It is not used for later
commits, because the job needs each commit's exact bytes for its copies, and writes actions that the library's call does
not take.
"""

import json
import logging
import random
import threading
import time
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

from deltalake import CommitProperties, DeltaTable, Schema, Transaction
from deltalake.exceptions import CommitFailedError, DeltaError
from deltalake.transaction import AddAction, create_table_with_add_actions

from forebay.api.jobs.table_schema import Column
from forebay.common.errors import ForebayError
from forebay_spark.archive.columns import PARTITION_COLUMNS, full_schema
from forebay_spark.archive.delta.actions import Entry, append_entries, commit_entry, metadata_entry
from forebay_spark.archive.delta.commit_copies import CommitCopies
from forebay_spark.archive.delta.properties import checkpoint_interval, respelled_retention
from forebay_spark.archive.delta.protocol import check_removals, check_writable
from forebay_spark.archive.delta.statistics import STATISTICS_PROPERTY, bounded_columns
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.files import sync
from forebay_spark.archive.table import LOG, check_table, commit_file, delta_errors, open_table, write_checkpoint
from forebay_spark.errors import BusyError
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import delta_location
from forebay_spark.storage.base import ConflictError

log = logging.getLogger(__name__)


COMMIT_ATTEMPTS = 30
MAX_BACKOFF_SECONDS = 2.0
SYNCED_VERSIONS = 20
"""Maximum number of earlier table versions whose log files are fsynced along with the current version.

The process that wrote those files may have been killed before it could fsync them.
"""


class Change(NamedTuple):
    """A Delta commit that adds new data files, or records how far queues are archived, or both."""

    actions: Sequence[AddAction] = ()
    transactions: Sequence[Transaction] = ()


class Revision(NamedTuple):
    """A commit that changes a table's existing files, schema or properties."""

    entries: Sequence[Entry]
    condition: str = ""
    """The SQL condition of the rows that the commit deletes, or empty if it is not a deletion."""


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
    """Reads and commits to the log of an existing Delta table. Methods raise `ForebayError` and `OSError`."""

    def __init__(self, destination: Destination) -> None:
        self._destination = destination
        self._lock = threading.Lock()
        self._table: DeltaTable | None = None
        self._access: object = None
        self._synced = -1
        self._head: str | None = None
        """The storage's version tag for the log file of the loaded table version.

        If the tag changes, another writer has overwritten that commit.
        """
        self._needs_checkpoint = False
        self.copies = CommitCopies(destination.storage, destination.root)

    @contextmanager
    def latest(self) -> Iterator[DeltaTable]:
        """Yield the latest version of the table, while holding a lock that excludes other threads."""
        root, spark = self._destination.root, self._destination.spark
        with self._lock, delta_errors(f"access the table {root}"):
            table, self._table = self._table, None  # after an error, it is reloaded
            access = delta_location(root, spark)
            # Credentials may be temporary, and deltalake does not notice that a version was overwritten.
            if table is None or access != self._access or self._file_version(table) != self._head:
                table, self._access = open_table(root, spark), access
                self._head = self._file_version(table)
            else:
                self._advance(table)
                check_table(table, root)
            check_writable(table, root)
            self._sync(table.version())
            yield table
            self._table = table

    def reload(self) -> None:
        """Discard the cached table state, so that the Delta log is read again when it is next used.

        This is needed if another engine may have overwritten an earlier commit.
        """
        with self._lock:
            self._table = None

    def commit(self, prepare: Callable[[DeltaTable], Change | Revision | None]) -> None:
        """Call `prepare` with the latest table version, and commit its result as the next version.

        If another writer commits that version first, `prepare` is called again with the newer table. If `prepare`
        returns None, nothing is committed.
        """

        def attempt(table: DeltaTable) -> None:
            if (change := prepare(table)) is None:
                return
            entries = _entries(change)
            check_removals(table, self._destination.root, entries)
            version = table.version() + 1
            data = "".join(f"{json.dumps(entry, separators=(',', ':'))}\n" for entry in entries).encode()
            self._write(version, data)
            self.copies.add(str(table.metadata().id), version, data)
            self._needs_checkpoint |= (version + 1) % checkpoint_interval(table) == 0

        self.update(attempt)
        if self._needs_checkpoint:
            self._needs_checkpoint = False
            try:
                self.checkpoint()
            except TimeoutError:  # of the calling program
                raise
            except (ForebayError, OSError) as error:  # the commit has succeeded nevertheless
                log.warning("the table's log gets no checkpoint this time: %s", error)

    def set_properties(self, choose: Callable[[DeltaTable], Mapping[str, str]]) -> None:
        """Commit the table properties that `choose` returns for the latest version, if it returns any.

        deltalake's own method is avoided because it would also delete old log entries.
        """
        self.commit(lambda table: Revision([metadata_entry(table, chosen)]) if (chosen := choose(table)) else None)

    def update[T](self, operation: Callable[[DeltaTable], T]) -> T:
        """Apply an operation to the latest version, and retry it with backoff if it conflicts with another writer."""
        for attempt in range(COMMIT_ATTEMPTS):
            with self.latest() as table:
                version = table.version()
                try:
                    return operation(table)
                except CommitFailedError, ConflictError:
                    self._advance(table)
                    if table.version() == version:  # not a conflict
                        raise
            time.sleep(random.uniform(0, min(0.02 * 2**attempt, MAX_BACKOFF_SECONDS)))  # noqa: S311
        raise BusyError(f"other writers keep committing to {self._destination.root} first: run fewer jobs on it")

    def checkpoint(self) -> Location:
        """Write a Delta checkpoint of the table's latest version, unless it exists, and return the checkpoint file.

        Earlier versions cannot be deleted from the log without a checkpoint.
        """
        self.reload()
        self.set_properties(respelled_retention)  # or the checkpoint would forget files that are still retained
        with self.latest() as table:
            file = self._destination.root / LOG / f"{table.version():020}.checkpoint.parquet"
            if not self._destination.storage.exists(file):
                write_checkpoint(table, self._destination.root, self._destination.spark)
                self._synced = table.version() - 1
                self._sync(table.version())
        return file

    def _write(self, version: int, data: bytes) -> None:
        """Create the commit file of a version. Raises `ConflictError` if another writer has created it first."""
        storage, file = self._destination.storage, commit_file(self._destination.root, version)
        try:
            storage.replace(file, data, None)
        except ConflictError:
            if storage.read(file) != data:  # otherwise the answer was lost, and the request was repeated
                raise

    def _advance(self, table: DeltaTable) -> None:
        before = table.version()
        table.update_incremental()
        if table.version() != before:
            self._head = self._file_version(table)

    def _file_version(self, table: DeltaTable) -> str | None:
        return self._destination.storage.version(commit_file(self._destination.root, table.version()))

    def _sync(self, version: int) -> None:
        """Flush the latest Delta log files, up to `version`, to disk (fsync) if the table is on a local file system.

        The deltalake library does not flush them itself.
        """
        if not self._destination.root.is_local or version == self._synced:
            return
        directory = Path(self._destination.root.path, LOG)
        numbers = range(max(self._synced + 1, version - SYNCED_VERSIONS, 0), version + 1)
        names = [f"{number:020}.{kind}" for number in numbers for kind in ("json", "checkpoint.parquet")]
        for name in (*names, "_last_checkpoint"):
            with suppress(FileNotFoundError):
                sync(directory / name)
        sync(directory, directory.parent)
        self._synced = version


def _entries(change: Change | Revision) -> list[Entry]:
    if isinstance(change, Change):
        return [commit_entry("WRITE", {"mode": "Append"}), *append_entries(change.actions, change.transactions)]
    summary = commit_entry("DELETE", {"predicate": change.condition}) if change.condition else commit_entry("WRITE", {})
    return [summary, *change.entries]
