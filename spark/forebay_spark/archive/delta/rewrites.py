"""Replaces files of a table beside other writers, for merges, backfills and deletions.

- If the table has the new files already, an earlier attempt has succeeded, and nothing is committed.
- A rewrite is dropped if another writer has removed one of its inputs. It would double or undelete rows.
- All rewrites are dropped after half the retention, because a vacuum may delete their files.
"""

import time
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple, TypeVar

import pyarrow as pa  # type: ignore[import-untyped]
from deltalake import DeltaTable

from forebay.runtime import ForebayError
from forebay_spark.archive.delta.actions import Entry, add_entry, logged_path, remove_entry
from forebay_spark.archive.delta.log import Revision
from forebay_spark.archive.delta.properties import retention
from forebay_spark.archive.files import DataFile
from forebay_spark.archive.table import TableFile, live_paths, table_schema
from forebay_spark.archive.tasks import SparkStoppedError
from forebay_spark.runtime.locations import Location

T = TypeVar("T")


class Rewrite(NamedTuple):
    """Files of one queue, and those that take their place."""

    old: Sequence[TableFile]
    new: Sequence[DataFile]

    def entries(self, root: Location, schema: pa.Schema, *, data_change: bool) -> Iterator[Entry]:
        """Yield the entries of the log that make the exchange."""
        first = self.old[0]
        for file in self.new:
            partition = (first.queue, file.date) if first.is_replaceable else first.partition
            yield add_entry(logged_path(root, file), partition, file, schema, data_change=data_change)
        yield from (remove_entry(file, data_change=data_change) for file in self.old)


class Replacement:
    """One commit of rewrites. Create it before their files are written."""

    def __init__(self, root: Location, *, data_change: bool) -> None:
        self._root = root
        self._data_change = data_change
        self._began = time.time()
        self.rewrites: list[Rewrite] = []

    def prepare(self, table: DeltaTable) -> Revision | None:
        """Return the change, and drop those `rewrites` of which another writer has removed a file meanwhile."""
        new = {logged_path(self._root, file) for rewrite in self.rewrites for file in rewrite.new}
        old = {file.logged_path for rewrite in self.rewrites for file in rewrite.old}
        live = live_paths(table, self._root, new | old)
        if live & new:  # its answer was lost
            return None
        in_time = time.time() - self._began < retention(table).total_seconds() / 2  # see `maintenance.vacuum`
        self.rewrites = [each for each in self.rewrites if in_time and live >= {file.logged_path for file in each.old}]
        schema = table_schema(table)
        entries: list[Entry] = []
        for rewrite in self.rewrites:
            entries += rewrite.entries(self._root, schema, data_change=self._data_change)
        return Revision(entries) if entries else None


def in_waves(items: Sequence[T], size: int, work: Callable[[Sequence[T]], None]) -> Iterator[tuple[T, Exception]]:
    """Work on some items at a time, and yield those that fail. A wave that fails is halved, to complete the others."""
    for start in range(0, len(items), size):
        wave = items[start : start + size]
        try:
            work(wave)
        except SparkStoppedError:
            raise
        except (ForebayError, OSError) as error:
            yield from in_waves(wave, -(-len(wave) // 2), work) if len(wave) > 1 else [(wave[0], error)]
