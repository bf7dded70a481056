"""Chooses the columns that a streaming query reads, and checks that the table's types still fit them."""

import pyarrow as pa  # type: ignore[import-untyped]
from pyspark.sql.pandas.types import from_arrow_schema
from pyspark.sql.types import StructType

from forebay_spark.archive.columns import holds, optional_fields
from forebay_spark.archive.schemas.rows import TableRows
from forebay_spark.connector.dead_letters import ARROW_HISTORY
from forebay_spark.connector.schema import DEAD_LETTER
from forebay_spark.errors import OptionError
from forebay_spark.history.settings import Settings


def select_columns(table: pa.Schema, settings: Settings) -> StructType:
    """Return the Spark schema of a streaming query: the table's columns that its options select.

    Raises `OptionError`.
    """
    optional = optional_fields(table)
    available = _available(table)
    if not settings.includes_errors:
        available[optional[DEAD_LETTER].name] = optional[DEAD_LETTER].with_type(ARROW_HISTORY)
    # The table gets an optional column with the first message that needs it, which must not change a query's schema.
    hidden = {field.name for field in optional.values()}
    names = settings.columns or [name for name in table.names if name not in hidden]
    fields = {}
    for name in (*names, *(optional[name].name for name in settings.optional_columns)):
        if name.lower() not in available:
            raise OptionError(f"option columns names {name[:200]!r}: use some of {', '.join(table.names)}")
        fields[name.lower()] = available[name.lower()]
    return from_arrow_schema(pa.schema(fields.values()), prefer_timestamp_ntz=True)


def check_columns(table: pa.Schema, query: pa.Schema) -> None:
    """Check that the table has the columns that a query reads, with matching types. Raises `OptionError`.

    The optional columns do not have to exist in the table yet.
    """
    available = _available(table)
    for field in query:
        stored = available.get(field.name.lower())
        if stored is None or not holds(stored.type, field.type):
            found = f"has it as {stored.type}" if stored else "lacks it"
            raise OptionError(
                f"the query reads the column {field.name} as {field.type}, but the table {found}: "
                "load the stream again, without a schema, and restart the query"
            )


def check_followable(rules: TableRows, query: pa.Schema) -> None:
    """Raise `OptionError` if the query cannot read unarchived messages directly from a Store.

    It cannot if the table has constraints, or if the query selects a computed column or one that depends on it, such as
    `body_error`. Only the archive job can evaluate those.
    """
    remedy = "omit the option store, to get each row once it is archived"
    if rules.constraints:
        raise OptionError(f"only the archive can apply the table's constraint {min(rules.constraints)}: {remedy}")
    computed = {column.name for column in rules.computed}
    if computed:
        computed |= {"body_error", "date"} if rules.event_time in computed else {"body_error"}
    if names := [name for name in query.names if name in computed]:
        raise OptionError(
            f"only the archive can compute {' and '.join(names)}: select other columns with the option columns, "
            f"or {remedy}"
        )


def _available(table: pa.Schema) -> dict[str, pa.Field]:
    return {field.name.lower(): field for field in (*table, *optional_fields(table).values())}
