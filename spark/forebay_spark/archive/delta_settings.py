"""Reconciles the options of a run with the columns and properties of its Delta table."""

import logging
from argparse import ArgumentTypeError
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import timedelta
from functools import lru_cache
from typing import TypeVar

import pyarrow as pa  # type: ignore[import-untyped]
from deltalake import DeltaTable, Schema

from forebay.api.quantities import format_duration, parse_duration
from forebay.api.table_schema import Column, check_event_time, format_schema, parse_schema
from forebay_spark.archive.arguments import time_zone
from forebay_spark.archive.columns import TABLE_SCHEMA, arrow_type, holds, optional_fields, typed_schema
from forebay_spark.archive.delta_protocol import constraints
from forebay_spark.archive.rows import DEFAULT_MAX_EVENT_AGE, DEFAULT_MAX_EVENT_LEAD, TableRows
from forebay_spark.archive.statistics import ALWAYS_BOUNDED, STATISTICS_PROPERTY
from forebay_spark.archive.table import (
    DEFAULT_RETENTION,
    EVENT_TIME_PROPERTY,
    RETENTION_PROPERTY,
    SCHEMA_PROPERTY,
    table_schema,
)
from forebay_spark.errors import OptionError

log = logging.getLogger(__name__)

T = TypeVar("T")

TIME_ZONE_PROPERTY = "forebay.sourceTimeZone"
MAX_EVENT_AGE_PROPERTY = "forebay.maxEventAge"
MAX_EVENT_LEAD_PROPERTY = "forebay.maxEventLead"
LOG_RETENTION_PROPERTY = "delta.logRetentionDuration"


@dataclass(frozen=True)
class TableOptions:
    """The options of a run. Except for `drop_bodies`, one that is not given keeps the table's value."""

    columns: tuple[Column, ...] = ()
    event_time: str = ""
    drop_bodies: bool = False
    retention: timedelta | None = None
    time_zone: str = ""
    max_event_age: timedelta | None = None
    max_event_lead: timedelta | None = None

    def rows(self, table: DeltaTable | None) -> TableRows:
        """Combine the options with the properties of a table, if there is one yet. Raises `OptionError`."""
        properties = table.metadata().configuration if table else {}
        event_time = properties.get(EVENT_TIME_PROPERTY, self.event_time)
        if self.event_time not in ("", event_time):
            raise OptionError(
                f"--event-time is {self.event_time}, but the table is partitioned by {event_time}: "
                "use that, or archive to another location"
            )
        columns = self.columns or _stored(properties, SCHEMA_PROPERTY, _parse_stored_schema) or ()
        try:
            if event_time:
                check_event_time(columns, event_time)
        except ValueError as error:
            raise OptionError(f"invalid event time: {error}") from None
        if self.drop_bodies and all(column.expression for column in columns):
            raise OptionError("--drop-bodies would leave nothing of a body: add --schema with some of its fields")
        if (self.max_event_age or self.max_event_lead) and not event_time:
            raise OptionError("--max-event-age and --max-event-lead need an event time: add --event-time")
        if self.time_zone and not columns:
            raise OptionError("--source-time-zone applies to typed columns: add --schema")
        return TableRows(
            _extend(table_schema(table) if table else TABLE_SCHEMA, columns),
            columns,
            event_time,
            self.drop_bodies,
            self.time_zone or _stored(properties, TIME_ZONE_PROPERTY, time_zone) or "",
            self.max_event_age or _stored(properties, MAX_EVENT_AGE_PROPERTY, parse_duration) or DEFAULT_MAX_EVENT_AGE,
            self.max_event_lead
            or _stored(properties, MAX_EVENT_LEAD_PROPERTY, parse_duration)
            or DEFAULT_MAX_EVENT_LEAD,
            constraints(table) if table else {},
        )


def _stored(properties: Mapping[str, str], name: str, parse: Callable[[str], T]) -> T | None:
    try:
        return parse(properties[name]) if properties.get(name) else None
    except (ValueError, ArgumentTypeError) as error:
        raise OptionError(f"the table's property {name} is invalid, so give its option: {error}") from None


