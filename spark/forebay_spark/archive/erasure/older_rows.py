"""Counts the older rows that a deletion may miss because they lack the value of a newer column.

A row that was archived before a column was added has null there, until a backfill fills it from the message body.

The table does not record which rows were backfilled, and its files do not show it either. A file merge adds the new
column with nulls, and a backfill does not rewrite a file in which nothing changes. This module therefore parses the
bodies of the older rows that have null.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from datetime import UTC, datetime, timedelta
from functools import cache, partial
from typing import NamedTuple, Self

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]
import pyarrow.parquet as pq  # type: ignore[import-untyped]
from numpy.typing import NDArray

from forebay.api.jobs.table_schema import Column
from forebay_spark.archive.columns import TABLE_SCHEMA, conform_array, typed_schema
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.erasure.scanning import scan
from forebay_spark.archive.files import open_parquet, read_columns
from forebay_spark.archive.schemas.history import SchemaHistory
from forebay_spark.archive.schemas.kept_values import keep_values
from forebay_spark.archive.schemas.rows import TableRows
from forebay_spark.archive.table import TableFile
from forebay_spark.bodies.protobuf import default_texts
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import ArrowFiles

MAX_PARSED_ROWS = 1_000_000
MAX_PARSED_BYTES = 512 << 20
"""Maximum bytes of message bodies to parse when checking one column for missing values.

Once this limit or `MAX_PARSED_ROWS` is reached, the bodies in later files are not parsed. The column's nulls in those
files are only counted.
"""
CLOCK_MARGIN = timedelta(hours=1)
"""Allowance for clock skew when comparing a message's receive time with the time a column was added.

The Store's clock may be ahead of the clock that timestamped the schema change.
"""


class OlderRows(NamedTuple):
    """Per-column counts of the rows that may lack a value because they were archived before the column existed."""

    unfilled: Counter[str]
    """For each column, the number of rows in which it is null although the message body has a value for it."""
    undecided: Counter[str]
    """For each column, the number of rows that predate it, have null in it, and could not be checked.

    It is unknown whether their message bodies have a value for the column. Either the body is not stored, the limit on
    parsing was reached, or only Spark can compute the column.
    """


class _Nulls(NamedTuple):
    """Counts of one file's rows that may be null in a column only because the column was added later.

    The counts are found without reading the message bodies.
    """

    location: Location
    column: str
    candidates: int
    older: int


class _Parsed(NamedTuple):
    """The result of searching one file's message bodies for the values that a newer column lacks."""

    bytes: int = 0
    unfilled: int = 0
    undecided: int = 0


def count_older_rows(
    destination: Destination, history: SchemaHistory, files: Sequence[TableFile], names: Collection[str]
) -> OlderRows:
    """Count the rows that may lack a value because they were archived before its column was added.

    `names` has the lowercase names of the columns and struct fields to check. Raises `ForebayError` or `OSError`.
    """
    searches = FileSearches(history, names)
    files = searches.concerned(files)
    nulls = list(scan(destination, files, partial(_count_nulls, searches)))
    chosen = _within_row_limit(nulls)
    unparsed = [file for file in files if file.location in chosen]
    parsed = dict(scan(destination, unparsed, partial(_parse_bodies, searches, chosen)))
    found = OlderRows(Counter(), Counter())
    parsed_rows = Counter[str]()
    parsed_bytes = Counter[str]()
    for location, column, candidates, older in nulls:
        if parsed_rows[column] >= MAX_PARSED_ROWS or parsed_bytes[column] >= MAX_PARSED_BYTES:
            found.undecided[column] += older
            continue
        bodies = parsed.get((location, column), _Parsed())
        parsed_rows[column] += candidates
        parsed_bytes[column] += bodies.bytes
        found.unfilled[column] += bodies.unfilled
        found.undecided[column] += bodies.undecided
    return OlderRows(+found.unfilled, +found.undecided)


def _count_nulls(searches: FileSearches, access: ArrowFiles, files: Sequence[TableFile]) -> Iterator[_Nulls]:
    file_system = access.open()
    for file in files:
        with open_parquet(access, file_system, file.location) as parquet:
            for search in searches.of(file):
                yield _Nulls(file.location, search.name, *search.count_nulls(parquet))


