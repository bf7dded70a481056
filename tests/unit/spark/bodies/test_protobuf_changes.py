"""Each change that protobuf calls compatible keeps the archive running, and each value in its column."""

import pyarrow as pa
import pytest

from forebay.api.jobs.message_type import load_message_type
from forebay.api.jobs.table_schema import format_schema, parse_schema
from forebay_spark.archive.columns import arrow_type
from forebay_spark.archive.schemas.history import BodySchema, SchemaHistory
from forebay_spark.archive.schemas.widening import common_type
from forebay_spark.bodies.parsing import parse_bodies
from forebay_spark.bodies.proposal import name_columns
from forebay_spark.bodies.protobuf_changes import follow_message
from forebay_spark.bodies.protobuf_columns import field_columns
from forebay_spark.errors import OptionError
from support.spark.protobuf_orders import descriptor_set, encoded, order_type
from support.spark.real_protobuf import SPANS

TYPES = "enum E { OFF = 0; ON = 1; } message P { string x = 1; } message Pair { string k = 1; int32 v = 2; }"


def source(fields, *, nested=False):
    order = f"message Line {{ {fields} }} message Order {{ repeated Line lines = 1; }}"
    return f'syntax = "proto3"; package shop; {TYPES} {order if nested else f"message Order {{ {fields} }}"}'


def run(history, message, schema=""):
    given = BodySchema(parse_schema(schema) if schema else (), "", message)
    revised = history.revised(given, ["orders"], ["orders"], may_revert=False)
    return SchemaHistory.from_properties(revised.properties())


def read(history, body):
    schema = history.current("orders")
    (part,) = parse_bodies(pa.array([body]), schema.columns, message=schema.message)
    assert part.errors.to_pylist() == [None]
    return pa.table(part.columns).to_pylist()[0]


CHANGES = {
    "add": ("int32 a = 1;", "int32 a = 1; int32 b = 2;", {"a": 1}, {"b": 0}),
    "remove": ("int32 a = 1; int32 b = 2;", "int32 a = 1;", {"a": 1}, {"b": None}),
    "rename": ("int32 a = 1; P p = 2;", "int32 b = 1; P q = 2;", {"a": 1, "p": {"x": "y"}}, {}),
    "swap": ("int32 a = 1; int32 b = 2;", "int32 b = 1; int32 a = 2;", {"a": 1, "b": 2}, {}),
    "take-name": ("int32 a = 1; int32 b = 2;", "int32 a = 2;", {"a": 1, "b": 2}, {"a": None}),
    "widen": ("int32 a = 1; int64 b = 2;", "int64 a = 1; uint64 b = 2;", {"a": -1, "b": 2}, {}),
    "narrow": ("sint64 a = 1;", "sint32 a = 1;", {"a": -1}, {}),
    "to-bool": ("int32 a = 1;", "bool a = 1;", {"a": 1}, {"message_a": True}),
    "from-bool": ("bool a = 1;", "int32 a = 1;", {"a": True}, {"message_a": 1}),
    "to-enum": ("int32 a = 1;", "E a = 1;", {"a": 1}, {"message_a": "ON"}),
    "from-enum": ("E a = 1;", "int32 a = 1;", {"a": 1}, {"a": "1", "message_a": 1}),
    "to-bytes": ("string a = 1;", "bytes a = 1;", {"a": "é"}, {"message_a": "w6k="}),
    "to-text": ("bytes a = 1;", "string a = 1;", {"a": b"a"}, {"message_a": "a"}),
    "all-to-bytes": ("repeated string a = 1;", "repeated bytes a = 1;", {"a": ["é"]}, {"message_a": ["w6k="]}),
    "all-to-text": ("repeated bytes a = 1;", "repeated string a = 1;", {"a": [b"a"]}, {"message_a": ["a"]}),
    "all-to-one": ("repeated string a = 1;", "bytes a = 1;", {"a": ["é"]}, {"message_a": "w6k="}),
    "map-to-bytes": (
        "map<string, string> a = 1;",
        "map<string, bytes> a = 1;",
        {"a": {"k": "é"}},
        {"message_a": [("k", "w6k=")]},
    ),
    "to-message": ("bytes a = 1;", "P a = 1;", {"a": b"\n\1y"}, {"a_x": "y"}),
    "from-message": ("P a = 1;", "bytes a = 1;", {"a": {"x": "y"}}, {"a_x": None, "a": "CgF5"}),
    "to-repeated": ("string a = 1;", "repeated string a = 1;", {"a": "y"}, {"message_a": ["y"]}),
    "to-messages": ("P a = 1;", "repeated P a = 1;", {"a": {"x": "y"}}, {"a": [{"x": "y"}]}),
    "from-repeated": ("repeated P a = 1;", "P a = 1;", {"a": [{"x": "y"}]}, {"a_x": "y"}),
    "to-oneof": ("int32 a = 1;", "oneof o { int32 a = 1; }", {"a": 1}, {"o": "a"}),
    "rename-oneof": ("oneof o { int32 a = 1; }", "oneof p { int32 a = 1; }", {"a": 1}, {}),
    "to-map": (
        "repeated Pair a = 1;",
        "map<string, int32> a = 1;",
        {"a": [{"k": "y", "v": 1}]},
        {"message_a": [("y", 1)]},
    ),
    "from-map": (
        "map<string, int32> a = 1;",
        "repeated Pair a = 1;",
        {"a": {"y": 1}},
        {"message_a": [{"k": "y", "v": 1}]},
    ),
}


