"""The tasks of compact-spill pack a spool on a real Valkey, while its holder keeps using it."""

import asyncio
import time
from collections import Counter
from random import Random
from types import SimpleNamespace

import pytest

from forebay.spill import Kind, LeaseLostError, SpillFullError, SpoolSettings
from forebay.spill.compaction import Compactor
from forebay_spark.compaction import rewriter
from forebay_spark.compaction.compaction import CompactionLimits
from forebay_spark.compaction.owners import measure_owners
from integration.spill.conftest import connect, contents, drain
from support.spill import packable_spools
from support.spill.acl import documented_user
from support.spill.packable_spools import open_router_spool, pack, readings, tokens
from support.spill.packing import compaction_task, run_compaction
from support.spill.strategies import EPOCH

backlog, articles = packable_spools.backlog, packable_spools.articles


async def memory(valkey):
    return sum(
        [await valkey.command("MEMORY", "USAGE", key, "SAMPLES", 0) for key in await valkey.command("KEYS", "*")]
    )


def before_commit(monkeypatch, action):
    """Run a coroutine function on this event loop before each commit of packed streams."""
    loop, commit = asyncio.get_running_loop(), Compactor.commit_packed

    def act_and_commit(*arguments):
        asyncio.run_coroutine_threadsafe(action(), loop).result()
        return commit(*arguments)

    monkeypatch.setattr(Compactor, "commit_packed", act_and_commit)


@pytest.mark.slow
async def test_json_shrinks_to_a_quarter_and_keeps_its_counts_and_order(valkey, backlog):
    entries = readings(5000)
    await backlog.append(Kind.BACKLOG, [*entries, *entries[:10]])
    before, size = backlog.state, await memory(valkey)
    assert backlog.packable_bytes == before.stored_bytes == before.backlog.bytes
    await pack(valkey, backlog, limits=CompactionLimits(oldest=2**62, max_bytes=1))
    assert await memory(valkey) < size / 4
    assert (backlog.state.backlog, backlog.packable_bytes) == (before.backlog, 0)
    assert abs(backlog.state.oldest_backlog - before.oldest_backlog) < 1000
    assert await drain(backlog, 256) == [*entries, *entries[:10]]
    assert await valkey.command("KEYS", "*}:[BRC]*") == []


@pytest.mark.slow
@pytest.mark.parametrize("count", [20, 100, 2000])
async def test_the_reported_gain_is_that_of_redis(valkey, backlog, count):
    async def sizes():
        return measure_owners(compaction_task(valkey.url, "router", "uid"))["worker"].stored_bytes, await memory(valkey)

    await backlog.append(Kind.BACKLOG, readings(count))
    reported_before, before = await sizes()
    await pack(valkey, backlog)
    reported_after, after = await sizes()
    assert reported_before - reported_after == pytest.approx(before - after, rel=0.1)


async def test_a_small_backlog_keeps_its_one_stream_through_many_runs(valkey, backlog):
    for count in (5, 10, 15):
        await backlog.append(Kind.BACKLOG, readings(5))
        assert (await pack(valkey, backlog)).skipped == {"no-gain": count}
    assert (backlog.state.segments, backlog.packing_state) == (1, (0, 0))


@pytest.mark.slow
async def test_a_few_articles_keep_their_one_stream_until_some_have_to_be_dropped(valkey, articles):
    await articles.append(Kind.BACKLOG, tokens(5))
    for count, limits in ((5, CompactionLimits()), (10, CompactionLimits(oldest=EPOCH))):
        assert (await pack(valkey, articles, "outfeed", limits=limits)).skipped == {"no-gain": count}
        await articles.append(Kind.BACKLOG, tokens(5, count))
        assert articles.state.segments == 1
    stats = await pack(valkey, articles, "outfeed", limits=CompactionLimits(oldest=EPOCH + 3))
    assert stats.dropped["limit-age"] == 3
    assert await drain(articles) == tokens(12, 3)


