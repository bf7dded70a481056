"""Counts the rows that were archived before a column of a condition, and that no backfill has filled.

A table does not record this: a merge adds the column as nulls, and a backfill leaves an unchanged file in place. So
the bodies of the earlier rows with null are parsed again.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from datetime import UTC, datetime, timedelta
from functools import cache, partial
from typing import NamedTuple

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]
import pyarrow.parquet as pq  # type: ignore[import-untyped]
from numpy.typing import NDArray

from forebay.api.table_schema import Column
from forebay_spark.archive.columns import TABLE_SCHEMA, conform_array, typed_schema
from forebay_spark.archive.files import open_parquet, read_columns
from forebay_spark.archive.schemas.history import SchemaHistory
from forebay_spark.archive.schemas.kept_values import keep_values
from forebay_spark.archive.schemas.rows import TableRows
from forebay_spark.archive.table import TableFile
from forebay_spark.bodies.protobuf import default_texts
from forebay_spark.storage import ArrowFiles

MAX_PARSED_ROWS = 1_000_000
MAX_PARSED_BYTES = 512 << 20
"""After the file in which a column reaches one of these limits, only its nulls are counted."""
CLOCK_MARGIN = timedelta(hours=1)
"""A Store's clock may be ahead of the one that has dated a schema."""


class OlderRows(NamedTuple):
    """Numbers of rows by column."""

    unfilled: Counter[str]
    """Their bodies have a value that the column lacks."""
    undecided: Counter[str]
    """Their null may be right: they have no body, are beyond the limits, or only Spark can compute the column."""


def count_older_rows(
    access: ArrowFiles, history: SchemaHistory, files: Sequence[TableFile], names: Collection[str]
) -> OlderRows:
    """Examine the columns and members that have these lowercase names. Raises `ForebayError` or `OSError`."""
    found = OlderRows(Counter(), Counter())
    file_system = access.open()
    searches = cache(partial(column_searches, history, names))
    parsed_rows = Counter[str]()
    parsed_bytes = Counter[str]()
    for file in files:
        for search in searches(file.queue):
            if not search.concerns(file):
                continue
            with open_parquet(access, file_system, file.location) as parquet:
                if parsed_rows[search.name] >= MAX_PARSED_ROWS or parsed_bytes[search.name] >= MAX_PARSED_BYTES:
                    found.undecided[search.name] += search.count_older_nulls(parquet)
                    continue
                for rows in search.candidates(parquet):
                    parsed_rows[search.name] += len(rows)
                    parsed_bytes[search.name] += rows.nbytes
                    found.unfilled[search.name] += search.count_unfilled(rows)
                    found.undecided[search.name] += int(search.is_undecided(rows).sum())
    return OlderRows(+found.unfilled, +found.undecided)


def column_searches(history: SchemaHistory, names: Collection[str], queue: str) -> list["ColumnSearch"]:
    """Return a search for each column of a queue that has one of these lowercase names."""
    columns = (each for each in history.current(queue).columns if each.name.lower() in names and not each.hidden)
    return [ColumnSearch(history, queue, column, names) for column in columns]


