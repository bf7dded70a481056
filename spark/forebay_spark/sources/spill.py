"""The `forebay.spill` data source, which reads the backlogs that a service has spilled to Redis.

    spark.read.format("forebay.spill").options(urlFile=…, service="outfeed", uid=…).load()

A backlog consists of Redis streams. The source reads all of them but the dead letters. If a schema is given, only its
columns are built. Two options restrict what is read:

- `owner` selects the backlog of one peer, recipient or publisher.
- `plan` selects the streams that a compaction plan lists (see `forebay_spark.compaction.plans`).

Writing to the source atomically replaces the streams that `plan` lists, so Redis needs free memory for all new rows.

Compressing an Outfeed's entries removes their message IDs, unless the compaction was told to keep them. Such a row's
`entry` has zeros in place of the ID. The column `message_id` is therefore not in the default schema, and reading it
fails at such a row.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import groupby
from typing import NamedTuple, Self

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
from forebay.spill.spool.metadata import SpoolMetadata
from forebay_spark.compaction.columns import COLUMNS, EntryColumns, SegmentOrigin, schema_ddl
from forebay_spark.compaction.plans import parse_plan
from forebay_spark.compaction.rewriter import ARTICLE_SERVICE
from forebay_spark.compaction.spill_location import SpillLocation
from forebay_spark.compaction.tokens import HEADER, OMITTED
from forebay_spark.errors import AbortedError, BusyError, OptionError

FORMAT = "forebay.spill"
READ_BATCH = 10_000
"""Number of backlog entries to read from Redis at a time."""
WRITE_SCHEMA = "kind:string,appended:bigint,entry:binary,reason:string"
"""The columns that a DataFrame must have to be written to the `forebay.spill` data source.

Entries are written in the order of the partitions, and of the rows within each. `reason` is null for an entry to keep,
and otherwise says why the entry is dropped. A dropped row needs its `entry` only if the Outfeed must release the stored
article. Rows with the same `kind` and `reason` must be adjacent.
"""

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
        """Return the default schema, which has all columns but `message_id`."""
        return schema_ddl(name for name in COLUMNS if name != "message_id")

    def reader(self, schema: StructType) -> DataSourceReader:
        """Return a reader. Raises `OptionError`."""
        unknown = set(schema.names) - set(COLUMNS)
        if unknown:
            raise OptionError(f"schema: unknown columns {', '.join(sorted(unknown))}: choose from {', '.join(COLUMNS)}")
        location = SpillLocation.of(self.options)
        if text := self.options.get("plan"):
            plan = parse_plan(text)
            return SpillReader(location, schema.names, [SpillPartition(plan.owner, part) for part in plan.inputs])
        return SpillReader(location, schema.names, _list_streams(location, self.options.get("owner")))

    def writer(self, schema: StructType, overwrite: bool) -> DataSourceArrowWriter:
        """Return a writer. Raises `OptionError`."""
        if schema.simpleString() != f"struct<{WRITE_SCHEMA}>":
            raise OptionError(f"schema: the columns must be {WRITE_SCHEMA}")
        missing = [name for name in ("plan", "rotateBytes") if name not in self.options]
        if missing:
            raise OptionError(f"missing options that are required for writing: {', '.join(missing)}")
        plan, rotate = parse_plan(self.options["plan"]), int(self.options["rotateBytes"])
        return SpillWriter(SpillLocation.of(self.options), plan, rotate)


class Listing(NamedTuple):
    """Tells the streams that a backlog had when it was listed from those that were created later."""

    last_segment: int
    last_time: int
    """The latest time at which a listed stream was opened or appended to, in milliseconds since the epoch."""

    @classmethod
    def of(cls, streams: Sequence[Input]) -> Self:
        """Describe all streams of one backlog."""
        appended = (int(part.last.partition(b"-")[0]) for part in streams if part.last)
        return cls(max(part.segment for part in streams), max([*appended, *(part.opened for part in streams)]))

    def has_moved(self, metadata: SpoolMetadata) -> bool:
        """Return whether a compaction or a split has moved listed entries to a new stream, which gets their time."""
        return any(each.id > self.last_segment and each.opened <= self.last_time for each in metadata.segments())


@dataclass(frozen=True)
class SpillPartition(InputPartition):
    """A Spark partition that reads one segment (Redis stream) of a backlog."""

    owner: str
    part: Input
    listing: Listing | None = None
    """The backlog's state when its streams were listed, or None for a stream of a compaction plan."""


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
    """Reads the backlog entries in the given Redis streams.

    Entries that the service has delivered or dropped since the streams were listed are omitted.
    """

    def __init__(self, location: SpillLocation, columns: Sequence[str], partitions: Sequence[SpillPartition]) -> None:
        self._location = location
        self._columns = columns
        self._partitions = partitions

    def partitions(self) -> Sequence[InputPartition]:
        """Return one partition for each Redis stream of the backlogs, oldest first."""
        return self._partitions

    def read(self, partition: InputPartition) -> Iterator[pa.RecordBatch]:
        """Yield the rows of a partition. Raises `SpillError`, `OptionError` or `BusyError`."""
        if not isinstance(partition, SpillPartition):
            # Spark passes a placeholder when there are no partitions.
            return
        owner = partition.owner
        part = partition.part
        listing = partition.listing
        origin = SegmentOrigin(owner, part.kind.value, part.segment)
        with self._location.connect() as compactor:
            read = partial(compactor.waiting_entries, owner) if listing else compactor.entries
            for batch in read(part, READ_BATCH):
                self._check_message_ids(owner, batch.entries)
                yield EntryColumns(origin, batch.ids, batch.entries).batch(self._columns)
                origin = origin._replace(position=origin.position + len(batch.ids))
            if listing and origin.position < part.entries and listing.has_moved(compactor.metadata(owner)):
                raise BusyError(f"the backlog {owner} was compacted after it was listed: load the DataFrame again")

    def _check_message_ids(self, owner: str, entries: Sequence[bytes]) -> None:
        is_wanted = self._location.service == ARTICLE_SERVICE and "message_id" in self._columns
        if is_wanted and any(entry.startswith(OMITTED, HEADER.itemsize) for entry in entries):
            raise OptionError(
                f"the backlog {owner} was packed without its message IDs: omit message_id from the schema, "
                "and set keepMessageIds in the Compaction to keep those of later articles"
            )


def _list_streams(location: SpillLocation, owner: str | None) -> list[SpillPartition]:
    """Return a partition for each Redis stream of the backlog `owner`, or of every backlog. Raises `SpillError`."""
    with location.connect() as compactor:
        backlogs = {name: compactor.streams(name) for name in (compactor.owners() if owner is None else [owner])}
    listings = {name: Listing.of(streams) for name, streams in backlogs.items() if streams}
    return [SpillPartition(name, part, listing) for name, listing in listings.items() for part in backlogs[name]]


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
