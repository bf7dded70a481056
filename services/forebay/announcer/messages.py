"""What the service tells and is told over gRPC, as messages."""

from __future__ import annotations

from ipaddress import ip_address
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from forebay.announcer.announce import Announce, Event
from forebay.announcer.errors import RequestError
from forebay.announcer.forwarding.forwarders import ForwarderCondition
from forebay.announcer.wire.addresses import packed
from forebay.pb.announcer.v1 import announcer_pb2 as pb

if TYPE_CHECKING:
    from forebay.announcer.forwarding.forwarderspec import ForwarderSpec
    from forebay.announcer.forwarding.status import ForwarderStatus, QueueStatus, ScheduledJob
    from forebay.announcer.swarms.swarm_stats import PeerInfo, SwarmStats

ID_BYTES = 20
"""Octets of an info hash and of a peer id."""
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
    """An announce; `caller`: the caller's address, of 4 or 16 octets. Raises `RequestError`, which names the field."""
    _check(request)
    try:
        address = packed(request.ip) if request.ip else caller
    except ValueError:
        raise RequestError(f"ip {request.ip!a} is no address") from None
    return Announce(
        info_hash=request.info_hash,
        peer_id=request.peer_id,
        port=request.port,
        uploaded=request.uploaded,
        downloaded=request.downloaded,
        left=request.left if request.HasField("left") else None,
        event=_EVENTS[request.event],
        numwant=request.numwant if request.HasField("numwant") else None,
        key=request.key,
        address=address,
    )


def _check(request: pb.ClientAnnounce) -> None:
    if len(request.info_hash) != ID_BYTES:
        raise RequestError(f"info_hash has {len(request.info_hash)} octets; give {ID_BYTES}")
    if len(request.peer_id) != ID_BYTES:
        raise RequestError(f"peer_id has {len(request.peer_id)} octets; give {ID_BYTES}")
    if len(request.key) > MAX_KEY_BYTES:
        raise RequestError(f"key has {len(request.key)} octets; give at most {MAX_KEY_BYTES}")
    if request.event not in _EVENTS:
        raise RequestError(f"event {request.event} is unknown")
    if request.port > 65535 or (request.port == 0 and request.event != pb.EVENT_STOPPED):
        raise RequestError(f"port {request.port} is none; give 1 to 65535")


def peer(peer_info: PeerInfo) -> pb.Peer:
    """A peer of a swarm."""
    address, port = peer_info.endpoint[:-2], peer_info.endpoint[-2:]
    return pb.Peer(ip=str(ip_address(address)), port=int.from_bytes(port), peer_id=peer_info.peer_id)


def swarm(info_hash: bytes, stats: SwarmStats) -> pb.Swarm:
    """The sizes of a swarm."""
    return pb.Swarm(
        info_hash=info_hash,
        complete=stats.complete,
        incomplete=stats.incomplete,
        downloaded=stats.downloaded,
        downloaders=stats.downloaders,
    )


def forwarder(status: ForwarderStatus) -> pb.Forwarder:
    """A forwarder that may get announces."""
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
    )


def paused(spec: ForwarderSpec) -> pb.Forwarder:
    """A forwarder that is to get nothing."""
    reason = "spec.pause is true"
    return pb.Forwarder(
        name=spec.name, tracker=tracker_origin(spec.url), condition=pb.FORWARDER_CONDITION_PAUSED, reason=reason
    )


def tracker_origin(url: str) -> str:
    """Scheme, host and port of a URL: what follows may hold a key."""
    parts = urlsplit(url)
    return f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}"


def queue(status: QueueStatus, spilled: int, peers: int, swarms: int) -> pb.GetQueueResponse:
    """The queue, the schedule and the workers; `spilled`: jobs that wait outside of the queue for room in it."""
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
