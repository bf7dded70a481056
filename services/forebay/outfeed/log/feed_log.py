"""The feed log: a durable, ordered record of accepted articles and of the peers that still need each one.

It consists of these files:

    peers.json                    the number that is assigned to each peer
    log/<number>.log              one record per article (format: `feed_log.log_segment`)
    log/*.new/                    exists while unsynced records rely on backup copies (`feed_log.record_copies`)
    ownership/<number>.journal    each peer's checkpoint, and the articles it no longer needs (`ownership_journal`)
    clean                         exists after a clean shutdown
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Collection, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from itertools import groupby

from forebay.feed_log_format.log_segment import SEGMENT_BITS, SLOT_MASK, LogRecord
from forebay.feed_log_format.releases import state
from forebay.msgstore import MessageStore, Put
from forebay.msgstore.committer import Committer
from forebay.msgstore.damage_log import DamageLog
from forebay.msgstore.disk import Disk
from forebay.msgstore.disk_health import DiskFault
from forebay.msgstore.errors import DiskFullError, StoreFailedError
from forebay.outfeed.article_ref import ArticleRef, message_key
from forebay.outfeed.errors import LogFullError
from forebay.outfeed.log.disk_files import DISK_FULL_ERRNOS, disk_failure
from forebay.outfeed.log.log_files import LogFiles
from forebay.outfeed.log.log_recovery import Recovered, recover, write_clean_marker
from forebay.outfeed.log.log_writer import Batch, LogWriter
from forebay.outfeed.log.ownership import Ownership, PendingChanges
from forebay.outfeed.log.ownership_journal import OwnershipJournal, changes
from forebay.outfeed.log.segment_index import INDEX_STEP

MAX_PENDING = 1 << 16
"""Maximum number of records waiting to be written. Further callers of `append` wait."""
FORGET_BATCH = 1024
"""Number of articles to mark as no longer needed in one step while a peer is being removed."""
COMPACT_BELOW = 4
"""A feed log segment is compacted only when the peers need less than 1/`COMPACT_BELOW` of its records."""
SMALL_SEGMENT = 4096
"""Size in bytes up to which a log segment file is never compacted.

