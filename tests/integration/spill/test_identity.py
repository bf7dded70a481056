"""Services and jobs check the identity of real servers, with exactly the ACL rules of the manual."""

import asyncio
from contextlib import closing

import pytest

from forebay.spill import Kind, SpillError, SpillUnavailableError, TlsFiles
from forebay.spill.keys import OwnerKeys
from forebay.spill.redis.blocking import BlockingClient
from integration.spill.conftest import connect, drain, loaded, try_load
from support.common.eventually import eventually
from support.peers.valkey import run_cluster, run_sentinels
from support.spill.acl import documented_user

pytestmark = pytest.mark.slow

OWNER = OwnerKeys("outfeed", "uid", "peer")


async def restrict(*servers):
    """Give the servers the manual's users in a way that survives a restart."""
    for server in servers:
        for name in ("service", "job"):
            await documented_user(server, name)
        users = [line.decode().split() for line in await server.command("ACL", "LIST")]
        server.options += [word for _, name, *rules in users if name != "default" for word in ("--user", name, *rules)]


def login(url, name):
    return url.replace("//", f"//{name}:secret@", 1)


async def swap_ports(first, second):
    """Restart only `second`, at the address of `first`. Call it again to undo that."""
    await asyncio.gather(first.stop(), second.stop())
    first.port, second.port = second.port, first.port
    await second.start()


async def test_service_and_job_stay_with_their_cluster_and_accept_its_replacement():
    async with run_cluster() as own, run_cluster(masters=1) as other:
        [foreign] = other.nodes
        await restrict(*own.nodes, foreign)
        url = own.url
        master = await own.owner(OWNER.slot)
        key = f"{OWNER.prefix}of-the-job"
        with closing(BlockingClient(login(url, "job"), TlsFiles())) as job:
            async with connect(login(url, "service")) as spill:
                spool = await loaded(spill)
                await (await spool.append(Kind.BACKLOG, [b"a"])).wait()
                await asyncio.to_thread(job.run, "HSET", key, "field", "before")

                await swap_ports(master, foreign)
                await eventually(lambda: "belongs to another Redis Cluster" in spill.problem)
                with pytest.raises(SpillError):
                    await spool.load()
                with pytest.raises(SpillUnavailableError):
                    await asyncio.to_thread(job.run, "HSET", key, "field", "after")
                assert not await foreign.command("DBSIZE")

                await swap_ports(foreign, master)
                await eventually(lambda: try_load(spool))
                assert await drain(spool) == [b"a"]
                assert await asyncio.to_thread(job.run, "HGET", key, "field") == b"before"

                for node in own.nodes:
                    await node.kill()
                    node.remove_log()
                    (node.directory / "nodes.conf").unlink()
                    await node.start()
                await own.join()
                await eventually(lambda: try_load(spool))
                await (await spool.append(Kind.BACKLOG, [b"b"])).wait()
                assert await asyncio.to_thread(job.run, "HGET", key, "field") is None


async def test_service_and_job_accept_a_restarted_master_once_the_sentinel_knows_it():
    async with run_sentinels() as sentinels:
        await restrict(sentinels.master)
        await sentinels.sentinel.command("ACL", "SETUSER", "asker", "on", ">secret", "+sentinel|masters")
        await sentinels.sentinel.command("SENTINEL", "DEBUG", "INFO-PERIOD", 1000)
        url = f"{sentinels.url}?sentinel_username=asker&sentinel_password=secret"
        with closing(BlockingClient(login(url, "job"), TlsFiles())) as job:
            async with connect(login(url, "service")) as spill:
                spool = await loaded(spill)
                await (await spool.append(Kind.BACKLOG, [b"a"])).wait()
                await asyncio.to_thread(job.run, "HSET", "forebay:key", "field", "before")
                await sentinels.master.stop()
                await sentinels.master.start()
                assert await asyncio.to_thread(job.run, "HGET", "forebay:key", "field") == b"before"
                await eventually(lambda: try_load(spool))
                assert await drain(spool) == [b"a"]
