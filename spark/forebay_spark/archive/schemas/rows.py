"""Converts messages to the rows of a Delta table.

The steps that need Spark SQL, which are computed columns and constraints, are in `expressions`.
"""

import re
from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from datetime import UTC, timedelta, tzinfo
from functools import reduce
from zoneinfo import ZoneInfo

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]

from forebay.api.jobs.message_type import MessageType
from forebay.api.jobs.table_schema import Column
from forebay_spark.archive.columns import arrow_type, conform_array, utc_dates, with_columns, with_optional_fields
from forebay_spark.archive.progress import ArchiveError
from forebay_spark.archive.schemas.kept_values import has_default, keep_values
from forebay_spark.bodies.parsing import ERROR_SEPARATOR, NOTHING_READ, parse_bodies
from forebay_spark.bodies.protobuf import default_texts

DEFAULT_MAX_EVENT_AGE = timedelta(days=365)
DEFAULT_MAX_EVENT_LEAD = timedelta(days=1)
REJECTED = "#rejected"
"""Name of the temporary column that marks the rows that violate the table's constraints."""
KEPT = "#kept"
"""Name of a temporary column that flags the rows where a backfill kept a value instead of erasing it."""
STORED_PREFIX = "#stored_"
"""Name prefix of the temporary columns in which a backfill saves the old values of other columns.

If a new value violates a table constraint, the old value is restored from there.
"""
UNSET_PREFIX = "#unset_"
"""Name prefix of temporary boolean columns that a backfill adds to the rows.

There is one for each computed column whose input fields have changed. It is true if the row's message body may lack one
of those protobuf fields.
"""
_ERROR_BOUNDARY = re.compile(f"{ERROR_SEPARATOR}(?=column |the row )")


