"""Parses the requests of `Attach` streams, and refuses those that would keep the router busy for long."""

from forebay.common.errors import invalid_field
from forebay.common.grpc.map_limit import check_maps
from forebay.pb.router.v1 import router_pb2 as pb

MAX_LIST_ITEMS = 10_000
"""Maximum number of births, memberships, alarms or deaths in one request, which is handled without a pause."""
_LISTS = "births", "memberships", "alarms", "deaths"


def read_attach_request(data: bytes) -> pb.AttachRequest:
    """Parse a request. Raises `InvalidArgumentError` if a list or map in it is too long, and `DecodeError`."""
    if len(data) <= MAX_LIST_ITEMS:
        return pb.AttachRequest.FromString(data)
    check_maps(pb.AttachRequest, data)
    request = pb.AttachRequest.FromString(data)
    for name in _LISTS:
        if (count := len(getattr(request, name))) > MAX_LIST_ITEMS:
            raise invalid_field(name, f"has {count} items: send at most {MAX_LIST_ITEMS} in one request")
    return request
