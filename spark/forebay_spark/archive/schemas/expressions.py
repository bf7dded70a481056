"""Evaluates a table's computed columns and constraints in Spark SQL, between a task's read and write steps.

Spark is slow at converting columns to its rows and back, so it gets only the columns that the SQL needs. The whole
batch passes through it as one binary value. That value has an extra row, so that `struct(*)` cannot store it.
"""

import math
import operator
import pickle
import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial, reduce
from typing import Any

import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute as pc  # type: ignore[import-untyped]
from pyspark import TaskContext
from pyspark.sql import Column, DataFrame, SparkSession
from pyspark.sql import functions as sql
from pyspark.sql.pandas.types import from_arrow_schema
from pyspark.sql.types import DataType, FractionalType, IntegralType

from forebay.api.jobs.table_schema import TIME_TYPES, ColumnType, names_in
from forebay_spark.archive.columns import conform, with_columns, with_optional_fields
from forebay_spark.archive.delta.protocol import quoted
from forebay_spark.archive.schemas.rows import KEPT, REJECTED, STORED_PREFIX, UNSET_PREFIX, TableRows
from forebay_spark.archive.tasks import RowTask, task_errors
from forebay_spark.bodies.parsing import ERROR_SEPARATOR
from forebay_spark.bodies.values import INTEGER_BITS
from forebay_spark.errors import JobError, OptionError
from forebay_spark.runtime.arrow_functions import map_in_arrow
from forebay_spark.runtime.spark_errors import SPARK_FAILURES, root_cause

SETTINGS = {
    "spark.sql.ansi.enabled": "true",  # an overflow must fail, and not give another number
    "spark.sql.caseSensitive": "false",
    "spark.sql.session.timeZone": "UTC",
    "spark.sql.execution.arrow.maxBytesPerBatch": str(8 << 20),
    # Each of these optimizations would move a part of an expression out of its `try`.
    "spark.sql.subexpressionElimination.enabled": "false",
    "spark.sql.alwaysInlineCommonExpr": "true",
    "spark.sql.codegen.wholeStage": "false",
}
CACHED_EVALUATORS = 8
"""Number of SQL evaluators to cache. Several are needed because one job's queues can have different schemas."""
_RESULT = "#result"
_CURRENT_TIME = re.compile(r"\b(current_date|current_timestamp|localtimestamp|now)\(")
_BODY = "#body"
_BATCH = "#batch"
_ALL_COLUMNS = re.compile(r"[(,.]\s*\*|identifier\s*\(", re.IGNORECASE)
"""Matches the SQL that can use a column without naming it."""


