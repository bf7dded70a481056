import asyncio

import pytest

from forebay.feed_log_format.log_segment import SEGMENT_ENTRIES
from forebay.msgstore.errors import DiskFullError, FormatError, StoreFailedError
from forebay.outfeed.errors import LogFullError
from forebay.outfeed.log import ownership_journal
from forebay.outfeed.log.feed_log import FeedLog, FeedLogSettings
from support.common.power_loss import PowerLossDisk
from support.outfeed.feed_logs import SETTINGS, close_log, key, open_feed_log, record, records, replayed, token, tokens


@pytest.fixture
def disk() -> PowerLossDisk:
    return PowerLossDisk()


async def test_sequence_numbers_start_at_zero_and_are_consecutive(disk):
    async with open_feed_log(disk) as log:
        assert log.head == 0
        assert await log.append(records(0, 3)) == 0
        assert await log.append(records(3, 2)) == 3
        assert log.head == 5
        assert await log.append([]) == 5


async def test_concurrent_appends_keep_their_order(disk):
    async with open_feed_log(disk) as log:
        firsts = await asyncio.gather(*(log.append(records(n * 10, 10)) for n in range(20)))
        assert firsts == list(range(0, 200, 10))
        assert replayed(log) == tokens(0, 200)


async def test_peer_reads_only_the_records_routed_to_it(disk):
    async with open_feed_log(disk, peers=("a", "b")) as log:
        await log.append([record(0, 0b01), record(1, 0b11), record(2, 0b10), record(3, 0)])
        assert replayed(log, 0) == [token(0, 0), token(1, 1)]
        assert replayed(log, 1) == [token(1, 1), token(2, 2)]
        assert list(log.owed(1, 2)) == [2]
        assert log.count_owed(1) == 2
        assert log.holds(0, 1)
        assert not log.holds(0, 2)
        assert log.holds_all(0, [0, 1])
        assert not log.holds_all(0, [1, 2])
        assert not log.holds_all(0, [1, 1 << 40])


async def test_read_resumes_from_the_returned_cursor(disk):
    async with open_feed_log(disk) as log:
        await log.append(records(0, 10))
        assert log.read(0, 4, 0) == (tokens(0, 4), 4)
        assert log.read(4, 4, 0) == (tokens(4, 4), 8)
        assert log.read(8, 4, 0) == (tokens(8, 2), 10)
        assert log.read(10, 4, 0) == ([], 10)


async def test_single_read_does_not_scan_all_records_of_other_peers(disk):
    async with open_feed_log(disk, peers=("a", "b")) as log:
        await log.append([record(n, 0b01 if n % 6000 == 0 else 0b10) for n in range(15000)])
        assert log.read(0, 100, 0) == ([token(0, 0)], 1)
        assert [found.seq for found in replayed(log, 0)] == [0, 6000, 12000]


async def test_release_is_idempotent_and_flush_returns_the_released_keys(disk):
    async with open_feed_log(disk) as log:
        await log.append(records(0, 3))
        assert log.release(0, tokens(0, 2)) == tokens(0, 2)
        assert log.release(0, tokens(0, 3)) == [token(2, 2)]
        assert log.release(0, [token(9, 9), token(9, 1 << 30)]) == []
        assert await log.flush() == [key(0), key(1), key(2)]
        assert await log.flush() == []


async def test_a_token_given_twice_is_released_once(disk):
    async with open_feed_log(disk) as log:
        await log.append(records(0, 2))
        assert log.release(0, [token(1, 1), token(1, 1), token(0, 0)]) == [token(1, 1), token(0, 0)]


async def test_each_peer_releases_its_own_reference(disk):
    async with open_feed_log(disk, peers=("a", "b")) as log:
        await log.append([record(0, 0b11)])
        log.release(0, tokens(0, 1))
        log.release(1, tokens(0, 1))
        assert await log.flush() == [key(0), key(0)]


async def test_release_can_span_two_segments(disk):
    async with open_feed_log(disk) as log:
        await log.append(records(0, SEGMENT_ENTRIES + 10))
        some = tokens(SEGMENT_ENTRIES - 5, 10)
        assert sorted(log.release(0, some)) == sorted(some)
        assert log.count_owed(0) == SEGMENT_ENTRIES
        assert replayed(log, 0, SEGMENT_ENTRIES - 10) == [
            *tokens(SEGMENT_ENTRIES - 10, 5),
            *tokens(SEGMENT_ENTRIES + 5, 5),
        ]


