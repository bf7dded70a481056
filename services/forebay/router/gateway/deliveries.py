"""A fast protobuf encoder for the responses of a `Subscribe` stream.

It writes the bytes directly, which takes a fraction of the time that the generated protobuf classes need.
"""

from collections.abc import Sequence
from functools import lru_cache

from forebay.common.grpc.proto_wire import VARINT, field_headers, repeated, tag, varints
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.flags import REQUEST
from forebay.protocols.router.message import Header

_ID_TAG = tag(pb.Delivery.ID_FIELD_NUMBER, VARINT)
_MESSAGE = pb.Delivery.MESSAGE_FIELD_NUMBER
_DELIVERIES = pb.SubscribeResponse.DELIVERIES_FIELD_NUMBER


def build_response(first_id: int, batches: Sequence[tuple[Header, list[bytes]]]) -> pb.SubscribeResponse:
    """Build a `Subscribe` response from serialized contents and their shared headers, with IDs from `first_id`."""
    envelopes: list[bytes] = []
    contents: list[bytes] = []
    for head, batch in batches:
        envelopes += [_envelope(head)] * len(batch)
        contents += batch
    ids = varints(first_id, len(contents), _ID_TAG)
    parts = zip(ids, envelopes, field_headers(_MESSAGE, map(len, contents)), contents, strict=True)
    return pb.SubscribeResponse.FromString(repeated(_DELIVERIES, list(map(b"".join, parts))))


@lru_cache(maxsize=256)
def _envelope(head: Header) -> bytes:
    shared = pb.Delivery(
        sender=head.sender,
        recipient=head.recipient,
        wants_reply=bool(head.flags & REQUEST),
        redelivered=head.is_in_doubt,
    )
    return shared.SerializeToString()