@pytest.mark.quick("30000")
@pytest.mark.parametrize("rotate_bytes", [30_000, 1_000_000])
async def test_entries_that_do_not_shrink_are_left_alone_between_those_that_do(valkey, backlog, rotate_bytes):
    noise = [Random(seed).randbytes(1000) for seed in range(100)]
    await backlog.append(Kind.BACKLOG, noise)
    (stream,) = await valkey.command("KEYS", "*}:B:*")
    for _ in range(2):
        assert (await pack(valkey, backlog, rotate_bytes=rotate_bytes)).skipped == {"no-gain": 100}
        assert (await valkey.command("XLEN", stream), backlog.packable_bytes) == (100, 0)
        await backlog.append(Kind.BACKLOG, readings(300))
    assert await drain(backlog, 256) == noise + readings(300) * 2
    assert await valkey.command("KEYS", "*}:[BRC]*") == []


@pytest.mark.slow
async def test_a_segment_is_packed_although_its_head_does_not_shrink(valkey, backlog):
    entries = [Random(seed).randbytes(1000) for seed in range(100)] + readings(5000)
    await backlog.append(Kind.BACKLOG, entries)
    await pack(valkey, backlog, rotate_bytes=30_000)
    assert backlog.state.stored_bytes < backlog.state.backlog.bytes / 2
    assert await drain(backlog, 256) == entries


@pytest.mark.quick("True")
@pytest.mark.parametrize("keep", [False, True])
async def test_message_ids_are_omitted_unless_they_are_to_be_kept(valkey, articles, keep):
    entries = tokens(1500)
    await articles.append(Kind.BACKLOG, entries)
    await pack(valkey, articles, "outfeed", keep_message_ids=keep)
    assert (articles.state.stored_bytes < articles.state.backlog.bytes / 10) == (not keep)
    assert await drain(articles, 500) == entries
    assert len(articles.omitted) == (0 if keep else 1500)


async def test_message_ids_stay_for_a_holder_that_cannot_restore_them(valkey, spool):
    await spool.append(Kind.BACKLOG, tokens(100))
    await pack(valkey, spool, "outfeed")
    assert spool.packable_bytes == 0
    assert await drain(spool) == tokens(100)


async def test_nothing_is_packed_without_a_lease(valkey, backlog):
    await backlog.append(Kind.BACKLOG, readings(100))
    await backlog.release()
    assert (await pack(valkey, backlog)).skipped == {"no-running-service": 100}
    await backlog.load()
    assert backlog.packable_bytes > 0


async def test_nothing_is_packed_once_a_holder_that_has_not_declared_takes_over(valkey, backlog, monkeypatch):
    async def take_over():
        await valkey.command("HSET", backlog.lease_holder.keys.meta, "lease", "9:older:release")

    await backlog.append(Kind.BACKLOG, readings(100))
    before_commit(monkeypatch, take_over)
    assert (await pack(valkey, backlog)).skipped == {"no-running-service": 100}
    assert [await valkey.command("XLEN", key) for key in await valkey.command("KEYS", "*}:[BC]*")] == [100]


async def test_backlog_is_packed_while_its_holder_drops_the_oldest_entries(valkey, backlog, monkeypatch):
    async def drop():
        dropped.extend((await backlog.trim(len, 7)).entries)

    entries, dropped = readings(3000), []
    await backlog.append(Kind.BACKLOG, entries)
    before_commit(monkeypatch, drop)
    await pack(valkey, backlog, rotate_bytes=50_000)
    assert backlog.packable_bytes == 0
    assert backlog.state.backlog.bytes == sum(map(len, entries[len(dropped) :]))
    assert dropped + await drain(backlog, 500) == entries


async def test_holder_that_keeps_overtaking_the_job_is_no_failure(valkey, backlog, monkeypatch):
    async def overtake():
        drained.extend(await drain(backlog, 500))

    entries, drained = readings(100), []
    await backlog.append(Kind.BACKLOG, entries)
    before_commit(monkeypatch, overtake)
    await pack(valkey, backlog)
    assert drained + await drain(backlog) == entries


