"""Finds the fields of JSON message bodies that no column of a schema reads."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Sequence
from itertools import chain

from forebay.api.jobs.table_schema import Column, JsonPath, format_path
from forebay_spark.bodies.nodes import Nodes


def paths_read(columns: Sequence[Column], parent: JsonPath = ()) -> Iterator[JsonPath]:
    """Yield the JSON path of each value that the columns read from a body, also within structs.

    A struct also yields its own path followed by "", because the presence of its JSON object is read too.
    """
    for column in columns:
        for path in (column.path, *column.other_paths) if column.source == "body" else ():
            if column.type.name == "STRUCT":
                yield (*parent, *path, "")  # whether it is null depends on the object itself
                yield from paths_read(column.type.members, parent + path)
            else:
                yield parent + path


def unread_fields(documents: Nodes, columns: Sequence[Column]) -> dict[str, int]:
    """Return the fields that no column reads, in the notation of `FROM`, each with its number of documents."""
    return {format_path(path): count for path, count in _unread(documents, set(paths_read(columns)), ())}


def _unread(nodes: Nodes, paths: Collection[JsonPath], parent: JsonPath) -> Iterator[tuple[JsonPath, int]]:
    if () in paths:
        return
    inner = defaultdict(set)
    for path in paths:
        inner[str(path[0]).lower()].add(path[1:])
    names = Counter(chain.from_iterable(filter(None, nodes.objects[0])))
    for name, count in names.items():
        if name.lower() not in inner:
            yield (*parent, name), count
        elif () not in inner[name.lower()]:
            yield from _unread(nodes.child(name, names), inner[name.lower()], (*parent, name))
