"""Exclusive leases on the queues and schedules in Redis: acquiring, renewing and releasing them."""

import asyncio
import secrets
from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass

from redis.exceptions import ResponseError

from forebay.runtime import Supervisor
from forebay.spill.errors import RELOAD_REMEDY, LeaseLostError, SpillCheckError, SpillUnavailableError
from forebay.spill.keys import OwnerKeys
from forebay.spill.metrics import SpillMetrics
from forebay.spill.redis import scripts
from forebay.spill.redis.replies import Reply, hash_fields
from forebay.spill.redis.scripts import Command, with_text
from forebay.spill.redis.server import RedisServer
from forebay.spill.redis.session import Channel
from forebay.spill.redis.slot_router import RETRYABLE, BatchResult, SlotRouter, check_replies
from forebay.spill.redis.topology import Topology
from forebay.spill.settings import RESTART, SpillSettings

MAX_ACQUIRE_DELAY = 1.0
"""Maximum seconds between attempts to acquire a lease that has another holder."""


UNAVAILABLE = (SpillUnavailableError, SpillCheckError)


@dataclass(slots=True)
class Lease:
    """An exclusive lease on one backlog in Redis, valid for `ttl` seconds after the time `renewed`.

    The holder counts that time from sending the renewal, and Redis from receiving it. The holder therefore considers
    the lease expired before Redis can grant it to another process.
    """

    token: bytes
    """The unique ID of this lease, made of a counter, a random value and the Redis server's run ID.

    The Lua scripts with which the holder changes the backlog first check that this is still the current lease.
    """
    run_id: str
    """The run ID of the Redis process that granted the lease. The lease is invalid after a restart or failover."""
    renewed: float
    """Event loop time at which the last successful renewal was sent."""
    ttl: float
    writes: int = 0
    """Number of writes to the backlog that Redis has acknowledged.

    Redis keeps the same count. If its count is later found to be lower, Redis has lost recent writes.
    """

    @property
    def number(self) -> int:
        """The number of this lease. The leases on one backlog are numbered in the order in which they are granted."""
        return int(self.token.partition(b":")[0])

    @property
    def claim(self) -> bytes:
        """The lease's ID and its number of writes so far, encoded as one argument for a Lua script.

        Every script that requires the lease gets this as its first argument.
        """
        return b"%s %d" % (self.token, self.writes)

    def expired(self, now: float) -> bool:
        """Return whether Redis may have granted the lease to another holder by now."""
        return now >= self.renewed + self.ttl


def new_nonce() -> str:
    """Return a random ID for a process that acquires leases.

    It keeps the leases of two processes distinct even if Redis loses its lease counter and reuses a number.
    """
    return secrets.token_hex(8)


