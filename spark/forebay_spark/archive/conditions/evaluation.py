"""Reads the conditions of DELETE statements from a table's log, and evaluates conditions with deltalake's SQL."""

import json
import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from functools import cache, partial
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]
from deltalake import DeltaTable, QueryBuilder, write_deltalake
from numpy.typing import NDArray

from forebay_spark.archive.conditions.dialects import explain_missing_function
from forebay_spark.archive.conditions.syntax import DATE, MALFORMED, tokenize, word
from forebay_spark.archive.conditions.text import Reading, find_unchecked, prepare
from forebay_spark.archive.conditions.times import at_time
from forebay_spark.archive.conditions.values import NOT_DAYS
from forebay_spark.archive.delta.actions import ENGINE
from forebay_spark.archive.table import delta_errors
from forebay_spark.errors import StorageError

_INDEX = "forebay_row_index"
_SCRATCH = "forebay_scratch"
_SPARK_COLUMN_ID = re.compile(r"#\d+L?")
_SPARK_LITERAL = re.compile(rf"{DATE}|(?<!\w)-?\d+")
_SPARK_TOKEN = re.compile(r"[(),]|[^ (),]+")
_EXACT_SPARK_TOKEN = re.compile(
    rf"<=>|[<>]=?|=|[(),]|AND|OR|NOT|IN|true|false|0|-?[1-9]\d*|{DATE}|[A-Za-z_]\w*{_SPARK_COLUMN_ID.pattern}"
)
"""delta-spark logs literals without quotes, so that a string can pass for a column, a number or a subtraction."""


class Deletion(NamedTuple):
    """A DELETE statement."""

    condition: str
    until_ms: int | None = None
    """The time of its commit. It does not apply to the messages that were received later."""


class Doubts(NamedTuple):
    """Why a valid condition may not mean what its author expects."""

    unchecked: list[str]
    """Its parts that are outside the checked language."""
    readings: list[Reading]
    """The other readings that can select other rows."""


class ConditionError(StorageError):
    """The log does not state a condition exactly, or deltalake cannot evaluate it."""


def logged_deletion(commit: Mapping[str, Any], modified: float) -> Deletion:
    """Read a commit. Raises `ConditionError`, because a guess could delete other rows."""
    condition = (commit.get("operationParameters") or {}).get("predicate")
    if str(commit.get("engineInfo") or commit.get("clientVersion")).startswith(("delta-rs", ENGINE)):
        condition = condition or "true"
    else:
        condition = _spark_condition(condition)
    committed = commit.get("timestamp") or int(modified * 1000)
    return Deletion(at_time(condition, committed), committed)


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
    return _SPARK_LITERAL.sub(r"'\g<0>'", _SPARK_COLUMN_ID.sub("", condition))


def check_condition(schema: pa.Schema, condition: str) -> None:
    """Raise `ConditionError` unless deltalake can evaluate a condition for these columns."""
    remaining_rows(pa.Table.from_pylist([{}], schema), condition)


def find_doubts(schema: pa.Schema, condition: str) -> Doubts:
    """Examine a condition without rows. Raises as `check_condition` does."""
    with _engine(pa.Table.from_pylist([{}], schema)) as engine:
        type_of = cache(partial(_type_of, engine))
        prepared = prepare(condition, schema.names, type_of)
        _matching_rows(engine, prepared)
        readings = [each for each in Reading if prepare(condition, schema.names, type_of, each) != prepared]
        unchecked = find_unchecked(condition, schema.names, type_of)
        if Reading.NULL_ELEMENTS in readings and not unchecked and "NOT" not in map(word, tokenize(condition)):
            readings.remove(Reading.NULL_ELEMENTS)  # with only AND and OR, null and false select the same rows
        return Doubts(unchecked, readings)


def remaining_rows(rows: pa.Table, condition: str, reading: Reading | None = None) -> NDArray[np.bool_]:
    """Return whether each row stays. Raises `ConditionError` or `StorageError`.

    This is a query, because deltalake's `delete` ignores the text after a typing error, drops the fraction of a number
    that is compared with integers, and refuses maps and many functions.
    """
    stays = np.ones(len(rows), np.bool_)
    with _engine(rows) as engine:
        type_of = cache(partial(_type_of, engine))
        prepared = prepare(condition, rows.column_names, type_of, reading)
        stays[_matching_rows(engine, prepared)] = False
    return stays


@contextmanager
def _engine(rows: pa.Table) -> Iterator[QueryBuilder]:
    """Lend an engine that has the rows, and convert the errors of the block to `ConditionError`."""
    with TemporaryDirectory(prefix="forebay-") as directory:
        with delta_errors("examine the rows to delete"):
            write_deltalake(directory, rows.append_column(_INDEX, pa.array(np.arange(len(rows)))))
            engine = QueryBuilder().register(_SCRATCH, DeltaTable(directory))
        try:
            yield engine
        except StorageError as error:
            if f"string '{NOT_DAYS}'" in str(error.__context__):  # the error itself may be cut off before that
                raise ConditionError(f"cannot apply the condition: {NOT_DAYS}") from None
            if remedy := explain_missing_function(str(error)):
                raise ConditionError(f"cannot apply the condition: {remedy}") from None
            is_malformed = "ParserError" in str(error)  # its message points at the words around the condition
            raise ConditionError(f"cannot apply the condition: {MALFORMED}" if is_malformed else str(error)) from None
        except ValueError as error:
            raise ConditionError(f"cannot apply the condition: {error}") from None


def _matching_rows(engine: QueryBuilder, prepared: str) -> NDArray[np.int64]:
    # Unlike parentheses or a plain WHERE, CASE admits nothing but one whole expression. It would take any number but 0
    # for true, which OR refuses.
    selection = f"CASE WHEN false OR {prepared} THEN {_INDEX} END IS NOT NULL"
    with delta_errors("apply the condition"):
        query = f"SELECT {_INDEX} FROM {_SCRATCH} WHERE {selection}"  # noqa: S608 - the caller's own SQL
        return np.asarray(pa.table(engine.execute(query).read_all())[_INDEX])


def _type_of(engine: QueryBuilder, expression: str) -> pa.DataType:
    """Return the null type for an invalid expression, whose error the whole condition will raise."""
    try:
        with delta_errors("examine the condition"):
            query = f"SELECT {expression} FROM {_SCRATCH} LIMIT 0"  # noqa: S608 - the caller's own SQL
            return pa.schema(engine.execute(query).schema)[0].type
    except (StorageError, ValueError):
        return pa.null()
