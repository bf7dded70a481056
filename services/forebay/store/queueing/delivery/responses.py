"""Encodes deliveries by concatenating stored messages with protobuf headers, which avoids parsing them."""

from collections.abc import Callable, Sequence
from operator import add

from forebay.common.grpc import proto_wire
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.backing.run import Run, Span

DELIVERIES = 1
"""Number of the field `deliveries` in ConsumeResponse, GetResponse and BrowseResponse."""
ENVELOPE_BYTES = 64
"""Upper bound on the bytes that a response needs for each message, beyond the message itself."""

_FIELDS = {name: field.number for name, field in pb.Delivery.DESCRIPTOR.fields_by_name.items()}
_NUMBER, _DELIVERY_COUNT, _POSITION, _EXPIRES_IN = (
    proto_wire.tag(_FIELDS[name], proto_wire.VARINT) for name in ("number", "deliveries", "position", "expires_in_ms")
)


def deliveries(
    runs: Sequence[Run], first: int, position: Callable[[Span], int], credit_bytes: int = 0, now_ms: int | None = None
) -> bytes:
    """Return a serialized gRPC response that delivers these messages.

    Their delivery numbers start at `first`, or are left out if `first` is 0. Pass `credit_bytes` only for a
    ConsumeResponse. If `now_ms` is given, each delivery also says when its message expires.
    """
    chunks = [pb.ConsumeResponse(credit_bytes=credit_bytes).SerializeToString()] if credit_bytes else []
    for run in runs:
        has_expiries = run.expiries and now_ms is not None
        if run.contents is not None and len(run.ids) == 1 and not (run.deliveries or has_expiries):
            head = pb.Delivery(number=first, position=position(run.span)).SerializeToString()
            head += proto_wire.field_header(_FIELDS["message"], run.sizes[0])
            chunks += proto_wire.field_header(DELIVERIES, len(head) + run.sizes[0]), head, run.contents[0]
        elif run.contents is not None:
            heads = _heads(run, first, position(run.span), now_ms)
            part = [b""] * (3 * len(heads))
            part[::3] = proto_wire.field_headers(DELIVERIES, map(add, map(len, heads), run.sizes, strict=False))
            part[1::3] = heads
            part[2::3] = run.contents
            chunks += part
        first += len(run.ids) if first else 0
    return b"".join(chunks)


def _heads(run: Run, first: int, position: int, now_ms: int | None) -> list[bytes]:
    """For each message in `run`, encode the protobuf bytes of its delivery that come before the message itself.

    They include fields such as the queue position and the delivery number.
    """
    count = len(run)
    columns = [proto_wire.varints(position, count, _POSITION)]
    if first:
        columns.append(proto_wire.varints(first, count, _NUMBER))
    if run.deliveries:
        columns.append([_DELIVERY_COUNT + proto_wire.varint(times) for times in run.deliveries])
    if run.expiries and now_ms is not None:
        fields = {at: _EXPIRES_IN + proto_wire.varint(max(1, at - now_ms)) for at in set(run.expiries) if at}
        columns.append([fields.get(at, b"") for at in run.expiries])
    columns.append(proto_wire.field_headers(_FIELDS["message"], run.sizes))
    return list(map(b"".join, zip(*columns, strict=True)))
