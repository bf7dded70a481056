"""The one-pass codec agrees with the plain one."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.amqp_codec.fields import MAX_DEPTH, long_string, short_string, table
from forebay.store.amqp_codec.properties import NAMES, Properties
from support.store.amqp_reference import check_deliveries, check_translation


def fixed(size):
    return st.binary(min_size=size, max_size=size)


def tables(values):
    names = st.sampled_from([b"a", b"\xfe", b"\xff", b"CC", b"x-delay"]) | TEXTS
    entries = st.tuples(names.map(short_string), values).map(b"".join)
    return st.lists(entries, max_size=5).map(b"".join).map(long_string)


def containers(values):
    arrays = st.lists(values, max_size=3).map(b"".join).map(long_string)
    return arrays.map(b"A".__add__) | tables(values).map(b"F".__add__)


TEXTS = st.binary(max_size=8) | st.text(max_size=8).map(str.encode) | st.integers(0, 255).map(b"x".__mul__)
WIDTHS = {"V": 0, "tbB": 1, "su": 2, "Iif": 4, "D": 5, "lLdT": 8}  # codespell:ignore
NUMBERS = st.sampled_from([(kind.encode(), size) for kinds, size in WIDTHS.items() for kind in kinds]).flatmap(
    lambda pair: fixed(pair[1]).map(pair[0].__add__)
)
STRINGS = st.tuples(st.sampled_from([b"S", b"x"]), TEXTS.map(long_string)).map(b"".join)
VALUES = dict.fromkeys(NAMES, TEXTS.map(short_string)) | {
    "headers": tables(st.recursive(STRINGS | NUMBERS, containers, max_leaves=4)),
    "delivery_mode": st.sampled_from([b"\0", b"\1", b"\2"]),
    "priority": fixed(1),
    "timestamp": fixed(8),
    "expiration": st.integers(0, 10**11).map(str).map(short_string),
}
PROPERTIES = st.fixed_dictionaries({}, optional=VALUES).map(Properties).map(Properties.encode)
MESSAGES = st.builds(
    pb.Message,
    address=st.sampled_from(["", "a", "é" * 300]),
    exchange=st.sampled_from([None, "", "eu::events"]),
    body=st.sampled_from([0, 1, 4088, 4089, 8192, 8193]).map(bytes),
    amqp_properties=st.just(b"") | PROPERTIES,
    headers=st.sampled_from([{}, {"a": "b"}]),
    deaths=st.lists(st.just(pb.Death(queue="q", reason=pb.DEATH_REASON_EXPIRED, count=1)), max_size=2),
)


@pytest.mark.slow
@given(PROPERTIES)
def test_valid_properties_become_the_same_message(data):
    assert check_translation(data).amqp_properties == data


@given(PROPERTIES, st.integers(0), st.binary(max_size=2))
def test_damaged_properties_have_the_same_outcome(data, offset, replacement):
    at = offset % len(data)
    check_translation(data[:at])
    check_translation(data[:at] + replacement + data[at + 1 :])


def test_text_of_every_length_becomes_the_same_message():
    for size in range(256):
        text = "x" * size
        assert check_translation(
            Properties(headers=table({"a": text, text: ""}), message_id=short_string(text)).encode()
        )


@pytest.mark.parametrize(("depth", "valid"), [(MAX_DEPTH, True), (MAX_DEPTH + 1, False)])
def test_nesting_is_limited(depth, valid):
    headers = 1
    for _ in range(depth):
        headers = {"a": headers}
    assert (check_translation(Properties(headers=table(headers)).encode()) is not None) == valid


@given(
    st.lists(st.tuples(MESSAGES, st.integers(0, 2)), min_size=1, max_size=3),
    st.sampled_from(["", "worker"]),
    st.booleans(),
)
def test_deliveries_have_the_same_frames(deliveries, consumer_tag, counted):
    messages, earlier = zip(*deliveries, strict=True)
    check_deliveries(messages, earlier, consumer_tag, counted=counted)
