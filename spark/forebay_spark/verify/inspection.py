"""Verifies a service's message store with Spark, in two stages.

The first stage reads the files of the data directory, and shuffles the rows by message ID. The second checks each
message.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import partial, reduce
from itertools import chain, zip_longest
from operator import add

import numpy as np
from pyspark import RDD, Accumulator, StorageLevel
from pyspark.sql import SparkSession

from forebay.msgstore.errors import SnapshotError
from forebay.runtime.python_gc import collection_paused
from forebay_spark.errors import JobError, OptionError
from forebay_spark.runtime.progress import progress
from forebay_spark.sources.data_directory import DataDirectory, DriverView
from forebay_spark.sources.message_files import MessageFiles
from forebay_spark.sources.message_queues import QueueEntries
from forebay_spark.sources.message_references import FeedReferences
from forebay_spark.sources.message_snapshot import MessageSnapshot
from forebay_spark.sources.messages import MessageTable
from forebay_spark.verify.findings import Findings
from forebay_spark.verify.reference_checker import ReferenceChecker
from forebay_spark.verify.result import VerifyResult
from forebay_spark.verify.rows import (
    ROW,
    PackedRows,
    RowKind,
    Rows,
    damage_findings,
    partition_rows,
    to_rows,
    unpack_rows,
)

MAX_RESCANS = 10
"""Maximum passes over the message files while garbage collection keeps moving records to new ones."""
PARTS_PER_CORE = 2
"""Target number of Spark tasks per core, both for reading the message store and for checking the messages.

This is enough for all cores to finish at about the same time.
"""
FLUSH_ROWS = 1 << 20
"""Approximate number of rows that a task buffers before it emits them."""
MAX_BUCKET_BYTES = 1 << 30
"""Approximate maximum bytes of message files that one shuffle partition of the verification covers.

The limit ensures that the data about one partition's messages fits in a worker's memory.
"""
BucketedRows = RDD[tuple[int, PackedRows | Findings]]
"""The RDD that the read stage of a verification produces, as (bucket number, data) pairs.

