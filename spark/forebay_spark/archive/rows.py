"""How messages become the rows of a Delta table, apart from the steps that need Spark SQL."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from datetime import UTC, timedelta
from functools import reduce
from zoneinfo import ZoneInfo

import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]

from forebay.api.table_schema import Column
from forebay_spark.archive.columns import arrow_type, conform_array, utc_dates, with_columns
from forebay_spark.archive.progress import ArchiveError
from forebay_spark.bodies.parsing import ERROR_SEPARATOR, NOTHING_READ, parse_bodies

DEFAULT_MAX_EVENT_AGE = timedelta(days=365)
DEFAULT_MAX_EVENT_LEAD = timedelta(days=1)
REJECTED = "#rejected"
"""The temporary column that marks the rows which the table's constraints do not admit."""
_ERROR_BOUNDARY = re.compile(f"{ERROR_SEPARATOR}(?=column |the row )")


@dataclass(frozen=True)
class TableRows:
    """The rules for a table's rows."""

    schema: pa.Schema
    """All columns of the table, including those that its owner has added."""
    columns: tuple[Column, ...] = ()
    event_time: str = ""
    """The column whose date partitions the table. The time of receipt stands in where it is null or out of range."""
    drop_bodies: bool = False
    time_zone: str = ""
    """The zone of times without an offset. Empty for UTC."""
    max_event_age: timedelta = DEFAULT_MAX_EVENT_AGE
    max_event_lead: timedelta = DEFAULT_MAX_EVENT_LEAD
    constraints: Mapping[str, str] = field(default_factory=dict)
    preserved: frozenset[str] = frozenset()
    """The columns whose stored values a backfill must not change."""
    may_be_shared: bool = False
    """Whether a backfill may meet rows that another job has written with its own schema."""

    @property
    def computed(self) -> list[Column]:
        """The columns with an expression, in the order in which they are evaluated."""
        return [column for column in self.columns if column.expression]

    @property
    def needs_sql(self) -> bool:
        """Whether rows must pass through a DataFrame."""
        return bool(self.computed or self.constraints)

    @property
    def event_days(self) -> tuple[int, int]:
        """The first and last date that an event may be partitioned by, in days after the date of its receipt."""
        day = timedelta(days=1)
        return -self.max_event_age // day, -(-self.max_event_lead // day)

    @property
    def hidden_fields(self) -> list[pa.Field]:
        """The columns that exist only until the computed ones are evaluated."""
        return [pa.field(column.name, arrow_type(column.type)) for column in self.columns if column.hidden]

    def parse(self, rows: pa.RecordBatch) -> Iterator[pa.RecordBatch]:
        """Set the columns that are read from `body`, and `body_error` and `date`. A row without a body is unchanged."""
        if not (fields := [column for column in self.columns if not column.expression]):
            yield self._fill(rows, {"body_error": pa.nulls(len(rows), pa.string())})
            return
        zone = UTC if self.time_zone in ("", "UTC", "Etc/UTC") else ZoneInfo(self.time_zone)
        start = 0
        for columns, errors in parse_bodies(rows["body"], fields, zone):
            part = self._fill(rows.slice(start, len(errors)), {"body_error": errors, **columns})
            start += len(errors)
            yield with_columns(part, {"date": self._dates(part)}) if self.event_time in columns else part

    def _fill(self, rows: pa.RecordBatch, parsed: Mapping[str, pa.Array]) -> pa.RecordBatch:
        columns = {name: values for name, values in parsed.items() if name not in self.preserved}
        if "body_error" not in rows.schema.names:  # they are new
            return with_columns(rows, columns)
        errors = columns.pop("body_error")
        stored = {name: rows[name] for name in columns if name in rows.schema.names}
        unchanged = rows["body"].is_null()
        if self.may_be_shared:
            unchanged = pc.or_(unchanged, self._foreign(rows, errors))
        for name, values in stored.items() if unchanged.true_count else ():
            columns[name] = pc.if_else(unchanged, values, conform_array(columns[name], values.type))
        return with_columns(rows, {**columns, "body_error": self._errors(rows["body_error"], errors, unchanged)})

    def _foreign(self, rows: pa.RecordBatch, errors: pa.Array) -> pa.Array:
        """Find the rows with values that the schema cannot have read. Raises `ArchiveError` if SQL would alter them."""
        filled = [each for each in self.columns if not each.hidden and each.name not in self.preserved]
        has_values = reduce(pc.or_, (rows[each.name].is_valid() for each in filled), pa.repeat(False, len(rows)))
        was_unread = pc.match_substring(rows["body_error"], NOTHING_READ).fill_null(False)
        is_foreign = pc.and_not(pc.and_(pc.equal(errors, NOTHING_READ).fill_null(False), has_values), was_unread)
        if is_foreign.true_count and any(each.expression for each in filled):
            raise ArchiveError("its rows seem to have another job's schema: specify --queue, and that job's --schema")
        return is_foreign

    def _errors(self, stored: pa.Array, found: pa.Array, unchanged: pa.Array) -> pa.Array:
        """Combine the errors that were found with the stored ones of the columns that are not filled."""
        filled = {column.name for column in self.columns} - self.preserved
        computed = filled & {column.name for column in self.computed}
        errors = pc.if_else(unchanged, None, found).to_numpy(zero_copy_only=False)
        for row in pc.indices_nonzero(stored.is_valid()).to_pylist():
            is_unchanged = unchanged[row].as_py()
            parts = _ERROR_BOUNDARY.split(errors[row]) if errors[row] else []
            for part in _ERROR_BOUNDARY.split(stored[row].as_py()):
                if named := re.match(r"column (\w+)", part):
                    stands = named[1] not in (computed if is_unchanged else filled)
                else:
                    stands = is_unchanged or (bool(self.preserved) and part != NOTHING_READ)
                if stands and part not in parts:
                    parts.append(part)
            errors[row] = ERROR_SEPARATOR.join(parts) or None
        return pa.array(errors, pa.string())

    def _dates(self, rows: pa.RecordBatch) -> pa.Array:
        events = utc_dates(rows[self.event_time])
        days = pc.days_between(utc_dates(rows["timestamp"]), events)
        first, last = self.event_days
        in_range = pc.and_(pc.greater_equal(days, first), pc.less_equal(days, last))
        return pc.if_else(in_range.fill_null(False), events, rows["date"])
