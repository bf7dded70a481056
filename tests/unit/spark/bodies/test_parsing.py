"""How JSON bodies become typed columns."""

import gzip
import json
from datetime import UTC, date, datetime
from decimal import Decimal
from zoneinfo import ZoneInfo

import pyarrow as pa
import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.api.jobs.table_schema import parse_schema
from forebay_spark.bodies import documents
from forebay_spark.bodies.parsing import NOTHING_READ, parse_bodies
from forebay_spark.bodies.scalars import convert_scalars
from forebay_spark.bodies.values import MisfitError, convert_value

pytestmark = pytest.mark.slow

NOON = datetime(2026, 3, 1, 12, tzinfo=UTC)


def parse(schema, bodies, zone=UTC):
    parts = parse_bodies(pa.array(bodies, pa.binary()), parse_schema(schema), zone)
    return [
        row for columns, errors in parts for row in zip(pa.table(columns).to_pylist(), errors.to_pylist(), strict=True)
    ]


@pytest.mark.parametrize(
    ("kind", "value", "expected"),
    [
        ("BIGINT", "9223372036854775807", 2**63 - 1),
        ("DOUBLE", "3", 3.0),
        ("BOOLEAN", "null", None),
        ("DECIMAL(20,2)", "123456789012345678.10", Decimal("123456789012345678.10")),
        ("DECIMAL(5,2)", '"1.5"', Decimal("1.50")),
        ("STRING", '"\\u00e9\\n"', "é\n"),
        ("DATE", '"2026-03-01"', date(2026, 3, 1)),
        ("TIMESTAMP", '"2026-03-01T13:00:00+01:00"', NOON),
        ("TIMESTAMP", '"2026-03-01 12:00:00"', NOON),
        ("TIMESTAMP", '"2026-03-01"', NOON.replace(hour=0)),
        ("TIMESTAMP", '"2026-03-01t12:00:00.123456789z"', NOON.replace(microsecond=123456)),
        ("ARRAY<STRUCT<at: TIMESTAMP>>", '[null, {"at": "2026-03-01T12:00Z", "x": 1}]', [None, {"at": NOON}]),
        ("STRUCT<days: ARRAY<DATE>>", "null", None),
        ("INT", '" 42"', 42),
        ("INT", "1.20e2", 120),
        ("TINYINT", "-128", -128),
        ("DOUBLE", '"21.5"', 21.5),
        ("BOOLEAN", '"True"', True),
        ("STRING", '""', ""),
        ("STRING", "1.10", "1.10"),
        ("STRING", '{"b": ["\\""]}', '{"b": ["\\""]}'),
        ("TIMESTAMP", "1772366400", NOON),
        ("TIMESTAMP", '"1772366400.25"', NOON.replace(microsecond=250_000)),
        ("TIMESTAMP", '"2026-03-01 13:00:00 +0100"', NOON),
        ("TIMESTAMP EPOCH MILLISECONDS", "1772366400000", NOON),
        ("TIMESTAMP EPOCH NANOSECONDS", "1772366400000000999", NOON),
        ("DATE EPOCH DAYS", "20513", NOON.date()),
        ("MAP<STRING, ARRAY<INT>>", '{"x": [1], "X": null}', [("x", [1]), ("X", None)]),
        ("STRUCT<`PM2.5`: INT, last: INT FROM b[1]>", '{"pm2.5": 7, "B": [1, 2]}', {"PM2_5": 7, "last": 2}),
    ],
)
def test_a_value_is_converted_to_its_column_type(kind, value, expected):
    body = f' {{\n"n": 1, "other": [{{}}],\r\n "the value": {value}\n}}\n'.encode()
    rows = parse(f"a {kind} FROM `the value`, n INT", [body, b'{"n": 2}'])
    assert rows == [({"a": expected, "n": 1}, None), ({"a": None, "n": 2}, None)]


