"""The properties in which tables keep their protobuf schemas. Never record the fixture again."""

import json

import pyarrow as pa
import pytest
from google.protobuf.descriptor_pb2 import FieldDescriptorProto, FileDescriptorSet

from forebay.api.jobs.message_type import MessageType
from forebay_spark.archive.schemas.history import BodySchema, SchemaHistory
from forebay_spark.bodies.parsing import parse_bodies
from support.common.environment import DATA
from support.spark.real_protobuf import ten_spans

RECORDED = json.loads((DATA / "protobuf-schemas-v1.json").read_text())


def read(history, body):
    schema = history.current("orders")
    (part,) = parse_bodies(pa.array([body]), schema.columns, message=schema.message)
    return pa.table(part.columns).to_pylist()[0]


def first_span(history):
    return read(history, ten_spans(1))["resource_spans"][0]["scope_spans"][0]["spans"][0]


def test_table_of_0_5_0_keeps_its_json_values_when_a_field_is_added():
    history = SchemaHistory.from_properties(RECORDED["spans of 0.5.0"])
    before, message = first_span(history), history.current("orders").message
    files = FileDescriptorSet.FromString(message.files)
    (span,) = (kind for file in files.file for kind in file.message_type if kind.name == "Span")
    span.field.add(name="added", number=99, type=FieldDescriptorProto.TYPE_INT32, label="LABEL_OPTIONAL")
    given = BodySchema(message=MessageType(message.name, files.SerializeToString()))
    assert first_span(history.revised(given, ["orders"], ["orders"], may_revert=False)) == before | {"added": 0}
    assert json.loads(before["attributes"][2]["value"])["int_value"] == 200


@pytest.mark.parametrize("queue", ["orders", "another"])
def test_job_with_the_same_message_keeps_the_columns_of_0_5_0(queue):
    history = SchemaHistory.from_properties(RECORDED["spans of 0.5.0"])
    schema = history.current("orders")
    revised = history.revised(BodySchema(message=schema.message), [queue], ["orders"], may_revert=False)
    assert {version.schema for version in revised.versions} == {schema}


def test_deep_types_and_the_paths_of_changed_fields_are_read():
    assert first_span(SchemaHistory.from_properties(RECORDED["spans"]))["attributes"][2]["value_int_value"] == 200
    row = read(SchemaHistory.from_properties(RECORDED["changed"]), b'\x08\x01\x10\x02\x1a\x01c"\x01d')
    assert row == {"a": None, "b": 2, "c": "c", "d": "ZA==", "message_c": "Yw==", "message_d": "d"}
