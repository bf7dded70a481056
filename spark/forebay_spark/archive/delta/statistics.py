"""Computes the per-file minimum and maximum values by which readers skip files of a Delta table.

If a file lacks these statistics for a column, deltalake's Arrow reader treats them as null. It then skips the file even
if it has matching rows. The table property `delta.dataSkippingStatsColumns` therefore lists only the columns that have
statistics in every file.
"""

import sys
from datetime import datetime, timedelta
from typing import Any

import msgspec
import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.parquet as pq  # type: ignore[import-untyped]

from forebay_spark.archive.columns import TIMESTAMP, file_schema

STATISTICS_PROPERTY = "delta.dataSkippingStatsColumns"
ALWAYS_BOUNDED = ("position", "timestamp", "priority")
"""The columns for which every Forebay release has written minimum and maximum file statistics."""
MAX_COLUMNS = 32
MAX_STRING_LENGTH = 64
MAX_DECIMAL_PRECISION = 15
"""Maximum precision of a decimal column that gets minimum and maximum statistics.

When deltalake rewrites a file, it rounds these statistics to floats, which makes them wrong for longer decimals. See
https://github.com/delta-io/delta-rs/issues/3905.
"""

_LAST_CHARACTER = chr(sys.maxunicode)
_EPOCH = datetime.fromisoformat("1970-01-01")
_LAST_MILLISECOND = (datetime.fromisoformat("9999-12-31T23:59:59.999") - _EPOCH) // timedelta(milliseconds=1)


def bounded_columns(schema: pa.Schema) -> pa.Schema:
    """Return the columns that get minimum and maximum statistics in the Delta log.

    Floats are excluded because readers disagree on how to treat NaN. Booleans are excluded because Spark rejects them
    in the table property `delta.dataSkippingStatsColumns`.
    """
    fields = [
        field
        for field in file_schema(schema)
        if _has_order(field.type) and field.name.isascii() and field.name.isidentifier()
    ]
    return pa.schema(fields[:MAX_COLUMNS])


def _has_order(kind: pa.DataType) -> bool:
    if pa.types.is_decimal(kind):
        return bool(kind.precision <= MAX_DECIMAL_PRECISION)
    return pa.types.is_integer(kind) or kind in (pa.string(), pa.date32(), TIMESTAMP)


def statistics(footer: pq.FileMetaData, schema: pa.Schema) -> str:
    """Build a data file's Delta statistics, as JSON, from the Parquet footer that Arrow has written.

    A column of `schema` that the file lacks counts as all null.
    """
    found: dict[str, Any] = {"numRecords": footer.num_rows, "minValues": {}, "maxValues": {}, "nullCount": {}}
    groups = [footer.row_group(group) for group in range(footer.num_row_groups)]
    indexes = {footer.schema.column(index).path: index for index in range(footer.num_columns)}
    for field in bounded_columns(schema):
        chunks = [group.column(indexes[field.name]).statistics for group in groups if field.name in indexes]
        if not all(chunk is not None and chunk.has_null_count for chunk in chunks):
            return msgspec.json.encode({"numRecords": footer.num_rows}).decode()
        found["nullCount"][field.name] = footer.num_rows - sum(chunk.num_values for chunk in chunks)
        if chunks := [chunk for chunk in chunks if chunk.num_values]:
            found["minValues"][field.name], found["maxValues"][field.name] = _bounds(field, chunks)
    return msgspec.json.encode(found).decode()


def _bounds(field: pa.Field, chunks: list[pq.Statistics]) -> tuple[Any, Any]:
    if field.type == TIMESTAMP:  # the log has milliseconds, so the bounds are rounded outwards
        first = min(chunk.min_raw for chunk in chunks) // 1000
        last = -(-max(chunk.max_raw for chunk in chunks) // 1000)
        return _format_time(first), _format_time(last) if last <= _LAST_MILLISECOND else "9999-12-31T23:59:59.999999Z"
    if not all(chunk.has_min_max for chunk in chunks):  # Parquet omits strings of more than 4 KB
        return "", _LAST_CHARACTER * MAX_STRING_LENGTH
    minimum = min(chunk.min for chunk in chunks)
    maximum = max(chunk.max for chunk in chunks)
    if pa.types.is_decimal(field.type):
        return msgspec.Raw(f"{minimum:f}"), msgspec.Raw(f"{maximum:f}")
    if field.type == pa.string() and field.name != "store":  # merges need the whole name
        shortened = maximum[:MAX_STRING_LENGTH] + _LAST_CHARACTER
        return minimum[:MAX_STRING_LENGTH], max(maximum, shortened) if len(maximum) > MAX_STRING_LENGTH else maximum
    return minimum, maximum


def _format_time(milliseconds: int) -> str:
    return (_EPOCH + timedelta(milliseconds=milliseconds)).isoformat(timespec="milliseconds") + "Z"
