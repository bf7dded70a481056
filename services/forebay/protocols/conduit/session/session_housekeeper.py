"""Runs the session timers: discovery, handshake retries, lease expiry, keepalives and cleanup.

- A peer's lease expires when the peer has been silent for too long. If the session supports resuming, it is then
  suspended and keeps its unacknowledged samples. Otherwise it ends.
- A suspended session resumes when its peer shows that it still has the session. It ends after `resume_period`, or
  earlier if a new peer needs its place within `max_peers`.
- Ended sessions are removed before new ones are added, so a session never overlaps the one that it replaces.
"""

from collections.abc import Hashable, Sequence
from heapq import heapify, heappop, heappush
from itertools import count
from math import inf
from typing import Protocol

from forebay.protocols.conduit.session.events import PeerChange, PeerEvent
from forebay.protocols.conduit.session.peer import Peer, PeerState
from forebay.protocols.conduit.session.problems import ProblemKind
from forebay.protocols.conduit.session.session_manager import AddressedMessage, Audience, SessionManager
from forebay.protocols.conduit.wire.messages import CloseReason, KeepAlive

KEEPALIVE_SLACK = 1 / 16
"""Fraction of the keepalive interval by which a keepalive may be sent early.

One timer wake-up can then send the keepalives for many peers.
"""
MAX_STALE_TIMERS = 64


class SessionListener(Protocol):
    """Callbacks for when a peer's session is established, suspended, resumed or ended.

    They are called only from the node's periodic timer step (housekeeping).
    """

    def add_peer(self, peer: Peer, now: float) -> None:
        """Set up the outgoing channels to a newly connected peer, and start sending it this node's declarations."""
        ...

    def remove_peer(self, peer: Peer, now: float) -> None:
        """Discard all state of a peer whose session ended or never opened."""
        ...

    def suspend_peer(self, peer: Peer, now: float) -> None:
        """Stop sending to a peer, and stop waiting for its replies."""
        ...

    def resume_peer(self, peer: Peer, now: float) -> None:
        """Resume sending to a peer that has returned after an outage had suspended its session."""
        ...

    def notify(self, event: PeerEvent) -> None:
        """Tell the application that runs this node that a peer has connected, disconnected or reconnected."""
        ...


