"""Compaction replaces segments atomically, despite concurrent operations and crashes."""

from collections.abc import Iterator
from dataclasses import replace
from functools import partial

import pytest
from redis import Redis

from forebay.spill import Kind, SpillFullError, SpillUnavailableError, Spool, SpoolSettings, TlsFiles
from forebay.spill.compaction import Compactor, Remainder, staging
from forebay.spill.redis.blocking import BlockingClient
from integration.spill.conftest import FAST_ROTATION, connect, contents, drain
from support.common.eventually import eventually
from support.peers.valkey import Cluster, Valkey, run_cluster, run_sentinels, run_small_valkey, run_valkey
from support.spill.acl import documented_user
from support.spill.compactable_spool import AFTER, BEFORE, DEFERRED, SEGMENT_PER_APPEND, fill, stored_entries
from support.spill.compacting import KINDS, Compaction, CrashingClient, KilledError, Selection, compact, stage

pytestmark = pytest.mark.slow
TOTAL_BYTES = len(b"".join(map(b"".join, BEFORE.values())))


@pytest.fixture
async def filled(spool: Spool) -> Spool:
    return await fill(spool)


@pytest.fixture
def compactor(valkey: Valkey) -> Iterator[Compactor]:
    with Compactor.connect(valkey.url, "outfeed", "uid") as instance:
        yield instance


async def test_commit_replaces_closed_segments_ahead_of_the_open_segment(filled, compactor, valkey):
    commit = compact(compactor, "peer")
    assert commit.done
    await filled.release()
    assert await stored_entries(valkey.url) == AFTER


async def test_the_head_of_a_segment_in_the_middle_is_replaced_while_earlier_ones_drain(filled, compactor, valkey):
    plan = compactor.plan("peer")
    cut = replace(plan, inputs=plan.of(Kind.BACKLOG)[2:])
    await filled.promote(0)
    outputs = compactor.stage(cut, Kind.BACKLOG, [(1, b"C")], 100)
    commit = compactor.commit(cut, outputs, rest=Remainder(cut.inputs[0].first, 1, 1))
    assert commit.remainder == compactor.plan("peer").of(Kind.BACKLOG)[-1]._replace(first=b"")
    assert await drain(filled) == [b"b", b"c", b"a", b"b", b"C", b"d", b"open", *BEFORE[Kind.DEFERRED]]


async def test_compaction_plan_contains_only_closed_segments(filled, compactor):
    await filled.promote(0)
    plan = compactor.plan("peer")
    assert [(item.kind, item.segment, item.entries, item.bytes) for item in plan.inputs] == [
        (Kind.BACKLOG, 2, 2, 2),
        (Kind.BACKLOG, 3, 2, 2),
        (Kind.DEFERRED, 5, 2, 2),
        (Kind.DEFERRED, 6, 1, 1),
    ]
    assert plan.generation == filled.state.generation
    first, last = [entry.id for entry in compactor.read(plan.inputs[0].stream, None, 10)]
    assert (plan.inputs[0].first, plan.inputs[0].last) == (first, last)


@pytest.mark.quick
async def test_stream_that_was_delivered_after_its_listing_has_no_waiting_entries(filled, compactor):
    first = compactor.streams("peer")[0]
    assert list(compactor.waiting_entries("peer", first, 10))
    await drain(filled)
    assert list(compactor.waiting_entries("peer", first, 10)) == []


async def test_compactor_reads_a_range_of_a_stream(filled, compactor):
    stream = compactor.plan("peer").inputs[0].stream
    first, last = compactor.read(stream, None, 10)
    assert compactor.read(stream, first.id, 10) == [last]
    assert compactor.read(stream, None, 10, until=first.id) == compactor.read(stream, None, 1) == [first]


async def test_compacting_an_unknown_owner_succeeds_with_an_empty_plan(compactor):
    assert compactor.owners() == []
    assert compactor.plan("nobody").inputs == ()
    assert compact(compactor, "nobody").done


async def test_compactor_lists_owners_from_the_registry(filled, compactor):
    assert compactor.owners() == ["peer"]


