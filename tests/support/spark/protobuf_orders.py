"""Protobuf orders, compiled by protoc as a user's would be."""

from functools import cache
from importlib.resources import files
from pathlib import Path
from tempfile import TemporaryDirectory

from google.protobuf.message_factory import GetMessageClass
from grpc_tools import protoc

from forebay.api.jobs.message_type import load_message_type

ORDER = """
syntax = "proto3";
package shop;
import "google/protobuf/duration.proto";
import "google/protobuf/struct.proto";
import "google/protobuf/timestamp.proto";
import "google/protobuf/wrappers.proto";
message Order {
  enum State { NEW = 0; PAID = 1; }
  message Line { string sku = 1; float weight = 2; /* LINE */ }
  message Customer { string region = 1; Customer parent = 2; }
  int64 id = 1;
  State state = 2;
  Customer customer = 3;
  repeated Line lines = 4;
  map<int32, Line> gifts = 5;
  oneof payment { string card = 6; uint64 voucher = 7; }
  google.protobuf.Timestamp timestamp = 8;
  optional double total = 9;
  bytes token = 10;
  google.protobuf.Int32Value stars = 11;
  google.protobuf.Duration wait = 12;
  google.protobuf.Struct extra = 13;
  /* ORDER */
}
"""
EXTENDED = ORDER.replace("/* ORDER */", "string note = 14;").replace("/* LINE */", "int32 count = 3;")


@cache
def descriptor_set(source=ORDER, options=("--include_imports",)):
    with TemporaryDirectory() as directory:
        Path(directory, "order.proto").write_text(source)
        output = Path(directory, "order.binpb")
        paths = f"-I{directory}", f"-I{files('grpc_tools') / '_proto'}"
        assert protoc.main(["protoc", *paths, *options, f"--descriptor_set_out={output}", "order.proto"]) == 0
        return output.read_bytes()


def order_type(source=ORDER):
    return load_message_type(descriptor_set(source), "shop.Order")


def encoded(source=ORDER, **fields):
    return GetMessageClass(order_type(source).descriptor)(**fields).SerializeToString()
