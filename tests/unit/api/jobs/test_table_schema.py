"""The definitions of an archive table's typed columns."""

from contextlib import suppress

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.api.jobs.table_schema import check_event_time, format_schema, parse_schema


def test_column_definitions_are_parsed_to_a_canonical_form():
    columns = parse_schema(
        "id long,\n total numeric( 12, 2 ), sent timestamp from timestamp, `no` INT FROM `order-no`,"
        "lines array<struct<sku string, count: integer>>"
    )
    assert format_schema(columns) == (
        "id BIGINT, total DECIMAL(12,2), sent TIMESTAMP FROM timestamp, no INT FROM `order-no`, "
        "lines ARRAY<STRUCT<sku: STRING, count: INT>>"
    )
    assert parse_schema(format_schema(columns)) == columns


def test_paths_units_and_expressions_round_trip():
    columns = parse_schema(
        "\ufeff`PM2.5` double,\r\n v double from $, n int from $[0].`a b`[2], email string hidden, "
        "m map<string, struct<at timestamp epoch milliseconds from a.b>>, h string as concat(email, ',)\\''), z int"
    )
    assert [column.path for column in columns[:3]] == [("PM2.5",), (), (0, "a b", 2)]
    assert (columns[0].name, columns[5].expression) == ("PM2_5", "concat(email, ',)\\'')")
    assert parse_schema(format_schema(columns)) == columns


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("", "found nothing at the start; write a name"),
        ("id", "found nothing after 'id'; write a type"),
        ("id BIGNT", "found 'BIGNT' after 'id'; write a type: BOOLEAN"),
        ("id INT,", "write a name"),
        ("id INT NOT NULL", "every column is nullable"),
        ("id INT, ID STRING", "'ID' occurs twice"),
        ("PM2.5 DOUBLE", "in backquotes"),
        ("pm DOUBLE FROM PM2.5", "in backquotes"),
        ("a INT FROM b[-1]", "a position from 0"),
        ("a INT FROM " + "b." * 16 + "c", "at most 16 steps"),
        ("a MAP<INT, INT>", "every key"),
        ("a TIMESTAMP EPOCH WEEKS", "a unit: DAYS"),
        ("a INT AS", "a Spark SQL expression"),
        ("a INT AS 1), b INT AS (2", "unbalanced"),
        ("a INT AS 1 -- one", "omit comments"),
        ("a STRING AS 'open", "close quotes"),
        ("a TIMESTAMP EPOCH DAYS AS 1", "is computed"),
        ("a STRING HIDDEN", "no computed column uses"),
        ("Timestamp TIMESTAMP", "e.g. json_Timestamp TIMESTAMP FROM Timestamp"),
        ("total DECIMAL", "a precision and a scale"),
        ("total DECIMAL(39,2)", "a precision from 1 to 38"),
        ("total DECIMAL(4,5)", "a scale from 0 to 4"),
        ("tags ARRAY<STRING", "write '>'"),
        ("id INT FROM", "the name of a JSON field"),
        ("deep " + "ARRAY<" * 17 + "INT" + ">" * 17, "at most 16 levels"),
        ("x" * 20_000, "at most 16384"),
    ],
    ids=lambda text: text[:24],
)
def test_invalid_column_definition_is_rejected_with_a_remedy(text, problem):
    with pytest.raises(ValueError, match=problem):
        parse_schema(text)


@given(st.lists(st.sampled_from(["a", "b", "`c d`", "INT", "ARRAY", "STRUCT", "DECIMAL", "FROM", *"<>(),:`2"])))
def test_arbitrary_schema_text_round_trips_or_raises_value_error(tokens):
    columns = None
    with suppress(ValueError):
        columns = parse_schema(" ".join(tokens))
    assert columns is None or parse_schema(format_schema(columns)) == columns


def test_the_event_time_must_be_a_timestamp_or_date_column():
    columns = parse_schema("id INT, placed_at TIMESTAMP, due DATE")
    check_event_time(columns, "due")
    with pytest.raises(ValueError, match="use placed_at or due"):
        check_event_time(columns, "id")