@pytest.mark.parametrize("nested", [False, True], ids=["column", "member"])
@pytest.mark.parametrize("change", CHANGES)
def test_body_has_the_same_values_after_a_compatible_change(change, nested):
    old, new, fields, differences = CHANGES[change]
    old, new = source(old, nested=nested), source(new, nested=nested)
    body = encoded(old, **({"lines": [fields]} if nested else fields))
    first = run(SchemaHistory(), order_type(old))
    second = run(first, order_type(new))
    before, after = (read(each, body)["lines"][0] if nested else read(each, body) for each in (first, second))
    assert after == before | differences
    for stored, wanted in zip(first.current("orders").columns, second.current("orders").columns, strict=False):
        assert common_type(arrow_type(stored.type), arrow_type(wanted.type)) is not None


def test_text_that_has_become_bytes_can_become_text_again():
    history = SchemaHistory()
    for fields in ("string a = 1;", "bytes b = 1;", "string c = 1; int32 n = 2;"):
        history = run(history, order_type(source(fields)))
    assert format_schema(history.current("orders").columns) == "a STRING FROM c, b STRING FROM c.base64, n INT"


def test_texts_that_have_become_bytes_can_become_texts_again():
    history = SchemaHistory()
    for fields in ("repeated string a = 1;", "repeated bytes b = 1;", "repeated string c = 1;"):
        history = run(history, order_type(source(fields)))
    assert read(history, encoded(source(fields), c=["a"])) == {"a": ["a"], "b": ["YQ=="]}


def test_chosen_field_of_a_message_that_has_become_bytes_is_a_misfit_until_a_column_has_them():
    old, new = (source(f"{kind} a = 1; int32 n = 2; string omitted = 3;") for kind in ("P", "bytes"))
    history = run(run(SchemaHistory(), order_type(old), "x STRING FROM a.x, n INT"), order_type(new))
    schema, body = history.current("orders"), encoded(old, a={"x": "y"})
    (part,) = parse_bodies(pa.array([body, encoded(old, n=1)]), schema.columns, message=schema.message)
    assert part.errors.to_pylist() == ["column x: its message has become bytes: add a STRING column for them", None]
    assert read(run(history, order_type(new), "a STRING"), body) == {"x": None, "n": 0, "a": "CgF5"}


def test_chosen_columns_follow_their_fields_also_after_a_restart_and_get_no_others():
    old, new = source("int32 a = 1; int32 b = 2; int32 c = 3;"), source("int64 z = 1; int32 c = 3; int32 d = 4;")
    history = run(SchemaHistory(), order_type(old), "a INT, b INT")
    for _ in range(2):
        history = run(history, order_type(new), "a INT, b INT")
        assert read(history, encoded(new, z=5)) == {"a": 5, "b": None}


def test_renamed_message_is_followed_and_an_unrelated_one_is_refused():
    text = source("string x = 1; int32 a = 2;")
    history = run(SchemaHistory(), order_type(text))
    with pytest.raises(OptionError, match="lacks"):
        run(history, load_message_type(descriptor_set(text), "shop.Pair"))
    renamed = source("string x = 1; int32 b = 2;").replace("Order", "Sale")
    history = run(history, load_message_type(descriptor_set(renamed), "shop.Sale"))
    assert read(history, encoded(text, a=1)) == {"x": "", "a": 1}


def test_table_that_has_deep_values_as_json_keeps_its_types():
    assert follow_message(name_columns(field_columns(SPANS, 4), ()), SPANS, SPANS) == []