class SessionHousekeeper:
    """Runs the session timers, without scanning all peers. Times are monotonic, in seconds."""

    def __init__(self, sessions: SessionManager, listener: SessionListener) -> None:
        self._sessions = sessions
        self._listener = listener
        self._scouts = 0
        self._keepalive_interval = sessions.settings.keepalive_interval
        self._timers: list[tuple[float, int, Peer]] = []
        """A heap of the times at which each peer next needs a keepalive, a retry or a lease check.

        Entries are not updated for each datagram, because traffic can only move those times later. A timer that fires
        too early is simply rescheduled.
        """
        self._due: dict[Peer, float] = {}
        """The time of each peer's next timer. An entry in the timer heap is outdated if its time differs from this."""
        self._order = count()
        self._next_scout = inf if sessions.settings.scout_interval == inf else -inf

    def seek(self, addresses: Sequence[Hashable]) -> None:
        """Replace the addresses to which discovery messages are sent by unicast.

        If any address is new, this also calls `restart_scouting`.
        """
        if not set(addresses).issubset(self._sessions.static_peers):
            self.restart_scouting()
        self._sessions.seek(addresses)

    def restart_scouting(self) -> None:
        """Restart peer discovery: send a SCOUT message at once, and count toward `scout_count` from zero.

        This does nothing if discovery is disabled.
        """
        if self._sessions.settings.scout_interval < inf:
            self._scouts, self._next_scout = 0, -inf

    def run(self, now: float) -> list[AddressedMessage]:
        """Do the work that is due and return the messages to send."""
        with self._sessions.lock:
            return self._run(now)

    def _run(self, now: float) -> list[AddressedMessage]:
        addressed: list[AddressedMessage] = []
        peers = self._take_due(now)
        should_ping = bool(self._sessions.fresh) or now >= self._next_scout
        try:
            for peer in peers:
                addressed += self._check_peer(peer, now)
            # Add new peers after removing expired ones, so that a session never overlaps the one it replaces.
            while self._sessions.fresh:
                self._add_peer(self._sessions.fresh.popleft(), now)
        except Exception:
            # An application's callback has failed. No peer may be left without a timer.
            self._sessions.peers.changed.extend(peers)
            raise
        addressed += self._scout(now)
        if should_ping and self._sessions.settings.scout_interval < inf:
            addressed += self._sessions.identifying_pings()
        return addressed + self._keep_alive(peers, now)

    def due(self) -> float:
        """Return the time at which `run` next has work."""
        if self._sessions.fresh or self._sessions.peers.changed:
            return -inf
        timers = self._timers
        while timers and self._due.get(timers[0][2]) != timers[0][0]:
            heappop(timers)
        return min(self._next_scout, timers[0][0] if timers else inf)

    def _take_due(self, now: float) -> dict[Peer, float]:
        """Remove and return the peers whose timers are due or whose state has changed.

        Each peer is mapped to a cutoff time. A keepalive that is due before the cutoff is sent now, slightly early, so
        that many peers share one wake-up.
        """
        timers, changed = self._timers, self._sessions.peers.changed
        found: dict[Peer, float] = {}
        while changed:
            found[changed.popleft()] = now
        if timers and timers[0][0] <= now:
            horizon = now + (self._keepalive_interval * KEEPALIVE_SLACK if self._keepalive_interval < inf else 0.0)
            while timers and timers[0][0] <= horizon:
                due, _, peer = heappop(timers)
                if self._due.get(peer) == due:
                    del self._due[peer]
                    found[peer] = horizon
        return found

    def _schedule(self, peer: Peer, due: float) -> None:
        if due < self._due.get(peer, inf):
            self._due[peer] = due
            heappush(self._timers, (due, next(self._order), peer))
        if len(self._timers) > 2 * len(self._due) + MAX_STALE_TIMERS:
            self._timers = [timer for timer in self._timers if self._due.get(timer[2]) == timer[0]]
            heapify(self._timers)

    def _ends(self, peer: Peer) -> float:
        return peer.suspended_at + self._sessions.settings.resume_period if peer.suspended else peer.lease_ends

    def _check_lease(self, peer: Peer, now: float) -> None:
        if peer.suspended and now < peer.lease_ends:
            peer.suspended = False
            self._sessions.resumed += 1
            self._listener.resume_peer(peer, now)
            self._listener.notify(PeerEvent(PeerChange.CONNECTED, peer.peer_id, peer.address, resumed=True))
        elif now < self._ends(peer):
            return
        elif peer.suspended:
            peer.expire(
                f"the session did not resume within {self._sessions.settings.resume_period:g} s", CloseReason.OK
            )
        else:
            reason = peer.interruption or f"lease expired: nothing received for {peer.lease:g} s"
            if not peer.unresponsive:  # That has been reported already.
                self._sessions.problems.record(ProblemKind.LEASE_EXPIRED, peer.address, peer.peer_id, reason)
            if not (peer.resumable and peer.announced):
                peer.expire(reason, CloseReason.OK)
                return
            peer.suspended, peer.suspended_at, peer.interruption = True, now, reason
            self._listener.suspend_peer(peer, now)
            self._listener.notify(PeerEvent(PeerChange.DISCONNECTED, peer.peer_id, peer.address, reason=reason))

    def _check_peer(self, peer: Peer, now: float) -> list[AddressedMessage]:
        if peer.state is PeerState.ESTABLISHED:
            self._check_lease(peer, now)
        if peer.state is PeerState.ESTABLISHED and peer.path_check and now >= peer.path_check.due:
            return self._sessions.continue_check(peer, peer.path_check, now)
        if peer.state is PeerState.OPENING and now >= peer.next_open:
            return self._open_again(peer, now)
        if peer.state is PeerState.EXPIRED and not peer.active:
            return self._remove_peer(peer, now)
        return []

    def _open_again(self, peer: Peer, now: float) -> list[AddressedMessage]:
        settings = self._sessions.settings
        if peer.spare:
            peer.expire("the peer is connected at another address")
            return self._remove_peer(peer, now)
        if peer.tries >= settings.open_tries:
            peer.expire(f"{peer.tries} OPENs were not answered")
            cause = f"{peer.reason}: check that datagrams from this node reach the peer"
            self._sessions.problems.record(ProblemKind.OPEN_TIMEOUT, peer.address, b"", cause)
            return self._remove_peer(peer, now)
        return [self._sessions.retry_open(peer, now)]

    def _add_peer(self, peer: Peer, now: float) -> None:
        if peer.state is not PeerState.ESTABLISHED:
            return
        peer.announced = True
        self._listener.add_peer(peer, now)
        change = PeerChange.CONNECTED if peer.previous is None else PeerChange.RECONNECTED
        self._listener.notify(PeerEvent(change, peer.peer_id, peer.address, peer.previous))

    def _remove_peer(self, peer: Peer, now: float) -> list[AddressedMessage]:
        self._sessions.peers.remove(peer)
        self._due.pop(peer, None)
        peer.state = PeerState.UNKNOWN
        # Messages may have been received before the session was announced.
        self._listener.remove_peer(peer, now)
        if peer.announced and not (peer.replaced or peer.suspended):
            event = PeerEvent(PeerChange.DISCONNECTED, peer.peer_id, peer.address, reason=peer.reason)
            self._listener.notify(event)
        if peer.close_reason is None:
            return []
        if peer.close_reason != CloseReason.OK:
            self._sessions.hold_off(peer.address, now)
            self._sessions.problems.record(ProblemKind.CLOSED_BY_NODE, peer.address, peer.peer_id, peer.reason)
        if peer.device:
            return []  # The listener has sent the CLOSE, which needs the device's key.
        return [AddressedMessage(self._sessions.close_message(peer.close_reason), peer.address, peer.peer_id)]

    def _scout(self, now: float) -> list[AddressedMessage]:
        settings = self._sessions.settings
        if now < self._next_scout:
            return []
        self._scouts += 1
        last = bool(settings.scout_count) and self._scouts >= settings.scout_count
        self._next_scout = inf if last else now + settings.scout_interval
        scout = self._sessions.scout_message()
        return [
            AddressedMessage(scout, Audience.GROUP),
            *(AddressedMessage(scout, address) for address in self._absent()),
        ]

    def _absent(self) -> list[object]:
        """Return the configured peer addresses (`static_peers`) at which no peer is connected."""
        peers = self._sessions.peers
        found = ((address, peers.by_address(address)) for address in self._sessions.static_peers)
        return [address for address, peer in found if peer is None or not peer.connected]

    def _keep_alive(self, peers: dict[Peer, float], now: float) -> list[AddressedMessage]:
        """Return the keepalive messages that are due for these peers, and schedule each peer's next timer.

        If several members of the multicast group need a keepalive, one multicast message serves them all.
        """
        interval, silent = self._keepalive_interval, []
        for peer, horizon in peers.items():
            if peer.state is PeerState.OPENING:
                self._schedule(peer, peer.next_open)
            elif peer.state is PeerState.ESTABLISHED:
                due = self._sessions.peers.last_sent(peer) + interval
                if due <= horizon:
                    silent.append(peer)
                    due = now + interval
                if peer.path_check:
                    due = min(due, peer.path_check.due)
                self._schedule(peer, min(due, self._ends(peer)))
        message = KeepAlive(self._sessions.settings.peer_id)
        if sum(peer.in_group for peer in silent) < 2:
            return [AddressedMessage(message, peer.address) for peer in silent]
        others = (AddressedMessage(message, peer.address) for peer in silent if not peer.in_group)
        return [AddressedMessage(message, Audience.GROUP), *others]