@pytest.mark.slow
@pytest.mark.parametrize("is_packed", [False, True])
async def test_unread_part_of_the_resend_stream_is_compacted_without_repeating_entries(valkey, articles, is_packed):
    entries = tokens(6000)
    await articles.append(Kind.BACKLOG, entries)
    if is_packed:
        await pack(valkey, articles, "outfeed")
    await articles.promote(0)
    in_flight, epoch = await articles.read(1500), articles.epoch
    stats = await pack(valkey, articles, "outfeed", limits=CompactionLimits(oldest=EPOCH + 4000))
    kept = articles.state.resend.entries
    assert (stats.dropped["limit-age"], articles.epoch, articles.packable_bytes) == (4000 - kept, epoch, 0)
    articles.ack([entry.id for entry in in_flight])
    assert await drain(articles, 500) == entries[1500:kept] + entries[4000:]


async def test_limits_of_the_job_apply_to_packed_articles(valkey, articles):
    entries = tokens(3000)
    await articles.append(Kind.BACKLOG, entries[:2500])
    await pack(valkey, articles, "outfeed")
    await articles.append(Kind.BACKLOG, entries[2500:])
    limits = CompactionLimits(oldest=EPOCH + 100, max_bytes=sum(map(len, entries[1200:])))
    stats = await pack(valkey, articles, "outfeed", limits=limits)
    assert stats.dropped == Counter({"limit-age": 100, "limit-bytes": 1100})
    dropped = []
    while batch := await articles.dropped():
        dropped += batch.entries
    await articles.forget_dropped()
    assert dropped + await drain(articles, 500) == entries


async def test_limits_of_the_holder_apply_to_packed_entries(valkey, backlog):
    entries = readings(2500)
    await backlog.append(Kind.BACKLOG, entries[:1500])
    await asyncio.sleep(0.01)
    boundary = time.time()
    await asyncio.sleep(0.01)
    await backlog.append(Kind.BACKLOG, entries[1500:])
    await pack(valkey, backlog)
    backlog.settings = SpoolSettings(limit_age=3600, limit_bytes=sum(map(len, entries[1200:])))
    dropped = []
    while batch := await backlog.enforce():
        dropped += batch.entries
    assert dropped == entries[:1200]
    backlog.settings = SpoolSettings(limit_age=time.time() - boundary)
    assert (await backlog.enforce()).entries[:300] == entries[1200:1500]


@pytest.mark.slow
async def test_second_run_reads_only_new_entries(valkey, articles):
    limits = CompactionLimits(oldest=EPOCH, max_bytes=10**9)
    await articles.append(Kind.BACKLOG, tokens(2000))
    await pack(valkey, articles, "outfeed", limits=limits)
    streams = await valkey.command("KEYS", "*}:B:*")
    await articles.append(Kind.BACKLOG, tokens(30, 2000))
    assert (await pack(valkey, articles, "outfeed", limits=limits)).entries_in == 30
    assert set(streams) < set(await valkey.command("KEYS", "*}:B:*"))


@pytest.mark.slow
async def test_small_packed_streams_of_frequent_runs_are_merged(valkey, backlog):
    for start in range(0, 1000, 100):
        await backlog.append(Kind.BACKLOG, readings(100, start))
        await pack(valkey, backlog)
    assert backlog.state.segments == 3
    assert await drain(backlog) == [entry for start in range(0, 1000, 100) for entry in readings(100, start)]


