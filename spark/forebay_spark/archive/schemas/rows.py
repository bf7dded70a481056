"""How messages become the rows of a Delta table, apart from the steps that need Spark SQL."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from datetime import UTC, timedelta, tzinfo
from functools import reduce
from zoneinfo import ZoneInfo

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]

from forebay.api.message_type import MessageType
from forebay.api.table_schema import Column
from forebay_spark.archive.columns import arrow_type, conform_array, utc_dates, with_columns
from forebay_spark.archive.progress import ArchiveError
from forebay_spark.archive.schemas.kept_values import has_default, keep_values
from forebay_spark.bodies.parsing import ERROR_SEPARATOR, NOTHING_READ, parse_bodies
from forebay_spark.bodies.protobuf import default_texts

DEFAULT_MAX_EVENT_AGE = timedelta(days=365)
DEFAULT_MAX_EVENT_LEAD = timedelta(days=1)
REJECTED = "#rejected"
"""The temporary column that marks the rows which the table's constraints do not admit."""
KEPT = "#kept"
"""The temporary column that marks the rows in which a backfill has kept a value in place of null."""
STORED_PREFIX = "#stored_"
"""Names the temporary copy of a column, to which a backfill returns if the new value violates a constraint."""
UNSET_PREFIX = "#unset_"
"""Names the temporary column that marks the rows whose body may lack a replaced input of a computed column."""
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
    message: MessageType | None = None
    """The type of protobuf bodies. None for JSON."""
    preserved: frozenset[str] = frozenset()
    """The columns whose stored values a backfill must not change."""
    completed: frozenset[str] = frozenset()
    """The columns that a backfill fills only where they are null, as inputs of the computed ones."""
    keeps_values: bool = False
    """Whether a backfill keeps a stored value where it finds none."""
    may_be_shared: bool = False
    """Whether a backfill may meet rows that another job has written with its own schema."""
    replaced_inputs: Mapping[str, frozenset[str]] = field(default_factory=dict)
    """By computed column: the protobuf fields that earlier bodies may lack, and whose defaults must erase nothing."""

    @property
    def computed(self) -> list[Column]:
        """The columns with an expression, in the order in which they are evaluated."""
        return [column for column in self.columns if column.expression and column.name not in self.preserved]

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
        fields = [pa.field(column.name, arrow_type(column.type)) for column in self.columns if column.hidden]
        fields += (self.schema.field(name).with_name(STORED_PREFIX + name) for name in self.restorable)
        fields += (pa.field(UNSET_PREFIX + name, pa.bool_()) for name in self.replaced_inputs)
        return [*fields, pa.field(KEPT, pa.bool_())] if self.keeps_values else fields

    @property
    def restorable(self) -> list[str]:
        """The columns that need a copy under `STORED_PREFIX`."""
        filled = [each.name for each in self.columns if not each.hidden and each.name not in self.preserved]
        return filled if self.keeps_values and self.constraints else []

    def is_valid_under(self, later: "TableRows") -> bool:
        """Return whether rows that were written by these rules can be committed. The table may have more columns."""
        return replace(later, schema=self.schema) == self and set(self.schema) <= set(later.schema)

    def parse(self, rows: pa.RecordBatch) -> Iterator[pa.RecordBatch]:
        """Set the columns that are read from `body`, and `body_error` and `date`. A row without a body is unchanged."""
        if not (fields := [column for column in self.columns if not column.expression]):
            yield self._fill(rows, {"body_error": pa.nulls(len(rows), pa.string())})
            return
        start = 0
        for columns, errors in parse_bodies(rows["body"], fields, self._zone, self.message):
            part = self._fill(rows.slice(start, len(errors)), {"body_error": errors, **columns})
            start += len(errors)
            has_event_time = self.event_time in columns and self.event_time not in self.preserved
            yield with_columns(part, {"date": self.dates(part)}) if has_event_time else part

    def read_column(self, bodies: pa.Array, column: Column) -> pa.Array:
        """Return the values that one or more bodies have for a stored column without an expression."""
        parts = [columns[column.name] for columns, _ in parse_bodies(bodies, [column], self._zone, self.message)]
        values = conform_array(pa.concat_arrays(parts), self.schema.field(column.name).type)
        return pc.if_else(bodies.is_null(), pa.nulls(len(values), values.type), values)

    @property
    def _zone(self) -> tzinfo:
        return UTC if self.time_zone in ("", "UTC", "Etc/UTC") else ZoneInfo(self.time_zone)

    def _fill(self, rows: pa.RecordBatch, parsed: Mapping[str, pa.Array]) -> pa.RecordBatch:
        columns = {name: values for name, values in parsed.items() if name not in self.preserved}
        if "body_error" not in rows.schema.names:  # they are new
            return with_columns(rows, columns)
        errors = columns.pop("body_error")
        stored = {name: rows[name] for name in columns if name in rows.schema.names}
        unchanged = rows["body"].is_null()
        if self.may_be_shared:
            unchanged = pc.or_(unchanged, self._foreign(rows, errors))
        kept = np.zeros(len(rows), np.bool_)
        for name, old in stored.items():
            new = pc.if_else(unchanged, old, conform_array(columns[name], old.type))
            if name in self.completed:
                new = pc.if_else(old.is_valid(), old, new)
            elif self.keeps_values:
                new, lost = keep_values(old, new, default_texts(self.message) if self.message else None)
                kept |= lost
            columns[name] = new
        columns |= {STORED_PREFIX + name: rows[name] for name in self.restorable}
        if self.message:
            texts = default_texts(self.message)
            for name, inputs in self.replaced_inputs.items():
                unset = [has_default(columns[each], texts) for each in inputs]
                columns[UNSET_PREFIX + name] = pa.array(np.any(unset, axis=0))
        filled = with_columns(rows, {**columns, KEPT: pa.array(kept)})
        return with_columns(filled, {"body_error": self._errors(filled, errors, unchanged)})

    def _foreign(self, rows: pa.RecordBatch, errors: pa.Array) -> pa.Array:
        """Find the rows with values that the schema cannot have read. Raises `ArchiveError` if SQL would alter them."""
        filled = [each for each in self.columns if not each.hidden and each.name not in self.preserved]
        has_values = reduce(pc.or_, (rows[each.name].is_valid() for each in filled), pa.repeat(False, len(rows)))
        was_unread = pc.match_substring(rows["body_error"], NOTHING_READ).fill_null(False)
        is_foreign = pc.and_not(pc.and_(pc.equal(errors, NOTHING_READ).fill_null(False), has_values), was_unread)
        if is_foreign.true_count and any(each.expression for each in filled):
            raise ArchiveError("its rows seem to have another job's schema: add --queue, --revert and its --schema")
        return is_foreign

    def _errors(self, rows: pa.RecordBatch, found: pa.Array, unchanged: pa.Array) -> pa.Array:
        """Combine the new errors of the columns that are filled with the stored errors of the others."""
        filled = {column.name for column in self.columns} - self.preserved - self.completed
        computed = filled & {column.name for column in self.computed}
        fields = (rows[each.name].is_valid() for each in self.columns if not each.expression and not each.hidden)
        has_values = reduce(pc.or_, fields, pa.repeat(False, len(rows))).to_numpy(zero_copy_only=False)
        is_unchanged = unchanged.to_numpy(zero_copy_only=False)
        errors = pc.if_else(unchanged, None, found).to_numpy(zero_copy_only=False)
        stored = rows["body_error"].to_numpy(zero_copy_only=False)
        for row in pc.indices_nonzero(pc.or_(rows["body_error"].is_valid(), found.is_valid())).to_pylist():
            # A body that an earlier schema could read is no misfit as a whole.
            parts = [part for name, part in _parts(errors[row]) if (name in filled if name else not has_values[row])]
            for name, part in _parts(stored[row]):
                if name:
                    stands = name not in (computed if is_unchanged[row] else filled)
                else:
                    stands = is_unchanged[row] or (bool(self.preserved) and part != NOTHING_READ)
                if stands and part not in parts:
                    parts.append(part)
            errors[row] = ERROR_SEPARATOR.join(parts) or None
        return pa.array(errors, pa.string())

    def dates(self, rows: pa.RecordBatch) -> pa.Array:
        """Return the date of each row's event if that is in range, or else its `date`."""
        events = utc_dates(rows[self.event_time])
        days = pc.days_between(utc_dates(rows["timestamp"]), events)
        first, last = self.event_days
        in_range = pc.and_(pc.greater_equal(days, first), pc.less_equal(days, last))
        return pc.if_else(in_range.fill_null(False), events, rows["date"])


def _parts(error: str | None) -> Iterator[tuple[str, str]]:
    """Yield each problem in a row's error, after the name of its column if it has one."""
    for part in _ERROR_BOUNDARY.split(error) if error else ():
        named = re.match(r"column (\w+)", part)
        yield named[1] if named else "", part
