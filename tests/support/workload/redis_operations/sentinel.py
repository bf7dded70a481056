"""A master with two replicas, under three Sentinels."""

import asyncio

from support.peers.valkey import SERVICE, new_valkey
from support.spill.failover import sentinel_url
from support.workload.redis_operations.deployment import (
    DISTURBED_SECONDS,
    Deployment,
    cut_off,
    erase_volume,
    reconnect,
    replication,
    until,
)
from support.workload.redis_operations.gateway import UNSAFE

DOWN_AFTER_MS = 30_000
FAILOVER_TIMEOUT_MS = 10_000
STALL_SECONDS = 12
"""Longer than a service holds a write."""


class SentinelDeployment(Deployment):
    async def create(self, stack):
        """Prepare the servers without starting them, and return the URL."""
        self.servers = [await stack.enter_async_context(new_valkey()) for _ in range(3)]
        self.sentinels = [await stack.enter_async_context(new_valkey("--sentinel")) for _ in range(3)]
        self.processes = [*self.sentinels, *self.servers]
        self.master, *self.replicas = self.servers
        return sentinel_url(self.sentinels)

    async def install(self):
        await self.start_everything()

    async def start(self, server):
        if server in self.servers:
            server.options = [] if server is self.master else ["--replicaof", f"127.0.0.1 {self.master.port}"]
            await server.start()
            return
        configuration = server.directory / "sentinel.conf"
        if not configuration.exists():  # It names the first master, which may have been replaced since.
            configuration.write_text(
                f"sentinel monitor {SERVICE} 127.0.0.1 {self.servers[0].port} 2\n"
                f"sentinel down-after-milliseconds {SERVICE} {DOWN_AFTER_MS}\n"
                f"sentinel failover-timeout {SERVICE} {FAILOVER_TIMEOUT_MS}\n"
            )
        server.launch(configuration)
        await until(server.answers)

    async def settle(self):
        await until(self._is_healthy)

    async def _is_healthy(self):
        reports = [await each.command("SENTINEL MASTER", SERVICE) for each in self.sentinels]
        self.master = next(each for each in self.servers if each.port == reports[0]["port"])
        self.replicas = [each for each in self.servers if each is not self.master]
        for report in reports:
            view = (report["port"], report["flags"], report["num-slaves"], report["num-other-sentinels"])
            assert view == (self.master.port, "master", 2, 2), report
        for replica in self.replicas:
            info = await replication(replica)
            assert (info.get("master_port"), info.get("master_link_status")) == (self.master.port, "up"), info
        return True

    async def _configure(self, option, value):
        for each in self.sentinels:
            await each.command("SENTINEL", "SET", SERVICE, option, value)

    async def _begin_failover(self):
        leader = self.random.choice(self.sentinels)
        await until(lambda: leader.command("SENTINEL", "FAILOVER", SERVICE))
        return leader

    async def _await_promotion(self):
        async def promoted():
            report = await self.sentinels[0].command("SENTINEL MASTER", SERVICE)
            return next((each for each in self.replicas if each.port == report["port"]), None)

        self.master = await until(promoted)

    async def fail_over(self):
        has_warned = UNSAFE in await self.gateway.warnings()
        await self._begin_failover()
        await self._await_promotion()
        return has_warned

    async def stall_failover(self):
        await self._configure("failover-timeout", 600_000)
        for each in self.replicas:
            await each.command("ACL", "SETUSER", "default", "-slaveof", "-replicaof")
        leader = await self._begin_failover()
        await asyncio.sleep(STALL_SECONDS)
        await self.gateway.assert_writes()
        await self.gateway.restart()
        await self.gateway.assert_writes()
        assert (await leader.command("SENTINEL MASTER", SERVICE))["failover-state"] == "wait_promotion"
        for each in self.replicas:
            await each.command("ACL", "SETUSER", "default", "+@all")
        await self._configure("failover-timeout", FAILOVER_TIMEOUT_MS)

    async def fail_over_during_resynchronization(self):
        old = self.master
        await old.command("CONFIG", "SET", "repl-diskless-sync-delay", 600)
        for each in self.replicas:
            await self.restart(each)
        await self.gateway.assert_writes()
        await asyncio.sleep(DISTURBED_SECONDS)
        has_warned = await self.fail_over()
        await until(lambda: old.command("CONFIG", "SET", "repl-diskless-sync-delay", 0))
        return has_warned

    async def cut_off_replica(self):
        replica = self.random.choice(self.replicas)
        await cut_off(replica)
        await self.gateway.assert_writes()
        await self.gateway.assert_warns()
        has_warned = self.random.random() < 0.5 and await self.fail_over()
        await reconnect(replica)
        return has_warned

    async def restart_replica_without_volume(self):
        await self.restart(self.random.choice(self.replicas), keeps_volume=False)

    async def restart_sentinel_without_volume(self):
        await self.restart(self.random.choice(self.sentinels), keeps_volume=False)

    async def restart_master_without_volume(self):
        await self.restart(self.master, keeps_volume=False)
        return True  # The replicas copy the empty master.

    async def replace_master(self):
        """All replicas have the confirmed writes, so even this unplanned failover loses none."""
        has_warned = UNSAFE in await self.gateway.warnings()
        old = self.master
        await old.kill()
        erase_volume(old)
        await self._configure("down-after-milliseconds", 3000)
        await self._await_promotion()
        await self._configure("down-after-milliseconds", DOWN_AFTER_MS)
        await self.start(old)
        return has_warned
