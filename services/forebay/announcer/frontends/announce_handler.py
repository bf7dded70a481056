"""Protocol-independent handling of parsed announces and scrapes."""

from __future__ import annotations

from dataclasses import dataclass, replace
from functools import lru_cache
from secrets import token_bytes
from typing import TYPE_CHECKING, Protocol, TypeVar

from forebay.announcer.announce import ANNOUNCER_ID_BYTES, MAX_VIA_BYTES, STARTED, STOPPED
from forebay.announcer.errors import RefusedError, TableFullError
from forebay.announcer.forwarding.backpressure import Backpressure
from forebay.announcer.swarms.swarm_stats import EMPTY_STATS

if TYPE_CHECKING:
    import asyncio
    from collections.abc import Callable, Iterable

    from forebay.announcer.access import AccessList
    from forebay.announcer.announce import Announce
    from forebay.announcer.frontends.proxies import TrustedNetworks
    from forebay.announcer.frontends.upstream_wait import UpstreamWait
    from forebay.announcer.swarms.swarm import Swarm
    from forebay.announcer.swarms.swarm_stats import PeerInfo, SwarmStats
    from forebay.announcer.swarms.swarm_table import SwarmTable

BOTH_FAMILIES = 4 + 16
"""Sum of the IPv4 and IPv6 address lengths. Subtracting one family's length gives the other's."""
DEFAULT_MIN_INTERVAL = 900
FIRST_INTERVAL = 60
"""Seconds after which a new client is asked to return if the forwarders have supplied no peers yet."""
OVERLOAD_INTERVAL = 300
"""The same for a known client while the queue is long, which frequent announces would make longer."""
LOOP_RETRY_SECONDS = 3600.0
"""Time for which a forwarder that leads back to this announcer is not sent the same torrent again."""
BUSY_PROBLEM = (
    "new clients are refused because too many forwarding jobs wait: "
    "raise spec.forwarding.workers, unless `forebay announcer forwarders` shows that the trackers fail"
)

_Response = TypeVar("_Response")


class Refusal(Protocol):
    """Indicates that an announce cannot be forwarded at present."""

    @property
    def retry_after(self) -> float:
        """Seconds until the client may retry."""
        ...


class Forward(Protocol):
    """Callback that forwards announces to upstream trackers."""

    def __call__(self, announce: Announce, knows: Callable[[Announce], bool], now: float, /) -> Refusal | None:
        """Forward an announce. It may be refused only if `knows` returns False, that is, for a first announce."""
        ...


@dataclass(frozen=True, slots=True)
class AnnounceSettings:
    """Settings for announce responses."""

    interval: int = 1800
    """Seconds between a client's announces."""
    min_interval: int = DEFAULT_MIN_INTERVAL
    """Minimum seconds between a client's announces. HTTP only."""
    numwant: int = 50
    """Number of peers to return if the client does not specify one."""
    max_numwant: int = 200
    """Maximum number of peers to return."""
    tracker_id: bytes = b""
    """Value for clients to send back in later announces; omitted if empty. HTTP only."""
    upstream_wait: float = 2.0
    """Maximum seconds for which a client's first announce waits for upstream peers."""