class LeaseHolder:
    """Acquires and holds the exclusive lease on one backlog in Redis.

    A service must hold the lease to consume or change the backlog. A compaction job needs no lease.
    """

    def __init__(self, keys: OwnerKeys, router: SlotRouter, settings: SpillSettings, metrics: SpillMetrics) -> None:
        self.keys = keys
        self._router = router
        self._ttl = settings.lease_ttl
        self._metrics = metrics
        self.result: BatchResult | None = None
        """The Redis replies to the latest commands sent with `run`, and the server that returned them."""
        self.generation = 0
        """The version number of the queue's list of streams, as Redis reported it at the last lease renewal.

        It is 0 before the first renewal.
        """
        self._nonce = settings.holder or new_nonce()
        self.epoch = 0
        """A counter that increases whenever the backlog in Redis may have changed unexpectedly.

        That is the case if Redis has lost data, or if another process has held the backlog's lease.
        """
        self._lease: Lease | None = None
        self._latest: Lease | None = None

    @property
    def unreleased(self) -> bool:
        """Whether this process has acquired the backlog's lease and has not released it.

        This stays true if the lease expires or is lost.
        """
        return self._latest is not None

    @property
    def run_id(self) -> str | None:
        """The run ID of the Redis process that granted the lease, or None if no lease is held."""
        return self._lease.run_id if self._lease else None

    @property
    def expired(self) -> bool:
        """Whether this process has no lease on the backlog, or has one that may have expired in Redis."""
        return self._lease is None or self._lease.expired(asyncio.get_running_loop().time())

    @property
    def token(self) -> bytes:
        """The proof that this process holds the backlog's lease, encoded as an argument for Lua scripts.

        Raises `LeaseLostError` if no lease is held, or if it may have expired.
        """
        return self.require().claim

    async def acquire(self) -> Sequence[bytes]:
        """Acquire the exclusive lease on the backlog, and return the backlog's metadata hash from Redis.

        If another process holds the lease, wait until it is free. Raises `SpillUnavailableError` or `SpillCheckError`.
        """
        loop = asyncio.get_running_loop()
        while True:
            sent = loop.time()
            run_id = self._router.run_id(self.keys.slot)
            reply = await self._try_acquire(run_id)
            if reply[0] == b"OK":
                meta: Sequence[bytes] = reply[2]
                self._begin(Lease(reply[1], run_id, sent, self._ttl, int(hash_fields(meta).get(b"writes", 0))))
                return meta
            await asyncio.sleep(min(MAX_ACQUIRE_DELAY, reply[1] / 1000))

    def _begin(self, lease: Lease) -> None:
        latest = self._latest
        if latest and (lease.number != latest.number + 1 or lease.writes < latest.writes):
            self.epoch += 1
        self._lease = self._latest = lease
        self.generation = 0

    def confirm(self, meta: Sequence[bytes]) -> None:
        """Check that this process still holds the backlog's lease, and that Redis has lost none of its writes.

        `meta` is the backlog's metadata hash, as read from Redis. Raises `LeaseLostError` if the check fails.
        """
        lease, fields = self.require(), hash_fields(meta)
        writes = int(fields.get(b"writes", 0))
        if fields.get(b"lease") != lease.token or writes < lease.writes:
            self.void()
            raise LeaseLostError(f"{self.keys.prefix} has another holder, or Redis lost data: {RELOAD_REMEDY}")
        lease.writes = writes

    def invalidate(self) -> None:
        """Give up the lease because data of this backlog in Redis is lost or unreadable.

        This forces the service to load the backlog again, and increments `epoch` so that it notices the loss.
        """
        self.epoch += 1
        self.void()

    async def run(self, commands: Sequence[Command], channel: Channel = Channel.WORK) -> BatchResult:
        """Run Redis commands for this backlog, on the same server process that granted its lease.

        Raises `LeaseLostError`, `SpillUnavailableError` or `SpillCheckError`.
        """
        lease = self.require()
        try:
            result = await self._router.run(self.keys.slot, commands, run_id=lease.run_id, channel=channel)
        except LeaseLostError:
            self.void()
            raise
        self.result = result
        for command, reply in zip(commands, result.replies, strict=True):
            if isinstance(reply, list) and reply and reply[0] == b"LOST":
                self.void()
                raise LeaseLostError(
                    f"{self.keys.prefix} has another holder, its lease expired or Redis lost data: {RELOAD_REMEDY}"
                )
            if command[0] == "EVALSHA" and not isinstance(reply, ResponseError):
                lease.writes += 1
        return result

    async def release(self) -> None:
        """Give up the backlog's lease, so that another process can acquire it without waiting for it to expire."""
        if self._lease is None:
            return
        check_replies(await self.run([scripts.RELEASE.call([self.keys.meta], [self.token])]))
        self.end()

    def end(self) -> None:
        """Forget the lease after it was released on purpose, or deleted together with its backlog."""
        self._lease = self._latest = None

    def void(self) -> None:
        """Record that this process has lost the backlog's lease, and stop using that lease."""
        if self._lease:
            self._metrics.leases_lost += 1
        self._lease = None

    def renewal(self, lease: Lease) -> Command:
        """Return the command that renews a lease."""
        return scripts.RENEW.call([self.keys.meta], [lease.claim, _milliseconds(self._ttl)])

    def renewed(self, lease: Lease, reply: Reply, sent: float) -> None:
        """Handle the reply to a renewal that was sent at event loop time `sent`."""
        if isinstance(reply, ResponseError):
            return
        if reply[0] == b"OK":
            lease.renewed = sent
            self.generation = int(reply[1])
        elif self._lease is lease:
            self.void()

    def require(self) -> Lease:
        """Return the lease. Raises `LeaseLostError` if it is missing or may have expired."""
        if self._lease and self._lease.expired(asyncio.get_running_loop().time()):
            self.void()
        if self._lease is None:
            raise LeaseLostError(f"Redis is or was unavailable: {RELOAD_REMEDY}")
        return self._lease

    async def _try_acquire(self, run_id: str) -> list[Reply]:
        command = scripts.ACQUIRE.call([self.keys.meta], [run_id, self._nonce, _milliseconds(self._ttl)])
        try:
            (reply,) = check_replies(await self._router.run(self.keys.slot, [command], run_id=run_id))
        except LeaseLostError:
            return [b"HELD", 0]
        answer: list[Reply] = reply
        return answer


