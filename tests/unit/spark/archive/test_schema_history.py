"""A table's schema only moves forward, whichever job starts."""

import pyarrow as pa
import pytest

from forebay.api.jobs.table_schema import format_schema, parse_schema
from forebay_spark.archive.columns import arrow_type
from forebay_spark.archive.schemas.history import BodySchema, SchemaHistory
from forebay_spark.archive.schemas.kept_values import keep_values
from forebay_spark.archive.schemas.widening import common_type, widened
from forebay_spark.errors import OptionError
from support.spark.protobuf_orders import EXTENDED, order_type


class FakeTable:
    """The properties and queues of a table."""

    def __init__(self, properties=None, known=()):
        self.history = SchemaHistory.from_properties(properties or {})
        self.known = set(known)

    def run(self, text="", queues="a", *, backfill=False, **fields):
        given = BodySchema(parse_schema(text) if text else (), **fields)
        revised = self.history.revised(given, list(queues), self.known, may_revert=backfill)
        self.history = SchemaHistory.from_properties(revised.properties())
        self.known.update(queues)

    def __getitem__(self, queue):
        return format_schema(self.history.current(queue).columns)


def test_restart_undoes_neither_a_correction_nor_an_addition():
    table = FakeTable()
    table.run("n INT", time_zone="Europe/Oslo")
    table.run("n INT FROM m, k INT", backfill=True, time_zone="UTC")
    table.run("n INT", time_zone="Europe/Oslo")
    assert (table["a"], table.history.current("a").time_zone, table.history.number("a")) == (
        "n INT FROM m, k INT",
        "UTC",
        2,
    )
    table.run("n INT, j INT")
    assert table["a"] == "n INT FROM m, k INT, j INT"
    table.run("n INT", backfill=True)
    assert table["a"] == "n INT, k INT, j INT"


def test_restart_does_not_bring_back_a_hidden_column():
    table = FakeTable()
    for text in ("h INT HIDDEN, n INT AS h", "n INT AS 1", "h INT HIDDEN, n INT AS h"):
        table.run(text)
    assert (table["a"], table.history.number("a")) == ("n INT AS 1", 2)


def test_second_job_changes_only_its_own_queues():
    table = FakeTable()
    table.run("n INT, k INT")
    table.run("n INT FROM m", "b")
    table.run()
    assert (table["a"], table["b"]) == ("n INT, k INT", "n INT FROM m")


def test_queue_that_joins_a_job_gets_its_corrections():
    table = FakeTable()
    table.run("n INT")
    table.run("n INT FROM m", backfill=True)
    for _ in range(2):
        table.run("n INT", "ab")
    table.run("", "c")
    assert table["a"] == table["b"] == table["c"] == "n INT FROM m"


def test_restart_does_not_bring_back_a_descriptor_set():
    table = FakeTable()
    for message in (order_type(), order_type(EXTENDED), order_type()):
        table.run(message=message)
    assert (table.history.current("a").message, table["a"].endswith("note STRING")) == (order_type(EXTENDED), True)


@pytest.mark.parametrize(("known", "expected"), [("a", "n INT, k INT"), ("ab", "n INT")])
def test_schema_of_an_earlier_release_is_kept_unless_it_may_be_another_jobs(known, expected):
    table = FakeTable({"forebay.schema": "n INT, k INT"}, known)
    table.run("n INT")
    assert table["a"] == expected


def test_damaged_version_is_named():
    with pytest.raises(OptionError, match=r"forebay\.schema\.1 is invalid"):
        FakeTable({"forebay.schema.1": "[]"})


def kind(text):
    return parse_schema(f"a {text}")[0].type


@pytest.mark.parametrize(
    ("narrow", "wide"),
    [
        ("INT", "BIGINT"),
        ("FLOAT", "DOUBLE"),
        ("BIGINT", "DOUBLE"),
        ("INT", "DECIMAL(12,2)"),
        ("DECIMAL(8,2)", "DECIMAL(12,4)"),
        ("MAP<STRING, ARRAY<STRUCT<a: TINYINT>>>", "MAP<STRING, ARRAY<STRUCT<a: INT>>>"),
    ],
)
def test_wider_type_wins_in_either_order(narrow, wide):
    small, large = arrow_type(kind(narrow)), arrow_type(kind(wide))
    assert common_type(small, large) == common_type(large, small) == large
    assert widened(kind(narrow), large) == kind(wide)


@pytest.mark.parametrize(
    ("first", "second"),
    [("INT", "STRING"), ("INT", "FLOAT"), ("DECIMAL(8,2)", "DECIMAL(9,4)"), ("STRUCT<a: INT>", "STRUCT<A: INT>")],
)
def test_types_that_lose_values_have_nothing_in_common(first, second):
    assert common_type(arrow_type(kind(first)), arrow_type(kind(second))) is None


@pytest.mark.parametrize(
    ("text", "old", "new", "expected"),
    [
        ("INT", 1, None, 1),
        ("INT", 1, 2, 2),
        ("STRUCT<a: INT, b: INT>", {"a": 1}, {"b": 2}, {"a": 1, "b": 2}),
        ("ARRAY<STRUCT<a: INT>>", [{"a": 1}], [{"a": None}], [{"a": 1}]),
        ("ARRAY<INT>", [None], [3], [3]),
        ("MAP<STRING, INT>", [("a", 1)], [("a", None)], [("a", 1)]),
    ],
)
def test_no_nested_value_becomes_null(text, old, new, expected):
    before, after = (pa.array([each, None, each], arrow_type(kind(text)))[1:] for each in (old, new))
    values, lost = keep_values(before, after)
    assert (values.to_pylist(), lost.tolist()) == ([None, expected], [False, expected != new])


@pytest.mark.parametrize(
    ("text", "old", "new", "expected"),
    [
        ("INT", 1, 0, 1),
        ("INT", 0, None, 0),
        ("INT", 0, 2, 2),
        ("DECIMAL(20,0)", 1, 0, 1),
        ("BOOLEAN", True, False, True),
        ("TIMESTAMP", 1, 0, 1),
        ("DATE", 1, 0, 1),
        ("STRING", "PAID", "NEW", "PAID"),
        ("STRUCT<a: INT, b: INT>", {"a": 1}, {"a": 0, "b": 0}, {"a": 1, "b": 0}),
        ("ARRAY<STRUCT<a: INT>>", [{"a": 1}], [{"a": 0}], [{"a": 1}]),
        ("MAP<STRING, INT>", [("a", 1)], [("a", 0)], [("a", 1)]),
    ],
)
def test_default_of_a_protobuf_field_replaces_no_value(text, old, new, expected):
    before, after, wanted = (pa.array([each], arrow_type(kind(text))) for each in (old, new, expected))
    values, lost = keep_values(before, after, {"", "NEW"})
    assert (values, lost.tolist()) == (wanted, [expected != new])
