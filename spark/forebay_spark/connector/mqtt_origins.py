"""Converts a message's `mqtt` field (its MQTT sender and options) to and from a DataFrame column.

For speed, each distinct value is converted only once.
"""

from functools import lru_cache
from typing import Any

import pyarrow as pa  # type: ignore[import-untyped]

from forebay.client.store.messages import read_mqtt_properties
from forebay.pb.store.v1 import store_pb2 as pb
from forebay_spark.connector.errors import RowError
from forebay_spark.connector.schema import MQTT_ORIGIN

ARROW_MQTT_ORIGIN = pa.struct(
    [
        ("user", pa.string()),
        ("device", pa.string()),
        ("client_id", pa.string()),
        ("qos", pa.int32()),
        ("retain", pa.bool_()),
        ("forwarded", pa.bool_()),
        ("payload_is_text", pa.bool_()),
        ("user_properties", pa.list_(pa.field("element", pa.struct([("name", pa.string()), ("value", pa.string())])))),
        ("properties", pa.binary()),
    ]
)
"""The Arrow type of the `mqtt_origin` column. It matches the Spark type `MQTT_ORIGIN_TYPE`."""
_PUBLISHED = ("user", "device", "client_id", "qos", "properties")


def decode_origins(serialized: pa.Array) -> pa.Array:
    """Return the column of MQTT senders and options, given serialized `MqttOrigin` messages, which may be null."""
    distinct = serialized.dictionary_encode()
    return pa.array(map(_row, distinct.dictionary.to_pylist()), ARROW_MQTT_ORIGIN).take(distinct.indices)


def _row(data: bytes) -> tuple[Any, ...]:
    origin = pb.MqttOrigin.FromString(data)
    sender = origin.user or None, origin.device or None, origin.client_id or None
    options = origin.qos, origin.retain, origin.forwarded
    return *sender, *options, *read_mqtt_properties(origin.properties), origin.properties or None


def encode_origins(column: pa.StructArray) -> pa.Array:
    """Encode each row's MQTT sender and options as the serialized `mqtt` field of a message.

    The field's `forwarded` flag is set, and the row's `retain` flag is ignored. Raises `RowError`.
    """
    fields = [column.field(name).to_pylist() for name in _PUBLISHED]
    return pa.array(
        map(lru_cache(None)(_field), column.is_valid().to_pylist(), *fields, strict=False), pa.large_binary()
    )


def _field(is_valid: bool, *values: Any) -> bytes:
    if not is_valid:
        return b""
    stated = dict(zip(_PUBLISHED, values, strict=True))
    if stated["qos"] not in (None, 0, 1, 2):
        raise RowError(f"column {MQTT_ORIGIN} has the qos {stated['qos']}: use 0, 1 or 2")
    return pb.Message(mqtt=pb.MqttOrigin(forwarded=True, **stated)).SerializeToString()
