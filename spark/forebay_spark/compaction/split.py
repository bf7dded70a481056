"""Compact a backlog that is too large for one task by spreading it across many.

Every entry is shuffled twice: by message ID to find duplicates, then by arrival time for writing. No entry passes
through the driver.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from itertools import chain
from typing import NamedTuple

import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]
from pyspark import RDD, StorageLevel
from pyspark.sql import SparkSession
from pyspark.sql.datasource import InputPartition

from forebay.runtime.garbage_collection import collection_paused
from forebay.spill.compaction import Plan
from forebay_spark.compaction.compaction import CompactionLimits
from forebay_spark.compaction.dedup import BATCH_ROWS, INPUT_COLUMNS, Budgets, apply_byte_budgets, deduplicate
from forebay_spark.compaction.owners import KINDS, MAX_ATTEMPTS, CompactionTask, input_stats
from forebay_spark.compaction.shuffle import (
    Chunk,
    SortKey,
    deserialize,
    merge_sorted,
    partition_by_message_id,
    partition_by_range,
    range_bounds,
    sample_keys,
    serialize,
)
from forebay_spark.compaction.staged import StagedStreams
from forebay_spark.compaction.stats import CompactionStats, count_mismatch_message, failure_stats
from forebay_spark.compaction.tokens import HEADER
from forebay_spark.errors import AbortedError
from forebay_spark.runtime.spark_errors import SPARK_FAILURES, root_cause
from forebay_spark.sources.spill import SpillReader, SpillWriter

PART_BYTES = 32_000_000
"""Target size of the entries that one task handles."""
PARTITION_STRIDE = 1 << 32
"""Spacing of row positions between input partitions; larger than any partition's entry count."""
NO_BUDGETS: Budgets = {}


class RangeSize(NamedTuple):
    """Total size of the kept entries of one kind in one range."""

    part: int
    kind: str
    size: int
    droppable: int
    """The part of `size` that may be dropped, which excludes corrupt entries."""


def compact_split(spark: SparkSession, owner: str, task: CompactionTask) -> CompactionStats:
    """Compact one owner. On failure it is left unchanged, and the statistics say why. Raises `SpillError`."""
    problem = ""
    for _ in range(MAX_ATTEMPTS):
        with task.location.connect() as compactor:
            plan = compactor.plan(owner)
        try:
            return SplitCompaction(spark, plan, task).compact()
        except AbortedError as error:
            problem = str(error)
        except SPARK_FAILURES as error:
            return failure_stats(owner, root_cause(error))
    return failure_stats(owner, problem)


