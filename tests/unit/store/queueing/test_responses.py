"""Serializing deliveries."""

from array import array

import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.backing.run import Run
from forebay.store.queueing.delivery.responses import deliveries

bodies = st.lists(st.one_of(st.binary(max_size=5), st.integers(0, 20_000).map(bytes)), min_size=1, max_size=5)


def run_of(first, contents, times):
    ids = [b"%016d" % number for number in range(len(contents))]
    return Run(first, ids, array("I", map(len, contents)), contents, deliveries=array("H", times) if times else None)


@pytest.mark.slow
@given(
    st.lists(st.tuples(st.integers(0, 1 << 40), bodies, st.booleans()), max_size=3),
    st.one_of(st.just(0), st.integers(1, 1 << 40)),
)
def test_encoded_deliveries_parse_with_the_generated_protobuf_classes(parts, first):
    runs, expected = [], []
    for position, found, repeated in parts:
        messages = [pb.Message(address="a", body=body, taken_ms=7) for body in found]
        times = [index % 3 for index in range(len(found))] if repeated else []
        runs.append(run_of(position, [message.SerializeToString() for message in messages], times))
        for index, message in enumerate(messages):
            number = first + len(expected) if first else 0
            delivery_count = times[index] if times else 0
            expected.append(
                pb.Delivery(number=number, deliveries=delivery_count, position=position + index + 5, message=message)
            )
    encoded = deliveries(runs, first, lambda span: span.first + 5)
    assert pb.ConsumeResponse.FromString(encoded) == pb.ConsumeResponse(deliveries=expected)
    assert pb.GetResponse.FromString(encoded).deliveries == expected
    assert pb.BrowseResponse.FromString(encoded).deliveries == expected


def test_empty_delivery_list_encodes_to_no_bytes():
    assert deliveries([], 1, lambda span: 0) == b""
