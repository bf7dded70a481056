"""The columns of an archive, as Arrow types."""

from collections.abc import Collection, Iterable, Mapping, Sequence

import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]

from forebay.api.jobs.table_schema import Column, ColumnType
from forebay_spark.connector.dead_letters import ARROW_HISTORY
from forebay_spark.connector.pages import OPTIONAL_COLUMNS
from forebay_spark.connector.ranges import LEVEL_POSITIONS
from forebay_spark.connector.schema import DEAD_LETTER

TIMESTAMP = pa.timestamp("us", "UTC")
LEVEL_BITS = LEVEL_POSITIONS.bit_length() - 1
"""Number of low bits in a message's queue position that hold its offset within its priority level.

The higher bits hold the rank of that priority level.
"""
PARTITION_COLUMNS = ("queue", "date")
"""Names of the partition columns. Their values are in the directory names, and are not stored in the files."""
PARQUET_FILE_SCHEMA = pa.schema(
    [
        ("position", pa.int64()),
        ("address", pa.string()),
        ("timestamp", TIMESTAMP),
        ("priority", pa.int64()),
        ("headers", pa.map_(pa.string(), pa.string())),
        ("body", pa.binary()),
    ]
)
"""The Arrow schema of the data files in an archive of plain Parquet files (the format `parquet`)."""
TABLE_SCHEMA = pa.schema(
    [
        ("queue", pa.string()),
        *PARQUET_FILE_SCHEMA,
        ("date", pa.date32()),
        ("store", pa.string()),
        ("incarnation", pa.string()),
        ("body_error", pa.string()),
    ]
)
"""The columns that every archive Delta table has. The columns parsed from message bodies follow them.

Files that were converted from a Parquet archive lack `store`, `incarnation` and `body_error`.
"""

FIRST_TYPES = OPTIONAL_COLUMNS | {DEAD_LETTER: ARROW_HISTORY}
"""The type that each optional column had in its first release. A stored column has at least these fields."""

_PLAIN_LAYOUTS = {
    pa.large_string(): pa.string(),
    pa.string_view(): pa.string(),
    pa.large_binary(): pa.binary(),
    pa.binary_view(): pa.binary(),
}
_SIMPLE_TYPES = {
    "BOOLEAN": pa.bool_(),
    "TINYINT": pa.int8(),
    "SMALLINT": pa.int16(),
    "INT": pa.int32(),
    "BIGINT": pa.int64(),
    "FLOAT": pa.float32(),
    "DOUBLE": pa.float64(),
    "STRING": pa.string(),
    "DATE": pa.date32(),
    "TIMESTAMP": TIMESTAMP,
}


def arrow_type(kind: ColumnType) -> pa.DataType:
    """Return the Arrow type of a SQL type."""
    members = [(member.name, arrow_type(member.type)) for member in kind.members]
    if kind.name == "MAP":
        return pa.map_(pa.string(), members[0][1])
    if kind.name == "ARRAY":
        return pa.list_(pa.field(*members[0]))
    if kind.name == "STRUCT":
        return pa.struct(members)
    if kind.name == "DECIMAL":
        return pa.decimal128(kind.precision, kind.scale)
    return _SIMPLE_TYPES[kind.name]


def typed_schema(columns: Sequence[Column]) -> pa.Schema:
    """Return the Arrow schema of the stored columns that are parsed or computed from message bodies."""
    return pa.schema([(column.name, arrow_type(column.type)) for column in columns if not column.hidden])


def full_schema(columns: Sequence[Column], optional: Collection[str] = ()) -> pa.Schema:
    """Return the Arrow schema of a new archive table.

    It has the fixed columns, the `columns` derived from message bodies, and those `OPTIONAL_COLUMNS` that `optional`
    names.
    """
    schema = pa.schema([*TABLE_SCHEMA, *typed_schema(columns)])
    return pa.schema([*schema, *(field for name, field in optional_fields(schema).items() if name in optional)])


def optional_fields(schema: pa.Schema) -> dict[str, pa.Field]:
    """Return the Arrow field of each column in `OPTIONAL_COLUMNS`, keyed by the column's standard name.

    Each field has the name that the column has in `schema`, which may end in extra underscores. If `schema` lacks the
    column, the field is the one to add when the first message needs that column. It has all the struct fields of this
    release, even if the column in `schema` does not have them yet.
    """
    return {
        name: pa.field(_stored_name(schema, name, FIRST_TYPES[name]), kind) for name, kind in OPTIONAL_COLUMNS.items()
    }