async def test_reopened_log_restores_peers_checkpoints_and_pending_records(disk):
    async with open_feed_log(disk, peers=("a", "b")) as log:
        await log.append([record(n, 0b11) for n in range(10)])
        log.release(0, tokens(2, 3))
        log.advance(1, 7)
        assert await log.close() == [key(2), key(3), key(4)]
    async with open_feed_log(disk, peers=()) as log:
        assert log.was_clean
        assert log.peers == {"a": 0, "b": 1}
        assert log.checkpoint(1) == 7
        assert log.checkpoint(0) == -1
        assert list(log.owed(0)) == [0, 1, 5, 6, 7, 8, 9]
        assert replayed(log, 1) == tokens(0, 10)
        assert log.groups_of([3, 99]) == [b"misc.test", b""]
        assert log.damage == []


async def test_a_log_that_was_not_closed_is_not_clean(disk):
    async with open_feed_log(disk) as log:
        await log.append(records(0, 1))
        later = disk.after_power_loss()
    async with open_feed_log(later) as log:
        assert not log.was_clean
        assert replayed(log) == tokens(0, 1)


async def test_sequence_numbers_are_not_reused_after_a_truncated_segment(disk):
    async with open_feed_log(disk) as log:
        await log.append(records(0, 10))
    del disk.contents("log/0000000000.log")[500:]
    async with open_feed_log(disk) as log:
        assert await log.append(records(10, 1)) > 9


async def test_the_head_does_not_fall_when_the_newest_segment_is_empty(disk):
    async with open_feed_log(disk) as log:
        await log.append(records(0, 3))
        log.release(0, tokens(0, 3))
    disk.create("log/0000000001.log")
    async with open_feed_log(disk) as log:
        log.history_mark = log.head - 1
        await log.maintain()
        assert disk.names("log") == ["0000000001.log"]
        assert log.head == SEGMENT_ENTRIES
        assert await log.append(records(3, 1)) == 2 * SEGMENT_ENTRIES


async def test_references_count_the_peers_that_still_need_a_body(disk):
    async with open_feed_log(disk, peers=("a", "b")) as log:
        await log.append([record(0, 0b11), record(1, 0b01), record(2, 0b10), record(3, 0)])
        log.release(0, tokens(0, 2))
        assert dict(log.references()) == {key(0): 1, key(2): 1}


async def test_log_lists_released_articles_too_for_a_history_rebuild(disk):
    async with open_feed_log(disk) as log:
        await log.append(records(0, 4))
        log.release(0, tokens(0, 4))
        assert list(log.articles(2)) == [(key(2), 1_700_000_000_002), (key(3), 1_700_000_000_003)]


async def test_checkpoint_of_a_new_peer_starts_at_the_log_head(disk):
    async with open_feed_log(disk) as log:
        await log.append(records(0, 5))
        assert log.checkpoint(await log.add_peer("b")) == 4
        assert await log.add_peer("a") == 0


async def test_a_checkpoint_never_goes_back(disk):
    async with open_feed_log(disk) as log:
        log.advance(0, 9)
        log.advance(0, 3)
        assert log.checkpoint(0) == 9


async def test_removing_a_peer_releases_all_its_references(disk):
    async with open_feed_log(disk, peers=("a", "b")) as log:
        await log.append([record(n, 0b11) for n in range(3000)])
        log.release(1, tokens(0, 10))
        keys = [key for some in [part async for part in log.remove_peer("b")] for key in some]
        assert sorted(keys) == sorted(key(n) for n in range(3000))
        assert log.count_owed(0) == 3000
        assert await log.add_peer("c") == 1
        assert log.count_owed(1) == 0


async def test_removing_a_peer_also_clears_its_bits_on_corrupt_records(disk):
    async with open_feed_log(disk) as log:
        await log.append(records(0, 3))
        data = disk.contents("log/0000000000.log")
        data[data.index(b"<1@")] ^= 1
        keys = [key async for some in log.remove_peer("a") for key in some]
        assert keys == [key(0), key(2)]
        assert log.count_owed(0) == 0
        assert len(log.damage) == 1


