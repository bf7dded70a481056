"""Protobuf bodies become the same typed columns as JSON."""

import gzip
import math
from dataclasses import replace
from datetime import UTC, datetime
from decimal import Decimal

import pyarrow as pa
import pytest
from opentelemetry.proto.collector.metrics.v1.metrics_service_pb2 import ExportMetricsServiceRequest

from forebay.api.jobs.table_schema import format_schema, parse_schema
from forebay_spark.bodies import protobuf
from forebay_spark.bodies.parsing import parse_bodies
from forebay_spark.bodies.proposal import sample_documents
from forebay_spark.bodies.protobuf_changes import follow_message
from forebay_spark.bodies.protobuf_columns import check_columns, propose_columns
from support.spark.protobuf_orders import EXTENDED, ORDER, encoded, order_type
from support.spark.real_protobuf import SPANS, SPARKPLUG, ten_metrics, ten_spans, type_of


def parse(bodies, schema=None, source=ORDER):
    message = order_type(source)
    columns = parse_schema(schema) if schema else propose_columns(message)
    check_columns(columns, message)
    parts = parse_bodies(pa.array(bodies, pa.binary()), columns, message=message)
    return [row for part in parts for row in pa.table({**part.columns, "error": part.errors}).to_pylist()]


def test_every_kind_of_field_has_a_column():
    body = encoded(
        id=-(2**63),
        state="PAID",
        customer={"region": "eu", "parent": {"region": "world"}},
        lines=[{"sku": "lamp", "weight": 0.5}, {}],
        gifts={7: {"sku": "card"}},
        voucher=2**64 - 1,
        timestamp={"seconds": -1, "nanos": 999_999_999},
        total=-math.inf,
        token=b"\xff",
        stars={"value": 0},
        wait={"seconds": -1, "nanos": -5},
        extra={"a": [True]},
    )
    assert parse([body]) == [
        {
            "id": -(2**63),
            "state": "PAID",
            "customer_region": "eu",
            "customer_parent": '{"region":"world","parent":null}',
            "lines": [{"sku": "lamp", "weight": 0.5}, {"sku": "", "weight": 0}],
            "gifts": [("7", {"sku": "card", "weight": 0})],
            "card": None,
            "voucher": 2**64 - 1,
            "message_timestamp": datetime(1969, 12, 31, 23, 59, 59, 999_999, UTC),
            "total": -math.inf,
            "token": "/w==",
            "stars": 0,
            "wait": Decimal("-1.000000005"),
            "extra": '{"a":[true]}',
            "payment": "voucher",
            "error": None,
        }
    ]


def test_unset_field_is_null_if_it_has_presence_and_otherwise_its_default():
    [row] = parse([b""])
    found = {name: value for name, value in row.items() if value is not None}
    assert found == {"id": 0, "state": "NEW", "lines": [], "gifts": [], "token": ""}


def test_paths_and_types_apply_as_in_json():
    schema = "id TINYINT, state STRING, w DECIMAL(3,1) FROM lines[0].weight, gift STRING FROM Gifts.`7`.sku"
    [row] = parse([encoded(id=300, state=9, lines=[{"weight": 0.1}], gifts={7: {"sku": "card"}})], schema)
    assert list(row.values()) == [
        None,
        "9",
        Decimal("0.1"),
        "card",
        "column id: expected TINYINT, found 300 (out of range)",
    ]


def test_misfits_affect_only_their_rows(monkeypatch):
    monkeypatch.setattr(protobuf, "MAX_VALUES", 50)
    monkeypatch.setattr(protobuf, "_CHUNK_BYTES", 100)
    bodies = [
        gzip.compress(encoded(id=1)),
        b'{"id": 2}',
        encoded(EXTENDED, note="only an unknown field"),
        encoded(lines=[{}] * 50),
        b"\x1f\x8b",
        encoded(id=6, timestamp={"seconds": 2**62}),
        encoded(EXTENDED, id=7, note="an added field"),
    ]
    assert [(row["id"], row["error"]) for row in parse(bodies)] == [
        (1, None),
        (None, "the body is not a valid shop.Order"),
        (None, "the body has no field of shop.Order"),
        (None, "the body has more than 50 values"),
        (None, "the body is not valid gzip"),
        (6, f'column message_timestamp: expected TIMESTAMP, found "{2**62} s, 0 ns"'),
        (7, None),
    ]


