"""Finds which fields of JSON message bodies a schema's columns read, and which fields they ignore."""

from collections.abc import Collection, Iterator, Sequence
from itertools import chain
from typing import Any

from forebay.api.jobs.table_schema import Column, ColumnType, JsonPath
from forebay_spark.bodies.nodes import decode_each, decode_object


def paths_read(columns: Sequence[Column], parent: JsonPath = ()) -> Iterator[JsonPath]:
    """Yield the JSON path of each value that the columns read from a body, also within structs.

    A struct also yields its own path followed by "", because the presence of its JSON object is read too.
    """
    for column in columns:
        if column.type.name == "STRUCT" and not column.expression:
            yield (*parent, *column.path, "")  # whether it is null depends on the object itself
            yield from paths_read(column.type.members, parent + column.path)
        elif not column.expression:
            yield parent + column.path


def unread_fields(texts: Sequence[bytes], columns: Sequence[Column]) -> list[str]:
    """Return the fields of JSON documents that no column reads, in the notation of a schema's `FROM` clause."""
    return [Column("", ColumnType("STRING"), path).field for path in _unread(texts, set(paths_read(columns)), ())]


def _unread(texts: Sequence[Any], paths: Collection[JsonPath], parent: JsonPath) -> Iterator[JsonPath]:
    if () in paths:
        return
    objects = list(filter(None, decode_each(decode_object, texts)[0]))
    for name in dict.fromkeys(chain.from_iterable(objects)):
        if inner := {path[1:] for path in paths if str(path[0]).lower() == name.lower()}:
            yield from _unread([fields[name] for fields in objects if name in fields], inner, (*parent, name))
        else:
            yield (*parent, name)