async def test_commit_makes_staging_streams_permanent_and_leaves_no_other_keys(filled, compactor, valkey):
    compaction = stage(compactor, "peer")
    ages = [await valkey.command("PTTL", output.stream) for output in compaction.outputs]
    assert all(0 < age <= staging.TEMPORARY_TTL * 1000 for age in ages)
    compactor.commit(*compaction)
    await filled.release()
    names = {name.decode().rpartition("}:")[2] for name in await valkey.command("KEYS", "forebay:{outfeed/uid/*")}
    # Backlog 8, deferred 9, dropped 10 and 11.
    assert names - {"fence"} == {"meta", "B:4", "D:7", "B:8", "D:9", "L:10", "L:11"}
    for name in names - {"fence"}:
        assert await valkey.command("PTTL", f"forebay:{{outfeed/uid/peer}}:{name}") == -1


async def test_deferred_output_takes_newest_input_time_and_backlog_output_the_oldest(filled, compactor):
    opened = {kind: [item.opened for item in compactor.plan("peer").of(kind)] for kind in KINDS}
    compact(compactor, "peer")
    compacted_plan = compactor.plan("peer")
    assert [item.opened for item in compacted_plan.of(Kind.DEFERRED)] == [max(opened[Kind.DEFERRED])]
    assert [item.opened for item in compacted_plan.of(Kind.BACKLOG)] == [min(opened[Kind.BACKLOG])]


async def test_compaction_never_backdates_an_entry(filled, compactor):
    before = {
        entry.data: entry.id.split(b"-")[0]
        for item in reversed(compactor.plan("peer").inputs)
        for entry in reversed(compactor.read(item.stream, None, 10))
    }
    compact(compactor, "peer", lambda entries: Selection(entries))
    for item in compactor.plan("peer").inputs:
        for entry in compactor.read(item.stream, None, 10):
            assert entry.id.split(b"-")[0] >= before[entry.data]


async def test_staged_entry_ids_increase_even_when_timestamps_do_not(filled, compactor):
    plan = compactor.plan("peer")
    times = [5, 3, 0, 7, 7, 6]
    rows = [(time, b"%d" % number) for number, time in enumerate(times)]
    (output,) = compactor.stage(plan, Kind.BACKLOG, rows, 1000)
    ids = [entry.id for entry in compactor.read(output.stream, None, 10)]
    assert ids == [b"5-0", b"5-1", b"5-2", b"7-0", b"7-1", b"7-2"]
    (output,) = compactor.stage(plan, Kind.BACKLOG, [(0, b"x")], 1000)
    assert output.last == b"0-1"


async def test_staged_outputs_rotate_at_the_size_limit(filled, compactor):
    rows = [(number, b"%03d" % number) for number in range(10)]
    outputs = compactor.stage(compactor.plan("peer"), Kind.BACKLOG, rows, 9)
    assert [(output.entries, output.bytes) for output in outputs] == [(3, 9), (3, 9), (3, 9), (1, 3)]
    found = [entry.data for output in outputs for entry in compactor.read(output.stream, None, 10)]
    assert found == [data for _, data in rows]


async def test_staging_several_batches_produces_one_complete_output(filled, compactor):
    rows = [(number, b"%08d" % number) for number in range(5000)]
    outputs = compactor.stage(compactor.plan("peer"), Kind.BACKLOG, rows, 1_000_000)
    assert [(output.entries, output.bytes) for output in outputs] == [(5000, 40000)]


async def test_compaction_can_drop_all_entries_of_closed_segments(filled, compactor, valkey):
    compact(compactor, "peer", lambda entries: Selection([], expired=entries))
    await filled.release()
    assert await stored_entries(valkey.url) == {Kind.BACKLOG: [b"open"], Kind.DEFERRED: [b"open too"]}


async def test_compacted_spool_drains_in_order(filled, compactor):
    compact(compactor, "peer")
    assert await drain(filled) == AFTER[Kind.BACKLOG] + AFTER[Kind.DEFERRED]


async def test_compacted_segments_can_be_compacted_again(filled, compactor, valkey):
    compact(compactor, "peer", rotate_bytes=2)
    compact(compactor, "peer")
    await filled.release()
    assert await stored_entries(valkey.url) == AFTER


# Concurrent operations


@pytest.mark.quick
async def test_commit_aborts_if_a_backlog_input_was_promoted(filled, compactor):
    compaction = stage(compactor, "peer")
    assert (await filled.promote(0)).done
    commit = compactor.commit(*compaction)
    assert not commit.done
    assert "segments of B were promoted" in commit.reason
    assert await drain(filled) == BEFORE[Kind.BACKLOG] + BEFORE[Kind.DEFERRED]


