"""Turns the text of a deletion, from a user or a table's log, into deltalake's SQL, and evaluates that."""

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass, replace
from datetime import datetime
from tempfile import TemporaryDirectory
from typing import Any, NamedTuple, Self

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped]
from deltalake import DeltaTable, QueryBuilder, write_deltalake
from numpy.typing import NDArray

from forebay_spark.archive.conditions.language import TOO_DEEP, Parser
from forebay_spark.archive.conditions.syntax import DATE, at_time
from forebay_spark.archive.conditions.translation import engine_sql, isolated, skipping_predicate
from forebay_spark.archive.delta.actions import ENGINE
from forebay_spark.archive.table import delta_errors
from forebay_spark.errors import ConditionError, StorageError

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


@dataclass(frozen=True)
class Condition:
    """The condition of a deletion, ready to be evaluated."""

    text: str
    """The condition as the table's log records it."""
    sql: str
    """The condition in the SQL of deltalake's engine."""
    skipping: str = ""
    """A predicate that rules out files by their statistics, or "" if all must be read."""

    def until(self, moment: datetime) -> Condition:
        """Return this condition for only the messages that were received up to a time."""
        limit = f"(timestamp IS NULL OR timestamp <= '{moment.isoformat()}')"
        return Condition(f"({self.text}) AND {limit}", f"({self.sql}) AND {limit}", self.skipping)


@dataclass(frozen=True, kw_only=True)
class CheckedCondition(Condition):
    """A user's condition, which is in the checked language."""

    spark_sql: str
    """The engine's SQL for what the text means in Spark SQL. It equals `sql` unless the two meanings can differ."""
    names: frozenset[str]
    """The columns and nested fields that the condition reads, in lowercase."""
    values: frozenset[str]
    """The texts and integers that the condition searches for."""
    reads_body: bool
    uses_time_zone: bool
    """Whether a Spark session in another time zone than UTC would select other rows."""

    @classmethod
    def parse(cls, text: str, schema: pa.Schema) -> Self:
        """Translate a condition on the columns of `schema`. Raises `ConditionError` if it is invalid or unchecked."""
        parser = Parser(text, schema)
        node = parser.parse()
        sql = engine_sql(node, as_spark=False)
        _validate(schema, sql)
        spark_node = "false" if parser.has_double_quotes else Parser(text, schema, as_spark=True).parse()
        return cls(
            text,
            sql,
            skipping_predicate(node),
            spark_sql=engine_sql(spark_node, as_spark=True),
            names=frozenset(parser.names),
            values=frozenset(parser.values),
            reads_body=parser.reads_body,
            uses_time_zone=parser.uses_time_zone,
        )

    def within_spark(self) -> Self:
        """Return this condition for only the rows that Spark SQL selects too."""
        if self.sql == self.spark_sql:
            return self
        return replace(self, sql=f"{isolated(self.sql)} AND {isolated(self.spark_sql)}")


class Deletion(NamedTuple):
    """A SQL DELETE on an archive table: its condition, and optionally the time up to which it applies."""

    condition: Condition
    until_ms: int | None = None
    """Commit time of the DELETE, in ms since the epoch, or None for no time limit.

    Messages that were received later are not deleted.
    """


def logged_deletion(commit: Mapping[str, Any], modified: float, schema: pa.Schema) -> Deletion:
    """Return the condition and the time of the DELETE that a Delta commit records.

    A condition that deltalake has written is evaluated as it is. Any other must be in the checked language. Raises
    `ConditionError` otherwise, or if the logged condition is ambiguous, because guessing could delete the wrong rows.
    """
    logged = (commit.get("operationParameters") or {}).get("predicate")
    engine = str(commit.get("engineInfo") or commit.get("clientVersion"))
    committed = commit.get("timestamp") or int(modified * 1000)
    text = at_time(
        (logged or "true") if engine.startswith(("delta-rs", ENGINE)) else _spark_condition(logged), committed
    )
    if engine.startswith("delta-rs"):
        condition = Condition(text, text)
    else:
        node = Parser(text, schema, is_logged=True).parse()
        condition = Condition(text, engine_sql(node, as_spark=False), skipping_predicate(node))
    _validate(schema, condition.sql)
    return Deletion(condition, committed)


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


def _validate(schema: pa.Schema, sql: str) -> None:
    remaining_rows(pa.Table.from_pylist([{}], schema), sql)


def remaining_rows(rows: pa.Table, sql: str) -> NDArray[np.bool_]:
    """Return a mask that is true for each row that a condition in the engine's SQL does not match.

    The condition is evaluated with a SELECT query, because deltalake's `delete` method has three faults. It ignores the
    text that follows a typo. It drops the fraction of a number that is compared with integers. It also rejects maps and
    many functions.

    Raises `ConditionError` or `StorageError`.
    """
    stays = np.ones(len(rows), np.bool_)
    # Unlike parentheses or a plain WHERE, CASE admits nothing but one whole expression. It would take any number but 0
    # for true, which OR refuses.
    query = f"SELECT {_INDEX} FROM {_SCRATCH} WHERE CASE WHEN false OR {sql} THEN {_INDEX} END IS NOT NULL"  # noqa: S608
    with TemporaryDirectory(prefix="forebay-") as directory:
        with delta_errors("examine the rows to delete"):
            write_deltalake(directory, rows.append_column(_INDEX, pa.array(np.arange(len(rows)))))
            engine = QueryBuilder().register(_SCRATCH, DeltaTable(directory))
        try:
            with delta_errors("apply the condition"):
                stays[np.asarray(pa.table(engine.execute(query).read_all())[_INDEX])] = False
        except StorageError as error:
            # The engine reports its limit on nesting as a syntax error in the SQL around the condition.
            raise ConditionError(TOO_DEEP if "ParserError" in str(error) else str(error)) from None
        except pa.ArrowInvalid as error:
            raise ConditionError(f"cannot apply the condition: {error}") from None
    return stays
