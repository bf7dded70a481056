"""The entries of protobuf maps are counted before parsing."""

import pytest

from forebay.common.errors import InvalidArgumentError
from forebay.common.grpc.map_limit import MAX_MAP_ENTRIES, with_map_limit
from forebay.common.grpc.proto_wire import repeated
from forebay.pb.router.v1 import router_pb2 as pb
from support.common.large_maps import map_entries

parse_send = with_map_limit(pb.SendRequest.FromString)


def test_limit_applies_to_each_map_and_not_to_their_total():
    request = parse_send(repeated(2, [map_entries(MAX_MAP_ENTRIES), map_entries(1)]))
    assert [len(message.fields) for message in request.messages] == [MAX_MAP_ENTRIES, 1]


def test_error_names_the_map_that_is_too_large():
    with pytest.raises(InvalidArgumentError, match=r"messages\[1\]\.fields has 65536 entries: send at most 65535"):
        parse_send(repeated(2, [map_entries(1), map_entries(MAX_MAP_ENTRIES + 1)]))


def test_parts_of_one_submessage_are_counted_together():
    with pytest.raises(InvalidArgumentError, match=r"message\.fields has 80000 entries"):
        with_map_limit(pb.RequestRequest.FromString)(repeated(2, [map_entries(40_000)] * 2))


def test_body_that_looks_like_a_map_is_not_counted():
    request = pb.SendRequest(messages=[pb.Message(body=map_entries(MAX_MAP_ENTRIES + 1))])
    assert parse_send(request.SerializeToString()) == request


@pytest.mark.parametrize("parse", [pb.TraceRequest.FromString, bytes, len])
def test_parser_without_maps_is_left_alone(parse):
    assert with_map_limit(parse) is parse