async def test_commit_aborts_if_a_deferred_input_was_promoted(spool, compactor):
    spool.settings = SEGMENT_PER_APPEND
    for entries in DEFERRED:
        await spool.append(Kind.DEFERRED, entries)
    compaction = stage(compactor, "peer")
    assert (await spool.promote(0)).done
    assert not compactor.commit(*compaction).done


@pytest.mark.quick
async def test_commit_aborts_if_a_size_limit_trimmed_an_input(filled, compactor):
    compaction = stage(compactor, "peer")
    filled.settings = SpoolSettings(limit_bytes=TOTAL_BYTES - 1)
    assert (await filled.enforce()).entries == [b"b"]
    commit = compactor.commit(*compaction)
    assert (commit.done, commit.reason) == (False, "segment 1 was changed meanwhile")


async def test_commit_aborts_if_a_size_limit_emptied_an_input(filled, compactor):
    compaction = stage(compactor, "peer")
    filled.settings = SpoolSettings(limit_bytes=TOTAL_BYTES - 2)
    assert (await filled.enforce()).entries == [b"b", b"c"]
    assert not compactor.commit(*compaction).done


async def test_entries_appended_during_compaction_follow_the_compacted_entries(filled, compactor):
    compaction = stage(compactor, "peer")
    await filled.append(Kind.BACKLOG, [b"0 new"])
    await filled.append(Kind.DEFERRED, [b"0 new too"])
    assert compactor.commit(*compaction).done
    await filled.append(Kind.BACKLOG, [b"00 newer"])
    assert await drain(filled) == [*AFTER[Kind.BACKLOG], b"0 new", b"00 newer", *AFTER[Kind.DEFERRED], b"0 new too"]


async def test_compaction_does_not_disturb_draining_of_the_resend_stream(filled, compactor):
    await filled.promote(0)
    first, *_ = await filled.read(1)
    assert compact(compactor, "peer").done
    filled.ack([first.id])
    assert first.data == b"b"
    assert await drain(filled) == [b"c", b"a", b"b", b"c", b"d", b"open", *AFTER[Kind.DEFERRED]]


async def test_entries_deferred_during_compaction_follow_the_compacted_entries(filled, compactor):
    await filled.promote(0)
    (first, second) = await filled.read(2)
    compaction = stage(compactor, "peer")
    await filled.defer([(first.id, b"0 again")])
    assert compactor.commit(*compaction).done
    await filled.defer([(second.id, b"00 again")])
    found = await contents(filled)
    assert found[Kind.DEFERRED] == [*AFTER[Kind.DEFERRED], b"0 again", b"00 again"]


async def test_iteration_misses_no_entry_during_a_concurrent_compaction(filled, compactor):
    seen = []
    async for entries in filled.iterate(count=1):
        if len(seen) == 2:
            assert compact(compactor, "peer", lambda entries: Selection(entries)).done
        seen += [entry.data for entry in entries.entries]
    assert set(seen) == {*BEFORE[Kind.BACKLOG], *BEFORE[Kind.DEFERRED]}
    assert seen[2:] != BEFORE[Kind.BACKLOG][2:]


async def test_size_limit_drops_nothing_once_compaction_has_freed_enough(filled, compactor):
    await filled.promote(0)
    filled.settings = SpoolSettings(limit_bytes=TOTAL_BYTES - 1)
    compact(compactor, "peer")
    assert await filled.enforce() is None
    assert await filled.enforce() is None
    assert await drain(filled) == [*BEFORE[Kind.BACKLOG], *AFTER[Kind.DEFERRED]]


async def test_only_the_first_of_two_concurrent_compactions_commits(filled, compactor, valkey):
    with Compactor.connect(valkey.url, "outfeed", "uid") as other:
        first, second = stage(compactor, "peer"), stage(other, "peer")
        assert compactor.commit(*first).done
        commit = other.commit(*second)
        assert not commit.done
        other.abandon([*second.outputs, *second.dropped])
    await filled.release()
    assert await stored_entries(valkey.url) == AFTER
    assert not await valkey.command("KEYS", "*:C:*")


