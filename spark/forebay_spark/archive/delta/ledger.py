"""Commits batches to a Delta table together with the positions of their queues.

Each attempt checks the batch against the table's latest version:

- If that has the batch's progress already, an earlier attempt has succeeded, and nothing is added.
- If it has another progress than the batch started from, a commit was overwritten or another run is writing. The audit
  repairs the first case. In the second, the batch is refused, because it would double rows.
- If a gap was recorded meanwhile, or the rules for rows have changed, the batch must be written again.
- A batch that took more than half the retention is refused, because a vacuum may delete its files.

A refused batch does not keep the other batches of its round from being committed.
"""

import time
from collections.abc import Callable, Sequence
from dataclasses import replace

from deltalake import DeltaTable
from deltalake.transaction import AddAction

from forebay.api.quantities import format_duration
from forebay.runtime import ForebayError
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
"""Checks a batch against a version, and then updates its record and returns its files."""


class TableCommits:
    """What the sources of a job share to commit to one table."""

    def __init__(self, destination: Destination, log: DeltaLog) -> None:
        self.destination = destination
        self.log = log
        self.audit = Audit(destination, log)
        self.group = CommitGroup(self._commit)

    def records(self, table: DeltaTable) -> Records:
        """Return the records of a version."""
        return Records(self.destination.storage, self.destination.root, table)

    def _commit(self, submissions: Sequence[Submission[Batch]]) -> None:
        def prepare(table: DeltaTable) -> Change | None:
            records = self.records(table)
            actions: list[AddAction] = []
            for each in submissions:
                try:
                    actions += () if each.error else each.batch(table, records)
                except (ForebayError, OSError) as error:
                    each.error = error
            transactions = records.write()
            return Change(actions, [*transactions, *self.audit.transactions()]) if transactions else None

        self.log.commit(prepare)


class _ProgressChangedError(BusyError):
    """The table has another progress than the ledger."""


class DeltaLedger:
    """The commits of one source."""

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
        """Find the source's progress, also under a former name of its Store, or record a new one."""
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
        """Audit the table unless another source has done so in this round, and adopt the gaps of a RESTORE."""
        self._commits.audit.run_if_due()
        if (restores := self._commits.audit.restores) != self._restores:
            self.check_current()
            self._restores = restores

    def rules(self) -> TableRows:
        """Return the rules of the latest version."""
        with self._log.latest() as table:
            self._rules = self._rules_of(table)
        return self._rules

    def target(self) -> Target:
        """Return the queue's directory. Files there do not count until they are committed."""
        self._writing_since = time.time()
        return self._destination.table_target(self._source.queue)

    def check_current(self) -> None:
        """Compare the progress with that of the latest version, and adopt its gaps."""

        def check() -> None:
            with self._log.latest() as table:
                self.progress = self._current(self._commits.records(table)[self._source.queue])

        self._with_repair(check)

    def commit(self, progress: Progress, files: Sequence[DataFile] = ()) -> None:
        """Commit the files and a new record in one version, which the batches of other sources may share."""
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
        """Do nothing: the files of all sources are merged together."""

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
        """Return the stored progress, which may have more gaps. Raises `BusyError` if it differs otherwise."""
        stored = record.get(self._source.store)
        if stored is None or replace(stored, gaps=self.progress.gaps) != self.progress:
            root = self._destination.root
            raise _ProgressChangedError(f"another run is archiving this queue to {root}: run one at a time")
        return stored

    def _with_repair(self, step: Callable[[], None]) -> None:
        """Repeat a step that finds another progress, whose cause may be an overwritten commit."""
        try:
            step()
        except _ProgressChangedError:
            self._commits.audit.run(thorough=True)
            step()