class ColumnSearch:
    """The search for one column in the files of one queue."""

    def __init__(self, history: SchemaHistory, queue: str, column: Column, names: Collection[str]) -> None:
        self.name = column.name
        self._column = column
        self._names = names
        *earlier, version = history.versions_until(column, queue)
        self._is_in_first_schema = not earlier
        self._is_redefined = any(each.name == column.name for old in earlier for each in old.schema.columns)
        created = datetime.fromisoformat(version.created) if version.created else datetime.now(UTC)
        self._defined = created + timedelta(seconds=1)  # the stored time is rounded down
        current = history.current(queue)
        self._typed = typed_schema(current.columns if column.expression else [column])
        self._rules = TableRows(self._typed, time_zone=current.time_zone, message=current.message)

    def concerns(self, file: TableFile) -> bool:
        """Return whether a file can have rows from before the column."""
        return file.times is None or file.times[0] < self._defined + CLOCK_MARGIN

    def candidates(self, file: pq.ParquetFile) -> Iterator[pa.RecordBatch]:
        """Yield the rows that may lack a value, except the misfits of this column, which no backfill fills."""
        if not self._may_lack_any_value(file):
            return
        others = [] if self._column.expression else ["body"]
        schema = pa.schema([*self._typed, *map(TABLE_SCHEMA.field, ["body_error", *others])])
        for rows in _read(file, schema):
            yield rows.filter(self._is_candidate(rows))

    def may_change(self, file: pq.ParquetFile) -> bool:
        """Return whether a backfill could change the column in a file, without reading its bodies."""
        return self._is_redefined or self._may_lack_any_value(file)

    def fill(self, rows: pa.RecordBatch) -> tuple[pa.Array, NDArray[np.bool_]]:
        """Return the column as a backfill would leave it, and the rows that this may change."""
        stored = rows[self.name]
        # A new definition can replace any value, and can read what was a misfit.
        is_candidate = self._is_candidate(rows) | self._is_redefined
        is_candidate &= self._is_older(rows, CLOCK_MARGIN)
        if self._column.expression or not is_candidate.any():
            return stored, np.zeros(len(rows), np.bool_)
        parsed = self._rules.read_column(pc.if_else(is_candidate, rows["body"], None), self._column)
        parsed = conform_array(parsed, stored.type)
        if not self._is_redefined:
            return keep_values(parsed, stored)
        message = self._rules.message
        values, _ = keep_values(stored, parsed, default_texts(message) if message else None)
        return values, _mask(parsed.is_valid())

    def count_unfilled(self, rows: pa.RecordBatch) -> int:
        """Count the candidates to which a backfill would add a value."""
        if self._column.expression or not len(rows):
            return 0
        parsed = self._rules.read_column(rows["body"], self._column)
        pairs = zip(self._named_parts(parsed), self._named_parts(rows[self.name]), strict=True)
        lacking = [keep_values(in_body, stored, None)[1] for in_body, stored in pairs]
        return int(np.any(lacking, axis=0).sum())

    def is_undecided(self, rows: pa.RecordBatch) -> NDArray[np.bool_]:
        """Find the candidates from before the column whose value cannot be derived here."""
        tests = [self._is_candidate(rows), self._is_older(rows), self._has_null(rows)]
        if not self._column.expression:
            if self._is_in_first_schema:  # bodies are dropped only once there is a schema
                return np.zeros(len(rows), np.bool_)
            tests.append(_mask(rows["body"].is_null()))
        elif self._is_in_first_schema:  # a row from before any schema has neither values nor errors
            tests += (_mask(rows[name].is_null()) for name in (*self._typed.names, "body_error"))
        return np.asarray(np.all(tests, axis=0))

    def count_older_nulls(self, file: pq.ParquetFile) -> int:
        """Count the rows from before the column that may lack a value, without reading their bodies."""
        batches = _read(file, typed_schema([self._column]))
        return sum(int((self._is_older(rows) & self._may_lack_value(rows)).sum()) for rows in batches)

    def _is_candidate(self, rows: pa.RecordBatch) -> NDArray[np.bool_]:
        is_misfit = _mask(pc.match_substring_regex(rows["body_error"], rf"column \Q{self.name}\E\W"))
        return self._may_lack_value(rows) & ~is_misfit

    def _is_older(self, rows: pa.RecordBatch, margin: timedelta = timedelta()) -> NDArray[np.bool_]:
        return _mask(pc.less(rows["timestamp"], self._defined + margin))

    def _may_lack_any_value(self, file: pq.ParquetFile) -> bool:
        return any(self._may_lack_value(rows).any() for rows in _read(file, typed_schema([self._column])))

    def _may_lack_value(self, rows: pa.RecordBatch) -> NDArray[np.bool_]:
        is_nested = any(pa.types.is_nested(part.type) for part in self._named_parts(rows[self.name]))
        return self._has_null(rows) | (is_nested and self._is_redefined)  # its elements may have a new member

    def _has_null(self, rows: pa.RecordBatch) -> NDArray[np.bool_]:
        nulls = [_mask(part.is_null()) for part in self._named_parts(rows[self.name])]
        return np.asarray(np.any(nulls, axis=0))

    def _named_parts(self, values: pa.Array) -> list[pa.Array]:
        """Return the members of a struct that the condition names, or else the whole values."""
        if not pa.types.is_struct(values.type):
            return [values]
        members = zip(values.type.names, values.flatten(), strict=True)
        named = (member for name, member in members if name.lower() in self._names)
        return [part for member in named for part in self._named_parts(member)] or [values]


def _read(file: pq.ParquetFile, columns: pa.Schema) -> Iterator[pa.RecordBatch]:
    """Yield some columns and the time of receipt."""
    schema = columns.append(TABLE_SCHEMA.field("timestamp"))
    return read_columns(file, schema)


def _mask(values: pa.BooleanArray) -> NDArray[np.bool_]:
    return np.asarray(values.fill_null(False))
