"""Assembles a configured announcer from its components and runs their background tasks."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from ipaddress import ip_address
from pathlib import Path
from random import Random, SystemRandom

import structlog

from forebay.announcer.announce import Announce
from forebay.announcer.forwarding.dispatcher import Dispatcher
from forebay.announcer.forwarding.echo_filter import sole_echo, without_echoes
from forebay.announcer.forwarding.forwarder_log import ForwarderLog
from forebay.announcer.forwarding.forwarder_spec import ForwarderSpec
from forebay.announcer.forwarding.forwarders import ForwarderCondition
from forebay.announcer.forwarding.outcome import Outcome, UpstreamResponse
from forebay.announcer.forwarding.status import ForwarderStatus, QueueStatus, forwarder_statuses
from forebay.announcer.forwarding.worker_pool import WorkerPool
from forebay.announcer.frontends.announce_handler import AnnounceHandler, RequestCounters
from forebay.announcer.frontends.grpc_handler import GrpcHandler
from forebay.announcer.frontends.listeners import ListenAddresses, Listeners
from forebay.announcer.frontends.stats_page import PATH, StatsPage, TrackerStatus
from forebay.announcer.frontends.upstream_wait import UpstreamWait
from forebay.announcer.persistence.forwarder_store import ForwarderStore
from forebay.announcer.persistence.job_store import JobStore
from forebay.announcer.persistence.swarm_store import SwarmStore
from forebay.announcer.settings import (
    access_list,
    announce_settings,
    forwarding_settings,
    http_limits,
    swarm_limits,
    trusted_clients,
    trusted_proxies,
)
from forebay.announcer.swarms.largest import LargestSwarms
from forebay.announcer.swarms.swarm_table import SwarmTable
from forebay.announcer.swarms.upstream_peer_cache import CacheGeneration
from forebay.announcer.upstream.upstreams import UpstreamClient
from forebay.announcer.wire.addresses import packed
from forebay.api.v1alpha1 import AnnouncerSpec, QueueOverflow
from forebay.api.v1alpha1.announcer import TrackerListener
from forebay.common.clock import Clock
from forebay.common.network.address import Address
from forebay.runtime.grpc.refusals import Refusals
from forebay.runtime.memory import PROCESS, Pressure
from forebay.runtime.network.acceptor import TOO_MANY_CONNECTIONS
from forebay.runtime.tasks import Supervisor
from forebay.spill import Spill

EXPIRY_INTERVAL = 1.0
"""Seconds between scans for expired peers."""
SHUTDOWN_GRACE = 5.0
"""Seconds to wait for in-flight upstream requests at shutdown."""
SYNC_TIMEOUT = 1.0
"""Maximum seconds that the `GetQueue` RPC waits for the forwarding jobs to be saved in Redis."""
FORWARDER_LOG_INTERVAL = 1.0
"""Seconds between checks for forwarder errors to log."""
REPORT_INTERVAL = 10.0
"""Seconds between warnings about forwarding jobs that were dropped, discarded, or set aside for an absent tracker."""
MIN_NUMWANT = 50
"""Minimum `numwant` in a forwarded announce. A client's lower number of wanted peers is raised to this.

