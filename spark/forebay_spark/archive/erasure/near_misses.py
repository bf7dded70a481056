"""Finds the rows for which a DELETE condition may not do what its author means.

Spark SQL can decide otherwise about a row, or a row's data can be encoded differently, for example with JSON escapes.
"""

import json
import re
from base64 import b64encode
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]
from numpy.typing import NDArray

from forebay_spark.archive.columns import TABLE_SCHEMA
from forebay_spark.archive.conditions.evaluation import CheckedCondition, remaining_rows
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.erasure.row_filter import StoredFile, read_chunks, read_files
from forebay_spark.archive.erasure.scanning import scan
from forebay_spark.archive.table import TableFile
from forebay_spark.storage import ArrowFiles

_UNLIKE_SPARK = (
    "Quote a number that is compared with text, write the names of columns in backticks, compare a FLOAT with a range, "
    "avoid backslashes and NOT before array_contains, or select the rows by their keys"
)
_ESCAPE_REMEDY = "add a column for the field, run forebay spark backfill, and select by that column"
NOT_IN_SPARK = f"the condition selects %s that Spark SQL would not select. {_UNLIKE_SPARK}"
ONLY_IN_SPARK = f"the condition misses %s that Spark SQL would select. {_UNLIKE_SPARK}"
SELECTED_BY_ESCAPE = (
    rf"the condition selects %s only because the body has JSON escapes, such as \u00e9: {_ESCAPE_REMEDY}"
)
ESCAPED = rf"the condition misses %s because the body has JSON escapes, such as \u00e9: {_ESCAPE_REMEDY}"
NOT_TEXT = "the condition cannot search %s whose body is binary, compressed or not kept: select by a column or a header"
BINARY_HEADER = (
    "the condition misses %s with its value in a header that was sent as bytes, and is stored in Base64: "
    "compare the header with the value in Base64 too"
)
MISFIT = (
    "the condition may miss %s whose body does not fit the schema, and has its value or is binary: "
    "examine the rows where body_error IS NOT NULL, and select them by queue and position"
)
DOUBTS = NOT_IN_SPARK, SELECTED_BY_ESCAPE
"""The findings about rows that the condition selects."""
MISSES = ONLY_IN_SPARK, ESCAPED, NOT_TEXT, BINARY_HEADER, MISFIT
"""The findings about rows that the condition does not select."""

_WORD = re.compile(rb"\w+")
_ESCAPES = re.compile(rb'(?:\\+u[0-9a-fA-F]{4})+|\\+["/]')
"""Matches the escapes in a JSON body, with the extra backslashes of JSON that is nested in a JSON string."""
_BINARY = re.compile("[\x00-\x08\x0e-\x1a\udc80-\udcff]")