@pytest.mark.parametrize(
    ("kind", "value", "problem"),
    [
        ("INT", b'"0x10"', 'expected INT, found "0x10"'),
        ("INT", b"true", "found true"),
        ("INT", b"1.5", "decimal places"),
        ("TINYINT", b"128", "out of range"),
        ("BIGINT", b"9223372036854775808", "out of range"),
        ("FLOAT", b"1e39", "out of range"),
        ("DOUBLE", b"1e-400", "out of range"),
        ("DOUBLE", b"9007199254740993", "too many digits"),
        ("DECIMAL(38,18)", b"4e20", "out of range"),
        ("DECIMAL(38,18)", b"400000000000000000000", "out of range"),
        ("DECIMAL(5,2)", b"1.234", "decimal places"),
        ("DECIMAL(5,2)", b'"1\\u0065-99999999"', "expected DECIMAL(5,2)"),
        ("DECIMAL(5,2)", b"NaN", "NaN"),
        ("STRING", b'"\xff"', "invalid Unicode"),
        ("STRING", b'"cut \\ud83d"', "invalid Unicode"),
        ("TIMESTAMP", b'""', 'found ""'),
        ("TIMESTAMP", b'"20260301"', "20260301"),
        ("TIMESTAMP", b'"2026-03-01+01:00"', "2026-03-01"),
        ("TIMESTAMP", b"1772366400000", "EPOCH MILLISECONDS"),
        ("TIMESTAMP", b'"0001-01-01T00:00+01:00"', "years 1 to 9999"),
        ("DATE", b'"2026-02-29"', "2026-02-29"),
        ("TIMESTAMP", b'"12.30"', "state its unit"),
        ("TIMESTAMP", b"202603011200", "state its unit"),
        ("TIMESTAMP", b"20260301", "state its unit"),
        ("DOUBLE", b'"\\u0131nf"', "expected DOUBLE"),
        ("DATE", b"20513", "EPOCH DAYS"),
        ("ARRAY<INT>", b"{}", "expected an array"),
        ("STRUCT<b: INT>", b"1", "expected an object"),
        ("INT FROM a.b", b'"text"', "expected an object"),
        ("INT FROM a.id", b'{"Id": 1, "ID": 2}', "both ID and Id match"),
    ],
)
def test_a_misfit_nulls_only_its_own_column(kind, value, problem):
    before, (row, error) = parse(f"a {kind}, n INT", [b'{"n": 1}', b'{"a": %s, "n": 2}' % value])
    assert (before, row) == (({"a": None, "n": 1}, None), {"a": None, "n": 2})
    assert error.startswith("column a: ")
    assert problem in error


def test_the_error_names_every_misfit_of_a_row():
    [(row, error)] = parse("a INT, b ARRAY<STRUCT<c: INT, d: INT>>", [b'{"a": [], "b": [{"c": 1, "d": "x"}]}'])
    assert row == {"a": None, "b": [{"c": 1, "d": None}]}
    assert error == 'column a: expected INT, found []; column b[].d: expected INT, found "x"'


@pytest.mark.parametrize(
    ("body", "problem"),
    [
        (b"", NOTHING_READ),
        (b'{"payload": {"n": 1}}', NOTHING_READ),
        (b'{"n": null, "a": {"other": 1}}', NOTHING_READ),
        (b'[{"n": 1}]', "not a JSON object"),
        (b'{"n": 1} {"n": 2}', "not valid JSON"),
        (b"\xff", "neither JSON nor text"),
        (b'{"b": ' + b"[" * 3_000_000 + b"}", "nested too deeply"),
        (gzip.compress(b'{"n": 1}', mtime=0)[:-3], "not valid gzip"),
        (gzip.compress(b" " * (9 << 20), mtime=0), "more than 8 MiB"),
    ],
    ids=lambda value: repr(value)[:30],
)
def test_a_body_that_gives_no_value_is_a_misfit(body, problem):
    (_, error), after = parse("n INT, a STRUCT<b: INT>", [body, b'{"n": 2}'])
    assert problem in error
    assert after == ({"n": 2, "a": None}, None)


