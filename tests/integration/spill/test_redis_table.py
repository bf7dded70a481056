"""Tables: timestamped rows, protected by a lease."""

import pytest

from forebay.spill import Change, LeaseLostError, Row, SpillAnswerError, SpillFullError, SpillUnavailableError, purge
from integration.spill.conftest import connect
from support.common.eventually import eventually
from support.peers.valkey import run_cluster
from support.spill.timing import overridden

pytestmark = pytest.mark.slow

KEYS = "forebay:{outfeed/uid/owner}:"
ROWS = [Row(b"soon", 1_700_000_000_000_001, b"s"), Row(b"later", 1_700_000_000_000_002, b"l" * 100)]


@pytest.fixture
async def redis_table(spill):
    redis_table = spill.redis_table("owner")
    await redis_table.load()
    return redis_table


async def rows(redis_table, count=1000):
    return [row async for page in redis_table.rows(count) for row in page]


async def test_redis_table_rows_are_returned_in_time_order(redis_table):
    await redis_table.change(reversed(ROWS), [])
    assert await rows(redis_table) == ROWS
    assert await rows(redis_table, count=1) == ROWS


async def test_redis_table_row_replaces_the_row_with_the_same_key(redis_table):
    await redis_table.change(ROWS, [])
    moved = Row(b"soon", ROWS[1].at + 1, b"new")
    await redis_table.change([moved], [])
    assert await rows(redis_table) == [ROWS[1], moved]


async def test_deleting_all_redis_table_rows_removes_their_redis_keys(redis_table, valkey):
    await redis_table.change(ROWS, [])
    await redis_table.change([], [b"soon", b"unknown"])
    assert await rows(redis_table) == ROWS[1:]
    await redis_table.change([], [b"later"])
    assert await valkey.command("EXISTS", f"{KEYS}T", f"{KEYS}V") == 0


async def test_empty_redis_table_change_does_not_contact_redis(redis_table, valkey):
    await valkey.stop()
    await redis_table.change([], [])


async def test_redis_table_writes_and_deletes_thousands_of_rows(redis_table):
    many = [Row(b"%d" % number, 1_700_000_000_000_000 + number, b"x" * 200) for number in range(3500)]
    await redis_table.change(many, [])
    assert await rows(redis_table) == many
    await redis_table.change([], [row.key for row in many[:3000]])
    assert await rows(redis_table) == many[3000:]


async def test_redis_table_rows_are_visible_to_the_next_lease_holder(redis_table, valkey):
    await redis_table.change(ROWS, [])
    await redis_table.release()
    async with connect(valkey.url) as other:
        again = other.redis_table("owner")
        await again.load()
        assert await rows(again) == ROWS
        assert await other.owners() == ["owner"]


async def test_client_that_lost_the_lease_cannot_modify_the_redis_table(redis_table, valkey):
    await redis_table.change(ROWS[:1], [])
    await valkey.command("HSET", f"{KEYS}meta", "lease", "other")
    with pytest.raises(LeaseLostError):
        await redis_table.change(ROWS[1:], [b"soon"])
    assert await valkey.command("HKEYS", f"{KEYS}V") == [b"soon"]
    with pytest.raises(LeaseLostError):
        await redis_table.change([], [b"soon"])


async def test_redis_table_lease_is_renewed_in_the_background(valkey):
    async with connect(valkey.url, lease_ttl=0.6) as spill:
        with overridden(spill, lease_ttl=60):
            redis_table = spill.redis_table("owner")
        await redis_table.load()
        end = int(await valkey.command("HGET", f"{KEYS}meta", "expires"))
        await eventually(lambda: lease_expires_after(valkey, end + 1000))
        await redis_table.change(ROWS, [])


async def lease_expires_after(valkey, at):
    return int(await valkey.command("HGET", f"{KEYS}meta", "expires")) > at


async def test_redis_restart_invalidates_the_redis_table_lease_and_emits_an_event(spill, redis_table, valkey):
    events = []
    spill.on_state(events.append)
    await valkey.stop()
    valkey.remove_log()
    await valkey.start()
    restarted = await eventually(lambda: [event for event in events if event.change is Change.RESTARTED])
    assert restarted[0].empty
    await eventually(lambda: spill.available)
    with pytest.raises(LeaseLostError):
        await redis_table.change(ROWS, [])
    await redis_table.load()
    await redis_table.change(ROWS, [])
    assert await rows(redis_table) == ROWS


async def test_redis_table_change_raises_when_redis_is_unavailable(redis_table, valkey):
    await valkey.stop()
    with pytest.raises((SpillUnavailableError, LeaseLostError)):
        await redis_table.change(ROWS, [])


async def test_full_redis_allows_row_deletes_but_rejects_inserts(spill, redis_table, valkey):
    await redis_table.change(ROWS[:1], [])
    await valkey.command("CONFIG", "SET", "maxmemory", "1")
    with pytest.raises(SpillFullError):
        await redis_table.change(ROWS[1:], [b"soon"])
    assert spill.full
    assert await rows(redis_table) == []
    await valkey.command("CONFIG", "SET", "maxmemory", "0")
    await eventually(lambda: not spill.full)
    await redis_table.change(ROWS[1:], [])
    assert await rows(redis_table) == ROWS[1:]


async def test_redis_table_change_raises_on_a_redis_key_of_the_wrong_type(redis_table, valkey):
    await valkey.command("SET", f"{KEYS}V", "x")
    with pytest.raises(SpillAnswerError):
        await redis_table.change(ROWS, [])


async def test_with_durability_always_rows_are_on_disk_on_return(valkey):
    await valkey.command("CONFIG", "SET", "appendfsync", "always")
    async with connect(valkey.url, durability="always") as spill:
        redis_table = spill.redis_table("owner")
        await redis_table.load()
        await redis_table.change(ROWS, [])
    await valkey.kill()
    await valkey.start()
    assert await valkey.command("HLEN", f"{KEYS}V") == 2


async def test_purge_also_deletes_redis_tables(redis_table, valkey):
    await redis_table.change(ROWS, [])
    await redis_table.release()
    async with connect(valkey.url) as spill:
        assert len([depth async for depth in purge(spill, 30)]) == 1
    assert await valkey.command("DBSIZE") == 0


async def test_in_a_cluster_all_keys_of_an_owner_are_in_one_slot():
    async with run_cluster() as cluster, connect(cluster.url) as spill:
        for number in range(8):
            redis_table = spill.redis_table(f"owner {number}")
            await redis_table.load()
            await redis_table.change(ROWS, [])
            assert await rows(redis_table) == ROWS


async def test_redis_table_can_be_found_if_redis_is_flushed_while_it_waits_for_its_lease(spill, valkey, monkeypatch):
    redis_table = spill.redis_table("owner")
    acquire = redis_table.lease_holder.acquire

    async def acquire_after_a_flush():
        await valkey.command("FLUSHALL")
        return await acquire()

    monkeypatch.setattr(redis_table.lease_holder, "acquire", acquire_after_a_flush)
    await redis_table.load()
    assert await spill.owners() == ["owner"]
