"""Builds the peer status reported by ListPeers, ListRefusals and the outcome log."""

from enum import StrEnum

from google.protobuf.timestamp_pb2 import Timestamp

from forebay.outfeed.peering.connection_pool import PooledConnection
from forebay.outfeed.peering.peer import Peer
from forebay.outfeed.peering.peer_counters import PeerCounters
from forebay.outfeed.peering.peerfeed import Peerfeed
from forebay.outfeed.sending.feed import Outcome
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb

_REFUSED = {
    Outcome.REFUSED: pb.REFUSED_UNWANTED,
    Outcome.REJECTED: pb.REFUSED_REJECTED,
    Outcome.DEFERRED: pb.REFUSED_PUT_OFF,
    Outcome.FAILED: pb.REFUSED_FAILED,
}


class WaitingPlace(StrEnum):
    """A place where articles wait to be sent to a peer, such as its memory queue or its Redis backlog."""

    LOG = "log"
    """Only in the feed log on disk, because the peer has fallen behind or has a configured delay."""
    QUEUE = "queue"
    """The article is in the peer's memory queue, or has overflowed it and is about to be written to Redis."""
    BACKLOG = "backlog"
    """The article is in the peer's backlog in Redis, in a stream that is not being sent yet."""
    DEFERRED = "deferred"
    """Deferred by the peer, and waiting for a retry in Redis, in memory or in the feed log."""
    RESEND = "resend"
    """The article is in the Redis stream that is being sent to the peer, or was read from it into memory."""


_PLACES = {place: pb.WaitingPlace.Value(f"WAITING_PLACE_{place.name}") for place in WaitingPlace}


def oldest_arrivals(feed: Peerfeed) -> dict[WaitingPlace, int]:
    """Return when the oldest article arrived, for each place in which articles wait for a peer.

    Times are in milliseconds since the epoch. For articles in Redis, the time is estimated from when their stream was
    created, or from when its last acknowledged entry was written. An article that was deferred repeatedly is therefore
    older than reported.
    """
    queue, state = feed.queue, feed.backlog.spool.state
    found: dict[WaitingPlace, list[int | None]] = {
        WaitingPlace.LOG: [feed.oldest_in_log()],
        WaitingPlace.QUEUE: [tokens[0].arrival if tokens else None for tokens in (queue.fresh, queue.spilling)],
        WaitingPlace.BACKLOG: [state.oldest_backlog],
        WaitingPlace.DEFERRED: [state.oldest_deferred, feed.backlog.oldest_pending_deferral, feed.oldest_parked()],
        WaitingPlace.RESEND: [state.oldest_resend, queue.resent[0].arrival if queue.resent else None],
    }
    arrivals = {place: [time for time in times if time is not None] for place, times in found.items()}
    return {place: min(times) for place, times in arrivals.items() if times}


def peer_state(peer: Peer) -> tuple[pb.PeerState, str]:
    """Return a peer's state and the reason for it."""
    pool = peer.pool
    if pool.held:
        return pb.PEER_STATE_PAUSED, pool.held
    if pool.is_up:
        return pb.PEER_STATE_CONNECTED, ""
    if pool.dialing:
        return pb.PEER_STATE_CONNECTING, pool.last_error
    if pool.next_try_in > 0:
        return pb.PEER_STATE_BACKING_OFF, pool.last_error
    return pb.PEER_STATE_IDLE, ""


def peer_status(peer: Peer, now: float) -> pb.PeerStatus:
    """Build a peer's status message. `now` is the wall clock time in seconds."""
    state, reason = peer_state(peer)
    status = pb.PeerStatus(
        name=peer.options.name,
        uid=peer.options.uid,
        state=state,
        reason=reason,
        connections=[_connection(pooled) for pooled in peer.pool.open],
        counters=_counters(peer.feed.counters),
        backlog=_backlog(peer),
        window=peer.options.spec.window,
        queue_length=len(peer.feed.queue),
        last_error=peer.pool.last_error,
        articles_per_second=peer.feed.rate.per_second,
        error_reason=peer.pool.error_cause or "",
        max_connections=peer.pool.settings.max_connections,
        queue_fullness=_fullness(peer.feed),
    )
    for drop_reason, count in peer.feed.counters.dropped.items():
        status.dropped_by_reason.add(reason=drop_reason, articles=count)
    ages = waiting_ages(peer.feed, now)
    for place, age in ages.items():
        status.waiting_ages.add(place=_PLACES[place]).age.FromMilliseconds(age)
    if ages:
        status.oldest_queued_age.FromMilliseconds(max(ages.values()))
    if peer.pool.last_error_at is not None:
        status.last_error_time.CopyFrom(_timestamp(peer.pool.last_error_at))
    if state == pb.PEER_STATE_BACKING_OFF:
        status.next_attempt_time.CopyFrom(_timestamp(now + peer.pool.next_try_in))
    return status


