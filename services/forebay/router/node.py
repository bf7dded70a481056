"""A running router: wires together the switch, processes, links, overflow queues and timers."""

import asyncio
import secrets
from collections.abc import Sequence
from functools import partial

import structlog

from forebay.common.clock import Clock
from forebay.router.gateway.gateway import Gateway
from forebay.router.links.dialer import DialerSet, accept_udp
from forebay.router.links.neighbors import NeighborTable
from forebay.router.links.settings import LinksSettings
from forebay.router.links.udp import UdpEndpoint, UdpSession
from forebay.router.overflow.backlog_store import BacklogStore
from forebay.router.overflow.overflow_pump import OverflowPump
from forebay.router.processes import ProcessTable
from forebay.router.settings import RouterSettings
from forebay.router.switch import Switch
from forebay.runtime.tasks import Supervisor
from forebay.spill import Spill

TICK_SECONDS = 0.1
"""Interval of the checks for expired messages, stalled output queues, heartbeats and link timeouts."""

log = structlog.stdlib.get_logger(__name__)


class RouterNode:
    """One router. Create it inside a running event loop; it operates from `start` to `close`."""

    def __init__(self, settings: RouterSettings, links: LinksSettings, clock: Clock, tasks: Supervisor) -> None:
        self._clock = clock
        self._tasks = tasks
        self.switch = Switch(settings, clock)
        self.processes = ProcessTable(self.switch)
        self.neighbors = NeighborTable(self.switch, links, self.processes, secrets.randbits(63))
        """The linked routers."""
        self.gateway = Gateway(self.switch, self.processes, self.neighbors)
        self.dialers = DialerSet(self.neighbors, clock, tasks)
        """The outgoing links."""
        self.overflow_pump: OverflowPump | None = None
        """Moves excess messages to and from Redis; None without a Spill."""
        self.udp: UdpEndpoint | None = None
        """The socket for UDP links; None without a UDP listener."""
        self.udp_port = 0
        """The bound UDP port, if any."""
        self._backlogs: BacklogStore | None = None
        self._spilling: asyncio.Task[None] | None = None
        self._listening: tuple[str, bytes] = ("", b"")

    @property
    def spilled_bytes(self) -> int:
        """Bytes queued in the Spill."""
        return sum(store.nbytes for store in (self.overflow_pump, self._backlogs) if store)

    @property
    def spill_problem(self) -> str:
        """Why the Spill cannot be used, or ""."""
        return next((store.problem for store in (self.overflow_pump, self._backlogs) if store and store.problem), "")

    async def start(self) -> str:
        """Start the router, and return the error from opening its UDP socket, or "".

        For an initial grace period, messages to unknown recipients are buffered, because their clients may be
        reconnecting.
        """
        self.switch.unknown_recipients.start()
        self._tasks.spawn("heartbeats", self._beat)
        self._tasks.spawn("ticks", self._tick)
        self._tasks.spawn("peer probes", self.dialers.probe_loop, self.neighbors.settings.backoff)
        return await self.configure(self.switch.settings, self.neighbors.settings)

    async def configure(self, settings: RouterSettings, links: LinksSettings) -> str:
        """Apply new settings, except the name and domain. Return the error of the UDP listener, or "".

        Raises `AddressError` or `CertificateError` if a link cannot be created.
        """
        names_changed = settings.names != self.switch.settings.names
        self.switch.configure(settings)
        if names_changed:
            for attachment in self.processes:
                attachment.revoke_names()
        self.neighbors.configure(links)
        rebound, problem = await self._listen(links)
        await self.dialers.configure(links.wanted(self.switch.settings.domain), self.udp, rebound=rebound)
        return problem

    async def _listen(self, links: LinksSettings) -> tuple[bool, str]:
        """Open, replace or close the UDP socket to match the address and key in `links`.

        Return whether anything had to change, and the error from opening the socket or "".
        """
        wanted = (links.udp_listen, links.key)
        if wanted == self._listening:
            return False, ""
        previous = self.udp
        self._stop_listening()
        if not links.udp_listen:
            return True, ""
        if previous:
            await previous.closed.wait()
        endpoint = UdpEndpoint(
            links.key, self._clock, self._accept, partial(self.switch.refusals.record, "LINK_DENIED")
        )
        try:
            self.udp_port = await endpoint.open(links.udp_listen)
        except OSError as error:
            log.error("cannot open the UDP listener", address=links.udp_listen, problem=str(error))
            return True, f"{links.udp_listen}: {error.strerror or error}"
        self.udp, self._listening = endpoint, wanted
        return True, ""

    def _stop_listening(self) -> None:
        if self.udp:
            self.udp.close()
        self.udp, self._listening = None, ("", b"")

    def _accept(self, session: UdpSession) -> None:
        self._tasks.spawn("UDP link", lambda: accept_udp(session, self.neighbors, self._clock))

    async def _beat(self) -> None:
        while True:
            await self._clock.sleep(self.switch.settings.heartbeat)
            self.neighbors.beat()

    async def _tick(self) -> None:
        while True:
            await self._clock.sleep(TICK_SECONDS)
            self.switch.tick()
            self.processes.tick()
            self.gateway.tick()
            self.neighbors.tick()

    def problems(self) -> Sequence[tuple[str, str]]:
        """Return the name and the error of each link that has failed to connect."""
        return [(dialer.settings.name, dialer.problem) for dialer in self.dialers if dialer.failed]

    def quiesce(self) -> None:
        """At shutdown, stop telling the peer routers when local endpoints are added or removed.

        The peers then keep these endpoints registered while their client processes reconnect to another router.
        """
        self.switch.observers.clear()

    def spill(self, spill: Spill, router: str) -> None:
        """Enable spilling, which moves messages to Redis when their queue exceeds its memory limit."""
        self.overflow_pump = OverflowPump(spill, router, self._clock)
        self.switch.overflows = self.overflow_pump.create_queue
        self._backlogs = BacklogStore(spill, self.switch.held_broadcasts, self._tasks)
        self.switch.has_spill = True
        self._spilling = self._tasks.spawn("spill", self.overflow_pump.run)
        self._tasks.spawn("spill cleanup", self.overflow_pump.purge_stale)

    async def close(self) -> None:
        """Close the links and the spill client. Senders retain their unacknowledged messages."""
        await self.gateway.close()
        self._stop_listening()
        await self.dialers.close()
        if self._backlogs:
            await self._backlogs.close()
        if self.overflow_pump and self._spilling:
            self._spilling.cancel()
            await asyncio.wait([self._spilling])
            await self.overflow_pump.close()
