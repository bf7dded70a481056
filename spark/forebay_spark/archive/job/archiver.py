"""Moves the messages of one queue into an archive.

Each batch of messages is written and verified, and then committed together with its queue positions. Only then is it
removed from the queue. After a crash, the job repeats the removal of the last committed batch, and writes the later
messages again.

If messages have disappeared from the queue before they were archived, the batch's commit records that loss. The job
continues, because stopping would only allow more messages to disappear.
"""

import logging
import time
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, nullcontext, suppress
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime

from forebay.api.jobs.table_schema import HIGH_MISFIT_PERCENT
from forebay.common.errors import ForebayError, ServiceError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay_spark.archive.cleared_gaps import ClearedGaps
from forebay_spark.archive.destination import Archive, Count, Destination, Ledger, RulesChangedError
from forebay_spark.archive.files import DataFile, verify_files
from forebay_spark.archive.frontiers import FrontierWriter
from forebay_spark.archive.gaps import Gap, append_gap
from forebay_spark.archive.job.coverage import EMPTY_ROWS, Coverage, shown
from forebay_spark.archive.job.misfits import MisfitShare
from forebay_spark.archive.progress import Progress, QueueLayout
from forebay_spark.archive.replay_key import ensure_marks
from forebay_spark.archive.sources import Source
from forebay_spark.archive.tasks import WriteTask, Written
from forebay_spark.connector.connection import StoreConnection
from forebay_spark.connector.cursor import QueueCursor, ends_of
from forebay_spark.connector.missing import missing_between
from forebay_spark.connector.partitions import plan_partitions
from forebay_spark.connector.ranges import QueueRanges
from forebay_spark.connector.replay_marks import ReplayMarks
from forebay_spark.connector.task_sizes import rows_per_task

log = logging.getLogger(__name__)

TASKS_PER_BATCH = 4
"""Minimum number of Spark tasks among which a maximum-size batch of messages is divided."""


@dataclass(frozen=True)
class ArchiveRun:
    """The settings and objects that all queues share in one run of the archive job."""

    destination: Destination
    archive: Archive
    max_rows: int
    """Maximum rows per batch."""
    fail_on_loss: bool
    """Whether archiving a queue fails if that queue was restored, or was deleted and created again."""
    check_stores: bool = False
    """Whether to test the connection to a Store, with a short timeout, each time a queue's archiver connects."""
    include_replays: bool = False
    clear_gaps_until: datetime | None = None
    frontiers: Mapping[Source, FrontierWriter] = field(default_factory=dict)
    """For each queue, the writer of the file that tells streaming readers how far it is archived.

    Empty in the format `parquet`, which has no streaming readers.
    """
    drops_bodies: bool = False


@dataclass(frozen=True)
class _Session:
    ledger: Ledger
    cursor: QueueCursor
    skipped: ReplayMarks


