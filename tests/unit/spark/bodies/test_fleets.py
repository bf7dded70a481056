"""The readings of a fleet: topics, mixed firmware, and values that must not pass silently."""

import json
import math
from collections import Counter
from datetime import UTC, datetime

import pyarrow as pa
import pytest

from forebay.api.jobs.table_schema import format_schema, parse_schema
from forebay_spark.archive.job.coverage import Coverage, shown
from forebay_spark.archive.schemas.history import BodySchema, SchemaHistory
from forebay_spark.bodies.parsing import NOTHING_READ, parse_bodies
from forebay_spark.bodies.proposal import name_columns, propose_schema
from forebay_spark.bodies.topics import propose_levels
from forebay_spark.runtime.result import MAX_RESULT_BYTES
from support.common.environment import CHECKOUT
from support.spark.protobuf_orders import order_type

NOON = datetime(2026, 3, 1, 12, tzinfo=UTC)
SECONDS = int(NOON.timestamp())


def as_bodies(documents):
    return pa.array([each if isinstance(each, bytes) else json.dumps(each).encode() for each in documents], pa.binary())


def parse(schema, *documents, **options):
    """Return each row's values, followed by its error."""
    [(columns, errors)] = parse_bodies(as_bodies(documents), parse_schema(schema), **options)
    return list(zip(*(values.to_pylist() for values in (*columns.values(), errors)), strict=True))


@pytest.mark.parametrize(
    ("path", "expected"),
    [
        ("$topic", ["z2m/hall/lamp v1.2", "z2m", "/", None]),
        ("$topic[0]", ["z2m", "z2m", "", None]),
        ("$topic[1]", ["hall", None, "", None]),
        ("$topic[2]", ["lamp v1.2", None, None, None]),
        ("$topic[1:]", ["hall/lamp v1.2", None, "", None]),
    ],
)
def test_topic_is_read_in_the_form_of_mqtt(path, expected):
    addresses = pa.array(["z2m.hall.lamp v1/2", "z2m", ".", None])
    assert parse(f"a STRING FROM {path}", *[b"\xff"] * 4, addresses=addresses) == [(each, None) for each in expected]


def test_value_from_the_topic_does_not_hide_an_unread_body():
    rows = parse("n INT, id INT FROM $topic[1]", {"m": 1}, {"n": 2}, addresses=pa.array(["a.7", "a.x"]))
    assert rows == [(None, 7, NOTHING_READ), (2, None, 'column id: expected INT, found "x"')]


def test_column_takes_the_first_path_that_is_present():
    documents = {"t": {"c": 1}, "temp": 9}, {"t": {"c": None}, "temp": 2}, {"t": 3}, {"t": {"c": "x"}, "temp": 9}, {}
    assert parse("a INT FROM t.c OR temp OR t", *documents) == [
        (1, None),
        (2, None),
        (3, None),
        (None, 'column a: expected INT, found "x"'),
        (None, NOTHING_READ),
    ]
    assert parse("a INT FROM t OR $", {"t": 1}, 2) == [(1, None), (2, None)]
    assert parse("a INT FROM t OR u.c", {"u": 1}) == [(None, "column a: expected an object, found 1")]


@pytest.mark.parametrize(
    "schema",
    [
        "a STRING FROM $topic, b INT FROM $topic[1] HIDDEN, c STRING FROM $topic[2:], d INT AS b, e INT FROM topic[1]",
        "a DOUBLE FROM a OR b.c OR $[0] ALLOW NAN, b STRING FROM $[0] OR or",
        "`温度` DOUBLE, `तापमान` STRUCT<`é`: INT>",
    ],
)
def test_schema_survives_its_storage(schema):
    assert format_schema(parse_schema(schema)) == schema
    assert columns_of(SchemaHistory(), schema) == schema


@pytest.mark.parametrize(
    "schema", ["a INT FROM b OR $topic[1]", "a ARRAY<STRING> FROM $topic", "a STRUCT<b: STRING FROM $topic>"]
)
def test_topic_needs_a_simple_column_of_its_own(schema):
    with pytest.raises(ValueError, match="a column of its own"):
        parse_schema(schema)


@pytest.mark.parametrize(
    ("unit", "number", "actual"),
    [
        ("MILLISECONDS", SECONDS, "SECONDS"),
        ("MILLISECONDS", f"{SECONDS}.5", "SECONDS"),
        ("MICROSECONDS", SECONDS * 1000, "MILLISECONDS"),
        ("NANOSECONDS", SECONDS * 10**6, "MICROSECONDS"),
    ],
)
def test_time_in_a_larger_unit_is_a_misfit(unit, number, actual):
    [(value, error)] = parse(f"t TIMESTAMP EPOCH {unit}", {"t": number})
    assert (value, error.endswith(f"(it seems to count {actual})")) == (None, True)


def test_uptime_and_dates_of_any_age_are_times():
    numbers = 4 * 3600_000, 20_000, 5 * 10**9, SECONDS * 1000, -SECONDS
    rows = parse("t TIMESTAMP EPOCH MILLISECONDS", *({"t": number} for number in numbers))
    assert rows == [(datetime.fromtimestamp(number / 1000, UTC), None) for number in numbers]
    assert parse("t TIMESTAMP EPOCH SECONDS", {"t": f"{SECONDS}.0"}) == [(NOON, None)]