class SplitCompaction:
    """Executes one compaction plan as a Spark job."""

    def __init__(self, spark: SparkSession, plan: Plan, task: CompactionTask) -> None:
        self._context = spark.sparkContext
        self._plan = plan
        self._limits = task.limits
        self._reader = SpillReader(task.location, INPUT_COLUMNS, [plan])
        self._writer = SpillWriter(task.location, plan, task.rotate_bytes)
        size = sum(part.bytes for part in plan.inputs)
        self._parts = max(self._context.defaultParallelism, -(-size // PART_BYTES))

    def compact(self) -> CompactionStats:
        """Run and commit the plan. Raises `AbortedError`, `SpillError`, `PySparkException` or `Py4JJavaError`."""
        staged = self._stage() if self._plan.inputs else []
        stats = sum(
            (each.stats for each in staged), sum(map(input_stats, self._plan.inputs), CompactionStats(owners=1))
        )
        if stats.missing_entries:
            self._writer.abort(staged)
            raise AbortedError(count_mismatch_message(stats))
        self._writer.commit(staged)
        return stats

    def _stage(self) -> list[StagedStreams]:
        # Persisted because it is read twice: to sample, then to shuffle.
        parts = self._deduplicate().persist(StorageLevel.DISK_ONLY)
        try:
            bounds = range_bounds(parts.mapPartitions(sample_part).collect(), self._parts)
            return self._write(parts.mapPartitionsWithIndex(partial(partition_part, bounds=bounds)))
        finally:
            parts.unpersist()

    def _deduplicate(self) -> RDD[bytes]:
        partitions = list(enumerate(self._reader.partitions()))
        read = partial(read_partition, reader=self._reader, tasks=self._parts)
        parts = self._context.parallelize(partitions, len(partitions)).flatMap(read).partitionBy(self._parts, int)
        return parts.mapPartitions(partial(deduplicate_part, limits=replace(self._limits, max_bytes=None)))

    def _write(self, chunks: RDD[Chunk]) -> list[StagedStreams]:
        ranges = chunks.partitionBy(self._parts, int).mapPartitions(sort_range)
        if self._limits.max_bytes is None:
            return ranges.mapPartitions(partial(write_range, writer=self._writer)).collect()
        # Persisted because it is read twice: to measure, then to write.
        ranges = ranges.persist(StorageLevel.DISK_ONLY)
        try:
            sums = ranges.mapPartitionsWithIndex(measure_range).collect()
            budgets = byte_budgets(sums, self._limits.max_bytes)
            return ranges.mapPartitions(partial(write_range, writer=self._writer, budgets=budgets)).collect()
        finally:
            ranges.unpersist()


def read_partition(numbered: tuple[int, InputPartition], reader: SpillReader, tasks: int) -> Iterator[Chunk]:
    """Read one input partition and split it by message ID."""
    number, partition = numbered
    with collection_paused():
        batches = list(reader.read(partition))
    if batches:
        table = pa.Table.from_batches(batches)
        positions = pa.array(range(number * PARTITION_STRIDE, number * PARTITION_STRIDE + len(table)), pa.int64())
        yield from partition_by_message_id(table.append_column("place", positions), tasks)


def deduplicate_part(chunks: Iterable[Chunk], limits: CompactionLimits) -> Iterator[bytes]:
    """Deduplicate one partition of the first shuffle."""
    batches = chain.from_iterable(deserialize(data).to_batches() for _, data in chunks)
    with collection_paused():
        yield from map(_serialize_batch, deduplicate(batches, limits))


def sample_part(part: Iterable[bytes]) -> Iterator[SortKey]:
    """Sample the sort keys of one partition."""
    return sample_keys(map(deserialize, part))


def partition_part(number: int, part: Iterable[bytes], bounds: Sequence[SortKey]) -> Iterator[Chunk]:
    """Split a deduplicated partition into ranges of the sort key."""
    return chain.from_iterable(partition_by_range(table, bounds, number) for table in map(deserialize, part))


def sort_range(chunks: Iterable[Chunk]) -> Iterator[bytes]:
    """Sort one range."""
    tables = [deserialize(data) for _, data in chunks]
    if tables:
        yield from map(_serialize_batch, merge_sorted(tables).to_batches(BATCH_ROWS))


def _serialize_batch(batch: pa.RecordBatch) -> bytes:
    # A whole partition in one value would be too large for the JVM that relays it.
    return serialize(pa.Table.from_batches([batch]))


def measure_range(number: int, batches: Iterable[bytes]) -> Iterator[RangeSize]:
    """Yield the size of the kept entries in one range, by kind."""
    size: Counter[str] = Counter()
    droppable: Counter[str] = Counter()
    for table in map(deserialize, batches):
        for kind in KINDS:
            kept = table.filter(pc.and_(table["reason"].is_null(), pc.equal(table["kind"], kind.value)))
            sizes = pc.binary_length(kept["entry"]).to_numpy()
            size[kind.value] += int(sizes.sum())
            droppable[kind.value] += int(sizes[sizes > HEADER.itemsize].sum())
    yield from (RangeSize(number, kind, size[kind], droppable[kind]) for kind in size)


def write_range(
    batches: Iterable[bytes], writer: SpillWriter, budgets: Budgets = NO_BUDGETS
) -> Iterator[StagedStreams]:
    """Drop the range's byte budget, stage the remaining entries and yield the staged streams."""
    with collection_paused():
        yield writer.write(
            apply_byte_budgets(chain.from_iterable(deserialize(data).to_batches() for data in batches), budgets)
        )


def byte_budgets(sums: Iterable[RangeSize], max_bytes: int) -> Budgets:
    """Return the bytes to drop from each range, oldest range first, to meet `max_bytes`."""
    in_order = sorted(sums)
    budgets = {}
    for kind in KINDS:
        of_kind = [each for each in in_order if each.kind == kind]
        excess = sum(each.size for each in of_kind) - max_bytes
        for each in of_kind:
            if excess > 0:
                budgets[each.part, kind.value] = excess
            excess -= each.droppable
    return budgets
