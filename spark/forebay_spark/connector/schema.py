"""The columns of a message."""

from collections.abc import Callable

from pyspark.sql.types import (
    ArrayType,
    BinaryType,
    BooleanType,
    IntegerType,
    LongType,
    MapType,
    StringType,
    StructField,
    StructType,
    TimestampType,
)

SCHEMA = StructType(
    [
        StructField("queue", StringType()),
        StructField("position", LongType()),
        StructField("address", StringType()),
        StructField("timestamp", TimestampType()),
        StructField("priority", LongType()),
        StructField("headers", MapType(StringType(), StringType())),
        StructField("body", BinaryType()),
    ]
)
PROPERTIES = "message_properties"
"""An optional column. It is one struct, because names such as `message_id` are common among users' own columns."""
PROPERTIES_TYPE = StructType(
    [
        StructField("exchange", StringType()),
        StructField("content_type", StringType()),
        StructField("content_encoding", StringType()),
        StructField("correlation_id", BinaryType()),
        StructField("reply_to", StringType()),
        StructField("message_id", StringType()),
        StructField("amqp_properties", BinaryType()),
    ]
)
MQTT_ORIGIN = "mqtt_origin"
"""An optional column for the sender and options of an MQTT message."""
MQTT_ORIGIN_TYPE = StructType(
    [
        StructField("user", StringType()),
        StructField("device", StringType()),
        StructField("client_id", StringType()),
        StructField("qos", IntegerType()),
        StructField("retain", BooleanType()),
        StructField("forwarded", BooleanType()),
        StructField("payload_is_text", BooleanType()),
        StructField(
            "user_properties",
            ArrayType(StructType([StructField("name", StringType()), StructField("value", StringType())])),
        ),
        StructField("properties", BinaryType()),
    ]
)
DEAD_LETTER = "dead_letter"
"""An optional column for the reason why a message was dead-lettered, and its route until then."""
DEAD_LETTER_TYPE = StructType(
    [
        *(StructField(name, StringType()) for name in ("reason", "queue", "address", "exchange")),
        StructField("count", LongType()),
        *(StructField(name, StringType()) for name in ("first_reason", "first_queue", "first_address")),
    ]
)
OPTIONAL_FIELDS = {
    "includeProperties": StructField(PROPERTIES, PROPERTIES_TYPE),
    "includeMqttOrigin": StructField(MQTT_ORIGIN, MQTT_ORIGIN_TYPE),
    "includeDeadLetter": StructField(DEAD_LETTER, DEAD_LETTER_TYPE),
}
"""By the option that adds each. The checkpoint of a join, or a Delta sink, would refuse a column that just appears."""


def schema_with(is_set: Callable[[str], bool]) -> StructType:
    """Return `SCHEMA` with the columns of the options that are set."""
    return StructType([*SCHEMA, *(field for option, field in OPTIONAL_FIELDS.items() if is_set(option))])
