"""Checks a Delta table's protocol features against what Forebay supports, and reads its constraints."""

import json
from collections.abc import Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Any

from forebay_spark.archive.delta.properties import is_append_only, maps_columns
from forebay_spark.archive.progress import START_ELSEWHERE, ArchiveError
from forebay_spark.runtime.locations import Location

if TYPE_CHECKING:
    from deltalake import DeltaTable

MAX_READER_VERSION = 3
MAX_WRITER_VERSION = 7
READER_FEATURES = {"columnMapping", "timestampNtz", "v2Checkpoint", "vacuumProtocolCheck", "variantType"}
"""The Delta reader features that Forebay supports.

A table may list `columnMapping` as a feature, but must not actually map its column names.
"""
_COLUMN_FEATURES = {"delta.generationExpression": "generatedColumns", "delta.identity.start": "identityColumns"}
"""Maps a key in a column's metadata to the Delta writer feature that the column then uses.

The jobs can write to a table that enables these features, but only if no column uses them.
"""
WRITER_FEATURES = {
    *READER_FEATURES,
    *_COLUMN_FEATURES.values(),
    *("appendOnly", "changeDataFeed", "checkConstraints", "checkpointProtection", "domainMetadata", "invariants"),
}
DROPPABLE_FEATURES = {
    **dict.fromkeys(("columnMapping", "deletionVectors", "inCommitTimestamp"), "4.0.1"),
    **dict.fromkeys(("typeWidening", "typeWidening-preview"), "4.0.1"),
    "rowTracking": "4.1",
}
"""The unsupported features that delta-spark can remove from a table, with the version that is needed."""
_CONSTRAINT_PREFIX = "delta.constraints."


def check_readable(table: DeltaTable, root: Location) -> None:
    """Raise `ArchiveError` if reading the table needs a Delta feature or version that Forebay lacks."""
    protocol = table.protocol()
    unknown = set(protocol.reader_features or ()) - READER_FEATURES
    if maps_columns(table):
        unknown.add("columnMapping")
    if protocol.min_reader_version > MAX_READER_VERSION:
        unknown.add(f"reader version {protocol.min_reader_version}")
    _refuse(unknown, root)


def check_writable(table: DeltaTable, root: Location) -> None:
    """Raise `ArchiveError` if writing to the table needs a Delta feature that Forebay does not support."""
    protocol = table.protocol()
    unknown = set(protocol.writer_features or ()) - WRITER_FEATURES
    for field in table.schema().fields:
        unknown.update(feature for key, feature in _COLUMN_FEATURES.items() if key in field.metadata)
    if protocol.min_writer_version > MAX_WRITER_VERSION:
        unknown.add(f"writer version {protocol.min_writer_version}")
    _refuse(unknown, root)


def check_removals(table: DeltaTable, root: Location, entries: Iterable[Mapping[str, Mapping[str, Any]]]) -> None:
    """Raise `ArchiveError` if the table is append-only and these Delta log entries would remove rows from it."""
    if is_append_only(table) and any(entry.get("remove", {}).get("dataChange") for entry in entries):
        raise ArchiveError(f"the table {root} has delta.appendOnly: unset that property to change its rows")


def _refuse(features: set[str], root: Location) -> None:
    if not features:
        return
    remedy = START_ELSEWHERE
    if features <= DROPPABLE_FEATURES.keys():
        version = max(DROPPABLE_FEATURES[feature] for feature in features)
        remedy = f"use ALTER TABLE ... DROP FEATURE in delta-spark {version} or later, or {remedy}"
    names = ", ".join(sorted(features))
    raise ArchiveError(f"the table {root} requires {names}, which Forebay does not support: {remedy}")


def constraints(table: DeltaTable) -> dict[str, str]:
    """Return the SQL conditions that must be true for every row, by name."""
    checks = {
        key[len(_CONSTRAINT_PREFIX) :]: condition
        for key, condition in sorted(table.metadata().configuration.items())
        if key.lower().startswith(_CONSTRAINT_PREFIX)
    }
    return checks | dict(_invariants(json.loads(table.schema().to_json()), ""))


def _invariants(kind: Any, parent: str) -> Iterator[tuple[str, str]]:
    for field in kind.get("fields", ()) if isinstance(kind, dict) else ():
        path = parent + quoted(field["name"])
        if not field["nullable"]:
            yield f"{path} NOT NULL", f"{path} IS NOT NULL"
        if invariant := field["metadata"].get("delta.invariants"):
            yield f"on {path}", json.loads(invariant)["expression"]["expression"]
        yield from _invariants(field["type"], f"{path}.")


def quoted(name: str) -> str:
    """Return a column's name as a SQL identifier."""
    return f"`{name.replace('`', '``')}`"
