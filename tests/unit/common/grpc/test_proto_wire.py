"""Manual protobuf encoding agrees with the generated classes."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.common.grpc import proto_wire
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.octets_pb2 import PublishOctets

NUMBER = pb.Message.DESCRIPTOR.fields_by_name["number"].number
MESSAGES = PublishOctets.DESCRIPTOR.fields_by_name["messages"].number
numbers = st.integers(0, (1 << 64) - 1)


@pytest.mark.slow
@given(numbers)
def test_varint_field_encoding_matches_protobuf(number):
    field = proto_wire.tag(NUMBER, proto_wire.VARINT) + proto_wire.varint(number)
    assert field == (pb.Message(number=number).SerializeToString() or field)
    assert pb.Message.FromString(field).number == number


@given(st.one_of(numbers, st.integers(0, 20_000)), st.integers(0, 400), st.binary(max_size=3))
def test_bulk_encoding_of_consecutive_varints_matches_individual_encoding(first, count, before):
    assert proto_wire.varints(first, count, before) == [
        before + proto_wire.varint(number) for number in range(first, first + count)
    ]


@pytest.mark.slow
@given(st.lists(st.one_of(st.binary(max_size=300), st.integers(0, 70_000).map(bytes)), max_size=20))
def test_repeated_field_encoding_matches_protobuf(contents):
    expected = PublishOctets(messages=contents).SerializeToString()
    assert proto_wire.repeated(MESSAGES, contents) == expected
