"""Finds the rows that a deletion would match only because a new column is still empty in them.

Rows that were archived before a column was added have null there until a backfill parses their message bodies. A
condition such as `country IS NULL` would delete those rows by mistake.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]

from forebay_spark.archive.columns import with_columns
from forebay_spark.archive.conditions.evaluation import CheckedCondition, remaining_rows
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
    """The effect that a backfill would have on the rows that a deletion's condition selects."""

    spared: int = 0
    """Number of rows that the condition would no longer select after a backfill.

    The rows that `undecided` counts are not included.
    """
    filled: set[str] = field(default_factory=set)
    """The columns that a backfill may change in the rows that the DELETE condition matches.

    A backfill recomputes columns from the stored message bodies.
    """
    undecided: Counter[str] = field(default_factory=Counter)
    """For each column, the number of matching rows whose value after a backfill is unknown.

    These rows were archived before the column was added. Either they have no stored body, or only Spark can compute the
    column.
    """
    bytes: int = 0
    """Size in bytes of the rows that match the deletion's condition, and that a backfill may change.

    Rows are left out if one of their values after the backfill is unknown. Those rows are counted in `undecided`.
    """


class BackfillPreview:
    """Checks whether the rows that match a deletion's condition would still match after a backfill.

    A backfill fills the new columns of older rows by parsing their message bodies. This class simulates one in memory.
    """

    def __init__(self, schema: pa.Schema, history: SchemaHistory, condition: CheckedCondition) -> None:
        self._schema = schema
        self._condition = condition.sql
        self._searches = FileSearches(history, condition.names)

    def run(self, destination: Destination, files: Sequence[TableFile]) -> Preview:
        """Simulate a backfill of the files, and return its effect on the rows that match the condition.

        The rows are examined in chunks. The search stops after the first chunk with a row that would no longer match,
        so the counts may be partial. Raises `ForebayError` or `OSError`.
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
        """Simulate a backfill of the rows that match the condition, and yield its effect on each batch."""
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
                if any(search.may_change(parquet) for search in self._searches.of(file)):
                    yield file

    def _fill(self, file: TableFile, rows: pa.RecordBatch) -> tuple[Preview, pa.RecordBatch]:
        """Fill the rows' newer columns from their message bodies in memory, as a backfill would.

        Return a `Preview` of the effect, and the filled rows that may have changed. Rows are left out if one of their
        new values cannot be determined.
        """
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