def with_optional_fields(schema: pa.Schema) -> pa.Schema:
    """Return `schema` with all optional columns, each with all its struct fields. Nothing is removed from it."""
    fields = {field.name: field for field in schema}
    for wanted in optional_fields(schema).values():
        stored = fields.setdefault(wanted.name, wanted)
        added = [member for member in wanted.type if member.name not in stored.type.names]
        fields[wanted.name] = stored.with_type(pa.struct([*stored.type, *added]))
    return pa.schema(fields.values())


def _stored_name(schema: pa.Schema, name: str, kind: pa.DataType) -> str:
    """Return the name that an optional column, such as `message_properties`, has or will get in a schema.

    If a user-defined column already uses the standard name, underscores are appended. The two can be told apart by
    type, because optional columns have binary fields and user-defined columns do not.
    """
    for field in schema:
        if field.name.rstrip("_") == name and holds(field.type, kind):
            return str(field.name)
    taken = {stored.lower() for stored in schema.names}
    while name in taken:
        name += "_"
    return name


def file_schema(table_schema: pa.Schema) -> pa.Schema:
    """Return the schema of a table's data files, which is the table's schema without the partition columns."""
    return pa.schema([field for field in table_schema if field.name not in PARTITION_COLUMNS])


def nullable(kind: pa.DataType) -> pa.DataType:
    """Return an Arrow type with all of its nested fields made nullable, and their comments removed."""
    if pa.types.is_struct(kind):
        return pa.struct([(field.name, nullable(field.type)) for field in kind])
    if pa.types.is_map(kind):
        return pa.map_(kind.key_type, nullable(kind.item_type))
    return pa.list_(pa.field("element", nullable(kind.value_type))) if pa.types.is_list(kind) else kind


def holds(stored: pa.DataType, wanted: pa.DataType) -> bool:
    """Return whether a table column of the Arrow type `stored` can be used as the type `wanted`.

    `stored` may have extra struct fields. The order and nullability of fields do not matter, and `stored` may use the
    large or view layout for strings and binary values.
    """
    if pa.types.is_struct(stored) and pa.types.is_struct(wanted):
        members = {field.name: field.type for field in stored}
        return all(field.name in members and holds(members[field.name], field.type) for field in wanted)
    if pa.types.is_map(stored) and pa.types.is_map(wanted):
        return holds(stored.key_type, wanted.key_type) and holds(stored.item_type, wanted.item_type)
    if pa.types.is_list(stored) and pa.types.is_list(wanted):
        return holds(stored.value_type, wanted.value_type)
    return bool(_PLAIN_LAYOUTS.get(stored, stored) == wanted)


def conform(rows: pa.RecordBatch, schema: pa.Schema) -> pa.RecordBatch:
    """Cast a record batch to `schema`, and fill the columns that the batch lacks with nulls.

    The rows may come from a file that another Delta engine has written.
    """
    arrays = _conform_fields(dict(zip(rows.schema.names, rows.columns, strict=True)), schema, len(rows))
    return pa.RecordBatch.from_arrays(arrays, schema=schema)


def _conform_fields(arrays: Mapping[str, pa.Array], fields: Iterable[pa.Field], count: int) -> list[pa.Array]:
    stored = {name.lower(): values for name, values in arrays.items()}
    return [
        conform_array(stored[field.name.lower()], field.type)
        if field.name.lower() in stored
        else pa.nulls(count, field.type)
        for field in fields
    ]


def conform_array(values: pa.Array, kind: pa.DataType) -> pa.Array:
    """Cast values to a type. Struct fields that the values lack become null."""
    if values.type != kind and pa.types.is_struct(kind):
        members = dict(zip(values.type.names, values.flatten(), strict=True))
        arrays = _conform_fields(members, kind, len(values))
        return pa.StructArray.from_arrays(arrays, fields=list(kind), mask=values.is_null())
    return values if values.type == kind else pc.cast(values, kind)


def with_columns(rows: pa.RecordBatch, columns: Mapping[str, pa.Array]) -> pa.RecordBatch:
    """Return the record batch with `columns` added. They replace any existing columns of the same name."""
    return pa.record_batch({**dict(zip(rows.schema.names, rows.columns, strict=True)), **columns})


def utc_dates(times: pa.Array) -> pa.Array:
    """Convert an Arrow array of timestamps or dates to an array of UTC dates."""
    # Dropping the time zone first makes the conversion independent of the time zone database.
    return (times.cast(pa.timestamp("us")) if times.type == TIMESTAMP else times).cast(pa.date32())
