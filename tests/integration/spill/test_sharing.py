"""Services that share a Redis leave its last part to small backlogs. All use the ACL of the manual."""

import asyncio
from contextlib import AsyncExitStack
from os import urandom

import pytest

from forebay.spill import Change, Kind, Row, Spill, SpillFullError, SpillSettings, purge
from forebay.spill.errors import SpillReserveError
from forebay.spill.keys import OwnerKeys
from forebay.spill.sharing import fair_share
from integration.spill.conftest import drain
from support.common.eventually import eventually
from support.peers.valkey import run_cluster, run_sentinels, run_valkey
from support.spill.acl import documented_user
from support.spill.packing import compaction_task, run_compaction

pytestmark = pytest.mark.slow

LIMIT = 24 << 20
RESERVE = LIMIT // 8
BATCH = [bytes(1000)] * 100


@pytest.fixture
async def stack(monkeypatch):
    monkeypatch.setattr(fair_share, "PROBE_INTERVAL", 0.05)
    async with AsyncExitStack() as stack:
        yield stack


async def restrict(url, *servers):
    """Limit the memory of the servers, and return the URL with the manual's user."""
    for server in servers:
        await server.command("CONFIG", "SET", "maxmemory", LIMIT)
        await documented_user(server, "service")
    return url.replace("//", "//service:secret@")


@pytest.fixture
async def valkey(stack):
    return await stack.enter_async_context(run_valkey())


@pytest.fixture
async def url(valkey):
    return await restrict(valkey.url, valkey)


async def start(stack, url, *names):
    """Start a client for each of these services, and wait until they know of each other."""
    settings = SpillSettings(url, connect_timeout=30, answer_timeout=30, is_service=True)
    clients = [Spill(settings, name, "uid") for name in names]
    for client in clients:
        stack.push_async_callback(client.close)
        await client.ready()
    await eventually(lambda: len(set(names)) == 1 or all(client._share.is_shared for client in clients))
    return clients


async def loaded(spill, owner):
    spool = spill.spool(owner)
    await spool.load()
    return spool


async def fill(spool, batch=BATCH):
    """Append until that is refused, and return the error."""
    while True:
        try:
            await spool.append(Kind.BACKLOG, batch)
        except SpillFullError as error:
            return error


async def free_memory(server):
    info = await server.command("INFO", "memory")
    return LIMIT - info["used_memory"] + info["mem_not_counted_for_evict"]


async def assert_small_backlogs_grow_beside_a_large_one(stack, url):
    router, node = await start(stack, url, "router", "conduit")
    assert isinstance(await fill(await loaded(router, "stuck")), SpillReserveError)
    for small in (await loaded(node, "small"), await loaded(router, "small")):
        for _ in range(5):
            await small.append(Kind.BACKLOG, BATCH)
    assert (router.refusing, router.full, node.refusing) == (True, False, False)
    assert (router.refusal("small"), "last 3 MiB" in router.refusal("stuck")) == ("", True)


async def test_large_backlog_stops_at_the_reserve_and_small_ones_go_on(stack, url):
    await assert_small_backlogs_grow_beside_a_large_one(stack, url)


async def test_reserve_is_kept_behind_a_sentinel(stack):
    servers = await stack.enter_async_context(run_sentinels())
    await assert_small_backlogs_grow_beside_a_large_one(stack, await restrict(servers.url, servers.master))


async def test_each_master_of_a_cluster_has_its_own_reserve(stack):
    cluster = await stack.enter_async_context(run_cluster(masters=2))
    url = await restrict(cluster.url, *cluster.masters)
    router, _ = await start(stack, url, "router", "conduit")
    owners = {await cluster.owner(OwnerKeys("router", "uid", name).slot): name for name in "abcdefgh"}
    assert len(owners) == 2
    for master, owner in owners.items():
        assert isinstance(await fill(await loaded(router, owner)), SpillReserveError)
        assert RESERVE / 2 < await free_memory(master) < 2 * RESERVE


async def test_many_backlogs_that_grow_at_once_leave_the_reserve(stack, valkey, url):
    router, _ = await start(stack, url, "router", "conduit")
    spools = [await loaded(router, f"viewer-{number}") for number in range(10)]
    errors = await asyncio.gather(*(fill(spool, BATCH * 5) for spool in spools))
    assert {type(error) for error in errors} == {SpillReserveError}
    assert await free_memory(valkey) > RESERVE / 3


async def test_replicas_of_a_sole_service_use_all_memory(stack, valkey, url):
    router, _ = await start(stack, url, "router", "router")
    await eventually(lambda: valkey.command("EXISTS", "forebay:{spill}:users"))
    assert type(await fill(await loaded(router, "stuck"))) is SpillFullError