async def test_commit_aborts_if_a_staged_output_expired(filled, compactor, valkey):
    compaction = stage(compactor, "peer")
    compactor.abandon(compaction.outputs[:1])
    commit = compactor.commit(*compaction)
    assert (commit.done, commit.reason) == (False, "a staging stream has expired")
    await filled.release()
    assert await stored_entries(valkey.url) == BEFORE


async def test_commit_aborts_if_a_staged_stream_of_dropped_entries_expired(filled, compactor):
    compaction = stage(compactor, "peer")
    compactor.abandon(compaction.dropped)
    assert not compactor.commit(*compaction).done


async def test_staging_streams_expire_unless_refreshed(filled, compactor, valkey, monkeypatch):
    monkeypatch.setattr(staging, "TEMPORARY_TTL", 60)
    compaction = stage(compactor, "peer")
    monkeypatch.undo()
    compactor.refresh(compaction.dropped)
    for output in compaction.dropped:
        assert await valkey.command("PTTL", output.stream) > 60_000
    for output in compaction.outputs:
        assert 0 < await valkey.command("PTTL", output.stream) <= 60_000
        await valkey.command("PEXPIRE", output.stream, 1)
    await eventually(lambda: are_deleted(valkey, [output.stream for output in compaction.outputs]))
    assert not await are_deleted(valkey, [output.stream for output in compaction.dropped])
    assert not compactor.commit(*compaction).done


async def are_deleted(valkey: Valkey, streams: list[str]) -> bool:
    return await valkey.command("EXISTS", *streams) == 0


async def test_staging_fails_if_its_stream_expires_while_being_written(filled, compactor, valkey):
    plan = compactor.plan("peer")

    def rows():
        yield from ((1, b"%d" % number) for number in range(1001))
        (name,) = compactor._client.run("KEYS", "*:C:*")
        compactor._client.run("UNLINK", name)
        yield 1, b"too late"

    with pytest.raises(SpillUnavailableError, match="has expired or was discarded by a failover"):
        compactor.stage(plan, Kind.BACKLOG, rows(), 1_000_000)


async def test_commit_aborts_if_the_spool_was_purged_or_recreated(filled, compactor, valkey):
    compaction = stage(compactor, "peer")
    await filled.purge()
    assert not compactor.commit(*compaction).done
    await fill(filled)
    assert not compactor.commit(*compaction).done
    await filled.release()
    assert await stored_entries(valkey.url) == BEFORE


async def test_purge_deletes_the_keys_created_by_compaction(compactor, valkey):
    # Filled by another client, whose pending fence would otherwise write its marker after the purge.
    async with connect(valkey.url) as spill:
        await (await fill(spill.spool("peer"))).release()
    async with connect(valkey.url) as spill:
        spool = spill.spool("peer")
        await spool.load()
        assert compact(compactor, "peer").done
        await spool.purge()
    assert await valkey.command("DBSIZE") == 0


async def test_failed_staging_leaves_no_staging_streams(filled, compactor, valkey):
    def rows():
        yield from ((1, b"%d" % number) for number in range(1500))
        raise LookupError

    with pytest.raises(LookupError):
        compactor.stage(compactor.plan("peer"), Kind.BACKLOG, rows(), 1000)
    assert not await valkey.command("KEYS", "*:C:*")


async def test_staging_on_a_full_redis_fails_and_preserves_existing_entries():
    async with run_small_valkey("4mb") as valkey, connect(valkey.url) as spill:
        spool = await fill(spill.spool("peer"))
        with Compactor.connect(valkey.url, "outfeed", "uid") as compactor:
            with pytest.raises(SpillFullError):
                compactor.stage(compactor.plan("peer"), Kind.BACKLOG, [(1, bytes(10_000))] * 1000, 1_000_000)
            assert not await valkey.command("KEYS", "*:C:*")
        assert await drain(spool) == BEFORE[Kind.BACKLOG] + BEFORE[Kind.DEFERRED]


async def test_planning_raises_when_redis_is_unavailable(filled, compactor, valkey):
    await valkey.kill()
    with pytest.raises(SpillUnavailableError):
        compactor.plan("peer")


@pytest.mark.parametrize("pipelined", [False, True])
async def test_stopped_cluster_is_reported_as_unavailable(valkey, pipelined):
    await valkey.kill()
    client = BlockingClient(f"redis+cluster://127.0.0.1:{valkey.port}", TlsFiles())
    ping = client.submit("key", "PING").result if pipelined else partial(client.run, "PING")
    with pytest.raises(SpillUnavailableError):
        ping()