def test_encodings_and_compression_give_the_same_row(monkeypatch):
    monkeypatch.setattr(documents, "MAX_EXPANDED_BYTES", 40)
    bodies = ['{"Name": "é"}\r\n'.encode(encoding) for encoding in ("utf-8", "utf-8-sig", "utf-16")]
    assert parse("name STRING", [*bodies, *map(gzip.compress, bodies)]) == [({"name": "é"}, None)] * 6


def test_a_name_that_another_column_reads_exactly_does_not_match_in_another_case():
    assert parse("trade INT FROM t, time INT FROM T", [b'{"t": 1}']) == [({"trade": 1, "time": None}, None)]


def test_bare_values_are_read_from_the_root():
    rows = [row for row, _ in parse("n DOUBLE FROM $, text STRING FROM $", [b"21.5\n", b"ON", b'"7"', b" null "])]
    assert [tuple(row.values()) for row in rows] == [(21.5, "21.5"), (None, "ON"), (7, "7"), (None, None)]
    assert parse("line STRING FROM $", [b"[INFO] started"]) == [({"line": "[INFO] started"}, None)]


def test_the_source_time_zone_applies_only_to_times_without_an_offset():
    bodies = [b"2026-03-01T13:00:00", b"2026-03-01T12:00:00Z", b"1772366400", b"2026-03-29T02:30:00"]
    *rows, (_, skipped) = parse("at TIMESTAMP FROM $", bodies, ZoneInfo("Europe/Berlin"))
    assert rows == [({"at": NOON}, None)] * 3
    assert "no such time in Europe/Berlin" in skipped


NUMBERS = st.from_regex(r"-?(0|[1-9][0-9]{0,21})(\.[0-9]{1,19})?(e-?[0-9]{1,2})?", fullmatch=True)
TIMES = st.from_regex(
    r"(19|20|21|22)[0-9]{2}-[01][0-2]-[0-3][019]([T ][0-2][034]:59:[056]0(\.[0-9]{1,9})?(Z|[-+]1[09]:?30)?)?",
    fullmatch=True,
)
SCALARS = parse_schema(
    "a TINYINT, b BIGINT, c FLOAT, d DOUBLE, e DECIMAL(38,18), f DECIMAL(2,2), g DATE, h TIMESTAMP, "
    "i TIMESTAMP EPOCH MILLISECONDS, j STRING"
)


@given(st.lists(NUMBERS | (NUMBERS | TIMES | st.text(max_size=3)).map(json.dumps), max_size=6))
def test_converting_a_column_agrees_with_converting_each_value(texts):
    def alone(token, kind):
        try:
            return convert_value(token, kind, UTC)
        except MisfitError:
            return None

    tokens = [text.encode() for text in texts]
    for column in SCALARS:
        assert convert_scalars(tokens, column.type, UTC)[0].to_pylist() == [alone(each, column.type) for each in tokens]


def test_a_tiny_number_outside_the_decimal_columns_is_accepted():
    body = b'{"a": 150e-2, "b": 1e-300, "other": "1e-99999999"}'
    assert parse("a DECIMAL(5,2), b DOUBLE", [body]) == [({"a": Decimal("1.50"), "b": 1e-300}, None)]


PIECES = [b"{", b"}", b'"a":', b'"b":', b"1", b'"2026-03-01"', b",", b"[", b"]", b"\n", b'"', b'{"a":2}', b"\0", b"{}"]


@given(st.lists(st.lists(st.sampled_from(PIECES), max_size=4).map(lambda inner: b"{%s}" % b"".join(inner)), max_size=6))
def test_parsing_a_body_does_not_depend_on_the_others_in_its_batch(bodies):
    schema = "a INT, b TIMESTAMP"
    assert parse(schema, bodies) == [parse(schema, [body])[0] for body in bodies]