def _parse_stored_schema(text: str) -> tuple[Column, ...]:
    return parse_schema(text, max_length=len(text))  # the canonical form can be longer than what was given


def _extend(schema: pa.Schema, columns: Sequence[Column]) -> pa.Schema:
    """Append the columns that a table lacks. Raises `OptionError` if it has one in another form."""
    existing = {field.name.lower(): field for field in schema}
    added = []
    for column in columns:
        if (present := existing.get(column.name.lower())) is None:
            added.append(column)
        elif column.hidden or present.name != column.name or not holds(present.type, arrow_type(column.type)):
            raise OptionError(
                f"--schema has {column}, but the table has {present.name} {present.type}, and a column "
                f"cannot change: replace it with a new one, e.g. {replace(column, name=f'{column.name}_2')}"
            )
    return pa.schema([*schema, *typed_schema(added)])


def apply_options(table: DeltaTable, options: TableOptions) -> None:
    """Add new columns to a table, and update its properties. Raises `OptionError` before it changes anything."""
    rows = options.rows(table)
    current = table.metadata().configuration
    if STATISTICS_PROPERTY not in current:  # this corrects queries at once, and `repair_statistics` does the rest
        table.alter.set_table_properties({STATISTICS_PROPERTY: ",".join(ALWAYS_BOUNDED)})
    if added := list(rows.schema)[len(table.schema().fields) :]:
        table.alter.add_columns(Schema.from_arrow(pa.schema(added)).fields)
    wanted = {
        SCHEMA_PROPERTY: format_schema(rows.columns),
        EVENT_TIME_PROPERTY: rows.event_time,
        TIME_ZONE_PROPERTY: rows.time_zone,
    }
    limits = {MAX_EVENT_AGE_PROPERTY: options.max_event_age, MAX_EVENT_LEAD_PROPERTY: options.max_event_lead}
    wanted |= {name: format_duration(limit) for name, limit in limits.items() if limit}
    if options.retention or RETENTION_PROPERTY not in current:
        interval = f"interval {(options.retention or DEFAULT_RETENTION).total_seconds():.0f} seconds"
        # Versions are of no use once their files are gone.
        wanted |= dict.fromkeys((RETENTION_PROPERTY, LOG_RETENTION_PROPERTY), interval)
    if changed := {name: value for name, value in wanted.items() if value != current.get(name, "")}:
        table.alter.set_table_properties(changed, raise_if_not_exists=False)


def current_rules(table: DeltaTable, options: TableOptions, started_with: Sequence[Column]) -> TableRows:
    """Return the rules for a running job's next batch. Raises `OptionError`.

    The job adopts the table's schema if that only adds to its own, as after a backfill. Without a schema among its
    options, it adopts corrections too. Any other schema belongs to another job that shares the table.
    """
    with suppress(OptionError):
        rules = replace(options, columns=()).rows(table)
        names = {column.name for column in rules.columns}
        is_extension = set(options.columns) <= set(rules.columns) and all(each.name in names for each in started_with)
        if is_extension and len(rules.schema) == len(table.schema().fields):
            return rules
        _warn_once(format_schema(rules.columns))
    return replace(options, columns=tuple(started_with)).rows(table)


@lru_cache(maxsize=1)
def _warn_once(schema: str) -> None:
    log.warning("this job keeps its own schema; if the table's is a correction, restart it with that: %s", schema)


def add_optional_columns(table: DeltaTable, names: set[str], written: pa.Schema) -> None:
    """Add missing optional columns, under the names that they have in `written`. Raises `OptionError`."""
    schema = table_schema(table)
    wanted = [field for name, field in optional_fields(written).items() if name in names]
    for field in wanted:
        if field not in optional_fields(schema).values():
            raise OptionError(f"another job has added the typed column {field.name} to the table: restart this job")
    if missing := [field for field in wanted if field.name not in schema.names]:
        table.alter.add_columns(Schema.from_arrow(pa.schema(missing)).fields)
