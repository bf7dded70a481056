"""A set of connections to one Redis server process, and the checks that the server can store a backlog safely."""

import asyncio
import math
import time
from collections.abc import Callable, Sequence
from enum import Enum
from functools import partial

from redis.exceptions import AuthenticationError, RedisError, ResponseError

from forebay.spill.errors import SpillCheckError, SpillUnavailableError
from forebay.spill.redis import scripts
from forebay.spill.redis.address import Address, Deployment, Endpoint
from forebay.spill.redis.background_sync import count_interruptions, until_background_sync
from forebay.spill.redis.cluster_identity import ClusterIdentity
from forebay.spill.redis.connection import PipelinedConnection, Send, new_connection
from forebay.spill.redis.replies import Reply, parse_info
from forebay.spill.redis.scripts import Command
from forebay.spill.redis.sentinel_link import DENIED_SECONDS
from forebay.spill.redis.sentinels import Sentinels
from forebay.spill.redis.write_guard import FailoverRisk, ReplicatedWriteGuard
from forebay.spill.settings import SpillSettings

WAITAOF_TIMEOUT = 10.0
"""Seconds allowed for syncing the append-only file; `appendfsync everysec` needs one or two."""
SLOW_SYNC_SECONDS = 0.25
SLOW_SYNCS = 3
"""Number of slow disk syncs in a row after which Redis is assumed to use `appendfsync everysec`.

This inference is used when the server does not allow reading its configuration.
"""
SLOW_WARNING_SECONDS = 300.0
"""Seconds for which a slow wait for the disk is reported after it has ended."""
SKIP_SETTING = "no-appendfsync-on-rewrite"
READ_SETTINGS: Command = ("CONFIG", "GET", "appendfsync", SKIP_SETTING)
ACL_REMEDY = "allow the user to run INFO, EVAL, EVALSHA, WAITAOF and all stream commands"
MINIMUM_VERSION = (7, 2)
MINIMUM_WITHOUT_AOF = (7, 0)
"""The oldest supported Redis version if no append-only file is required.

The Lua scripts declare script flags, which older versions do not support.
"""
EXACT_WAITAOF_VERSION = (8, 0)
"""The first Redis version in which WAITAOF replies only after the data is synced to disk, unless a rewrite begins.

Valkey and older Redis versions can reply too early: https://github.com/redis/redis/pull/13793.
"""
OPT_OUT = "or accept that with persistence: optional in the Spill"
READS = frozenset(
    {
        "EXISTS",
        "HGET",
        "HGETALL",
        "HLEN",
        "HMGET",
        "HVALS",
        "INFO",
        "SMEMBERS",
        "TIME",
        "XLEN",
        "XRANGE",
        "ZCARD",
        "ZRANGE",
    }
)
"""The read-only Redis commands. Unlike writes, they need not wait for replicas to acknowledge them."""


class Channel(Enum):
    """Selects which of the connections to a Redis server carries a batch of commands."""

    APPEND = "append"
    WORK = "work"


