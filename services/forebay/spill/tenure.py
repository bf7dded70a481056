"""Tenure: an owner's lease taken, kept and given back, and scripts run under it."""

import asyncio
import secrets
from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass

from redis.exceptions import ResponseError

from forebay.runtime import Supervisor
from forebay.spill.errors import LeaseLostError, SpillCheckError, SpillUnavailableError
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
"""Seconds; the longest pause before a lease held by somebody else is asked for again."""


UNAVAILABLE = (SpillUnavailableError, SpillCheckError)


@dataclass(slots=True)
class Lease:
    """Held from `renewed` on for `ttl` seconds by the holder's own monotonic clock: Redis counts from later on."""

    token: bytes
    """Counter, nonce and run id, compared inside every script that changes something."""
    run_id: str
    """The run of Redis it was given in; void in any other."""
    renewed: float
    """When the request that renewed it last was sent, by the event loop's clock."""
    ttl: float
    writes: int = 0
    """Writes to the owner's keys that Redis has acknowledged. A lower count in Redis reveals a rollback."""

    @property
    def number(self) -> int:
        """Position among all leases of the owner."""
        return int(self.token.partition(b":")[0])

    @property
    def claim(self) -> bytes:
        """The first argument of every script that needs the lease."""
        return b"%s %d" % (self.token, self.writes)

    def expired(self, now: float) -> bool:
        """Whether Redis may have given it to somebody else by now."""
        return now >= self.renewed + self.ttl


def new_nonce() -> str:
    """What keeps two holders apart even when a counter was lost with Redis' memory."""
    return secrets.token_hex(8)


class Tenure:
    """Who holds it is the owner's only drainer, and the only one that changes its streams."""

    def __init__(self, keys: OwnerKeys, router: SlotRouter, settings: SpillSettings, metrics: SpillMetrics) -> None:
        self.keys = keys
        self._router = router
        self._ttl = settings.lease_ttl
        self._metrics = metrics
        self.result: BatchResult | None = None
        """What `run` returned last."""
        self.generation = 0
        """Of the list of segments, as the last renewal found it; 0 before."""
        self._nonce = settings.holder or new_nonce()
        self.epoch = 0
        """Raised whenever the owner's keys may differ from what this process wrote: a loss, or another holder."""
        self._lease: Lease | None = None
        self._latest: Lease | None = None

    @property
    def unreleased(self) -> bool:
        """Whether a lease was taken and not given back, even if it was lost since."""
        return self._latest is not None

    @property
    def run_id(self) -> str | None:
        """The run of Redis the lease was given in; None without a lease."""
        return self._lease.run_id if self._lease else None

    @property
    def expired(self) -> bool:
        """Whether there is no lease, or somebody else may have it by now."""
        return self._lease is None or self._lease.expired(asyncio.get_running_loop().time())

    @property
    def token(self) -> bytes:
        """What scripts compare. Raises `LeaseLostError` when there is no lease, or it may have run out."""
        return self.require().claim

    async def acquire(self) -> Sequence[bytes]:
        """Take the lease, waiting for a holder's to run out. Returns the fields of `meta`.

        Raises `SpillUnavailableError` and `SpillCheckError`.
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
        """Check the fields of `meta` as the scripts do. Raises `LeaseLostError`."""
        lease, fields = self.require(), hash_fields(meta)
        writes = int(fields.get(b"writes", 0))
        if fields.get(b"lease") != lease.token or writes < lease.writes:
            self.void()
            raise LeaseLostError(f"{self.keys.prefix} has another holder, or Redis lost data: load the spool again")
        lease.writes = writes

    def invalidate(self) -> None:
        """Void the lease because data is missing, so that the service loads the owner again."""
        self.epoch += 1
        self.void()

    async def run(self, commands: Sequence[Command], channel: Channel = Channel.WORK) -> BatchResult:
        """Run commands in the run of Redis that gave the lease.

        Raises `LeaseLostError` when a script says so, `SpillUnavailableError` and `SpillCheckError`.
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
                    f"{self.keys.prefix} has another holder, its lease expired or Redis lost data: load the spool again"
                )
            if command[0] == "EVALSHA" and not isinstance(reply, ResponseError):
                lease.writes += 1
        return result

    async def release(self) -> None:
        """Give the lease back, so that the next holder need not wait."""
        if self._lease is None:
            return
        check_replies(await self.run([scripts.RELEASE.call([self.keys.meta], [self.token])]))
        self.end()

    def end(self) -> None:
        """The lease was given back, or went with all else of the owner."""
        self._lease = self._latest = None

    def void(self) -> None:
        """The lease was lost."""
        if self._lease:
            self._metrics.leases_lost += 1
        self._lease = None

    def renewal(self, lease: Lease) -> Command:
        """The command that renews a lease."""
        return scripts.RENEW.call([self.keys.meta], [lease.claim, _milliseconds(self._ttl)])

    def renewed(self, lease: Lease, reply: Reply, sent: float) -> None:
        """The answer to a renewal that was sent at that time of the loop's clock."""
        if isinstance(reply, ResponseError):
            return
        if reply[0] == b"OK":
            lease.renewed = sent
            self.generation = int(reply[1])
        elif self._lease is lease:
            self.void()

    def require(self) -> Lease:
        """The lease. Raises `LeaseLostError` when there is none, or it may have run out."""
        if self._lease and self._lease.expired(asyncio.get_running_loop().time()):
            self.void()
        if self._lease is None:
            raise LeaseLostError(f"{self.keys.prefix} is not held: load the spool again")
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


class Renewer:
    """Works in the background; a lease that cannot be renewed in time ends by itself."""

    def __init__(
        self, topology: Topology, router: SlotRouter, holders: Callable[[], Iterable[Tenure]], interval: float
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
            groups: dict[RedisServer, list[Tenure]] = defaultdict(list)
            for lease_holder in self._lease_holders():
                with suppress(*UNAVAILABLE):
                    groups[self._topology.server(lease_holder.keys.slot)].append(lease_holder)
            await asyncio.gather(*(self._renew(server, holders) for server, holders in groups.items()))

    async def _renew(self, server: RedisServer, holders: list[Tenure]) -> None:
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
            # The text with the first makes sure that Redis knows the script of the others.
            replies = await session.run(Channel.WORK, [with_text(first), *rest])
            for lease_holder, lease, reply in zip(held, leases, replies, strict=True):
                lease_holder.renewed(lease, reply, sent)
            outcomes = zip(held, leases, replies, strict=True)
            moved = [(lease_holder, lease) for lease_holder, lease, reply in outcomes if isinstance(reply, RETRYABLE)]
            await asyncio.gather(*(self._renew_alone(lease_holder, lease) for lease_holder, lease in moved))

    async def _renew_alone(self, lease_holder: Tenure, lease: Lease) -> None:
        """For the one whose slot has moved."""
        with suppress(LeaseLostError, *UNAVAILABLE):
            sent = asyncio.get_running_loop().time()
            result = await self._router.run(lease_holder.keys.slot, [lease_holder.renewal(lease)], run_id=lease.run_id)
            lease_holder.renewed(lease, result.replies[0], sent)
