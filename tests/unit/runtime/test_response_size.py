"""Splitting responses to the default receive limit."""

import pytest

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.runtime.grpc.response_size import DEFAULT_RECEIVE_LIMIT, split


@pytest.mark.slow
def test_oversized_response_is_split_within_the_limit_preserving_order():
    parcels = [pb.Parcel(messages=bytes(size)) for size in (1000, DEFAULT_RECEIVE_LIMIT - 100, 1000)]
    receipts = [pb.Receipt(first=number, extra="x" * 1000) for number in range(5000)]
    response = pb.LinkResponse(number=7, freight=pb.Freight(parcels=parcels, receipts=receipts))
    parts = [part.SerializeToString() for part in split(response)]
    assert max(map(len, parts)) <= DEFAULT_RECEIVE_LIMIT
    assert pb.LinkResponse.FromString(b"".join(parts)) == response


def test_item_above_the_receive_limit_gets_its_own_response():
    parcels = [pb.Parcel(messages=bytes(size)) for size in (1, 1, DEFAULT_RECEIVE_LIMIT, 1)]
    assert [len(part.parcels) for part in split(pb.Freight(parcels=parcels))] == [2, 1, 1]
