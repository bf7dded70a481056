"""A cluster of three masters with one replica each."""

import asyncio
from contextlib import suppress
from functools import partial

from redis.exceptions import ResponseError

from forebay.spill.keys import hash_slot
from support.peers.valkey import FAILURE_TIMEOUT_MS, Cluster, new_valkey, set_node_timeout
from support.workload.redis_operations.deployment import (
    DISTURBED_SECONDS,
    Deployment,
    cut_off,
    erase_volume,
    reconnect,
    replication,
    until,
)

OPTIONS = (
    *("--cluster-enabled", "yes"),
    *("--cluster-node-timeout", FAILURE_TIMEOUT_MS),
    *("--cluster-allow-replica-migration", "no"),
    *("--cluster-replica-validity-factor", 0),
)


async def node_id(node):
    return (await node.command("CLUSTER", "MYID")).decode()


async def is_master(node):
    return (await replication(node))["role"] == "master"


class ClusterDeployment(Deployment):
    async def create(self, stack):
        """Prepare the servers without starting them, and return the URL."""
        self.processes = [await stack.enter_async_context(new_valkey(*OPTIONS)) for _ in range(6)]
        self.cluster = Cluster(self.processes[:3], self.processes[3:])
        return self.cluster.url

    async def install(self):
        await self.start_everything()
        await asyncio.sleep(DISTURBED_SECONDS)
        await set_node_timeout(self.processes, 3000)  # Gossip spreads faster.
        await self.cluster.join()
        await set_node_timeout(self.processes, FAILURE_TIMEOUT_MS)

    async def settle(self):
        await until(self._is_healthy)

    async def _is_healthy(self):
        infos = {each: await replication(each) for each in self.processes}
        masters = [each for each, info in infos.items() if info["role"] == "master"]
        replicas = [each for each, info in infos.items() if info.get("master_link_status") == "up"]
        assert len(masters) == len(replicas) == 3, infos
        self.cluster = Cluster(masters, replicas)
        ports = {each.port for each in masters}
        for each in self.processes:
            slots = await each.command("CLUSTER", "SLOTS")
            assert {master[1] for _, _, master, *_ in slots} == ports, slots
            assert all(len(entry) == 4 for entry in slots), slots
        holders = [each for each in masters if await each.command("KEYS", "*:V")]
        self.master = (holders or masters)[0]
        self.replicas = [each for each in replicas if infos[each]["master_port"] == self.master.port]
        return await self.cluster.whole()

    async def _rejoin(self, node, old_id, master):
        """Make a node that has lost its volume a replica again."""
        await asyncio.sleep(DISTURBED_SECONDS)
        for each in self.processes:
            with suppress(ResponseError):  # The node itself does not know that ID, and gossip informs others.
                await each.command("CLUSTER", "FORGET", old_id)
        for each in self.processes:
            if each is not node:
                await node.command("CLUSTER", "MEET", "127.0.0.1", each.port, each.cluster_port)
        await until(partial(node.command, "CLUSTER", "REPLICATE", await node_id(master)))

    async def fail_over(self):
        [replica] = self.replicas

        async def is_promoted():
            if await is_master(replica):
                return True
            await replica.command("CLUSTER", "FAILOVER")  # An attempt times out after five seconds.
            await asyncio.sleep(DISTURBED_SECONDS)
            return False

        await until(is_promoted)

    async def stall_failover(self):
        """The master pauses its writes for a replica that cannot catch up, until the failover times out."""
        [replica] = self.replicas
        await cut_off(replica)
        await self.gateway.assert_writes()
        await replica.command("CLUSTER", "FAILOVER")
        await asyncio.sleep(DISTURBED_SECONDS)
        await self.gateway.assert_writes()
        await reconnect(replica)

    async def cut_off_replica(self):
        [replica] = self.replicas
        await cut_off(replica)
        await self.gateway.assert_writes()
        await reconnect(replica)

    async def reshard(self):
        for slot in sorted({hash_slot(key.decode()) for key in await self.master.command("KEYS", "*")}):
            target = self.random.choice([each for each in self.cluster.masters if each is not self.master])
            await self.cluster.move_slot(slot, target)

    async def restart_replica_without_volume(self):
        [replica] = self.replicas
        old_id = await node_id(replica)
        await self.restart(replica, keeps_volume=False)
        await self._rejoin(replica, old_id, self.master)

    async def replace_master(self):
        """The master returns at once and knows nothing. Writes must resume before it is part of the cluster again."""
        old, [replica] = self.master, self.replicas
        old_id = await node_id(old)
        await old.kill()
        erase_volume(old)
        await old.start()
        with suppress(ResponseError):  # The cluster may have promoted it already.
            await replica.command("CLUSTER", "FAILOVER", "TAKEOVER")
        await self.gateway.assert_writes()
        await self._rejoin(old, old_id, replica)
        return True  # A cluster's replica can lack the last writes.
