"""Commits batches of messages to an archive of plain Parquet files.

The commits are safe even if an earlier run of the job has lost its lock, and its requests still arrive late. The
progress record, which says how far a queue is archived, is protected by compare-and-swap. Moving and deleting files
cannot be protected in that way, so two rules make a late request harmless:

- Each move is listed in the progress record before it is made, and any later run completes it. A file name therefore
  gets the same content, whichever run moves the file.
- The name of a deleted file is never used for other rows.

A batch takes four steps. If the job is killed after one of them, the next run continues as follows:

1. Executors write to the staging directory, and the driver checks the row counts. The next run deletes the files.
2. The driver lists the files in the progress record, and moves them into place. The next run completes the moves and
   the commit.
3. The driver replaces the record again, which commits the batch. The next run repeats step 4.
4. The driver removes the batch from the queue.
"""

from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from datetime import date
from uuid import uuid4

from forebay.pb.store.v1 import store_pb2 as pb
from forebay_spark.archive.columns import PARQUET_FILE_SCHEMA
from forebay_spark.archive.destination import Count, Destination
from forebay_spark.archive.files import UNIQUE_NAME, DataFile, Target
from forebay_spark.archive.parts import Part, current_parts, find_parts, merge_groups, newer_parts, part_name
from forebay_spark.archive.progress import (
    DATE_PREFIX,
    START_ELSEWHERE,
    ArchiveError,
    Move,
    Progress,
    QueueLayout,
    read_versioned_progress,
)
from forebay_spark.archive.sources import Source
from forebay_spark.archive.table import LOG, is_table
from forebay_spark.archive.tasks import MergeTask
from forebay_spark.archive.upgrades import after_unrecorded_batch, may_have_unrecorded_batch
from forebay_spark.storage import ConflictError


class ParquetArchive:
    """Date-partitioned Parquet files, with a progress record for each queue."""

    found_gaps = ()

    def __init__(self, destination: Destination, *, fenced: bool) -> None:
        """Create the object that writes a Parquet archive at `destination`.

        `fenced` says whether the storage supports conditional writes. Without them, only each queue's lock keeps other
        runs of the job from writing.
        """
        self._destination = destination
        self._fenced = fenced

    def begin_round(self, sources: Collection[Source], seconds: float) -> None:
        """Do nothing, because a Parquet archive commits each queue separately.

        In a Delta table, this call makes the next commit wait for a batch from each of `sources`.
        """

    def end_turn(self, source: Source) -> None:
        """Do nothing, because a Parquet archive commits each queue separately.

        In a Delta table, this call tells a shared commit to stop waiting for the queue.
        """

    @contextmanager
    def open(self, source: Source, positions: pb.GetPositionsResponse) -> Iterator[ParquetLedger]:
        """Lock a queue's directory, complete any interrupted commit, and yield the object that commits its batches."""
        layout = QueueLayout(self._destination.root, source.queue)
        with self._destination.storage.lock(layout.work) as check_lock:
            if is_table(self._destination.storage, layout.root):  # it would never list this run's files
                raise ArchiveError(f"{layout.root} has become a Delta table: restart this job without --format parquet")
            ledger = ParquetLedger(self._destination, layout, check_lock, fenced=self._fenced)
            if ledger.progress.converted:
                raise ArchiveError(
                    f"{layout.root} is being converted to a Delta table: run convert-archive to complete that, "
                    "and then this job again"
                )
            yield ledger

    def maintain(self, count: Count, stopping: Callable[[], bool]) -> None:
        """Do nothing. In a Parquet archive, `ParquetLedger.compact` merges a queue's files under that queue's lock."""


