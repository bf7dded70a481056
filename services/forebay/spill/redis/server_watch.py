"""Looks regularly for problems of the Redis servers that no write has met yet."""

import asyncio
from contextlib import suppress
from typing import NoReturn

from redis.exceptions import ResponseError

from forebay.spill.errors import SpillError
from forebay.spill.redis.health import PROBE_INTERVAL
from forebay.spill.redis.replies import parse_info
from forebay.spill.redis.server import RedisServer
from forebay.spill.redis.session import Channel
from forebay.spill.redis.topology import Topology
from forebay.util.spill_usage import REWRITE_REASON, VOLUME_REMEDY

FAILOVER_REASON = "SpillFailoverUnsafe"
SYNC_REASON = "SpillSyncSlow"


class ServerWatch:
    """Keeps the latest findings of all servers."""

    def __init__(self, topology: Topology, *, always_durable: bool) -> None:
        self.warnings: dict[str, str] = {}
        """The message for each reason."""
        self.disk_problem = ""
        """Set while a server cannot save, and therefore refuses all writes."""
        self._topology = topology
        self._always_durable = always_durable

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
            self.warnings = warnings
            self.disk_problem = disk_problem

    async def _warnings_of(self, server: RedisServer, persistence: dict[str, str]) -> dict[str, str]:
        session = server.session()
        found = {}
        if persistence.get("aof_last_bgrewrite_status") == "err":
            problem = f"{server} could not rewrite its append-only file, which grows until all writes fail"
            found[REWRITE_REASON] = f"{problem}: {VOLUME_REMEDY}"
        if risk := session.failover_risk:
            found[FAILOVER_REASON] = f"a planned failover can lose the last confirmed writes, because {risk}"
        if self._always_durable and await session.syncs_slowly():
            problem = (
                f"spec.durability is always, but {server} syncs about once a second, so writes are slow or unsynced"
            )
            found[SYNC_REASON] = f"{problem}: set appendfsync to always on the server, or spec.durability to everysec"
        return found


async def _read_persistence(server: RedisServer) -> dict[str, str]:
    (reply,) = await server.session().run(Channel.WORK, [("INFO", "persistence")])
    return {} if isinstance(reply, ResponseError) else parse_info(reply)
