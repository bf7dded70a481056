"""Defines the Spark schema of the rows that represent a Store's messages."""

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
"""Name of the optional struct column that holds the message properties.

They share one column because names such as `message_id` would often clash with users' own columns.
"""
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
"""Name of the optional column that says why a message was dead-lettered, and from which queue and address."""
HISTORY_TYPE = StructType(
    [
        *(StructField(name, StringType()) for name in ("reason", "queue", "address", "exchange")),
        StructField("count", LongType()),
        *(StructField(name, StringType()) for name in ("first_reason", "first_queue", "first_address")),
    ]
)
"""The type of the column `dead_letter` without the error, which is all that a table of 0.11.0 has."""
ERROR_FIELDS = ("error", "consumer")
DEAD_LETTER_TYPE = StructType([*HISTORY_TYPE, *(StructField(name, StringType()) for name in ERROR_FIELDS)])
INCLUDE_ERROR = "includeDeadLetterError"
OPTIONAL_FIELDS = {
    "includeProperties": StructField(PROPERTIES, PROPERTIES_TYPE),
    "includeMqttOrigin": StructField(MQTT_ORIGIN, MQTT_ORIGIN_TYPE),
    "includeDeadLetter": StructField(DEAD_LETTER, HISTORY_TYPE),
    INCLUDE_ERROR: StructField(DEAD_LETTER, DEAD_LETTER_TYPE),
}
"""Maps the name of each `include...` option to the optional column that it adds.

These columns are off by default. An unexpected new column or field would break existing queries that write to a Delta
table, or that have a join in their checkpoint.
"""


def schema_with(is_set: Callable[[str], bool]) -> StructType:
    """Return the Spark schema of message rows, including the optional columns that the user asked for.

    `is_set` says whether an option such as `includeProperties` is turned on.
    """
    optional = {field.name: field for option, field in OPTIONAL_FIELDS.items() if is_set(option)}
    return StructType([*SCHEMA, *optional.values()])
