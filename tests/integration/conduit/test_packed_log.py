"""A subscription's log beside the job that packs it, with a real Valkey."""

import random

import pytest

from forebay.spill import SpillAnswerError, SpillFullError, SpillUnavailableError
from forebay.spill.compaction.table_compactor import TableCompactor
from forebay_spark.compaction import subscriptions
from support.conduit.readings import readings
from support.conduit.subscription_log import OWNER, Stored
from support.peers.valkey import run_cluster, run_valkey
from support.spill.acl import documented_user

pytestmark = pytest.mark.slow


@pytest.fixture
async def valkey():
    async with run_valkey() as server:
        yield server


@pytest.fixture
async def stored(valkey):
    async with Stored(await documented_user(valkey, "service"), await documented_user(valkey, "job")) as stored:
        yield stored


@pytest.fixture
def small_blocks(monkeypatch):
    monkeypatch.setattr(subscriptions, "BLOCK_ENTRIES", 10)


@pytest.mark.quick("100")
@pytest.mark.parametrize("batch", [1, 100])
async def test_packing_keeps_all_positions_and_reports_the_memory_of_redis(stored, valkey, batch):
    async def memory():
        keys = stored.keys.times, stored.keys.values
        return sum([await valkey.command("MEMORY", "USAGE", key, "SAMPLES", 0) for key in keys])

    await stored.write([each * 2 for each in readings(5000)], batch)
    expected, before = await stored.read(), await memory()
    stats = await stored.pack()
    await stored.table.verify()
    assert await stored.read() == expected
    assert await memory() < before / 4
    assert stats.memory_before[OWNER] - stats.memory_after[OWNER] == pytest.approx(before - await memory(), rel=0.2)
    assert (stored.table.memory, stored.spill.usage.subscription_bytes) == (stats.memory_after[OWNER], 0)


@pytest.mark.parametrize("seed", range(3))
async def test_a_job_may_run_between_any_two_commands(stored, small_blocks, monkeypatch, seed):
    rng, run = random.Random(seed), stored.table.lease_holder.run

    async def pack_first(*arguments):
        if rng.random() < 0.2:
            assert not (await stored.pack()).failures
        return await run(*arguments)

    monkeypatch.setattr("forebay.conduit.durable.batch_table.PAGE", 7)
    monkeypatch.setattr(stored.table.lease_holder, "run", pack_first)
    stored.log.state.max_samples = 60
    expected = []
    for turn in range(40):
        new = readings(rng.randrange(1, 50), 100 * turn)
        await stored.write(new, rng.choice([1, 3]))
        expected += enumerate(new, stored.log.end - len(new) + 1)
        action = rng.choice(["acknowledge", "acknowledge", "trim", "restart", "read"])
        if action == "acknowledge":
            count = rng.choice([len(expected), rng.randrange(len(expected)) + 1])
            await stored.log.acknowledge(expected[count - 1][0])
            del expected[:count]
        elif action == "trim":
            assert await stored.log.trim() == len(expected[:-60])
            del expected[:-60]
        elif action == "restart":
            assert await stored.restart() == 0
        assert (await stored.read(25), stored.log.samples) == (expected, len(expected))
        assert all(row.last > stored.log.state.acknowledged for row in await stored.rows())
    await stored.log.acknowledge(stored.log.end)
    await stored.table.verify()
    assert stored.table.packing.added
    assert (await stored.rows(), stored.log.nbytes, stored.table.memory) == ([], 0, 0)
    assert (stored.log.batches.memory, stored.table.packing_state) == (0, (0, 0))


@pytest.mark.parametrize("is_applied", [False, True])
async def test_a_write_with_an_unknown_outcome_is_stored_once(stored, monkeypatch, is_applied):
    change = stored.table.change

    async def lose_reply(*arguments):
        monkeypatch.undo()
        if is_applied:
            await change(*arguments)
        raise SpillUnavailableError("the connection was lost")

    await stored.write(readings(10))
    monkeypatch.setattr(stored.table, "change", lose_reply)
    with pytest.raises(SpillUnavailableError):
        await stored.write(readings(1200, 10))
    await stored.pack()
    assert await stored.load() == 0
    await stored.log.write()
    assert await stored.samples() == readings(1210)
    assert sum(row.samples for row in await stored.rows()) == stored.log.samples == stored.log.stored == 1210


async def test_a_read_continues_across_blocks(stored, small_blocks):
    await stored.write(readings(80))
    await stored.pack()
    await stored.write(readings(10, 80))
    assert [sample for each in await stored.log.read(0, 85) for sample in each.samples] == readings(85)


async def test_packing_makes_room_in_a_full_redis(stored, valkey):
    used = (await valkey.command("INFO", "memory"))["used_memory"]
    await valkey.command("CONFIG", "SET", "maxmemory", used + 3_000_000)
    with pytest.raises(SpillFullError):
        await stored.write(readings(16_000))
    assert not (await stored.pack()).skipped
    await stored.log.write()
    assert await stored.samples() == readings(16_000)


