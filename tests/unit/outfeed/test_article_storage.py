"""Article storage is opened, flushed, maintained and closed in the right order."""

import errno
import os
import shutil
from datetime import timedelta
from itertools import chain, count, repeat
from unittest.mock import Mock, patch

import pytest

from forebay.common.errors import SettingsError
from forebay.feed_log_format.log_segment import LogRecord
from forebay.msgstore import DiskFullError, Put, StoreFailedError
from forebay.msgstore.disk import RealFile
from forebay.outfeed.article_ref import ArticleRef, message_key
from forebay.outfeed.article_storage import ArticleStorage
from forebay.outfeed.incoming.id_table import HEADER_BYTES, IdTable
from support.common.fake_clock import FakeClock
from support.outfeed.article_storage import LOG_LIMIT, message_id, open_article_storage, wire

NAMES = ("a", "b")
KEYS = [message_key(message_id(name)) for name in NAMES]
NOW = 1_700_000_000_000


@pytest.fixture
def clock():
    return FakeClock()


async def store_articles(storage):
    """Store two articles for one peer, and return their tokens."""
    number = await storage.feedlog.add_peer("uid")
    await storage.store.put([Put(key, (wire(name),), 1) for key, name in zip(KEYS, NAMES, strict=True)])
    records = [LogRecord(message_id(name), NOW, len(wire(name)), b"misc.test", 1 << number) for name in NAMES]
    first = await storage.feedlog.append(records)
    storage.history.add_batch(KEYS, NOW)
    return [
        ArticleRef(message_id(name), message_key(message_id(name)), first + n, NOW, 1, 0)
        for n, name in enumerate(NAMES)
    ]


async def test_new_storage_is_empty_and_allows_deletion(tmp_path, clock):
    async with open_article_storage(tmp_path, clock) as storage:
        assert storage.store.stats.messages == 0
        assert not storage.store.stats.holds


async def test_flush_deletes_released_bodies_and_saves_checkpoints(tmp_path, clock):
    async with open_article_storage(tmp_path, clock) as storage:
        tokens = await store_articles(storage)
        storage.feedlog.release(0, tokens[:1])
        assert storage.store.stats.messages == 2
        await storage.flush({0: tokens[0].seq})
        assert storage.store.stats.messages == 1
        assert storage.feedlog.checkpoint(0) == tokens[0].seq


async def test_full_disk_postpones_deletion_until_the_next_flush(tmp_path, clock, monkeypatch):
    async with open_article_storage(tmp_path, clock) as storage:
        tokens = await store_articles(storage)
        storage.feedlog.release(0, tokens)

        async def full():
            raise DiskFullError("full")

        with monkeypatch.context() as failing:
            failing.setattr(storage.feedlog, "flush", full)
            await storage.flush({0: 1})
        assert storage.store.stats.messages == 2
        await storage.flush({0: 1})
        assert storage.store.stats.messages == 0


async def test_stored_articles_survive_a_reopen(tmp_path, clock):
    async with open_article_storage(tmp_path, clock) as storage:
        await store_articles(storage)
    async with open_article_storage(tmp_path, clock) as storage:
        assert [bytes(body) for body in storage.store.read(KEYS)] == [wire(name) for name in NAMES]
        assert list(storage.feedlog.owed(0)) == [0, 1]
        assert all(map(storage.history.seen, KEYS))
        assert storage.feedlog.was_clean


async def test_close_deletes_bodies_released_since_the_last_flush(tmp_path, clock):
    async with open_article_storage(tmp_path, clock) as storage:
        storage.feedlog.release(0, await store_articles(storage))
    async with open_article_storage(tmp_path, clock) as storage:
        assert storage.store.stats.messages == 0


async def test_missing_history_is_rebuilt_from_the_feed_log(tmp_path, clock):
    async with open_article_storage(tmp_path, clock) as storage:
        await store_articles(storage)
    for file in (tmp_path / "history").iterdir():
        file.unlink()
    async with open_article_storage(tmp_path, clock) as storage:
        assert all(map(storage.history.seen, KEYS))


async def test_unreferenced_bodies_are_deleted_at_startup(tmp_path, clock):
    async with open_article_storage(tmp_path, clock) as storage:
        await storage.store.put([Put(bytes(16), (b"stray",), 1)])
    async with open_article_storage(tmp_path, clock) as storage:
        assert storage.store.stats.messages == 0


async def test_maintenance_expires_old_history_entries(tmp_path, clock):
    async with open_article_storage(tmp_path, clock) as storage:
        await store_articles(storage)
        clock.advance(20 * 86_400)
        await storage.maintain(2, int(clock.wall() * 1000))
        assert not any(map(storage.history.seen, KEYS))
        assert storage.feedlog.history_mark == 1


async def test_history_is_written_again_after_a_failed_sync_before_the_log_forgets_it(tmp_path, clock, monkeypatch):
    async with open_article_storage(tmp_path, clock) as storage:
        await store_articles(storage)
        with monkeypatch.context() as failing:
            failing.setattr(IdTable, "sync", Mock(side_effect=OSError(errno.EIO, "sync failed")))
            with pytest.raises(StoreFailedError):
                await storage.maintain(2, NOW)
        with pytest.raises(StoreFailedError):
            await storage.maintain(2, NOW)
        assert storage.feedlog.history_mark == -1

    def lose_unwritten_keys(file):
        if file.name.endswith(".ids"):
            dropped.append(file.name)
            file._overwrite(bytes(file.size() - HEADER_BYTES), HEADER_BYTES)

    dropped = []
    monkeypatch.setattr(RealFile, "drop_cache", lose_unwritten_keys)
    monkeypatch.setattr(IdTable, "sync", sync := Mock())
    async with open_article_storage(tmp_path, clock) as storage:
        assert dropped
        assert sync.called
        assert all(map(storage.history.seen, KEYS))


@pytest.mark.slow
async def test_any_failed_sync_during_recovery_is_explained_and_the_next_attempt_succeeds(tmp_path, clock):
    async with open_article_storage(tmp_path / "killed", clock) as storage:
        await store_articles(storage)
        shutil.copytree(tmp_path / "killed", tmp_path / "copy", ignore=shutil.ignore_patterns("reserve"))
    for fail_at in count():
        directory = shutil.copytree(tmp_path / "copy", tmp_path / "recovered")
        sync = Mock(side_effect=chain(repeat(None, fail_at), [OSError(errno.EIO, "sync failed")], repeat(None)))
        with patch.multiple(os, fsync=sync, fdatasync=sync):
            try:
                storage = await ArticleStorage.open(directory, LOG_LIMIT, timedelta(days=10), clock)
            except SettingsError as error:
                assert "check the disk" in str(error)  # noqa: PT017 - some syncs are optional
            else:
                has_failed = sync.call_count > fail_at
                sync.side_effect = None
                await storage.close()
                if not has_failed:
                    break
            async with open_article_storage(directory, clock) as storage:
                assert [bytes(body) for body in storage.store.read(KEYS)] == [wire(name) for name in NAMES]
                assert all(map(storage.history.seen, KEYS))
        shutil.rmtree(directory)
    assert fail_at > 8