class QueueArchiver:
    """Moves the messages of one queue of one Store into the archive.

    The connection to the Store stays open between calls. After an error, the next call resumes from the progress that
    is stored in the archive.
    """

    def __init__(
        self,
        run: ArchiveRun,
        source: Source,
        count: Count,
        committing: Callable[[], AbstractContextManager[object]] = nullcontext,
    ) -> None:
        """Create the archiver for one queue.

        `committing` returns a context manager that is entered around each commit. A commit can block while it waits for
        the batches of other queues.
        """
        self._committing = committing
        self._known_gaps: tuple[Gap, ...] = ()
        self._run = run
        self._count = count
        self._resources = ExitStack()
        self._session: _Session | None = None
        layout = QueueLayout(run.destination.root, source.queue)
        self._rejected = layout.rejected
        self._cleared = ClearedGaps(run.destination.storage, layout)
        self._has_rejected = self._has_skipped = False
        self._earlier_gaps: int | None = None
        """The highest gap number that existed when this run started.

        A gap is a numbered record of missing messages, so gaps with higher numbers are new.
        """
        self.gaps: tuple[Gap, ...] = ()
        """The queue's records of missing messages that the user has not cleared."""
        self.source = source
        self.misfits = MisfitShare()
        self._coverage = Coverage()
        self._warned: set[str] = set()
        self.omissions: Mapping[str, Mapping[str, int]] = {}
        self.lag: int | None = None
        self.last_commit: datetime | None = None

    @property
    def new_gaps(self) -> tuple[Gap, ...]:
        """The losses of messages (gaps) that this run has discovered.

        Gaps that the user has already dismissed are left out.
        """
        return tuple(gap for gap in self.gaps if gap.number > (self._earlier_gaps or 0))

    def archive(self, stopping: Callable[[], bool], *, compact: bool) -> None:
        """Move the messages that the queue holds now into the archive.

        With `compact`, also merge the queue's small files afterwards. Raises `ForebayError` or `OSError`.
        """
        try:
            self._session = self._session or self._open()
            self._session.ledger.refresh()
            self._update_gaps(self._session.ledger.progress)
            self._write_batches(self._session, stopping)
            if compact and not stopping():
                self._session.ledger.compact(self._count)
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        """Disconnect from the Store, and release the queue's lock if the archive has the format `parquet`.

        The archive keeps its exclusive right to remove the queue's messages, so consumers still cannot take them.
        """
        self._session = None
        self._resources.close()

    def _open(self) -> _Session:
        run, queue = self._run, self.source.queue
        connection = self._resources.enter_context(StoreConnection(self.source.endpoint))
        if run.check_stores:
            connection.check()
        positions = connection.positions(queue)
        self._observe(positions)
        ledger = self._resources.enter_context(run.archive.open(self.source, positions))
        self.last_commit = ledger.progress.committed_at
        self._load_gaps(ledger.progress)
        cursor = QueueCursor(connection, queue, ledger.progress.ranges, fail_on_loss=run.fail_on_loss, skips_gaps=True)
        cursor.claim(ledger.progress.claim)
        # What another run has archived and removed since the progress was loaded would look like a loss.
        ledger.check_current()
        if cursor.stale:
            # Once this run has reserved positions, a later one could take the old batch for valid, and commit it.
            gap = _gap(cursor.stale, replaced=True)
            self._commit_with_gaps(ledger, replace(ledger.progress, ranges=None), (), [gap])
        marks = ensure_marks(run.destination.storage, run.destination.root)
        return _Session(ledger, cursor, ReplayMarks() if run.include_replays else marks)

    def _load_gaps(self, progress: Progress) -> None:
        if self._run.clear_gaps_until:
            self._cleared.clear(progress, self._run.clear_gaps_until)
        self.gaps = self._cleared.remaining(progress)
        if self._earlier_gaps is None:
            found = self._run.archive.found_gaps
            self._earlier_gaps = max((gap.number for gap in progress.gaps if gap not in found), default=0)
            if self.gaps != self.new_gaps:
                log.warning("%s: earlier runs have recorded gaps: see `forebay spark gaps`", self.source)

    def _update_gaps(self, progress: Progress) -> None:
        if self.gaps or progress.gaps != self._known_gaps:
            self.gaps = self._cleared.remaining(progress)
            self._known_gaps = progress.gaps

    def _write_batches(self, session: _Session, stopping: Callable[[], bool]) -> None:
        cursor, ends = session.cursor, None
        frontier, began = self._run.frontiers.get(self.source), time.time()
        while True:
            last = session.ledger.progress.ranges
            self._count({"messagesFreed": cursor.commit(last)})
            positions = cursor.positions()
            self._observe(positions)
            if stopping():
                return
            previous = cursor.resume(last, positions)
            if ends is None or previous is not last:
                ends = ends_of(positions)
            batch = previous.following(positions, ends, self._run.max_rows)
            if previous is last and (batch.ends, batch.incarnation) == (last.ends, last.incarnation):
                if frontier:
                    frontier.complete(began)
                return
            if frontier:
                frontier.note_attempt()
            batch = cursor.with_last_times(previous, batch)
            results, files = self._write_files(session, batch)
            figures = sum((result.figures for result in results), Counter[str]())
            missing = cursor.count_missing(previous, batch, positions, figures["rows"] + figures["replaysSkipped"])
            gaps = [_gap(last, replaced=True)] if last and previous is not last else []
            if missing.lost:
                gaps.append(_gap(batch, missing.lost, _lossy_ranges(previous, batch, positions, missing.lost)))
            try:
                self._commit(
                    session.ledger, batch, files, max((result.largest_body for result in results), default=0), gaps
                )
            except RulesChangedError:
                self._update_gaps(session.ledger.progress)
                continue
            self._note_misfits(figures)
            self._note_replays(figures)
            self._note_omissions(results)
            figures.update(batches=int(not batch.is_empty), filesWritten=len(files))
            self._count({**figures, "messagesLost": missing.lost, "messagesExpired": missing.expired})
            if frontier:
                frontier.note_commit()

    def _write_files(self, session: _Session, batch: QueueRanges) -> tuple[list[Written], list[DataFile]]:
        if batch.is_empty:
            return [], []
        run, target = self._run, session.ledger.target()
        cores = run.destination.cores
        task_rows = rows_per_task(batch.rows, cores, -(-run.max_rows // max(cores, TASKS_PER_BATCH)))
        rules = session.ledger.rules()
        shared = rules, target, run.destination.file_bytes, self._rejected, session.skipped
        partitions = plan_partitions({self.source.queue: batch}, task_rows)
        try:
            results = run.destination.run_rows(
                rules, [WriteTask(self.source, batch.incarnation, partition, *shared) for partition in partitions]
            )
            verify_files(target.files, [file for result in results for file in result.rejected])
            return results, verify_files(target.files, [file for result in results for file in result.files])
        except ForebayError, OSError:
            with suppress(OSError):
                session.ledger.check_current()  # the claim may be another run's by now
            if session.ledger.progress.ranges is None:  # let the next attempt choose another location
                with suppress(ServiceError):
                    session.cursor.release()
            raise

    def _commit(
        self, ledger: Ledger, batch: QueueRanges, files: Sequence[DataFile], largest_body: int, gaps: Sequence[Gap]
    ) -> None:
        before = ledger.progress
        progress = replace(
            before,
            batch=before.batch + 1,
            ranges=batch,
            largest_body=max(before.largest_body, largest_body),
            committed_at=datetime.now(UTC) if files else before.committed_at,
            includes_replays=self._run.include_replays,
        )
        self._commit_with_gaps(ledger, progress, files, gaps)
        self.last_commit = progress.committed_at

    def _commit_with_gaps(
        self, ledger: Ledger, progress: Progress, files: Sequence[DataFile], gaps: Sequence[Gap]
    ) -> None:
        cleared = self._cleared.last(progress) if gaps else 0
        for gap in gaps:
            progress = replace(progress, gaps=append_gap(progress.gaps, gap, cleared))
        with self._committing():
            ledger.commit(progress, files)
        if gaps:
            self.gaps = tuple(gap for gap in progress.gaps if gap.number > cleared)
            log.warning("%s: the archive has recorded a gap, and continues: see `forebay spark gaps`", self.source)

    def _note_replays(self, figures: Counter[str]) -> None:
        if figures["replaysSkipped"] and not self._has_skipped:
            self._has_skipped = True
            log.warning("%s: replayed messages are not archived again without --include-replays", self.source)

    def _note_omissions(self, results: Sequence[Written]) -> None:
        for result in results:
            if result.coverage.columns != self._coverage.columns:
                self._coverage = Coverage(result.coverage.columns)
            self._coverage.add(result.coverage)
        unread, empty = self._coverage.unread, self._coverage.empty
        if self._run.drops_bodies and unread and "" not in self._warned:
            self._warned.add("")
            log.warning("%s: --drop-bodies is discarding the fields %s", self.source, ", ".join(shown(unread)))
        for name in empty.keys() - self._warned:
            if EMPTY_ROWS <= empty[name] < self._coverage.rows:
                self._warned.add(name)
                log.warning("%s: the column %s has stopped getting values: was its field renamed?", self.source, name)
        self.omissions = {
            "fieldsDiscarded" if self._run.drops_bodies else "fieldsUnread": unread,
            "columnsEmpty": empty,
        }

    def _note_misfits(self, figures: Counter[str]) -> None:
        before = self.misfits.percent or 0
        self.misfits.add(figures["rows"], figures["bodyErrors"])
        if before < HIGH_MISFIT_PERCENT <= (percent := self.misfits.percent or 0):
            log.warning("%s: %d%% of the latest rows do not fit the schema: see body_error", self.source, percent)
        if figures["rowsRejected"] and not self._has_rejected:
            self._has_rejected = True
            log.warning("%s: rows that violate the table's constraints are kept in %s", self.source, self._rejected)

    def _observe(self, positions: pb.GetPositionsResponse) -> None:
        self.lag = sum(level.count for level in positions.levels)


def _gap(batch: QueueRanges, messages: int = 0, positions: Sequence[range] = (), *, replaced: bool = False) -> Gap:
    return Gap(datetime.now(UTC).replace(microsecond=0), messages, batch.incarnation, tuple(positions), replaced)


def _lossy_ranges(
    previous: QueueRanges, batch: QueueRanges, positions: pb.GetPositionsResponse, lost: int
) -> list[range]:
    """Return the ranges of queue positions that contain the lost messages.

    The ranges lie between `previous` and `batch`. They also cover `batch` if more messages were lost than are missing
    between the two.
    """
    starts = [level.start for level in batch.levels]
    ends = starts if missing_between(previous, starts, positions).lost == lost else batch.ends
    return [span for span in map(range, previous.ends, ends, strict=False) if span]
