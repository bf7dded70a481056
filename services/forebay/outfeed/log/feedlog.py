"""The feed log: every accepted article in order, durable, with the peers that still need its body.

peers.json                    numbers of the peers
log/<number>.log              records (`logsegment`)
ownership/<number>.journal    releases and checkpoints (`ownershipjournal`)
clean                         there while the log is closed
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Collection, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import TypeVar

from forebay.feedlog.logsegment import SEGMENT_BITS, SLOT_MASK, LogRecord
from forebay.feedlog.releases import state
from forebay.msgstore.committer import Committer
from forebay.msgstore.disk import Disk
from forebay.msgstore.errors import DiskFullError, StoreFailedError
from forebay.outfeed.errors import LogFullError
from forebay.outfeed.log.diskfiles import DISK_FULL_ERRNOS
from forebay.outfeed.log.logfiles import LogFiles
from forebay.outfeed.log.logrecovery import Recovered, recover, write_clean_marker
from forebay.outfeed.log.logwriter import Batch, LogWriter
from forebay.outfeed.log.ownership import Ownership, PendingChanges
from forebay.outfeed.log.ownershipjournal import OwnershipJournal, changes
from forebay.outfeed.token import Token, message_key

MAX_PENDING = 1 << 16
"""Records handed to `append` and not yet written; further callers wait."""
FORGET_BATCH = 1024
"""Bits of a removed peer that are cleared at once."""
T = TypeVar("T")
COMPACT_BELOW = 4
"""A segment is rewritten when fewer than one in so many of its records are needed."""
SMALL_SEGMENT = 4096
"""Octets; rewriting a smaller one would free no block of the disk."""


@dataclass(frozen=True, slots=True)
class FeedLogSettings:
    """Bounds of the feed log."""

    limit: int = 1 << 30
    """Octets of records that some peer's checkpoint has not passed; when they are more, nothing is appended."""
    reserve: int = 8 << 20
    """Octets of free disk below which nothing is appended, so that releases, which free the disk, still can be."""


class LogThread:
    """Runs work while the event loop goes on."""

    def __init__(self) -> None:
        self._pool = ThreadPoolExecutor(1, "feedlog-files")

    async def run(self, work: Callable[[], T]) -> T:
        """What `work` returns. Raises `DiskFullError` when the disk had no room, `StoreFailedError` when it failed."""
        try:
            return await asyncio.get_running_loop().run_in_executor(self._pool, work)
        except OSError as error:
            if error.errno in DISK_FULL_ERRNOS:
                raise DiskFullError("feed log: the disk is full; free disk space") from error
            raise StoreFailedError(f"feed log: {error}; restart after checking the disk") from error

    def close(self) -> None:
        """Wait for what is at work, and end."""
        self._pool.shutdown()


class LogCapacity:
    """Measured at each flush; what is appended since is added."""

    def __init__(self, limit: int, files: LogFiles, ownership: Ownership, writer: LogWriter) -> None:
        self.limit = limit
        """Octets that `backlog` may grow to."""
        self._files = files
        self._ownership = ownership
        self._writer = writer
        self._measured = 0
        self._measured_at = 0
        self.measure()

    @property
    def backlog(self) -> int:
        """Octets of records that some peer's checkpoint had not passed at the last flush, and of those since."""
        return self._measured + self._writer.size_bytes - self._measured_at

    @property
    def is_full(self) -> bool:
        """The backlog is over the limit: nothing is appended until a checkpoint moves."""
        return self.backlog > self.limit

    def check(self) -> None:
        """Raise `LogFullError` while it is full."""
        if self.is_full:
            raise LogFullError(
                f"feed log: {self.backlog} bytes are waiting for peers or Redis; the limit is {self.limit}"
            )

    def measure(self) -> None:
        """Look where the slowest checkpoint is."""
        self._measured_at = self._writer.size_bytes
        front = self._ownership.front()
        self._measured = 0 if front is None else self._files.bytes_from(front >> SEGMENT_BITS, front & SLOT_MASK)


