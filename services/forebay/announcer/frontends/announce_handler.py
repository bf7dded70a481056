"""Protocol-independent handling of parsed announces and scrapes."""

import asyncio
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from functools import lru_cache
from secrets import token_bytes
from typing import Protocol

from forebay.announcer.access import AccessList
from forebay.announcer.announce import ANNOUNCER_ID_BYTES, MAX_VIA_BYTES, STARTED, STOPPED, Announce
from forebay.announcer.errors import RefusedError, TableFullError
from forebay.announcer.forwarding.backpressure import Backpressure
from forebay.announcer.frontends.proxies import TrustedNetworks
from forebay.announcer.frontends.upstream_wait import UpstreamWait
from forebay.announcer.swarms.swarm import Swarm
from forebay.announcer.swarms.swarm_stats import EMPTY_STATS, PeerInfo, SwarmStats
from forebay.announcer.swarms.swarm_table import SwarmTable

BOTH_FAMILIES = 4 + 16
"""Sum of the IPv4 and IPv6 address lengths. Subtracting one family's length gives the other's."""
DEFAULT_MIN_INTERVAL = 900
FIRST_INTERVAL = 60
"""The shortened announce interval, in seconds, for a new client while upstream trackers have supplied no peers.

It also applies to known clients while the first upstream response for their torrent is expected soon, unless the
forwarding queue is overloaded.
"""
OVERLOAD_INTERVAL = 300
"""Seconds after which a known client should announce again while the forwarding queue is overloaded.

It applies while the first upstream response for the client's torrent is still expected. More frequent announces would
lengthen the queue.
"""
LOOP_RETRY_SECONDS = 3600.0
"""Retry delay, in seconds, in the refusal of an announce that this announcer has forwarded to itself."""
BUSY_PROBLEM = (
    "new clients are refused because too many forwarding jobs wait: "
    "raise spec.forwarding.workers, unless `forebay announcer forwarders` shows that the trackers fail"
)


class Refusal(Protocol):
    """Indicates that an announce cannot be forwarded at present."""

    @property
    def retry_after(self) -> float:
        """Seconds until the client may retry."""
        ...


class Forward(Protocol):
    """Callback that forwards announces to upstream trackers."""

    def __call__(self, announce: Announce, knows: Callable[[Announce], bool], now: float, /) -> Refusal | None:
        """Forward an announce to the upstream trackers, and return None, or else the reason for refusing it.

        Only a client's first announce of a torrent may be refused. `knows` returns whether the client has announced the
        torrent before.
        """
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
    """Return response settings with the announce interval shortened, so that the client announces again soon."""
    interval = min(settings.interval, seconds)
    min_interval = min(settings.min_interval, seconds // 2)
    return replace(settings, interval=interval, min_interval=min_interval)


type Respond[Response] = Callable[[Announce, Swarm, int, AnnounceSettings], Response]
"""Type of a function that builds an announce response.

It receives the announce, its swarm, the client's index in the swarm's peer list, and the response settings.
"""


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
        """Create the handler. If `forward` is None, nothing is forwarded."""
        self.table = table
        self.access = access
        self.settings = settings
        self.trusted_clients: TrustedNetworks | None = None
        """The networks whose clients may give their own IP address in an announce, or None if no client may."""
        self.id = token_bytes(ANNOUNCER_ID_BYTES)
        """This announcer's random ID, which it adds to each announce that it forwards.

        An incoming announce that already carries this ID has gone around a forwarding loop.
        """
        self.returned = 0
        """Number of announces that came back through other announcers, or that reached the limit of forwarding hops."""
        self.is_due: Callable[[bytes, float], bool] = lambda *_: forward is not None
        """A function that says whether it is time to announce a torrent to any upstream tracker again.

        It takes the info hash and the current time. If it returns False, a periodic announce from a known client need
        not be forwarded.
        """
        self.on_refusal: Callable[[str, str, bytes], None] = lambda *_: None
        """Callback for a refused announce that needs an administrator's attention.

        It receives a reason code such as `TRACKER_FULL`, a description of the problem, and the client's address.
        """
        self.backpressure = Backpressure()
        """Tells the HTTP, UDP and gRPC frontends when they must pause passing announces to `handle`."""
        self._forward = forward
        self._upstream_wait = upstream_wait
        self.forwarders = upstream_wait.forwarders if upstream_wait else ()
        """A live view of the upstream trackers that are not paused.

        While there are none, `handle` never delays a response to wait for their peers.
        """

    def handle[Response](
        self, announce: Announce, now: float, respond: Respond[Response]
    ) -> Response | asyncio.Future[Response]:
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
        """Return the swarm with which to answer an announce that has gone around a forwarding loop.

        The announce is neither registered nor forwarded. If it came back through another announcer, that announcer
        still gets our peers. Raises `RefusedError` if this announcer forwarded it directly to itself, or if the torrent
        is not allowed.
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

    def _handle_first[Response](
        self, announce: Announce, now: float, respond: Respond[Response], wait: UpstreamWait
    ) -> Response | asyncio.Future[Response]:
        is_new = announce.event is STARTED or not self.table.knows(announce)
        swarm, _ = self.register(announce, now)

        def respond_now() -> Response:
            settings = self.settings
            if is_new and not swarm.has_upstream_peers:
                settings = _shortened(settings, FIRST_INTERVAL)
            elif not swarm.has_upstream_response:
                settings = _shortened(settings, OVERLOAD_INTERVAL if wait.is_overloaded else FIRST_INTERVAL)
            return respond(announce, swarm, swarm.index_of(announce), settings)

        return wait.defer(announce, swarm, self.settings.upstream_wait, respond_now) or respond_now()

    def expects_first_response(self, info_hash: bytes, swarm: Swarm, now: float) -> bool:
        """Return whether a torrent's first response from an upstream tracker is missing but may arrive soon.

        This also matters for known clients, because a restart keeps the clients but not the peers from upstream
        trackers.
        """
        wait = self._upstream_wait
        return wait is not None and not swarm.has_upstream_response and wait.can_ask(info_hash, now, FIRST_INTERVAL)

    def _needs_upstream_peers(self, announce: Announce, now: float) -> bool:
        """Return whether the response to an announce should wait for peers from upstream trackers.

        This requires that the client wants peers, and that upstream trackers have supplied none for the torrent yet. A
        new client then waits. A known client waits only if the torrent's first upstream response is expected soon.
        """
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
        """Select the peers, with their peer IDs, for the response to the client at `index` in the swarm.

        Peers of the client's own IP address family come first.
        """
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
        return [self.table.stats(key) if self.access.permits(key) else EMPTY_STATS for key in info_hashes]


@dataclass(slots=True)
class RequestCounters:
    """One frontend's cumulative request counts."""

    announces: int = 0
    scrapes: int = 0
    failures: int = 0
    """Requests answered with a failure."""
    ignored: int = 0
    """UDP responses that could not be sent, and HTTP connections that were not accepted."""