@pytest.mark.slow
async def test_released_segment_is_deleted_once_the_history_covers_it(disk):
    async with open_feed_log(disk) as log:
        await log.append(records(0, SEGMENT_ENTRIES + 1))
        log.release(0, tokens(0, SEGMENT_ENTRIES))
        await log.flush()
        await log.maintain()
        assert disk.names("log") == ["0000000000.log", "0000000001.log"], "the history does not have it yet"
        log.history_mark = log.head - 1
        await log.maintain()
        assert disk.names("log") == ["0000000001.log"]
        assert replayed(log) == tokens(SEGMENT_ENTRIES, 1)
    async with open_feed_log(disk) as log:
        assert log.head == SEGMENT_ENTRIES + 1


async def test_newest_segment_is_not_deleted_even_if_fully_released(disk):
    async with open_feed_log(disk) as log:
        await log.append(records(0, 3))
        log.release(0, tokens(0, 3))
        log.history_mark = SEGMENT_ENTRIES * 2
        await log.maintain()
        assert disk.names("log") == ["0000000000.log"]


@pytest.mark.slow
async def test_segment_with_one_pending_article_is_compacted(disk):
    async with open_feed_log(disk) as log:
        await log.append(records(0, SEGMENT_ENTRIES + 1))
        before = log.size_bytes
        log.release(0, [t for t in tokens(0, SEGMENT_ENTRIES) if t.seq != 5000])
        await log.flush()
        log.history_mark = log.head - 1
        await log.maintain()
        assert log.size_bytes < before / 1000
        assert replayed(log) == [token(5000, 5000), *tokens(SEGMENT_ENTRIES, 1)]
        assert log.groups_of([5000]) == [b"misc.test"]
    async with open_feed_log(disk) as log:
        assert replayed(log) == [token(5000, 5000), *tokens(SEGMENT_ENTRIES, 1)]
        assert log.release(0, tokens(4999, 3)) == [token(5000, 5000)]


async def test_maintenance_compacts_a_large_ownership_journal(disk, monkeypatch):
    monkeypatch.setattr(ownership_journal, "MIN_GROWTH", 1000)
    async with open_feed_log(disk, peers=("a", "b")) as log:
        await log.append([record(n, 0b11) for n in range(200)])
        for n in range(0, 200, 2):
            log.release(0, tokens(n, 1))
            log.advance(1, n)
            await log.flush()
        before = disk.contents("ownership/0000000000.journal")
        await log.maintain()
        (name,) = disk.names("ownership")
        assert len(disk.contents(f"ownership/{name}")) < len(before) / 4
        log.release(0, tokens(1, 1))
    async with open_feed_log(disk, peers=()) as log:
        assert list(log.owed(0)) == list(range(3, 200, 2))
        assert log.count_owed(1) == 200
        assert log.checkpoint(1) == 198


async def test_append_fails_while_the_slowest_checkpoint_lags_beyond_the_limit(disk):
    async with open_feed_log(disk, FeedLogSettings(limit=20_000, reserve=0), peers=("quick", "slow")) as log:
        while not log.capacity.is_full:
            await log.append([record(n, 0b11) for n in range(50)])
        with pytest.raises(LogFullError, match="limit is 20000"):
            await log.append(records(0, 1))
        log.advance(0, log.head - 1)
        await log.flush()
        assert log.capacity.is_full
        log.advance(1, log.head - 1)
        await log.flush()
        assert log.capacity.backlog == 0
        await log.append(records(0, 1))


async def test_peer_without_pending_articles_does_not_add_to_the_log_backlog(disk):
    async with open_feed_log(disk, peers=("a", "b")) as log:
        await log.append(records(0, 1000, 0b01))
        log.release(0, tokens(0, 600))
        await log.flush()
        assert 0 < log.capacity.backlog < log.size_bytes
        log.advance(0, 999)
        await log.flush()
        assert log.capacity.backlog == 0


