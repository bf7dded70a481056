"""Finds the rows that a condition selects only because no backfill has filled one of its columns yet."""

from collections import Counter
from collections.abc import Iterator, Sequence
from functools import cache, partial

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]

from forebay_spark.archive.columns import with_columns
from forebay_spark.archive.conditions.evaluation import remaining_rows
from forebay_spark.archive.conditions.text import used_names
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.erasure.older_rows import column_searches
from forebay_spark.archive.erasure.row_filter import StoredFile, in_chunks, kept_rows, read_files
from forebay_spark.archive.files import open_parquet
from forebay_spark.archive.schemas.history import SchemaHistory
from forebay_spark.archive.table import TableFile


class BackfillPreview:
    """Evaluates a condition again for its rows, with the values that a backfill would read from their bodies."""

    def __init__(self, destination: Destination, schema: pa.Schema, history: SchemaHistory, condition: str) -> None:
        self.filled: set[str] = set()
        """The columns in which a backfill may change a selected row."""
        self.undecided = Counter[str]()
        """The selected rows that are older than a column, and whose value cannot be derived here."""
        self._destination = destination
        self._schema = schema
        self._condition = condition
        self._searches = cache(partial(column_searches, history, used_names(condition)))

    def count_spared(self, files: Sequence[TableFile]) -> int:
        """Count the rows that a backfill would spare, but stop after the first portion of rows that has any.

        Raises `ForebayError` or `OSError`.
        """
        for chunk in in_chunks(self._filled_rows(files)):
            rows = pa.Table.from_batches([batch for _, batch in chunk])
            if spared := int(remaining_rows(rows, self._condition).sum()):
                return spared
        return 0

    def _filled_rows(self, files: Sequence[TableFile]) -> Iterator[tuple[StoredFile, pa.RecordBatch]]:
        older = {StoredFile(file.location, *file.partition): file for file in self._changeable(files)}
        for file, kept in kept_rows(self._destination, self._schema, list(older), [self._condition]):
            selected = ~np.asarray(kept)
            if not selected.any():
                continue
            for _, rows in read_files(self._destination, self._schema, [file]):
                filled = self._fill(older[file], rows.filter(selected[: len(rows)]))
                selected = selected[len(rows) :]
                if len(filled):
                    yield file, filled

    def _changeable(self, files: Sequence[TableFile]) -> Iterator[TableFile]:
        access = self._destination.arrow_files()
        file_system = access.open()
        for file in files:
            searches = [each for each in self._searches(file.queue) if each.concerns(file)]
            if not searches:
                continue
            with open_parquet(access, file_system, file.location) as parquet:
                if any(each.may_change(parquet) for each in searches):
                    yield file

    def _fill(self, file: TableFile, rows: pa.RecordBatch) -> pa.RecordBatch:
        """Return those rows, with their new values, of which all values are known and some may be new."""
        has_changed = np.zeros(len(rows), np.bool_)
        is_undecided = np.zeros(len(rows), np.bool_)
        columns = {}
        for search in self._searches(file.queue):
            if not search.concerns(file):
                continue
            columns[search.name], changed = search.fill(rows)
            undecided = search.is_undecided(rows)
            has_changed |= changed
            is_undecided |= undecided
            self.undecided += Counter({search.name: int(undecided.sum())})
            if changed.any():
                self.filled.add(search.name)
        return with_columns(rows, columns).filter(has_changed & ~is_undecided)