class NearMisses:
    """Counts the rows for which a DELETE condition may not do what its author means.

    Methods raise `ForebayError` or `OSError`.
    """

    def __init__(self, schema: pa.Schema, condition: CheckedCondition) -> None:
        self._schema = schema
        self._condition = condition.sql
        self._in_spark = condition.spark_sql
        self._values = condition.values
        self._reads_body = condition.reads_body
        self._reads_headers = "headers" in condition.names and bool(self._values)
        named = (name for name in schema.names if name.lower() in condition.names)
        self._typed = [name for name in named if name not in TABLE_SCHEMA.names and self._values]

    def count(self, destination: Destination, files: Sequence[TableFile]) -> Counter[str]:
        """Count the doubtful rows in `files`, keyed by the text in `DOUBTS` or `MISSES` that explains why."""
        found = Counter[str]()
        if self._reads_all_rows or self._typed:
            for finding, count in scan(destination, files, self._examine):
                found[finding] += count
        return +found

    def count_rejected(self, chunks: Iterable[pa.Table]) -> Counter[str]:
        """Like `count`, but for rejected rows. `chunks` is read only if the condition can have a finding."""
        found = Counter[str]()
        for rows in chunks if self._reads_all_rows or self._typed else ():
            for finding, count in self._examine_rows(rows):
                found[finding] += count
            if self._typed:
                found[MISFIT] += self._count_misfits(rows)
        return +found

    @property
    def _reads_all_rows(self) -> bool:
        return self._reads_body or self._reads_headers or self._in_spark != self._condition

    def _examine_rows(self, rows: pa.Table) -> Iterator[tuple[str, int]]:
        if self._in_spark != self._condition:
            yield from self._compare(rows, remaining_rows(rows, self._in_spark), NOT_IN_SPARK, ONLY_IN_SPARK)
        if self._reads_body:
            yield from self._compare_unescaped(rows)
            yield NOT_TEXT, self._count_binary_bodies(rows)
        if self._reads_headers:
            yield BINARY_HEADER, self._count_binary_headers(rows)

    def _examine(self, access: ArrowFiles, listed: Sequence[TableFile]) -> Iterator[tuple[str, int]]:
        files = list(map(StoredFile.of, listed))
        for rows in self._read(access, files) if self._reads_all_rows else ():
            yield from self._examine_rows(rows)
        if self._typed:
            for rows in self._read(access, _with_misfits(access, files), "body", "body_error"):
                yield MISFIT, self._count_misfits(rows)

    def _read(self, access: ArrowFiles, files: Sequence[StoredFile], *columns: str) -> Iterator[pa.Table]:
        for chunk in read_chunks(access, self._schema, files, [self._condition, *columns]):
            yield pa.Table.from_batches([batch for _, batch in chunk])

    def _count_unselected(self, rows: pa.Table) -> int:
        return int(remaining_rows(rows, self._condition).sum()) if len(rows) else 0

    def _compare(self, rows: pa.Table, meant: NDArray[np.bool_], doubt: str, miss: str) -> Iterator[tuple[str, int]]:
        """Count the rows that the condition selects although they are meant to remain, and the opposite ones."""
        remains = remaining_rows(rows, self._condition)
        yield doubt, int((meant & ~remains).sum())
        yield miss, int((remains & ~meant).sum())

    def _compare_unescaped(self, rows: pa.Table) -> Iterator[tuple[str, int]]:
        if rows := rows.filter(pc.match_substring(rows["body"], "\\")):
            bodies = [_ESCAPES.sub(_unescape, body) for body in rows["body"].to_pylist()]
            plain = rows.drop_columns("body").append_column("body", pa.array(bodies, rows["body"].type))
            yield from self._compare(rows, remaining_rows(plain, self._condition), SELECTED_BY_ESCAPE, ESCAPED)

    def _count_binary_bodies(self, rows: pa.Table) -> int:
        rows = rows.filter(pc.match_substring_regex(rows["body"], r"[^ -~\s]").fill_null(True))
        is_binary = pa.array(map(_is_binary, rows["body"].to_pylist()), pa.bool_())
        return self._count_unselected(rows.filter(is_binary))

    def _count_binary_headers(self, rows: pa.Table) -> int:
        encoded = pa.array([b64encode(value.encode()).decode() for value in self._values])
        headers = rows["headers"].combine_chunks()
        matches = np.append(0, np.asarray(pc.is_in(headers.items, encoded)).cumsum())
        return self._count_unselected(rows.filter(np.diff(matches[headers.offsets.to_numpy()]) > 0))

    def _count_misfits(self, rows: pa.Table) -> int:
        # An error that names no column concerns them all.
        names = "|".join(rf"\Q{name}\E" for name in self._typed)
        names_ours = pc.match_substring_regex(rows["body_error"], rf"column ({names})\W")
        names_none = pc.invert(pc.match_substring(rows["body_error"], "column "))
        rows = rows.filter(pc.and_(pc.or_(names_ours, names_none), rows["body"].is_valid()))
        bodies = rows["body"].to_pylist()
        may_have_value = [_is_binary(body) or self._has_value(_ESCAPES.sub(_unescape, body).lower()) for body in bodies]
        return self._count_unselected(rows.filter(pa.array(may_have_value, pa.bool_())))

    def _has_value(self, body: bytes) -> bool:
        values = (value for word in {b"", *_WORD.findall(body)} for value in self._values_by_word.get(word, ()))
        return any(value in body and re.search(rb"(?<!\w)%s(?!\w)" % re.escape(value), body) for value in values)

    @cached_property
    def _values_by_word(self) -> dict[bytes, list[bytes]]:
        """The condition's values in lowercase, by their first word, so that a long list does not slow each search."""
        values = defaultdict(list)
        for value in (text.encode().lower() for text in self._values):
            values[next(iter(_WORD.findall(value)), b"")].append(value)
        return values


def _with_misfits(access: ArrowFiles, files: Sequence[StoredFile]) -> list[StoredFile]:
    errors = read_files(access, pa.schema([TABLE_SCHEMA.field("body_error")]), files)
    return list(dict.fromkeys(file for file, rows in errors if rows["body_error"].null_count < len(rows)))


def _unescape(escapes: re.Match[bytes]) -> bytes:
    text: str = json.loads(b'"%s"' % re.sub(rb"\\+", rb"\\", escapes[0]))
    return text.encode(errors="replace")


def _is_binary(body: bytes | None) -> bool:
    return body is None or bool(_BINARY.search(body.decode(errors="surrogateescape")))