class LogCompactor:
    """Called by the feed log alone, one method at a time. All raise `DiskFullError`, and `StoreFailedError`."""

    def __init__(self, files: LogFiles, ownership: Ownership, journal: OwnershipJournal, thread: LogThread) -> None:
        self._files = files
        self._ownership = ownership
        self._journal = journal
        self._thread = thread

    async def delete_dead(self, history_mark: int) -> None:
        """Delete segments that nobody needs. The history on disk has everything up to `history_mark`, a seq."""
        segments = self._ownership.segments
        dead = [number for number in self._candidates(history_mark) if segments[number].dead]
        if dead:
            await self._thread.run(lambda: self._files.delete(dead))
            for number in dead:
                del segments[number]
            self._ownership.touched.difference_update(dead)

    async def compact_sparse(self, history_mark: int) -> None:
        """Rewrite segments of which little is needed."""
        segments, touched = self._ownership.segments, self._ownership.touched
        for number in self._candidates(history_mark):
            live = segments[number].live()
            if not live:
                continue  # it died just now, and is deleted next time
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
        """Have the journal say what it says in fewer words, once it has grown."""
        if self._journal.grown:
            segments = [segment.copy() for segment in self._ownership.segments.values()]
            checkpoints = dict(self._ownership.checkpoints)
            await self._thread.run(lambda: self._journal.replace(state(segments, checkpoints)))

    def _candidates(self, history_mark: int) -> list[int]:
        """Segments with cleared bits that are appended to no more and whose articles are in the history on disk."""
        newest = max(self._ownership.segments, default=-1)
        end = history_mark + 1 >> SEGMENT_BITS
        return sorted(number for number in self._ownership.touched if number < min(newest, end))