async def test_append_on_a_full_disk_writes_nothing_and_succeeds_later(disk):
    async with open_feed_log(disk) as log:
        await log.append(records(0, 10))
        disk.limit = disk.used() + 1000
        with pytest.raises(DiskFullError):
            await log.append(records(10, 1000))
        assert log.head == 10
        assert await log.append(records(10, 2)) == 10
        disk.limit = 1 << 40
        assert await log.append(records(12, 1000)) == 12
        assert replayed(log) == tokens(0, 1012)
        later = disk.after_power_loss()
    async with open_feed_log(later) as log:
        assert replayed(log) == tokens(0, 1012)


@pytest.mark.slow
async def test_append_across_a_segment_boundary_on_a_full_disk_writes_nothing(disk):
    async with open_feed_log(disk) as log:
        await log.append(records(0, SEGMENT_ENTRIES - 10))
        disk.limit = disk.used() + 1500
        with pytest.raises(DiskFullError):
            await log.append(records(SEGMENT_ENTRIES - 10, 30))
        assert disk.names("log") == ["0000000000.log"]
        disk.limit = 1 << 40
        assert await log.append(records(SEGMENT_ENTRIES - 10, 30)) == SEGMENT_ENTRIES - 10
        later = disk.after_power_loss()
    async with open_feed_log(later) as log:
        assert [t.seq for t in replayed(log)] == list(range(SEGMENT_ENTRIES + 20))


async def test_disk_reserve_blocks_appends_but_allows_releases(disk):
    async with open_feed_log(disk, FeedLogSettings(limit=1 << 30, reserve=10_000)) as log:
        await log.append(records(0, 10))
        disk.limit = disk.used() + 9_000
        with pytest.raises(DiskFullError, match="10000 bytes"):
            await log.append(records(10, 1))
        log.release(0, tokens(0, 10))
        assert len(await log.flush()) == 10


async def test_flush_that_failed_on_a_full_disk_is_completed_by_the_next(disk):
    async with open_feed_log(disk) as log:
        await log.append(records(0, 3))
        log.release(0, tokens(0, 1))
        log.advance(0, 0)
        disk.limit = disk.used()
        with pytest.raises(DiskFullError):
            await log.flush()
        log.release(0, tokens(1, 1))
        disk.limit = 1 << 40
        assert await log.flush() == [key(0), key(1)]
        later = disk.after_power_loss()
    async with open_feed_log(later) as log:
        assert list(log.owed(0)) == [2]
        assert log.checkpoint(0) == 0


async def test_a_release_during_a_flush_is_durable_by_the_next_one(disk):
    async with open_feed_log(disk) as log:
        await log.append(records(0, 2))
        log.release(0, tokens(0, 1))
        first = log.next_flush
        flush = asyncio.create_task(log.flush())
        await asyncio.sleep(0)
        log.release(0, tokens(1, 1))
        second = log.next_flush
        await flush
        assert first <= log.flushed < second
        await log.flush()
        assert second <= log.flushed


async def test_failed_flush_does_not_advance_the_flush_counter(disk):
    async with open_feed_log(disk) as log:
        await log.append(records(0, 1))
        log.release(0, tokens(0, 1))
        number = log.next_flush
        disk.limit = disk.used()
        with pytest.raises(DiskFullError):
            await log.flush()
        assert log.flushed < number
        disk.limit = 1 << 40
        await log.flush()
        assert log.flushed >= number


async def test_a_release_during_a_flush_that_fails_is_not_forgotten(disk):
    async with open_feed_log(disk) as log:
        await log.append(records(0, 3))
        log.release(0, tokens(0, 1))
        log.advance(0, 0)
        disk.limit = disk.used()
        flush = asyncio.create_task(log.flush())
        await asyncio.sleep(0)
        log.release(0, tokens(1, 1))
        log.advance(0, 1)
        with pytest.raises(DiskFullError):
            await flush
        disk.limit = 1 << 40
        assert await log.flush() == [key(0), key(1)]
        later = disk.after_power_loss()
    async with open_feed_log(later) as log:
        assert list(log.owed(0)) == [2]
        assert log.checkpoint(0) == 1


@pytest.mark.parametrize("work", ["append", "flush"])
async def test_failed_sync_raises_a_fatal_error_on_append_and_flush(disk, work):
    log = FeedLog.open(disk, SETTINGS)
    await log.add_peer("a")
    await log.append(records(0, 1))
    log.release(0, tokens(0, 1))
    for _ in range(2):
        disk.sync_errors = 1
        with pytest.raises(StoreFailedError, match="restart after checking"):
            await (log.append(records(1, 1)) if work == "append" else log.flush())
    await close_log(log)