class RowEvaluator:
    """Uses Spark SQL to compute a table's expression columns and to check its constraints on rows.

    The constructor raises `OptionError` for invalid SQL.
    """

    def __init__(self, spark: SparkSession | None, rules: TableRows) -> None:
        if spark is None:
            raise OptionError("computed columns and constraints need Spark: run the job with a session")
        self._rules = rules
        self._spark = spark.newSession()
        for name, value in SETTINGS.items():
            self._spark.conf.set(name, value)
        self._schema = pa.schema([*with_optional_fields(rules.schema), *rules.hidden_fields])
        texts = [*(column.expression for column in rules.computed), *rules.constraints.values()]
        used = {name for text in texts for name in names_in(text)}
        if any(map(_ALL_COLUMNS.search, texts)):
            used.update(map(str.lower, self._schema.names))
        self._reads_body = "body" in used
        used.update(["body", "body_error"], (column.name.lower() for column in rules.computed))
        if any(column.name == rules.event_time for column in rules.computed):
            used.update(["date", "timestamp"])
        # Other names include the temporary columns, and those that SQL can spell in several ways.
        plain = {name for name in self._schema.names if name.isascii() and name.isidentifier()}
        self._sent = pa.schema([each for each in self._schema if each.name.lower() in used or each.name not in plain])
        self._values: dict[str, Column] = {}
        self._violations: dict[str, Column] = {}
        self._compile()

    def __call__[T](self, tasks: Sequence[RowTask[T]]) -> list[T]:
        """Run the tasks as one Spark job, which evaluates the table's SQL between their read and write steps.

        Each task has its own partition. Raises `SparkFailedError`, `SparkCancelledError` or `SparkStoppedError`.
        """
        with task_errors(self._spark):
            rows = self._enforce(self._compute(self._source(tasks, self._sent.append(pa.field(_BATCH, pa.binary())))))
            changed = [name for name in self._sent.names if name not in ("body", "address", "timestamp", "headers")]
            rows = rows.select(*map(quoted, changed), REJECTED, _BATCH)
            write = partial(_write, tasks, self._schema.append(pa.field(REJECTED, pa.bool_())))
            results = map_in_arrow(rows, write, "result binary").collect()
        return [pickle.loads(row.result) for row in results]  # noqa: S301 - from this job's own tasks

    def _source(self, tasks: Sequence[RowTask[Any]], schema: pa.Schema) -> DataFrame:
        read = partial(_read, tasks, schema, self._reads_body)
        numbers = self._spark.range(len(tasks), numPartitions=len(tasks) or 1)
        return map_in_arrow(numbers, read, from_arrow_schema(schema, prefer_timestamp_ntz=True))

    def _compile(self) -> None:
        rows = self._source([], self._schema)
        computed = self._rules.computed
        for index, column in enumerate(computed):
            with _invalid(f"the expression of column {column.name}", "correct the schema"):
                inputs = rows.drop("date", *(later.name for later in computed[index:]))
                source = sql.expr(column.expression)
                if _CURRENT_TIME.search(_check_per_row(inputs, source.cast(str(column.type)))):
                    raise ValueError("it must not depend on the current time, so use the column timestamp")
                value = _cast(source, inputs.select(source).schema[0].dataType, column.type)
                # The struct tells a null result from a failure.
                self._values[column.name] = self._attempt(sql.struct(value.alias("value")))
        for name, condition in self._rules.constraints.items():
            with _invalid(f"the table's constraint {name}", "write it in Spark SQL, or drop it"):
                holds = sql.expr(_with_backquotes(condition, self._schema.names)).cast("boolean")
                _check_per_row(rows, holds)
                self._violations[name] = ~self._attempt(holds).eqNullSafe(True)  # as in Delta, null violates it

    def _attempt(self, value: Column) -> Column:
        """Wrap an expression in `TryEval`, so that it yields null where it fails.

        Spark has no public function for that.
        """
        jvm: Any = self._spark._jvm
        package = jvm.org.apache.spark.sql
        expression = self._spark._jsparkSession.expression(value._jc)
        return Column(package.classic.ExpressionUtils.column(package.catalyst.expressions.TryEval(expression)))

    def _compute(self, rows: DataFrame) -> DataFrame:
        rules = self._rules
        has_body = sql.col("body").isNotNull()
        result = sql.col(_RESULT)
        for column in rules.computed:
            fits = result.isNotNull() & _is_readable(result["value"], column.type)
            value = sql.when(fits, result["value"])
            stored = sql.col(column.name)
            # Without the body, a null input may be a field that was never read, so the row keeps what it has.
            used = names_in(column.expression)
            inputs = [col.name for col in rules.columns if col.name.lower() in used and col is not column]
            present = (sql.col(name).isNotNull() for name in inputs)
            is_known = has_body | reduce(operator.and_, present, sql.lit("body" not in used))
            changes = {"body_error": _with_error(is_known & ~fits, f"column {column.name}: its expression failed")}
            value = sql.when(has_body | (is_known & fits), value).otherwise(stored)
            if column.name in rules.completed:
                value = sql.coalesce(stored, value)
            elif rules.keeps_values:
                is_lost = _is_lost(stored, value, column.type)
                if column.name in rules.replaced_inputs:
                    # Maps cannot be compared.
                    differs = ~stored.cast("string").eqNullSafe(value.cast("string"))
                    is_lost |= sql.col(UNSET_PREFIX + column.name) & stored.isNotNull() & differs
                changes[KEPT] = sql.col(KEPT) | is_lost
                value = sql.when(is_lost, stored).otherwise(value)
            changes[column.name] = value
            rows = rows.withColumn(_RESULT, self._values[column.name]).withColumns(changes)
        if rules.event_time in self._values:
            day = sql.col(rules.event_time).cast("date")
            in_range = sql.datediff(day, "timestamp").between(*rules.event_days)
            rows = rows.withColumn("date", sql.when(in_range, day).otherwise(sql.col("date")))
        return rows.drop(_RESULT)

    def _enforce(self, rows: DataFrame) -> DataFrame:
        """Check the rows against the table's constraints, and add the flag column `REJECTED`.

        If a row with a body violates a constraint, the body-derived columns that this constraint uses are set to null.
        A backfill without `--allow-nulls` restores their earlier values instead. Columns in the rules' `preserved` set
        are not changed. The flag is set if the row still violates a constraint after that.
        """
        if not self._violations:
            return rows.withColumn(REJECTED, sql.lit(False))
        rules = self._rules
        body = sql.col(_BODY)
        stored_body = sql.when(sql.col("body_error").isNotNull(), body) if rules.drop_bodies else body
        violated = sql.col(_RESULT)
        rows = rows.withColumn(_BODY, sql.col("body")).withColumn("body", stored_body)
        for name, violation in self._violations.items():
            used = names_in(rules.constraints[name])
            cleared = [col.name for col in rules.columns if col.name.lower() in used]
            cleared = [column for column in cleared if column not in rules.preserved]
            stored = {column: sql.col(STORED_PREFIX + column) for column in rules.restorable}
            stays = ~violated | body.isNull()
            changes = {column: sql.when(stays, sql.col(column)).otherwise(stored.get(column)) for column in cleared}
            subject = f"column {', '.join(cleared)}:" if cleared else "the row"
            changes["body_error"] = _with_error(violated, f"{subject} violates the constraint {name}")
            rows = rows.withColumn(_RESULT, violation).withColumns(changes)
        rejected = reduce(operator.or_, self._violations.values())
        rows = rows.withColumn("body", stored_body).withColumn(REJECTED, rejected)
        return rows.withColumn("body", body).drop(_BODY, _RESULT)