class FeedLog:
    """Used from one event loop, which reads; a thread appends, and another one flushes and tidies up."""

    def __init__(self, disk: Disk, settings: FeedLogSettings, recovered: Recovered) -> None:
        self.was_clean = recovered.was_clean
        """The log was closed in order before it was opened."""
        self.flushed = 0
        """Number of the last flush that is done."""
        self.history_mark = -1
        """Everything up to this seq is in the history on disk; segments above it are kept whole. Set by the owner."""
        self._disk = disk
        self._files = recovered.files
        self._ownership = recovered.ownership
        self._journal = recovered.journal
        self._peers = recovered.peers
        self._writer = LogWriter(disk, recovered.files, recovered.next_number, settings.reserve)
        self._committer: Committer[Batch] = Committer("feedlog-append", self._writer.commit, limit=MAX_PENDING)
        self._thread = LogThread()
        self._compactor = LogCompactor(self._files, self._ownership, self._journal, self._thread)
        self._maintenance = asyncio.Lock()
        self._closed = False
        self._flushes = 0
        self.capacity = LogCapacity(settings.limit, self._files, self._ownership, self._writer)

    @classmethod
    def open(cls, disk: Disk, settings: FeedLogSettings) -> "FeedLog":
        """Read what is on disk; blocks for about a second per million entries.

        Raises `FormatError` when it is of a newer release or the peers' numbers are lost, `OSError` of the disk.
        """
        return cls(disk, settings, recover(disk))

    # What is known

    @property
    def damage(self) -> Sequence[str]:
        """What could not be read, by file and place; records there are left out."""
        return list(self._files.damage)

    @property
    def head(self) -> int:
        """Above every seq there is; 0 when there never was one."""
        return self._ownership.head

    @property
    def peers(self) -> dict[str, int]:
        """Numbers of the peers, by uid."""
        return self._peers.items()

    @property
    def size_bytes(self) -> int:
        """Size of all segments."""
        return self._files.bytes_from(-1, 0)

    def checkpoint(self, peer: int) -> int:
        """Articles of the peer up to this seq belong to its spill streams, later ones to the log; -1 for none."""
        return self._ownership.checkpoints.get(peer, -1)

    def holds(self, peer: int, seq: int) -> bool:
        """Whether the peer still needs the article's body."""
        return self._ownership.holds(peer, seq)

    def holds_all(self, peer: int, seqs: Sequence[int]) -> bool:
        """Whether the peer still needs the bodies of all these articles."""
        return self._ownership.holds_all(peer, seqs)

    def owed(self, peer: int, start: int = 0) -> Iterator[int]:
        """Seqs from `start` on that the peer still needs."""
        return self._ownership.owed(peer, start)

    def count_owed(self, peer: int, start: int = 0) -> int:
        """How many seqs from `start` on the peer still needs."""
        return self._ownership.count_owed(peer, start)

    def groups_of(self, seqs: Iterable[int]) -> list[bytes]:
        """First group of each article; empty where its record is gone."""
        return self._ownership.groups_of(seqs)

    # The owners' part of the start

    def references(self) -> Iterator[tuple[bytes, int]]:
        """Key of every body that is still needed, with by how many peers. For the start: it reads all segments."""
        for number, segment in self._ownership.segments.items():
            counts = dict(segment.counts())
            for entry in self._files.read(number):
                if count := counts.get(entry.seq & SLOT_MASK):
                    yield message_key(entry.message_id), count

    def articles(self, start: int = 0) -> Iterator[tuple[bytes, int]]:
        """Key and arrival (ms) of every article from `start` on that is still logged, to rebuild the history."""
        for number in self._ownership.segments:
            if number >= start >> SEGMENT_BITS:
                for entry in self._files.read(number):
                    if entry.seq >= start:
                        yield message_key(entry.message_id), entry.arrival

    # Articles

    async def append(self, records: Sequence[LogRecord]) -> int:
        """Log articles; returns the seq of the first, the others follow it. They are durable then.

        When the caller is cancelled meanwhile they are logged all the same.
        Raises `LogFullError` when the backlog is over its limit, `DiskFullError` when the disk has no room,
        `StoreFailedError` when it failed; nothing is kept then.
        """
        self.capacity.check()
        if not records:
            return self.head
        batch = Batch(records)
        await self._committer.submit(batch, len(records))
        self._admit()
        return batch.first

    def release(self, peer: int, tokens: Sequence[Token]) -> list[Token]:
        """The peer needs these bodies no more; returns those that it needed until now, each once.

        Their references may go only when `flush` has returned their keys.
        """
        return self._ownership.release(peer, tokens)

    @property
    def next_flush(self) -> int:
        """Number of the flush that makes durable what is released now: it is when `flushed` is no less."""
        return self._flushes + 1

    def advance(self, peer: int, seq: int) -> None:
        """Articles of the peer up to `seq` are done, or belong to its spill streams; durable at the next flush."""
        self._ownership.advance(peer, seq)

    def read(self, start: int, limit: int, peer: int) -> tuple[list[Token], int]:
        """Up to `limit` tokens from `start` on that the peer needs, and where to go on: `head` at the end.

        Reads the disk, a few hundred KB for a thousand tokens that follow each other. A damaged record is left out;
        `damage` tells of it.
        """
        wanted, following = self._ownership.wanted(peer, start, limit)
        return self._files.tokens(wanted), following

    async def flush(self) -> list[bytes]:
        """Make releases and checkpoints durable; returns the keys of which one reference each may go now.

        Raises `DiskFullError`, and the next flush tries again; `StoreFailedError` when the disk failed.
        """
        async with self._maintenance:
            self._admit()
            self._flushes += 1
            number = self._flushes
            if pending := self._ownership.take():
                await self._make_durable(pending)
            self.flushed = number
            self.capacity.measure()
            return pending.keys

    # Peers

    async def add_peer(self, uid: str) -> int:
        """The number of a peer: the position of its bit. A new one gets what is logged from now on."""
        async with self._maintenance:
            self._admit()
            if uid not in self._peers:
                number = await self._thread.run(lambda: self._peers.add(uid))
                self._ownership.enrol(number)
            return self._peers[uid]

    async def add_peers(self, uids: Collection[str]) -> None:
        """As `add_peer` for many, with one write for all; those for whom there is no number are left out."""
        async with self._maintenance:
            self._admit()
            new = [uid for uid in uids if uid not in self._peers]
            await self._thread.run(lambda: self._peers.add_all(new))
            for uid in new:
                if uid in self._peers:
                    self._ownership.enrol(self._peers[uid])

    def set_attached(self, peers: Iterable[int]) -> None:
        """Count only the articles of these peers against the limit, so that a detached one cannot stop the intake."""
        self._ownership.detached = frozenset(self.peers.values()).difference(peers)
        self.capacity.measure()

    async def remove_peer(self, uid: str) -> AsyncIterator[list[bytes]]:
        """Clear all bits of a peer that is routed to no more, then free its number; yields what `flush` returns.

        Stopped half-way, it goes on when it is called again.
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

    async def tidy(self) -> None:
        """Delete segments that nobody needs, compact those that few need, shorten the journal. Call it now and then.

        A full disk only puts it off. Raises `StoreFailedError` when the disk failed.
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
        """Flush, then close; returns what `flush` does. When it raises, the next start is one after a dirty stop.

        A second time it does nothing.
        """
        if self._closed:
            return []
        self._closed = True
        try:
            keys = await self.flush()
            self._committer.close()
            await self._thread.run(lambda: write_clean_marker(self._disk))
        finally:
            self._committer.close()
            self._thread.close()
            self._writer.close()
            self._journal.close()
        return keys

    async def _make_durable(self, pending: PendingChanges) -> None:
        try:
            await self._thread.run(lambda: self._journal.append(changes(pending)))
        except BaseException:
            self._ownership.restore(pending)
            raise

    def _admit(self) -> None:
        # A caller of append may be cancelled after its batch was written, so whoever comes next takes it in.
        written = self._writer.written
        while written:
            self._ownership.admit(written.popleft())