class ParquetLedger:
    """Commits the batches of one queue to a Parquet archive.

    The constructor fences earlier runs, and deletes their uncommitted files.
    """

    def __init__(
        self, destination: Destination, layout: QueueLayout, check_lock: Callable[[], None], *, fenced: bool = True
    ) -> None:
        self._fenced = fenced
        self._destination = destination
        self._storage = storage = destination.storage
        self._layout = layout
        self._check_lock = check_lock
        # Only what is listed before the fence is deleted: no other run can commit it any more.
        staged, listed = storage.files(layout.staging), storage.files(layout.data)
        if any(UNIQUE_NAME.fullmatch(file.location.name) for file in listed):
            raise ArchiveError(
                f"{layout.data} has the files of a Delta table: restore {layout.root / LOG} from a backup"
            )
        found = find_parts(listed)
        self._version: str | None
        stored, self._version = read_versioned_progress(storage, layout, has_parts=bool(found))
        self.progress = stored or Progress.initial(layout.root)
        if self.progress.converted:
            return
        self._check_not_newer(found)
        if stored and may_have_unrecorded_batch(stored):
            self._delete_leftovers(found)
            self._record(after_unrecorded_batch(stored))
        else:
            self._record(self.progress)
            if self.progress.moves:
                self._complete_moves()
                found = find_parts(storage.files(layout.data))
                found = [part for part in found if part.last[0] <= self.progress.batch]  # not those of a later run
            self._delete_leftovers(found)
        for file in staged:
            storage.delete(file.location)

    def refresh(self) -> None:
        """Do nothing, because no other engine writes to a Parquet archive, so there are no undone commits to detect."""

    def rules(self) -> None:
        """Return None: in the format `parquet`, no columns are parsed from message bodies."""

    def target(self) -> Target:
        """Return the staging directory, in which tasks write new files until a commit moves them into place."""
        return Target(self._destination.arrow_files(), self._layout.staging, by_date=False)

    def check_current(self) -> None:
        """Raise `ConflictError` if another job has changed the file that records how far the queue is archived.

        Nothing is checked if the storage does not support conditional writes.
        """
        if self._fenced and self._storage.version(self._layout.progress) != self._version:
            raise ConflictError.at(self._layout.progress)

    def commit(self, progress: Progress, files: Sequence[DataFile] = ()) -> None:
        """Move new files from the staging directory into the archive, and record how far the queue is archived.

        Each file is renamed to contain the batch number.
        """
        numbers = [(progress.batch, index) for index in range(len(files))]
        self._publish(progress, files, list(map(part_name, numbers, numbers, strict=False)))

    def compact(self, count: Count) -> None:
        """Merge small files of the same date."""
        for group in merge_groups(self.parts(), self._destination.file_bytes):
            inputs = [part.location for part in group]
            merged = self._destination.merge(MergeTask(inputs, PARQUET_FILE_SCHEMA, date_of(group[0]), self.target()))
            self._publish(self.progress, [merged], [part_name(group[0].first, group[-1].last)])
            for file in inputs:
                self._storage.delete(file)
            count({"filesCompacted": len(group)})

    def parts(self) -> list[Part]:
        """Return the committed files."""
        return current_parts(find_parts(self._storage.files(self._layout.data)), self.progress.batch)

    def _publish(self, progress: Progress, files: Sequence[DataFile], names: Sequence[str]) -> None:
        moves = tuple(
            Move(file.location.name, f"{DATE_PREFIX}{file.date}/{name}")
            for file, name in zip(files, names, strict=True)
        )
        if moves:
            self._record(replace(self.progress, moves=moves, pending=progress))
        for move in moves:
            self._storage.move(self._layout.staging / move.staged, self._layout.data / move.final)
        self._record(progress)

    def _complete_moves(self) -> None:
        """Finish moving the staged files into the data directory, after an earlier run was interrupted.

        If one of the files no longer exists, undo the operation instead by deleting the files that were already moved.
        """
        layout, moves, pending = self._layout, self.progress.moves, self.progress.pending or self.progress
        for move in moves:
            if self._storage.exists(layout.staging / move.staged):
                self._storage.move(layout.staging / move.staged, layout.data / move.final)
        if not all(self._storage.exists(layout.data / move.final) for move in moves):
            self._record(self.progress)  # unless another run has completed them, and merged the files
            for move in moves:
                self._storage.delete(layout.data / move.final)
            # The rows are still in the queue, or in the inputs of the merge.
            pending = replace(self.progress, batch=pending.batch, moves=(), pending=None)
        self._record(pending)

    def _check_not_newer(self, found: Sequence[Part]) -> None:
        progress = self.progress
        newer = newer_parts(found, progress.batch)
        if not may_have_unrecorded_batch(progress):
            moved = {self._layout.data / move.final for move in progress.moves}
            newer = [part for part in found if part.last[0] > progress.batch and part.location not in moved]
        if newer:
            raise ArchiveError(
                f"{newer[0].location} is newer than {self._layout.progress}: "
                f"restore both from the same backup, or {START_ELSEWHERE}"
            )

    def _delete_leftovers(self, found: Sequence[Part]) -> None:
        """Delete the Parquet files in `found` that are not part of the archive.

        These are the inputs of a merge that was interrupted, and the files of a batch that was never recorded.
        """
        for part in set(found).difference(current_parts(found, self.progress.batch)):
            self._check_lock()
            self._storage.delete(part.location)

    def _record(self, progress: Progress) -> None:
        self._check_lock()
        progress = replace(progress, revision=uuid4().hex)
        if self._fenced:
            self._version = self._storage.replace(self._layout.progress, progress.encode(), self._version)
        else:
            self._storage.write(self._layout.progress, progress.encode())
        self.progress = progress


def date_of(part: Part) -> date:
    """Return the date in the name of the `date=` directory that holds a file. Raises `ArchiveError`."""
    try:
        return date.fromisoformat(part.location.parent.name.removeprefix(DATE_PREFIX))
    except ValueError:
        raise ArchiveError(f"{part.location} is not in a date= directory: move it out of the archive") from None