class EvaluatorCache:
    """Caches the `RowEvaluator` of each recently used table schema.

    Creating an evaluator validates the table's SQL, which takes many calls to the JVM.
    """

    def __init__(self) -> None:
        self._latest: tuple[tuple[TableRows, RowEvaluator], ...] = ()

    def get(self, spark: SparkSession | None, rules: TableRows) -> RowEvaluator:
        """Return a cached or new evaluator for a table's computed columns and constraints.

        This is thread-safe. Raises `OptionError`.
        """
        evaluator = next((cached for known, cached in self._latest if known == rules), None)
        if evaluator is None:
            evaluator = RowEvaluator(spark, rules)
            self._latest = ((rules, evaluator), *self._latest)[:CACHED_EVALUATORS]
        return evaluator


def _read(
    tasks: Sequence[RowTask[Any]], schema: pa.Schema, reads_body: bool, numbers: Iterable[Any]
) -> Iterator[pa.RecordBatch]:
    for rows in (rows for _ in numbers for rows in _own_task(tasks).read() if len(rows)):
        sink = pa.BufferOutputStream()
        with pa.ipc.new_stream(sink, rows.schema) as writer:
            writer.write(rows)
        body = rows["body"] if reads_body else pc.binary_slice(rows["body"], 0, 0)  # which still shows the nulls
        sent = conform(with_columns(rows, {"body": body}), schema)
        yield conform(with_columns(sent[:1], {_BATCH: pa.array([sink.getvalue().to_pybytes()])}), schema)
        yield sent


def _rejoin(schema: pa.Schema, batches: Iterable[pa.RecordBatch]) -> Iterator[pa.RecordBatch]:
    """Yield the batches that `_read` has packed, with the columns from Spark, which divides the rows differently."""
    packed: list[pa.RecordBatch] = []
    results: list[pa.RecordBatch] = []
    for batch in batches:
        packed += (pa.ipc.open_stream(data.as_buffer()).read_next_batch() for data in batch[_BATCH].drop_null())
        results.append(batch.drop_columns(_BATCH).filter(batch[_BATCH].is_null()))
        while packed and sum(map(len, results)) >= len(packed[0]):
            rows, joined = packed.pop(0), pa.concat_batches(results)
            results = [joined[len(rows) :]]
            columns = dict(zip(joined.schema.names, joined[: len(rows)].columns, strict=True))
            yield conform(with_columns(rows, columns), schema).replace_schema_metadata(rows.schema.metadata)
    if packed or any(map(len, results)):
        raise JobError("Spark has returned other rows than it was given")


