"""A write counts as durable only after the Redis process that took it has synced its append-only file."""

import asyncio

import pytest
from redis.exceptions import ResponseError

from forebay.spill import DeadLetter, Kind, Row, SpillFullError, SpillUnavailableError
from forebay.spill.redis import aof_sync, scripts, server_watch, session
from forebay.spill.redis.connection import PipelinedConnection
from integration.spill.conftest import connect, contents
from support.common.eventually import eventually
from support.peers.valkey import run_valkey
from support.spill.acl import documented_user

TIMED_OUT = [0, 0]
"""The reply to a WAITAOF whose time ran out."""
FAILED_SYNCS = {"timed out": TIMED_OUT, "rejected": ResponseError("WAITAOF cannot be used")}


class FakeReplies:
    """Replaces the replies of a real server, to simulate failures of its disk and memory."""

    def __init__(self):
        self.sync = None
        self.marker = None
        self.failed_syncs = 0

    def replace(self, commands, replies):
        # The checks of a new connection call WAITAOF without waiting for a sync.
        if commands[-1][:2] != ("WAITAOF", 1):
            return replies
        self.failed_syncs += bool(self.sync)
        return [*(self.marker or each for each in replies[:-1]), self.sync or replies[-1]]


@pytest.fixture
def replies(monkeypatch):
    fake, run = FakeReplies(), PipelinedConnection.run

    async def replaced(connection, commands, deadline):
        return fake.replace(commands, await run(connection, commands, deadline))

    monkeypatch.setattr(PipelinedConnection, "run", replaced)
    monkeypatch.setattr(aof_sync, "INTERVAL", 0.01)
    return fake


@pytest.fixture
async def valkey():
    async with run_valkey("--appendfsync", "always") as server:
        yield server


async def read_entry(spill):
    """Return a spool and the ID of an entry that it has read, once no sync is pending."""
    spool = spill.spool("peer")
    await spool.load()
    await (await spool.append(Kind.BACKLOG, [b"old"])).wait()
    await spool.promote(0)
    (entry,) = await spool.read(1)
    return spool, entry.id


WRITES = {
    "append": lambda spool, _: spool.append(Kind.BACKLOG, [b"new"]),
    "defer": lambda spool, entry: spool.defer([(entry, b"new")]),
    "dead letter": lambda spool, entry: spool.dead_letter([DeadLetter(b"new", "refused", 1, 0, entry)]),
    "checkpoint": lambda spool, _: spool.checkpoint(),
}


async def until_durable(writing):
    await (await writing).wait()


@pytest.mark.quick("append-timed out-always", "dead letter-timed out-everysec")
@pytest.mark.parametrize("durability", ["everysec", "always"])
@pytest.mark.parametrize(("write", "sync"), [*((each, "timed out") for each in WRITES), ("append", "rejected")])
async def test_spool_write_is_not_durable_while_syncs_fail(valkey, replies, durability, write, sync):
    async with connect(valkey.url, durability=durability) as spill:
        spool, entry = await read_entry(spill)
        replies.sync = FAILED_SYNCS[sync]
        durable = asyncio.create_task(until_durable(WRITES[write](spool, entry)))
        await eventually(lambda: durable.done() or replies.failed_syncs > 1)
    # Closing the client ends the wait, if nothing else has.
    with pytest.raises(SpillUnavailableError):
        await durable


async def test_redis_table_change_with_durability_always_fails_if_the_sync_times_out(valkey, replies):
    async with connect(valkey.url, durability="always") as spill:
        table = spill.redis_table("jobs")
        await table.load()
        replies.sync = TIMED_OUT
        with pytest.raises(SpillUnavailableError, match="did not sync"):
            await table.change([Row(b"key", 1, b"value")], ())


async def test_append_is_not_durable_if_redis_refuses_the_marker_of_its_sync(replies, spool):
    replies.marker = ResponseError("MISCONF Errors writing to the AOF file")
    with pytest.raises(SpillUnavailableError, match="cannot confirm"):
        await until_durable(spool.append(Kind.BACKLOG, [b"a"]))


async def test_table_is_not_synced_if_redis_refuses_the_marker_of_its_sync(replies):
    async with run_valkey("--appendfsync", "everysec") as valkey, connect(valkey.url) as spill:
        table = spill.redis_table("samples")
        await table.load()
        await table.change([Row(b"key", 1, b"value")], ())
        replies.marker = ResponseError("MISCONF Errors writing to the AOF file")
        with pytest.raises(SpillUnavailableError, match="cannot confirm"):
            await table.sync_point()()


async def test_durability_wait_fails_if_redis_restarts_before_the_sync(replies, spool, valkey):
    replies.sync = TIMED_OUT
    durable = await spool.append(Kind.BACKLOG, [b"a"])
    await valkey.kill()
    replies.sync = None
    await valkey.start()
    with pytest.raises(SpillUnavailableError, match="restarted"):
        await durable.wait()


@pytest.mark.slow
async def test_append_that_fills_redis_reports_the_stored_part_and_waits_for_its_sync(replies, spool, valkey):
    entries = [bytes([number]) * scripts.BATCH_BYTES for number in range(8)]
    used = (await valkey.command("INFO", "memory"))["used_memory"]
    await valkey.command("CONFIG", "SET", "maxmemory", used + 6 * scripts.BATCH_BYTES)
    replies.sync = TIMED_OUT
    with pytest.raises(SpillFullError) as full:
        await spool.append(Kind.BACKLOG, entries)
    assert not full.value.durable.done
    replies.sync = None
    await full.value.durable.wait()
    stored = [entry[0] for entry in (await contents(spool))[Kind.BACKLOG]]
    assert stored == list(range(full.value.appended))
    assert stored


async def test_user_who_cannot_read_settings_is_warned_until_that_is_granted(valkey, monkeypatch):
    monkeypatch.setattr(server_watch, "PROBE_INTERVAL", 0.01)
    monkeypatch.setattr(session, "DENIED_SECONDS", 0)
    async with connect(await documented_user(valkey, "service"), durability="always", is_service=True) as spill:
        spool = spill.spool("peer")
        await spool.load()
        monkeypatch.setattr(session, "SLOW_SYNC_SECONDS", 0)
        for _ in range(3):
            await spool.append(Kind.BACKLOG, [b"slow"])
        await eventually(lambda: "SpillSyncSlow" in spill.warnings)
        monkeypatch.setattr(session, "SLOW_SYNC_SECONDS", 600)
        await spool.append(Kind.BACKLOG, [b"quick"])
        await eventually(lambda: list(spill.warnings) == ["SpillSyncUnverified"])
        await valkey.command("ACL", "SETUSER", "service", "+config|get")
        await eventually(lambda: not spill.warnings)


@pytest.mark.slow
async def test_warning_about_a_server_without_config_ends_with_its_remedy(monkeypatch):
    monkeypatch.setattr(server_watch, "PROBE_INTERVAL", 0.01)
    async with (
        run_valkey("--appendfsync", "always", "--rename-command", "CONFIG", "") as valkey,
        connect(valkey.url, durability="everysec", is_service=True) as remedied,
        connect(valkey.url, durability="always", is_service=True) as warned,
    ):
        warning = await eventually(lambda: warned.warnings.get("SpillSyncUnverified"))
        assert "configure appendfsync always on the server and then set spec.durability to everysec" in warning
        assert not remedied.warnings