class RedisSession:
    """A set of three connections to the same Redis server process.

    One carries appends, one waits for disk syncs, and one carries all other commands. They are separate because WAITAOF
    blocks its connection until the sync is done. If any of them breaks, the whole session ends.
    """

    def __init__(
        self,
        address: Address,
        endpoint: Endpoint | None,
        settings: SpillSettings,
        on_ended: Callable[[], None],
        identity: Sentinels | ClusterIdentity | None = None,
    ) -> None:
        """Create an unopened session. `on_ended` is called when it ends, before any waiting caller is woken."""
        self.run_id = ""
        """ID of the server process, which changes with every restart."""
        self.waits_for_syncs = False
        """Whether this server's WAITAOF is known to wait for the disk, whatever its `appendfsync` setting."""
        self.skips_syncs = False
        """Whether the server is known to sync nothing while it writes a snapshot or rewrites its append-only file."""
        self._appendfsync = ""
        self._slow_until = -math.inf
        self._settings_denied_at = -math.inf
        self._slow_syncs = 0
        self.lost: asyncio.Future[SpillUnavailableError] = asyncio.get_running_loop().create_future()
        """Completes with the reason when the session ends."""
        self._on_ended = on_ended
        self._settings = settings
        self._address = address
        self._endpoint = endpoint
        self._identity = identity
        sentinels = identity if isinstance(identity, Sentinels) else None
        self._connections = [
            PipelinedConnection(new_connection(address, endpoint, settings), self.fail) for _ in range(3)
        ]
        self._append, self._work, self._fence = self._connections
        self._read: Send = partial(self._run, self._work)
        self._guard = (
            ReplicatedWriteGuard(sentinels, endpoint, self._read, self.fail) if sentinels and endpoint else None
        )
        self._send_work = self._writer(self._work, is_synced=False)
        self._send_append = self._writer(self._append, is_synced=settings.durability == "always" and address.persistent)
        self._send_markers = GroupCommitter(self._run_markers).run

    def _writer(self, connection: PipelinedConnection, *, is_synced: bool) -> Send:
        """Return the function with which to send write commands over `connection`.

        With `is_synced`, the function also waits until the writes are on disk. If writes are guarded against a Sentinel
        failover, it also waits for the replicas.
        """
        send: Send = partial(run_durably if is_synced else self._run, connection)
        if connection is self._append:
            send = partial(self._run_append, send)
        if self._guard:
            send = partial(self._guard.run, send)
        return GroupCommitter(send).run if is_synced or self._guard else send

    @property
    def failover_risk(self) -> FailoverRisk | None:
        """The reason why a planned Sentinel failover could currently lose confirmed writes, or None."""
        return self._guard.risk if self._guard else None

    @property
    def syncs_appends(self) -> bool:
        """Whether the reply to an append means the disk, because of `durability: always`, so that `sync` is needless.

        A server that hides its settings, and whose WAITAOF proves nothing, is trusted, with a warning.
        """
        if self._settings.durability != "always":
            return False
        return self._syncs_each_write if self._appendfsync else not self.waits_for_syncs

    @property
    def _syncs_each_write(self) -> bool:
        return self._appendfsync == "always" and not self.skips_syncs

    @property
    def is_sync_slow(self) -> bool:
        """Whether a wait for the disk is slow now, or was slow recently."""
        return time.monotonic() < self._slow_until

    def _record_settings(self, reply: Reply) -> None:
        """Record the result of `READ_SETTINGS`. Hosted servers often forbid that command, or return nothing."""
        words = [] if isinstance(reply, ResponseError) else [word.decode() for word in reply]
        settings = dict(zip(words[::2], words[1::2], strict=False))
        found = settings.get("appendfsync", ""), settings.get(SKIP_SETTING) == "yes"
        if found != (self._appendfsync, self.skips_syncs):
            self._appendfsync, self.skips_syncs = found
            self._slow_until = -math.inf

    async def appendfsync(self) -> str:
        """Read the Redis server's settings again, and return `appendfsync`, or "" if it is unknown.

        If the server does not allow reading the setting, but its recent disk syncs were slow, return `everysec`. Raises
        `SpillUnavailableError`.
        """
        if time.monotonic() >= self._settings_denied_at + DENIED_SECONDS:
            self._record_settings(*await self._read([READ_SETTINGS]))
            if self._appendfsync:
                return self._appendfsync
            self._settings_denied_at = time.monotonic()
        return "everysec" if self._slow_syncs >= SLOW_SYNCS else ""

    async def _run(self, connection: PipelinedConnection, commands: Sequence[Command]) -> list[Reply]:
        return await connection.run(commands, self._settings.answer_timeout)

    async def _run_append(self, send: Send, commands: Sequence[Command]) -> list[Reply]:
        began = time.monotonic()
        replies = await send(commands)
        is_slow = time.monotonic() - began > SLOW_SYNC_SECONDS
        self._slow_syncs = self._slow_syncs + 1 if is_slow else 0
        if self._slow_syncs >= SLOW_SYNCS and self._syncs_each_write:
            self._slow_until = time.monotonic() + SLOW_WARNING_SECONDS
        return replies

    async def open(self) -> None:
        """Open all connections and check the server.

        Raises `SpillUnavailableError` or `SpillCheckError`, leaving nothing open.
        """
        try:
            self.run_id = await self._connect()
            if self._guard:
                await self._guard.open()
        except BaseException:
            await self.close()
            raise

    async def run(self, channel: Channel, commands: Sequence[Command]) -> list[Reply]:
        """Run commands in order. Raises `SpillUnavailableError`."""
        if channel is Channel.APPEND:
            return await self._send_append(commands)
        if self._guard and all(command[0] in READS for command in commands):
            return await self._read(commands)
        return await self._send_work(commands)

    async def run_fence(self, commands: Sequence[Command]) -> list[Reply]:
        """Run commands on the connection for disk syncs, then wait until all earlier writes are on disk.

        There is no wait if the server need not keep an append-only file. Raises `SpillUnavailableError`.
        """
        if not self._address.persistent:
            return await self._run(self._fence, commands)
        return await run_durably(self._fence, commands)

    async def sync(self, marker: str) -> None:
        """Wait until all writes that the server has answered are on its disk, whatever its settings.

        `marker` is a key on this server that may be overwritten. Raises `SpillUnavailableError`.
        """
        await self.appendfsync()
        if self._syncs_each_write:
            return
        (reply,) = await self._send_markers([scripts.with_text(scripts.FENCE.call([marker]))])
        if isinstance(reply, ResponseError):
            raise SpillUnavailableError(f"cannot confirm that the entries are on disk: {reply}")

    async def _run_markers(self, commands: Sequence[Command]) -> list[Reply]:
        timer = asyncio.get_running_loop().call_later(SLOW_SYNC_SECONDS, setattr, self, "_slow_until", math.inf)
        interruptions = partial(count_interruptions, self._read, skips_syncs=self.skips_syncs)
        try:
            before = await interruptions()
            while True:
                replies = await run_durably(self._fence, commands)
                if not (self.waits_for_syncs or self._appendfsync == "always"):
                    await until_background_sync(self._read, WAITAOF_TIMEOUT)
                if (after := await interruptions()) == before:
                    return replies
                before = after
        finally:
            timer.cancel()
            self._slow_until = min(self._slow_until, time.monotonic() + SLOW_WARNING_SECONDS)

    def fail(self, error: SpillUnavailableError) -> None:
        """End the session, because a connection broke or the server is no longer a master."""
        if not self.lost.done():
            self.lost.set_result(error)
            self._on_ended()

    async def close(self) -> None:
        """Close all connections. Waiting callers get the reason for which the session ended."""
        self.fail(SpillUnavailableError("the connection to Redis was closed"))
        reason = str(self.lost.result())
        closing = [connection.close(reason) for connection in self._connections]
        if self._guard:
            closing.append(self._guard.close(reason))
        await asyncio.gather(*closing, return_exceptions=True)

    async def _connect(self) -> str:
        """Open and check all connections, and return the server's run ID."""
        seconds = self._settings.connect_timeout
        try:
            for connection in self._connections:
                async with asyncio.timeout(seconds):
                    await connection.open()
            run_ids = {await self._check(connection) for connection in self._connections}
        except AuthenticationError as error:
            user = self._address.username or "default"
            raise SpillCheckError(
                "user", user, "Redis rejects this user or its password; correct them in the URL"
            ) from error
        except RedisError as error:
            raise SpillUnavailableError(f"cannot connect to Redis: {error}") from error
        except TimeoutError as error:
            raise SpillUnavailableError(f"cannot connect to Redis: no answer within {seconds:g} s") from error
        if len(run_ids) > 1:
            raise SpillUnavailableError("Redis was restarted while connecting")
        return run_ids.pop()

    async def _check(self, connection: PipelinedConnection) -> str:
        (reply,) = await connection.run([("INFO",)], self._settings.connect_timeout)
        if isinstance(reply, ResponseError):
            raise SpillCheckError("acl", str(reply), ACL_REMEDY)
        info = parse_info(reply)
        await self._check_identity(connection, info)
        check_server(info, self._address.deployment, persistent=self._address.persistent)
        if not self._address.persistent:
            # A hosted server may hide its run id. Verification finds a loss without it.
            return info.get("run_id") or "0"
        commands: list[Command] = [READ_SETTINGS, ("WAITAOF", 0, 0, 0)]
        settings, waited = await connection.run(commands, self._settings.connect_timeout)
        if isinstance(waited, ResponseError):
            raise SpillCheckError("acl", str(waited), ACL_REMEDY)
        is_valkey = "valkey_version" in info
        self.waits_for_syncs = not is_valkey and _numbers(info["redis_version"]) >= EXACT_WAITAOF_VERSION
        self._record_settings(settings)
        check_sync(self._appendfsync)
        if not info.get("run_id"):
            raise SpillCheckError("run_id", "", f"use a server whose INFO shows it, to notice restarts, {OPT_OUT}")
        return info["run_id"]

    async def _check_identity(self, connection: PipelinedConnection, info: dict[str, str]) -> None:
        """Raise `SpillUnavailableError` if a server of another deployment has taken over the address."""
        if isinstance(self._identity, Sentinels):
            self._identity.check(info.get("run_id", ""))
        elif self._identity and self._endpoint:
            (slots,) = await connection.run([("CLUSTER", "SLOTS")], self._settings.connect_timeout)
            if isinstance(slots, ResponseError):
                raise SpillUnavailableError(f"cannot check which Redis Cluster the server belongs to: {slots}")
            self._identity.check(slots, self._endpoint)


