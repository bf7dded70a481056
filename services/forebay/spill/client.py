"""The spill client: connects a service to Redis, provides its queues and schedules, and renews their leases."""

import asyncio
from collections.abc import Callable, Iterable, Mapping
from contextlib import AbstractAsyncContextManager, suppress
from dataclasses import replace
from functools import partial

from forebay.api.spill_usage import SpillUsage, combined_usage, limited_usage
from forebay.runtime import Supervisor
from forebay.spill.errors import SpillAnswerError, SpillCheckError, SpillError, SpillFullError, SpillSettingsError
from forebay.spill.keys import (
    USERS_KEY,
    OwnerKeys,
    adopted_key,
    decode_owner,
    hash_slot,
    lineage_key,
    registry_key,
    registry_member,
    user_field,
)
from forebay.spill.lease import LeaseHolder, LeaseRenewer
from forebay.spill.metrics import LossTracker, SpillMetrics
from forebay.spill.redis import scripts
from forebay.spill.redis.address import parse_url
from forebay.spill.redis.health import HealthMonitor, Listener
from forebay.spill.redis.replies import Reply
from forebay.spill.redis.scripts import Command
from forebay.spill.redis.server import RedisServer
from forebay.spill.redis.server_watch import ServerWatch
from forebay.spill.redis.session import Channel, RedisSession
from forebay.spill.redis.slot_router import SlotRouter, check_replies
from forebay.spill.redis.topology import Topology, new_topology
from forebay.spill.redis_table import RedisTable
from forebay.spill.settings import RESTART, SpillSettings, SpoolSettings
from forebay.spill.sharing.fair_share import FairShare
from forebay.spill.sharing.fill_monitor import FillMonitor
from forebay.spill.spool.context import SpoolContext
from forebay.spill.spool.spool import Spool


