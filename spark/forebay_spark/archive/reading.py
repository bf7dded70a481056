"""Reads the messages of an archive, which is either a Delta table or plain Parquet files.

Each message is returned once, even while the archive job is writing or after it has crashed.
"""

import json
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from datetime import UTC, date, datetime, time, timedelta
from functools import partial
from typing import Literal, NamedTuple

import pyarrow as pa  # type: ignore[import-untyped]
from pyspark.sql import Column, DataFrame, SparkSession
from pyspark.sql import functions as sql
from pyspark.sql.types import DateType, StructField, StructType

from forebay_spark.archive.columns import TABLE_SCHEMA, optional_fields
from forebay_spark.archive.delta.protocol import quoted
from forebay_spark.archive.files import open_parquet, read_columns
from forebay_spark.archive.parts import Part, current_parts, find_parts
from forebay_spark.archive.progress import (
    DATE_PREFIX,
    WORK,
    ArchiveError,
    QueueLayout,
    parquet_queues,
    read_progress,
)
from forebay_spark.archive.protected_files import table_queues
from forebay_spark.archive.table import TableFile, event_time, is_table, open_table, table_files, table_schema
from forebay_spark.connector.schema import (
    DEAD_LETTER,
    DEAD_LETTER_TYPE,
    MQTT_ORIGIN,
    MQTT_ORIGIN_TYPE,
    PROPERTIES,
    PROPERTIES_TYPE,
    SCHEMA,
)
from forebay_spark.errors import OptionError, StorageError
from forebay_spark.runtime.arrow_functions import map_in_arrow
from forebay_spark.runtime.connect import count_cores
from forebay_spark.runtime.locations import Location, missing_file_problem
from forebay_spark.storage import ArrowFiles, Storage, arrow_files, lacks_connector, open_storage

ARCHIVE_SCHEMA = StructType([*SCHEMA.fields, StructField("date", DateType())])
READ_BATCH_BYTES = 32 << 20
TASKS_PER_CORE = 4
LISTING_ATTEMPTS = 10
_READ_BATCH_ROWS = "spark.sql.parquet.columnarReaderBatchSize"
_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_DAY, _MILLISECOND, _UNBOUNDED = 86_400_000_000, 1000, 1 << 62


def microseconds(moment: date) -> int:
    """Return the microseconds since the epoch. A date, or a time without an offset, is in UTC."""
    if not isinstance(moment, datetime):
        moment = datetime.combine(moment, time())
    return ((moment if moment.tzinfo else moment.replace(tzinfo=UTC)) - _EPOCH) // timedelta(microseconds=1)


class TimeRange(NamedTuple):
    """A half-open range of receive times, in microseconds since the epoch. The default covers all times."""

    start: int = -_UNBOUNDED
    end: int = _UNBOUNDED

    @classmethod
    def between(cls, since: date | None, until: date | None) -> TimeRange:
        """Return the time range from `since` up to, but excluding, `until`. None leaves that end open."""
        return cls(microseconds(since) if since else -_UNBOUNDED, microseconds(until) if until else _UNBOUNDED)

    @classmethod
    def of_day(cls, day: date) -> TimeRange:
        """Return the range of a UTC date."""
        return cls(microseconds(day), microseconds(day) + _DAY)

    def overlaps(self, other: TimeRange) -> bool:
        """Return whether this time range and `other` have at least one instant in common."""
        return max(self.start, other.start) < min(self.end, other.end)


class ArchiveFile(NamedTuple):
    """A Parquet data file that is committed to an archive, with its queue and its range of receive times."""

    location: Location
    queue: str
    times: TimeRange
    """A range that contains the receive times of all rows in the file."""
    lacks_bodies: bool = False
    """Whether some of the file's rows may have been stored without their message body."""
    day: date | None = None
    """The file's value of the partition column `date` according to the Delta log, or None in a Parquet archive.

    It cannot be taken from the path, because other Delta writers may name their directories differently.
    """


