"""A sync point is reached only by a sync that nothing has interrupted, and a slow one is explained. Redis is a fake."""

import asyncio
from contextlib import asynccontextmanager

import pytest

from forebay.spill import Spill, SpillSettings
from forebay.spill.redis.session import Channel
from support.common.virtual_time import on_virtual_time
from support.spill.fake_redis import FakeValkey, installed

VALKEY = {"redis_version": "7.2.4", "valkey_version": "9.1.0"}
both_servers = pytest.mark.parametrize("info", [{}, VALKEY], ids=["Redis 8", "Valkey"])
SLOW = "SpillConfirmationsSlow"


class FakeDiskServer(FakeValkey):
    """It needs `seconds` for each command in `slow`."""

    def __init__(self, info=(), appendfsync="everysec", *, skips_syncs=False):
        super().__init__("redis")
        self.info |= {"aof_rewrites": 0, "total_forks": 0, **dict(info)}
        self.appendfsync, self.skips_syncs = appendfsync, skips_syncs
        self.slow = {}
        self.markers = 0

    def execute(self, connection, command):
        self.markers += "marker" in command
        return super().execute(connection, command)

    def duration(self, command):
        return self.slow.get(command[0], 0.0)

    def start_child(self, kind):
        self.info[f"{kind}_in_progress"] = 1
        self.info["total_forks"] += 1
        self.info["aof_rewrites"] += kind == "aof_rewrite"


@asynccontextmanager
async def connect(server, service="conduitnode", **settings):
    with installed([server]):
        spill = Spill(SpillSettings(url="redis://redis", is_service=True, **settings), service, "uid")
        try:
            await spill.ready()
            yield spill, spill._topology.servers()[0].session()
        finally:
            await spill.close()


@both_servers
@pytest.mark.parametrize("appendfsync", ["always", "everysec"])
@pytest.mark.parametrize("child", ["rdb_bgsave", "aof_rewrite", "module_fork"])
@pytest.mark.parametrize("delay", [0, 0.05], ids=["running", "starts meanwhile"])
@on_virtual_time
async def test_server_that_skips_syncs_confirms_only_after_its_child_has_ended(info, appendfsync, child, delay):
    server = FakeDiskServer(info, appendfsync, skips_syncs=True)
    async with connect(server) as (spill, session):
        server.slow["WAITAOF"] = 0.1
        syncing = asyncio.create_task(session.sync("marker"))
        await asyncio.sleep(delay)
        server.start_child(child)
        await asyncio.sleep(3)
        assert not syncing.done()
        assert "no-appendfsync-on-rewrite to no" in spill.warnings[SLOW]
        markers = server.markers
        server.info[f"{child}_in_progress"] = 0
        await syncing
        assert server.markers > markers


@both_servers
@pytest.mark.parametrize(("child", "markers"), [("aof_rewrite", 2), ("rdb_bgsave", 1)])
@on_virtual_time
async def test_only_a_rewrite_that_begins_during_the_wait_needs_another_sync(info, child, markers):
    server = FakeDiskServer(info)
    async with connect(server) as (_, session):
        server.slow["WAITAOF"] = 0.1
        syncing = asyncio.create_task(session.sync("marker"))
        await asyncio.sleep(0.05)
        server.start_child(child)
        await syncing
        assert server.markers == markers


@pytest.mark.parametrize(
    ("durability", "server", "is_hidden", "needs_sync"),
    [
        ("always", {"appendfsync": "always"}, False, False),
        ("always", {"appendfsync": "always", "skips_syncs": True}, False, True),
        ("always", {"info": VALKEY}, False, True),
        ("always", {}, True, True),
        ("always", {"info": VALKEY}, True, False),
        ("everysec", {"appendfsync": "always"}, False, True),
    ],
)
@on_virtual_time
async def test_durability_always_replaces_the_sync_only_if_the_server_suits_it(
    durability, server, is_hidden, needs_sync
):
    server = FakeDiskServer(**server)
    server.denied = {"CONFIG"} if is_hidden else set()
    async with connect(server, durability=durability) as (spill, session):
        spill.sync_confirmations(enabled=True)
        table = spill.redis_table("archive")
        table.lease_holder.result = type("Result", (), {"session": session})
        is_needed, table.lease_holder.result = table.needs_sync, None
        assert is_needed == needs_sync


@on_virtual_time
async def test_slow_sync_is_reported_only_while_something_waits_for_it_and_ends_with_its_remedy():
    server = FakeDiskServer(VALKEY)
    async with connect(server) as (spill, session), connect(server) as (bystander, _):
        await asyncio.sleep(2)
        assert not spill.warnings
        await session.sync("marker")
        await asyncio.sleep(2)
        assert "set appendfsync to always" in spill.warnings[SLOW]
        assert not bystander.warnings
        server.appendfsync = "always"
        await asyncio.sleep(2)
        assert not spill.warnings


@pytest.mark.parametrize(("service", "is_warned"), [("conduitnode", True), ("outfeed", False)])
@on_virtual_time
async def test_slow_disk_of_a_server_that_syncs_each_write_is_named(service, is_warned):
    server = FakeDiskServer(appendfsync="always")
    async with connect(server, service) as (spill, session):
        server.slow["EVAL"] = 0.5
        for _ in range(3):
            await session.run(Channel.APPEND, [("EVAL", "", 1, "key")])
        await asyncio.sleep(2)
        assert ("faster disk" in spill.warnings.get(SLOW, "")) == is_warned


@on_virtual_time
async def test_sync_notices_at_once_that_the_server_no_longer_syncs_each_write():
    server = FakeDiskServer(appendfsync="always")
    async with connect(server) as (_, session):
        await session.sync("marker")
        assert not server.markers
        server.appendfsync = "everysec"
        await session.sync("marker")
        assert server.markers == 1
