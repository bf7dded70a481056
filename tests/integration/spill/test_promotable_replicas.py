"""A service warns of the replicas that a real Sentinel could promote, and of no others."""

import asyncio
from contextlib import closing

import pytest

from integration.spill.conftest import connect
from support.common.eventually import eventually
from support.peers.valkey import SERVICE
from support.spill.failover import run_replicated
from support.suite.cases import long_except
from support.workload.redis_operations.deployment import cut_off

pytestmark = pytest.mark.slow


async def risk(spill):
    await spill.register("peer")
    return spill.warnings.get("SpillFailoverUnsafe", "")


async def has_risk(spill, text):
    return text in await risk(spill)


async def is_safe(spill):
    return not await risk(spill)


async def has_one_replica(master):
    return (await master.command("INFO", "replication"))["connected_slaves"] == 1


async def test_replica_with_priority_zero_causes_no_warning(any_server):
    async with run_replicated("--replica-priority", 0) as redis, connect(redis.url) as spill:
        await cut_off(redis.replicas[0])
        await eventually(lambda: is_safe(spill))


@pytest.mark.parametrize("remedy", ["+sentinel|replicas", "RESET"])
async def test_warning_about_a_stopped_replica_ends_with_each_remedy(remedy):
    async with run_replicated() as redis:
        [sentinel] = redis.sentinels
        await sentinel.command("ACL", "SETUSER", "default", "-sentinel|replicas")
        async with connect(redis.url) as spill:
            await redis.replicas[0].stop()
            await eventually(lambda: has_risk(spill, "cannot check"))
            if remedy == "RESET":
                await sentinel.command("SENTINEL", "RESET", SERVICE)
            else:
                await sentinel.command("ACL", "SETUSER", "default", remedy)
            await eventually(lambda: is_safe(spill), every=0.2)


@pytest.mark.parametrize("remedy", long_except(["RESET"], ["+sentinel|replicas", "RESET"], "a further remedy"))
async def test_backup_causes_only_the_warning_without_an_alert_which_ends_with_each_remedy(remedy):
    async with run_replicated() as redis:
        [sentinel] = redis.sentinels
        await sentinel.command("ACL", "SETUSER", "default", "-sentinel|replicas")
        await redis.master.command("CONFIG", "SET", "repl-diskless-sync-delay", 600)
        async with connect(redis.url) as spill:
            replies, backup = await asyncio.open_connection("127.0.0.1", redis.master.port)
            with closing(backup):
                backup.write(b"REPLCONF capa eof rdb-only 1\r\n")  # as `redis-cli --rdb` does
                assert await replies.readline() == b"+OK\r\n"
                backup.write(b"SYNC\r\n")
                await sentinel.command("SENTINEL", "RESET", SERVICE)  # Otherwise it polls only every ten seconds.
                await eventually(lambda: list(spill.warnings) == ["SpillFailoverUnverified"], every=0.2)
            await eventually(lambda: has_one_replica(redis.master))
            assert await is_safe(spill)
            if remedy == "RESET":
                await sentinel.command("SENTINEL", "RESET", SERVICE)
            else:
                await sentinel.command("ACL", "SETUSER", "default", remedy)
            await eventually(lambda: not spill.warnings, every=0.2)
