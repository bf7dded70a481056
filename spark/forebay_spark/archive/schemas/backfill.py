"""Backfills a Delta table: fills columns of already archived rows by parsing their message bodies.

Other jobs may write to the table meanwhile. These rules apply:

- A column to backfill may be computed from other columns. Those input columns are then filled too, but only where they
  are null. An input that is given in `--schema` is filled like the columns to backfill.
- If a row has no stored body, a computed column is filled only if none of its inputs is null.
- Protobuf returns a default, such as 0, for a field that a body lacks. Without `--allow-nulls`, such a default counts
  as a missing value. It does not replace a stored value, and does not change a value that was computed from a field of
  an earlier schema.
"""

from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import replace

from deltalake import DeltaTable

from forebay_spark.archive.delta.log import DeltaLog, Revision
from forebay_spark.archive.delta.protocol import constraints
from forebay_spark.archive.delta.rewrites import Replacement, Rewrite, in_waves
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.files import verify_files
from forebay_spark.archive.schemas.backfill_task import BackfillTask
from forebay_spark.archive.schemas.rows import TableRows
from forebay_spark.archive.table import TableFile, table_files, table_schema
from forebay_spark.runtime.locations import Location
from forebay_spark.runtime.result import JobResult

TASKS_PER_CORE = 8
"""Number of files per executor core that a backfill rewrites before it commits the results."""
MAX_PASSES = 10
COUNTER_NAMES = ("rows", "bodyErrors", "rowsWithoutBody", "rowsWithKeptValues", "filesRewritten", "filesUnchanged")


class Backfill:
    """One run of a backfill, which fills columns of already archived rows from their message bodies.

    If a file merge or a DELETE replaces a file during the run, a further pass processes that file's partition.
    """

    def __init__(self, destination: Destination, log: DeltaLog, rules: TableRows) -> None:
        self._destination = destination
        self._log = log
        self._rules = rules
        self._done: set[Location] = set()
        self._totals = Counter(dict.fromkeys(COUNTER_NAMES, 0))

    def run(self, selects: Callable[[TableFile], bool]) -> JobResult:
        """Backfill the table's files for which `selects` returns True.

        A file that fails does not stop the others. Raises `ForebayError` or `OSError`.
        """
        files = list(filter(selects, self._pending()))
        odd = [file for file in files if not file.is_replaceable]
        failures = [f"{file.location}: its queue or date is null: set both with UPDATE" for file in odd]
        self._done.update(file.location for file in odd)
        for _ in range(MAX_PASSES):
            files = sorted((file for file in files if file.is_replaceable), key=lambda file: -file.size)
            for file, error in in_waves(files, self._destination.cores * TASKS_PER_CORE, self._rewrite):
                failures.append(f"{file.location}: {error}")
                self._done.add(file.location)
            if not (partitions := {(file.queue, file.date) for file in files if file.location not in self._done}):
                return JobResult(self._totals, failures)
            files = [file for file in self._pending() if (file.queue, file.date) in partitions]
        return JobResult(self._totals, [*failures, "other writers keep replacing the same files: run the job again"])

    def _pending(self) -> list[TableFile]:
        """Return the data files that the backfill has not processed yet.

        This also reloads the table's schema and constraints, which may have changed.
        """
        with self._log.latest() as table:
            self._rules = replace(self._rules, schema=table_schema(table), constraints=constraints(table))
            return [file for file in table_files(table, self._destination.root) if file.location not in self._done]

    def _rewrite(self, files: Sequence[TableFile]) -> None:
        destination = self._destination
        replacement = Replacement(destination.root, data_change=True)
        tasks = [
            BackfillTask(file.location, file.queue, file.date, self._rules, destination.table_target(file.queue))
            for file in files
        ]
        results = dict(zip(files, destination.run_rows(self._rules, tasks), strict=True))
        for file, result in results.items():
            if result.has_changed:
                replacement.rewrites.append(Rewrite([file], verify_files(destination.arrow_files(), result.files)))
            else:
                destination.storage.delete(result.files[0].location)

        def prepare(table: DeltaTable) -> Revision | None:
            if constraints(table) != self._rules.constraints:
                replacement.rewrites.clear()
            return replacement.prepare(table)

        self._log.reload()
        self._log.commit(prepare)
        replaced = {rewrite.old[0] for rewrite in replacement.rewrites}
        for file, result in results.items():
            if file in replaced or not result.has_changed:
                self._done.update([file.location, *(written.location for written in result.files)])
                self._totals.update({**result.figures, "filesRewritten" if result.has_changed else "filesUnchanged": 1})
