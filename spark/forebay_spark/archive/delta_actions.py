"""Describes files for a Delta table's log."""

import time

import pyarrow as pa  # type: ignore[import-untyped]
from deltalake.transaction import AddAction, RemoveAction

from forebay_spark.archive.files import DataFile
from forebay_spark.archive.statistics import statistics
from forebay_spark.archive.table import TableFile
from forebay_spark.runtime.locations import Location


def add_action(root: Location, queue: str, file: DataFile, schema: pa.Schema, *, data_change: bool = True) -> AddAction:
    """Return the action that adds a file to a table. `data_change` is false if the table has its rows already."""
    path = _path(root, file.location)
    partition = {"queue": queue, "date": str(file.date)}
    return AddAction(path, file.size, partition, _now_ms(), data_change, statistics(file.footer, schema))


def remove_action(root: Location, file: TableFile, *, data_change: bool) -> RemoveAction:
    """Return the action that removes a file. `data_change` is false if the same rows are in another one."""
    partition: dict[str, str | None] = {"queue": file.queue, "date": str(file.date)}
    return RemoveAction(_path(root, file.location), data_change, _now_ms(), file.size, partition)


def _path(root: Location, file: Location) -> str:
    return str(file.path.relative_to(root.path))


def _now_ms() -> int:
    return int(time.time() * 1000)