class Selection(NamedTuple):
    """The files of an archive that can have rows in a time range."""

    root: Location
    schema: StructType
    times: TimeRange
    files: list[ArchiveFile]
    largest_body: int = 0
    """Size in bytes of the largest archived message body, or 0 if it is unknown."""
    properties_column: str = PROPERTIES
    """Name of the optional column that holds the message properties. `schema` does not include this column."""
    mqtt_origin_column: str = MQTT_ORIGIN
    dead_letter_column: str = DEAD_LETTER
    event_time: str = ""
    """Name of the table's event time column, if it has one."""

    def to_frame(
        self,
        spark: SparkSession,
        *,
        include_properties: bool = False,
        include_mqtt_origin: bool = False,
        include_dead_letter: bool = False,
    ) -> DataFrame:
        """Return a DataFrame of the archived messages in the selected time range.

        Call `open_storage` first, which configures the Spark session for the archive's file system.
        """
        schema = StructType([*self.schema])
        if include_properties:
            schema.add(self.properties_column, PROPERTIES_TYPE)
        if include_mqtt_origin:
            schema.add(self.mqtt_origin_column, MQTT_ORIGIN_TYPE)
        if include_dead_letter:
            schema.add(self.dead_letter_column, DEAD_LETTER_TYPE)
        read = self._read_with_arrow if lacks_connector(spark, self.root) else self._read_with_hadoop
        rows = read(spark, schema)
        return self.within(rows.select(*map(quoted, schema.fieldNames())), "timestamp", self.times)

    def within(self, rows: DataFrame, column: str, times: TimeRange) -> DataFrame:
        """Return the rows whose value in `column` is in a time range. A date counts as its first instant in UTC."""

        def bound(micros: int) -> Column:
            if self.schema[column].dataType == DateType():
                return sql.date_from_unix_date(sql.lit(-(-micros // _DAY)))
            return sql.timestamp_micros(sql.lit(micros))

        if times.start > -_UNBOUNDED:
            rows = rows.where(sql.col(column) >= bound(times.start))
        if times.end < _UNBOUNDED:
            rows = rows.where(sql.col(column) < bound(times.end))
        return rows

    def _read_with_hadoop(self, spark: SparkSession, schema: StructType) -> DataFrame:
        _limit_read_batches(spark, self.largest_body)
        usual = []
        others = defaultdict(list)
        for file in self.files:
            layout, partition_name = QueueLayout(self.root, file.queue), f"{DATE_PREFIX}{file.day}"
            directories = layout.data / partition_name, layout.table_data / partition_name
            if not file.day or file.location.parent in directories:
                usual.append(file.location.pattern)
            else:
                others[file.queue, file.day].append(file.location.pattern)
        rows = spark.read.schema(schema).option("basePath", self.root.uri).parquet(*usual)
        for (queue, day), paths in others.items():
            partition = {"queue": sql.lit(queue or None), "date": sql.lit(None if day == date.min else day)}
            rows = rows.unionByName(spark.read.schema(schema).parquet(*paths).withColumns(partition))
        return rows

    def _read_with_arrow(self, spark: SparkSession, schema: StructType) -> DataFrame:
        schema = schema.toNullable()
        columns = spark.createDataFrame([], schema).limit(0).toArrow().schema  # the same call in every Spark
        tasks = min(len(self.files), count_cores(spark) * TASKS_PER_CORE) or 1
        read = partial(_read_files, arrow_files(self.root), self.files, columns)
        return map_in_arrow(spark.range(0, len(self.files), numPartitions=tasks), read, schema)


def _read_files(
    access: ArrowFiles, files: Sequence[ArchiveFile], schema: pa.Schema, indexes: Iterable[pa.RecordBatch]
) -> Iterator[pa.RecordBatch]:
    """Read one Spark task's share of the archive's files, and yield their rows.

    The `id` column of `indexes` says which items of `files` to read.
    """
    file_system = access.open()
    for file in (files[index] for batch in indexes for index in batch["id"].to_pylist()):
        day = file.day or date.fromisoformat(file.location.parent.name.removeprefix(DATE_PREFIX))
        partition = {"queue": file.queue or None, "date": None if day == date.min else day}
        try:
            with open_parquet(access, file_system, file.location) as parquet:
                yield from read_columns(parquet, schema, partition)
        except FileNotFoundError:
            raise StorageError(missing_file_problem(str(file.location), on_driver=False)) from None


def read_archive(
    spark: SparkSession,
    archive: str | Location,
    queues: Collection[str] = (),
    *,
    since: date | None = None,
    until: date | None = None,
    by: Literal["receipt", "event"] | None = None,
    include_properties: bool = False,
    include_mqtt_origin: bool = False,
    include_dead_letter: bool = False,
) -> DataFrame:
    """Return the messages in an archive of either format.

    Args:
        spark: The session. If the archive has large messages, its Parquet reader gets a smaller batch size.
        archive: The path or URI that the archive job writes to.
        queues: The queues to read; all if empty.
        since: The first time to include. A date, or a `datetime` without an offset, is in UTC.
        until: The first time to exclude.
        by: Whether `since` and `until` apply to the time of receipt or to the event time. A table with an event time
            needs this choice. With `receipt`, files outside these times are not accessed.
        include_properties: Whether to append the column `message_properties`.
        include_mqtt_origin: Whether to append the column `mqtt_origin`.
        include_dead_letter: Whether to append the column `dead_letter`.

    Returns:
        The columns of `forebay.store` and `date`, followed by the other columns of a Delta table.

    Raises:
        OptionError: There is no such archive, it lacks one of the queues, a time is of another type, or `by` does not
            suit the archive.
        ArchiveError: A progress record is missing or unreadable.
        OSError: The location cannot be accessed.
    """
    for name, moment in (("since", since), ("until", until)):
        if not isinstance(moment, date | None):
            raise OptionError(f"{name} is {moment!r}: pass a date or a datetime")
    if by not in (None, "receipt", "event"):
        raise OptionError(f'by is {by!r}: pass "event" or "receipt"')
    root = Location.parse(archive) if isinstance(archive, str) else archive
    times = TimeRange.between(since, until)
    # An implausible event time is in the partition of its receipt, so any file can have rows of the range.
    selection = select_files(spark, root, queues, TimeRange() if by == "event" else times)
    if selection.event_time and not by and (since or until):
        raise OptionError(
            f'{root} has the event time {selection.event_time}: pass by="event" to apply since and until to it, '
            'or by="receipt" for the time at which the Store received the messages'
        )
    if not selection.event_time and by == "event":
        raise OptionError(f"by is {by!r}, but {root} has no event time: omit it")
    rows = selection.to_frame(
        spark,
        include_properties=include_properties,
        include_mqtt_origin=include_mqtt_origin,
        include_dead_letter=include_dead_letter,
    )
    return selection.within(rows, selection.event_time, times) if by == "event" else rows


def select_files(spark: SparkSession | None, root: Location, queues: Collection[str], times: TimeRange) -> Selection:
    """Return the archive's committed files that can have messages of `queues` in the time range `times`.

    An empty `queues` selects all queues. Raises the same errors as `read_archive`.
    """
    storage = open_storage(spark, root)
    if is_table(storage, root):
        return _select_from_table(spark, storage, root, queues, times)
    if not (archived := parquet_queues(storage, root)):
        raise OptionError(f"{root} is not an archive: specify the directory that contains {WORK} and queue=NAME")
    check_queues(root, queues, archived)
    files, largest_body = [], 0
    for queue in sorted(set(queues) or archived):
        layout = QueueLayout(root, queue)
        # The record is read after the listing, so that a file that is merged meanwhile cannot look uncommitted.
        parts = _stable_listing(storage, layout.data, times)
        if progress := read_progress(storage, layout, has_parts=bool(parts)):
            current = (part.location for part in current_parts(parts, progress.batch))
            files += [ArchiveFile(file, queue, _times_of_directory(file.parent.name)) for file in current]
            largest_body = max(largest_body, progress.largest_body)
    return Selection(root, ARCHIVE_SCHEMA, times, files, largest_body)


def _select_from_table(
    spark: SparkSession | None, storage: Storage, root: Location, queues: Collection[str], times: TimeRange
) -> Selection:
    from forebay_spark.archive.delta.records import largest_body  # tasks need not import deltalake

    table = open_table(root, spark)
    listed, by_receipt = table_files(table, root), not event_time(table)
    check_queues(root, queues, {*table_queues(storage, root), *(file.queue for file in listed)})
    optional = [field.name for field in optional_fields(table_schema(table)).values()]
    fields = StructType.fromJson(json.loads(table.schema().to_json()))
    schema = StructType([field for field in fields if field.name not in optional])
    # Only a table with typed columns drops bodies.
    is_typed = len(schema) > len(TABLE_SCHEMA)
    files = [
        ArchiveFile(file.location, file.queue, extent, is_typed, file.date)
        for file in listed
        if (not queues or file.queue in queues) and (extent := _times_of_file(file, by_receipt)).overlaps(times)
    ]
    return Selection(
        root, schema, times, files, largest_body(table, storage, root, {file.queue for file in files}), *optional
    )._replace(event_time=event_time(table))


def check_queues(root: Location, queues: Collection[str], archived: Collection[str]) -> None:
    """Raise `OptionError` if one of `queues` is not in `archived`, the queues of the archive at `root`."""
    if unknown := sorted(set(queues).difference(archived)):
        raise OptionError(f"{root} has no queue {unknown[0]}: use one of {', '.join(sorted(archived))}")


def _stable_listing(storage: Storage, data: Location, times: TimeRange) -> list[Part]:
    """List a queue's Parquet files for a time range, repeating until a listing has all files of the previous one.

    A single listing is not reliable. If files are merged while it runs, it can miss both the old files and the merged
    one. Raises `ArchiveError` after `LISTING_ATTEMPTS` repetitions.
    """
    parts = _list_parts(storage, data, times)
    for _ in range(LISTING_ATTEMPTS):
        earlier, parts = parts, _list_parts(storage, data, times)
        if set(earlier) <= set(parts):
            return parts
    raise ArchiveError(f"the files of {data} are being merged: try again when the archive job has finished")


def _list_parts(storage: Storage, data: Location, times: TimeRange) -> list[Part]:
    directories: Sequence[Location] = [data]
    if times != TimeRange():
        directories = [data / name for name in storage.directories(data) if _times_of_directory(name).overlaps(times)]
    files = (file for directory in directories for file in storage.files(directory))
    return find_parts(file for file in files if file.location.parent.parent == data)


def _times_of_directory(name: str) -> TimeRange:
    try:
        return TimeRange.of_day(date.fromisoformat(name.removeprefix(DATE_PREFIX)))
    except ValueError:
        return TimeRange()


def _times_of_file(file: TableFile, by_receipt: bool) -> TimeRange:
    if file.times:  # Delta's statistics are truncated to milliseconds
        return TimeRange(microseconds(file.times[0]), microseconds(file.times[1]) + _MILLISECOND)
    return TimeRange.of_day(file.date) if by_receipt and file.is_replaceable else TimeRange()


def _limit_read_batches(spark: SparkSession, largest_body: int) -> None:
    """Reduce the batch size of Spark's Parquet reader if the archive has large message bodies.

    By default, Spark decodes thousands of rows at once, however large they are.
    """
    rows = max(READ_BATCH_BYTES // max(largest_body, 1), 1)
    if rows < int(spark.conf.get(_READ_BATCH_ROWS) or 0):
        spark.conf.set(_READ_BATCH_ROWS, rows)
