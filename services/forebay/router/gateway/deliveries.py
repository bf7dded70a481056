"""A fast protobuf encoder for the responses of a `Subscribe` stream.

It writes the bytes directly, which takes a fraction of the time that the generated protobuf classes need.
"""

from collections.abc import Sequence
from functools import lru_cache

from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.flags import REQUEST
from forebay.protocols.router.message import Header
from forebay.runtime.grpc.proto_wire import VARINT, field_header, repeated, tag, varints

_ID_TAG = tag(pb.Delivery.ID_FIELD_NUMBER, VARINT)
_MESSAGE = pb.Delivery.MESSAGE_FIELD_NUMBER
_DELIVERIES = pb.SubscribeResponse.DELIVERIES_FIELD_NUMBER


def build_response(first_id: int, messages: Sequence[tuple[Header, bytes]]) -> pb.SubscribeResponse:
    """Build a `Subscribe` response from (header, serialized content) pairs, with IDs from `first_id`."""
    ids = varints(first_id, len(messages), _ID_TAG)
    deliveries = [
        b"".join((encoded_id, _envelope(head), field_header(_MESSAGE, len(content)), content))
        for encoded_id, (head, content) in zip(ids, messages, strict=True)
    ]
    return pb.SubscribeResponse.FromString(repeated(_DELIVERIES, deliveries))


@lru_cache(maxsize=256)
def _envelope(head: Header) -> bytes:
    shared = pb.Delivery(
        sender=head.sender,
        recipient=head.recipient,
        wants_reply=bool(head.flags & REQUEST),
        redelivered=head.is_in_doubt,
    )
    return shared.SerializeToString()
