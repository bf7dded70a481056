"""Per-peer and per-feeder data for the `/status` page. The keys are the page's stable JSON format."""

from collections.abc import Iterable
from typing import Any, NamedTuple

from forebay.outfeed.incoming.feeders import FeederStats
from forebay.outfeed.peering.peer import Peer
from forebay.outfeed.peering.peer_counters import BUCKETS
from forebay.outfeed.peering.peer_status import peer_refusals, peer_status
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb

Json = dict[str, Any]

COUNTERS = tuple(field.name for field in pb.PeerCounters.DESCRIPTOR.fields)
PLACES = {value: name.removeprefix("WAITING_PLACE_").lower() for name, value in pb.WaitingPlace.items() if value}


class Connections(NamedTuple):
    """A peer's connection counts, by state."""

    active: int
    """Number of established connections with unanswered commands."""
    idle: int
    """Number of established connections without unanswered commands."""
    sleeping: int
    """Number of connections that are shown as sleeping, which means waiting to reconnect after a failure.

    It is the configured maximum number of connections during that wait, and otherwise 0.
    """
    most: int
    """The configured maximum number of connections. This field's name also appears in the status page's JSON."""


def peer_stats(peers: Iterable[Peer], now: float) -> list[Json]:
    """Return one JSON object per peer. `now` is the wall clock time in seconds."""
    return [_stats(peer_status(peer, now), peer_refusals(peer)) for peer in peers]


def feeder_stats(feeders: Iterable[FeederStats]) -> list[Json]:
    """Return one JSON object per feeder."""
    return [
        {
            "name": feeder.name,
            "connections": feeder.connections,
            "refused_connections": feeder.refused_connections,
            **feeder.outcomes,
            "received_bytes": feeder.received_bytes,
        }
        for feeder in feeders
    ]


def accept_percentage(counters: pb.PeerCounters) -> float | None:
    """Return the percentage of final replies that were acceptances, or None if there are none yet."""
    answered = counters.accepted + counters.refused + counters.rejected
    return round(100 * counters.accepted / answered, 1) if answered else None


def connections(status: pb.PeerStatus) -> Connections:
    """Count a peer's connections by state."""
    active = sum(1 for connection in status.connections if connection.in_flight)
    sleeping = status.max_connections if status.state == pb.PEER_STATE_BACKING_OFF else 0
    return Connections(active, len(status.connections) - active, sleeping, status.max_connections)


def _stats(status: pb.PeerStatus, refusals: pb.PeerRefusals) -> Json:
    open_connections = status.connections
    oldest = status.oldest_queued_age.ToMilliseconds() / 1000 if status.HasField("oldest_queued_age") else None
    return {
        "name": status.name,
        "state": pb.PeerState.Name(status.state).removeprefix("PEER_STATE_").lower(),
        "reason": status.reason,
        "last_error": status.last_error,
        "error_reason": status.error_reason,
        **{name: getattr(status.counters, name) for name in COUNTERS},
        "accept_pct": accept_percentage(status.counters),
        "articles_per_second": round(status.articles_per_second, 1),
        "connections": connections(status)._asdict(),
        "streaming": any(connection.streaming for connection in open_connections) if open_connections else None,
        "no_check": any(connection.no_check for connection in open_connections) if open_connections else None,
        "tls": all(connection.tls for connection in open_connections) if open_connections else None,
        "compressed": all(connection.compressed for connection in open_connections) if open_connections else None,
        "window": status.window,
        "queue": _queue(status),
        "backlog": _backlog(status.backlog),
        "dropped_by_reason": {drop.reason: drop.articles for drop in status.dropped_by_reason},
        "oldest_seconds": oldest,
        "oldest_seconds_by_place": {
            PLACES[wait.place]: wait.age.ToMilliseconds() / 1000 for wait in status.waiting_ages
        },
        "refusals": [
            {
                "outcome": pb.Refused.Name(refusal.outcome).removeprefix("REFUSED_").lower(),
                "text": refusal.text,
                "articles": refusal.articles,
            }
            for refusal in refusals.refusals
        ],
    }


def _backlog(backlog: pb.Backlog) -> Json:
    held = {name: getattr(backlog, name) for name in ("entries", "bytes", "segments")}
    age = backlog.limit_age.ToMilliseconds() / 1000 if backlog.HasField("limit_age") else None
    return {
        **held,
        "limit_bytes": backlog.limit_bytes or None,
        "limit_seconds": age,
        "article_bytes": backlog.article_bytes,
        "limit_article_bytes": backlog.limit_article_bytes or None,
        "dead_letter_bytes": backlog.dead_letter_bytes,
    }


def _queue(status: pb.PeerStatus) -> Json:
    occupancy = status.queue_fullness
    return {
        "length": status.queue_length,
        "size": occupancy.size,
        "mean": round(occupancy.mean, 1),
        "longest": occupancy.longest,
        "looks": dict(zip(BUCKETS, occupancy.looks, strict=True)),
    }
