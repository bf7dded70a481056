"""Reads columns from the MQTT topics of messages, and proposes such columns."""

from collections.abc import Iterator
from datetime import tzinfo

import msgspec
import pyarrow as pa  # type: ignore[import-untyped]

from forebay.api.jobs.table_schema import REST, TOPIC, Column, ColumnType, JsonPath
from forebay.protocols.store.topics import swap_separators
from forebay_spark.bodies.nodes import Problems
from forebay_spark.bodies.scalars import convert_scalars

MAX_PROPOSED_LEVELS = 8


def read_topics(addresses: pa.Array, column: Column, zone: tzinfo) -> tuple[pa.Array, Problems]:
    """Return a topic column's value for each routing key, and the problems by row."""
    distinct = addresses.dictionary_encode(null_encoding="encode")
    texts = [msgspec.json.encode(_part(address, column.path)) for address in distinct.dictionary.to_pylist()]
    values, problems = convert_scalars(texts, column.type, zone, finite=not column.allows_nan)
    indexes = distinct.indices.to_pylist() if problems else ()
    return values.take(distinct.indices), {row: problems[key] for row, key in enumerate(indexes) if key in problems}


def _part(address: str | None, path: JsonPath) -> str | None:
    first = int(path[1]) if path[1:] else 0
    if address is None or len(levels := address.split(".", first)) <= first:
        return None
    return swap_separators(levels[-1].partition(".")[0] if path[1:] == (first,) else levels[-1])


def propose_levels(addresses: pa.Array) -> Iterator[Column]:
    """Yield a column, still without a name, for each level that varies among the topics of a sample.

    If the topics differ in length, the last column takes the rest, because a device's name may contain a slash.
    """
    topics = [address.split(".") for address in addresses.drop_null().unique().to_pylist()]
    count = min(min(map(len, topics), default=0), MAX_PROPOSED_LEVELS)
    for level in range(count):
        is_rest = level == count - 1 and any(len(topic) > count for topic in topics)
        if len({tuple(topic[level:]) if is_rest else topic[level] for topic in topics}) > 1:
            yield Column("", ColumnType("STRING"), (TOPIC, level, REST) if is_rest else (TOPIC, level))
