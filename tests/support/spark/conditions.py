"""Evaluates conditions of `delete_rows` without its review, and has rows for which Spark SQL differs."""

import numpy as np

from forebay.api.jobs.table_schema import parse_schema
from forebay_spark.archive.conditions.evaluation import CheckedCondition, remaining_rows
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.table import table_schema
from forebay_spark.runtime.locations import Location
from support.spark.archive_files import create_with_rows, row
from support.spark.archives import delta_table


def checked(root, text):
    """Translate a condition on the table at `root`."""
    return CheckedCondition.parse(text, table_schema(delta_table(root)))


def selected(rows, text):
    """Return the indexes of the rows of an Arrow table that a condition selects."""
    return np.flatnonzero(~remaining_rows(rows, CheckedCondition.parse(text, rows.schema).sql)).tolist()


DOUBTFUL = [
    ("code <> 42", "code <> '42'"),
    ("name < 2020", "name < '2020'"),
    ("share = 0.1", "share BETWEEN 0.0625 AND 0.125"),
    ("NOT array_contains(tags, 'a')", "position IN (1)"),
    ('name = "code"', "name = `code`"),
    (r"name = 'a\n'", "name LIKE 'a_n'"),
    ("try_cast(body AS STRING) IS NULL", "position IN (0)"),
    ("try_cast(note AS DOUBLE) IS NULL", "note = 'x'"),
    ("code NOT IN (7, '042')", "code NOT IN ('7', '042')"),
    ("big NOT IN (9007199254740993, 1e0)", "big NOT IN (9007199254740993, 1)"),
    ("try_cast(level AS DOUBLE) > 100", "level = '-nan'"),
]
"""Conditions that select a row of `create_differing` which Spark SQL does not select, each with one that agrees."""


def create_differing(path):
    """Create a table with values for which the checked language and Spark SQL differ."""
    rows = [
        row(0, code="42", name="2019-05-01", share=0.1, tags=["b", None], body=b"\xff", note=" 1d"),
        row(1, code="042", name="042", tags=["b"], note="x", big=2**53, level="-nan"),
        row(2, name="a\\n", note="2"),
    ]
    columns = parse_schema(
        "code STRING, name STRING, note STRING, level STRING, big BIGINT, share FLOAT, tags ARRAY<STRING>"
    )
    create_with_rows(Destination.open(Location.of(path), None), rows, columns=columns)