# Crashes and retries


@pytest.mark.parametrize("late", [False, True])
async def test_compaction_killed_at_any_command_leaves_all_inputs_or_all_outputs(valkey, late):
    commands_left, finished = 0, False
    while not finished:
        await valkey.command("FLUSHALL")
        async with connect(valkey.url) as spill:
            spool = await fill(spill.spool("peer"))
            await spool.release()
        client = CrashingClient(valkey.url, TlsFiles())
        client.commands_left, client.late = commands_left, late
        try:
            finished = compact(Compactor(client, "outfeed", "uid"), "peer").done
        except KilledError:
            client.close()
        assert await stored_entries(valkey.url) in (BEFORE, AFTER)
        commands_left += 1
    assert await stored_entries(valkey.url) == AFTER
    assert commands_left > 20


async def test_compaction_commit_is_idempotent(filled, compactor, valkey):
    """The first reply is lost, so the client retries automatically."""
    run = compactor._client.run
    replies = []

    def twice(*command):
        first = run(*command)
        if command[0] == "EVAL" and '"inputs"' in str(command[-1]):
            replies.extend([first, run(*command)])
        return first

    compactor._client.run = twice
    assert compact(compactor, "peer").done
    assert replies[0] == replies[1]
    await filled.release()
    assert await stored_entries(valkey.url) == AFTER


async def test_retried_staging_batch_is_written_once(filled, compactor):
    submit = compactor._client.submit
    compactor._client.submit = lambda *command: [submit(*command), submit(*command)][1]
    (output,) = compactor.stage(compactor.plan("peer"), Kind.BACKLOG, [(1, b"a"), (1, b"b")], 100)
    assert [entry.data for entry in compactor.read(output.stream, None, 10)] == [b"a", b"b"]


async def test_in_flight_staging_batches_survive_connection_loss(filled, compactor, valkey):
    """Each batch is written once and in order, whether or not it ran before the disconnect."""

    def rows() -> Iterator[tuple[int, bytes]]:
        with Redis(port=valkey.port) as other:
            for number in range(30_000):
                if number % 4500 == 0:
                    other.execute_command("CLIENT", "KILL", "TYPE", "NORMAL")
                yield number, b"%08d" % number

    outputs = compactor.stage(compactor.plan("peer"), Kind.BACKLOG, rows(), 100_000)
    found = [data for output in outputs for batch in compactor.batches(output.stream, 1000) for data in batch.entries]
    assert found == [b"%08d" % number for number in range(30_000)]
    dropped = compactor.stage_dropped(compactor.plan("peer"), Kind.BACKLOG, "duplicate", (data for _, data in rows()))
    client = compactor._client
    found = [data for _, fields in client.run("XRANGE", dropped[0].stream, "-", "+") for data in fields[1::2]]
    assert found == [b"%08d" % number for number in range(30_000)]


def wait_for_sync(compactor: Compactor) -> None:
    """Wait until everything up to this job's last write is on disk."""
    assert compactor._client.run("WAITAOF", 1, 0, 10_000)[0] == 1


async def test_commit_succeeds_after_redis_restarts_between_staging_and_commit(valkey, compactor):
    async with connect(valkey.url) as spill:
        await (await fill(spill.spool("peer"))).release()
    compaction = stage(compactor, "peer")
    wait_for_sync(compactor)
    await valkey.kill()
    with pytest.raises(SpillUnavailableError):
        compactor.commit(*compaction)
    await valkey.start()
    assert compactor.commit(*compaction).done
    assert await stored_entries(valkey.url) == AFTER


