"""Opens, flushes and closes an outfeed's files in the right order.

They hold the article bodies, the feed log (which peers need which articles), the history of message IDs, and the log of
delivery outcomes.
"""

import asyncio
from collections.abc import Mapping
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from datetime import timedelta
from pathlib import Path

import structlog

from forebay.api.v1alpha1 import Outfeed
from forebay.backup.export import BackupSource
from forebay.common.clock import Clock
from forebay.common.errors import SettingsError
from forebay.msgstore import DiskFullError, MessageStore, RealDisk, StoreFailedError, StoreSettings
from forebay.msgstore.bodies.buffered_index import BufferedIndex
from forebay.msgstore.damage_log import DamageLog
from forebay.msgstore.disk_health import DiskFault
from forebay.msgstore.queue_index.usage import IndexUsage
from forebay.msgstore.reclaimer import Reclaimer
from forebay.msgstore.reserve import Reserve
from forebay.outfeed.body_cache import BodyCache
from forebay.outfeed.incoming.history import History
from forebay.outfeed.log.article_finder import ArticleFinder
from forebay.outfeed.log.feed_log import FeedLog, FeedLogSettings
from forebay.outfeed.log.outcome_files import DIRECTORY as OUTCOMES
from forebay.outfeed.log.outcome_files import OutcomeLogSettings
from forebay.outfeed.log.outcome_log import OutcomeLog
from forebay.outfeed.log.unsynced_tail import restore_tail
from forebay.outfeed.paused_peers import PausedPeers
from forebay.runtime.allocator import reuse_large_buffers
from forebay.runtime.tasks import finished

log = structlog.stdlib.get_logger(__name__)

HISTORY = "history"
RELEASE_BATCH = 500
"""Number of article body references to release in the message store before yielding to the event loop."""


@dataclass(frozen=True)
class ArticleStorage:
    """The stores in an outfeed's data directory. Create it with `open`."""

    directory: Path
    store: MessageStore
    feedlog: FeedLog
    history: History
    outcomes: OutcomeLog
    bodies: BodyCache
    reserve: Reserve
    reclaimer: Reclaimer
    finder: ArticleFinder
    paused: PausedPeers

    @classmethod
    async def open(cls, directory: Path, log_limit: int, remember: timedelta, clock: Clock) -> ArticleStorage:
        """Open a data directory and recover its state. Takes seconds for millions of articles.

        Raises `SettingsError` if the disk fails. Nothing is left open then, so that the call can be repeated.
        """
        try:
            return await asyncio.to_thread(cls._open, directory, log_limit, remember, clock)
        except (OSError, StoreFailedError) as error:
            problem = f"the articles in {directory} cannot be opened ({error})"
            raise SettingsError(f"{problem}: check the disk, then start again") from error

    @classmethod
    def _open(cls, directory: Path, log_limit: int, remember: timedelta, clock: Clock) -> ArticleStorage:
        damage = DamageLog(RealDisk(directory))
        fault = DiskFault()
        with ExitStack() as on_error:
            disk, reserve = RealDisk(directory / "messages"), Reserve.in_directory(directory)
            paused = PausedPeers(RealDisk(directory), reserve)
            store = MessageStore.open(disk, index=BufferedIndex, reserve=reserve, fault=fault, damage=damage)
            on_error.callback(store.close)
            feed = RealDisk(directory / "feed")
            restore_tail(feed, store, reserve)
            feedlog = FeedLog.open(feed, FeedLogSettings(limit=log_limit), damage, fault, store)
            on_error.callback(feedlog.abandon)
            reserve.adjust(store.size_bytes)
            finder = ArticleFinder(feedlog)
            missing = store.recount(feedlog.references(finder.index.add))
            history = History.open(directory / HISTORY, remember)
            if history.dirty:
                history.rebuild(feedlog.articles())
            history.flush()  # The log may forget only the articles that the history has on disk.
            on_error.pop_all()
        feedlog.history_mark = feedlog.head - 1
        reuse_large_buffers()
        outcomes = OutcomeLog(RealDisk(directory), OutcomeLogSettings(), clock, feedlog.groups_of)
        log.info(
            "article storage opened", articles=store.stats.messages, missing=len(missing), damage=list(feedlog.damage)
        )
        reclaimer = Reclaimer(disk, [store], IndexUsage(), reserve)
        return cls(directory, store, feedlog, history, outcomes, BodyCache(store), reserve, reclaimer, finder, paused)

    @property
    def fault(self) -> DiskFault:
        """The record of the first disk error in the message store, the feed log or the duplicate history.

        After such an error, the message store and the feed log write nothing more, and the service stops.
        """
        return self.store.fault

    @property
    def disk_free(self) -> int:
        """Free disk space in bytes."""
        return RealDisk(self.directory).free_bytes()

    def backup_source(self, outfeed: Outfeed) -> BackupSource:
        """Return a description of the files that a backup of this outfeed must copy.

        The history of message IDs is copied before the feed log. If it were newer than the log, the restored service
        would refuse articles as duplicates although it does not have them. An older history is harmless, because it is
        completed from the log at startup.

        The log of delivery outcomes is left out. A Spark job moves its files elsewhere, and would count restored files
        twice.
        """
        return BackupSource(outfeed, (HISTORY, OUTCOMES), StoreSettings().reserve, self.history.files())

    async def flush(self, checkpoints: Mapping[int, int]) -> None:
        """Save each peer's progress in the feed log, then remove the article bodies that no peer needs.

        If the disk is full, this frees some of the disk space that was set aside for that case, and leaves the work to
        the next call. Raises `StoreFailedError`.
        """
        for peer, seq in checkpoints.items():
            self.feedlog.advance(peer, seq)
        try:
            keys = await self.feedlog.flush()
        except DiskFullError as error:
            log.warning("cannot record delivered articles in the feed log; will retry", reason=str(error))
            await asyncio.to_thread(self.reserve.release)
            return
        for first in range(0, len(keys), RELEASE_BATCH):
            self.store.remove(keys[first : first + RELEASE_BATCH])
            await asyncio.sleep(0)

    async def maintain(self, fan_out_head: int, now: int) -> None:
        """Do the periodic cleanup of the outfeed's files.

        This removes expired message IDs from the duplicate history, syncs the history to disk, and compacts the feed
        log and the message store. The caller guarantees that the history already contains every article with a sequence
        number below `fan_out_head`. Raises `StoreFailedError`.
        """
        self.history.expire(now)
        try:
            await asyncio.to_thread(self.history.flush)
        except OSError as error:
            problem = f"history: sync failed ({error}); restart after checking the disk"
            raise self.fault.record(StoreFailedError(problem)) from error
        self.feedlog.history_mark = fan_out_head - 1
        await self.feedlog.maintain()
        await self.reclaim()

    async def reclaim(self) -> None:
        """Start garbage collection of the stored article bodies if the store is idle or disk space is low.

        Collection starts only if there is enough garbage. This also adjusts the amount of disk space that is set aside
        for use on a full disk.
        """
        with suppress(OSError):  # a failing disk is reported by the next write
            await finished(asyncio.to_thread(self.reclaimer.reclaim))

    async def close(self) -> None:
        """Flush and close all stores.

        If there has been a disk error, raise it; the stored data is then recovered at the next start.
        """
        try:
            self.store.remove(await self.feedlog.close())
            await asyncio.to_thread(self.history.close)
        finally:
            await self.bodies.close()
            await asyncio.to_thread(self.outcomes.close)
            await asyncio.to_thread(self.store.close)