def _write(tasks: Sequence[RowTask[Any]], schema: pa.Schema, batches: Iterable[Any]) -> Iterator[pa.RecordBatch]:
    result = _own_task(tasks).write(_rejoin(schema, batches))
    yield pa.record_batch({"result": [pickle.dumps(result)]})


def _own_task[T](tasks: Sequence[RowTask[T]]) -> RowTask[T]:
    context = TaskContext.get()
    assert context is not None  # noqa: S101 - this runs in a task
    return tasks[context.partitionId()]


def _with_error(failed: Column, problem: str) -> Column:
    errors = sql.col("body_error")
    is_new = ~errors.contains(problem).eqNullSafe(True)
    return sql.when(failed & is_new, sql.concat_ws(ERROR_SEPARATOR, errors, sql.lit(problem))).otherwise(errors)


def _cast(source: Column, source_type: DataType, kind: ColumnType) -> Column:
    """Cast the result of a SQL expression to the type of its table column.

    The expression fails if an integer column would lose a fraction, or a float column would round an integer or turn a
    number into zero or infinity. A plain `CAST` would make these changes silently.
    """
    value = source.cast(str(kind))
    is_float = kind.name in ("FLOAT", "DOUBLE")
    if isinstance(source_type, IntegralType) and is_float:
        has_changed = value.cast(source_type) != source
    elif isinstance(source_type, FractionalType) and kind.name in INTEGER_BITS:
        has_changed = value != source
    elif isinstance(source_type, FractionalType) and is_float:
        has_changed = sql.abs(value).isin(0.0, math.inf) & (value != source)
    else:
        return value
    return sql.when(has_changed, sql.raise_error("the result does not fit")).otherwise(value)


def _is_lost(old: Column, new: Column, kind: ColumnType) -> Column:
    """Return a Spark condition that is true where `old` has a value but `new` is null.

    For a struct, each of its fields is checked too.
    """
    members = kind.members if kind.name == "STRUCT" else ()
    inner = (_is_lost(old[member.name], new[member.name], member.type) for member in members)
    return reduce(operator.or_, inner, old.isNotNull() & new.isNull())


def _is_readable(value: Column, kind: ColumnType) -> Column:
    """Return a condition that is false for values that other readers cannot load.

    These are invalid UTF-8, and years outside 1 to 9999.
    """
    readable = sql.lit(True)
    if kind.name == "STRING":
        readable = sql.is_valid_utf8(value)
    elif kind.name in TIME_TYPES:
        readable = sql.year(value).between(1, 9999)
    elif kind.name == "STRUCT":
        for member in kind.members:
            readable &= _is_readable(value[member.name], member.type)
    elif kind.members:
        elements = sql.map_values(value) if kind.name == "MAP" else value
        readable = sql.forall(elements, lambda element: _is_readable(element, kind.members[0].type))
        if kind.name == "MAP":
            readable &= sql.forall(sql.map_keys(value), sql.is_valid_utf8)
    return value.isNull() | readable


def _with_backquotes(condition: str, names: Sequence[str]) -> str:
    """Replace the double quotes that deltalake puts around column names in a SQL condition with backquotes.

    Spark would read a double-quoted name as a string literal.
    """
    return re.sub(
        r"""'[^']*'|"([^"]*)\"""", lambda found: quoted(found[1]) if found[1] in names else found[0], condition
    )


def _check_per_row(rows: DataFrame, value: Column) -> str:
    """Check that a SQL expression depends only on the current row, and return its analyzed form as text.

    Raises `ValueError` if it uses aggregates, windows, subqueries or random values. An invalid expression raises
    Spark's own error.
    """
    execution = rows.select(value.alias(_RESULT))._jdf.queryExecution()
    plan = execution.analyzed()
    is_projection = plan.nodeName() == "Project" and plan.child().equals(rows._jdf.queryExecution().analyzed())
    if not is_projection or plan.subqueries().nonEmpty() or not plan.deterministic():
        raise ValueError("it must follow from one row, without aggregates, windows, subqueries or random values")
    execution.optimizedPlan()  # evaluates its constant parts
    return str(plan.projectList().toString())


@contextmanager
def _invalid(subject: str, remedy: str) -> Iterator[None]:
    try:
        yield
    except (*SPARK_FAILURES, ValueError) as error:
        problem = root_cause(error).partition(" SQLSTATE")[0].removesuffix(".")
        raise OptionError(f"cannot evaluate {subject} ({problem}): {remedy}") from None
