"""Acquires the lease on a peer's Redis streams, and repairs them if Redis may have lost entries.

- The streams are compared with the feed log on disk before they are read. This is done at startup, after Redis has
  restarted, and after a write that may or may not have succeeded.
- If the peer needs an article that is neither in Redis nor in memory, its entry is recreated from the feed log. If
  Redis is full, the article waits in the feed log instead.
- If the streams were written for another version of the feed log, as after a restore, they are rebuilt. Their sequence
  numbers would refer to the wrong articles.
- Losing the lease does not by itself require a comparison. Data loss is detected by a change in Redis' run ID or in
  `Spool.epoch`.
"""

import asyncio
from array import array
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from itertools import compress
from typing import Protocol

import structlog

from forebay.outfeed.article_ref import ArticleRef, read_token
from forebay.outfeed.log.feed_log import FeedLog
from forebay.outfeed.peering.backlog import PeerBacklog
from forebay.outfeed.peering.peer_counters import PeerCounters
from forebay.outfeed.peering.provenance import foreign_seqs
from forebay.outfeed.peering.seq_set import SeqSet
from forebay.spill import (
    Entry,
    Kind,
    LeaseLostError,
    SpillError,
    SpillFullError,
    SpillUnavailableError,
    Spool,
)
from forebay.spill.spool.dead_letters import decode as decode_letter

log = structlog.stdlib.get_logger(__name__)

RETRY_SECONDS = 5.0
"""Seconds between attempts to lease the peer's Redis streams, unless Redis is reported available sooner."""
RESTORE_BATCH = 1000
"""Number of articles per batch when articles that Redis has lost are restored from the feed log."""


class SpoolOwner(Protocol):
    """The interface through which `SpoolSupervisor` asks which articles a peer needs and where they wait."""

    name: str
    number: int
    counters: PeerCounters

    @property
    def cursor(self) -> int:
        """The sequence number at which to continue reading the feed log when the peer has to catch up."""

    def needs(self, seq: int) -> bool:
        """Return whether the peer still needs the article with the feed log sequence number `seq`."""

    def logged(self, seq: int) -> bool:
        """Return whether the article `seq` has been queued for the peer, but is not safely in Redis.

        After a restart, such an article would be read from the feed log again.
        """

    def mark_handed_off(self, seqs: Iterable[int]) -> None:
        """Record that these articles are stored in Redis, are no longer needed, or wait in the feed log for a retry.

        Only those that wait in the feed log have to be read from it after a restart.
        """

    def skip_spilled(self, seqs: set[int]) -> None:
        """Do not queue these articles when reading the feed log, because they are in the peer's Redis backlog."""


class SpoolInventory:
    """The result of scanning a peer's Redis streams: the articles found there that the peer still needs.

    Each article is counted once. The peer keeps sending during the scan, so each count is computed only when it is
    requested.
    """

    def __init__(self, owner: SpoolOwner, lacks: Callable[[int], bool]) -> None:
        """Create an empty list of the articles that a scan finds in a peer's Redis streams.

        `lacks` takes an article's sequence number. It returns True if the peer needs the article, and the article is
        neither queued in memory nor in flight.
        """
        self.found = SeqSet()
        self.obsolete_dead_letters: list[bytes] = []
        """IDs of the dead letters whose articles the peer no longer needs."""
        self._lacks = lacks
        self._ahead: set[int] = set()
        self._dead = array("Q")
        self._dead_sizes = array("I")
        self._deferred = array("Q")
        self._owner = owner

    def add(self, kind: Kind, entries: Sequence[Entry]) -> list[ArticleRef]:
        """Record entries that the scan of a peer's Redis streams has found, and return their article references.

        `kind` is the kind of stream that they were in, such as backlog or dead letters.
        """
        owner = self._owner
        cursor = owner.cursor
        readable = [(entry.id, token) for entry in entries if (token := _token(kind, entry))]
        if kind is Kind.DEAD:
            self.obsolete_dead_letters += [entry_id for entry_id, token in readable if not owner.needs(token.seq)]
        tokens = [token for _, token in readable]
        for token in tokens:
            if not owner.needs(token.seq) or not self.found.add(token.seq):
                continue
            if token.seq >= cursor:
                self._ahead.add(token.seq)
            if kind is Kind.DEAD:
                self._dead.append(token.seq)
                self._dead_sizes.append(token.size)
            elif kind is Kind.DEFERRED:
                self._deferred.append(token.seq)
        return tokens

    @property
    def ahead(self) -> set[int]:
        """Sequence numbers of the articles found in Redis that lie at or after the peer's feed log read position."""
        return {seq for seq in self._ahead if seq >= self._owner.cursor}

    @property
    def dead(self) -> int:
        """Number of dead letters found in Redis. Articles that are also queued in memory or in flight do not count."""
        return sum(map(self._lacks, self._dead))

    @property
    def dead_bytes(self) -> int:
        """Total bytes of the dead-lettered articles found in Redis.

        Articles that are also queued in memory or in flight do not count.
        """
        return sum(compress(self._dead_sizes, map(self._lacks, self._dead)))

    @property
    def deferred(self) -> int:
        """Number of deferred articles found in Redis.

        Articles that are also queued in memory or in flight do not count.
        """
        return sum(map(self._lacks, self._deferred))


def _token(kind: Kind, entry: Entry) -> ArticleRef | None:
    return read_token(decode_letter(*entry).data if kind is Kind.DEAD else entry.data)


