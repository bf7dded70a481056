"""Decodes the messages in a response of the Store's `ReadRange` call into Arrow columns.

For speed, it avoids creating a Python object for each field.
"""

from functools import reduce
from itertools import chain
from operator import attrgetter
from typing import Any, NamedTuple

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
from numpy.typing import NDArray

from forebay.common.grpc.proto_wire import LENGTH_DELIMITED, VARINT
from forebay.pb.store.v1 import store_pb2 as pb
from forebay_spark.connector.dead_letters import ARROW_DEAD_LETTER, decode_deaths
from forebay_spark.connector.mqtt_origins import ARROW_MQTT_ORIGIN, decode_origins
from forebay_spark.connector.schema import DEAD_LETTER, MQTT_ORIGIN, PROPERTIES, PROPERTIES_TYPE

Integers = NDArray[np.int64]

ARROW_SCHEMA = pa.schema(
    [
        ("queue", pa.string()),
        ("position", pa.int64()),
        ("address", pa.string()),
        ("timestamp", pa.timestamp("us", "UTC")),
        ("priority", pa.int64()),
        ("headers", pa.map_(pa.string(), pa.string())),
        ("body", pa.binary()),
    ]
)
"""The Arrow schema of the message rows that are read from a Store. It matches the Spark schema `SCHEMA`."""
ARROW_PROPERTIES = pa.struct([(field.name, field.dataType.simpleString()) for field in PROPERTIES_TYPE])
OPTIONAL_COLUMNS = {PROPERTIES: ARROW_PROPERTIES, MQTT_ORIGIN: ARROW_MQTT_ORIGIN, DEAD_LETTER: ARROW_DEAD_LETTER}
MIN_MESSAGES, MAX_FIELDS = 64, 256
"""The minimum messages per response, and the maximum fields per message, for decoding with NumPy.

The NumPy decoder makes one pass for each field of the longest message. With fewer messages or more fields, decoding the
messages one by one is faster.
"""
_NUMBERS = {field.name: field.number for field in pb.Message.DESCRIPTOR.fields}
_ADDRESS, _BODY, _HEADER = (_NUMBERS[name] << 3 | LENGTH_DELIMITED for name in ("address", "body", "headers"))
_PRIORITY, _TAKEN = (_NUMBERS[name] << 3 | VARINT for name in ("priority", "taken_ms"))
_PROPERTY_TAGS = [_NUMBERS[field.name] << 3 | LENGTH_DELIMITED for field in ARROW_PROPERTIES]
_EXCHANGE = _PROPERTY_TAGS[0]
"""The protobuf tag of a message's `exchange` field. All other message properties have higher tags.

`exchange` is the only property for which an empty value means something other than an absent one.
"""
_MQTT, _DEATH = (_NUMBERS[name] << 3 | LENGTH_DELIMITED for name in ("mqtt", "deaths"))
_KEY, _VALUE = (number << 3 | LENGTH_DELIMITED for number in (1, 2))


def _unparsed_page_class() -> Any:
    """Return a message class for `ReadRangeResponse` that leaves the messages serialized and keeps the other fields."""
    file = descriptor_pb2.FileDescriptorProto(name="page.proto", syntax="proto3")
    field = file.message_type.add(name="Page").field.add(name="messages")
    field.number = pb.ReadRangeResponse.DESCRIPTOR.fields_by_name["messages"].number
    field.type, field.label = field.TYPE_BYTES, field.LABEL_REPEATED
    pool = descriptor_pool.DescriptorPool()
    pool.Add(file)
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("Page"))


_UnparsedPage = _unparsed_page_class()


class _IrregularError(Exception):
    """The vectorized decoder cannot handle these messages, so the protobuf runtime must decode them."""


class _Fields(NamedTuple):
    """The tags and byte ranges of one protobuf field from each of several serialized messages, as arrays."""

    tags: NDArray[np.uint8]
    numbers: Integers
    """For each protobuf field, its value if it is a varint, or its length if it is length-delimited."""
    starts: Integers
    """For each protobuf field, the byte offset just after its varint value or length prefix.

    For a length-delimited field, that is where its contents start.
    """
    ends: Integers


class _Decoded(NamedTuple):
    """The decoded contents of the messages in one `ReadRange` response, as columns."""

    columns: list[pa.Array]
    properties: list[pa.Array]
    origins: pa.Array
    has_deaths: list[bool]
    """For each message, whether it is a dead letter. The list may be empty if no message is one."""


