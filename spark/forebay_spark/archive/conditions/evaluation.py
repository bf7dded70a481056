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
"""Matches the tokens that can be trusted in a DELETE condition that delta-spark wrote to the Delta log.

delta-spark logs string literals without quotes. A string can therefore look like a column, a number or a subtraction.
"""


class Deletion(NamedTuple):
    """A SQL DELETE on an archive table: its condition, and optionally the time up to which it applies."""

    condition: str
    until_ms: int | None = None
    """Commit time of the DELETE, in ms since the epoch, or None for no time limit.

    Messages that were received later are not deleted.
    """


class Doubts(NamedTuple):
    """The reasons why a valid SQL condition for deleting rows may select other rows than its author expects."""

    unchecked: list[str]
    """Descriptions of the parts of the SQL condition that Forebay has not documented and tested.

    The module `language` defines the supported subset of SQL.
    """
    readings: list[Reading]
    """The alternative interpretations of the condition that can select different rows."""


class ConditionError(StorageError):
    """A SQL condition cannot be recovered exactly from the Delta log, or deltalake cannot evaluate it."""


def logged_deletion(commit: Mapping[str, Any], modified: float) -> Deletion:
    """Return the SQL condition and the time of the DELETE that a Delta commit records.

    Raises `ConditionError` if the logged condition is ambiguous, because guessing could delete the wrong rows.
    """
    condition = (commit.get("operationParameters") or {}).get("predicate")
    if str(commit.get("engineInfo") or commit.get("clientVersion")).startswith(("delta-rs", ENGINE)):
        condition = condition or "true"
    else:
        condition = _spark_condition(condition)
    committed = commit.get("timestamp") or int(modified * 1000)
    return Deletion(at_time(condition, committed), committed)


def _spark_condition(logged: Any) -> str:
    """Convert the JSON list of predicates that delta-spark logs for a DELETE into one SQL condition.

    Raises `ConditionError` if the predicates are ambiguous or missing. Other engines, such as Trino, log none.
    """
    try:
        parts = json.loads(logged)
    except TypeError, ValueError, RecursionError:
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
    """Find the ways in which a SQL condition may select other rows than its author expects.

    This reads no rows. Raises `ConditionError` if the condition is invalid.
    """
    with _engine(pa.Table.from_pylist([{}], schema)) as engine:
        type_of = cache(partial(_type_of, engine))
        prepared = prepare(condition, schema.names, type_of)
        _matching_rows(engine, prepared)
        readings = [reading for reading in Reading if prepare(condition, schema.names, type_of, reading) != prepared]
        unchecked = find_unchecked(condition, schema.names, type_of)
        if Reading.NULL_ELEMENTS in readings and not unchecked and "NOT" not in map(word, tokenize(condition)):
            readings.remove(Reading.NULL_ELEMENTS)  # with only AND and OR, null and false select the same rows
        return Doubts(unchecked, readings)


def remaining_rows(rows: pa.Table, condition: str, reading: Reading | None = None) -> NDArray[np.bool_]:
    """Return a mask that is true for each row that the SQL condition does not match.

    The condition is evaluated with a SELECT query, because deltalake's `delete` method has three faults. It ignores the
    text that follows a typo. It drops the fraction of a number that is compared with integers. It also rejects maps and
    many functions.

    Raises `ConditionError` or `StorageError`.
    """
    stays = np.ones(len(rows), np.bool_)
    with _engine(rows) as engine:
        type_of = cache(partial(_type_of, engine))
        prepared = prepare(condition, rows.column_names, type_of, reading)
        stays[_matching_rows(engine, prepared)] = False
    return stays


@contextmanager
def _engine(rows: pa.Table) -> Iterator[QueryBuilder]:
    """Yield a query engine over a temporary table of the rows.

    A `StorageError` or `ValueError` in the block becomes a `ConditionError`.
    """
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
    """Return the Arrow type of a SQL expression, or the null type if the expression is invalid.

    The error for an invalid expression is raised later, when the whole condition is evaluated.
    """
    try:
        with delta_errors("examine the condition"):
            query = f"SELECT {expression} FROM {_SCRATCH} LIMIT 0"  # noqa: S608 - the caller's own SQL
            return pa.schema(engine.execute(query).schema)[0].type
    except StorageError, ValueError:
        return pa.null()