async def test_an_interrupted_job_loses_nothing_and_the_next_one_continues(stored, small_blocks, monkeypatch):
    replace = TableCompactor.replace

    def repeat_and_fail(*arguments):
        assert replace(*arguments)
        assert replace(*arguments)
        raise SpillUnavailableError("the connection was lost")

    await stored.write(readings(30))
    monkeypatch.setattr(TableCompactor, "replace", repeat_and_fail)
    for rows in (21, 12, 3):
        assert (await stored.pack()).failed == 1
        assert (await stored.restart(), len(await stored.rows()), await stored.samples()) == (0, rows, readings(30))


@pytest.mark.parametrize("event", ["acknowledgement", "new lease"])
async def test_a_block_is_refused_if_its_input_has_changed(stored, monkeypatch, event):
    calls = []
    await stored.write(readings(10))
    with monkeypatch.context() as patch:
        patch.setattr(TableCompactor, "replace", lambda *arguments: calls.append(arguments))
        await stored.pack()
    if event == "acknowledgement":
        await stored.log.acknowledge(stored.log.end - 9)
    else:
        await stored.table.load()
    assert not TableCompactor.replace(*calls[0])
    assert not any(row.block for row in await stored.rows())


async def test_the_subscription_of_a_stopped_node_is_skipped(stored):
    await stored.write(readings(10))
    await stored.table.release()
    assert (await stored.pack()).skipped == {"no-running-service": 10}


@pytest.mark.parametrize("denied", ["-zrange -zadd -zrem", "-zrem"])
async def test_a_job_without_the_rights_succeeds_and_names_the_subscription(stored, valkey, denied):
    await stored.write(readings(10))
    await valkey.command("ACL", "SETUSER", "job", *denied.split())
    result = (await stored.pack()).to_result()
    assert (result.failures, result.values["skippedBacklogs"], len(await stored.rows())) == ((), {OWNER: 10}, 10)
    await valkey.command("ACL", "SETUSER", "job", "+zrange", "+zadd", "+zrem")
    assert not (await stored.pack()).skipped
    assert len(await stored.rows()) == 1


async def test_samples_that_do_not_shrink_are_left_alone_and_examined_once(stored):
    await stored.write([random.Random(seed).randbytes(20_000) for seed in range(20)])
    rows = await stored.rows()
    assert (await stored.pack()).skipped == {"no-gain": 20}
    assert (await stored.pack()).entries_in == 0
    await stored.table.verify()
    await stored.log.batches.count_incompressible()
    assert (await stored.rows(), stored.spill.usage.subscription_bytes) == (rows, 0)
    await stored.log.acknowledge(stored.log.end)
    await stored.write(readings(10))
    assert stored.spill.usage.subscription_bytes == stored.table.memory


@pytest.mark.parametrize("is_running", [False, True])
async def test_a_lost_block_counts_with_all_its_batches(stored, valkey, small_blocks, is_running):
    await stored.write(readings(30))
    await stored.pack()
    await valkey.command("HDEL", stored.keys.values, (await stored.rows())[1].encode())
    assert await stored.samples() == readings(10) + readings(10, 20)
    await stored.table.verify()
    assert stored.table.lease_holder.expired
    assert await (stored.load() if is_running else stored.restart()) == 10
    assert await stored.load() == 0


async def test_blocks_get_their_order_back_if_redis_loses_it(stored, valkey, small_blocks):
    await stored.write(readings(30))
    await stored.pack()
    await valkey.command("DEL", stored.keys.times)
    assert (await stored.restart(), await stored.samples()) == (0, readings(30))


async def test_a_damaged_block_is_reported_and_can_be_dropped(stored, valkey, small_blocks):
    await stored.write(readings(20))
    await stored.pack()
    await valkey.command("HSET", stored.keys.values, (await stored.rows())[0].encode(), b"\x01damaged")
    with pytest.raises(SpillAnswerError, match="is damaged"):
        await stored.read()
    stored.log.state.max_samples = 10
    assert (await stored.log.trim(), await stored.samples()) == (10, readings(10, 10))


async def test_the_limit_in_redis_drops_only_what_does_not_fit_after_packing(stored, small_blocks):
    await stored.write(readings(30))
    stored.log.state.max_stored_bytes = stored.table.memory - 1
    await stored.pack()
    assert await stored.log.trim() == 0
    stored.log.state.max_stored_bytes = stored.table.memory - 1
    assert (await stored.log.trim(), await stored.samples()) == (10, readings(20, 10))


async def test_packing_in_a_redis_cluster():
    async with run_cluster() as cluster, Stored(cluster.url, cluster.url) as stored:
        await stored.write(readings(30))
        assert not (await stored.pack()).failures
        assert (len(await stored.rows()), await stored.samples()) == (1, readings(30))
