"""Checks the Redis servers periodically for problems, so that they are reported before a write fails."""

import asyncio
from contextlib import suppress
from typing import NoReturn

from redis.exceptions import ResponseError

from forebay.api.spill_usage import REWRITE_REASON, VOLUME_REMEDY
from forebay.spill.errors import SpillError
from forebay.spill.redis.health import PROBE_INTERVAL
from forebay.spill.redis.replies import parse_info
from forebay.spill.redis.server import RedisServer
from forebay.spill.redis.session import SKIP_SETTING, Channel
from forebay.spill.redis.topology import Topology

FAILOVER_REASON = "SpillFailoverUnsafe"
SURPLUS_REASON = "SpillFailoverUnverified"
SYNC_REASON = "SpillSyncSlow"
UNVERIFIED_REASON = "SpillSyncUnverified"
CONFIRMATIONS_REASON = "SpillConfirmationsSlow"


class ServerWatch:
    """Checks all servers for disk and failover problems, and keeps the latest findings."""

    def __init__(self, topology: Topology, *, always_durable: bool, confirms_samples: bool) -> None:
        self.disk_problem = ""
        """An error message while a Redis server cannot save to disk and so refuses all writes; otherwise ""."""
        self._disk_warnings: dict[str, str] = {}
        self._topology = topology
        self._always_durable = always_durable
        self._confirms_samples = confirms_samples

    @property
    def warnings(self) -> dict[str, str]:
        """The current warnings about the Redis servers, as messages keyed by a reason code.

        The risk that a failover loses writes is evaluated on each call, so it is reported before any write is exposed
        to it.
        """
        found = dict(self._disk_warnings)
        for server in self._topology.servers():
            if server.available and (risk := server.session().failover_risk):
                if risk.is_surplus_entry:
                    found[SURPLUS_REASON] = f"all known replicas are current, but {risk.description}"
                else:
                    found[FAILOVER_REASON] = f"a planned failover can lose confirmed writes, because {risk.description}"
        return found

    async def run(self) -> NoReturn:
        """Examine the servers until cancelled."""
        while True:
            await asyncio.sleep(PROBE_INTERVAL)
            warnings: dict[str, str] = {}
            disk_problem = ""
            for server in list(self._topology.servers()):
                with suppress(SpillError):
                    persistence = await _read_persistence(server)
                    if persistence.get("aof_last_write_status") == "err":
                        disk_problem = f"{server} cannot write its append-only file: {VOLUME_REMEDY}"
                    warnings |= await self._warnings_of(server, persistence)
            self._disk_warnings = warnings
            self.disk_problem = disk_problem

    async def _warnings_of(self, server: RedisServer, persistence: dict[str, str]) -> dict[str, str]:
        found = {}
        if persistence.get("aof_last_bgrewrite_status") == "err":
            problem = f"{server} could not rewrite its append-only file, which grows until all writes fail"
            found[REWRITE_REASON] = f"{problem}: {VOLUME_REMEDY}"
        if self._always_durable:
            found |= await _sync_warnings(server, has_log=persistence.get("aof_enabled") != "0")
        if self._confirms_samples and server.session().is_sync_slow:
            found |= await _confirmation_warnings(server)
        return found


async def _confirmation_warnings(server: RedisServer) -> dict[str, str]:
    """Return a warning, keyed by its reason, that says why durable subscriptions wait long for the disk."""
    session = server.session()
    appendfsync = await session.appendfsync()
    if not session.is_sync_slow:
        return {}  # The settings have just changed.
    if appendfsync == "everysec":
        cause = "syncs once a second: set appendfsync to always on the server"
        cause += f", and {SKIP_SETTING} to no" if session.skips_syncs else ""
    elif session.skips_syncs:
        cause = f"syncs nothing during a snapshot or rewrite: set {SKIP_SETTING} to no on the server"
    elif appendfsync == "always":
        cause = "is slow to sync each write: give it a faster disk, or a faster connection"
    else:
        cause = "may sync only once a second: set appendfsync to always on the server, and grant the user +config|get"
    effect = "deliver, drained and Shovels wait for the disk if a durable subscription matches their URI"
    return {CONFIRMATIONS_REASON: f"{effect}, and {server} {cause}"}


async def _sync_warnings(server: RedisServer, *, has_log: bool) -> dict[str, str]:
    """Return a warning, keyed by its reason, if a Redis server does not suit `durability: always`.

    That is the case if its writes are slow, or are not certain to be on disk when it confirms them.
    """
    session = server.session()
    appendfsync = await session.appendfsync()
    but = f"spec.durability is always, but {server}"
    otherwise = "or remove spec.durability"
    if not has_log:
        return {UNVERIFIED_REASON: f"{but} has no append-only file: set appendonly to yes on the server, {otherwise}"}
    if appendfsync not in ("always", ""):
        problem = f"{but} has appendfsync {appendfsync}, so writes are slow or unsynced"
        return {SYNC_REASON: f"{problem}: set appendfsync to always on the server, {otherwise}"}
    if session.skips_syncs:
        problem = f"{but} syncs nothing during a snapshot or rewrite, so writes are slow or unsynced"
        return {SYNC_REASON: f"{problem}: set {SKIP_SETTING} to no on the server, {otherwise}"}
    if not (appendfsync or session.waits_for_syncs):
        problem = f"{but} hides its appendfsync, and can confirm writes before they are synced unless that is always"
        without_config = (
            "If the server has no CONFIG command, use Redis 8 or later, "
            "or configure appendfsync always on the server and then set spec.durability to everysec"
        )
        return {UNVERIFIED_REASON: f"{problem}: grant the Redis user +config|get. {without_config}"}
    return {}


async def _read_persistence(server: RedisServer) -> dict[str, str]:
    (reply,) = await server.session().run(Channel.WORK, [("INFO", "persistence")])
    return {} if isinstance(reply, ResponseError) else parse_info(reply)
