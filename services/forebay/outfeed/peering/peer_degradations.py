"""Decides which problems and warnings the Outfeed reports for a peer in its service status."""

from collections.abc import Iterator

from forebay.outfeed.peering.peer import Peer
from forebay.outfeed.peering.peer_status import waiting_ages
from forebay.outfeed.sending.close_reason import CloseCause
from forebay.runtime.service import GRACE_SECONDS, Degradation

KIND = "Peerfeed"
BEHIND_SECONDS = 60.0
"""Seconds of waiting after which a peer with a backlog in Redis is reported as falling behind.

The time is that of its oldest waiting article, not counting any configured delay.
"""
REMEDIES = {
    CloseCause.TLS_FAILED: (
        "check spec.tls and the peer's certificate, name a private CA in spec.tls.authoritiesFrom, "
        "or set spec.tls.mode to none if the peer has no TLS"
    ),
    CloseCause.REFUSED: "ask the peer's administrator to accept this feed",
    CloseCause.ARTICLES_FAILED: "see the peer's replies with `forebay outfeed refusals`",
    CloseCause.INTERNAL_ERROR: "check the Outfeed's disk",
}
DEFAULT_REMEDY = "check that the peer is running, and that the Peerfeed has its address and port"


def peer_degradations(peer: Peer) -> Iterator[Degradation]:
    """Yield the problems to report for a peer.

    They are an invalid configuration or a lasting connection failure, and articles that were recently dropped.
    """
    name = peer.options.name
    if peer.options.problem:
        yield Degradation("PeerMisconfigured", f"sending is paused: {peer.options.problem}", KIND, name)
    elif failure := connection_failure(peer):
        yield failure
    if reasons := ", ".join(sorted(peer.losses.reasons)):
        problem = f"articles for {name} were dropped ({reasons}): restore the peer or raise the limit"
        yield Degradation("ArticlesDropped", problem, KIND, name)


def peer_warnings(peer: Peer, now: float) -> Iterator[Degradation]:
    """Yield a warning if articles have waited too long for a peer that has a backlog in Redis.

    That can happen after a burst of articles or a pause. There is no warning for a peer that is paused or failing.
    `now` is the Unix time.
    """
    if not peer.pool.held and not connection_failure(peer) and _is_behind(peer, now):
        problem = "articles have waited for over a minute: check the peer's deferrals, or raise spec.connections.max"
        yield Degradation("Behind", problem, KIND, peer.options.name)


def connection_failure(peer: Peer) -> Degradation | None:
    """Return the problem to report if connections to the peer keep failing, and otherwise None.

    A failure is reported only after `GRACE_SECONDS`, so that a restart of the peer does not count.
    """
    failure = peer.pool.lasting_failure(GRACE_SECONDS)
    if failure is None:
        return None
    if failure.cause is CloseCause.AUTH_FAILED:
        problem = f"{failure.reason}; correct spec.auth or the password in its Secret"
        return Degradation("LoginRefused", problem, KIND, peer.options.name)
    remedy = REMEDIES.get(failure.cause, DEFAULT_REMEDY)
    return Degradation("NotReached", f"{failure.reason}; {remedy}", KIND, peer.options.name)


def _is_behind(peer: Peer, now: float) -> bool:
    state = peer.spool.state
    if not (state.backlog + state.deferred + state.resend).entries:
        return False
    oldest_seconds = max(waiting_ages(peer.feed, now).values(), default=0) / 1000
    return oldest_seconds - peer.options.flow.delay >= BEHIND_SECONDS
