import pytest
from google.protobuf.message import DecodeError

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.errors import FieldTypeError, MessageTooLargeError
from forebay.protocols.router.flags import Flag
from forebay.protocols.router.message import (
    MAX_PARCEL_MESSAGES,
    Header,
    Marker,
    Message,
    check_fields,
    decode,
    encode,
    encode_checked,
    encode_correlated,
    plain_prefix,
    wrap_each,
)
from support.common.large_maps import map_entries


def parcel(*contents, **head):
    values = {"sender": "a@x", "recipient": "b@x", "incarnation": 7, "first": 5, "count": len(contents), "ttl": 3}
    return pb.Parcel(**(values | head), messages=b"".join(contents))


def test_plain_message_encoding_is_valid_protobuf():
    data = plain_prefix("hello", 3) + b"abc" + plain_prefix("", 0) + plain_prefix("x" * 300, 200) + b"y" * 200
    read = pb.Messages.FromString(data).messages
    assert [(each.name, each.body) for each in read] == [("hello", b"abc"), ("", b""), ("x" * 300, b"y" * 200)]


@pytest.mark.parametrize("correlation", [1, 127, 128, 2**64 - 1])
def test_correlated_message_encoding_is_valid_protobuf(correlation):
    data = b"".join(
        encode_correlated("hello", b"abc", correlation) + encode_correlated("x" * 300, b"y" * 200, correlation)
    )
    read = pb.Messages.FromString(data).messages
    assert [(each.name, each.body, each.correlation) for each in read] == [
        ("hello", b"abc", correlation),
        ("x" * 300, b"y" * 200, correlation),
    ]
    assert data == encode("hello", b"abc", {}, correlation) + encode("x" * 300, b"y" * 200, {}, correlation)


def test_message_fields_keep_their_types_through_encoding():
    fields = {"n": -(2**63), "r": 0.5, "t": "text", "o": b"\0", "yes": True, "no": False, "one": 1}
    [message] = decode(parcel(encode("hello", b"", fields, 0)))
    assert message.fields == fields
    assert {key: type(value) for key, value in message.fields.items()} == {k: type(v) for k, v in fields.items()}


def test_decoded_message_carries_the_parcel_header_and_marker():
    first, second = decode(parcel(plain_prefix("hello", 2) + b"hi", encode("again", b"x", {}, 9), flags=12))
    assert (first.name, first.body, first.fields, first.correlation) == ("hello", b"hi", {}, 0)
    assert first.marker == Marker("a@x", 7, 5)
    assert str(second.marker) == "a@x#7.6"
    assert second.correlation == 9
    assert second.flags == Flag.NOTIFY_DROP | Flag.URGENT
    assert (second.sender, second.recipient, second.ttl) == ("a@x", "b@x", 3)
    assert repr(first) == "<Message hello from a@x to b@x, 2 bytes>"


@pytest.mark.parametrize(("field", "value"), [("count", 2), ("count", 0), ("first", 2**64 - 1), ("floor", 2**63)])
def test_parcel_with_an_invalid_count_or_sequence_raises_decode_error(field, value):
    invalid = parcel(plain_prefix("m", 0))
    setattr(invalid, field, value)
    with pytest.raises(DecodeError):
        decode(invalid)


def test_malformed_message_bytes_raise_decode_error():
    with pytest.raises(DecodeError):
        decode(parcel(b"\xff\xff"))


@pytest.mark.parametrize("value", [2**63, -(2**63) - 1, None, [1], {}], ids=str)
def test_unsupported_field_value_raises_field_type_error(value):
    with pytest.raises(FieldTypeError, match="field size is of type"):
        check_fields({"size": value})


def test_locally_built_message_returns_its_fields_unchanged():
    message = Message(Header("a@x", "b@x", 1, 4, 0), 1, "hello", b"", {"n": 1})
    assert message.fields == {"n": 1}


def test_unknown_field_type_decodes_as_an_empty_string():
    content = pb.Message(name="hello")
    content.fields["later"].SetInParent()
    [message] = decode(parcel(pb.Messages(messages=[content]).SerializeToString()))
    assert message.fields == {"later": ""}


@pytest.mark.parametrize("name", ["", "quote"])
@pytest.mark.parametrize("body", [b"", bytes(200)], ids=len)
@pytest.mark.parametrize(("fields", "correlation"), [({}, 0), ({"price": 7}, 0), ({}, 2**47)])
def test_encoding_that_is_checked_against_the_limit_is_that_of_protobuf(name, body, fields, correlation):
    assert encode_checked(name, body, fields, correlation) == encode(name, body, fields, correlation)


def test_parcel_with_too_many_messages_is_refused():
    empty = encode("", b"", {})
    assert len(decode(parcel(*[empty] * MAX_PARCEL_MESSAGES))) == MAX_PARCEL_MESSAGES
    with pytest.raises(DecodeError, match="count is 16385: send at most 16384"):
        decode(parcel(*[empty] * (MAX_PARCEL_MESSAGES + 1)))


def test_message_with_too_many_fields_is_neither_sent_nor_parsed():
    with pytest.raises(MessageTooLargeError, match="65536 fields, above the limit of 65535"):
        encode_checked("m", b"", dict.fromkeys(map(str, range(65_536)), 1), 0)
    with pytest.raises(DecodeError, match="fields has 65536 entries"):
        decode(parcel(*wrap_each([map_entries(65_536)])))
