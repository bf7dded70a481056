"""Custody of a peer's spool: who takes it over, and audits it where Redis may have lost some of it."""

import asyncio
from array import array
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from typing import Protocol

import structlog

from forebay.feedlog.logsegment import SEGMENT_BITS, SEGMENT_ENTRIES, SLOT_MASK
from forebay.outfeed.log.feedlog import FeedLog
from forebay.outfeed.peering.backlog import Backlog
from forebay.outfeed.peering.peer_counters import PeerCounters
from forebay.outfeed.peering.provenance import foreign_seqs
from forebay.outfeed.token import Token, read_token
from forebay.spill import Entry, Kind, LeaseLostError, SpillAnswerError, SpillError, Spool
from forebay.spill.deadletter import decode as decode_letter

log = structlog.stdlib.get_logger(__name__)

RETRY_SECONDS = 5.0
"""Between two tries to take a spool over, where nothing says earlier that Redis is back."""
RESTORE_BATCH = 1000
"""Lost entries put back at once."""


class SeqSet:
    """A set of seqs of a feed log: one bit each, for they come in millions."""

    def __init__(self) -> None:
        self._segments: dict[int, bytearray] = {}

    def add(self, seq: int) -> bool:
        """Put a seq in; False when it was in."""
        bits = self._segments.get(seq >> SEGMENT_BITS)
        if bits is None:
            bits = self._segments[seq >> SEGMENT_BITS] = bytearray(SEGMENT_ENTRIES // 8)
        slot = seq & SLOT_MASK
        if bits[slot >> 3] & 1 << (slot & 7):
            return False
        bits[slot >> 3] |= 1 << (slot & 7)
        return True

    def __contains__(self, seq: int) -> bool:
        bits = self._segments.get(seq >> SEGMENT_BITS)
        return bits is not None and bool(bits[(seq & SLOT_MASK) >> 3] & 1 << (seq & 7))


class SpoolOwner(Protocol):
    """The peerfeed whose spool is kept."""

    name: str
    number: int
    ledger: PeerCounters

    @property
    def cursor(self) -> int:
        """The first article of the feed log that was not handed out."""

    def needs(self, seq: int) -> bool:
        """Whether the peer still needs the article."""

    def logged(self, seq: int) -> bool:
        """Whether an article was handed out of the feed log and is still its own."""

    def mark_handed_off(self, seqs: Iterable[int]) -> None:
        """These are safe on Redis."""

    def skip_spilled(self, seqs: set[int]) -> None:
        """Redis has these, which the feed log would hand out still."""


class SpoolInventory:
    """What the streams of a spool hold of the articles that the peer still needs, each counted once.

    The peer is fed while the streams are read, so what is counted is asked for at the end.
    """

    def __init__(self, owner: SpoolOwner, lacks: Callable[[int], bool]) -> None:
        """`lacks` tells whether nothing of an article that is needed is in memory or in flight."""
        self.found = SeqSet()
        self._lacks = lacks
        self._ahead: set[int] = set()
        self._dead = array("Q")
        self._deferred = array("Q")
        self._owner = owner

    def add(self, kind: Kind, entries: Sequence[Entry]) -> list[Token]:
        """Take note of entries of one kind of stream, and return their tokens."""
        owner = self._owner
        cursor = owner.cursor
        tokens = [token for entry in entries if (token := _token(kind, entry))]
        for token in tokens:
            if not owner.needs(token.seq) or not self.found.add(token.seq):
                continue
            if token.seq >= cursor:
                self._ahead.add(token.seq)
            if kind is Kind.DEAD:
                self._dead.append(token.seq)
            elif kind is Kind.DEFERRED:
                self._deferred.append(token.seq)
        return tokens

    @property
    def ahead(self) -> set[int]:
        """Seqs from the cursor on."""
        return {seq for seq in self._ahead if seq >= self._owner.cursor}

    @property
    def dead(self) -> int:
        """Dead letters, but for those that are in memory too."""
        return sum(map(self._lacks, self._dead))

    @property
    def deferred(self) -> int:
        """What was put off, but for what is in memory too."""
        return sum(map(self._lacks, self._deferred))


def _token(kind: Kind, entry: Entry) -> Token | None:
    if kind is not Kind.DEAD:
        return read_token(entry.data)
    try:
        return read_token(decode_letter(*entry).data)
    except SpillAnswerError as error:
        log.error("skipping an unreadable dead letter", reason=str(error))
        return None


class SpoolSupervisor:
    """Keeps a spool for as long as its peer exists."""

    def __init__(self, owner: SpoolOwner, backlog: Backlog, feedlog: FeedLog) -> None:
        self.audited = False
        """Nothing is missing on Redis, or what was missing has been put back."""
        self._owner = owner
        self._backlog = backlog
        self._log = feedlog
        self._history: tuple[str, int] | None = None
        """The Redis run and the spool's epoch at the last take-over; while both stay, the last audit holds."""
        self._redis_available = asyncio.Event()

    def on_redis_available(self) -> None:
        """Redis can be used again, as far as is known."""
        self._redis_available.set()

    async def run(self) -> None:
        """Take the spool over and drain it, again and again."""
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
        self._backlog.error = error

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
            await self._release_dropped()
            if self.audited or await self._audit(spool):
                break
            # Tokens only point into a feed log. If the other directory returns, its own audit restores them.
            log.warning("Redis does not match the data directory: rebuilding the backlog", peer=self._owner.name)
            self._history = None
            await spool.clear()
        self._history = history
        self.audited = True
        self._backlog.error = None
        self._backlog.wake()

    async def _release_dropped(self) -> None:
        while await self._backlog.discards.release():
            pass

    async def _audit(self, spool: Spool) -> bool:
        """Compare what the peer needs with what Redis holds, and put back what is missing.

        Returns False, without a repair, if the spool was written from another history of the data directory.
        """
        owner = self._owner
        inventory = SpoolInventory(owner, self._backlog.lacks)
        async for held in spool.iterate():
            if foreign_seqs(self._log, owner.number, inventory.add(held.kind, held.entries)):
                return False
        # What a compaction has dropped before it was seen would be taken for lost.
        await self._release_dropped()
        doubtful = self._backlog.unsynced.forget()
        owner.mark_handed_off([seq for seq in doubtful if seq in inventory.found or not owner.needs(seq)])
        owner.skip_spilled(inventory.ahead)
        orphans = self._orphans(inventory.found, doubtful)
        await self._restore(spool, orphans)
        owner.mark_handed_off(doubtful.intersection(orphans))
        owner.ledger.recover(
            inventory.deferred + self._backlog.pending_deferrals, inventory.dead + self._backlog.pending_dead_letters
        )
        log.info("backlog audited", peer=owner.name, restored=len(orphans), deferred=inventory.deferred)
        if orphans:
            owner.ledger.restored += len(orphans)
            log.warning(
                "articles missing in Redis were requeued from the feed log", peer=owner.name, count=len(orphans)
            )
        return True

    def _orphans(self, found: SeqSet, doubtful: set[int]) -> list[int]:
        """What the peer needs and neither Redis, nor memory, nor the unread part of the feed log has."""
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
        """Append lost entries to the backlog again, from their records in the feed log."""
        lost = set(orphans)
        done = 0
        for seq in orphans:
            if seq < done:
                continue
            tokens, done = self._log.read(seq, RESTORE_BATCH, self._owner.number)
            await spool.append(Kind.BACKLOG, [token.encode() for token in tokens if token.seq in lost])
