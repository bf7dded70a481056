"""Messages with the shapes of Sparkplug B and OpenTelemetry, which are wide, deep and recursive."""

from google.protobuf.descriptor_pb2 import FileDescriptorSet
from google.protobuf.message_factory import GetMessageClass
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest

from forebay.api.jobs.message_type import load_message_type
from support.spark.protobuf_orders import order_type

_VALUES = "uint32 int_value", "uint64 long_value", "float float_value", "double double_value", "bool boolean_value"


def _optional(*fields, first=1):
    return " ".join(f"optional {field} = {number};" for number, field in enumerate(fields, first))


def _value(first, *others):
    fields = enumerate((*_VALUES, "string string_value", *others), first)
    return f"oneof value {{ {' '.join(f'{field} = {number};' for number, field in fields)} }}"


SPARKPLUG = f"""
syntax = "proto2";
package shop;
message Order {{
  optional uint64 timestamp = 1; repeated Metric metrics = 2;
  {_optional("uint64 seq", "string uuid", "bytes body", first=3)}
}}
message Metric {{
  {_optional("string name", "uint64 alias", "uint64 timestamp", "uint32 datatype", "bool is_historical")}
  {_optional("bool is_transient", "bool is_null", "MetaData metadata", "PropertySet properties", first=6)}
  {_value(10, "bytes bytes_value", "DataSet dataset_value", "Template template_value")}
}}
message MetaData {{
  {_optional("bool is_multi_part", "string content_type", "uint64 size", "uint64 seq", "string file_name")}
  {_optional("string file_type", "string md5", "string description", first=6)}
}}
message PropertySet {{ repeated string keys = 1; repeated PropertyValue values = 2; }}
message PropertySetList {{ repeated PropertySet propertyset = 1; }}
message PropertyValue {{
  {_optional("uint32 type", "bool is_null")}
  {_value(3, "PropertySet propertyset_value", "PropertySetList propertysets_value")}
}}
message DataSet {{
  message Value {{ {_value(1)} }}
  message Row {{ repeated Value elements = 1; }}
  optional uint64 num_of_columns = 1; repeated string columns = 2; repeated uint32 types = 3; repeated Row rows = 4;
}}
message Template {{
  message Parameter {{ {_optional("string name", "uint32 type")} {_value(3)} }}
  optional string version = 1; repeated Metric metrics = 2; repeated Parameter parameters = 3;
  {_optional("string template_ref", "bool is_definition", first=4)}
}}
"""


def type_of(kind):
    """Return the type of a generated class."""
    files, pending = FileDescriptorSet(), [kind.DESCRIPTOR.file]
    while pending:
        file = pending.pop()
        file.CopyToProto(files.file.add())
        pending += file.dependencies
    return load_message_type(files.SerializeToString(), kind.DESCRIPTOR.full_name)


def ten_metrics(number):
    values = {"double_value": number / 7}, {"int_value": number}, {"boolean_value": True}, {"float_value": number / 3}
    time = 1_772_366_400_000 + number
    metrics = [
        {"name": f"line/{at}", "alias": at, "timestamp": time, "datatype": 9, **values[at % 4]} for at in range(10)
    ]
    kind = GetMessageClass(order_type(SPARKPLUG).descriptor)
    return kind(timestamp=time, metrics=metrics, seq=number % 256).SerializeToString()


def ten_spans(number):
    values = {
        "http.request.method": {"string_value": "GET"},
        "url.path": {"string_value": f"/orders/{number}"},
        "http.response.status_code": {"int_value": 200},
        "cache.hit": {"bool_value": True},
        "load": {"double_value": number / 8},
    }
    attributes = [{"key": key, "value": value} for key, value in values.items()]
    time = 1_772_366_400 * 10**9 + number
    span = {"name": "GET /orders", "kind": 2, "attributes": attributes, "status": {"code": 1}}
    times = {"start_time_unix_nano": time, "end_time_unix_nano": time + 999}
    spans = [{"trace_id": number.to_bytes(16), "span_id": at.to_bytes(8), **span, **times} for at in range(10)]
    resource = {"resource": {"attributes": attributes[:2]}, "scope_spans": [{"scope": {"name": "web"}, "spans": spans}]}
    return ExportTraceServiceRequest(resource_spans=[resource]).SerializeToString()


SPANS = type_of(ExportTraceServiceRequest)