class SpoolSupervisor:
    """Keeps a peer's backlog in Redis working for as long as the peer runs.

    It acquires the exclusive lease on the backlog's streams and keeps reading them. After a Redis error, it tries
    again.
    """

    def __init__(self, owner: SpoolOwner, backlog: PeerBacklog, feedlog: FeedLog) -> None:
        self.audited = False
        """Whether the peer's entries in Redis were checked against the feed log, and lost ones restored."""
        self._owner = owner
        self._backlog = backlog
        self._log = feedlog
        self._history: tuple[str, int] | None = None
        """Redis' run ID and the value of `Spool.epoch` when the lease on the peer's streams was last acquired.

        If either changes, Redis may have lost entries, and the streams must be compared with the feed log again.
        """
        self._redis_available = asyncio.Event()

    def on_redis_available(self) -> None:
        """Signal that Redis is available again, so that the next attempt to lease the streams starts at once."""
        self._redis_available.set()

    async def run(self) -> None:
        """Acquire the lease on the peer's Redis streams, then move articles to and from them until cancelled.

        After a Redis error or the loss of the lease, start over.
        """
        while True:
            self._redis_available.clear()
            try:
                await self._take_over()
                await self._backlog.drain()
            except LeaseLostError as error:
                self._backlog.error = error
                log.warning("spool lease lost; reacquiring", peer=self._owner.name, reason=str(error))
            except SpillError as error:
                self._record_error(error)
                await self._wait()

    def _record_error(self, error: SpillError) -> None:
        if self._backlog.error is None:
            log.warning("backlog unavailable", peer=self._owner.name, reason=str(error))
        # A Redis whose disk is full refuses even a lease, so it cannot be drained like one whose memory is full.
        self._backlog.error = SpillUnavailableError(str(error)) if isinstance(error, SpillFullError) else error

    async def _wait(self) -> None:
        with suppress(TimeoutError):
            async with asyncio.timeout(RETRY_SECONDS):
                await self._redis_available.wait()

    async def _take_over(self) -> None:
        spool = self._backlog.spool
        while True:
            history = ((await spool.load()).run_id, spool.epoch)
            changed = history != self._history
            self._backlog.reset_resend(restarted=changed)
            self.audited = self.audited and not changed and not self._backlog.unsynced.in_doubt
            await self._backlog.discards.release_all()
            if (self.audited and not self._backlog.needs_audit) or await self._audit(spool):
                break
            # Tokens only point into a feed log. If the other directory returns, its own audit restores them.
            log.warning("Redis does not match the data directory: rebuilding the backlog", peer=self._owner.name)
            self._history = None
            await spool.clear()
        self._history = history
        self.audited = True
        self._backlog.error = None
        self._backlog.wake()

    async def _audit(self, spool: Spool) -> bool:
        """Check that Redis has the articles that the peer needs, and restore missing ones from the feed log.

        If Redis has entries that do not match this feed log, repair nothing and return False. That can happen after
        data was restored from a backup.
        """
        owner = self._owner
        inventory = SpoolInventory(owner, self._backlog.lacks)
        async for held in spool.iterate():
            if foreign_seqs(self._log, owner.number, inventory.add(held.kind, held.entries)):
                return False
        if inventory.obsolete_dead_letters:
            await spool.discard_dead_letters(inventory.obsolete_dead_letters)
        # Entries that a compaction dropped during the scan would otherwise look lost.
        await self._backlog.discards.release_all()
        doubtful = self._backlog.unsynced.forget()
        owner.mark_handed_off([seq for seq in doubtful if seq in inventory.found or not owner.needs(seq)])
        owner.skip_spilled(inventory.ahead)
        orphans = self._orphans(inventory.found, doubtful)
        await self._restore(spool, orphans)
        owner.mark_handed_off(doubtful.intersection(orphans))
        self._backlog.needs_audit = False
        owner.counters.recover(
            inventory.deferred + self._backlog.pending_deferrals, inventory.dead + self._backlog.pending_dead_letters
        )
        owner.counters.dead_bytes = inventory.dead_bytes + self._backlog.pending_dead_bytes
        log.info("backlog audited", peer=owner.name, put_back=len(orphans), deferred=inventory.deferred)
        if orphans:
            owner.counters.restored += len(orphans)
            log.warning(
                "articles missing in Redis were requeued from the feed log", peer=owner.name, count=len(orphans)
            )
        return True

    def _orphans(self, found: SeqSet, doubtful: set[int]) -> list[int]:
        """Return the sequence numbers of the articles that Redis has lost.

        The peer still needs them, but they are not in Redis, not in memory, and not in the part of the feed log that it
        has yet to read.
        """
        owner, backlog, cursor = self._owner, self._backlog, self._owner.cursor
        orphans = []
        for seq in self._log.owed(owner.number):
            if seq >= cursor:
                break
            if seq in found or backlog.holds(seq) or (owner.logged(seq) and seq not in doubtful):
                continue
            orphans.append(seq)
        return orphans

    async def _restore(self, spool: Spool, orphans: list[int]) -> None:
        """Append articles that Redis has lost to the peer's backlog again, reading them from the feed log.

        `orphans` lists their sequence numbers. If Redis is full, the remaining articles keep waiting in the feed log.
        """
        is_full = False
        for start in range(0, len(orphans), RESTORE_BATCH):
            tokens = self._log.read_each(self._owner.number, orphans[start : start + RESTORE_BATCH])
            if is_full:
                self._backlog.park(tokens)
                await asyncio.sleep(0)
                continue
            try:
                await spool.append(Kind.BACKLOG, [token.encode() for token in tokens])
            except SpillFullError as error:
                is_full = True
                self._backlog.park(tokens[error.appended :])
