"""Serialized protobuf maps, made without the cost of building them."""

from functools import cache

from forebay.common.grpc.proto_wire import repeated


@cache
def map_entries(count, field=3):
    """Return a map with `count` text keys and no values. Field 3 is a Store message's headers, or a Router's fields."""
    return repeated(field, [b"\n\x05%05x" % number for number in range(count)])
