"""The `forebay.spill` data source, which reads the backlogs that a service has spilled to Redis.

    spark.read.format("forebay.spill").options(urlFile=…, service="outfeed", uid=…).load()

A backlog consists of Redis streams. The source reads the backlog streams and deferred streams that the service no
longer appends to. If a schema is given, only its columns are built. Two options restrict what is read:

- `owner` selects the backlog of one peer, recipient or publisher.
- `plan` selects the streams that a compaction plan lists (see `forebay_spark.compaction.plans`).

Writing to the source atomically replaces the streams that `plan` lists, so Redis needs free memory for all new rows.

Compressing an Outfeed's entries removes their message IDs, unless the compaction was told to keep them. Such a row has
no `message_id`, and its `entry` has zeros in place of the ID.
"""

import logging
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import groupby

import pyarrow as pa  # type: ignore[import-untyped]
from pyspark.sql.datasource import (
    DataSource,
    DataSourceArrowWriter,
    DataSourceReader,
    InputPartition,
    WriterCommitMessage,
)
from pyspark.sql.types import StructType

import forebay_spark.sources.full_package  # noqa: F401 - explains a missing package
from forebay.spill import Kind
from forebay.spill.compaction import Input, Output, Plan, Reason
from forebay_spark.compaction.columns import COLUMNS, EntryColumns, SegmentOrigin, schema_ddl
from forebay_spark.compaction.plans import parse_plan
from forebay_spark.compaction.rewriter import ARTICLE_SERVICE
from forebay_spark.compaction.spill_location import SpillLocation
from forebay_spark.compaction.tokens import message_id
from forebay_spark.errors import AbortedError, OptionError

FORMAT = "forebay.spill"
READ_BATCH = 10_000
"""Number of backlog entries to read from Redis at a time."""
WRITE_SCHEMA = "kind:string,appended:bigint,entry:binary,reason:string"
"""The columns that a DataFrame must have to be written to the `forebay.spill` data source.

Entries are written in the order of the partitions, and of the rows within each. `reason` is null for an entry to keep,
and otherwise says why the entry is dropped. A dropped row needs its `entry` only if the Outfeed must release the stored
article. Rows with the same `kind` and `reason` must be adjacent.
"""

log = logging.getLogger(__name__)

Row = tuple[str, Reason | None, int, bytes | None]
"""One backlog entry to write to Redis, as (kind, drop reason, append time, entry bytes).

The kind is backlog or deferred. The drop reason is None for an entry that is kept.
"""


class SpillSource(DataSource):
    """The `forebay.spill` data source. Register it with `spark.dataSource.register`."""

    @classmethod
    def name(cls) -> str:
        """Return the format name."""
        return FORMAT

    def schema(self) -> str:
        """Return the default schema, which has all columns."""
        return schema_ddl(COLUMNS)

    def reader(self, schema: StructType) -> DataSourceReader:
        """Return a reader. Raises `OptionError`."""
        unknown = set(schema.names) - set(COLUMNS)
        if unknown:
            raise OptionError(f"schema: unknown columns {', '.join(sorted(unknown))}: choose from {', '.join(COLUMNS)}")
        location = SpillLocation.of(self.options)
        plan = self.options.get("plan")
        plans = [parse_plan(plan)] if plan else load_plans(location, self.options.get("owner"))
        return SpillReader(location, schema.names, plans)

    def writer(self, schema: StructType, overwrite: bool) -> DataSourceArrowWriter:
        """Return a writer. Raises `OptionError`."""
        if schema.simpleString() != f"struct<{WRITE_SCHEMA}>":
            raise OptionError(f"schema: the columns must be {WRITE_SCHEMA}")
        missing = [name for name in ("plan", "rotateBytes") if name not in self.options]
        if missing:
            raise OptionError(f"missing options that are required for writing: {', '.join(missing)}")
        plan, rotate = parse_plan(self.options["plan"]), int(self.options["rotateBytes"])
        return SpillWriter(SpillLocation.of(self.options), plan, rotate)


@dataclass(frozen=True)
class SpillPartition(InputPartition):
    """A Spark partition that reads one segment (Redis stream) of a backlog."""

    owner: str
    part: Input


@dataclass
class StagedStreams(WriterCommitMessage):
    """The temporary Redis streams that one task has written, and that the driver will commit."""

    outputs: list[Output] = field(default_factory=list)
    """The temporary Redis streams that hold the entries which the compaction keeps."""
    dropped: list[Output] = field(default_factory=list)
    """The temporary Redis streams that list dropped entries.

    The Outfeed reads them in order to release the stored articles that those entries refer to.
    """