Shrinking such a small file would not free a disk block.
"""


@dataclass(frozen=True, slots=True)
class FeedLogSettings:
    """Limits of the feed log."""

    limit: int = 1 << 30
    """Maximum size in bytes of the feed log's backlog. Above this limit, appending new articles fails.

    The backlog is the log from the oldest article that a running peer has neither received nor queued in Redis.
    """
    reserve: int = 8 << 20
    """Bytes of free disk space below which appending new articles fails.

    The remaining space is kept for recording which articles the peers no longer need.
    """


class LogThread:
    """The worker thread that runs flushes and compaction, one job at a time."""

    def __init__(self, fault: DiskFault) -> None:
        self._fault = fault
        self._pool = ThreadPoolExecutor(1, "feedlog-files")

    async def run[T](self, work: Callable[[], T]) -> T:
        """Run `work` in the feed log's worker thread, and return its result.

        Raises `DiskFullError` if the disk is full, and `StoreFailedError` on any other I/O error. After a
        `StoreFailedError`, every later call raises it too.
        """
        if self._fault.error:
            raise self._fault.error
        try:
            return await asyncio.get_running_loop().run_in_executor(self._pool, work)
        except OSError as error:
            if error.errno in DISK_FULL_ERRNOS:
                raise DiskFullError("feed log: the disk is full; free disk space") from error
            raise self._fault.record(disk_failure(error)) from error
        except StoreFailedError as error:
            self._fault.record(error)
            raise

    def close(self) -> None:
        """Wait for the current job and stop the thread."""
        self._pool.shutdown()


class LogCapacity:
    """Checks the feed log's size limit.

    The limit applies to the log from the oldest article that a running peer has neither received nor queued in Redis.
    The size of that part is measured at each flush, and later appends are added to it.
    """

    def __init__(self, limit: int, files: LogFiles, ownership: Ownership, writer: LogWriter) -> None:
        self.limit: float = limit
        """Maximum value of `backlog` in bytes, or infinity if the log may grow until the disk is full."""
        self._files = files
        self._ownership = ownership
        self._writer = writer
        self._measured = 0
        self._measured_at = 0
        self.measure()

    @property
    def backlog(self) -> int:
        """Size in bytes of the log from the oldest article that a running peer has neither received nor queued in
        Redis.

        This is the size at the last call of `measure`, plus the bytes appended since.
        """
        return self._measured + self._writer.size_bytes - self._measured_at

    @property
    def is_full(self) -> bool:
        """Whether the feed log has exceeded its size limit.

        If so, new articles are refused until the slowest peer receives older articles or queues them in Redis.
        """
        return self.backlog > self.limit

    def check(self) -> None:
        """Raise `LogFullError` if the feed log has exceeded its size limit."""
        if self.is_full:
            raise LogFullError(
                f"feed log: {self.backlog} bytes are waiting for peers or Redis; the limit is {self.limit}"
            )

    def measure(self) -> None:
        """Measure the part of the feed log that counts against its size limit.

        That part starts at the oldest article that a running peer has neither received nor queued in Redis, and extends
        to the end of the log.
        """
        self._measured_at = self._writer.size_bytes
        first_owed = self._ownership.first_owed()
        self._measured = (
            0 if first_owed is None else self._files.bytes_from(first_owed >> SEGMENT_BITS, first_owed & SLOT_MASK)
        )


class LogCompactor:
    """Reclaims feed log space. Methods must not overlap, and may raise `DiskFullError` or `StoreFailedError`."""

    def __init__(self, files: LogFiles, ownership: Ownership, journal: OwnershipJournal, thread: LogThread) -> None:
        self._files = files
        self._ownership = ownership
        self._journal = journal
        self._thread = thread

    async def delete_dead(self, history_mark: int) -> None:
        """Delete the segment files of the feed log in which no article is needed by any peer, except the newest file.

        Segments with sequence numbers above `history_mark` are also kept. The history that detects duplicates has not
        yet saved their message IDs to disk.
        """
        segments = self._ownership.segments
        dead = [number for number in self._candidates(history_mark) if segments[number].dead]
        if dead:
            await self._thread.run(lambda: self._files.delete(dead))
            for number in dead:
                del segments[number]
            self._ownership.touched.difference_update(dead)

    async def compact_sparse(self, history_mark: int) -> None:
        """Rewrite the log segment files that are mostly obsolete, keeping only the records that peers need."""
        segments, touched = self._ownership.segments, self._ownership.touched
        for number in self._candidates(history_mark):
            live = segments[number].live()
            if not live:
                continue  # just became dead; the next pass deletes it
            touched.discard(number)
            if len(live) * COMPACT_BELOW < len(segments[number]) and self._files.indexes[number].size > SMALL_SEGMENT:
                await self._compact(number, live)

    async def _compact(self, number: int, live: list[int]) -> None:
        try:
            await self._thread.run(lambda: self._files.compact(number, frozenset(live)))
        except DiskFullError:
            self._ownership.touched.add(number)
            raise
        # Bits may have been cleared meanwhile, but none was set.
        self._ownership.segments[number] = self._ownership.segments[number].keep(live)

    async def compact_journal(self) -> None:
        """Replace the journal of the peers' progress with a snapshot of the current state, if it is too large."""
        if self._journal.grown:
            segments = [segment.copy() for segment in self._ownership.segments.values()]
            checkpoints = dict(self._ownership.checkpoints)
            await self._thread.run(lambda: self._journal.replace(state(segments, checkpoints)))

    def _candidates(self, history_mark: int) -> list[int]:
        """Return the numbers of the closed log segments that may be worth compacting or deleting.

        A segment qualifies if a peer has recently finished one of its articles. All its message IDs must also be saved
        in the duplicate history, which is the case up to the sequence number `history_mark`.
        """
        newest = max(self._ownership.segments, default=-1)
        end = history_mark + 1 >> SEGMENT_BITS
        return sorted(number for number in self._ownership.touched if number < min(newest, end))