@pytest.mark.quick("volatile-lru")
@pytest.mark.parametrize("policy", ["noeviction", "volatile-lru"])
async def test_full_redis_is_packed_and_drained_with_the_documented_acls(valkey, monkeypatch, policy):
    monkeypatch.setattr(rewriter, "MIN_STEP_BYTES", 50_000)
    spill, spool = await open_router_spool(await documented_user(valkey, "service"))
    try:
        entries = readings(5000)
        await spool.append(Kind.BACKLOG, entries)
        await spool.promote(0)
        await valkey.command("CONFIG", "SET", "maxmemory-policy", policy, "maxmemory", 1)
        await pack(SimpleNamespace(url=await documented_user(valkey, "job")), spool)
        assert spool.state.stored_bytes < spool.state.total.bytes / 2
        first = await spool.read(1100) + await spool.read(1)
        spool.ack([entry.id for entry in first])
        await spool.promote(0)
        deferred = await spool.read(2)
        with pytest.raises(SpillFullError):
            await spool.defer(deferred)
        await valkey.command("CONFIG", "SET", "maxmemory", 0)
        await spool.defer(deferred)
        await valkey.command("CONFIG", "SET", "maxmemory", 1)
        dropped = (await spool.trim(len, 3)).entries
        assert sorted([entry.data for entry in first] + dropped + await drain(spool, 500)) == sorted(entries)
    finally:
        await spill.close()


@pytest.mark.slow
async def test_step_on_a_full_redis_stays_small_where_entries_are_far_above_the_average(valkey, backlog, monkeypatch):
    async def measure():
        staged.append(sum([await valkey.command("XLEN", key) for key in await valkey.command("KEYS", "*}:C:*")]))

    entries, staged = [b"small"] * 5000 + [Random(n).randbytes(300_000).hex().encode() for n in range(8)], []
    await backlog.append(Kind.BACKLOG, entries)
    await valkey.command("CONFIG", "SET", "maxmemory", 1)
    before_commit(monkeypatch, measure)
    await pack(valkey, backlog)
    assert staged == [5 + 2, 2, 2, 2]
    assert await drain(backlog, 500) == entries


@pytest.mark.quick("deleted")
@pytest.mark.parametrize("damage", ["deleted", "garbled"])
async def test_damaged_block_is_reported_as_a_loss_and_the_others_are_delivered(valkey, damage):
    async with connect(valkey.url) as spill:
        spool, entries = spill.spool("peer"), tokens(2500)
        await spool.load()
        await spool.append(Kind.BACKLOG, entries)
        await pack(valkey, spool, "outfeed")
        (stream,) = await valkey.command("KEYS", "*}:B:*")
        rows = await valkey.command("EVAL", "return redis.call('XRANGE', KEYS[1], '-', '+')", 1, stream)
        await valkey.command("DEL", stream)
        for number, (block_id, (field, data)) in enumerate(rows):
            if number != 1 or damage == "garbled":
                await valkey.command("XADD", stream, block_id, field, data[:-9] if number == 1 else data)
        await spool.verify()
        with pytest.raises(LeaseLostError):
            await contents(spool)
        await spool.load()
        assert spool.state.backlog.entries == 1500
        assert await drain(spool, 500) == entries[:1000] + entries[2000:]
        assert spill.losses.entries == 1000


async def test_owner_with_damaged_metadata_does_not_stop_the_others(valkey, spill):
    damaged, healthy = spill.spool("damaged"), spill.spool("healthy")
    for spool in (damaged, healthy):
        await spool.load()
        await spool.append(Kind.BACKLOG, tokens(100))
    await valkey.command("HSET", damaged.lease_holder.keys.meta, "1:entries", "many")
    stats = await run_compaction(compaction_task(valkey.url, "outfeed", "uid"))
    await healthy.verify()
    assert (stats.owners, stats.failed, healthy.packable_bytes) == (1, 1, 0)


async def test_articles_are_sorted_and_lose_their_duplicates_before_they_are_packed(valkey, articles):
    entries = tokens(200)
    await articles.append(Kind.BACKLOG, [*entries[:100], entries[99]])
    await articles.append(Kind.DEFERRED, entries[:99:-1])
    assert (await pack(valkey, articles, "outfeed")).dropped["duplicate"] == 1
    assert articles.packable_bytes == 0
    assert await drain(articles) == entries
