"""Finds the rows that a condition selects only because no backfill has filled one of its columns yet."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]

from forebay_spark.archive.columns import with_columns
from forebay_spark.archive.conditions.evaluation import remaining_rows
from forebay_spark.archive.conditions.text import used_names
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.erasure.older_rows import FileSearches
from forebay_spark.archive.erasure.row_filter import StoredFile, in_chunks, matching_files, read_files
from forebay_spark.archive.erasure.scanning import scan
from forebay_spark.archive.files import ROW_GROUP_BYTES, open_parquet
from forebay_spark.archive.schemas.history import SchemaHistory
from forebay_spark.archive.table import TableFile
from forebay_spark.storage import ArrowFiles


@dataclass
class Preview:
    """What a backfill would change about some selected rows."""

    spared: int = 0
    """The rows that the condition would no longer select."""
    filled: set[str] = field(default_factory=set)
    """The columns in which a backfill may change a selected row."""
    undecided: Counter[str] = field(default_factory=Counter)
    """The selected rows that are older than a column, and whose value cannot be derived here."""
    bytes: int = 0
    """The size of the changed rows."""


class BackfillPreview:
    """Evaluates a condition again for its rows, with the values that a backfill would read from their bodies."""

    def __init__(self, schema: pa.Schema, history: SchemaHistory, condition: str) -> None:
        self._schema = schema
        self._condition = condition
        self._searches = FileSearches(history, used_names(condition))

    def run(self, destination: Destination, files: Sequence[TableFile]) -> Preview:
        """Examine files, but stop after the first portion of rows of which a backfill would spare any.

        Raises `ForebayError` or `OSError`.
        """
        total = Preview()
        portion_bytes = 0
        for part in scan(destination, self._searches.concerned(files), self._examine):
            total.spared += part.spared
            total.filled |= part.filled
            total.undecided += part.undecided
            portion_bytes += part.bytes
            if portion_bytes >= ROW_GROUP_BYTES:
                if total.spared:
                    break
                portion_bytes = 0
        return total

    def _examine(self, access: ArrowFiles, files: Sequence[TableFile]) -> Iterator[Preview]:
        """Yield a preview for each batch of selected rows."""
        for chunk in in_chunks(self._filled_rows(access, files)):
            rows = pa.Table.from_batches([batch for _, batch in chunk])
            is_spared = remaining_rows(rows, self._condition) if len(rows) else np.zeros(0, np.bool_)
            for part, batch in chunk:
                part.spared = int(is_spared[: len(batch)].sum())
                is_spared = is_spared[len(batch) :]
                yield part

    def _filled_rows(self, access: ArrowFiles, files: Sequence[TableFile]) -> Iterator[tuple[Preview, pa.RecordBatch]]:
        older = {StoredFile.of(file): file for file in self._changeable(access, files)}
        for file, kept in matching_files(self._schema, self._condition, access, list(older.values())):
            selected = ~np.asarray(kept)
            for _, rows in read_files(access, self._schema, [file]):
                if selected[: len(rows)].any():
                    yield self._fill(older[file], rows.filter(selected[: len(rows)]))
                selected = selected[len(rows) :]

    def _changeable(self, access: ArrowFiles, files: Sequence[TableFile]) -> Iterator[TableFile]:
        file_system = access.open()
        for file in files:
            with open_parquet(access, file_system, file.location) as parquet:
                if any(each.may_change(parquet) for each in self._searches.of(file)):
                    yield file

    def _fill(self, file: TableFile, rows: pa.RecordBatch) -> tuple[Preview, pa.RecordBatch]:
        """Return those rows, with their new values, of which all values are known and some may be new."""
        part = Preview()
        has_changed = np.zeros(len(rows), np.bool_)
        is_undecided = np.zeros(len(rows), np.bool_)
        columns = {}
        for search in self._searches.of(file):
            columns[search.name], changed = search.fill(rows)
            undecided = search.is_undecided(rows)
            has_changed |= changed
            is_undecided |= undecided
            part.undecided += Counter({search.name: int(undecided.sum())})
            if changed.any():
                part.filled.add(search.name)
        filled = with_columns(rows, columns).filter(has_changed & ~is_undecided)
        part.bytes = filled.nbytes if len(filled) else 0
        return part, filled
