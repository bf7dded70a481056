"""Loading the type of protobuf bodies from a descriptor set."""

import base64

import pytest
from google.protobuf.descriptor_pb2 import FileDescriptorSet

from forebay.api.jobs.message_type import load_message_type
from support.spark.protobuf_orders import ORDER, descriptor_set, order_type


def one_file(**fields):
    return FileDescriptorSet(file=[{"name": "a.proto", "message_type": [{"name": "A"}], **fields}]).SerializeToString()


@pytest.mark.parametrize("encoding", ["ascii", "utf-8-sig"])
def test_descriptor_set_may_be_in_base64(encoding):
    text = base64.encodebytes(descriptor_set()).decode().encode(encoding)
    assert load_message_type(text, ".shop.Order") == order_type()


def test_comments_do_not_change_the_type():
    commented = descriptor_set(ORDER, ("--include_imports", "--include_source_info"))
    assert load_message_type(commented, "shop.Order") == order_type()


def test_well_known_imports_may_be_omitted():
    assert load_message_type(descriptor_set(ORDER, ()), "shop.Order.Line").descriptor.name == "Line"


@pytest.mark.parametrize(
    ("data", "name", "problem"),
    [
        (ORDER.encode(), "A", "not a descriptor set.*--descriptor_set_out"),
        (b"", "A", "not a descriptor set"),
        (one_file(package="shop"), "A", "such as shop.A"),
        (one_file(), "A.B", "no message 'A.B'"),
        (one_file(dependency=["b.proto"]), "A", "lacks the import 'b.proto'.*--include_imports"),
        (one_file(dependency=["a.proto"]), "A", "imports itself"),
        (one_file(message_type=[{"name": "A"}, {"name": "A"}]), "A", "is invalid"),
        (descriptor_set().replace(b"\n\x03key", b"\n\x03kez"), "shop.Order", "gifts is not a valid map"),
        (descriptor_set().replace(b"nanos", b"picos"), "shop.Order", "differs from the standard"),
    ],
    ids=range(9),
)
def test_invalid_descriptor_set_is_refused_with_a_remedy(data, name, problem):
    with pytest.raises(ValueError, match=problem):
        load_message_type(data, name)
