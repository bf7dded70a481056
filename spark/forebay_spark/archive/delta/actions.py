"""Builds the actions, such as adding or removing a file, that are written to a Delta table's log."""

import time
from collections.abc import Iterable, Mapping
from typing import Any
from urllib.parse import quote
from uuid import uuid4

import pyarrow as pa  # type: ignore[import-untyped]
from deltalake import DeltaTable, Transaction
from deltalake.transaction import AddAction

from forebay_spark.archive.delta.statistics import statistics
from forebay_spark.archive.files import DataFile
from forebay_spark.archive.table import Partition, TableFile
from forebay_spark.runtime.locations import Location

Entry = dict[str, dict[str, Any]]
"""One action in the Delta log, such as `add` or `remove`, as a parsed line of JSON."""

ENGINE = "Forebay"
_UNESCAPED = "/!$&'()+,:;=@"
"""Characters that are not percent-encoded when a file path is written to the Delta log.

The deltalake library uses the same set. A DELETE through deltalake therefore spells each path exactly as it was logged.
"""


def add_action(root: Location, queue: str, file: DataFile, schema: pa.Schema) -> AddAction:
    """Return deltalake's `AddAction` that adds a file of new rows to a queue's partition of the table."""
    partition = {"queue": queue, "date": str(file.date)}
    return AddAction(_path(root, file), file.size, partition, _now_ms(), True, statistics(file.footer, schema))


def logged_path(root: Location, file: DataFile) -> str:
    """Return a new file's path for the Delta log: relative to the table, and URL-encoded."""
    return quote(_path(root, file), _UNESCAPED)


def add_entry(path: str, partition: Partition, file: DataFile, schema: pa.Schema, *, data_change: bool) -> Entry:
    """Return the log entry that adds a file or updates it. `data_change` is false if the rows are not new."""
    details = {"modificationTime": _now_ms(), "stats": statistics(file.footer, schema)}
    return {"add": _file_fields(path, partition, file.size, data_change) | details}


def remove_entry(file: TableFile, *, data_change: bool) -> Entry:
    """Return the log entry that removes a file. `data_change` is false if its rows have moved to another file."""
    details = {"deletionTimestamp": _now_ms(), "extendedFileMetadata": True}
    return {"remove": _file_fields(file.logged_path, file.partition, file.size, data_change) | details}


def change_data_entry(root: Location, old: TableFile, file: DataFile) -> Entry:
    """Return the Delta log entry that adds `file` to the table's change data feed.

    `file` holds the rows that were deleted from the data file `old`.
    """
    return {"cdc": _file_fields(logged_path(root, file), old.partition, file.size, data_change=False)}


def metadata_entry(table: DeltaTable, properties: Mapping[str, str], schema: str = "") -> Entry:
    """Return the Delta log's `metaData` action that sets the given table properties.

    If `schema` is given, as JSON, the action also replaces the table's schema.
    """
    metadata = table.metadata()
    return {
        "metaData": {
            "id": metadata.id,
            "name": metadata.name,
            "description": metadata.description,
            "createdTime": metadata.created_time,
            "format": {"provider": "parquet", "options": {}},
            "partitionColumns": metadata.partition_columns,
            "schemaString": schema or table.schema().to_json(),
            "configuration": {**metadata.configuration, **properties},
        }
    }


def append_entries(actions: Iterable[AddAction], transactions: Iterable[Transaction]) -> list[Entry]:
    """Return the Delta log entries that add these files and record these application transactions.

    They match the entries that deltalake would write.
    """
    entries: list[Entry] = []
    for action in actions:
        file = {"path": quote(action.path, _UNESCAPED), "partitionValues": action.partition_values, "size": action.size}
        details = {"dataChange": action.data_change, "modificationTime": action.modification_time}
        entries.append({"add": file | details | {"stats": action.stats}})
    return [*entries, *({"txn": _transaction_fields(transaction)} for transaction in transactions)]


def commit_entry(operation: str, parameters: dict[str, str]) -> Entry:
    """Return the `commitInfo` action that describes a Delta commit in the table's history.

    It includes a random ID, so that no two commits are identical.
    """
    details = {"operation": operation, "operationParameters": parameters, "engineInfo": ENGINE, "txnId": str(uuid4())}
    return {"commitInfo": {"timestamp": _now_ms(), **details}}


def _transaction_fields(transaction: Transaction) -> dict[str, Any]:
    return {"appId": transaction.app_id, "version": transaction.version, "lastUpdated": transaction.last_updated}


def _file_fields(path: str, partition: Partition, size: int, data_change: bool) -> dict[str, Any]:
    queue, day = partition
    values = {"queue": queue, "date": str(day) if day else None}
    return {"path": path, "partitionValues": values, "size": size, "dataChange": data_change}


def _path(root: Location, file: DataFile) -> str:
    return str(file.location.path.relative_to(root.path))


def _now_ms() -> int:
    return int(time.time() * 1000)
