"""Works out how a job's command-line options change the columns and properties of its Delta table."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import timedelta
from typing import TYPE_CHECKING, NamedTuple

import pyarrow as pa  # type: ignore[import-untyped]

from forebay.api.jobs.table_schema import Column, check_event_time
from forebay.api.quantities import format_duration, parse_duration
from forebay_spark.archive.columns import TABLE_SCHEMA, arrow_type
from forebay_spark.archive.delta.properties import (
    DEFAULT_RETENTION,
    LOG_RETENTION_PROPERTY,
    RETENTION_PROPERTY,
    format_interval,
    retention,
)
from forebay_spark.archive.delta.protocol import constraints
from forebay_spark.archive.delta.statistics import ALWAYS_BOUNDED, STATISTICS_PROPERTY, bounded_columns
from forebay_spark.archive.progress import START_ELSEWHERE
from forebay_spark.archive.schemas.history import BodySchema, SchemaHistory
from forebay_spark.archive.schemas.rows import DEFAULT_MAX_EVENT_AGE, DEFAULT_MAX_EVENT_LEAD, TableRows
from forebay_spark.archive.schemas.widening import common_type, widened
from forebay_spark.archive.table import EVENT_TIME_PROPERTY, table_schema
from forebay_spark.errors import OptionError

if TYPE_CHECKING:
    from deltalake import DeltaTable

MAX_EVENT_AGE_PROPERTY = "forebay.maxEventAge"
MAX_EVENT_LEAD_PROPERTY = "forebay.maxEventLead"


class Settings(NamedTuple):
    """The state that a Delta table will have once a job's options are applied.

    It consists of the schema, the table properties, and each queue's settings for converting messages to rows.
    """

    schema: pa.Schema
    properties: dict[str, str]
    rules: dict[str, TableRows]
    """The settings for turning messages into table rows, by queue."""


@dataclass(frozen=True)
class TableOptions:
    """The command-line options of a job that configure its Delta table.

    If an option is not given, the table keeps its stored setting. `drop_bodies` is the exception to this.
    """

    schema: BodySchema = field(default_factory=BodySchema)
    event_time: str = ""
    drop_bodies: bool = False
    retention: timedelta | None = None
    max_event_age: timedelta | None = None
    max_event_lead: timedelta | None = None
    may_revert: bool = False
    """Whether `schema` may reinstate an old definition that a later schema version has replaced."""

    def rows(self, table: DeltaTable, queue: str = "") -> TableRows:
        """Return the settings for converting a queue's messages to rows of the table.

        The columns come from the schema stored in the table, even if the job's options specify another one. Raises
        `OptionError`.
        """
        return self._rules(table.metadata().configuration, table_schema(table), constraints(table), queue)

    def settings(self, table: DeltaTable | None, queues: Sequence[str], known: Collection[str] = ()) -> Settings:
        """Compute the schema and properties that the table will have once these options apply to `queues`.

        `table` is None if the table does not exist yet. `known` lists all queues in the table. Raises `OptionError`.
        """
        stored = table.metadata().configuration if table else {}
        if self.event_time not in ("", event_time := stored.get(EVENT_TIME_PROPERTY) or self.event_time):
            raise OptionError(
                f"--event-time is {self.event_time}, but the table is partitioned by {event_time}: "
                f"use that, or {START_ELSEWHERE}"
            )
        if (self.max_event_age or self.max_event_lead) and not event_time:
            raise OptionError("--max-event-age and --max-event-lead need an event time: add --event-time")
        history = SchemaHistory.from_properties(stored).revised(self.schema, queues, known, may_revert=self.may_revert)
        schema = table_schema(table) if table else TABLE_SCHEMA
        for queue in queues:
            schema = _extend(schema, history.current(queue).columns)
        wanted = {**history.properties(), EVENT_TIME_PROPERTY: event_time, **self._limits(stored)}
        # A column that loses its bounds by widening must leave the list at once. `repair_statistics` adds others.
        listed = stored.get(STATISTICS_PROPERTY, ",".join(ALWAYS_BOUNDED)).split(",")
        bounded = bounded_columns(schema).names
        wanted[STATISTICS_PROPERTY] = ",".join([name for name in listed if name in bounded] or ALWAYS_BOUNDED)
        properties = {**stored, **{name: value for name, value in wanted.items() if value != stored.get(name, "")}}
        conditions = constraints(table) if table else {}
        rules = {queue: self._rules(properties, schema, conditions, queue) for queue in queues}
        return Settings(schema, properties, rules)

    def longer_retention(self, table: DeltaTable) -> dict[str, str]:
        """Return the retention properties to set if the options raise the retention, or else an empty dict."""
        return self._retention_properties() if self.retention and self.retention > retention(table) else {}

    def _retention_properties(self) -> dict[str, str]:
        interval = format_interval(self.retention or DEFAULT_RETENTION)
        # Versions are of no use once their files are gone.
        return dict.fromkeys((RETENTION_PROPERTY, LOG_RETENTION_PROPERTY), interval)

    def _limits(self, stored: Mapping[str, str]) -> dict[str, str]:
        limits = {MAX_EVENT_AGE_PROPERTY: self.max_event_age, MAX_EVENT_LEAD_PROPERTY: self.max_event_lead}
        wanted = {name: format_duration(limit) for name, limit in limits.items() if limit}
        if self.retention or RETENTION_PROPERTY not in stored:
            wanted |= self._retention_properties()
        return wanted

    def _rules(
        self, properties: Mapping[str, str], schema: pa.Schema, conditions: Mapping[str, str], queue: str
    ) -> TableRows:
        bodies = SchemaHistory.from_properties(properties).current(queue)
        try:
            if event_time := properties.get(EVENT_TIME_PROPERTY, ""):
                check_event_time(bodies.columns, event_time)
        except ValueError as error:
            raise OptionError(f"invalid event time: {error}") from None
        if self.drop_bodies and all(column.source != "body" for column in bodies.columns):
            raise OptionError("--drop-bodies would leave nothing of a body: add --schema with some of its fields")
        schema = _extend(schema, bodies.columns)
        columns = (
            column if column.hidden else replace(column, type=widened(column.type, schema.field(column.name).type))
            for column in bodies.columns
        )
        return TableRows(
            schema,
            tuple(columns),
            event_time,
            self.drop_bodies,
            bodies.time_zone,
            self.max_event_age or _duration(properties, MAX_EVENT_AGE_PROPERTY) or DEFAULT_MAX_EVENT_AGE,
            self.max_event_lead or _duration(properties, MAX_EVENT_LEAD_PROPERTY) or DEFAULT_MAX_EVENT_LEAD,
            conditions,
            bodies.message,
        )


def _duration(properties: Mapping[str, str], name: str) -> timedelta | None:
    try:
        return parse_duration(properties[name]) if properties.get(name) else None
    except ValueError as error:
        raise OptionError(f"the table's property {name} is invalid, so give its option: {error}") from None


def _extend(schema: pa.Schema, columns: Sequence[Column]) -> pa.Schema:
    """Add missing columns to a schema, and widen existing ones. Raises `OptionError` for an incompatible column."""
    fields = {stored.name.lower(): stored for stored in schema}
    for column in columns:
        kind = arrow_type(column.type)
        if present := fields.get(column.name.lower()):
            kind = None if column.hidden or present.name != column.name else common_type(present.type, kind)
            if kind is None:
                raise OptionError(
                    f"--schema has {column}, but the table has {present.name} {present.type}, and a column cannot "
                    f"change except to widen: add a new one, e.g. {replace(column, name=f'{column.name}_2')}"
                )
        if not column.hidden:
            fields[column.name.lower()] = pa.field(column.name, kind)
    return pa.schema(fields.values())
