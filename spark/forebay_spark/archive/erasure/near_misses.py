"""Finds rows that a DELETE condition may fail to match because their data is encoded differently.

For example, a body may contain the searched text with JSON escapes.
"""

import json
import re
from base64 import b64encode
from collections import Counter
from collections.abc import Callable, Iterator, Sequence

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]

from forebay_spark.archive.columns import TABLE_SCHEMA
from forebay_spark.archive.conditions.evaluation import remaining_rows
from forebay_spark.archive.conditions.text import reads_body_as_text, sought_values, used_names
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.erasure.row_filter import StoredFile, read_chunks, read_files
from forebay_spark.archive.erasure.scanning import scan
from forebay_spark.archive.table import TableFile
from forebay_spark.storage import ArrowFiles

ESCAPED = (
    "the condition would decide otherwise for %s if the JSON in the body had no escapes, such as \\u00e9: "
    "add a column for the field, run forebay spark backfill, and select by that column"
)
NOT_TEXT = "the condition cannot search %s whose body is binary, compressed or not kept: select by a column or a header"
BINARY_HEADER = (
    "the condition misses %s with its value in a header that was sent as bytes, and is stored in Base64: "
    "compare the header with the value in Base64 too"
)
MISFIT = (
    "the condition may miss %s whose body does not fit the schema, and has its value or is binary: "
    "examine the rows where body_error IS NOT NULL, and select them by queue and position"
)

_ESCAPES = re.compile(rb'(?:\\+u[0-9a-fA-F]{4})+|\\+["/]')
"""Matches the escapes in a JSON body, with the extra backslashes of JSON that is nested in a JSON string."""
_BINARY = re.compile("[\x00-\x08\x0e-\x1a\udc80-\udcff]")


class NearMisses:
    """Counts the rows that a DELETE condition may fail to match because their data is encoded differently.

    For example, a body may contain the searched text with JSON escapes. Methods raise `ForebayError` or `OSError`.
    """

    def __init__(self, schema: pa.Schema, condition: str) -> None:
        self._schema = schema
        self._condition = condition
        self._values = sought_values(condition)
        self._names = used_names(condition)
        self._typed = [name for name in schema.names if name.lower() in self._names and name not in TABLE_SCHEMA.names]
        self._checks: dict[str, Callable[[pa.Table], int]] = {}
        if reads_body_as_text(condition):
            self._checks = {ESCAPED: self._count_escaped, NOT_TEXT: self._count_binary_bodies}
        if "headers" in self._names and self._values:
            self._checks[BINARY_HEADER] = self._count_binary_headers

    def count(self, destination: Destination, files: Sequence[TableFile]) -> Counter[str]:
        """Count the rows in `files` that the DELETE condition may miss, keyed by the warning that explains why."""
        found = Counter(dict.fromkeys([*self._checks, MISFIT], 0))
        if self._checks or (self._typed and self._values):
            for warning, count in scan(destination, files, self._examine):
                found[warning] += count
        return +found

    def _examine(self, access: ArrowFiles, listed: Sequence[TableFile]) -> Iterator[tuple[str, int]]:
        files = list(map(StoredFile.of, listed))
        for rows in self._read(access, files) if self._checks else ():
            yield from ((warning, check(rows)) for warning, check in self._checks.items())
        if self._typed and self._values:
            for rows in self._read(access, _with_misfits(access, files), "body", "body_error"):
                yield MISFIT, self._count_misfits(rows)

    def _read(self, access: ArrowFiles, files: Sequence[StoredFile], *columns: str) -> Iterator[pa.Table]:
        for chunk in read_chunks(access, self._schema, files, [self._condition, *columns]):
            yield pa.Table.from_batches([batch for _, batch in chunk])

    def _count_unselected(self, rows: pa.Table) -> int:
        return int(remaining_rows(rows, self._condition).sum()) if len(rows) else 0

    def _count_escaped(self, rows: pa.Table) -> int:
        rows = rows.filter(pc.match_substring(rows["body"], "\\"))
        if not len(rows):
            return 0
        bodies = [_ESCAPES.sub(_unescape, body) for body in rows["body"].to_pylist()]
        plain = rows.drop_columns("body").append_column("body", pa.array(bodies, rows["body"].type))
        return int((remaining_rows(rows, self._condition) != remaining_rows(plain, self._condition)).sum())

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
        values = b"|".join(re.escape(value.encode()) for value in self._values)
        sought = re.compile(rb"(?<!\w)(?:%s)(?!\w)" % values, re.IGNORECASE)
        bodies = rows["body"].to_pylist()
        may_have_value = [_is_binary(body) or bool(sought.search(_ESCAPES.sub(_unescape, body))) for body in bodies]
        return self._count_unselected(rows.filter(pa.array(may_have_value, pa.bool_())))


def _with_misfits(access: ArrowFiles, files: Sequence[StoredFile]) -> list[StoredFile]:
    errors = read_files(access, pa.schema([TABLE_SCHEMA.field("body_error")]), files)
    return list(dict.fromkeys(file for file, rows in errors if rows["body_error"].null_count < len(rows)))


def _unescape(escapes: re.Match[bytes]) -> bytes:
    text: str = json.loads(b'"%s"' % re.sub(rb"\\+", rb"\\", escapes[0]))
    return text.encode(errors="replace")


def _is_binary(body: bytes | None) -> bool:
    return body is None or bool(_BINARY.search(body.decode(errors="surrogateescape")))
