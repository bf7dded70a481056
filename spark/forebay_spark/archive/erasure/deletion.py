"""Deletes the rows that match a SQL condition from a Delta table, while other jobs write to it.

The deletion works in passes. Each pass finds the files with matching rows, rewrites each of them without those rows in
a separate task, and commits the results.

- The first pass covers the files that the table has when the deletion starts. Files added later do not conflict with
  its commit, so a running archive job cannot block it.
- The second pass covers the files that were added during the first.
- A rewritten file is outdated if another writer has replaced the original, or has widened a column's type. It is then
  discarded, and a further pass examines the table's current files.
- The files that a pass writes share a name prefix, so that the uncommitted ones can be found and deleted. They are kept
  if the commit's outcome is unknown, because the commit may still succeed.
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from functools import partial
from traceback import walk_tb
from urllib.parse import unquote
from uuid import uuid4

import pyarrow as pa  # type: ignore[import-untyped]
from deltalake import DeltaTable

from forebay.common.plurals import Count
from forebay_spark.archive.conditions.evaluation import Condition
from forebay_spark.archive.delta.actions import change_data_entry
from forebay_spark.archive.delta.log import DeltaLog, Revision
from forebay_spark.archive.delta.properties import has_change_feed
from forebay_spark.archive.delta.protocol import check_removals
from forebay_spark.archive.delta.rewrites import Replacement, Rewrite
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.erasure.row_filter import FilterTask, StoredFile, matching_files
from forebay_spark.archive.erasure.scanning import TASKS_PER_CORE, scan
from forebay_spark.archive.files import DataFile, verify_files
from forebay_spark.archive.progress import DATE_PREFIX, ArchiveError, QueueLayout
from forebay_spark.archive.table import TableFile, table_files, table_schema
from forebay_spark.errors import BusyError
from forebay_spark.runtime.locations import Location

MAX_PASSES = 10
NULL_PARTITION = "__HIVE_DEFAULT_PARTITION__"
"""Directory name for the rows whose partition column `queue` or `date` is null.

