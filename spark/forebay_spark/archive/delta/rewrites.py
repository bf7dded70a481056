"""Replaces data files of a Delta table with rewritten ones, while other writers may be committing.

File merges, backfills and row deletions all use this module. Before each attempt to commit, it checks the following:

- If the table already has the new files, an earlier attempt has succeeded, and nothing is committed.
- A rewrite is abandoned if another writer has removed one of its input files. Committing it would duplicate rows or
  bring back deleted ones.
- All rewrites are abandoned once half of the table's file retention period has passed, because a vacuum may delete
  their uncommitted files.
"""

import time
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

import pyarrow as pa  # type: ignore[import-untyped]
from deltalake import DeltaTable

from forebay.common.errors import ForebayError
from forebay_spark.archive.delta.actions import Entry, add_entry, logged_path, remove_entry
from forebay_spark.archive.delta.log import Revision
from forebay_spark.archive.delta.properties import retention
from forebay_spark.archive.files import DataFile
from forebay_spark.archive.table import TableFile, live_paths, table_schema
from forebay_spark.archive.tasks import INTERRUPTIONS
from forebay_spark.runtime.locations import Location


class Rewrite(NamedTuple):
    """Some old files of one queue, and the new files that replace them."""

    old: Sequence[TableFile]
    new: Sequence[DataFile]

    def entries(self, root: Location, schema: pa.Schema, *, data_change: bool) -> Iterator[Entry]:
        """Yield the log entries that add the new files and remove the old ones."""
        first = self.old[0]
        for file in self.new:
            partition = (first.queue, file.date) if first.is_replaceable else first.partition
            yield add_entry(logged_path(root, file), partition, file, schema, data_change=data_change)
        yield from (remove_entry(file, data_change=data_change) for file in self.old)


class Replacement:
    """Prepares a Delta commit that replaces some data files with rewritten ones.

    Create this object before writing the new files. It measures their age from its own creation, so that it does not
    commit files that a vacuum may delete.
    """

    def __init__(self, root: Location, *, data_change: bool) -> None:
        self._root = root
        self._data_change = data_change
        self._began = time.time()
        self.rewrites: list[Rewrite] = []

    def prepare(self, table: DeltaTable) -> Revision | None:
        """Return the Delta commit that replaces the old files with the new ones, or None if nothing is left to commit.

        The result is also None if an earlier attempt has already succeeded. Otherwise, items are first removed from
        `rewrites` if their input files have left the table, or if their new files are so old that a vacuum may delete
        them.
        """
        new = {logged_path(self._root, file) for rewrite in self.rewrites for file in rewrite.new}
        old = {file.logged_path for rewrite in self.rewrites for file in rewrite.old}
        live = live_paths(table, self._root, new | old)
        if live & new:  # an earlier attempt succeeded, but its response was lost
            return None
        in_time = time.time() - self._began < retention(table).total_seconds() / 2  # see `maintenance.vacuum`
        self.rewrites = [
            rewrite for rewrite in self.rewrites if in_time and live >= {file.logged_path for file in rewrite.old}
        ]
        schema = table_schema(table)
        entries: list[Entry] = []
        for rewrite in self.rewrites:
            entries += rewrite.entries(self._root, schema, data_change=self._data_change)
        return Revision(entries) if entries else None


def in_waves[T](items: Sequence[T], size: int, work: Callable[[Sequence[T]], None]) -> Iterator[tuple[T, Exception]]:
    """Call `work` on `items` in groups of `size`, and yield each item that fails, with its error.

    A group that fails with `ForebayError` or `OSError` is split in half and retried, until the failing items are
    isolated. Other errors, and those in `INTERRUPTIONS`, are raised.
    """
    for start in range(0, len(items), size):
        wave = items[start : start + size]
        try:
            work(wave)
        except INTERRUPTIONS:
            raise
        except (ForebayError, OSError) as error:
            yield from in_waves(wave, -(-len(wave) // 2), work) if len(wave) > 1 else [(wave[0], error)]
