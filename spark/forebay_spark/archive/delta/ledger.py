"""Commits batches of messages to a Delta table, together with how far each queue is archived.

The record of how far a queue is archived is called its progress. Each attempt to commit checks the batch against the
table's latest version:

- If the table's progress already includes the batch, an earlier attempt has succeeded, and nothing is added.
- If the table's progress is not where the batch began, there are two possible causes. A commit may have been
  overwritten, which `Audit` repairs. Or another run of the job is writing, and then the batch is rejected because it
  would duplicate rows.
- The batch must be written again if missing messages were recorded meanwhile, or if the table's columns or constraints
  have changed.
- A batch that took longer than half of the table's file retention period is rejected, because a vacuum may delete its
  uncommitted files.

If several batches share a commit, rejecting one does not affect the others.
"""

import time
from collections.abc import Callable, Sequence
from dataclasses import replace

from deltalake import DeltaTable
from deltalake.transaction import AddAction

from forebay.api.quantities import format_duration
from forebay.common.errors import ForebayError
from forebay_spark.archive.delta.actions import add_action
from forebay_spark.archive.delta.audit import Audit
from forebay_spark.archive.delta.commit_group import CommitGroup, Submission
from forebay_spark.archive.delta.log import Change, DeltaLog
from forebay_spark.archive.delta.properties import retention
from forebay_spark.archive.delta.records import Record, Records
from forebay_spark.archive.destination import Count, Destination, RulesChangedError
from forebay_spark.archive.files import DataFile, Target
from forebay_spark.archive.progress import ArchiveError, Progress
from forebay_spark.archive.schemas.changes import add_optional_columns
from forebay_spark.archive.schemas.rows import TableRows
from forebay_spark.archive.sources import Source
from forebay_spark.archive.table import table_schema
from forebay_spark.errors import BusyError

Batch = Callable[[DeltaTable, Records], Sequence[AddAction]]
"""A function that prepares one queue's batch of messages for a Delta commit.

It checks that the batch is still valid for the given table version, and updates the record of how far the queue is
archived. It returns the actions that add the batch's files.
"""


class TableCommits:
    """The objects that all queues of an archive job share in order to commit to one Delta table.

    They are its log, the check for undone commits, and the grouping of batches into one commit.
    """

    def __init__(self, destination: Destination, log: DeltaLog) -> None:
        self.destination = destination
        self.log = log
        self.audit = Audit(destination, log)
        self.group = CommitGroup(self._commit)

    def records(self, table: DeltaTable) -> Records:
        """Return the records of how far each queue is archived, as of the loaded version of `table`."""
        return Records(self.destination.storage, self.destination.root, table)

    def _commit(self, submissions: Sequence[Submission[Batch]]) -> None:
        def prepare(table: DeltaTable) -> Change | None:
            records = self.records(table)
            actions: list[AddAction] = []
            for submission in submissions:
                try:
                    actions += () if submission.error else submission.batch(table, records)
                except (ForebayError, OSError) as error:
                    submission.error = error
            transactions = records.write()
            return Change(actions, [*transactions, *self.audit.transactions()]) if transactions else None

        self.log.commit(prepare)


class _ProgressChangedError(BusyError):
    """The table's record of how far a queue is archived has changed since this job last saw it."""


