"""Checks the columns of rows to publish, and encodes the rows as messages."""

from collections.abc import Callable, Iterator, Mapping
from functools import partial

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]
from numpy.typing import NDArray
from pyspark.sql.types import DataType, StructType

from forebay.client.store.messages import TOPIC_EXCHANGE
from forebay.client.store.target import Route
from forebay.common.grpc import proto_wire
from forebay.common.qualified_names import DEFAULT_HOST, qualify
from forebay.pb.store.v1 import store_pb2 as pb
from forebay_spark.connector.errors import RowError
from forebay_spark.connector.mqtt_origins import encode_origins
from forebay_spark.connector.schema import DEAD_LETTER, MQTT_ORIGIN, MQTT_ORIGIN_TYPE, PROPERTIES, PROPERTIES_TYPE
from forebay_spark.errors import OptionError

COLUMN_TYPES: dict[str, tuple[str, ...]] = {
    "body": ("binary", "string"),
    "address": ("string",),
    "headers": ("map<string,string>",),
    "priority": ("bigint", "int", "smallint", "tinyint"),
    MQTT_ORIGIN: (MQTT_ORIGIN_TYPE.simpleString(),),
}
STORE_COLUMNS = ("queue", "position", "timestamp", DEAD_LETTER)
"""The columns whose values the Store assigns.

The writer accepts them but does not publish them, so that rows that were read from a Store can be written back.
"""
MAX_PRIORITY = (1 << 32) - 1
_BODY, _HEADERS = (pb.Message.DESCRIPTOR.fields_by_name[name].number for name in ("body", "headers"))
_KEY, _VALUE = 1, 2
_BYTES = pa.large_binary()


def check_columns(schema: StructType, *, has_address: bool) -> None:
    """Raise `OptionError` unless rows of this schema can be published. Names are case-insensitive."""
    names = [name.lower() for name in schema.fieldNames()]
    for name, field in zip(names, schema.fields, strict=True):
        if names.count(name) > 1:
            raise OptionError(f"column {name} occurs more than once: select one of them")
        if name == PROPERTIES:
            _check_properties(field.dataType)
        elif name not in (*COLUMN_TYPES, *STORE_COLUMNS):
            raise OptionError(
                f"column {field.name} has no place in a message: select only {', '.join(COLUMN_TYPES)}, {PROPERTIES}, "
                'e.g. to_json(struct("*")).alias("body")'
            )
        if name in COLUMN_TYPES and (kind := field.dataType.simpleString()) not in COLUMN_TYPES[name]:
            raise OptionError(f"column {field.name} has the type {kind}: cast it to {COLUMN_TYPES[name][0]}")
    if "body" not in names:
        raise OptionError("column body is missing: select a binary or string column with that name")
    if "address" not in names and not has_address:
        raise OptionError(
            "the messages have no address: set the option address or queue, or add a column with that name"
        )


def _check_properties(kind: DataType) -> None:
    known = {field.simpleString() for field in PROPERTIES_TYPE} | {"correlation_id:string"}
    if not isinstance(kind, StructType) or not known.issuperset(field.simpleString() for field in kind):
        raise OptionError(
            f"column {PROPERTIES} has the type {kind.simpleString()}: "
            f"use some or all fields of {PROPERTIES_TYPE.simpleString()}"
        )


def row_ranks(batch: pa.RecordBatch) -> NDArray[np.int64]:
    """Return each row's value in the integer column `position`, for use as a sort key.

    The value is 0 if it is null, or if there is no such column.
    """
    for name, values in zip(batch.schema.names, batch.columns, strict=True):
        if name.lower() == "position" and pa.types.is_integer(values.type):
            return np.asarray(values.fill_null(0).to_numpy(), np.int64)
    return np.zeros(len(batch), np.int64)


