"""The statistics by which readers skip the files of a table.

deltalake's Arrow reader takes a missing bound for null, and then skips a file that has matching rows. So the table's
property `delta.dataSkippingStatsColumns` lists only columns that have bounds in every file.
"""

import sys
from datetime import datetime, timedelta
from typing import Any

import msgspec
import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.parquet as pq  # type: ignore[import-untyped]

from forebay.api.table_schema import column_name
from forebay_spark.archive.columns import TIMESTAMP, file_schema

STATISTICS_PROPERTY = "delta.dataSkippingStatsColumns"
ALWAYS_BOUNDED = ("position", "timestamp", "priority")
"""The columns for which every release has written bounds."""
MAX_COLUMNS = 32
MAX_STRING_LENGTH = 64
MAX_DECIMAL_PRECISION = 15
"""When deltalake rewrites a file, it rounds the bounds of a decimal to a float.

See https://github.com/delta-io/delta-rs/issues/3905.
"""

_LAST_CHARACTER = chr(sys.maxunicode)
_EPOCH = datetime.fromisoformat("1970-01-01")
_LAST_MILLISECOND = (datetime.fromisoformat("9999-12-31T23:59:59.999") - _EPOCH) // timedelta(milliseconds=1)


def bounded_columns(schema: pa.Schema) -> pa.Schema:
    """Return the columns that get bounds. Readers disagree on NaN, and Spark refuses booleans in the property."""
    fields = [
        field for field in file_schema(schema) if _has_order(field.type) and column_name(field.name) == field.name
    ]
    return pa.schema(fields[:MAX_COLUMNS])


def _has_order(kind: pa.DataType) -> bool:
    if pa.types.is_decimal(kind):
        return bool(kind.precision <= MAX_DECIMAL_PRECISION)
    return pa.types.is_integer(kind) or kind in (pa.string(), pa.date32(), TIMESTAMP)


def statistics(footer: pq.FileMetaData, schema: pa.Schema) -> str:
    """Describe a file that Arrow has written for a table with this schema. A column that it lacks is all null."""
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