def decode_page(queue: str, data: bytes) -> tuple[pb.ReadRangeResponse, pa.RecordBatch]:
    """Decode a serialized `ReadRange` response into its metadata and an Arrow batch of its messages.

    The batch has the columns of `ARROW_SCHEMA`. To save work, each of `OPTIONAL_COLUMNS` is added only if some message
    has a value for it.
    """
    unparsed = _UnparsedPage.FromString(data)
    records = unparsed.messages[:]
    unparsed.ClearField("messages")
    page = pb.ReadRangeResponse.FromString(unparsed.SerializeToString())
    try:
        columns, properties, origins, has_deaths = _decode_columns(records)
    except _IrregularError:
        columns, properties, origins, has_deaths = _decode_each(records)
    positions = np.concatenate([np.arange(0), *(np.arange(span.start, span.end) for span in page.positions)])
    batch = pa.RecordBatch.from_arrays([pa.repeat(queue, len(records)), positions, *columns], schema=ARROW_SCHEMA)
    if any(values.null_count < len(values) for values in properties):
        plain = reduce(pc.and_, (values.is_null() for values in properties))
        column = pa.StructArray.from_arrays(properties, fields=list(ARROW_PROPERTIES), mask=plain)
        batch = batch.append_column(PROPERTIES, column)
    if origins.null_count < len(origins):
        batch = batch.append_column(MQTT_ORIGIN, decode_origins(origins))
    if any(has_deaths):
        batch = batch.append_column(DEAD_LETTER, decode_deaths(records, has_deaths))
    return page, batch


def select_columns(rows: pa.RecordBatch, names: list[str]) -> pa.RecordBatch:
    """Return the named columns of a batch of messages, with nulls for optional columns that it lacks."""
    present = rows.schema.names
    columns = [rows[name] if name in present else pa.nulls(len(rows), OPTIONAL_COLUMNS[name]) for name in names]
    return pa.record_batch(columns, names=names)


def _decode_each(records: list[bytes]) -> _Decoded:
    messages = list(map(pb.Message.FromString, records))
    # Sorted, because protobuf's own order differs between processes.
    headers = [sorted(message.headers.items()) for message in messages]
    entries = list(chain.from_iterable(headers))
    keys, values = (pa.array([entry[index] for entry in entries], pa.string()) for index in (0, 1))
    columns = [
        pa.array([message.address for message in messages], pa.string()),
        pa.array([message.taken_ms * 1000 for message in messages], pa.timestamp("us", "UTC")),
        pa.array([message.priority for message in messages], pa.int64()),
        _map_array(np.array(list(map(len, headers)), np.int64), keys, values),
        pa.array([message.body for message in messages], pa.binary()),
    ]
    origins = [message.mqtt.SerializeToString() if message.HasField("mqtt") else None for message in messages]
    has_deaths = [bool(message.deaths) for message in messages]
    return _Decoded(columns, _properties_of(messages), pa.array(origins, pa.binary()), has_deaths)


def _properties_of(messages: list[pb.Message]) -> list[pa.Array]:
    _, *fields = ARROW_PROPERTIES
    exchanges = [message.exchange if message.HasField("exchange") else None for message in messages]
    others = [list(map(attrgetter(field.name), messages)) for field in fields]
    if exchanges.count(None) == len(messages) and not any(map(any, others)):
        return []
    arrays = (
        pa.array([value or None for value in values], field.type) for field, values in zip(fields, others, strict=True)
    )
    return [pa.array(exchanges, pa.string()), *arrays]