def _connection(pooled: PooledConnection) -> pb.ConnectionStatus:
    outcomes = pooled.outcomes
    return pb.ConnectionStatus(
        id=pooled.number,
        address=pooled.address,
        connected_since=_timestamp(pooled.opened),
        in_flight=pooled.connection.unanswered,
        streaming=pooled.connection.streams,
        no_check=pooled.connection.skips_check,
        tls=pooled.connection.is_secured,
        compressed=pooled.connection.compresses,
        accepted=outcomes[Outcome.ACCEPTED],
        refused=outcomes[Outcome.REFUSED],
        rejected=outcomes[Outcome.REJECTED],
        deferred=outcomes[Outcome.DEFERRED],
    )


def _counters(counters: PeerCounters) -> pb.PeerCounters:
    return pb.PeerCounters(
        offered=counters.offered,
        accepted=counters.accepted,
        refused=counters.refused,
        rejected=counters.rejected,
        deferred=counters.deferred,
        expired=counters.expired,
        dropped=counters.dropped.total(),
        dead_lettered=counters.dead_lettered,
        queued=counters.queued,
        in_flight=counters.in_flight,
        accepted_bytes=counters.bytes_accepted,
        rejected_bytes=counters.bytes_rejected,
        requeued=counters.requeued,
        offered_bytes=counters.bytes_offered,
        refused_bytes=counters.bytes_refused,
        put_off_bytes=counters.bytes_deferred,
        put_offs=counters.deferrals,
        missing=counters.dropped["missing"],
        spooled_overflow=counters.spooled["overflow"],
        spooled_on_close=counters.spooled["on-close"],
        spooled_sleeping=counters.spooled["sleeping"],
        unspooled=counters.unspooled,
    )


def waiting_ages(feed: Peerfeed, now: float) -> dict[WaitingPlace, int]:
    """Return the age in milliseconds of a peer's oldest article in each place where articles wait.

    Examples of such places are the memory queue and the Redis backlog. Empty places are left out.
    """
    return {place: max(0, int(now * 1000) - arrival) for place, arrival in oldest_arrivals(feed).items()}


def _fullness(feed: Peerfeed) -> pb.QueueFullness:
    occupancy = feed.occupancy
    return pb.QueueFullness(
        size=feed.queue.size, mean=occupancy.mean, longest=occupancy.max_length, looks=occupancy.samples
    )


def peer_refusals(peer: Peer) -> pb.PeerRefusals:
    """Return the replies with which a peer declined articles, most frequent first."""
    found = pb.PeerRefusals(peer=peer.options.name)
    for outcome, text, articles in peer.feed.settler.replies:
        found.refusals.add(outcome=_REFUSED[outcome], text=text, articles=articles)
    return found


def _backlog(peer: Peer) -> pb.Backlog:
    state = peer.spool.state
    depth = state.backlog + state.deferred + state.resend
    limits = peer.spool.settings
    backlog = pb.Backlog(
        entries=depth.entries,
        bytes=depth.bytes,
        deferred_bytes=state.deferred.bytes,
        resend_bytes=state.resend.bytes,
        segments=state.segments,
        limit_bytes=limits.limit_bytes or 0,
        article_bytes=peer.feed.article_bytes,
        limit_article_bytes=peer.feed.flow.max_article_bytes or 0,
        dead_letter_bytes=peer.feed.counters.dead_bytes or 0,
    )
    if limits.limit_age is not None:
        backlog.limit_age.FromMilliseconds(int(limits.limit_age * 1000))
    return backlog


def _timestamp(seconds: float) -> Timestamp:
    timestamp = Timestamp()
    timestamp.FromMilliseconds(int(seconds * 1000))
    return timestamp


def backlog_sample(peer: Peer) -> dict[str, int]:
    """Return a peer's pending article counts, for the outcome log."""
    counters = peer.feed.counters
    return {"queued": counters.queued, "deferred": counters.deferred, "in_flight": counters.in_flight}
