"""Restarts after clean and unclean shutdowns, and holds on file deletion."""

import asyncio

import pytest

from forebay.msgstore import MessageStore
from support.common.eventually import eventually
from support.common.message_stores import SMALL, abandon, collected, ids, lost, message_id, opened, put, puts

pytestmark = pytest.mark.slow


async def test_clean_restart_keeps_messages_and_references(disk):
    with opened(disk) as store:
        await store.put(puts(range(100)))
        await store.put(puts(range(50)))
    with opened(disk) as store:
        assert (store.report.clean, store.report.messages) == (True, 100)
        store.remove(ids(range(100)))
        assert lost(store, range(50)) == []
        assert store.stats.messages == 50


async def test_clean_restart_appends_to_the_same_file(disk):
    for n in range(5):
        with opened(disk) as store:
            await store.put([put(n)])
    assert store.stats.files == 1


async def test_shutdown_snapshot_is_valid_for_only_one_start(disk):
    with opened(disk) as store:
        await store.put([put(1)])
    abandon(MessageStore.open(disk, SMALL))
    with opened(disk) as store:
        assert not store.report.clean


async def test_crash_recovery_finds_the_same_messages_as_a_clean_start(disk):
    with opened(disk) as store:
        await store.put(puts(range(200)))
        store.remove(ids(range(0, 200, 3)))
        await collected(store)
    retained = [n for n in range(200) if n % 3]
    clean = MessageStore.open(disk, SMALL)
    clean_stats = clean.stats
    abandon(clean)
    with opened(disk) as store:
        assert not store.report.clean
        assert store.recount((id, 1) for id in ids(retained)) == []
        assert lost(store, range(200)) == list(range(0, 200, 3))
        assert (store.stats.messages, store.stats.live_bytes) == (clean_stats.messages, clean_stats.live_bytes)


async def test_no_file_is_deleted_after_a_crash_until_references_are_recounted(disk):
    with opened(disk) as store:
        await store.put(puts(range(100)))
        abandon(store)
        with opened(disk) as reopened:
            assert reopened.stats.holds
            reopened.remove(ids(range(50, 100)))
            await asyncio.to_thread(reopened._collector.collect)
            assert reopened.stats.files == store.stats.files
            reopened.recount((id, 1) for id in ids(range(10)))
            assert not reopened.stats.holds
            await collected(reopened)
            assert lost(reopened, range(10)) == []


async def test_recount_returns_missing_ids_and_drops_unreferenced_messages(store):
    await store.put(puts(range(10), refs=5))
    missing = store.recount([(message_id(1), 1), (message_id(1), 1), (message_id(99), 1), (message_id(2), 0)])
    assert missing == ids([99])
    assert store.stats.missing == 1
    assert lost(store, range(10)) == [n for n in range(10) if n != 1]
    store.remove(ids([1]))
    assert lost(store, [1]) == []
    store.remove(ids([1]))
    assert lost(store, [1]) == [1]


async def test_close_before_the_recount_leaves_no_snapshot(disk):
    with opened(disk) as store:
        await store.put([put(1)])
        abandon(store)
    MessageStore.open(disk, SMALL).close()
    MessageStore.open(disk, SMALL).close()
    with opened(disk) as store:
        assert not store.report.clean
        assert lost(store, [1]) == []


async def test_files_are_not_deleted_until_all_holds_are_released(store):
    await store.put(puts(range(100)))
    files = store.stats.files
    store.hold("one")
    store.hold("two")
    store.remove(ids(range(100)))
    store.allow("one")
    await asyncio.to_thread(store._collector.collect)
    assert store.stats.files == files
    assert store.stats.holds == {"two"}
    store.allow("two")
    await eventually(lambda: store.stats.files == 1)


async def test_transient_store_is_emptied_at_the_start_and_never_synced(disk):
    with opened(disk, transient=True) as store:
        await store.put(puts(range(100)))
        assert lost(store, range(100)) == []
        assert store.stats.syncs == 0
    with opened(disk, transient=True) as store:
        assert store.read(ids([1])) == [None]
        assert store.stats.files == 0


async def test_transient_and_persistent_stores_share_a_disk(disk):
    with opened(disk) as persistent_store:
        await persistent_store.put([put(1)])
        with opened(disk, transient=True) as transient_store:
            assert transient_store.read(ids([1])) == [None]
        assert lost(persistent_store, [1]) == []
