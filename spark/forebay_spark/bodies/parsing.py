"""Parses bodies into typed columns. Values are converted one by one, so one that does not fit affects no other."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from datetime import UTC, tzinfo
from itertools import chain
from typing import Any, NamedTuple

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]

from forebay.api.jobs.message_type import MessageType
from forebay.api.jobs.table_schema import Column
from forebay_spark.bodies.converter import Converted, JsonConverter, any_content
from forebay_spark.bodies.coverage import unread_fields
from forebay_spark.bodies.documents import NULL, Expanded, expand, to_json
from forebay_spark.bodies.nodes import Nodes, Problems, decode_each, decode_object
from forebay_spark.bodies.protobuf import JsonWriter, convert_messages
from forebay_spark.bodies.protobuf_reader import ProtobufReader, spread
from forebay_spark.bodies.topics import read_topics

NOTHING_READ = "the schema reads nothing from the body"
ERROR_SEPARATOR = "; "
MAX_ERROR_LENGTH = 1000


class ParsedBodies(NamedTuple):
    """The result of parsing a chunk of message bodies: table columns and errors, with one row per body."""

    columns: dict[str, pa.Array]
    errors: pa.Array
    """The `body_error` text of each row.

    It is null if the body fits the schema, and at least one column gets a value from it.
    """


def parse_bodies(
    bodies: pa.Array,
    columns: Sequence[Column],
    zone: tzinfo = UTC,
    message: MessageType | None = None,
    *,
    addresses: pa.Array = None,
    unread: Counter[str] | None = None,
) -> Iterator[ParsedBodies]:
    """Parse JSON or protobuf bodies into columns, yielding chunks. `zone` applies to times without an offset.

    The columns of the topic are read from `addresses`. The JSON fields that no column reads are counted in `unread`.
    """
    fields = [column for column in columns if column.source == "body"]
    start = 0
    for converted, errors in _convert(bodies, fields, zone, message, unread) if fields else [([], {})]:
        found = defaultdict(list, {row: [error] for row, error in errors.items()})
        for name, problems in chain.from_iterable(result.problems for result in converted):
            for row, problem in problems.items():
                found[row].append(f"column {name}: {problem}")
        messages = np.full(len(converted[0].values if fields else bodies), None)
        if fields:  # a value from the topic says nothing about the body, which may be dropped
            messages[~any_content(converted)] = NOTHING_READ
        for row, texts in found.items():
            messages[row] = ERROR_SEPARATOR.join(texts)[:MAX_ERROR_LENGTH]
        arrays = {column.name: result.values for column, result in zip(fields, converted, strict=True)}
        for column in (column for column in columns if column.source == "address"):
            arrays[column.name], problems = read_topics(addresses.slice(start, len(messages)), column, zone)
            for row, problem in problems.items():
                messages[row] = ERROR_SEPARATOR.join(filter(None, [messages[row], f"column {column.name}: {problem}"]))
        start += len(messages)
        yield ParsedBodies(arrays, pa.array(messages, pa.string()))


def _convert(
    bodies: pa.Array, columns: Sequence[Column], zone: tzinfo, message: MessageType | None, unread: Counter[str] | None
) -> Iterator[tuple[list[Converted], Problems]]:
    """Convert JSON or protobuf message bodies to typed columns, one chunk of bodies at a time.

    For each chunk, yield its columns, and error texts by row for the bodies that could not be parsed.
    """
    if message is None:
        converters = {allows_nan: JsonConverter(columns, zone, finite=not allows_nan) for allows_nan in (False, True)}
        for part in expand(bodies):
            nodes, errors = _documents(part, columns)
            converted = [converters[column.allows_nan].members(nodes, [column], (), "")[0] for column in columns]
            if unread is not None:
                unread.update(unread_fields(nodes, columns))
            yield converted, errors
        return

    def read(messages: list[Any], writer: JsonWriter) -> list[Converted]:
        return ProtobufReader(columns, zone, writer).read(messages, message.descriptor)

    for converted, size, errors in convert_messages(bodies, message, read):
        if errors:
            valid = np.setdiff1d(np.arange(size), list(errors))
            yield [spread(result, valid, size) for result in converted], errors
        else:
            yield converted, errors


def _documents(part: Expanded, columns: Sequence[Column]) -> tuple[Nodes, Problems]:
    """Prepare decompressed message bodies for reading as JSON.

    Return the JSON values, and error texts by row for the bodies that cannot be used at all.
    """
    texts, errors = part
    objects, others = decode_each(decode_object, texts)
    any_text = all(not column.path and column.type.name == "STRING" for column in columns)
    for row in others:
        try:
            texts[row] = to_json(texts[row], any_text=any_text)
        except ValueError as error:
            texts[row] = NULL
            errors[row] = str(error)
    repaired, failed = decode_each(decode_object, [texts[row] for row in others])
    for row, fields in zip(others, repaired, strict=True):
        objects[row] = fields
    if not all(path and isinstance(path[0], str) for column in columns for path in (column.path, *column.other_paths)):
        return Nodes([text.strip() for text in texts]), errors
    nodes = Nodes(texts)
    nodes.objects = objects, {}
    for row in (others[index] for index in failed):
        is_object = texts[row].startswith(b"{")
        errors[row] = "a name in the body is not UTF-8" if is_object else "the body is not a JSON object"
    return nodes, errors