class FeedLog:
    """The feed log. Used from one event loop; one thread appends, and another flushes and compacts."""

    def __init__(
        self, disk: Disk, settings: FeedLogSettings, recovered: Recovered, fault: DiskFault, store: MessageStore | None
    ) -> None:
        self.was_clean = recovered.was_clean
        """Whether the previous process closed the log cleanly."""
        self.flushed = 0
        """The serial number of the last call of `flush` that has finished writing the peers' progress to disk."""
        self.history_mark = -1
        """The sequence number up to which the articles' message IDs are saved in the duplicate history.

        Log segments with later articles are not compacted or deleted. `ArticleStorage` sets this value.
        """
        self._disk = disk
        self._files = recovered.files
        self._ownership = recovered.ownership
        self._journal = recovered.journal
        self._peers = recovered.peers
        self._writer = LogWriter(disk, recovered.files, recovered.next_number, settings.reserve, fault, store)
        self._committer: Committer[Batch] = Committer("feedlog-append", self._writer.commit, limit=MAX_PENDING)
        self._thread = LogThread(fault)
        self._compactor = LogCompactor(self._files, self._ownership, self._journal, self._thread)
        self._maintenance = asyncio.Lock()
        self._closed = False
        self._flushes = 0
        self.capacity = LogCapacity(settings.limit, self._files, self._ownership, self._writer)

    @classmethod
    def open(
        cls,
        disk: Disk,
        settings: FeedLogSettings,
        damage: DamageLog | None = None,
        fault: DiskFault | None = None,
        store: MessageStore | None = None,
    ) -> FeedLog:
        """Open the feed log and recover its state. This blocks for about one second per million records.

        `store` is the message store to which `append` writes article bodies. If you pass one, call `restore_tail`
        first. `fault` records disk errors; once it has one, the log writes nothing more.

        Raises `FormatError` if the log was written by a newer release, or if its file of peer numbers is missing while
        peers still need articles. Raises `OSError` or `StoreFailedError` if the disk fails.
        """
        return cls(disk, settings, recover(disk, damage or DamageLog()), fault or DiskFault(), store)

    # Queries

    @property
    def damage(self) -> Sequence[str]:
        """A description of each corrupt region found in the feed log's files, with the file name and offset.

        The records in those regions are skipped.
        """
        return list(self._files.damage)

    @property
    def head(self) -> int:
        """One more than the highest sequence number; 0 for a new log."""
        return self._ownership.head

    @property
    def peers(self) -> dict[str, int]:
        """Peer numbers, by UID."""
        return self._peers.items()

    @property
    def size_bytes(self) -> int:
        """Size of all segments."""
        return self._files.bytes_from(-1, 0)

    def checkpoint(self, peer: int) -> int:
        """Return the sequence number up to which Redis keeps track of a peer's unsent articles, or -1.

        This is called the peer's checkpoint. The feed log keeps track of the articles after it.
        """
        return self._ownership.checkpoints.get(peer, -1)

    def holds(self, peer: int, seq: int) -> bool:
        """Return whether a peer still needs the article with the sequence number `seq`."""
        return self._ownership.holds(peer, seq)

    def is_needed(self, seq: int) -> bool:
        """Return whether any peer still needs the article."""
        return self._ownership.is_needed(seq)

    def holds_all(self, peer: int, seqs: Sequence[int]) -> bool:
        """Return whether the peer still needs all of these articles."""
        return self._ownership.holds_all(peer, seqs)

    def owed(self, peer: int, start: int = 0) -> Iterator[int]:
        """Yield the sequence numbers of the articles that a peer still needs, beginning at the number `start`."""
        return self._ownership.owed(peer, start)

    def count_owed(self, peer: int, start: int = 0) -> int:
        """Count the articles that a peer still needs, beginning at the sequence number `start`."""
        return self._ownership.count_owed(peer, start)

    def owed_bytes(self, peer: int) -> int:
        """Return the total size of the articles that the peer still needs."""
        return self._ownership.owed_bytes[peer]

    def groups_of(self, seqs: Iterable[int]) -> list[bytes]:
        """Return each article's first newsgroup, or an empty value if its record is gone."""
        return self._ownership.groups_of(seqs)

    # Startup

    def references(self, found: Callable[[bytes, int], None] = lambda *_: None) -> Iterator[tuple[bytes, int]]:
        """Yield the key of every article body that is still needed, with the number of peers that need it.

        `found` is also called with the key and the sequence number of each of those articles. This reads the whole log,
        so use it only at startup.
        """
        for number, segment in self._ownership.segments.items():
            counts = dict(segment.counts())
            for entry in self._files.read(number):
                if count := counts.get(entry.seq & SLOT_MASK):
                    key = message_key(entry.message_id)
                    found(key, entry.seq)
                    yield key, count

    def articles(self, start: int = 0) -> Iterator[tuple[bytes, int]]:
        """Yield the message ID hash and arrival time of each article from the sequence number `start` on.

        Times are in milliseconds. This is used to rebuild the history that detects duplicate articles.
        """
        for number in self._ownership.segments:
            if number >= start >> SEGMENT_BITS:
                for entry in self._files.read(number):
                    if entry.seq >= start:
                        yield message_key(entry.message_id), entry.arrival

    # Articles

    async def append(self, records: Sequence[LogRecord], bodies: Sequence[Put] = ()) -> int:
        """Append records durably and return the first of their consecutive sequence numbers.

        The `bodies` go to the log's message store, and one sync makes both durable.

        The records are written even if the caller is cancelled. After `LogFullError` or `DiskFullError`, nothing is
        stored. After `StoreFailedError`, the next start may find the records.
        """
        self.capacity.check()
        if not records:
            return self.head
        batch = Batch(records, bodies)
        await self._committer.submit(batch, len(records))
        self._admit()
        return batch.first

    def release(self, peer: int, tokens: Sequence[ArticleRef]) -> list[ArticleRef]:
        """Record that a peer no longer needs these articles, and return those that it needed until now.

        The result has no duplicates. Do not remove an article's body from the message store until `flush` has returned
        its key.
        """
        return self._ownership.release(peer, tokens)

    @property
    def next_flush(self) -> int:
        """The number that the next call of `flush` will get; flushes are numbered consecutively.

        To find out when the changes made so far by `release` are on disk, note this number and wait until `flushed`
        reaches it.
        """
        return self._flushes + 1

    def advance(self, peer: int, seq: int) -> None:
        """Record that a peer's articles up to the sequence number `seq` are finished or stored in Redis.

        This checkpoint is saved to disk at the next flush.
        """
        self._ownership.advance(peer, seq)

    def read(self, start: int, limit: int, peer: int) -> tuple[list[ArticleRef], int]:
        """Read up to `limit` references to the articles that a peer needs, from the sequence number `start`.

        Return them with the sequence number at which to continue. This reads from disk, a few hundred KB per thousand
        consecutive articles. Corrupt records are skipped and listed in `damage`.
        """
        wanted, following = self._ownership.wanted(peer, start, limit)
        return self._files.tokens(wanted), following

    def read_each(self, peer: int, seqs: Iterable[int]) -> list[ArticleRef]:
        """Read references to the articles with the sequence numbers `seqs`, which must be ascending.

        Articles that the peer no longer needs are skipped, and so are corrupt records.
        """
        return self._files.tokens(self._ownership.wanted_of(peer, seqs))

    def read_needed(self, seqs: Iterable[int]) -> list[ArticleRef]:
        """Read references to the articles with the sequence numbers `seqs`. Neighboring records share a read.

        Articles that no peer needs are skipped, and so are corrupt records.
        """
        needed = sorted(filter(self.is_needed, seqs))
        blocks = [list(block) for _, block in groupby(needed, lambda seq: seq // INDEX_STEP)]
        return self._files.tokens([(block[0] >> SEGMENT_BITS, [seq & SLOT_MASK for seq in block]) for block in blocks])

    def read_oldest(self, start: int, limit: int) -> tuple[list[ArticleRef], int]:
        """Read references to up to `limit` articles that some peer still needs, oldest first.

        Reading begins at the sequence number `start`. Also return the sequence number at which to continue.
        """
        wanted, following = self._ownership.oldest(start, limit)
        return self._files.tokens(wanted), following

    async def flush(self) -> list[bytes]:
        """Write the peers' progress to disk: their checkpoints, and the articles that they no longer need.

        Return the keys of those articles, once for each peer that has finished with one. The caller may then decrement
        the reference count of each body in the message store.

        Raises `DiskFullError`, after which the next flush tries again, or `StoreFailedError`.
        """
        async with self._maintenance:
            self._admit()
            self._flushes += 1
            number = self._flushes
            pending = self._ownership.take()
            if pending or self._writer.has_copies:
                await self._make_durable(pending)
            self.flushed = number
            self.capacity.measure()
            return pending.keys

    # Peers

    async def add_peer(self, uid: str) -> int:
        """Return a peer's number (its bit position), registering it if necessary.

        A new peer gets only later articles.
        """
        async with self._maintenance:
            self._admit()
            if uid not in self._peers:
                number = await self._thread.run(lambda: self._peers.add(uid))
                self._ownership.enroll(number)
            return self._peers[uid]

    async def add_peers(self, uids: Collection[str]) -> None:
        """Register several peers with one disk write, giving each new peer a number for the log's bitmaps.

        Once all numbers are taken, the remaining peers are skipped.
        """
        async with self._maintenance:
            self._admit()
            new = [uid for uid in uids if uid not in self._peers]
            await self._thread.run(lambda: self._peers.add_all(new))
            for uid in new:
                if uid in self._peers:
                    self._ownership.enroll(self._peers[uid])

    def set_attached(self, peers: Iterable[int]) -> None:
        """Set the peers whose unsent articles count against the feed log's size limit.

        The log may also keep articles for peers that no longer run. Leaving those peers out stops them from blocking
        new articles.
        """
        self._ownership.detached = frozenset(self.peers.values()).difference(peers)
        self.capacity.measure()

    async def remove_peer(self, uid: str) -> AsyncIterator[list[bytes]]:
        """Remove a peer from the feed log, marking all its articles as no longer needed.

        Yield the message store keys of those articles in batches, so that the caller can release their bodies. At the
        end, the peer's number becomes free for another peer.

        If the removal is interrupted, call this again to resume it.
        """
        peer = self._peers[uid]
        start = 0
        while start < self.head:
            tokens, start = self.read(start, FORGET_BATCH, peer)
            self.release(peer, tokens)
            if keys := await self.flush():
                yield keys
        self._ownership.release_rest(peer)
        yield await self.flush()
        async with self._maintenance:
            await self._thread.run(lambda: self._peers.remove(uid))
            self._ownership.drop(peer)

    # Housekeeping

    async def maintain(self) -> None:
        """Free the disk space of the feed log records that no peer needs. Call this periodically.

        It deletes segments that have no needed record, rewrites those that have few, and compacts the journal of the
        peers' progress. If the disk is full, the work is left to the next call. Raises `StoreFailedError`.
        """
        async with self._maintenance:
            self._admit()
            try:
                await self._compactor.delete_dead(self.history_mark)
                await self._compactor.compact_sparse(self.history_mark)
                await self._compactor.compact_journal()
            except DiskFullError:
                return

    async def close(self) -> list[bytes]:
        """Flush and close the feed log, and return the keys of the article bodies that the caller can release.

        A second call does nothing. If closing fails, the next start recovers the log as it would after a crash.
        """
        if self._closed:
            return []
        self._closed = True
        try:
            keys = await self.flush()
            self._committer.close()
            await self._thread.run(self._writer.end_copies)
            await self._thread.run(lambda: write_clean_marker(self._disk))
        finally:
            self.abandon()
        return keys

    def abandon(self) -> None:
        """Stop the threads and close the files, so that the next start recovers as after a crash."""
        self._committer.close()
        self._thread.close()
        self._writer.close()
        self._journal.close()

    async def _make_durable(self, pending: PendingChanges) -> None:
        try:
            await self._thread.run(lambda: self._write_changes(pending))
        except BaseException:
            self._ownership.restore(pending)
            raise

    def _write_changes(self, pending: PendingChanges) -> None:
        self._writer.sync()  # first, because recovery takes a copy without its bodies for a torn commit
        if pending:
            self._journal.append(changes(pending))

    def _admit(self) -> None:
        # A caller of append may be cancelled after its batch was written, so the next operation admits it.
        written = self._writer.written
        while written:
            self._ownership.admit(written.popleft())
