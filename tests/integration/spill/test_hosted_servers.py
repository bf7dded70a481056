"""Servers as providers set them up: with an eviction policy, an idle timeout, an ACL, or Redis 8."""

import asyncio
from contextlib import asynccontextmanager

import pytest

from forebay.spill import DeadLetter, Kind, SpillFullError
from forebay.spill.compaction import Compactor, staging
from forebay.spill.redis import connection
from forebay.spill.redis_table import Row
from integration.spill.conftest import connect, drain
from support.common.eventually import eventually
from support.peers.valkey import run_cluster, run_valkey
from support.spill.acl import documented_user
from support.spill.compacting import compact
from support.spill.sentinel import sentinel_of

pytestmark = pytest.mark.slow

ENTRIES = [b"%04d" % number for number in range(20)]


@asynccontextmanager
async def deployment(kind):
    """Yield the servers, and a URL without credentials."""
    if kind == "cluster":
        async with run_cluster(2) as cluster:
            yield cluster.nodes, cluster.url
        return
    async with run_valkey() as server:
        if kind == "sentinel":
            users = [f"{name} on >secret +sentinel|masters" for name in ("service", "job")]
            async with sentinel_of(server.port, *users, "default off") as port:
                yield [server], f"redis+sentinel://127.0.0.1:{port}/main/2"
        else:
            yield [server], f"unix://{server.socket}?db=2" if kind == "unix" else f"{server.url}/2"


def compact_everything(url):
    with Compactor.connect(url, "outfeed", "uid") as compactor:
        (owner,) = compactor.owners()
        compactor.seal(owner)
        compactor.split_resend(owner, keep=2)
        assert compactor.free_memory(owner) is None
        assert compact(compactor, owner).done


@pytest.mark.parametrize("kind", ["database", "unix", "sentinel", "cluster"])
async def test_documented_acls_work_with_every_kind_of_url(any_server, kind):
    async with deployment(kind) as (servers, url):
        for server in servers:
            await documented_user(server, "service")
            await documented_user(server, "job")
        async with asyncio.timeout(120), connect(url.replace("//", "//service:secret@", 1)) as spill:
            spool = spill.spool("peer")
            await spool.load()
            await (await spool.append(Kind.BACKLOG, ENTRIES)).wait()
            await spool.promote(0)
            await spool.append(Kind.BACKLOG, ENTRIES[10:])
            await asyncio.to_thread(compact_everything, url.replace("//", "//job:secret@", 1))
            await spool.load()
            assert await drain(spool) == ENTRIES
            await spool.dead_letter([DeadLetter(b"entry", "refused", 1, 0)])
            await spool.discard_dead_letters([letter.id for letter in await spool.dead_letters(10)])
            await spool.verify()
            assert (spool.held, spool.state.total.entries, spill.losses.events) == (True, 0, 0)
            await spool.purge()
            table = spill.redis_table("jobs")
            await table.load()
            await table.change([Row(b"key", 1, b"value")], [])
            assert await spill.peek("jobs") == [b"value"]


async def test_connections_outlast_the_idle_timeout_of_the_server(valkey, monkeypatch):
    monkeypatch.setattr(connection, "KEEPALIVE_SECONDS", 0.1)
    await valkey.command("CONFIG", "SET", "timeout", 6)
    async with connect(valkey.url) as spill:

        async def are_older():
            """Redis counts whole seconds, so the idle connection below has to be clearly the youngest."""
            return any(int(client["age"]) >= 2 for client in await valkey.command("CLIENT LIST"))

        await eventually(are_older, every=0.2)
        reader, writer = await asyncio.open_connection("127.0.0.1", valkey.port)
        assert await reader.read() == b""
        writer.close()
        assert (spill.available, spill.metrics.reconnects) == (True, 0)


@pytest.fixture
async def evicting(valkey, spill, spool):
    """Yield a compactor for a sealed backlog on a full server that evicts every key with an expiry."""
    await spool.append(Kind.BACKLOG, ENTRIES)
    await valkey.command("CONFIG", "SET", "maxmemory-policy", "volatile-lru", "maxmemory", 1)
    with Compactor.connect(valkey.url, "outfeed", "uid") as compactor:
        compactor.seal("peer")
        yield compactor


async def test_eviction_takes_neither_backlog_nor_lease(evicting, valkey, spill, spool):
    with pytest.raises(SpillFullError):
        await spool.append(Kind.BACKLOG, [b"more"])
    await (await spool.checkpoint()).wait()
    assert (await valkey.command("INFO", "stats"))["evicted_keys"]
    async with connect(valkey.url) as rival:
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(rival.spool("peer").load(), 0.5)
    assert await drain(spool) == ENTRIES
    await valkey.command("CONFIG", "SET", "maxmemory", 0)
    await eventually(lambda: not spill.full)


async def test_full_server_that_evicts_can_be_compacted(evicting, spool):
    plan = evicting.plan("peer")
    assert evicting.commit(plan, evicting.stage(plan, Kind.BACKLOG, [(1, ENTRIES[0])], 100, force=True)).done
    assert await drain(spool) == ENTRIES[:1]


async def test_next_job_deletes_only_abandoned_staging_streams(evicting, valkey, monkeypatch):
    plan = evicting.plan("peer")
    (current,) = evicting.stage(plan, Kind.BACKLOG, [(1, b"entry")], 100, force=True)
    monkeypatch.setattr(staging, "TEMPORARY_TTL", -1)
    evicting.stage(plan, Kind.BACKLOG, [(1, b"entry")], 100, force=True)
    assert len(await valkey.command("KEYS", "*:C:*")) == 2
    evicting.seal("peer")
    assert await valkey.command("KEYS", "*:C:*") == [current.stream.encode()]
