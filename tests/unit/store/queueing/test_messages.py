"""The messages of a publish request, in serialized and parsed form."""

import sys

import pytest
from google.protobuf.message import DecodeError
from hypothesis import given
from hypothesis import strategies as st

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.queueing.publishing.incoming_batch import IncomingBatch
from forebay.store.queueing.publishing.messages import Messages, read_batch

plain = st.builds(
    pb.Message, address=st.sampled_from(["", "a", "b", "größe"]), body=st.sampled_from([b"", b"x", b"yy"])
)
full = st.builds(
    pb.Message,
    address=st.sampled_from(["", "a"]),
    body=st.binary(max_size=8),
    headers=st.dictionaries(st.text(max_size=2), st.text(max_size=2), max_size=2),
    ttl_ms=st.one_of(st.none(), st.integers(0, 5)),
    priority=st.integers(0, 2),
    transient=st.booleans(),
    number=st.integers(0, 1 << 63),
)


@pytest.mark.slow
@given(st.lists(st.one_of(plain, full), min_size=1, max_size=6), st.integers(0, (1 << 64) - 1))
def test_read_batch_matches_the_generated_protobuf_parser(messages, first):
    batch = read_batch(pb.PublishRequest(publisher="p", first=first, messages=messages).SerializeToString())
    assert (batch.publisher, batch.first) == ("p", first)
    assert batch.messages.read == messages
    assert [pb.Message.FromString(content) for content in batch.messages.contents] == messages


@pytest.mark.slow
@given(st.lists(st.one_of(plain, full), min_size=1, max_size=4))
def test_batch_columns_match_the_fields_of_the_messages(messages):
    batch = IncomingBatch(Messages.of(messages), 1000)
    ttls = [message.ttl_ms if message.HasField("ttl_ms") else None for message in messages]
    assert batch.ttls == (ttls if any(ttl is not None for ttl in ttls) else None)
    assert list(batch.transients) == [message.transient for message in messages]
    stored = [pb.Message.FromString(content) for content in batch.contents]
    assert [each.address for each in stored] == [each.address for each in messages]
    assert [(each.body, each.headers) for each in stored] == [(each.body, each.headers) for each in messages]


def test_uniform_messages_qualify_for_the_fast_path_without_parsing():
    messages = [pb.Message(address="a", body=b"%d" % number) for number in range(5)]
    assert Messages.of(messages).plain_address == "a"
    assert Messages.of([pb.Message(body=b"x")]).plain_address == ""


@pytest.mark.parametrize(
    "other",
    [
        pytest.param(pb.Message(address="b", body=b"xxxxxx"), id="another address"),
        pytest.param(pb.Message(address="a", body=b"xxxxxxx"), id="another size"),
        pytest.param(pb.Message(address="a", body=b"xxxx", priority=1), id="another field"),
        pytest.param(pb.Message(address="a"), id="no body"),
    ],
)
def test_non_uniform_messages_do_not_qualify_for_the_fast_path(other):
    messages = [pb.Message(address="a", body=b"xxxxxx"), other]
    assert Messages.of(messages).plain_address is None
    assert Messages.of(messages[::-1]).plain_address is None


def test_malformed_message_bytes_raise_a_decode_error():
    valid = pb.Message(address="a", body=b"x").SerializeToString()
    for contents in ([b"\xff"], [valid, b"\xff" * len(valid)], [valid[:-1]]):
        request = b"".join(b"\x1a" + bytes([len(content)]) + content for content in contents)
        with pytest.raises(DecodeError):
            IncomingBatch(read_batch(request).messages, 1000)


def test_a_parsed_batch_does_not_keep_its_request_in_memory():
    request = pb.PublishRequest(messages=[pb.Message(body=b"body")]).SerializeToString()
    references = sys.getrefcount(request)
    batch = read_batch(request)
    assert batch.messages.read[0].body == b"body"
    assert sys.getrefcount(request) == references