class SpillReader(DataSourceReader):
    """Reads the backlog entries in the Redis streams that the given compaction plans list.

    Entries that the service has delivered or dropped since the plans were made are omitted.
    """

    def __init__(self, location: SpillLocation, columns: Sequence[str], plans: Sequence[Plan]) -> None:
        self._location = location
        self._columns = columns
        self._plans = plans

    def partitions(self) -> Sequence[InputPartition]:
        """Return one partition for each Redis stream of the backlogs, oldest first.

        This also warns if message IDs are missing. The warning is logged here because users see the driver's log.
        """
        if self._location.service == ARTICLE_SERVICE and "message_id" in self._columns:
            self._warn_of_omitted_ids()
        return [SpillPartition(plan.owner, part) for plan in self._plans for part in plan.inputs]

    def read(self, partition: InputPartition) -> Iterator[pa.RecordBatch]:
        """Yield the rows of a partition. Raises `SpillError`."""
        if not isinstance(partition, SpillPartition):
            # Spark passes a placeholder when there are no partitions.
            return
        part = partition.part
        origin = SegmentOrigin(partition.owner, part.kind.value, part.segment)
        with self._location.connect() as compactor:
            for batch in compactor.entries(part, READ_BATCH):
                yield EntryColumns(origin, batch.ids, batch.entries).batch(self._columns)
                origin = origin._replace(position=origin.position + len(batch.ids))

    def _warn_of_omitted_ids(self) -> None:
        packed = [(plan.label or plan.owner, part) for plan in self._plans for part in plan.inputs if part.packed]
        if not packed:
            return
        with self._location.connect() as compactor:
            for name, part in packed:
                first = next(compactor.entries(part, READ_BATCH), None)
                if first and not all(map(message_id, first.entries)):
                    log.warning(
                        "%s: message_id is null for packed entries; to read it, compact with keepMessageIds", name
                    )
                    return


def load_plans(location: SpillLocation, owner: str | None) -> list[Plan]:
    """List the Redis streams that can be read in the backlog `owner`, or in every backlog if `owner` is None.

    Streams that the service is appending to or delivering are left out. The result has one `Plan` per backlog. Raises
    `SpillError`.
    """
    with location.connect() as compactor:
        return [compactor.plan(name) for name in (compactor.owners() if owner is None else [owner])]


class SpillWriter(DataSourceArrowWriter):
    """Writes rows to temporary Redis streams, which replace the segments of a compaction plan on commit."""

    def __init__(self, location: SpillLocation, plan: Plan, rotate_bytes: int) -> None:
        self._location = location
        self._plan = plan
        self._rotate_bytes = rotate_bytes

    def write(self, iterator: Iterator[pa.RecordBatch]) -> StagedStreams:
        """Write the rows of one DataFrame partition to temporary Redis streams, for `commit` to put in place.

        The rows must match `WRITE_SCHEMA`. Raises `SpillError`.
        """
        staged = StagedStreams()
        with self._location.connect() as compactor:
            for (kind, reason), rows in groupby(_rows(iterator), lambda row: row[:2]):
                if reason is None:
                    kept = ((appended, entry) for *_, appended, entry in rows if entry is not None)
                    staged.outputs += compactor.stage(self._plan, Kind(kind), kept, self._rotate_bytes)
                elif released := [entry for *_, entry in rows if entry is not None]:
                    staged.dropped += compactor.stage_dropped(self._plan, Kind(kind), reason, released)
        return staged

    def commit(self, messages: Sequence[WriterCommitMessage | None]) -> None:
        """Replace the backlog's original Redis streams with the temporary streams that the tasks have written.

        Raises `AbortedError`, in which case nothing has changed, or `SpillError`.
        """
        outputs, dropped = _staged_outputs(messages)
        with self._location.connect() as compactor:
            commit = compactor.commit(self._plan, sorted(outputs, key=lambda output: output.kind), dropped)
        if not commit.done:
            self.abort(messages)
            raise AbortedError(commit.reason)

    def abort(self, messages: Sequence[WriterCommitMessage | None]) -> None:
        """Delete the staged streams. Raises `SpillError`."""
        outputs, dropped = _staged_outputs(messages)
        with self._location.connect() as compactor:
            compactor.abandon([*outputs, *dropped])


def _rows(batches: Iterable[pa.RecordBatch]) -> Iterator[Row]:
    for batch in batches:
        columns = (batch.column(name).to_pylist() for name in ("kind", "reason", "appended", "entry"))
        yield from zip(*columns, strict=True)


def _staged_outputs(messages: Iterable[WriterCommitMessage | None]) -> tuple[list[Output], list[Output]]:
    staged = [message for message in messages if isinstance(message, StagedStreams)]
    outputs = [output for message in staged for output in message.outputs]
    return outputs, [output for message in staged for output in message.dropped]