def test_invalid_text_of_proto2_is_a_misfit():
    source = """syntax = "proto2"; package shop;
        message Order { optional string a = 1; optional int32 b = 2 [default = 5]; map<string, int32> c = 3; }"""
    [row] = parse([b"\n\1\xff\x1a\5\n\1\xff\x10\1"], source=source)
    assert (row["a"], row["b"], "invalid Unicode" in row["error"]) == (None, None, True)


@pytest.mark.parametrize("schema", ["sum INT", "a INT FROM id.x", "lines ARRAY<STRUCT<price: INT>>"])
def test_column_that_would_always_be_null_is_refused(schema):
    with pytest.raises(ValueError, match=r"column \w+ reads"):
        parse([], schema)


def test_added_fields_get_columns_unless_the_user_has_chosen_some():
    before, after = order_type(), order_type(EXTENDED)
    line = "STRUCT<sku: STRING, weight: FLOAT, count: INT>"
    added = follow_message(propose_columns(before), before, after)
    assert format_schema(added) == f"lines ARRAY<{line}>, gifts MAP<STRING, {line}>, note STRING"
    assert follow_message(parse_schema("id BIGINT"), before, after) == []


@pytest.mark.slow
def test_deeply_nested_message_gets_a_valid_schema():
    levels = "".join(f"message M{n} {{ repeated M{n + 1} a = 1; repeated M{n + 1} b = 2; }}" for n in range(30))
    source = (
        f'syntax = "proto3"; package shop; message Order {{ M0 m = 1; repeated M0 n = 2; }} {levels} message M30 {{}}'
    )
    columns = propose_columns(order_type(source))
    assert parse_schema(format_schema(columns)) == columns


def test_values_of_opentelemetry_are_typed():
    (part,) = parse_bodies(pa.array([ten_spans(4)]), propose_columns(SPANS), message=SPANS)
    span = part.columns["resource_spans"].to_pylist()[0][0]["scope_spans"][0]["spans"][0]
    assert (span["attributes"][2]["value_int_value"], span["attributes"][4]["value_double_value"]) == (200, 0.5)
    columns = propose_columns(type_of(ExportMetricsServiceRequest))
    assert "filtered_attributes: ARRAY<STRUCT<key: STRING, value_string_value: STRING" in format_schema(columns)
    assert parse_schema(format_schema(columns)) == columns


@pytest.mark.parametrize("name", ["orders", "sparkplug", "spans"])
def test_direct_conversion_equals_that_of_the_same_messages_as_json(name):
    lines = [{"sku": 'a "b"', "weight": math.nan}, {"weight": 0.1}]
    orders = [b"", encoded(id=1, lines=lines, gifts={9: {}, 10: {}}, card="", token=b"a", stars={}, timestamp={})]
    message, bodies = {
        "orders": (order_type(), orders),
        "sparkplug": (order_type(SPARKPLUG), [ten_metrics(1), b"", ten_metrics(2)]),
        "spans": (SPANS, [b"", ten_spans(1)]),
    }[name]
    columns = propose_columns(message)
    (direct,) = parse_bodies(pa.array(bodies), columns, message=message)
    with_nan = [replace(column, allows_nan=True) for column in columns]
    (by_json,) = parse_bodies(pa.array(sample_documents(pa.array(bodies), message)), with_nan)
    assert repr(pa.table(direct.columns).to_pylist()) == repr(pa.table(by_json.columns).to_pylist())
    assert (pa.table(direct.columns).schema, direct.errors) == (pa.table(by_json.columns).schema, by_json.errors)
