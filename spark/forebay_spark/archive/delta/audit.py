"""Detects when another Delta writer, such as delta-spark, has undone a commit of the archive.

An overwritten commit is repeated. Rows that a RESTORE has removed are recorded as a gap, which is a report of messages
that are missing from the archive.

- The job saves a copy of each commit. If the log differs from that copy, the commit was overwritten, and
  `OverwrittenCommit` decides what to repeat. Commits are repeated oldest first, because a later one may depend on an
  earlier one.
- The copy is deleted only after the repair, so the next run can finish the repair if this run is killed.
- Rows that a RESTORE has removed are not added again, because the table's owner has asked for that state. They count as
  missing, since their queues no longer have them either.
- Each gap is recorded once per cause and table version, even if several runs find it.
"""

import logging
import threading
from collections.abc import Iterable
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial

from deltalake import DeltaTable, Transaction

from forebay_spark.archive.cleared_gaps import ClearedGaps
from forebay_spark.archive.delta.actions import append_entries
from forebay_spark.archive.delta.commit_copies import CommitCopy
from forebay_spark.archive.delta.log import Change, DeltaLog, Revision
from forebay_spark.archive.delta.lost_rows import LostRows, removed_rows
from forebay_spark.archive.delta.overwritten_commit import OverwrittenCommit
from forebay_spark.archive.delta.records import EXAMINED, Records, lasting_transaction
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.erasure.deletion import TableDeletion
from forebay_spark.archive.gaps import Cause, Gap, append_gap
from forebay_spark.archive.progress import QueueLayout
from forebay_spark.archive.protected_files import table_queues
from forebay_spark.archive.table import commit_file, read_entries

log = logging.getLogger(__name__)


class Audit:
    """Detects archive commits that another Delta writer has undone.

    A commit whose log file was overwritten is repeated. Rows that a RESTORE has removed are recorded as missing.

    Methods raise `ForebayError` and `OSError`.
    """

    def __init__(self, destination: Destination, delta_log: DeltaLog) -> None:
        self._destination = destination
        self._storage = destination.storage
        self._root = destination.root
        self._log = delta_log
        self._lock = threading.RLock()
        self._examined: int | None = None
        self.is_due = False
        self.restores = 0
        """Number of overwritten commits and RESTORE commands that this object has handled.

        When it grows, a queue may have a new record of missing messages.
        """
        self.found_gaps: list[Gap] = []

    def transactions(self) -> list[Transaction]:
        """Return the Delta `txn` action that records how far the log has been searched for RESTORE commits.

        The next run of the job continues the search from that version. The list is empty if nothing was searched yet.
        """
        return [] if self._examined is None else [lasting_transaction(EXAMINED, self._examined)]

    def run_if_due(self) -> None:
        """Check whether another Delta writer has undone recent commits, but only if `is_due` is true.

        This resets `is_due`.
        """
        with self._lock:
            if self.is_due:
                self.is_due = False
                self.run(thorough=False)

    def run(self, *, thorough: bool) -> None:
        """Repeat the commits that another Delta writer has overwritten, and check new versions for a RESTORE.

        Normally, each commit that this object knows of is checked only when its next check is due. With `thorough`, the
        recent commits of all runs of the job are checked now.
        """
        with self._lock:
            self.repeat_lost_commits(thorough=thorough)
            with self._log.latest() as table:
                latest = table.version()
                examined = table.transaction_version(EXAMINED) if self._examined is None else self._examined
            self._examined = latest if examined is None else min(examined, latest)
            for version in range(self._examined + 1, latest + 1):
                self._examine(version)
                self._examined = version

    def repeat_lost_commits(self, *, thorough: bool) -> None:
        """Repeat the commits that another engine has overwritten, oldest first."""
        with self._log.latest() as table:
            table_id, latest = str(table.metadata().id), table.version()
        lost = self._log.copies.lost(table_id, latest, thorough=thorough)
        if lost and not thorough:  # they must be repeated in their order
            lost = self._log.copies.lost(table_id, latest, thorough=True)
        for copy in lost:
            self._repeat(copy)

    def _repeat(self, copy: CommitCopy) -> None:
        self._log.reload()
        self._examine(copy.version)
        commit = OverwrittenCommit(self._destination, copy.version, self._log.copies.entries(copy))
        gaps: list[Gap] = []

        def prepare(table: DeltaTable) -> Revision | None:
            records = Records(self._storage, self._root, table)
            entries, lost = commit.repeat(table, records)
            gaps[:] = self._add_gaps(records, lost, Cause.COMMIT_OVERWRITTEN, copy.version)
            if commit.is_change_lost:
                queues = table_queues(self._storage, self._root)
                subject = [LostRows(queue, "", "", 0, ()) for queue in queues if records[queue]][:1]
                gaps.extend(self._add_gaps(records, subject, Cause.CHANGE_LOST, copy.version))
            entries += append_entries((), records.write())
            return Revision(entries, commit.condition) if entries else None

        self._log.commit(prepare)
        for condition in commit.deletions:
            TableDeletion(self._destination, self._log, condition).run()
        self._log.copies.delete(copy)
        log.warning(
            "another engine has overwritten version %d of the table, and %s: make it write conditionally",
            copy.version,
            commit.outcome,
        )
        self._report(gaps)

    def _examine(self, version: int) -> None:
        file = commit_file(self._root, version)
        summaries = (entry.get("commitInfo") or {} for entry in read_entries(self._storage, file, b'"RESTORE"'))
        if not any(summary.get("operation") == "RESTORE" for summary in summaries):
            return
        lost = removed_rows(self._destination, read_entries(self._storage, file, b'"path"'))
        gaps: list[Gap] = []
        self._log.commit(partial(self._record_restore, version, lost, gaps))
        self._report(gaps)

    def _record_restore(self, version: int, lost: list[LostRows], gaps: list[Gap], table: DeltaTable) -> Change | None:
        records = Records(self._storage, self._root, table)
        gaps[:] = self._add_gaps(records, lost, Cause.TABLE_RESTORED, version)
        return Change(transactions=[*records.write(), *self.transactions()]) if gaps else None

    def _add_gaps(self, records: Records, lost: Iterable[LostRows], cause: Cause, version: int) -> list[Gap]:
        """Add a gap (record of missing messages) to the progress record of each queue that lost rows.

        A gap that is already recorded is skipped, and so are the rows of queues that no job has archived. Return the
        gaps that were added.
        """
        added = []
        now = datetime.now(UTC).replace(microsecond=0)
        for rows in lost:
            record = records[rows.queue]
            if (store := rows.store_in(record)) is None:  # the table's owner inserted these rows, not a job
                continue
            progress = record[store]
            recorded = {gap.incarnation for gap in progress.gaps if (gap.cause, gap.version) == (cause, version)}
            # Once a vacuum has deleted the files, the same loss can no longer be counted.
            if rows.incarnation in recorded or (recorded and not rows.messages):
                continue
            gap = Gap(now, rows.messages, rows.incarnation, rows.positions, cause=cause, version=version)
            cleared = ClearedGaps(self._storage, QueueLayout(self._root, rows.queue)).last(progress)
            record[store] = replace(progress, gaps=append_gap(progress.gaps, gap, cleared))
            added.append(record[store].gaps[-1])
        return added

    def _report(self, gaps: list[Gap]) -> None:
        self.found_gaps += gaps
        self.restores += 1
        for gap in gaps:
            log.warning("%s; see `forebay spark gaps`", gap.explanation)