It is Hive's standard name for null, so readers do not mistake it for a partition value.
"""


class TableDeletion:
    """Deletes the rows of a Delta table that match a SQL condition.

    Methods raise `ForebayError` and `OSError`.
    """

    def __init__(self, destination: Destination, log: DeltaLog, condition: Condition) -> None:
        self._destination = destination
        self._root = destination.root
        self._log = log
        self._condition = condition
        self._clean: set[Location] = set()
        self._deleted = 0

    def run(self) -> int:
        """Delete the rows, and return their number."""
        with self._log.latest() as table:
            check_removals(table, self._root, [{"remove": {"dataChange": True}}])
        self._pass()
        for _ in range(MAX_PASSES):
            if self._pass():
                return self._deleted
        raise BusyError(
            f"other writers keep replacing the files of {self._root}, or a pass takes longer than half its retention: "
            f"{Count(self._deleted, 'row is', 'rows are')} deleted, so call delete_rows again for the others"
        )

    def count(self) -> int:
        """Return the number of rows that match, and change nothing."""
        with self._log.latest() as table:
            schema = table_schema(table)
            files = self.candidates(table)
        return sum(kept.false_count for _, kept in self._matching(schema, files))

    def _matching(self, schema: pa.Schema, files: Sequence[TableFile]) -> Iterator[tuple[StoredFile, pa.BooleanArray]]:
        return scan(self._destination, files, partial(matching_files, schema, self._condition.sql))

    def _pass(self) -> bool:
        """Replace each data file that has rows to delete with a copy without those rows.

        Return whether all replacements were committed.
        """
        with self._log.latest() as table:
            schema = table_schema(table)
            has_feed = has_change_feed(table)
            files = {StoredFile.of(file): file for file in self.candidates(table)}
        tag = uuid4().hex[:12]
        tasks = {}
        for file, kept in list(self._matching(schema, list(files.values()))):
            name = files[file].queue if files[file].is_replaceable else NULL_PARTITION
            target = replace(self._destination.table_target(name), tag=tag)
            feed = replace(target, directory=QueueLayout(self._root / "_change_data", name).table_data)
            tasks[files[file]] = FilterTask(file, kept, schema, target, feed if has_feed else None)
        self._clean.update(file.location for file in files.values() if file not in tasks)
        replaced = self._replace(tasks, schema) if tasks else []
        self._deleted += sum(tasks[rewrite.old[0]].kept.false_count for rewrite in replaced)
        self._clean.update(file.location for rewrite in replaced for file in rewrite.new)
        return len(replaced) == len(tasks)

    def candidates(self, table: DeltaTable) -> list[TableFile]:
        """Return the table's files that may still have rows to delete.

        Files that are known to have no match, from an earlier scan or from their statistics, are left out.
        """
        files = [file for file in table_files(table, self._root) if file.location not in self._clean]
        if not self._condition.skipping:
            return files
        try:
            names = {uri.rpartition("/")[2] for uri in table.file_uris(file_pruning_predicate=self._condition.skipping)}
        except Exception as error:
            if not _is_from_deltalake(error):
                raise
            return files  # it skips files only by some types and values
        names |= set(map(unquote, names))
        return [file for file in files if file.location.name in names]

    def _replace(self, tasks: dict[TableFile, FilterTask], schema: pa.Schema) -> list[Rewrite]:
        """Run the tasks that copy files without the deleted rows, and commit the copies.

        Return the replacements that were committed, and delete the copies that were not.
        """
        replacement = Replacement(self._root, data_change=True)
        changes: dict[TableFile, list[DataFile]] = {}

        def revise(table: DeltaTable) -> Revision | None:
            if not set(schema) <= set(table_schema(table)):  # a column was widened
                replacement.rewrites.clear()
            if (revision := replacement.prepare(table)) is None:
                return None
            replaced = (rewrite.old[0] for rewrite in replacement.rewrites)
            feed = [change_data_entry(self._root, old, file) for old in replaced for file in changes[old]]
            return Revision([*revision.entries, *feed], self._condition.text)

        try:
            for old, (copies, changes[old]) in zip(tasks, self._run(list(tasks.values())), strict=True):
                replacement.rewrites.append(Rewrite([old], copies))
        except BaseException:
            self._discard(tasks.values(), ())
            raise
        try:
            self._log.reload()
            self._log.commit(revise)
        except BusyError, ArchiveError:  # after any other error, the commit may still arrive
            self._discard(tasks.values(), ())
            raise
        used = [file for rewrite in replacement.rewrites for file in (*rewrite.new, *changes[rewrite.old[0]])]
        self._discard(tasks.values(), {file.location for file in used})
        return replacement.rewrites

    def _run(self, tasks: Sequence[FilterTask]) -> list[tuple[list[DataFile], list[DataFile]]]:
        destination = self._destination
        size = destination.cores * TASKS_PER_CORE
        results = []
        for start in range(0, len(tasks), size):
            written = destination.run_tasks(tasks[start : start + size])
            access = destination.arrow_files()
            results += [(verify_files(access, copies), verify_files(access, feed)) for copies, feed in written]
        return results

    def _discard(self, tasks: Collection[FilterTask], used: Collection[Location]) -> None:
        """Delete all files that these tasks wrote, even in failed attempts, except those in `used`."""
        storage = self._destination.storage
        targets = (
            (target, task.file.directory_date) for task in tasks for target in (task.target, task.changes) if target
        )
        for directory, tag in {(target.directory / f"{DATE_PREFIX}{day}", target.tag) for target, day in targets}:
            try:
                for file in storage.files(directory):
                    if file.location.name.startswith(f"part-{tag}") and file.location not in used:
                        storage.delete(file.location)
            except OSError as error:  # the vacuum deletes what remains
                if isinstance(error, TimeoutError):  # of the calling program
                    raise


def _is_from_deltalake(error: Exception) -> bool:
    """Return whether deltalake has raised an exception, rather than a signal handler of the calling program."""
    *_, (frame, _) = walk_tb(error.__traceback__)
    return bool(frame.f_globals.get("__name__", "").partition(".")[0] == "deltalake")