async def test_canceled_append_still_logs_its_records(disk):
    async with open_feed_log(disk) as log:
        task = asyncio.create_task(log.append(records(0, 3)))
        await asyncio.sleep(0)
        task.cancel()
        await asyncio.wait([task])
        assert await log.append(records(3, 1)) == 3
        assert replayed(log) == tokens(0, 4)


async def test_corrupt_record_is_skipped_and_reported(disk):
    async with open_feed_log(disk) as log:
        await log.append(records(0, 5))
    data = disk.contents("log/0000000000.log")
    offset = data.index(b"<2@")
    data[offset] ^= 0x40
    async with open_feed_log(disk) as log:
        assert replayed(log) == [*tokens(0, 2), *tokens(3, 2)]
        (damage,) = log.damage
        assert damage.startswith("log/0000000000.log: ")
        assert log.release(0, tokens(0, 5)) == [*tokens(0, 2), *tokens(3, 2)]


async def test_zeroed_range_loses_only_the_records_that_it_covers(disk):
    async with open_feed_log(disk) as log:
        await log.append(records(0, 100))
    data = disk.contents("log/0000000000.log")
    start, stop = data.index(b"<10@"), data.index(b"<20@")
    data[start:stop] = bytes(stop - start)
    async with open_feed_log(disk) as log:
        assert [t.seq for t in replayed(log)] == [*range(10), *range(21, 100)]
        assert len(log.damage) == 1


async def test_corrupt_release_entry_leaves_its_article_pending(disk):
    async with open_feed_log(disk) as log:
        await log.append(records(0, 5))
        for n in range(3):
            log.release(0, tokens(n, 1))
            await log.flush()
    journal = disk.contents("ownership/0000000000.journal")
    journal[-30] ^= 1
    async with open_feed_log(disk) as log:
        assert list(log.owed(0)) in ([1, 3, 4], [2, 3, 4])
        assert len(log.damage) == 1


async def test_torn_tail_is_truncated_and_not_reported_as_corruption(disk):
    async with open_feed_log(disk) as log:
        await log.append(records(0, 5))
        later = disk.after_power_loss()
    later.open("log/0000000000.log").append([later.contents("log/0000000000.log")[-50:-10]])
    later.settle()
    for _ in range(2):
        async with open_feed_log(later) as log:
            assert replayed(log) == tokens(0, 5)
            assert log.damage == []


@pytest.mark.parametrize("is_clean", [True, False], ids=["after a clean stop", "in an earlier segment"])
async def test_tail_that_no_crash_can_have_torn_is_reported_and_not_truncated(disk, is_clean):
    async with open_feed_log(disk) as log:
        await log.append(records(0, 5))
    if not is_clean:
        async with open_feed_log(disk) as log:
            await log.append(records(5, 1))
            disk = disk.after_power_loss()
    data = disk.contents("log/0000000000.log")
    del data[-10:]
    damaged = bytes(data)
    async with open_feed_log(disk) as log:
        assert len(log.damage) == 1
        assert disk.contents("log/0000000000.log") == damaged


async def test_log_without_its_peer_number_file_fails_to_open(disk):
    async with open_feed_log(disk) as log:
        await log.append(records(0, 1))
    disk.unlink("peers.json")
    with pytest.raises(FormatError, match=r"peers\.json is missing"):
        FeedLog.open(disk, SETTINGS)


async def test_bits_of_unassigned_peer_numbers_are_durably_cleared_on_open(disk):
    async with open_feed_log(disk, peers=("a", "b")) as log:
        await log.append([record(n, 0b11) for n in range(3)])
        async for _ in log.remove_peer("b"):
            pass
    del disk.contents("ownership/0000000000.journal")[24:]
    async with open_feed_log(disk, peers=("a", "c")) as log:
        assert log.count_owed(1) == 0
        later = disk.after_power_loss()
    async with open_feed_log(later, peers=()) as log:
        assert log.count_owed(1) == 0
        assert log.count_owed(0) == 3
