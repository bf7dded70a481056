"""The operations that are alike for Sentinel and for a cluster. One that may lose samples returns True."""

import asyncio
import shutil
from contextlib import suppress

from redis.exceptions import RedisError

from support.common.eventually import eventually
from support.peers.valkey import Valkey
from support.workload.redis_operations.gateway import Gateway

DISTURBED_SECONDS = 2


async def until(check):
    """Wait for a condition of servers that may be starting, or dropping their clients."""

    async def attempt():
        with suppress(RedisError):
            return await check()

    return await eventually(attempt, every=0.2)


async def replication(server):
    return await server.command("INFO", "replication")


def erase_volume(server):
    shutil.rmtree(server.directory)
    server.directory.mkdir()


async def cut_off(replica):
    """End its replication, while it still answers everybody else."""
    await replica.command("CONFIG", "SET", "masteruser", "unknown", "masterauth", "wrong")
    await replica.command("CLIENT", "KILL", "TYPE", "master")


async def reconnect(replica):
    await until(lambda: replica.command("CONFIG", "SET", "masteruser", "", "masterauth", ""))


class Deployment:
    gateway: Gateway
    processes: list[Valkey]
    master: Valkey
    """The server that holds the subscription."""
    replicas: list[Valkey]
    """Its replicas."""

    def __init__(self, random):
        self.random = random

    async def start(self, server):
        await server.start()

    async def settle(self):
        """Wait until the deployment is healthy, and update `master` and `replicas`."""
        raise NotImplementedError

    async def start_everything(self):
        for each in self.random.sample([*self.processes, None], len(self.processes) + 1):
            await (self.start(each) if each else self.gateway.node.start())
            await asyncio.sleep(self.random.random() / 2)

    async def restart(self, server, *, keeps_volume=True):
        await server.stop()
        if not keeps_volume:
            erase_volume(server)
        await asyncio.sleep(self.random.random() * DISTURBED_SECONDS)
        await self.start(server)

    async def restart_everything(self):
        await self.gateway.node.stop()
        for each in self.processes:
            await each.stop()
        await self.start_everything()

    async def restart_replica(self):
        await self.restart(self.random.choice(self.replicas))

    async def restart_master(self):
        await self.restart(self.master)