def encode_rows(
    batch: pa.RecordBatch,
    route: Route | None = None,
    *,
    virtual_host: str = DEFAULT_HOST,
    added_headers: Mapping[str, pa.Array] | None = None,
) -> list[bytes]:
    """Encode each row as a serialized protobuf message. Raises `RowError`.

    If `route` is given, its exchange replaces that of each row, and so does its address, if it has one. Otherwise, a
    row without an exchange goes to `amq.topic` in `virtual_host`. `added_headers` are written after the row's own
    headers, and so override those of the same name.

    The fields are encoded one column at a time and then concatenated. Equal rows always give equal bytes. These mostly
    match protobuf's deterministic serialization, but an empty body or property is written explicitly, and a replaced
    value may precede the one that replaces it.
    """
    address = route.address if route else None
    columns = dict(zip(map(str.lower, batch.schema.names), batch.columns, strict=True))
    for name in ("body",) if address else ("body", "address"):
        if columns[name].null_count:
            raise RowError(f"column {name} is null in some rows: filter them out, or use coalesce")
    addresses = pa.repeat(address, len(batch)) if address else columns["address"]
    fields = [_encode_distinct(addresses, _encode_address), *_delimited(_BODY, columns["body"].cast(_BYTES))]
    if "headers" in columns and len(columns["headers"].keys):
        fields.append(_encode_headers(columns["headers"]))
    for name, texts in (added_headers or {}).items():
        key = pa.scalar(proto_wire.repeated(_KEY, [name.encode()]), _BYTES)
        fields += _delimited(_HEADERS, _join(key, *_delimited(_VALUE, texts.cast(_BYTES))))
    if "priority" in columns:
        fields.append(_encode_distinct(columns["priority"].fill_null(0), _encode_priority))
    # A row's own exchange comes later, and so replaces this one.
    if (exchange := route.exchange if route else qualify(virtual_host, TOPIC_EXCHANGE)) != TOPIC_EXCHANGE:
        fields.append(pa.scalar(pb.Message(exchange=exchange).SerializeToString(), _BYTES))
    if PROPERTIES in columns:
        fields += _encode_properties(columns[PROPERTIES], with_exchange=route is None)
    if MQTT_ORIGIN in columns:
        fields.append(encode_origins(columns[MQTT_ORIGIN]))
    contents: list[bytes] = _join(*fields).to_numpy(zero_copy_only=False).tolist()
    return contents


def _encode_properties(properties: pa.StructArray, *, with_exchange: bool) -> Iterator[pa.Array]:
    for field, values in zip(properties.type, properties.flatten(), strict=True):
        if values.null_count < len(values) and (with_exchange or field.name != "exchange"):
            number = pb.Message.DESCRIPTOR.fields_by_name[field.name].number
            yield _join(*_delimited(number, values.cast(_BYTES))).fill_null(b"")


def _encode_address(address: str) -> bytes:
    return pb.Message(address=address).SerializeToString()


def _encode_priority(priority: int) -> bytes:
    if not 0 <= priority <= MAX_PRIORITY:
        raise RowError(f"column priority has the value {priority}: use 0 to 255")
    return pb.Message(priority=priority).SerializeToString()


def _encode_headers(headers: pa.MapArray) -> pa.Array:
    # Unlike a map's `keys`, a list's `flatten` omits the entries of null rows and of rows outside a slice.
    lists = headers.view(pa.list_(headers.type.field(0)))
    counts = lists.value_lengths().fill_null(0).to_numpy()
    keys, values = (column.cast(_BYTES) for column in lists.flatten().flatten())
    if values.null_count:
        name = keys.filter(values.is_null())[0].as_py().decode()
        raise RowError(f"column headers has null for {name!r}: remove such entries with map_filter")
    entries = _join(*_delimited(_HEADERS, _join(*_delimited(_KEY, keys), *_delimited(_VALUE, values))))
    # This is protobuf's deterministic order, in which a key follows the longer keys that start with it.
    distinct = keys.dictionary_encode()
    ranks = pc.sort_indices(_join(distinct.dictionary, pa.scalar(b"\xff", _BYTES))).to_numpy().argsort()
    places = np.repeat(np.arange(len(counts)), counts) * len(ranks) + ranks[distinct.indices.to_numpy()]
    by_row = pa.LargeListArray.from_arrays(np.append(0, counts.cumsum()), entries.take(places.argsort(kind="stable")))
    return pc.binary_join(by_row, pa.scalar(b"", _BYTES))


def _delimited(field: int, contents: pa.Array) -> tuple[pa.Array, pa.Array]:
    """Encode each of `contents` as the length-delimited protobuf field with the number `field`.

    Return two arrays: the prefix of each field (its tag and length), and `contents` unchanged.
    """
    return _encode_distinct(pc.binary_length(contents), partial(proto_wire.field_header, field)), contents


def _encode_distinct(column: pa.Array, encode: Callable[..., bytes]) -> pa.Array:
    distinct = column.dictionary_encode()
    return pa.array(list(map(encode, distinct.dictionary.to_pylist())), _BYTES).take(distinct.indices)


def _join(*parts: pa.Array) -> pa.Array:
    return pc.binary_join_element_wise(*parts, pa.scalar(b"", _BYTES))
