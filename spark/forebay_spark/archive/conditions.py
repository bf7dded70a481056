"""Reads the conditions of DELETE statements from a table's log, and evaluates them as deltalake does."""

import json
import re
from collections.abc import Mapping
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.parquet as pq  # type: ignore[import-untyped]
from deltalake import DeltaTable, write_deltalake
from numpy.typing import NDArray

from forebay_spark.archive.delta_actions import ENGINE
from forebay_spark.archive.table import delta_errors
from forebay_spark.errors import StorageError

_INDEX = "forebay_row_index"
_SPARK_COLUMN_ID = re.compile(r"#\d+L?")
_DATE = re.compile(r"\d{4}-\d\d-\d\d")
_SPARK_TOKEN = re.compile(r"[(),]|[^ (),]+")
_EXACT_SPARK_TOKEN = re.compile(
    rf"<=>|[<>]=?|=|[(),]|AND|OR|NOT|IN|true|false|0|-?[1-9]\d*|{_DATE.pattern}|[A-Za-z_]\w*{_SPARK_COLUMN_ID.pattern}"
)
"""delta-spark logs literals without quotes, so that a string can pass for a column, a number or a subtraction."""


class Deletion(NamedTuple):
    """A DELETE statement."""

    condition: str
    until_ms: int | None = None
    """The time of its commit. It does not apply to the messages that were received later."""


class ConditionError(StorageError):
    """The log does not state a condition exactly, or deltalake cannot evaluate it."""


def logged_deletion(commit: Mapping[str, Any], modified: float) -> Deletion:
    """Read a commit. Raises `ConditionError`, because a guess could delete other rows."""
    condition = (commit.get("operationParameters") or {}).get("predicate")
    if str(commit.get("engineInfo") or commit.get("clientVersion")).startswith(("delta-rs", ENGINE)):
        condition = condition or "true"
    else:
        condition = _spark_condition(condition)
    return Deletion(condition, commit.get("timestamp") or int(modified * 1000))


def _spark_condition(logged: Any) -> str:
    """Translate delta-spark's JSON list of conditions. Other engines, such as Trino, log no condition at all."""
    try:
        parts = json.loads(logged)
    except (TypeError, ValueError, RecursionError):
        parts = None
    if not isinstance(parts, list):
        raise ConditionError("the commit has no condition in a known form")
    condition = " AND ".join(f"({part})" for part in parts) or "true"
    if not all(map(_EXACT_SPARK_TOKEN.fullmatch, _SPARK_TOKEN.findall(condition))):
        raise ConditionError("the logged condition is ambiguous")
    return _DATE.sub(r"'\g<0>'", _SPARK_COLUMN_ID.sub("", condition))


def check_condition(schema: pa.Schema, condition: str) -> None:
    """Raise `ConditionError` unless deltalake can evaluate a condition for these columns."""
    remaining_rows(pa.Table.from_pylist([{}], schema), condition)


def remaining_rows(rows: pa.Table, condition: str) -> NDArray[np.bool_]:
    """Return whether each row stays. Raises `ConditionError` or `StorageError`.

    A scratch table gives the condition the meaning that it has in Delta.
    """
    stays = np.zeros(len(rows), np.bool_)
    with TemporaryDirectory(prefix="forebay-") as directory:
        with delta_errors("examine the rows to delete"):
            write_deltalake(directory, rows.append_column(_INDEX, pa.array(np.arange(len(rows)))))
            scratch = DeltaTable(directory)
        try:
            with delta_errors("apply the condition"):
                scratch.delete(condition)
        except (StorageError, ValueError) as error:
            raise ConditionError(str(error)) from None
        for uri in scratch.file_uris():
            stays[pq.ParquetFile(uri).read([_INDEX])[_INDEX].to_numpy()] = True
    return stays
