"""Random rows of every type and random filters, to compare the readers of a table."""

import json
import math
import operator
from datetime import UTC, date, datetime
from decimal import Decimal
from typing import NamedTuple

import duckdb
import polars as pl
import pyarrow as pa
import pyarrow.dataset as ds
from pyarrow.fs import LocalFileSystem, SubTreeFileSystem

from support.spark.archives import delta_table

NOON = datetime(2026, 3, 1, 12, tzinfo=UTC)
FLOATS = [-math.inf, -1.5, 0.0, 0.25, 2.0**100, math.inf, math.nan]
WIDE = "99999999999999999999.99999999999999999"
COLUMNS = {
    "flag": ("BOOLEAN", [True, False]),
    "tiny": ("TINYINT", [-128, 0, 127]),
    "small": ("SMALLINT", [-(2**15), 1, 2**15 - 1]),
    "medium": ("INT", [-(2**31), 1, 2**31 - 1]),
    "big": ("BIGINT", [-(2**63), 2**53, 2**53 + 1, 2**63 - 1]),
    "single": ("FLOAT", FLOATS),
    "wide_float": ("DOUBLE", FLOATS),
    "price": ("DECIMAL(15,8)", list(map(Decimal, ["-9999999.99999999", "0", "0.00000001", "0.1", "9999999.99999999"]))),
    "amount": ("DECIMAL(38,18)", list(map(Decimal, [f"-{WIDE}9", "0.1", f"{WIDE}8", f"{WIDE}9"]))),
    "label": ("STRING", ["", "eu", 'a"b', "é" * 70, "é" * 70 + "😀", "x" * 5000, "\uffff", "😀"]),
    "due": ("DATE", [date.min, date(1969, 12, 31), NOON.date(), date.max]),
    "seen": (
        "TIMESTAMP",
        [
            datetime.min.replace(tzinfo=UTC),
            NOON.replace(year=1969, microsecond=1),
            *(NOON.replace(microsecond=each) for each in (0, 400, 999)),
            datetime.max.replace(tzinfo=UTC),
        ],
    ),
    "tags": ("ARRAY<STRING>", [[], ["a", None]]),
    "counts": ("MAP<STRING, INT>", [{}, {"a": 1}]),
    "place": ("STRUCT<city: STRING>", [{"city": "Oslo"}, {"city": None}]),
}
SCHEMA = "id INT, " + ", ".join(
    f"{name} {kind}{' ALLOW NAN' * (values is FLOATS)}" for name, (kind, values) in COLUMNS.items()
)
OPERATORS = {
    "=": operator.eq,
    "<>": operator.ne,
    "<": operator.lt,
    "<=": operator.le,
    ">": operator.gt,
    ">=": operator.ge,
}


class Filter(NamedTuple):
    column: str
    operator: str
    value: object = None

    @property
    def sql(self):
        literal = "" if self.value is None else f"CAST('{text_of(self.value)}' AS {COLUMNS[self.column][0]})"
        return f"{self.column} {self.operator} {literal}"

    def expression(self, column, literal):
        """Build the filter for Arrow or Polars."""
        if self.value is None:
            return column.is_null() if self.operator == "IS NULL" else ~column.is_null()
        return OPERATORS[self.operator](column, literal)

    def select(self, rows, *, nan_is_largest=True):
        """Return the IDs of the matching rows. SQL engines order NaN last, and Arrow follows IEEE 754."""

        def matches(value):
            if self.value is None or value is None:
                return self.operator == ("IS NULL" if value is None else "IS NOT NULL")
            if value != value and nan_is_largest:
                return OPERATORS[self.operator](1, 0)
            return OPERATORS[self.operator](value, self.value)

        return [row["id"] for row in rows if matches(row.get(self.column))]


def text_of(value):
    return f"{value:f}" if isinstance(value, Decimal) else str(value)


def random_rows(generator, ids):
    return [
        {"id": n} | {name: generator.choice([None, None, *values]) for name, (_, values) in COLUMNS.items()}
        for n in ids
    ]


def encode(rows):
    return [json.dumps(row, default=text_of).encode() for row in rows]


def random_filters(generator, comparisons):
    """Return both tests for null and some comparisons, for each column."""
    filters = []
    for name, (kind, values) in COLUMNS.items():
        filters += Filter(name, "IS NULL"), Filter(name, "IS NOT NULL")
        literals = [value for value in values if value == value]
        for _ in range(0 if "<" in kind else comparisons):
            filters.append(Filter(name, generator.choice(list(OPERATORS)), generator.choice(literals)))
    return filters


def native_dataset(lake):
    """Read without deltalake's own file system, whose threads need the GIL and can block DuckDB's scan for good."""
    return delta_table(lake).to_pyarrow_dataset(filesystem=SubTreeFileSystem(str(lake), LocalFileSystem()))


def wrong_answers(lake, rows, filters):
    """Yield the filters that a reader without a JVM gets wrong."""
    dataset = native_dataset(lake)
    frame = pl.scan_delta(str(lake))
    for each in filters:
        literal = pa.array([each.value], dataset.schema.field(each.column).type)
        arrow = each.expression(ds.field(each.column), literal[0])
        polars = each.expression(pl.col(each.column), pl.lit(each.value, frame.collect_schema()[each.column]))
        answers = {
            "Arrow": dataset.to_table(["id"], filter=arrow)["id"].to_pylist(),
            "DuckDB": [n for (n,) in duckdb.from_arrow(dataset).filter(each.sql).select("id").fetchall()],
            "Polars": frame.filter(polars).select("id").collect()["id"],
        }
        for reader, ids in answers.items():
            if sorted(ids) != each.select(rows, nan_is_largest=reader != "Arrow"):
                yield f"{reader}: {each.sql[:100]}"