def _within_row_limit(nulls: Sequence[_Nulls]) -> dict[Location, set[str]]:
    """Return, for each file, the columns whose nulls will be compared with the values in the message bodies.

    That comparison finds missing values, but must parse the bodies, so it is limited. The files are taken in order.
    Once a column has `MAX_PARSED_ROWS` rows to parse, it is not chosen for any later file.
    """
    chosen: dict[Location, set[str]] = {}
    rows = Counter[str]()
    for found in nulls:
        if found.candidates and rows[found.column] < MAX_PARSED_ROWS:
            chosen.setdefault(found.location, set()).add(found.column)
            rows[found.column] += found.candidates
    return chosen


def _parse_bodies(
    searches: FileSearches, chosen: Mapping[Location, set[str]], access: ArrowFiles, files: Sequence[TableFile]
) -> Iterator[tuple[tuple[Location, str], _Parsed]]:
    file_system = access.open()
    parsed_bytes = Counter[str]()
    for file in files:
        for search in searches.of(file):
            if search.name not in chosen[file.location] or parsed_bytes[search.name] >= MAX_PARSED_BYTES:
                continue
            size = unfilled = undecided = 0
            with open_parquet(access, file_system, file.location) as parquet:
                for rows in search.candidates(parquet):
                    size += rows.nbytes
                    unfilled += search.count_unfilled(rows)
                    undecided += int(search.is_undecided(rows).sum())
            parsed_bytes[search.name] += size
            yield (file.location, search.name), _Parsed(size, unfilled, undecided)


class FileSearches:
    """Creates the `ColumnSearch` objects that find the rows archived before a column was added.

    One is created for each queue and each column in `names`, which must be in lowercase. They are cached, but the cache
    is not pickled with this object.
    """

    def __init__(self, history: SchemaHistory, names: Collection[str]) -> None:
        self._history = history
        self._names = names
        self._of_queue = cache(self._create)

    def __reduce__(self) -> tuple[type[Self], tuple[SchemaHistory, Collection[str]]]:
        return type(self), (self._history, self._names)

    def of(self, file: TableFile) -> list[ColumnSearch]:
        """Return a `ColumnSearch` for each column that may be newer than some of the file's rows."""
        return [search for search in self._of_queue(file.queue) if search.concerns(file)]

    def concerned(self, files: Sequence[TableFile]) -> list[TableFile]:
        """Return the data files that may contain rows archived before one of the searched columns was added."""
        return list(filter(self.of, files))

    def _create(self, queue: str) -> list[ColumnSearch]:
        columns = (column for column in self._history.current(queue).columns if not column.hidden)
        named = (column for column in columns if column.name.lower() in self._names)
        return [ColumnSearch(self._history, queue, column, self._names) for column in named]