def _milliseconds(seconds: float) -> int:
    return round(seconds * 1000)


class LeaseRenewer:
    """Periodically renews the leases that this process holds on backlogs in Redis, so they do not expire.

    It sends one batch of commands to each Redis server.
    """

    def __init__(
        self, topology: Topology, router: SlotRouter, holders: Callable[[], Iterable[LeaseHolder]], interval: float
    ) -> None:
        self._topology = topology
        self._router = router
        self._lease_holders = holders
        self._interval = interval
        self._supervisor = Supervisor()
        self._supervisor.spawn("spill leases", self._work, RESTART)

    async def close(self) -> None:
        """Stop renewing."""
        await self._supervisor.close()

    async def _work(self) -> None:
        while True:
            await asyncio.sleep(self._interval)
            groups: dict[RedisServer, list[LeaseHolder]] = defaultdict(list)
            for lease_holder in self._lease_holders():
                with suppress(*UNAVAILABLE):
                    groups[self._topology.server(lease_holder.keys.slot)].append(lease_holder)
            await asyncio.gather(*(self._renew(server, holders) for server, holders in groups.items()))

    async def _renew(self, server: RedisServer, holders: list[LeaseHolder]) -> None:
        with suppress(*UNAVAILABLE):
            session = server.session()
            held = [
                lease_holder
                for lease_holder in holders
                if lease_holder.run_id == session.run_id and not lease_holder.expired
            ]
            if not held:
                return
            leases = [lease_holder.require() for lease_holder in held]
            first, *rest = [lease_holder.renewal(lease) for lease_holder, lease in zip(held, leases, strict=True)]
            sent = asyncio.get_running_loop().time()
            # Sending the first as EVAL loads the script for the EVALSHA calls that follow.
            replies = await session.run(Channel.WORK, [with_text(first), *rest])
            for lease_holder, lease, reply in zip(held, leases, replies, strict=True):
                lease_holder.renewed(lease, reply, sent)
            outcomes = zip(held, leases, replies, strict=True)
            moved = [(lease_holder, lease) for lease_holder, lease, reply in outcomes if isinstance(reply, RETRYABLE)]
            await asyncio.gather(*(self._renew_alone(lease_holder, lease) for lease_holder, lease in moved))

    async def _renew_alone(self, lease_holder: LeaseHolder, lease: Lease) -> None:
        """Renew one backlog's lease with its own command, following Redis Cluster redirections.

        This is needed when the backlog's hash slot has moved to another server.
        """
        with suppress(LeaseLostError, *UNAVAILABLE):
            sent = asyncio.get_running_loop().time()
            result = await self._router.run(lease_holder.keys.slot, [lease_holder.renewal(lease)], run_id=lease.run_id)
            lease_holder.renewed(lease, result.replies[0], sent)