def _decode_columns(records: list[bytes]) -> _Decoded:
    """Decode serialized messages into columns with NumPy.

    Each pass reads the next field of all messages at once. If a field occurs twice, the last value is used, as in
    protobuf.
    """
    if len(records) < MIN_MESSAGES:
        raise _IrregularError
    data = np.frombuffer(b"".join(records), np.uint8)
    sizes = np.fromiter(map(len, records), np.int64, len(records))
    ends = sizes.cumsum()
    numbers = {tag: np.zeros(len(records), np.int64) for tag in (_ADDRESS, _BODY, _PRIORITY, _TAKEN, _DEATH)}
    starts = {_ADDRESS: ends - sizes, _BODY: ends - sizes}
    headers = []
    rows = np.flatnonzero(sizes)
    offsets = (ends - sizes)[rows]
    for _ in range(MAX_FIELDS):
        fields = _read_fields(data, offsets)
        if _EXCHANGE not in numbers and fields.tags.max(initial=0) >= _EXCHANGE:
            numbers |= {tag: np.full(len(records), -1, np.int64) for tag in (*_PROPERTY_TAGS, _MQTT)}
            starts |= {tag: np.subtract(ends, sizes) for tag in (*_PROPERTY_TAGS, _MQTT)}
        for tag, column in numbers.items():
            if (found := fields.tags == tag).any():
                column[rows[found]] = fields.numbers[found]
                if tag in starts:
                    starts[tag][rows[found]] = fields.starts[found]
        found = fields.tags == _HEADER
        headers.append((rows[found], fields.starts[found], fields.ends[found]))
        unfinished = fields.ends < ends[rows]
        rows, offsets = rows[unfinished], fields.ends[unfinished]
        if not len(rows):
            break
    else:
        raise _IrregularError
    properties = []
    for tag, field in zip(_PROPERTY_TAGS, ARROW_PROPERTIES, strict=True) if _EXCHANGE in numbers else ():
        values = _gather(data, starts[tag], numbers[tag].clip(0)).cast(field.type)
        properties.append(pc.if_else(numbers[tag] >= (0 if tag == _EXCHANGE else 1), values, None))
    columns = [
        _gather(data, starts[_ADDRESS], numbers[_ADDRESS]).cast(pa.string()),
        pa.array(numbers[_TAKEN] * 1000, pa.timestamp("us", "UTC")),
        pa.array(numbers[_PRIORITY] & 0xFFFFFFFF),
        _decode_headers(data, len(records), *map(np.concatenate, zip(*headers, strict=True))),
        _gather(data, starts[_BODY], numbers[_BODY]),
    ]
    has_deaths = (numbers[_DEATH] > 0).tolist() if numbers[_DEATH].any() else []
    if _MQTT not in numbers:
        return _Decoded(columns, properties, pa.nulls(len(records)), has_deaths)
    origins = _gather(data, starts[_MQTT], numbers[_MQTT].clip(0))
    return _Decoded(columns, properties, pc.if_else(numbers[_MQTT] >= 0, origins, None), has_deaths)


def _decode_headers(data: NDArray[np.uint8], count: int, rows: Integers, starts: Integers, ends: Integers) -> pa.Array:
    """Decode the serialized headers of `count` messages into an Arrow map column.

    For each header, `rows` has the index of its message, and `starts` and `ends` have its byte range in `data`.
    """
    order = starts.argsort(kind="stable")
    rows, starts, ends = rows[order], starts[order], ends[order]
    if (starts == ends).any():
        raise _IrregularError
    key = _read_fields(data, starts)
    if (key.tags != _KEY).any() or (key.ends >= ends).any():
        raise _IrregularError
    value = _read_fields(data, key.ends)
    if (value.tags != _VALUE).any() or (value.ends != ends).any():
        raise _IrregularError
    keys, values = (_gather(data, field.starts, field.numbers).cast(pa.string()) for field in (key, value))
    distinct = keys.dictionary_encode()
    ranks = pc.sort_indices(distinct.dictionary).to_numpy().argsort()[distinct.indices.to_numpy()]
    places = rows * len(distinct.dictionary) + ranks
    order = places.argsort(kind="stable")
    if not np.diff(places[order]).all():  # a key occurs twice in a message
        raise _IrregularError
    return _map_array(np.bincount(rows, minlength=count), keys.take(order), values.take(order))


def _read_fields(data: NDArray[np.uint8], offsets: Integers) -> _Fields:
    tags = data[offsets]
    if (tags & 0x85).any():
        # The first byte alone identifies the fields 16 to 31, whose second byte is 1.
        offsets = offsets + (tags > 0x7F)
        if (tags & 5).any() or (data[offsets[tags > 0x7F]] != 1).any():  # another wire type, or a higher field
            raise _IrregularError
    last = data[offsets + 1]
    numbers, starts = (last & 0x7F).astype(np.int64), offsets + 2
    longer = np.flatnonzero(last > 0x7F)
    shift = 7
    while len(longer):
        last = data[starts[longer]]
        numbers[longer] |= (last & 0x7F).astype(np.int64) << shift
        starts[longer] += 1
        longer, shift = longer[last > 0x7F], shift + 7
    return _Fields(tags, numbers, starts, np.where(tags & LENGTH_DELIMITED, starts + numbers, starts))


def _gather(data: NDArray[np.uint8], starts: Integers, lengths: Integers) -> pa.Array:
    """Copy byte ranges of `data`, which must be in ascending order, into an Arrow binary array.

    This first views `data` as an array in which the ranges alternate with the bytes between them, and then takes every
    second element.
    """
    offsets = np.full(2 * len(starts) + 1, len(data), np.int32)
    offsets[:-1:2], offsets[1::2] = starts, starts + lengths
    spaced = pa.Array.from_buffers(pa.binary(), 2 * len(starts), [None, pa.py_buffer(offsets), pa.py_buffer(data)])
    return spaced.take(np.arange(0, len(spaced), 2))


def _map_array(counts: Integers, keys: pa.Array, values: pa.Array) -> pa.Array:
    return pa.MapArray.from_arrays(np.append(0, counts.cumsum()).astype(np.int32), keys, values)