class Spill:
    """The client through which a service stores its backlogs in one Redis deployment.

    Create it inside a running event loop. It connects and reconnects in the background, so creating it or calling
    `spool` works at once, even while Redis is unreachable.
    """

    def __init__(self, settings: SpillSettings, service: str, uid: str, name: str = "") -> None:
        """Create the client. Its Redis keys are prefixed with `service` and `uid`, the UID of the resource.

        `name` is the resource's `namespace/name`. If it is given, and the resource is later recreated with a new UID,
        the new client can find this one's data through `predecessors`. Raises `SpillSettingsError` if the URL is
        invalid.
        """
        self.label: Callable[[str], str] = str
        """A function that returns the display name of a backlog's owner, such as a peer.

        Compactions report that name.
        """
        self.metrics = SpillMetrics()
        self.losses = LossTracker()
        self.always_durable = settings.durability == "always"
        self.syncs_confirmations = False
        """Whether a durable subscription confirms samples only when they are on disk."""
        self._settings = settings
        self._service = service
        self._uid = uid
        self._registry = registry_key(service, uid)
        self._lineage = lineage_key(service, name) if name else ""
        self._adopted = adopted_key(service, uid)
        self._predecessors: dict[str, Spill] = {}
        self._lease_listeners: list[Callable[[], None]] = []
        self._spools: dict[str, Spool] = {}
        self._redis_tables: dict[str, RedisTable] = {}
        self._health = HealthMonitor()
        self._joined: set[RedisServer] = set()
        self._address = parse_url(settings.url)
        self._topology: Topology = new_topology(self._address, settings, self)
        self._router = SlotRouter(self._topology, self.metrics)
        self._renewer = LeaseRenewer(self._topology, self._router, self._lease_holders, settings.lease_ttl / 3)
        self._supervisor = Supervisor()
        self._supervisor.spawn("spill verification", self._verify_periodically, RESTART)
        self._share = FairShare(self._topology, self._router, self._measure, self._health.emit)
        self._fill = FillMonitor(self._topology)
        self._watch = ServerWatch(
            self._topology, always_durable=self.always_durable, confirms_samples=service == "conduitnode"
        )
        if settings.is_service:
            self._supervisor.spawn("spill watch", self._watch.run, RESTART)
            self._supervisor.spawn("spill fill", self._fill.run, RESTART)
            self._supervisor.spawn("spill sharing", partial(self._share.run, user_field(service, uid)), RESTART)

    @property
    def available(self) -> bool:
        """Whether the client is connected to its Redis server or, in a cluster, to all masters that hold keys."""
        servers = self._topology.servers()
        return bool(servers) and all(server.available for server in servers)

    @property
    def failing_over(self) -> bool:
        """Whether Redis Sentinel is replacing a working master, or did so within the last few seconds.

        Such a planned failover interrupts writes, but unlike an outage, it normally ends within seconds.
        """
        return any(server.failing_over for server in self._topology.servers())

    @property
    def full(self) -> bool:
        """Whether Redis is currently refusing new queue entries, for example because it is at its memory limit."""
        return bool(self._health.refusal)

    @property
    def refusing(self) -> bool:
        """Whether some or all writes to Redis are being refused.

        Redis is full, cannot write to its disk, or keeps its remaining memory from one of this service's large
        backlogs.
        """
        return bool(self.write_problem)

    @property
    def write_problem(self) -> str:
        """The reason that Redis refuses some or all writes, or ""."""
        return self._watch.disk_problem or self._health.recent_refusal or self._share.first_refusal

    @property
    def warnings(self) -> Mapping[str, str]:
        """Warning messages, by reason, about Redis server problems that do not block writes yet."""
        return self._watch.warnings

    def refusal(self, owner: str) -> str:
        """Return why Redis currently refuses writes to one backlog, or "" if a write may be tried."""
        owned = self._spools.get(owner) or self._redis_tables.get(owner)
        return self._health.refusal or (self._share.refusal(owned.lease_holder.keys) if owned else "")

    def memory_by_owner(self) -> dict[str, int]:
        """Return the approximate bytes of Redis memory that each loaded backlog takes, by its owner's name."""
        return {owned.owner: owned.memory for owned in self._loaded()}

    @property
    def packable_bytes(self) -> int:
        """The largest number of bytes that a compaction job could compress in any single Redis queue."""
        return max((owned.packable_bytes for owned in self._packable() if isinstance(owned, Spool)), default=0)

    @property
    def usage(self) -> SpillUsage:
        """Redis' memory use, and statistics on the compression of this service's backlogs.

        The statistics are the bytes that compression has already saved, and the bytes that could still be compressed.
        """
        backlogs = self._packable()
        states = [backlog.packing_state for backlog in backlogs]
        tables = [backlog for backlog in backlogs if isinstance(backlog, RedisTable)]
        limited = [
            limited_usage(table.memory_limit(), table.memory, table.packable_bytes)
            for table in tables
            if table.memory_limit()
        ]
        return combined_usage([self._fill.reading, *limited])._replace(
            packable_bytes=sum(state.packable for state in states),
            saved_bytes=sum(state.saved for state in states),
            subscription_bytes=max((table.packable_bytes for table in tables), default=0),
        )

    @property
    def problem(self) -> str:
        """The reason why Redis is currently unusable, or "" if it is usable."""
        servers = self._topology.servers()
        if not servers:
            return self._health.problem
        return next((server.last_problem for server in servers if not server.available), "")

    def authenticate(self, url: str) -> None:
        """Switch to the credentials and options in the Redis URL `url` for future connections.

        Connections that are already open are not affected. Raises `SpillSettingsError` if the URL is invalid or points
        to another server.
        """
        address = parse_url(url)
        if address.location != self._address.location:
            raise SpillSettingsError("url: points to another server; only credentials and options can change")
        self._address = address
        self._topology.authenticate(address)
        self._settings = replace(self._settings, url=url)
        for predecessor in self._predecessors.values():
            predecessor.authenticate(url)

    def sync_confirmations(self, *, enabled: bool) -> None:
        """Set whether durable subscriptions confirm samples only when they are on disk, even if writes do not wait."""
        self.syncs_confirmations = enabled and self._address.persistent
        for predecessor in self._predecessors.values():
            predecessor.sync_confirmations(enabled=enabled)

    def on_lease_lost(self, listener: Callable[[], None]) -> None:
        """Register a listener that is called when a periodic check finds that a backlog's lease is lost.

        That backlog must then be loaded again.
        """
        self._lease_listeners.append(listener)

    def on_filling(self, listener: Callable[[], None]) -> None:
        """Call a listener whenever Redis has become nearly full."""
        self._fill.listen(listener)

    def on_state(self, listener: Listener) -> None:
        """Register a listener for changes in Redis' state, such as becoming available, unavailable or full.

        The listener must not block or raise.
        """
        self._health.listen(listener)

    async def ready(self) -> None:
        """Wait until Redis is available.

        Raises `SpillCheckError` if Redis is misconfigured; the client keeps reconnecting.
        """
        while not self.available:
            if self._health.check_error:
                raise self._health.check_error
            await self._health.change()

    def spool(self, owner: str, settings: SpoolSettings | None = None) -> Spool:
        """Return the Redis queue for the receiver named `owner`, such as a peer, creating it on first use.

        If `settings` is given, it replaces the queue's current settings.
        """
        spool = self._spools.get(owner)
        if spool is None:
            lease_holder = self._new_lease_holder(owner)
            context = SpoolContext(lease_holder.keys, settings or SpoolSettings(), lease_holder, self)
            spool = self._spools[owner] = Spool(owner, context)
        elif settings:
            spool.settings = settings
        return spool

    def redis_table(self, owner: str) -> RedisTable:
        """Return the Redis schedule named `owner`, creating it on first use.

        A schedule stores values in the order of their due times. The same name must not also be used for a Redis queue.
        """
        if owner not in self._redis_tables:
            self._redis_tables[owner] = RedisTable(owner, self._new_lease_holder(owner), self)
        return self._redis_tables[owner]

    async def peek(self, owner: str) -> list[bytes]:
        """Return all values stored in the Redis schedule named `owner`, in no particular order.

        This does not acquire the schedule's lease. Raises `SpillError`.
        """
        key = OwnerKeys(self._service, self._uid, owner).values
        return list(await self._run(key, ("HVALS", key)))

    async def owners(self) -> list[str]:
        """Return the names of all owners, such as peers or recipients, that may have a backlog in Redis.

        Raises `SpillUnavailableError` or `SpillCheckError`.
        """
        members = await self._run(self._registry, ("SMEMBERS", self._registry))
        return sorted(map(decode_owner, members))

    async def predecessors(self) -> list[Spill]:
        """Return clients for the data that earlier incarnations of this resource have left in Redis.

        An earlier incarnation is a resource with the same name and another UID. The returned clients are closed when
        this one is. Raises `SpillUnavailableError` and `SpillCheckError`.
        """
        members = await self._run(self._lineage, ("SMEMBERS", self._lineage)) if self._lineage else []
        for uid in {member.decode() for member in members} - {self._uid, *self._predecessors}:
            registry = registry_key(self._service, uid)
            if await self._run(registry, ("EXISTS", registry)):
                # Use another holder name: a copied data directory must not take the leases of its running original.
                settings = replace(self._settings, holder="", is_service=False)
                client = self._predecessors[uid] = Spill(settings, self._service, uid)
                client.label, client._share = self.label, self._share
                client.syncs_confirmations = self.syncs_confirmations
                client.losses, client._lease_listeners = self.losses, self._lease_listeners
                # The predecessor lists its UID among the adopted ones while it holds a lease.
                client._lineage = self._adopted
            else:
                await self._run(self._lineage, ("SREM", self._lineage, uid))
                await self._run(self._adopted, ("SREM", self._adopted, uid))
        return list(self._predecessors.values())

    async def verify(self) -> None:
        """Check whether Redis has lost data of any loaded backlog, and if so invalidate that backlog's lease.

        This runs periodically, so that losses are also noticed in idle backlogs. Raises `SpillError` if the Redis set
        that lists the backlogs cannot be checked.
        """
        held = [owned for owned in self._owned() if not owned.lease_holder.expired]
        await asyncio.gather(*map(_verify, held))
        if self.available and any(
            lease_holder.unreleased and lease_holder.expired for lease_holder in self._lease_holders()
        ):
            for listener in self._lease_listeners:
                listener()
        if not held:
            return
        await self._record_uid()
        registered = set(await self.owners())
        for owned in held:
            if owned.owner not in registered and not owned.lease_holder.expired:
                await self.register(owned.owner)

    async def _verify_periodically(self) -> None:
        while True:
            await asyncio.sleep(self._settings.lease_ttl / 3)
            with suppress(SpillError):
                await self.verify()

    async def close(self) -> None:
        """Close all connections. This releases no leases; see `Spool.release`."""
        await asyncio.gather(*(client.close() for client in self._predecessors.values()))
        await self._supervisor.close()
        await self._renewer.close()
        await self._health.close()
        await self._topology.close()

    async def register(self, owner: str) -> None:
        """Add a backlog's owner to the Redis set that lists this service's backlogs."""
        await self._record_uid()
        await self._run(self._registry, scripts.REGISTER.call([self._registry], [registry_member(owner)]))

    async def unregister(self, owner: str) -> None:
        """Remove a backlog's owner from the Redis set that lists the backlogs, and forget its queue or schedule."""
        await self._run(self._registry, ("SREM", self._registry, registry_member(owner)))
        self._spools.pop(owner, None)
        self._redis_tables.pop(owner, None)

    async def leave(self) -> None:
        """Remove this service from the list of services that share this Redis.

        Call this when the service has been deleted.
        """
        await self._run(USERS_KEY, ("HDEL", USERS_KEY, user_field(self._service, self._uid)))
        await self._run(self._adopted, ("UNLINK", self._adopted))

    def admit(self, keys: OwnerKeys, size: Callable[[], int], nbytes: int) -> AbstractAsyncContextManager[None]:
        """Return a context manager that permits a write of `nbytes` to a backlog, if Redis has room for it.

        `size` returns the backlog's current size in bytes. Raises `SpillError`, for example if a shared Redis must keep
        its remaining memory for smaller backlogs.
        """
        return self._share.admit(keys, size, nbytes)

    def refused(self, error: SpillFullError) -> None:
        """Record that Redis refused a write because it is full."""
        self._health.full(error, self._topology, lambda: [holder.keys.meta for holder in self._lease_holders()])

    async def joined(self, server: RedisServer, session: RedisSession) -> None:
        """Handle a new connection to a Redis server, and tell the listeners that the server is available.

        If the server was restarted or replaced, the leases that its previous process granted become invalid.
        """
        voided = [
            lease_holder for lease_holder in self._lease_holders() if self._is_void(lease_holder, server, session)
        ]
        if voided:
            empty = not await _any_exists(session, [lease_holder.keys.meta for lease_holder in voided])
            for lease_holder in voided:
                lease_holder.void()
            self._health.restarted(server, empty=empty)
        if server in self._joined:
            self.metrics.reconnects += 1
        self._joined.add(server)
        self._health.up(server)

    def left(self, server: RedisServer | None, error: SpillError) -> None:
        """Record that a Redis server is unavailable, because its connection ended or could not be opened."""
        self._health.down(server, error)

    def _is_void(self, lease_holder: LeaseHolder, server: RedisServer, session: RedisSession) -> bool:
        if lease_holder.run_id in (None, session.run_id):
            return False
        try:
            return self._topology.server(lease_holder.keys.slot) is server
        except SpillError:
            return False

    def _owned(self) -> list[Spool | RedisTable]:
        return [*self._spools.values(), *self._redis_tables.values()]

    def _loaded(self) -> list[Spool | RedisTable]:
        clients = (self, *self._predecessors.values())
        return [owned for client in clients for owned in client._owned() if owned.lease_holder.unreleased]

    def _packable(self) -> list[Spool | RedisTable]:
        """Return the Redis queues and schedules that a compaction job may compress.

        Only those whose lease this service holds are included. Of the data that it took over from an earlier resource
        of the same name, the schedules are included, but the queues are not.
        """
        adopted = [table for client in self._predecessors.values() for table in client._redis_tables.values()]
        return [owned for owned in (*self._owned(), *adopted) if not owned.lease_holder.expired]

    def _measure(self) -> dict[OwnerKeys, int]:
        return {owned.lease_holder.keys: owned.memory for owned in self._loaded()}

    def _lease_holders(self) -> Iterable[LeaseHolder]:
        return [owned.lease_holder for owned in self._owned()]

    def _new_lease_holder(self, owner: str) -> LeaseHolder:
        return LeaseHolder(OwnerKeys(self._service, self._uid, owner), self._router, self._settings, self.metrics)

    async def _record_uid(self) -> None:
        if self._lineage:
            await self._run(self._lineage, scripts.REGISTER.call([self._lineage], [self._uid]))

    async def _run(self, key: str, command: Command) -> Reply:
        (reply,) = check_replies(await self._router.run(hash_slot(key), [command]))
        return reply


async def _verify(owned: Spool | RedisTable) -> None:
    try:
        await owned.verify()
    except SpillAnswerError, SpillCheckError:
        # A key is unreadable. The service's next `load` fails in the same way, and the service reports that.
        owned.lease_holder.invalidate()
    except SpillError:
        return


async def _any_exists(session: RedisSession, keys: list[str]) -> bool:
    replies = await session.run(Channel.WORK, [("EXISTS", key) for key in keys])
    return 1 in replies
