"""The options of the source `forebay.table`."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Self

from forebay.api.quantities import parse_duration
from forebay_spark.archive.reading import microseconds
from forebay_spark.archive.sources import DEFAULT_STORE, resolve_stores
from forebay_spark.connector.connection import StoreEndpoint
from forebay_spark.connector.options import SourceOptions, parse_count, parse_flag, parse_names
from forebay_spark.connector.schema import INCLUDE_ERROR, OPTIONAL_FIELDS
from forebay_spark.errors import OptionError
from forebay_spark.runtime.locations import Location

DEFAULT_PARTITION_ROWS = 2_000_000
_NAMES = (
    *("path", "queues", "columns", "startingTimestamp", "maxRowsPerTrigger", "maxRowsPerPartition", "cores"),
    "maxArchiveDelay",
    *OPTIONAL_FIELDS,
)


@dataclass(frozen=True)
class Settings:
    """The parsed options of a streaming query on the data source `forebay.table`.

    They select what to read from the archive, and limit the sizes of micro-batches and tasks.
    """

    root: Location
    queues: list[str]
    """The queues to read. Empty means all, including those that are added later."""
    columns: list[str]
    """The columns to read. Empty means all but the optional ones."""
    optional_columns: list[str]
    since: int | None
    """The earliest receive time to read, in microseconds since the epoch."""
    stores: dict[str, StoreEndpoint]
    """The Stores, by name, from whose queues the query also reads messages that are not archived yet."""
    max_rows: int | None
    partition_rows: int
    cores: int
    max_archive_delay: timedelta | None
    """How long the query waits for a queue whose archive job is overdue, before it reads newer rows.

    If it is None, the query never passes that queue.
    """
    includes_errors: bool = False
    """Whether the column `dead_letter` has the fields of the error."""

    def with_store_names(self, names: Collection[str]) -> Self:
        """Return the settings with a name filled in for a Store that the user gave without one.

        `names` lists the Stores that the table has archived. The name is filled in only if both the options and the
        table have exactly one Store.
        """
        if list(self.stores) == [DEFAULT_STORE] and len(names) == 1:
            return replace(self, stores=dict.fromkeys(names, self.stores[DEFAULT_STORE]))
        return self

    @classmethod
    def parse(cls, values: Mapping[str, str], cores: int = 1) -> Self:
        """Validate the options. Raises `OptionError`."""
        options = SourceOptions(values, "forebay.table", _NAMES)
        return cls(
            Location.parse(options.require("path", "s3://lake/shop")),
            options.get("queues", parse_names, []),
            options.get("columns", parse_names, []),
            [field.name for name, field in OPTIONAL_FIELDS.items() if options.get(name, parse_flag, default=False)],
            options.get("startingTimestamp", _parse_time, None),
            _stores(options),
            options.get("maxRowsPerTrigger", parse_count, None),
            options.get("maxRowsPerPartition", parse_count, DEFAULT_PARTITION_ROWS),
            options.get("cores", parse_count, cores),
            options.get("maxArchiveDelay", parse_duration, None),
            options.get(INCLUDE_ERROR, parse_flag, default=False),
        )


def _parse_time(text: str) -> int:
    try:
        return microseconds(datetime.fromisoformat(text))
    except ValueError, OverflowError:
        raise ValueError("use a date or a time such as 2026-03-01T12:00:00Z") from None


def _stores(options: SourceOptions) -> dict[str, StoreEndpoint]:
    stores: list[str] = options.get("store", parse_names, [])
    if not stores:
        for name in ("tls", "retryTimeout"):
            if options.get(name, str, ""):
                raise OptionError(f"option {name} applies to a Store: set the option store too, or omit it")
        return {}
    try:
        endpoints = resolve_stores(stores, options.get("tls", parse_names, []))
    except OptionError as error:
        raise OptionError(f"the options store and tls list values as archive takes them: {error}") from None
    return {name: replace(store, retry_seconds=options.retry_seconds()) for name, store in endpoints.items()}
