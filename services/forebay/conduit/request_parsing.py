"""Validates gRPC requests, and converts their fields to the types of `forebay.protocols.conduit`."""

from math import inf
from typing import TYPE_CHECKING

from forebay.common.errors import invalid_field
from forebay.conduit.node import PublisherOptions
from forebay.conduit.settings import ClientSettings
from forebay.conduit.streams.subscriber_queue import Slow
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.protocols.conduit.declarations.declared_qos import DeclaredQos
from forebay.protocols.conduit.reliability.publisher import Congestion
from forebay.protocols.conduit.wire.messages import PERIODIC, Period, SubscriptionMode
from forebay.protocols.conduit.wire.properties import Durability

if TYPE_CHECKING:
    from google.protobuf.duration_pb2 import Duration


MAX_SECONDS = 365 * 86_400
CONGESTIONS = {
    pb.CONGESTION_BLOCK: Congestion.BLOCK,
    pb.CONGESTION_DROP: Congestion.DROP,
    pb.CONGESTION_ERROR: Congestion.ERROR,
    pb.CONGESTION_SPILL: Congestion.SPILL,
}
SLOW = {
    pb.SLOW_UNSPECIFIED: Slow.PACE,
    pb.SLOW_END: Slow.END,
    pb.SLOW_DROP: Slow.DROP,
    pb.SLOW_HOLD: Slow.HOLD,
}
DURABILITIES = {
    pb.DURABILITY_UNSPECIFIED: None,
    pb.DURABILITY_VOLATILE: Durability.VOLATILE,
    pb.DURABILITY_TRANSIENT: Durability.TRANSIENT,
    pb.DURABILITY_PERSISTENT: Durability.PERSISTENT,
}


def parse_resource(request: pb.DeclarePublisherRequest | pb.DeclareSubscriberRequest) -> int | str:
    """Return the resource ID or URI. Raises `InvalidArgumentError`."""
    match request.WhichOneof("resource"):
        case "uri":
            return request.uri
        case "rid":
            return request.rid
        case _:
            raise invalid_field("resource", "is missing: specify uri or rid")


def parse_qos(request: pb.DeclareResourceRequest) -> DeclaredQos:
    """Return the QoS of a resource. Raises `InvalidArgumentError`."""
    if request.durability not in DURABILITIES:
        raise invalid_field("durability", f"is {request.durability}: must be a Durability value")
    return DeclaredQos(request.reliable if request.HasField("reliable") else None, DURABILITIES[request.durability])


def parse_publisher(request: pb.DeclarePublisherRequest, defaults: ClientSettings) -> PublisherOptions:
    """Return the publisher options, with defaults applied. Raises `InvalidArgumentError`."""
    congestion = defaults.congestion
    if request.congestion:
        if request.congestion not in CONGESTIONS:
            raise invalid_field("congestion", f"is {request.congestion}: must be a Congestion value")
        congestion = CONGESTIONS[request.congestion]
    deadline = parse_seconds("deadline", request.deadline) or inf if request.HasField("deadline") else defaults.deadline
    return PublisherOptions(
        resource=parse_resource(request),
        conduit=request.conduit,
        reliable=request.reliable if request.HasField("reliable") else None,
        congestion=congestion,
        deadline=deadline,
        switching=request.switching,
        history=request.history,
    )


def parse_mode(request: pb.DeclareSubscriberRequest) -> tuple[SubscriptionMode, Period | None]:
    """Return the subscription mode and period. Raises `InvalidArgumentError`."""
    try:
        mode = SubscriptionMode(request.mode or SubscriptionMode.PUSH)
    except ValueError:
        raise invalid_field("mode", f"is {request.mode}: must be a SubscriptionMode value") from None
    if mode not in PERIODIC:
        return mode, None
    period = Period(*(_milliseconds(request.period, name) for name in ("origin", "period", "duration")))
    if not 0 < period.duration < period.period:
        raise invalid_field(
            "period",
            f"is {period.period} ms with a duration of {period.duration} ms: the duration must be greater "
            "than 0 and less than the period",
        )
    return mode, period


def parse_queue(request: pb.DeclareSubscriberRequest, limit: int) -> tuple[int, Slow]:
    """Return the queue size and the slow-subscriber policy. Raises `InvalidArgumentError`."""
    if request.queued_samples > limit:
        raise invalid_field(
            "queued_samples", f"is {request.queued_samples}: must be at most limits.queuedSamples ({limit})"
        )
    if request.slow not in SLOW:
        raise invalid_field("slow", f"is {request.slow}: must be a Slow value")
    return request.queued_samples or limit, SLOW[request.slow]


def parse_seconds(field: str, duration: Duration) -> float:
    """Convert a duration to seconds. Raises `InvalidArgumentError` if it is out of range."""
    length = duration.ToNanoseconds() / 1e9
    if not 0 <= length <= MAX_SECONDS:
        raise invalid_field(field, f"is {length:g} s: must be between 0 and {MAX_SECONDS} s")
    return length


def _milliseconds(period: pb.Period, name: str) -> int:
    return round(parse_seconds(f"period.{name}", getattr(period, name)) * 1000)