class GroupCommitter:
    """Batches concurrent Redis writes, so that they share one wait for the disk (WAITAOF) or replicas (WAIT).

    Writes that arrive while one batch is waiting are collected, and sent together as the next batch.
    """

    def __init__(self, commit: Send) -> None:
        self._commit = commit
        self._waiting: list[tuple[Sequence[Command], asyncio.Future[list[Reply]]]] = []
        self._flushing: asyncio.Task[None] | None = None

    async def run(self, commands: Sequence[Command]) -> list[Reply]:
        """Run commands, and return once they are committed. Raises `SpillUnavailableError`."""
        future: asyncio.Future[list[Reply]] = asyncio.get_running_loop().create_future()
        self._waiting.append((commands, future))
        if self._flushing is None or self._flushing.done():
            self._flushing = asyncio.create_task(self._flush())
        return await future

    async def _flush(self) -> None:
        while self._waiting:
            batch, self._waiting = self._waiting, []
            try:
                replies = await self._commit([command for commands, _ in batch for command in commands])
            except SpillUnavailableError as error:
                _fail(batch, error)
            else:
                _resolve(batch, replies)


async def run_durably(connection: PipelinedConnection, commands: Sequence[Command]) -> list[Reply]:
    """Run commands followed by WAITAOF on the same connection. Raises `SpillUnavailableError`."""
    wait: Command = ("WAITAOF", 1, 0, int(WAITAOF_TIMEOUT * 1000))
    *replies, synced = await connection.run([*commands, wait], WAITAOF_TIMEOUT * 1.5)
    if isinstance(synced, ResponseError):
        error = SpillUnavailableError(f"Redis rejected WAITAOF: {synced}")
        # WAITAOF worked at connect time. The checks of the next session report which setting changed.
        connection.fail(error)
        raise error
    if synced[0] < 1:
        raise SpillUnavailableError(f"Redis did not sync its append-only file within {WAITAOF_TIMEOUT:g} s")
    return replies