@lru_cache(8)
def _shortened(settings: AnnounceSettings, seconds: int) -> AnnounceSettings:
    """Return the settings for a client that should return soon."""
    interval = min(settings.interval, seconds)
    min_interval = min(settings.min_interval, seconds // 2)
    return replace(settings, interval=interval, min_interval=min_interval)


if TYPE_CHECKING:
    Respond = Callable[[Announce, Swarm, int, AnnounceSettings], _Response]
    """Builds a response from an announce, the results of `register`, and the settings for this client."""


class AnnounceHandler:
    """Checks the access list, forwards announces and registers clients in the swarm table."""

    def __init__(
        self,
        table: SwarmTable,
        access: AccessList,
        settings: AnnounceSettings,
        forward: Forward | None = None,
        upstream_wait: UpstreamWait | None = None,
    ) -> None:
        """If `forward` is None, nothing is forwarded."""
        self.table = table
        self.access = access
        self.settings = settings
        self.trusted_clients: TrustedNetworks | None = None
        """The clients that may state their own address."""
        self.id = token_bytes(ANNOUNCER_ID_BYTES)
        """Marks the announces that this announcer forwards."""
        self.returned = 0
        """Number of announces that came back through other announcers."""
        self.is_due: Callable[[bytes, float], bool] = lambda *_: forward is not None
        """Returns whether a known client's announce of a torrent, without an event, has to pass `forward`."""
        self.on_refusal: Callable[[str, str, bytes], None] = lambda *_: None
        """Called with the reason, the problem and the client's address, for refusals that need an administrator."""
        self.backpressure = Backpressure()
        """Frontends pass no announce to `handle` during its pause."""
        self._forward = forward
        self._upstream_wait = upstream_wait
        self.forwarders = upstream_wait.forwarders if upstream_wait else ()
        """A live view. While it is empty, `handle` never defers a response."""

    def handle(
        self, announce: Announce, now: float, respond: Respond[_Response]
    ) -> _Response | asyncio.Future[_Response]:
        """Register an announce and return its response, or a future if it waits for upstream peers.

        Raises `RefusedError`.
        """
        if announce.via and self._is_loop(announce.via):
            return respond(announce, self._looped(announce), -1, self.settings)
        wait = self._upstream_wait
        if wait is None or not self.forwarders or not self._needs_upstream_peers(announce, now):
            swarm, index = self.register(announce, now)
            return respond(announce, swarm, index, self.settings)
        return self._handle_first(announce, now, respond, wait)

    def _is_loop(self, via: bytes) -> bool:
        hops = range(0, len(via), ANNOUNCER_ID_BYTES)
        return len(via) >= MAX_VIA_BYTES or any(via.startswith(self.id, at) for at in hops)

    def _looped(self, announce: Announce) -> Swarm:
        """Return the swarm for an announce that has come back, and must be neither registered nor forwarded.

        Another announcer still gets our peers, as it would for one of its own clients. Raises `RefusedError`.
        """
        self._check_access(announce)
        if announce.via == self.id:
            problem = "forwarding loop: the URL leads back to this announcer; remove the Forwarder"
            self.on_refusal("FORWARDING_LOOP", problem, announce.address)
            raise RefusedError(problem, LOOP_RETRY_SECONDS)
        self.returned += 1
        return self.table.get_or_empty(announce.info_hash)

    def _check_access(self, announce: Announce) -> None:
        if not self.access.permits(announce.info_hash):
            raise RefusedError("this torrent is not tracked here")

    def _handle_first(
        self, announce: Announce, now: float, respond: Respond[_Response], wait: UpstreamWait
    ) -> _Response | asyncio.Future[_Response]:
        is_new = announce.event is STARTED or not self.table.knows(announce)
        swarm, _ = self.register(announce, now)

        def respond_now() -> _Response:
            settings = self.settings
            if is_new and not swarm.has_upstream_peers:
                settings = _shortened(settings, FIRST_INTERVAL)
            elif not swarm.has_upstream_response:
                settings = _shortened(settings, OVERLOAD_INTERVAL if wait.is_overloaded else FIRST_INTERVAL)
            return respond(announce, swarm, swarm.index_of(announce), settings)

        return wait.defer(announce, swarm, self.settings.upstream_wait, respond_now) or respond_now()

    def expects_first_response(self, info_hash: bytes, swarm: Swarm, now: float) -> bool:
        """Return whether no forwarder has answered for a torrent yet, but one may do so soon.

        This concerns known clients too: a restart keeps them, but not what the forwarders had supplied.
        """
        wait = self._upstream_wait
        return wait is not None and not swarm.has_upstream_response and wait.can_ask(info_hash, now, FIRST_INTERVAL)

    def _needs_upstream_peers(self, announce: Announce, now: float) -> bool:
        """Return whether the torrent has no upstream peers, and the client is new or no forwarder has answered yet."""
        swarm = self.table.get(announce.info_hash)
        if swarm is not None:
            if swarm.has_upstream_peers:
                return False
            is_known = announce.event is not STARTED and swarm.knows(announce)
            if is_known and not self.expects_first_response(announce.info_hash, swarm, now):
                return False
        return self.numwant(announce) > 0

    def register(self, announce: Announce, now: float) -> tuple[Swarm, int]:
        """Record an announce, and return the swarm and the client's index in its peer list (-1 if it stopped).

        Raises `RefusedError`.
        """
        self._check_access(announce)
        try:
            if self.forwarders:
                self.table.check_capacity(announce)  # a refused announce must not be forwarded
            if self._forward is not None and (refusal := self._forward(announce, self.table.knows, now)) is not None:
                self.on_refusal("TRACKER_BUSY", BUSY_PROBLEM, announce.address)
                # Do not register the client, so that its retry counts as a first announce again.
                raise RefusedError("the tracker is busy", refusal.retry_after)
            return self.table.announce(announce, now)
        except TableFullError:
            limit = "spec.memory" if self.table.is_out_of_memory else "spec.swarms.maxPeers or maxSwarms"
            problem = f"new clients are refused: raise {limit}, or lower spec.swarms.peerAge"
            self.on_refusal("TRACKER_FULL", problem, announce.address)
            raise

    def numwant(self, announce: Announce) -> int:
        """Return the maximum number of peers for this announce."""
        if announce.event is STOPPED:
            return 0
        numwant, settings = announce.numwant, self.settings
        if numwant is None:
            return settings.numwant
        return numwant if numwant < settings.max_numwant else settings.max_numwant

    def peer_infos(self, announce: Announce, swarm: Swarm, index: int) -> list[PeerInfo]:
        """Select peers for the client at `index`, those of its own address family first."""
        count, family, seeder, random = (
            self.numwant(announce),
            len(announce.address),
            announce.left == 0,
            self.table.random,
        )
        found = swarm.peer_infos(family, index, seeder, count, random)
        other = BOTH_FAMILIES - family
        return found + swarm.peer_infos(other, swarm.twin_index(announce), seeder, count - len(found), random)

    def scrape(self, info_hashes: Iterable[bytes]) -> list[SwarmStats]:
        """Return each swarm's statistics, or zeros if it is not tracked."""
        return [self.table.stats(each) if self.access.permits(each) else EMPTY_STATS for each in info_hashes]


@dataclass(slots=True)
class RequestCounters:
    """One frontend's cumulative request counts."""

    announces: int = 0
    scrapes: int = 0
    failures: int = 0
    """Requests answered with a failure."""
    ignored: int = 0
    """UDP responses that could not be sent, and HTTP connections that were not accepted."""