A `stopped` announce still asks for no peers.
"""

log = structlog.stdlib.get_logger(__name__)

DEGRADATIONS = {"TRACKER_FULL": "TrackerFull", TOO_MANY_CONNECTIONS: "ConnectionLimit"}


class Tracker:
    """Owns the swarm table, frontends, forwarding and persistence. Requires a running event loop."""

    def __init__(self, spec: AnnouncerSpec, directory: Path, clock: Clock) -> None:
        """Build the components. `directory` holds the snapshots."""
        random = SystemRandom()
        self.spec = spec
        self.paused: list[ForwarderSpec] = []
        """Settings of the upstream trackers whose Forwarder resource has `spec.pause` set."""
        # Peer selection need not be unpredictable, and SystemRandom would cost more than the rest of an announce.
        self.table = SwarmTable(swarm_limits(spec.swarms), Random().random)  # noqa: S311
        self.dispatcher = Dispatcher(forwarding_settings(spec), random, clock.monotonic())
        self.upstreams = UpstreamClient(clock)
        self.pool = WorkerPool(self.dispatcher, self._forward, self._record_outcome, clock)
        self.upstream_wait = UpstreamWait(self.dispatcher)
        self.handler = AnnounceHandler(
            self.table,
            access_list(spec.torrents),
            announce_settings(spec.announces),
            self.dispatcher.handle_announce,
            self.upstream_wait,
        )
        self.refusals = Refusals(clock, DEGRADATIONS)
        self.handler.is_due, self.handler.on_refusal = self.dispatcher.is_due, self._record_refusal
        self.listeners = Listeners(self.handler, {PATH: StatsPage(self.status, clock)}, self.refusals, clock)
        self.full_stats = StatsPage(self.status, clock, has_details=True)
        """The `/stats` page of the health port."""
        self.grpc_handler = GrpcHandler(self.handler)
        self.largest = LargestSwarms(self.table)
        self.jobs: JobStore | None = None
        """The store of forwarding jobs in Redis, or None without a Spill."""
        self.swarms = SwarmStore(self.table, directory, spec.swarms.snapshot_interval.total_seconds(), clock)
        self.blocked = ForwarderStore(self.dispatcher, directory, clock)
        self._clock = clock

    async def open(self, forwarders: Sequence[ForwarderSpec], paused: Sequence[ForwarderSpec]) -> None:
        """Load persisted state from disk. Call this once, before any other method."""
        await asyncio.to_thread(self.swarms.load)
        self.configure(self.spec, forwarders, paused)
        self.blocked.load()

    def start(self, tasks: Supervisor) -> None:
        """Spawn the background tasks: forwarding, rebinding, snapshots and peer expiry."""
        tasks.spawn("announcer forwarding", self.pool.run)
        tasks.spawn("announcer listeners", self.listeners.run)
        tasks.spawn("announcer snapshots", self.swarms.run)
        tasks.spawn("announcer blocked forwarders", self.blocked.run)
        tasks.spawn("announcer old peers", self._expire)
        tasks.spawn("announcer forwarder log", self._log_forwarders)
        tasks.spawn("announcer job warnings", self._log_job_warnings)

    def persist_jobs(self, spill: Spill, tasks: Supervisor) -> None:
        """Start saving the forwarding jobs in Redis, so that they survive a restart."""
        self.jobs = JobStore(self.dispatcher, spill, self._clock, overflow=self._overflow_enabled)
        self.handler.backpressure = self.jobs.backpressure
        tasks.spawn("announcer jobs", self.jobs.run)

    def configure(
        self, spec: AnnouncerSpec, forwarders: Sequence[ForwarderSpec], paused: Sequence[ForwarderSpec]
    ) -> None:
        """Apply new settings to the announcer's components. Unchanged components keep their state.

        This does not bind the HTTP and UDP listeners; `listen` does that.
        """
        self.spec, self.paused = spec, list(paused)
        self.table.limits = swarm_limits(spec.swarms)
        self.handler.access = access_list(spec.torrents)
        self.handler.trusted_clients = trusted_clients(spec.announces)
        settings = announce_settings(spec.announces)
        if settings != self.handler.settings:
            self.handler.settings = settings
        self.listeners.connection_ids.lifetime = round(spec.announces.connection_id_lifetime.total_seconds())
        self.swarms.interval = spec.swarms.snapshot_interval.total_seconds()
        self.dispatcher.configure(forwarding_settings(spec), forwarders, self._clock.monotonic(), paused)
        if self.jobs:
            self.jobs.overflow = self._overflow_enabled

    async def listen(self, address: str) -> dict[str, str]:
        """Bind the HTTP and UDP listeners, and return the bind errors by protocol.

        `address` is the IP address for a listener whose spec sets none.
        """
        listeners, clients = self.spec.listeners, self.spec.announces
        addresses = ListenAddresses(_listen_address(listeners.http, address), _listen_address(listeners.udp, address))
        return await self.listeners.listen(addresses, trusted_proxies(clients), http_limits(clients))

    def forwarders(self) -> list[ForwarderStatus]:
        """Return the status of every unpaused forwarder."""
        return forwarder_statuses(self.dispatcher, self._clock.monotonic())

    def disabled(self) -> list[ForwarderStatus]:
        """Return the status of the disabled forwarders."""
        return [status for status in self.forwarders() if status.condition is ForwarderCondition.DISABLED]

    def queue(self) -> QueueStatus:
        """Return the status of forwarding to upstream trackers: its job queue, retry schedule and worker tasks."""
        return self.pool.status()

    async def sync(self) -> None:
        """Wait until the current forwarding jobs are saved in Redis, for at most `SYNC_TIMEOUT` seconds."""
        with suppress(TimeoutError):
            async with asyncio.timeout(SYNC_TIMEOUT):
                await self.dispatcher.jobs.observer.sync()

    @property
    def spilled(self) -> int:
        """Number of forwarding jobs that wait in Redis because they did not fit in the in-memory queue."""
        return self.jobs.spilled if self.jobs else 0

    @property
    def request_counters(self) -> dict[str, RequestCounters]:
        """Request counters by protocol."""
        return {
            "http": self.listeners.http_handler.counters,
            "udp": self.listeners.udp_handler.counters,
            "grpc": self.grpc_handler.counters,
        }

    def status(self) -> TrackerStatus:
        """Return the data for the `/stats` page."""
        return TrackerStatus(
            self.spec,
            self.queue(),
            self.spilled,
            self.forwarders(),
            self.paused,
            self.table.peers,
            len(self.table),
            [
                (info_hash, swarm)
                for info_hash, swarm in self.largest.swarms()
                if self.handler.access.permits(info_hash)
            ],
            self.request_counters,
            self.listeners.connections,
            float(self.handler.settings.min_interval),
        )

    async def close(self, tasks: Supervisor) -> None:
        """Stop all components and persist their state."""
        await self.upstream_wait.close()
        await self.listeners.stop()
        await self.pool.finish(SHUTDOWN_GRACE)
        await tasks.close()
        if self.jobs:
            await self.jobs.close()
        await self.blocked.save()
        await self.swarms.save()
        await self.upstreams.close()

    @property
    def _overflow_enabled(self) -> bool:
        return self.spec.forwarding.overflow is QueueOverflow.SPILL

    def _record_refusal(self, reason: str, problem: str, address: bytes) -> None:
        self.refusals.record(reason, problem, str(ip_address(address)))

    async def _forward(self, spec: ForwarderSpec, announce: Announce) -> Outcome:
        # The response serves all clients of the torrent until its next turn, however few peers this one wants.
        numwant = None if announce.numwant is None else max(announce.numwant, MIN_NUMWANT)
        return await self.upstreams.announce(
            spec, replace(announce, numwant=numwant, via=announce.via + self.handler.id)
        )

    def _record_outcome(self, announce: Announce, forwarder: str, outcome: Outcome) -> None:
        if isinstance(outcome, UpstreamResponse):
            peers, peers6 = self._real_peers(announce, forwarder, outcome)
            generation = CacheGeneration(peers, peers6, outcome.complete or 0, outcome.incomplete or 0)
            now = self._clock.monotonic()
            self.table.add_upstream_peers(announce.info_hash, generation, now)
            # A job can outlast its swarm in a crash. Nothing is cached then, so the next client has to ask again.
            if self.table.get(announce.info_hash) is None and (state := self.dispatcher.forwarders.get(forwarder)):
                self.dispatcher.eligibility.make_due(announce.info_hash, state, now)
        self.upstream_wait.request_ended(announce.info_hash)

    def _real_peers(self, announce: Announce, name: str, response: UpstreamResponse) -> tuple[bytes, bytes]:
        """Return the IPv4 and IPv6 peers of an upstream response, without false entries.

        A tracker creates those by listing our forwarded announces under this announcer's address.
        """
        addresses, swarm = set(response.own_addresses), self.table.get_or_empty(announce.info_hash)
        if forwarder := self.dispatcher.forwarders.get(name):
            forwarder.seen_as = sole_echo(announce, response) or forwarder.seen_as
            addresses |= {forwarder.seen_as, packed(forwarder.spec.ip) if forwarder.spec.ip else b""}

        def is_ours(port: int) -> bool:
            return port == announce.port or swarm.has_port(port)

        return without_echoes(response.peers, 6, addresses, is_ours), without_echoes(
            response.peers6, 18, addresses, is_ours
        )

    async def _log_forwarders(self) -> None:
        forwarder_log = ForwarderLog()
        while True:
            await self._clock.sleep(FORWARDER_LOG_INTERVAL)
            forwarder_log.report(self.dispatcher.forwarders.all(), self._clock.monotonic())

    async def _log_job_warnings(self) -> None:
        jobs, discarded, absent = self.dispatcher.jobs, 0, set[str]()
        dropped = 0
        while True:
            await self._clock.sleep(REPORT_INTERVAL)
            if names := jobs.detached.forwarders - absent:
                log.warning("jobs are retained for absent or paused forwarders", forwarders=sorted(names))
            if count := jobs.counters.discarded - discarded:
                log.warning("waiting jobs were discarded: too old, not due, blocked, or over the limit", jobs=count)
            if count := jobs.counters.dropped_full - dropped:
                remedy = "raise spec.forwarding.queueSize, or remove the forwarders that are slow or failing"
                log.warning("jobs were dropped: the queue or the retry schedule is full", jobs=count, remedy=remedy)
            dropped = jobs.counters.dropped_full
            discarded, absent = jobs.counters.discarded, set(jobs.detached.forwarders)

    async def _expire(self) -> None:
        while True:
            await self._clock.sleep(EXPIRY_INTERVAL)
            self.table.expire(self._clock.monotonic())
            self.table.is_out_of_memory = PROCESS.pressure() is Pressure.CRITICAL
            self.largest.scan()


def _listen_address(listener: TrackerListener, address: str) -> Address | None:
    return Address(listener.address or address, listener.port) if listener.enabled else None