@dataclass(frozen=True)
class TableRows:
    """The settings for turning messages into the rows of a Delta table.

    They define the columns that are derived from message bodies, the partition date, and the constraints.
    """

    schema: pa.Schema
    """The Arrow schema of the whole table, including any columns that users have added themselves."""
    columns: tuple[Column, ...] = ()
    event_time: str = ""
    """Name of the event time column, whose date decides the partition of each row.

    A row's receive time is used instead if its event time is null or outside the range `event_days`.
    """
    drop_bodies: bool = False
    time_zone: str = ""
    """The time zone assumed for times in message bodies that have no UTC offset. Empty means UTC."""
    max_event_age: timedelta = DEFAULT_MAX_EVENT_AGE
    max_event_lead: timedelta = DEFAULT_MAX_EVENT_LEAD
    constraints: Mapping[str, str] = field(default_factory=dict)
    message: MessageType | None = None
    """The protobuf type of the message bodies, or None if the bodies are JSON."""
    preserved: frozenset[str] = frozenset()
    """The columns whose stored values a backfill must not change."""
    completed: frozenset[str] = frozenset()
    """The columns that a backfill fills only in the rows where they are null.

    They are not selected for the backfill themselves, but are inputs of a computed column that is.
    """
    keeps_values: bool = False
    """Whether a backfill keeps a column's old value if parsing the message body again gives no value."""
    may_be_shared: bool = False
    """Whether a backfill may encounter rows that another archive job wrote with a different schema."""
    replaced_inputs: Mapping[str, frozenset[str]] = field(default_factory=dict)
    """For each computed column, the protobuf fields that it reads but that older messages may lack.

    Protobuf returns a default, such as 0, for a missing field. A backfill must not replace a stored value with one that
    is computed from such a default.
    """

    @property
    def computed(self) -> list[Column]:
        """The columns to compute with SQL expressions, in evaluation order. Those in `preserved` are left out."""
        return [column for column in self.columns if column.expression and column.name not in self.preserved]

    @property
    def needs_sql(self) -> bool:
        """Whether there are computed columns or constraints, so that rows must pass through a Spark DataFrame."""
        return bool(self.computed or self.constraints)

    @property
    def event_days(self) -> tuple[int, int]:
        """The allowed range of a row's event date, as (earliest, latest) days relative to its receive date.

        A row is partitioned by its event date only if that date is within this range.
        """
        day = timedelta(days=1)
        return -self.max_event_age // day, -(-self.max_event_lead // day)

    @property
    def hidden_fields(self) -> list[pa.Field]:
        """The temporary columns that are needed to evaluate computed columns and constraints, but are not stored."""
        fields = [pa.field(column.name, arrow_type(column.type)) for column in self.columns if column.hidden]
        fields += (self.schema.field(name).with_name(STORED_PREFIX + name) for name in self.restorable)
        fields += (pa.field(UNSET_PREFIX + name, pa.bool_()) for name in self.replaced_inputs)
        return [*fields, pa.field(KEPT, pa.bool_())] if self.keeps_values else fields

    @property
    def restorable(self) -> list[str]:
        """The columns whose old values a backfill saves in temporary columns, named with `STORED_PREFIX`.

        The old values are put back if the recomputed row violates a table constraint.
        """
        filled = [col.name for col in self.columns if not col.hidden and col.name not in self.preserved]
        return filled if self.keeps_values and self.constraints else []

    def is_valid_under(self, later: TableRows) -> bool:
        """Return whether rows built with these settings are still valid after the settings changed to `later`.

        They are valid if the only change is that the table has more columns, or an optional one has more fields.
        """
        has_grown = set(with_optional_fields(self.schema)) <= set(with_optional_fields(later.schema))
        return (
            replace(later, schema=self.schema) == self
            and has_grown
            and set(self.schema.names) <= set(later.schema.names)
        )

    def parse(self, rows: pa.RecordBatch, unread: Counter[str] | None = None) -> Iterator[pa.RecordBatch]:
        """Parse each row's `body`, and yield the rows with the parsed columns and `body_error` set.

        If the event time is one of the parsed columns, `date` is updated too. A row without a body keeps the values
        that came from it. The JSON fields that no column reads are counted in `unread`.
        """
        if not (fields := [column for column in self.columns if not column.expression]):
            yield self._fill(rows, {"body_error": pa.nulls(len(rows), pa.string())})
            return
        start = 0
        addresses = rows["address"] if any(column.source == "address" for column in fields) else None
        chunks = parse_bodies(rows["body"], fields, self._zone, self.message, addresses=addresses, unread=unread)
        for columns, errors in chunks:
            part = self._fill(rows.slice(start, len(errors)), {"body_error": errors, **columns})
            start += len(errors)
            has_event_time = self.event_time in columns and self.event_time not in self.preserved
            yield with_columns(part, {"date": self.dates(part)}) if has_event_time else part

    def read_column(self, sources: pa.Array, column: Column) -> pa.Array:
        """Return the value that each body or routing key gives for `column`. Its `source` says which it needs.

        The column must be stored in the table, and must not be computed by a SQL expression.
        """
        chunks = parse_bodies(sources, [column], self._zone, self.message, addresses=sources)
        parts = [columns[column.name] for columns, _ in chunks]
        values = conform_array(pa.concat_arrays(parts), self.schema.field(column.name).type)
        return pc.if_else(sources.is_null(), pa.nulls(len(values), values.type), values)

    @property
    def _zone(self) -> tzinfo:
        return UTC if self.time_zone in ("", "UTC", "Etc/UTC") else ZoneInfo(self.time_zone)

    @property
    def _topic_columns(self) -> set[str]:
        return {column.name for column in self.columns if column.source == "address"}

    def _fill(self, rows: pa.RecordBatch, parsed: Mapping[str, pa.Array]) -> pa.RecordBatch:
        columns = {name: values for name, values in parsed.items() if name not in self.preserved}
        if "body_error" not in rows.schema.names:  # the rows are new messages, not those of a backfill
            return with_columns(rows, columns)
        errors = columns.pop("body_error")
        stored = {name: rows[name] for name in columns if name in rows.schema.names}
        is_foreign = self._foreign(rows, errors) if self.may_be_shared else pa.repeat(False, len(rows))
        unchanged = pc.or_(rows["body"].is_null(), is_foreign)
        kept = np.zeros(len(rows), np.bool_)
        for name, old in stored.items():
            new = pc.if_else(
                is_foreign if name in self._topic_columns else unchanged, old, conform_array(columns[name], old.type)
            )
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
                unset = [has_default(columns[source], texts) for source in inputs]
                columns[UNSET_PREFIX + name] = pa.array(np.any(unset, axis=0))
        filled = with_columns(rows, {**columns, KEPT: pa.array(kept)})
        return with_columns(filled, {"body_error": self._errors(filled, errors, unchanged)})

    def _foreign(self, rows: pa.RecordBatch, errors: pa.Array) -> pa.Array:
        """Return a mask of the rows that another job seems to have written with a different schema.

        Such a row has stored values, although this schema can read nothing from its body. Raises `ArchiveError` if
        there are such rows and the backfill includes a computed column, which would alter them.
        """
        filled = [col for col in self.columns if not col.hidden and col.name not in self.preserved]
        values = (rows[col.name].is_valid() for col in filled if col.source != "address")
        has_values = reduce(pc.or_, values, pa.repeat(False, len(rows)))
        was_unread = pc.match_substring(rows["body_error"], NOTHING_READ).fill_null(False)
        is_foreign = pc.and_not(pc.and_(pc.starts_with(errors, NOTHING_READ).fill_null(False), has_values), was_unread)
        is_foreign = pc.and_(is_foreign, rows["body"].is_valid()) if self._topic_columns else is_foreign
        if is_foreign.true_count and any(col.expression for col in filled):
            raise ArchiveError("its rows seem to have another job's schema: add --queue, --revert and its --schema")
        return is_foreign

    def _errors(self, rows: pa.RecordBatch, found: pa.Array, unchanged: pa.Array) -> pa.Array:
        """Return the new `body_error` column, which lists each row's parse errors, after a backfill.

        For the columns that the backfill has recomputed, it lists the new errors. For all remaining columns, it keeps
        the old errors.
        """
        filled = {column.name for column in self.columns} - self.preserved - self.completed
        bodiless = filled & {column.name for column in self.columns if column.source != "body"}
        fields = (rows[col.name].is_valid() for col in self.columns if col.source == "body" and not col.hidden)
        has_values = reduce(pc.or_, fields, pa.repeat(False, len(rows))).to_numpy(zero_copy_only=False)
        is_unchanged = unchanged.to_numpy(zero_copy_only=False)
        errors = found.to_numpy(zero_copy_only=False)
        stored = rows["body_error"].to_numpy(zero_copy_only=False)
        for row in pc.indices_nonzero(pc.or_(rows["body_error"].is_valid(), found.is_valid())).to_pylist():
            renewed = bodiless if is_unchanged[row] else filled
            # A body that an earlier schema could read is no misfit as a whole.
            was_read = is_unchanged[row] or has_values[row]
            parts = [part for name, part in _parts(errors[row]) if (name in renewed if name else not was_read)]
            for name, part in _parts(stored[row]):
                if name:
                    stands = name not in renewed
                else:
                    stands = is_unchanged[row] or (bool(self.preserved) and part != NOTHING_READ)
                if stands and part not in parts:
                    parts.append(part)
            errors[row] = ERROR_SEPARATOR.join(parts) or None
        return pa.array(errors, pa.string())

    def dates(self, rows: pa.RecordBatch) -> pa.Array:
        """Return the partition date of each row.

        This is the date of the row's event time, if that is close enough to its receive time (see `event_days`).
        Otherwise the row keeps the value of its `date` column.
        """
        events = utc_dates(rows[self.event_time])
        days = pc.days_between(utc_dates(rows["timestamp"]), events)
        first, last = self.event_days
        in_range = pc.and_(pc.greater_equal(days, first), pc.less_equal(days, last))
        return pc.if_else(in_range.fill_null(False), events, rows["date"])


def _parts(error: str | None) -> Iterator[tuple[str, str]]:
    """Split a row's `body_error` text into (column name, error text) pairs.

    The name is empty for an error that names no column.
    """
    for part in _ERROR_BOUNDARY.split(error) if error else ():
        named = re.match(r"column ([^\s:.,\[]+)", part)
        yield named[1] if named else "", part