Batch = list[tuple[Sequence[Command], asyncio.Future[list[Reply]]]]


def _fail(batch: Batch, error: SpillUnavailableError) -> None:
    for _, future in batch:
        if not future.done():
            future.set_exception(error)


def _resolve(batch: Batch, replies: list[Reply]) -> None:
    remaining = iter(replies)
    for commands, future in batch:
        own = [next(remaining) for _ in commands]
        if not future.done():
            future.set_result(own)


def check_server(info: dict[str, str], deployment: Deployment, *, persistent: bool = True) -> None:
    """Check that the server does not evict data and, if `persistent`, retains it across restarts.

    Raises `SpillCheckError` if its configuration must change, and `SpillUnavailableError` if waiting may help.
    """
    version = info.get("redis_version", "")
    if persistent and _numbers(version) < MINIMUM_VERSION:
        raise SpillCheckError("redis_version", version, "use Redis or Valkey 7.2 or later, which have WAITAOF")
    if _numbers(version) < MINIMUM_WITHOUT_AOF:
        raise SpillCheckError("redis_version", version, "use Redis 7.0 or later, or Valkey")
    if info.get("loading", "0") != "0":
        raise SpillUnavailableError("Redis is still loading its data")
    if info.get("role") != "master":
        raise SpillUnavailableError(f"Redis has the role {info.get('role')!r}, not master")
    if persistent and info.get("aof_enabled") != "1":
        raise SpillCheckError(
            "appendonly", "no", f"set appendonly yes, otherwise a restart loses the backlog; {OPT_OUT}"
        )
    policy = info.get("maxmemory_policy", "")
    if policy != "noeviction" and not evicts_expiring_keys(policy):
        remedy = "set it to noeviction or a volatile-* policy, otherwise a full Redis drops the backlog"
        raise SpillCheckError("maxmemory-policy", policy, remedy)
    _check_deployment(info, deployment)


def evicts_expiring_keys(policy: str) -> bool:
    """Return whether a Redis `maxmemory-policy` evicts only keys that have an expiry time.

    Such a policy is safe for backlogs and leases, because their keys have no expiry time.
    """
    return policy.startswith("volatile-")


def check_sync(appendfsync: str) -> None:
    """Raise `SpillCheckError` if Redis has `appendfsync no`, because writes cannot then be confirmed on disk."""
    if appendfsync == "no":
        raise SpillCheckError(
            "appendfsync", "no", "set it to everysec or always, otherwise writes cannot be confirmed on disk"
        )


def _check_deployment(info: dict[str, str], deployment: Deployment) -> None:
    is_cluster = info.get("cluster_enabled") == "1"
    if is_cluster and deployment is not Deployment.CLUSTER:
        raise SpillCheckError("cluster-enabled", "yes", "use a URL of the form redis+cluster://")
    if deployment is Deployment.CLUSTER and not is_cluster:
        raise SpillCheckError("cluster-enabled", "no", "use a URL of the form redis://")


def _numbers(version: str) -> tuple[int, ...]:
    return tuple(int(part) for part in version.split(".")[:2] if part.isdigit())