@pytest.mark.parametrize("remedy", ["drain", "add memory", "purge the other service", "wait for it to expire"])
async def test_refusal_ends_and_is_announced(stack, valkey, url, remedy):
    router, node = await start(stack, url, "router", "conduit")
    events = []
    router.on_state(lambda event: events.append(event.change))
    spool = await loaded(router, "stuck")
    await fill(spool)
    if remedy == "drain":
        await drain(spool, 1000)
    elif remedy == "add memory":
        await valkey.command("CONFIG", "SET", "maxmemory", 2 * LIMIT)
    else:
        await node.close()
        if remedy == "wait for it to expire":
            await valkey.command("HSET", "forebay:{spill}:users", "conduit/uid", 1)
        else:
            job = Spill(SpillSettings(url), "conduit", "uid")
            stack.push_async_callback(job.close)
            await job.ready()
            assert [each async for each in purge(job, 1)] == []
    await eventually(lambda: not router.refusing)
    assert events[-2:] == [Change.FULL, Change.AVAILABLE]
    await spool.append(Kind.BACKLOG, BATCH)


async def test_end_of_a_refusal_is_announced_although_a_smaller_write_has_succeeded(stack, valkey, url):
    router, _ = await start(stack, url, "router", "conduit")
    events = []
    router.on_state(lambda event: events.append(event.change))
    spool = await loaded(router, "stuck")
    await spool.append(Kind.BACKLOG, BATCH * 80)
    with pytest.raises(SpillReserveError):
        await spool.append(Kind.BACKLOG, BATCH * 160)
    await spool.append(Kind.BACKLOG, BATCH)
    await valkey.command("CONFIG", "SET", "maxmemory", 2 * LIMIT)
    await eventually(lambda: not router.refusing)
    assert events[-2:] == [Change.FULL, Change.AVAILABLE]


async def test_large_redis_table_is_refused_but_its_rows_are_deleted(stack, url):
    node, _ = await start(stack, url, "conduit", "router")
    table = node.redis_table("archive")
    table.value_bytes = lambda rows: rows * 100_000
    await table.load()

    async def put_all():
        for number in range(1000):
            await table.change([Row(b"%d" % number, number, bytes(100_000))], [])

    with pytest.raises(SpillReserveError):
        await put_all()
    with pytest.raises(SpillReserveError):
        await table.change([Row(b"new", 1, bytes(1_000_000))], [b"0"])
    assert await table.values([b"0", b"new"]) == [None, None]


async def test_packed_backlog_counts_with_the_memory_that_it_takes(stack, valkey, url):
    router, _ = await start(stack, url, "router", "conduit")
    packed, stuck = await loaded(router, "packed"), await loaded(router, "stuck")
    await packed.append(Kind.BACKLOG, [urandom(50) + bytes(950) for _ in range(10_000)])
    await run_compaction(compaction_task(valkey.url, "router", "uid"))
    await packed.verify()
    await fill(stuck)
    assert packed.state.total.bytes == 10_000_000 > LIMIT / 4
    await packed.append(Kind.BACKLOG, BATCH)
    assert packed.memory == pytest.approx(await measured_memory(valkey, "packed"), rel=0.3)


async def test_entries_of_a_large_backlog_are_not_unpacked_into_the_reserve(stack, valkey, url):
    router, _ = await start(stack, url, "router", "conduit")
    spool = await loaded(router, "stuck")
    await spool.append(Kind.BACKLOG, BATCH * 20)
    await run_compaction(compaction_task(valkey.url, "router", "uid"))
    await spool.verify()
    await fill(spool)
    await spool.promote(0)
    entries = await spool.read(1000)
    with pytest.raises(SpillReserveError):
        await spool.defer(entries)
    assert spool.state.deferred.entries == 0


async def measured_memory(valkey, owner):
    keys = await valkey.command("KEYS", f"*/{owner}}}:*")
    return sum([await valkey.command("MEMORY", "USAGE", key, "SAMPLES", 0) for key in keys])


@pytest.mark.parametrize("size", [70, 1000, 50_000])
async def test_estimates_are_close_to_what_redis_measures(any_server, stack, size):
    valkey = await stack.enter_async_context(run_valkey())
    (spill,) = await start(stack, valkey.url, "router")
    values = [urandom(size) for _ in range(500_000 // size)]
    await (await loaded(spill, "stream")).append(Kind.BACKLOG, values)
    table = spill.redis_table("table")
    table.value_bytes = lambda rows: rows * size
    await table.load()
    await table.change([Row(b"%024d" % number, number, value) for number, value in enumerate(values)], [])
    measured = {owner: await measured_memory(valkey, owner) for owner in ("stream", "table")}
    assert spill.memory_by_owner() == pytest.approx(measured, rel=0.25)
