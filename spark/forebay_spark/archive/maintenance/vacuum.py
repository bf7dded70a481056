"""Vacuums a Delta table: deletes its obsolete data files and log versions, whoever wrote them.

- A file that a commit has removed is deleted after the retention period, when no retained version uses it.
- A file that was never committed is deleted once it is older than the retention period. No writer can commit it
  meanwhile, for two reasons. The vacuum makes a commit between choosing and deleting the files, which forces every
  writer to prepare its commit again. Writers then refuse to commit files that are older than half the retention period.
- Unrelated files in the table's directory are not touched.
- Old log versions are deleted last, because the other steps need them. They list the files to delete, and they hold the
  DELETE conditions that must also be applied to the rows that constraints have rejected.
"""

import math
import re
import time
from collections.abc import Callable, Iterator
from datetime import timedelta

from deltalake import DeltaTable

from forebay_spark.archive.delta.log import Change, DeltaLog
from forebay_spark.archive.delta.properties import respelled_retention, retention
from forebay_spark.archive.delta.records import record_number
from forebay_spark.archive.destination import Count, Destination
from forebay_spark.archive.erasure.rejected_rows import RejectedRows
from forebay_spark.archive.maintenance.log_cleanup import clean_log
from forebay_spark.archive.progress import DATE_PREFIX, QUEUE_PREFIX, QueueLayout
from forebay_spark.archive.protected_files import COPY_PREFIX, protected, table_queues
from forebay_spark.archive.table import (
    COMMIT_NAME,
    LOG,
    delta_errors,
    logged_location,
    open_table,
    read_entries,
    table_files,
)
from forebay_spark.archive.upgrades import is_unconverted_part, protect_files, renew_positions
from forebay_spark.runtime.locations import Location

_TABLE_FILE = re.compile(rf"{QUEUE_PREFIX}[^/]+/{DATE_PREFIX}[^/]+/part-[^/]+\.parquet|_change_data/.+\.parquet")
"""Matches the paths of the Delta table's data files and change data files.

A vacuum uses it to recognize files that the log does not mention, such as those of a failed commit.
"""


class Vacuum:
    """Deletes the expired files and versions of a whole table, including queues that are no longer archived.

    It is safe while other writers are running.
    """

    def __init__(self, destination: Destination, log: DeltaLog) -> None:
        self._destination = destination
        self._storage = destination.storage
        self._root = destination.root
        self._log = log
        self._rejected = RejectedRows(destination.storage, destination.root)
        self._removals: dict[Location, set[Location]] = {}

    def run(self, count: Count, stopping: Callable[[], bool]) -> None:
        """Delete the unused data files and the log versions that have passed their respective retention periods.

        Raises `ForebayError` or `OSError`.
        """
        self._log.set_properties(respelled_retention)
        table = open_table(self._root, self._destination.spark)  # listing takes long, and must not delay commits
        kept = retention(table)
        with delta_errors(f"vacuum the table {self._root}"):
            protect_files(self._storage, self._root, table)
            records = list(self._old_records(table, kept))
            files = self._expired_files(table, kept)

        def prepare(latest: DeltaTable) -> Change | None:
            files.difference_update(file.location for file in table_files(latest, self._root))
            # The latest version never expires, and that of a DELETE quotes its condition.
            has_condition = any("predicate" in info.get("operationParameters", {}) for info in latest.history(1))
            return Change() if files or has_condition else None

        self._log.commit(prepare)
        for file in (*files, *records):
            if stopping():
                return
            self._storage.delete(file)
            count({"filesVacuumed": int(file in files)})
        self._rejected.follow(table)  # before the log forgets a DELETE
        # The statistics in old versions quote deleted values. They go last, because they name the files to delete.
        checkpoint = self._log.checkpoint()
        renew_positions(self._log, self._destination.arrow_files(), checkpoint)
        table = open_table(self._root, self._destination.spark)  # the first credentials may have expired
        clean_log(self._storage, self._root, table, stopping)

    def _expired_files(self, table: DeltaTable, kept: timedelta) -> set[Location]:
        """Return the files that a vacuum may delete, because no table version within `kept` uses them.

        Data files that were never committed are included. Unrelated files in the table's directory are not.
        """

        def unused(*, full: bool) -> list[str]:
            hours = math.ceil(kept / timedelta(hours=1))
            return table.vacuum(hours, dry_run=True, enforce_retention_duration=False, full=full)

        paths = {self._root / path: path for path in unused(full=True)}
        matching = (file for file, path in paths.items() if _TABLE_FILE.fullmatch(path))
        files = {file for file in matching if not is_unconverted_part(self._storage, self._root, file)}
        if others := paths.keys() - files:
            files |= others & {*(self._root / path for path in unused(full=False)), *self._removed_earlier(kept)}
        inside = (file for file in files if file.path.is_relative_to(self._root.path) and ".." not in file.path.parts)
        return {file for file in inside if self._storage.exists(file) and not self._storage.is_directory(file)}

    def _removed_earlier(self, kept: timedelta) -> set[Location]:
        """Return the data files that commits older than the duration `kept` have removed from the table.

        This reads the old commits themselves, because checkpoints stop listing such files even if they were never
        deleted.
        """
        commits = [file for file in self._older_files(self._root / LOG, kept) if COMMIT_NAME.fullmatch(file.name)]
        known = self._removals
        self._removals = {file: known[file] if file in known else self._removed_by(file) for file in commits}
        return set[Location]().union(*self._removals.values())

    def _removed_by(self, commit: Location) -> set[Location]:
        entries = read_entries(self._storage, commit, b'"remove"')
        return {logged_location(self._root, entry["remove"]["path"]) for entry in entries if entry.get("remove")}

    def _old_records(self, table: DeltaTable, kept: timedelta) -> Iterator[Location]:
        for queue in table_queues(self._storage, self._root):
            current = record_number(table, queue)
            positions = QueueLayout(self._root, queue).positions
            # The copy of an earlier record can go at once: no engine's vacuum deletes a recent original.
            copies = (file.location for file in self._storage.files(protected(self._root, positions)))
            for file in (*self._older_files(positions, kept), *copies):
                number = file.path.stem.removeprefix(COPY_PREFIX)
                if number.isdecimal() and int(number) < current:
                    yield file

    def _older_files(self, directory: Location, age: timedelta) -> list[Location]:
        limit = time.time() - age.total_seconds()
        return [file.location for file in self._storage.files(directory) if file.modified < limit]