The data is either rows about messages, assigned to buckets by message ID, or a report of damage. All such reports go to
bucket 0.
"""


@dataclass(frozen=True)
class ReadTask:
    """A Spark task that reads one part of a message store for verification, such as some message files."""

    kind: RowKind
    table: MessageTable
    part: object

    def run(self, buckets: int) -> Iterator[tuple[int, PackedRows | Findings]]:
        """Read this task's part of a table, and yield its rows, divided into `buckets` by message ID.

        Findings about damage are yielded for bucket 0.
        """
        rows: list[Rows] = [np.empty(0, ROW)]
        buffered = 0
        with collection_paused():
            for batch in self.table.batches(self.part):
                rows.append(to_rows(batch, self.kind))
                if (found := damage_findings(batch)) != Findings():
                    yield 0, found
                buffered += len(rows[-1])
                if buffered >= FLUSH_ROWS:
                    yield from partition_rows(np.concatenate(rows), buckets)
                    rows, buffered = rows[:1], 0
        yield from partition_rows(np.concatenate(rows), buckets)


class StoreInspection:
    """One verification run over a data directory."""

    def __init__(self, spark: SparkSession, directory: DataDirectory) -> None:
        self._context = spark.sparkContext
        self._directory = directory
        self._sizes = directory.sizes()
        self._view = DriverView.of(directory.path)
        self._parts = self._context.defaultParallelism * PARTS_PER_CORE
        self._buckets = max(self._parts, sum(self._sizes.values()) // MAX_BUCKET_BYTES)
        self._persisted: list[BucketedRows] = []

    def result(self) -> VerifyResult:
        """Read and verify the whole message store, and return the result.

        Raises `OptionError` if there is nothing to verify, and `FormatError` if the files have a newer format. It can
        also raise `JobError`.
        """
        if self._directory.feed is None and not self._directory.queues:
            raise OptionError(
                f"{self._directory.path} has no feed log and no queues: specify a service's data directory"
            )
        shutdown_id = self._directory.shutdown_id
        try:
            findings = self._inspect_stopped() if shutdown_id else self._inspect_running()
        except SnapshotError as error:
            snapshot_damage = Findings(damage=frozenset({f"{self._directory.snapshot}: {error}"}))
            findings = self._inspect_running() + snapshot_damage
        if shutdown_id != self._directory.shutdown_id:  # a service was started meanwhile
            findings = self._inspect_running()
        return findings.result(self._sizes)

    def close(self) -> None:
        """Release the data that the executors have cached."""
        for bucketed in self._persisted:
            bucketed.unpersist()

    def _inspect_stopped(self) -> Findings:
        """Verify a message store that was shut down cleanly.

        Its files do not change, so the message files, the references and the index are all read in parallel.
        """
        references = self._owners(RowKind.OWNERS) + self._tasks(RowKind.COUNTED, MessageSnapshot(self._directory))
        # Alternating keeps both the disk and the cores busy: the message files need the one, the references the other.
        work = [task for task in chain.from_iterable(zip_longest(self._records(0), references)) if task]
        bucketed, done = self._distribute(work)
        with progress("parts", len(work), lambda: done.value):
            return self._check(ReferenceChecker(owners_read_twice=False, has_index=True), bucketed)

    def _inspect_running(self) -> Findings:
        """Verify a message store whose service may be running.

        The references to messages are read twice: before and after the message files. A message is expected to be in
        the files only if it is referenced both times.
        """
        bucketed, _ = self._read(self._owners(RowKind.OWNERS))
        records = list(self._all_records())
        later, _ = self._read(self._owners(RowKind.LATER))
        return self._check(
            ReferenceChecker(owners_read_twice=True, has_index=False), self._context.union([bucketed, *records, later])
        )

    def _all_records(self) -> Iterator[BucketedRows]:
        """Read the records in all message files.

        In a running store, garbage collection may move records to new files during the read. The new files are then
        read in further passes.
        """
        first = 0
        for _ in range(MAX_RESCANS):
            sizes = {number: size for number, size in self._directory.sizes().items() if number >= first}
            self._sizes |= sizes
            bucketed, findings = self._read(self._records(first))
            yield bucketed
            if not findings.deleted_files:
                return
            first = max(sizes) + 1
        raise JobError(
            f"{self._directory.path}: garbage collection moves messages faster than they can be read: "
            "verify a snapshot of the volume instead"
        )

    def _owners(self, kind: RowKind) -> list[ReadTask]:
        return self._tasks(kind, FeedReferences(self._directory)) + self._tasks(kind, QueueEntries(self._directory))

    def _records(self, first: int) -> list[ReadTask]:
        return self._tasks(RowKind.RECORD, MessageFiles(self._directory, first))

    def _tasks(self, kind: RowKind, table: MessageTable) -> list[ReadTask]:
        return [ReadTask(kind, table, part) for part in table.parts(self._parts)]

    def _read(self, work: list[ReadTask]) -> tuple[BucketedRows, Findings]:
        """Run the Spark tasks that read the message store, and cache their output on the executors' disks.

        Return the cached RDD, and the combined reports of damaged or deleted files.
        """
        bucketed, done = self._distribute(work)
        self._persisted.append(bucketed.persist(StorageLevel.DISK_ONLY))
        with progress("parts", len(work), lambda: done.value):
            return bucketed, reduce(add, bucketed.values().filter(_is_findings).collect(), Findings())

    def _distribute(self, work: list[ReadTask]) -> tuple[BucketedRows, Accumulator[int]]:
        """Return an RDD that runs the read tasks when evaluated, and an accumulator that counts finished tasks."""
        done = self._context.accumulator(0)
        task = partial(_run_task, self._view, self._buckets, done)
        return self._context.parallelize(work, len(work) or 1).flatMap(task), done

    def _check(self, checker: ReferenceChecker, bucketed: BucketedRows) -> Findings:
        return reduce(
            add,
            bucketed.partitionBy(self._buckets, int).mapPartitions(partial(_check_bucket, checker)).collect(),
            Findings(),
        )


def _run_task(
    view: DriverView, buckets: int, done: Accumulator[int], work: ReadTask
) -> Iterator[tuple[int, PackedRows | Findings]]:
    view.check()
    yield from work.run(buckets)
    done.add(1)


def _is_findings(batch: PackedRows | Findings) -> bool:
    return isinstance(batch, Findings)


def _check_bucket(checker: ReferenceChecker, bucket: Iterable[tuple[int, PackedRows | Findings]]) -> Iterator[Findings]:
    findings, rows = Findings(), []
    for _, batch in bucket:
        if isinstance(batch, Findings):
            findings += batch
        else:
            rows.append(unpack_rows(batch))
    yield findings + checker.check(rows) if rows else findings