class DeltaLedger:
    """Commits the data files of one queue to a Delta table, and tracks how far that queue is archived."""

    progress: Progress
    _rules: TableRows

    def __init__(self, commits: TableCommits, source: Source, rules_of: Callable[[DeltaTable], TableRows]) -> None:
        self._commits = commits
        self._destination = commits.destination
        self._log = commits.log
        self._source = source
        self._rules_of = rules_of
        self._writing_since = 0.0
        self._restores = commits.audit.restores

    def load(self, is_former_name: Callable[[str, Progress], bool]) -> None:
        """Load the record of how far this queue is archived, or commit a new record if there is none.

        Records are kept by Store name. If the Store was renamed, its record is moved to the new name. `is_former_name`
        recognizes such a record.
        """
        queue, store = self._source.queue, self._source.store

        def prepare(table: DeltaTable) -> Change | None:
            records = self._commits.records(table)
            record = records[queue]
            if store in record:
                self.progress = record[store]
                return None
            former = next((name for name, progress in record.items() if is_former_name(name, progress)), None)
            self.progress = Progress.initial(self._destination.root) if former is None else record.pop(former)
            record[store] = self.progress
            return Change(transactions=[*records.write(), *self._commits.audit.transactions()])

        self._log.commit(prepare)

    def refresh(self) -> None:
        """Check whether another Delta writer has undone commits, at most once per pass over the queues.

        If a commit was overwritten or a RESTORE was found, also load this queue's new records of missing messages.
        """
        self._commits.audit.run_if_due()
        if (restores := self._commits.audit.restores) != self._restores:
            self.check_current()
            self._restores = restores

    def rules(self) -> TableRows:
        """Return the settings for turning messages into rows, according to the table's latest version."""
        with self._log.latest() as table:
            self._rules = self._rules_of(table)
        return self._rules

    def target(self) -> Target:
        """Return the directory in which tasks write this queue's new data files.

        The files become part of the Delta table only when they are committed.
        """
        self._writing_since = time.time()
        return self._destination.table_target(self._source.queue)

    def check_current(self) -> None:
        """Raise `BusyError` if the table's record of this queue's progress differs from the one in memory.

        New records of missing messages do not count as a difference, and are loaded.
        """

        def check() -> None:
            with self._log.latest() as table:
                self.progress = self._current(self._commits.records(table)[self._source.queue])

        self._with_repair(check)

    def commit(self, progress: Progress, files: Sequence[DataFile] = ()) -> None:
        """Commit new data files together with the record of how far the queue is archived.

        The same Delta commit may also contain the batches of other queues.
        """
        queue, store = self._source.queue, self._source.store

        def batch(table: DeltaTable, records: Records) -> list[AddAction]:
            if records[queue].get(store) == progress:
                return []
            if (current := self._current(records[queue])) != self.progress:
                self.progress = current
                raise RulesChangedError("the table has recorded a gap meanwhile: run the job again")
            if files:
                self._check_files(table)
            schema = table_schema(table)
            actions = [add_action(self._destination.root, queue, file, schema) for file in files]
            records[queue][store] = progress
            return actions

        if optional := {name for file in files for name in file.optional_columns}:
            self._log.commit(lambda table: add_optional_columns(table, optional, self._rules.schema))
        self._with_repair(lambda: self._commits.group.submit(self._source, batch))
        self.progress = progress

    def compact(self, count: Count) -> None:
        """Do nothing. In a Delta table, `DeltaArchive.maintain` merges the small files of all queues."""

    def _check_files(self, table: DeltaTable) -> None:
        # See `maintenance.vacuum` for why this keeps a vacuum from deleting the files.
        if time.time() - self._writing_since > (limit := retention(table) / 2).total_seconds():
            raise ArchiveError(
                f"a batch took longer than half the table's retention, {format_duration(limit)}: "
                "lower --max-rows-per-batch, or raise --retention"
            )
        if not self._rules.is_valid_under(self._rules_of(table)):
            raise RulesChangedError

    def _current(self, record: Record) -> Progress:
        """Return the queue's progress as stored in the table, which may list more missing messages.

        Raises `BusyError` if it differs from the progress in memory in any other way.
        """
        stored = record.get(self._source.store)
        if stored is None or replace(stored, gaps=self.progress.gaps) != self.progress:
            root = self._destination.root
            raise _ProgressChangedError(f"another run is archiving this queue to {root}: run one at a time")
        return stored

    def _with_repair(self, step: Callable[[], None]) -> None:
        """Call `step`.

        If it finds that the queue's stored progress has changed, repair any overwritten commit and call it once more.
        """
        try:
            step()
        except _ProgressChangedError:
            self._commits.audit.run(thorough=True)
            step()