class ColumnSearch:
    """Finds the rows of one queue that lack a column's value because they were archived before it was added."""

    def __init__(self, history: SchemaHistory, queue: str, column: Column, names: Collection[str]) -> None:
        self.name = column.name
        self._column = column
        self._names = names
        *earlier, version = history.versions_until(column, queue)
        self._is_in_first_schema = not earlier
        self._is_redefined = any(other.name == column.name for old in earlier for other in old.schema.columns)
        created = datetime.fromisoformat(version.created) if version.created else datetime.now(UTC)
        self._defined = created + timedelta(seconds=1)  # the stored time is rounded down
        current = history.current(queue)
        self._typed = typed_schema(current.columns if column.expression else [column])
        self._rules = TableRows(self._typed, time_zone=current.time_zone, message=current.message)

    def concerns(self, file: TableFile) -> bool:
        """Return whether a file can have rows that were archived before the column was added."""
        return file.times is None or file.times[0] < self._defined + CLOCK_MARGIN

    def candidates(self, file: pq.ParquetFile) -> Iterator[pa.RecordBatch]:
        """Yield the rows of a Parquet file in which the column may be null only because it was added later.

        Rows whose message body does not fit the column's type are left out, because a backfill cannot fill them either.
        """
        others = [] if self._column.expression else [self._column.source]
        schema = pa.schema([*self._typed, *map(TABLE_SCHEMA.field, ["body_error", *others])])
        for rows in _read(file, schema):
            yield rows.filter(self._is_candidate(rows))

    def may_change(self, file: pq.ParquetFile) -> bool:
        """Return whether a backfill could change this column's values in a Parquet file.

        The check does not read the message bodies.
        """
        return self._is_redefined or self._may_lack_any_value(file)

    def fill(self, rows: pa.RecordBatch) -> tuple[pa.Array, NDArray[np.bool_]]:
        """Return the column's values after a simulated backfill, and a mask of the rows that it may change."""
        stored = rows[self.name]
        # A new definition can replace any value, and can read what was a misfit.
        is_candidate = self._is_candidate(rows) | self._is_redefined
        is_candidate &= self._is_older(rows, CLOCK_MARGIN)
        if self._column.expression or not is_candidate.any():
            return stored, np.zeros(len(rows), np.bool_)
        parsed = self._rules.read_column(pc.if_else(is_candidate, rows[self._column.source], None), self._column)
        parsed = conform_array(parsed, stored.type)
        if not self._is_redefined:
            return keep_values(parsed, stored)
        message = self._rules.message
        values, _ = keep_values(stored, parsed, default_texts(message) if message else None)
        return values, _mask(parsed.is_valid())

    def count_unfilled(self, rows: pa.RecordBatch) -> int:
        """Count the rows whose message body has a value that is missing from this column.

        For a column that is computed by a SQL expression, return 0.
        """
        if self._column.expression or not len(rows):
            return 0
        parsed = self._rules.read_column(rows[self._column.source], self._column)
        pairs = zip(self._named_parts(parsed), self._named_parts(rows[self.name]), strict=True)
        lacking = [keep_values(in_body, stored, None)[1] for in_body, stored in pairs]
        return int(np.any(lacking, axis=0).sum())

    def is_undecided(self, rows: pa.RecordBatch) -> NDArray[np.bool_]:
        """Return a mask of the rows whose value for this column after a backfill is unknown.

        These rows were archived before the column was added, and have null in it. Either they have no stored body, or
        only Spark can compute the column.
        """
        tests = [self._is_candidate(rows), self._is_older(rows), self._has_null(rows)]
        if not self._column.expression:
            # Bodies are dropped only once there is a schema, and topics never are.
            if self._is_in_first_schema or self._column.source == "address":
                return np.zeros(len(rows), np.bool_)
            tests.append(_mask(rows["body"].is_null()))
        elif self._is_in_first_schema:  # a row from before any schema has neither values nor errors
            tests += (_mask(rows[name].is_null()) for name in (*self._typed.names, "body_error"))
        return np.asarray(np.all(tests, axis=0))

    def count_nulls(self, file: pq.ParquetFile) -> tuple[int, int]:
        """Count a file's rows that may lack this column's value, without reading their message bodies.

        Return two counts. The first is of the rows that a backfill might fill. The second is of the rows that may lack
        a value and were archived before the column was added.
        """
        candidates = older = 0
        if self._may_lack_any_value(file):
            for rows in _read(file, typed_schema([self._column]).append(TABLE_SCHEMA.field("body_error"))):
                candidates += int(self._is_candidate(rows).sum())
                older += int((self._is_older(rows) & self._may_lack_value(rows)).sum())
        return candidates, older

    def _is_candidate(self, rows: pa.RecordBatch) -> NDArray[np.bool_]:
        is_misfit = _mask(pc.match_substring_regex(rows["body_error"], rf"column \Q{self.name}\E[:.,\[]"))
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
        """Return the nested fields of a struct column that the SQL condition mentions.

        If it mentions none, or the column is not a struct, return the whole column.
        """
        if not pa.types.is_struct(values.type):
            return [values]
        members = zip(values.type.names, values.flatten(), strict=True)
        named = (member for name, member in members if name.lower() in self._names)
        return [part for member in named for part in self._named_parts(member)] or [values]


def _read(file: pq.ParquetFile, columns: pa.Schema) -> Iterator[pa.RecordBatch]:
    """Yield the given columns of a Parquet file, plus the messages' receive times, in record batches."""
    schema = columns.append(TABLE_SCHEMA.field("timestamp"))
    return read_columns(file, schema)


def _mask(values: pa.BooleanArray) -> NDArray[np.bool_]:
    return np.asarray(values.fill_null(False))
