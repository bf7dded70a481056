"""All four services report trouble with their Spill in the same way."""

from contextlib import AsyncExitStack
from functools import partial

import pytest

from forebay.spill import Kind
from integration.spill.conftest import connect
from support.announcer.server import AnnouncerServer
from support.common.eventually import eventually
from support.conduit.server import ConduitProcess
from support.outfeed.server import OutfeedServer
from support.router.server import RouterProcess
from support.spill.acl import documented_user

pytestmark = pytest.mark.slow


async def shows(server, degradations, warnings):
    status, metrics = await server.status(), await server.metrics()
    assert [(each.reason, each.name) for each in status.degradations] == [(each, "spill") for each in degradations]
    assert [each.reason for each in status.warnings] == warnings
    assert [key[1] for key in metrics if key[0] == "forebay_spill_warning"] == warnings
    assert (metrics["forebay_spill_available",], metrics["forebay_spill_full",]) == (not degradations, 0)
    logged = {entry["reason"] for event in ("degraded", "at risk") for entry in server.logged(event)}
    return logged >= {*degradations, *warnings}


async def test_status_metrics_and_log_are_alike(valkey, tmp_path_factory):
    directory = partial(tmp_path_factory.mktemp, "service")
    servers = [
        OutfeedServer(directory(), valkey.url),
        AnnouncerServer(directory(), valkey.url),
        RouterProcess(directory(), "chat", valkey.url),
        ConduitProcess(directory(), "press", valkey.url),
    ]

    async def all_show(degradations, warnings):
        for server in servers:
            await eventually(partial(shows, server, degradations, warnings), every=0.3)

    async with AsyncExitStack() as stack:
        for server in servers:
            server.spill["durability"] = "always"
            stack.push_async_callback(server.close)
            await server.start()
        await all_show([], ["SpillSyncSlow"])
        await valkey.command("CONFIG", "SET", "appendfsync", "always")
        await all_show([], [])
        await valkey.kill()
        await all_show(["SpillUnavailable"], [])


@pytest.mark.parametrize("any_server", ["redis 8"], indirect=True)
async def test_slow_sync_is_noticed_by_a_user_who_cannot_read_settings(any_server, valkey):
    """Valkey answers WAITAOF before the sync, like the Redis before https://github.com/redis/redis/pull/13793."""
    async with connect(await documented_user(valkey, "service"), durability="always", is_service=True) as spill:
        spool = spill.spool("peer")
        await spool.load()
        while "SpillSyncSlow" not in spill.warnings:
            await spool.append(Kind.BACKLOG, [b"entry"])