async def test_commit_aborts_if_redis_lost_staged_data(valkey, compactor):
    async with connect(valkey.url) as spill:
        spool = await fill(spill.spool("peer"))
        await (await spool.checkpoint()).wait()
    before = valkey.log_size()
    compaction = stage(compactor, "peer")
    wait_for_sync(compactor)
    await valkey.kill()
    valkey.cut_log((valkey.log_size() - before) // 2)
    await valkey.start()
    assert not compactor.commit(*compaction).done
    assert await stored_entries(valkey.url) == BEFORE


async def test_compaction_stays_atomic_when_the_aof_is_truncated(scale):
    for cut in range(1, 4000, 600 // scale):
        async with run_valkey() as valkey:
            async with connect(valkey.url) as spill:
                await (await fill(spill.spool("peer"))).release()
            with Compactor.connect(valkey.url, "outfeed", "uid") as compactor:
                assert compact(compactor, "peer").done
            await valkey.kill()
            valkey.cut_log(cut)
            await valkey.start()
            found = await stored_entries(valkey.url)
            assert found in (BEFORE, AFTER) or is_prefix(found)


def is_prefix(found: dict[Kind, list[bytes]]) -> bool:
    """Return whether only a prefix of the original appends survived."""
    return all(BEFORE[kind][: len(found[kind])] == found[kind] for kind in KINDS)


async def test_commit_aborts_if_the_last_entry_of_an_input_was_replaced(valkey, compactor):
    """The segment has the same number, time, entry count and size; only its last entry differs."""
    async with connect(valkey.url) as spill:
        spool = await fill(spill.spool("peer"))
        compaction = stage(compactor, "peer")
        stream = compaction.plan.inputs[0].stream
        last = compaction.plan.inputs[0].last
        await valkey.command("XDEL", stream, last)
        await valkey.command("XADD", stream, "*", "e", b"z")
        assert not compactor.commit(*compaction).done
        assert (await contents(spool))[Kind.BACKLOG][:2] == [b"b", b"z"]


# Topologies and ACLs


@pytest.fixture
async def cluster():
    async with run_cluster() as nodes:
        yield nodes


async def test_compaction_handles_owners_spread_over_a_redis_cluster(cluster: Cluster):
    owners = [f"peer {number}" for number in range(9)]
    async with connect(cluster.url) as spill:
        spools = [await fill(spill.spool(owner, FAST_ROTATION)) for owner in owners]
        with Compactor.connect(cluster.url, "outfeed", "uid") as compactor:
            assert compactor.owners() == owners
            assert all(compact(compactor, owner).done for owner in owners)
        for spool in spools:
            assert await drain(spool) == AFTER[Kind.BACKLOG] + AFTER[Kind.DEFERRED]


async def test_commit_follows_a_cluster_slot_that_moved_after_planning(cluster: Cluster):
    async with connect(cluster.url) as spill:
        spool = await fill(spill.spool("peer"))
        slot = spool.lease_holder.keys.slot
        await spool.release()
    with Compactor.connect(cluster.url, "outfeed", "uid") as compactor:
        compaction = stage(compactor, "peer")
        source = await cluster.owner(slot)
        await cluster.move_slot(slot, next(node for node in cluster.masters if node is not source))
        assert compactor.commit(*compaction).done
    assert await stored_entries(cluster.url) == AFTER


async def test_compactor_discovers_the_master_through_sentinel():
    async with run_sentinels() as servers, connect(servers.url) as spill:
        spool = await fill(spill.spool("peer"))
        with Compactor.connect(servers.url, "outfeed", "uid") as compactor:
            assert compact(compactor, "peer").done
        assert await drain(spool) == AFTER[Kind.BACKLOG] + AFTER[Kind.DEFERRED]


async def test_the_documented_acl_allows_compaction_in_parts(filled, valkey):
    with Compactor.connect(await documented_user(valkey, "job"), "outfeed", "uid") as compactor:
        plan = compactor.plan("peer")
        cut = replace(plan, inputs=plan.of(Kind.BACKLOG)[:1])
        outputs = compactor.stage(cut, Kind.BACKLOG, [(1, b"B")], 100)
        assert compactor.commit(cut, outputs, rest=Remainder(cut.inputs[0].first, 1, 1)).done
        assert compactor.free_memory("peer") != 0


COMMANDS = "smembers hgetall hget hmget hset hdel hincrby xrange xrevrange xlen xadd pexpire persist rename unlink eval"


async def test_compaction_works_with_a_minimal_acl_restricted_to_forebay_keys(filled, valkey):
    allowed = [f"+{command}" for command in COMMANDS.split()]
    await valkey.command("ACL", "SETUSER", "job", "on", ">p@ss", "resetkeys", "~forebay:*", "-@all", *allowed)
    with Compactor.connect(valkey.url.replace("//", "//job:p%40ss@"), "outfeed", "uid") as compactor:
        compaction: Compaction = stage(compactor, "peer")
        compactor.refresh(compaction.outputs)
        assert compactor.commit(*compaction).done