def test_nan_and_infinity_are_misfits_unless_the_column_allows_them():
    [(*values, error)] = parse(
        "a DOUBLE, b ARRAY<FLOAT>, c DOUBLE ALLOW NAN", b'{"a": nan, "b": [1, inf], "c": -Infinity}'
    )
    assert values == [None, [1.0, None], -math.inf]
    assert error.count("add ALLOW NAN") == 2


def columns_of(history, schema):
    """Return the columns that are read back from a table after a job with a schema has started."""
    revised = history.revised(BodySchema(parse_schema(schema)), ["q"], ["q"], may_revert=False)
    return format_schema(SchemaHistory.from_properties(revised.properties()).current("q").columns)


def recorded(name):
    """Never record the file again."""
    properties = json.loads((CHECKOUT / "tests" / "data" / "table-schemas-v3.json").read_text())[name]
    history = SchemaHistory.from_properties(properties)
    assert history.properties() == properties
    return history


def test_existing_columns_keep_their_names_and_their_nan():
    old = "t DOUBLE ALLOW NAN, __ INT FROM `温度`, s STRUCT<_: INT FROM `é`>"
    assert columns_of(recorded("0.12.0"), "t DOUBLE, 温度 INT, s STRUCT<é: INT>") == old
    assert columns_of(recorded("0.12.0"), "u DOUBLE, 湿度 INT") == f"{old}, u DOUBLE, `湿度` INT"


def test_new_column_can_allow_nan_later():
    others = "device STRING FROM $topic[1:], `湿度` DOUBLE FROM h OR humidity ALLOW NAN"
    assert columns_of(recorded("0.13.0"), "t DOUBLE") == f"t DOUBLE, {others}"
    assert columns_of(recorded("0.13.0"), "t DOUBLE ALLOW NAN") == f"t DOUBLE ALLOW NAN, {others}"


@pytest.mark.slow
def test_protobuf_schema_with_a_topic_is_the_same_after_a_restart():
    message = order_type('syntax = "proto3"; package shop; message Order { double t = 1; }')
    given = BodySchema(parse_schema("t DOUBLE ALLOW NAN, device STRING FROM $topic[1]"), message=message)
    stored = SchemaHistory.from_properties(SchemaHistory().revised(given, ["q"], [], may_revert=False).properties())
    assert stored.revised(given, ["q"], ["q"], may_revert=False) == stored


@pytest.mark.parametrize(
    ("documents", "expected"),
    [
        ([21.5] * 9 + [{"online": True}], "value DOUBLE FROM $"),
        ([[1, 2]] * 6 + [{"online": True}, 1], "value ARRAY<BIGINT> FROM $"),
        ([{"t": 1}] * 3 + [1, [2]], "t BIGINT"),
        ([{"t": 1}, 1, [2]], "value STRING FROM $"),
        ([{"t": 1}, 1], "value STRING FROM $"),
        (
            [{**dict.fromkeys("abcd", 1), odd: "x"} for odd in "abcz"],
            "a STRING, b STRING, c STRING, d BIGINT, z STRING",
        ),
        ([{"温度": 1, "Température": 2}], "`温度` BIGINT, `température` BIGINT FROM `Température`"),
    ],
)
def test_proposal_fits_most_of_its_sample(documents, expected):
    assert format_schema(propose_schema(as_bodies(documents))) == expected


@pytest.mark.parametrize(
    ("addresses", "expected"),
    [
        (["a.b"], ""),
        (["a.b.t", "a.c.t"], "topic_1 STRING FROM $topic[1]"),
        (["x.lamp", "y.hall.lamp"], "topic_0 STRING FROM $topic[0], topic_1 STRING FROM $topic[1:]"),
    ],
)
def test_levels_that_vary_are_proposed(addresses, expected):
    assert format_schema(name_columns(list(propose_levels(pa.array(addresses))), ())) == expected


def test_unread_fields_are_counted():
    unread = Counter()
    documents = {"T": 1, "e": {"p": 1, "v": 2}, "m": {"k": 1}}, {"temp": 1, "x": 1, "e": 5}, {"x": 1}, 7
    parse("t INT FROM t OR temp, p INT FROM e.p, m MAP<STRING, INT>", *documents, unread=unread)
    assert unread == {"e.v": 1, "x": 2}


def test_column_is_reported_while_its_latest_rows_are_null():
    coverage = Coverage(parse_schema("a INT, b INT AS NULL"))

    def empty_after(*values):
        coverage.add_rows(pa.record_batch({"a": pa.array(values, pa.int32())}), {"x": 1})
        return coverage.empty

    assert empty_after(None, None) == {"a": 2}
    assert empty_after(1, *[None] * 99) == {}
    assert empty_after(None) == {"a": 100}
    assert empty_after(None, 1, None) == {}
    assert coverage.unread == {"x": 4}


def test_report_shows_the_newest_names_within_the_size_of_a_result():
    report = shown({f"{number}\n{'é' * 100}": 2 for number in range(30)})
    assert (next(iter(report))[:4], report["and 20 more"]) == ("20?é", 40)
    assert len(json.dumps(report)) < MAX_RESULT_BYTES * 0.4
