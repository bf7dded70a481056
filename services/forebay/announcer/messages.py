"""Converts between the announcer's objects and its protobuf messages."""

from urllib.parse import urlsplit

from forebay.announcer.announce import Announce, Event
from forebay.announcer.errors import RequestError
from forebay.announcer.forwarding.forwarder_spec import ForwarderSpec
from forebay.announcer.forwarding.forwarders import ForwarderCondition
from forebay.announcer.forwarding.status import ForwarderStatus, QueueStatus, ScheduledJob
from forebay.announcer.swarms.swarm_stats import SwarmStats
from forebay.announcer.wire.addresses import packed
from forebay.pb.announcer.v1 import announcer_pb2 as pb

ID_BYTES = 20
"""Length of an info hash and of a peer id."""
MAX_KEY_BYTES = 32
_EVENTS = {
    pb.EVENT_UNSPECIFIED: Event.NONE,
    pb.EVENT_STARTED: Event.STARTED,
    pb.EVENT_STOPPED: Event.STOPPED,
    pb.EVENT_COMPLETED: Event.COMPLETED,
    pb.EVENT_PAUSED: Event.PAUSED,
}
_CONDITIONS = {
    ForwarderCondition.ENABLED: pb.FORWARDER_CONDITION_ENABLED,
    ForwarderCondition.SUSPENDED: pb.FORWARDER_CONDITION_SUSPENDED,
    ForwarderCondition.DISABLED: pb.FORWARDER_CONDITION_DISABLED,
}


def read_announce(request: pb.ClientAnnounce, caller: bytes) -> Announce:
    """Validate a gRPC announce request, and convert it to an `Announce`. Raises `RequestError`.

    `caller` is the caller's packed IP address, which is used if the request has no `ip`.
    """
    _check(request)
    try:
        address = packed(request.ip) if request.ip else caller
    except ValueError:
        raise RequestError(f"invalid ip {request.ip!a}: must be an IPv4 or IPv6 address") from None
    # Keyword arguments would double the cost of this call.
    return Announce(
        request.info_hash,
        request.peer_id,
        request.port,
        request.uploaded,
        request.downloaded,
        request.left if request.HasField("left") else None,
        _EVENTS[request.event],
        request.numwant if request.HasField("numwant") else None,
        request.key,
        address,
    )


def _check(request: pb.ClientAnnounce) -> None:
    if len(request.info_hash) != ID_BYTES:
        raise RequestError(f"info_hash must be {ID_BYTES} bytes, not {len(request.info_hash)}")
    if len(request.peer_id) != ID_BYTES:
        raise RequestError(f"peer_id must be {ID_BYTES} bytes, not {len(request.peer_id)}")
    if len(request.key) > MAX_KEY_BYTES:
        raise RequestError(f"key must be at most {MAX_KEY_BYTES} bytes, not {len(request.key)}")
    if request.event not in _EVENTS:
        raise RequestError(f"unknown event {request.event}")
    if request.port > 65535 or (request.port == 0 and request.event != pb.EVENT_STOPPED):
        raise RequestError(f"invalid port {request.port}: must be between 1 and 65535")


def swarm(info_hash: bytes, stats: SwarmStats) -> pb.Swarm:
    """Convert a swarm's statistics to their message."""
    return pb.Swarm(
        info_hash=info_hash,
        complete=stats.complete,
        incomplete=stats.incomplete,
        downloaded=stats.downloaded,
        downloaders=stats.downloaders,
    )


def forwarder(status: ForwarderStatus, wall: float) -> pb.Forwarder:
    """Convert the status of an upstream tracker that is not paused to its protobuf message.

    `wall` is the Unix time at which the status was taken.
    """
    return pb.Forwarder(
        name=status.name,
        tracker=tracker_origin(status.url),
        condition=_CONDITIONS[status.condition],
        cause=status.cause or "",
        reason=status.reason,
        suspended_for=status.suspended_for,
        failures=status.failures,
        mean_response=status.mean_response,
        answers=status.samples,
        last_interval=status.last_interval,
        since_last_answer=status.since_last_answer,
        last_answer_time=None if status.since_last_answer is None else wall - status.since_last_answer,
        last_error=status.last_error,
        last_error_cause=status.last_error_cause or "",
        since_last_error=status.since_last_error,
        errors=status.errors,
        isolated=status.is_isolated,
        held=status.held,
        warning=status.warning,
        failing=status.is_failing,
    )


def paused(spec: ForwarderSpec) -> pb.Forwarder:
    """Build the message for a paused forwarder."""
    reason = "spec.pause is true"
    return pb.Forwarder(
        name=spec.name, tracker=tracker_origin(spec.url), condition=pb.FORWARDER_CONDITION_PAUSED, reason=reason
    )


def tracker_origin(url: str) -> str:
    """Return the scheme, host and port of a URL. The other parts may contain a passkey."""
    parts = urlsplit(url)
    return f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}"


def queue(status: QueueStatus, spilled: int, peers: int, swarms: int) -> pb.GetQueueResponse:
    """Build the GetQueue response. `spilled` is the number of overflow jobs in Redis."""
    counters = status.counters
    return pb.GetQueueResponse(
        depth=status.depth,
        capacity=status.capacity,
        fill=status.fill,
        workers=status.workers,
        max_workers=status.max_workers,
        pending=status.pending,
        scheduled=status.scheduled,
        spilled=spilled,
        next_scheduled=map(_scheduled, status.next_scheduled),
        dropped_full=counters.dropped_full,
        refused_full=counters.refused_full,
        rate_limited=counters.rate_limited,
        throttled=counters.throttled,
        parked=counters.parked,
        duplicates=counters.duplicates,
        cancelled=counters.cancelled,
        throttling=status.throttling,
        peers=peers,
        swarms=swarms,
    )


def _scheduled(job: ScheduledJob) -> pb.ScheduledJob:
    return pb.ScheduledJob(
        info_hash=job.info_hash,
        forwarder=job.forwarder,
        peer_id=job.peer_id,
        time_to_execution=job.time_to_execution,
    )
