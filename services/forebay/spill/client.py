"""The spill client: connects a service to Redis, provides its spools and timetables, and renews their leases."""

import asyncio
from collections.abc import Callable, Iterable, Mapping
from contextlib import AbstractAsyncContextManager, suppress
from dataclasses import replace
from functools import partial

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
from forebay.spill.settings import RESTART, SpillSettings, SpoolSettings
from forebay.spill.sharing.fair_share import FairShare
from forebay.spill.sharing.fill_monitor import FillMonitor
from forebay.spill.spool.context import SpoolContext
from forebay.spill.spool.spool import Spool
from forebay.spill.timetable import Timetable
from forebay.util.spill_usage import SpillUsage, combined_usage, limited_usage


class Spill:
    """A service's client of one Redis deployment.

    Create it inside a running event loop. It connects and reconnects in the background, so neither the constructor nor
    `spool` waits for Redis or fails without it.
    """

    def __init__(self, settings: SpillSettings, service: str, uid: str, name: str = "") -> None:
        """Create the client. `service` and `uid` (of the service's resource) are the prefix of all keys.

        With `name` (`namespace/name`), a later resource of that name finds this one among its `predecessors`. Raises
        `SpillSettingsError` if the URL is invalid.
        """
        self.label: Callable[[str], str] = str
        """Returns the name by which users know an owner. Compactions report it."""
        self.metrics = SpillMetrics()
        self.losses = LossTracker()
        self.always_durable = settings.durability == "always"
        self._settings = settings
        self._service = service
        self._uid = uid
        self._registry = registry_key(service, uid)
        self._lineage = lineage_key(service, name) if name else ""
        self._adopted = adopted_key(service, uid)
        self._predecessors: dict[str, Spill] = {}
        self._lease_listeners: list[Callable[[], None]] = []
        self._spools: dict[str, Spool] = {}
        self._timetables: dict[str, Timetable] = {}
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
        self._watch = ServerWatch(self._topology, always_durable=self.always_durable)
        if settings.is_service:
            self._supervisor.spawn("spill watch", self._watch.run, RESTART)
            self._supervisor.spawn("spill fill", self._fill.run, RESTART)
            self._supervisor.spawn("spill sharing", partial(self._share.run, user_field(service, uid)), RESTART)

    @property
    def available(self) -> bool:
        """Whether all servers that hold keys are connected."""
        servers = self._topology.servers()
        return bool(servers) and all(server.available for server in servers)

    @property
    def failing_over(self) -> bool:
        """Whether a planned failover interrupts writes. Unlike an outage, it ends within seconds."""
        return any(server.failing_over for server in self._topology.servers())

    @property
    def full(self) -> bool:
        """Whether Redis refuses new entries."""
        return bool(self._health.refusal)

    @property
    def refusing(self) -> bool:
        """Whether Redis is full, or a large backlog of this service may not grow."""
        return bool(self.write_problem)

    @property
    def write_problem(self) -> str:
        """The reason that Redis refuses some or all writes, or ""."""
        return self._watch.disk_problem or self._health.recent_refusal or self._share.first_refusal

    @property
    def warnings(self) -> Mapping[str, str]:
        """The problems of the servers that refuse no writes yet, by reason."""
        return self._watch.warnings

    def refusal(self, owner: str) -> str:
        """Return why an owner's writes have been refused, or "" once they are worth another attempt."""
        owned = self._spools.get(owner) or self._timetables.get(owner)
        return self._health.refusal or (self._share.refusal(owned.lease_holder.keys) if owned else "")

    def memory_by_owner(self) -> dict[str, int]:
        """Return the approximate bytes of Redis' memory that each loaded owner takes."""
        return {each.owner: each.memory for each in self._loaded()}

    @property
    def packable_bytes(self) -> int:
        """The most that a compaction could pack in one spool."""
        return max((each.packable_bytes for each in self._packable() if isinstance(each, Spool)), default=0)

    @property
    def usage(self) -> SpillUsage:
        """How full Redis is, and what packing can do for this service's backlogs."""
        backlogs = self._packable()
        states = [each.packing_state for each in backlogs]
        tables = [each for each in backlogs if isinstance(each, Timetable)]
        limited = [
            limited_usage(each.memory_limit(), each.memory, each.packable_bytes)
            for each in tables
            if each.memory_limit()
        ]
        return combined_usage([self._fill.reading, *limited])._replace(
            packable_bytes=sum(each.packable for each in states),
            saved_bytes=sum(each.saved for each in states),
            subscription_bytes=max((each.packable_bytes for each in tables), default=0),
        )

    @property
    def problem(self) -> str:
        """The reason Redis is unusable, or "" if it is usable."""
        servers = self._topology.servers()
        if not servers:
            return self._health.problem
        return next((server.last_problem for server in servers if not server.available), "")

    def authenticate(self, url: str) -> None:
        """Use the credentials and options of a URL for new connections. Open connections stay.

        Raises `SpillSettingsError` if the URL is invalid or points to another server.
        """
        address = parse_url(url)
        if address.location != self._address.location:
            raise SpillSettingsError("url: points to another server; only credentials and options can change")
        self._address = address
        self._topology.authenticate(address)
        self._settings = replace(self._settings, url=url)
        for predecessor in self._predecessors.values():
            predecessor.authenticate(url)

    def on_lease_lost(self, listener: Callable[[], None]) -> None:
        """Call a listener after each verification that leaves an owner in need of another `load`."""
        self._lease_listeners.append(listener)

    def on_filling(self, listener: Callable[[], None]) -> None:
        """Call a listener whenever Redis has become nearly full."""
        self._fill.listen(listener)

    def on_state(self, listener: Listener) -> None:
        """Call a listener on every state change. The listener must not block or raise."""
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
        """Return the spool of an owner, creating it on first use. `settings` replaces its settings."""
        spool = self._spools.get(owner)
        if spool is None:
            lease_holder = self._new_lease_holder(owner)
            context = SpoolContext(lease_holder.keys, settings or SpoolSettings(), lease_holder, self)
            spool = self._spools[owner] = Spool(owner, context)
        elif settings:
            spool.settings = settings
        return spool

    def timetable(self, owner: str) -> Timetable:
        """Return the timetable of an owner, creating it on first use. The owner must not also have a spool."""
        if owner not in self._timetables:
            self._timetables[owner] = Timetable(owner, self._new_lease_holder(owner), self)
        return self._timetables[owner]

    async def peek(self, owner: str) -> list[bytes]:
        """Return all values of an owner's timetable, in no order, without its lease. Raises `SpillError`."""
        key = OwnerKeys(self._service, self._uid, owner).values
        return list(await self._run(key, ("HVALS", key)))

    async def owners(self) -> list[str]:
        """Return all owners that may have data in Redis.

        Raises `SpillUnavailableError` or `SpillCheckError`.
        """
        members = await self._run(self._registry, ("SMEMBERS", self._registry))
        return sorted(map(decode_owner, members))

    async def predecessors(self) -> list["Spill"]:
        """Return a client for each other UID of this name that still has owners. They close with this client.

        Raises `SpillUnavailableError` and `SpillCheckError`.
        """
        members = await self._run(self._lineage, ("SMEMBERS", self._lineage)) if self._lineage else []
        for uid in {member.decode() for member in members} - {self._uid, *self._predecessors}:
            registry = registry_key(self._service, uid)
            if await self._run(registry, ("EXISTS", registry)):
                # Another holder name: a copied data directory must not take the leases of its running original.
                settings = replace(self._settings, holder="", is_service=False)
                client = self._predecessors[uid] = Spill(settings, self._service, uid)
                client.label, client._share = self.label, self._share
                client.losses, client._lease_listeners = self.losses, self._lease_listeners
                # It lists its UID there while it holds a lease.
                client._lineage = self._adopted
            else:
                await self._run(self._lineage, ("SREM", self._lineage, uid))
                await self._run(self._adopted, ("SREM", self._adopted, uid))
        return list(self._predecessors.values())

    async def verify(self) -> None:
        """Check every loaded owner against Redis, and void the lease of those that lost data.

        Runs periodically, so that idle owners are covered. Raises `SpillError` if the registry cannot be checked.
        """
        held = [each for each in self._owned() if not each.lease_holder.expired]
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
        for each in held:
            if each.owner not in registered and not each.lease_holder.expired:
                await self.register(each.owner)

    async def _verify_periodically(self) -> None:
        while True:
            await asyncio.sleep(self._settings.lease_ttl / 3)
            with suppress(SpillError):
                await self.verify()

    async def close(self) -> None:
        """Close all connections. This releases no leases; see `Spool.release`."""
        await asyncio.gather(*(each.close() for each in self._predecessors.values()))
        await self._supervisor.close()
        await self._renewer.close()
        await self._health.close()
        await self._topology.close()

    async def register(self, owner: str) -> None:
        """Add an owner to the registry."""
        await self._record_uid()
        await self._run(self._registry, scripts.REGISTER.call([self._registry], [registry_member(owner)]))

    async def unregister(self, owner: str) -> None:
        """Remove an owner from the registry, and forget its spool or timetable."""
        await self._run(self._registry, ("SREM", self._registry, registry_member(owner)))
        self._spools.pop(owner, None)
        self._timetables.pop(owner, None)

    async def leave(self) -> None:
        """Stop counting as a user of Redis, because the service no longer exists."""
        await self._run(USERS_KEY, ("HDEL", USERS_KEY, user_field(self._service, self._uid)))
        await self._run(self._adopted, ("UNLINK", self._adopted))

    def admit(self, keys: OwnerKeys, size: Callable[[], int], nbytes: int) -> AbstractAsyncContextManager[None]:
        """Let the block add `nbytes` to an owner's memory, which `size` returns. Raises `SpillError`."""
        return self._share.admit(keys, size, nbytes)

    def refused(self, error: SpillFullError) -> None:
        """Record that Redis refused a write because it is full."""
        self._health.full(error, self._topology, lambda: [each.keys.meta for each in self._lease_holders()])

    async def joined(self, server: RedisServer, session: RedisSession) -> None:
        """Handle a new session: void the leases granted by another server process, and notify listeners."""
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
        """Handle a session that ended or could not be opened."""
        self._health.down(server, error)

    def _is_void(self, lease_holder: LeaseHolder, server: RedisServer, session: RedisSession) -> bool:
        if lease_holder.run_id in (None, session.run_id):
            return False
        try:
            return self._topology.server(lease_holder.keys.slot) is server
        except SpillError:
            return False

    def _owned(self) -> list[Spool | Timetable]:
        return [*self._spools.values(), *self._timetables.values()]

    def _loaded(self) -> list[Spool | Timetable]:
        clients = (self, *self._predecessors.values())
        return [each for client in clients for each in client._owned() if each.lease_holder.unreleased]

    def _packable(self) -> list[Spool | Timetable]:
        """Return the owners that a compaction packs. It needs their leases, and skips the spools of predecessors."""
        adopted = [table for client in self._predecessors.values() for table in client._timetables.values()]
        return [each for each in (*self._owned(), *adopted) if not each.lease_holder.expired]

    def _measure(self) -> dict[OwnerKeys, int]:
        return {each.lease_holder.keys: each.memory for each in self._loaded()}

    def _lease_holders(self) -> Iterable[LeaseHolder]:
        return [each.lease_holder for each in self._owned()]

    def _new_lease_holder(self, owner: str) -> LeaseHolder:
        return LeaseHolder(OwnerKeys(self._service, self._uid, owner), self._router, self._settings, self.metrics)

    async def _record_uid(self) -> None:
        if self._lineage:
            await self._run(self._lineage, scripts.REGISTER.call([self._lineage], [self._uid]))

    async def _run(self, key: str, command: Command) -> Reply:
        (reply,) = check_replies(await self._router.run(hash_slot(key), [command]))
        return reply


async def _verify(owned: Spool | Timetable) -> None:
    try:
        await owned.verify()
    except (SpillAnswerError, SpillCheckError):
        # A key is unreadable. The service's next `load` fails in the same way, and the service reports that.
        owned.lease_holder.invalidate()
    except SpillError:
        return


async def _any_exists(session: RedisSession, keys: list[str]) -> bool:
    replies = await session.run(Channel.WORK, [("EXISTS", key) for key in keys])
    return 1 in replies
